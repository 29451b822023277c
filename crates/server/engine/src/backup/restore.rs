//! Restores a backup into an empty data directory, whose server then runs standalone or bootstraps a cluster.

use super::{CATALOG, CHECKPOINTS, Checksum, END, HEAD, shard_of};
use catalog::Catalog;
use catalog::key::Key;
use cluster::raft::{Position, local_position};
use limits::{Failure, permanent};
use member::catalog_store::{changes, confirm_conversion, load_catalog};
use member::clustered::member_id;
use member::clustered::replica::read_pairs;
use member::shard_count;
use shard::entry::group;
use shard::saved::POSITION;
use std::fs;
use std::io::{self, Read};
use std::path::Path;
use store::log::Options;
use store::{Batch, DataDir, Family, Log, State};

const DAMAGED: &str = "the backup is damaged";

const TRUNCATED: &str =
    "the backup is not complete: the file is truncated. Copy it again, or restore another backup";

/// Size of one write to the store.
const BATCH_BYTES: usize = 4 << 20;

/// The subdirectory in which the data is built before it is moved into place.
const UNFINISHED: &str = "restoring";

/// Checks a backup without writing anything. The error says what to do.
pub fn verify(mut from: impl Read) -> Result<(), Failure> {
    read_header(&mut from)?;
    let version_key = [&[CATALOG], &*Key::Version.encode()].concat();
    let mut version = None;
    read_body(from, |key, value| {
        if key == version_key {
            version = Some((Key::Version.encode(), value));
        }
        Ok(())
    })?;
    Catalog::load(version).map(drop).map_err(Failure::permanent)
}

/// Until it has succeeded, no server starts with the data directory. With 0 `shards`, it has as many as the backup. The error
/// says what to do.
pub fn restore(data_dir: &DataDir, server_id: &str, shards: u32, mut from: impl Read) -> Result<(), Failure> {
    read_header(&mut from)?;
    if !data_dir.begin_restore().map_err(Failure::transient)? {
        let path = data_dir.path().display();
        return Err(permanent!("the data directory {path} is in use: restore into an empty one"));
    }

    let unfinished = data_dir.path().join(UNFINISHED);
    let me = member_id(server_id).unwrap_or_default();
    let result = build_store(&unfinished, me, shards, from).and_then(|version| {
        data_dir.format().raise(version).map_err(Failure::transient)?;
        fs::rename(unfinished.join("state"), data_dir.state_dir()).map_err(Failure::transient)?;
        fs::rename(unfinished.join("log"), data_dir.log_dir()).map_err(Failure::transient)?;
        data_dir.end_restore().map_err(Failure::transient)
    });

    // Nothing but this function reads it.
    let _ = fs::remove_dir_all(&unfinished);
    result
}

fn read_header(from: &mut impl Read) -> Result<(), Failure> {
    let mut header = Vec::new();
    from.take(HEAD.len() as u64).read_to_end(&mut header).map_err(Failure::transient)?;
    let name = &HEAD[..HEAD.len() - 2];
    let format = |header: &[u8]| String::from_utf8_lossy(header[name.len()..].trim_ascii()).into_owned();
    if header == HEAD {
        Ok(())
    } else if header.starts_with(name) && header.len() < HEAD.len() {
        Err(Failure::permanent(TRUNCATED))
    } else if header.starts_with(name) {
        Err(permanent!(
            "the backup has format {}, but this build reads format {}: install the release that wrote it",
            format(&header),
            format(HEAD)
        ))
    } else {
        Err(permanent!(
            "the file is not a Farad backup; kapacitorctl import reads the database of a Kapacitor"
        ))
    }
}

/// Passes each key and value to `visit`, and checks that the checksum of all of them ends the backup.
fn read_body(
    from: impl Read,
    mut visit: impl FnMut(Vec<u8>, Vec<u8>) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let mut result = Ok(());
    let mut complete = false;
    let mut sum = Checksum::default();
    let read = read_pairs(from, |key, value| {
        // After an error the rest is only read.
        if result.is_ok() {
            result = match &*key {
                _ if complete => Err(Failure::permanent(DAMAGED)),
                END if value == sum.bytes() => {
                    complete = true;
                    Ok(())
                }
                END => Err(Failure::permanent(DAMAGED)),
                _ => {
                    sum.add(&key, &value);
                    visit(key, value)
                }
            };
        }
    });

    result?;
    match read {
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Err(Failure::permanent(DAMAGED)),
        Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => Err(Failure::transient(error)),
        _ if complete => Ok(()),
        _ => Err(Failure::permanent(TRUNCATED)),
    }
}

/// Returns the format that the data directory needs.
fn build_store(dir: &Path, me: u64, wanted: u32, from: impl Read) -> Result<u32, Failure> {
    if dir.exists() {
        fs::remove_dir_all(dir).map_err(Failure::transient)?;
    }

    fs::create_dir(dir).map_err(Failure::transient)?;
    let state = State::open(dir.join("state")).map_err(Failure::transient)?;
    let mut writer = Writer { state: &state, me, batch: Batch::new(), shards: Vec::new() };
    read_body(from, |key, value| writer.add(key, value))?;
    writer.write()?;

    let mut shards = writer.shards;
    // A newer version may have written it.
    let mut catalog = load_catalog(&state).map_err(Failure::permanent)?;
    state.write(&confirm_conversion(&mut catalog), false).map_err(Failure::transient)?;
    catalog.alerting_mut().abandon_queues();
    state.write(&changes(&mut catalog), false).map_err(Failure::transient)?;

    let found = shard_count::stored(&state).map_err(Failure::transient)?;
    if let Some(found) = found.filter(|found| wanted != 0 && wanted != *found) {
        // No old call has this index.
        let index = shards.iter().map(|(_, index)| *index).max().unwrap_or(0) + 1;
        shard_count::change(&state, (found, wanted), index).map_err(Failure::transient)?;
        shards = (0..wanted).map(|shard| (shard, index)).collect();
    }

    state.flush().map_err(Failure::transient)?;
    // The logs continue after the checkpoints.
    let (log, _) = Log::open(dir.join("log"), Options::default()).map_err(Failure::transient)?;
    for (shard, index) in shards {
        log.purge(group(shard), index)
            .and_then(|written| log.wait_durable(written))
            .map_err(Failure::transient)?;
    }
    Ok(catalog.version())
}

struct Writer<'s> {
    state: &'s State,
    me: u64,
    batch: Batch,
    /// Shards and the last entries of their checkpoints.
    shards: Vec<(u32, u64)>,
}

impl Writer<'_> {
    fn add(&mut self, key: Vec<u8>, mut value: Vec<u8>) -> Result<(), Failure> {
        let (family, key) = match key.split_first() {
            Some((&CHECKPOINTS, key)) => (Family::Checkpoints, key),
            Some((&CATALOG, key)) => (Family::Control, key),
            _ => return Err(Failure::permanent(DAMAGED)),
        };

        if family == Family::Checkpoints
            && let Some(shard) = shard_of(key)
            && key[4..] == *POSITION
        {
            // The members that had the shard are gone.
            let index = Position::decode(&value).map_err(Failure::permanent)?.id.index;
            value = local_position(self.me, index).encode();
            self.shards.push((shard, index));
        }

        self.batch.put(family, key.to_vec(), value);
        if self.batch.bytes() >= BATCH_BYTES { self.write() } else { Ok(()) }
    }

    fn write(&mut self) -> Result<(), Failure> {
        self.state.write(&std::mem::take(&mut self.batch), false).map_err(Failure::transient)
    }
}
