//! Brings a backup into an empty data directory, whose server then goes on alone or founds a cluster.

use super::{CATALOG, CHECKPOINTS, Checksum, END, HEAD, shard_of};
use catalog::Catalog;
use catalog::key::Key;
use cluster::raft::{Position, local_position};
use member::clustered::member_id;
use member::clustered::replica::read_pairs;
use member::replicated::load_catalog;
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

/// Bytes that are written to the store together.
const TOGETHER_BYTES: usize = 4 << 20;

/// The folder of the data directory in which everything is made before it takes its place.
const UNFINISHED: &str = "restoring";

/// Checks a backup without writing anything. The error says what to do.
pub fn verify(mut from: impl Read) -> Result<(), String> {
    read_head(&mut from)?;
    let version_key = [&[CATALOG], &*Key::Version.encode()].concat();
    let mut version = None;
    read_body(from, |key, value| {
        if key == version_key {
            version = Some((Key::Version.encode(), value));
        }
        Ok(())
    })?;
    Catalog::load(version).map(drop).map_err(text)
}

/// Until it has succeeded, no server starts with the data directory. The error says what to do.
pub fn restore(data_dir: &DataDir, server_id: &str, mut from: impl Read) -> Result<(), String> {
    read_head(&mut from)?;
    if !data_dir.begin_restore().map_err(text)? {
        let path = data_dir.path().display();
        return Err(format!("the data directory {path} is in use: restore into an empty one"));
    }
    let unfinished = data_dir.path().join(UNFINISHED);
    let made = make(&unfinished, member_id(server_id).unwrap_or_default(), from).and_then(|version| {
        data_dir.format().raise(version).map_err(text)?;
        fs::rename(unfinished.join("state"), data_dir.state_dir()).map_err(text)?;
        fs::rename(unfinished.join("log"), data_dir.log_dir()).map_err(text)?;
        data_dir.end_restore().map_err(text)
    });
    // Nothing but this function reads it.
    let _ = fs::remove_dir_all(&unfinished);
    made
}

fn text(error: impl std::fmt::Display) -> String {
    error.to_string()
}

fn read_head(from: &mut impl Read) -> Result<(), String> {
    let mut head = Vec::new();
    from.take(HEAD.len() as u64).read_to_end(&mut head).map_err(text)?;
    let name = &HEAD[..HEAD.len() - 2];
    let format = |head: &[u8]| String::from_utf8_lossy(head[name.len()..].trim_ascii()).into_owned();
    if head == HEAD {
        Ok(())
    } else if head.starts_with(name) && head.len() < HEAD.len() {
        Err(TRUNCATED.to_owned())
    } else if head.starts_with(name) {
        Err(format!(
            "the backup has format {}, but this build reads format {}: install the release that wrote it",
            format(&head),
            format(HEAD)
        ))
    } else {
        Err("the file is not a Farad backup; kapacitorctl import reads the database of a Kapacitor"
            .to_owned())
    }
}

/// Passes each key and value to `each`, and checks that the checksum of all of them ends the backup.
fn read_body(
    from: impl Read,
    mut each: impl FnMut(Vec<u8>, Vec<u8>) -> Result<(), String>,
) -> Result<(), String> {
    let (mut result, mut complete, mut sum) = (Ok(()), false, Checksum::default());
    let read = read_pairs(from, |key, value| {
        // After an error the rest is only read.
        if result.is_ok() {
            result = match &*key {
                _ if complete => Err(DAMAGED.to_owned()),
                END if value == sum.bytes() => {
                    complete = true;
                    Ok(())
                }
                END => Err(DAMAGED.to_owned()),
                _ => {
                    sum.add(&key, &value);
                    each(key, value)
                }
            };
        }
    });
    result?;
    match read {
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Err(DAMAGED.to_owned()),
        Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => Err(text(error)),
        _ if complete => Ok(()),
        _ => Err(TRUNCATED.to_owned()),
    }
}

/// Returns the cluster version of the backup.
fn make(dir: &Path, me: u64, from: impl Read) -> Result<u32, String> {
    if dir.exists() {
        fs::remove_dir_all(dir).map_err(text)?;
    }
    fs::create_dir(dir).map_err(text)?;
    let state = State::open(dir.join("state")).map_err(text)?;
    let mut writer = Writer { state: &state, me, batch: Batch::new(), shards: Vec::new() };
    read_body(from, |key, value| writer.take(key, value))?;
    writer.write()?;
    let shards = writer.shards;
    state.flush().map_err(text)?;
    // A newer version may have written it.
    let version = load_catalog(&state).map_err(text)?.version();
    // The logs go on behind the checkpoints.
    let (log, _) = Log::open(dir.join("log"), Options::default()).map_err(text)?;
    for (shard, index) in shards {
        log.purge(group(shard), index).and_then(|written| log.wait_durable(written)).map_err(text)?;
    }
    Ok(version)
}

struct Writer<'s> {
    state: &'s State,
    me: u64,
    batch: Batch,
    /// Shards and the last entries of their checkpoints.
    shards: Vec<(u32, u64)>,
}

impl Writer<'_> {
    fn take(&mut self, key: Vec<u8>, mut value: Vec<u8>) -> Result<(), String> {
        let (family, key) = match key.split_first() {
            Some((&CHECKPOINTS, key)) => (Family::Checkpoints, key),
            Some((&CATALOG, key)) => (Family::Control, key),
            _ => return Err(DAMAGED.to_owned()),
        };
        if family == Family::Checkpoints
            && let Some(shard) = shard_of(key).filter(|_| key[4..] == *POSITION)
        {
            // The members that had the shard are gone.
            let index = Position::decode(&value).map_err(text)?.id.index;
            value = local_position(self.me, index).encode();
            self.shards.push((shard, index));
        }
        self.batch.put(family, key.to_vec(), value);
        if self.batch.bytes() >= TOGETHER_BYTES { self.write() } else { Ok(()) }
    }

    fn write(&mut self) -> Result<(), String> {
        self.state.write(&std::mem::take(&mut self.batch), false).map_err(text)
    }
}
