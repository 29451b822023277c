//! Backups: the catalog and the last checkpoints of the shards, as one stream of pairs of keys and values. The last pair
//! has a checksum of all others.

#[cfg(test)]
mod golden;
mod restore;

use crate::engine::Engine;
use bytes::Bytes;
use catalog::key::Key;
use member::clustered::replica::write_pair;
use member::replicated::ReplicatedState;
use member::shard_count;
use std::io::{self, Write};
use std::mem::take;
use std::ops::ControlFlow;
use std::time::Duration;
use store::{Family, State};
use tokio::runtime::Handle;
use tokio::sync::{OwnedMutexGuard, mpsc};
use tokio::time::timeout;
use xxhash_rust::xxh3::Xxh3;

pub use restore::{restore, verify};

/// Begins each backup; the number is its format.
const HEAD: &[u8] = b"farad backup 1\n";

/// The key of the checksum.
const END: &[u8] = b"";

/// Key prefixes of the two families.
const CHECKPOINTS: u8 = b's';
const CATALOG: u8 = b'c';

const CHUNK_BYTES: usize = 256 << 10;
const CHUNKS_MAX: usize = 4;

/// Longest wait for a client that does not read.
const CLIENT_TIMEOUT: Duration = Duration::from_mins(1);

pub struct Backup {
    /// Ends with an error if something is missing.
    pub chunks: mpsc::Receiver<io::Result<Bytes>>,
    /// Shards without a replica on this member. Their tasks start from scratch.
    pub missing: Vec<u32>,
}

impl Engine {
    /// Writes a backup without pausing the server. Returns `None` while another one is being written.
    pub async fn backup(&self) -> Option<Backup> {
        let guard = self.backing_up.clone().try_lock_owned().ok()?;
        self.membership.save_all().await;

        let host = &self.host;
        let (sender, chunks) = mpsc::channel(CHUNKS_MAX);
        let missing = (0..host.options.shards).filter(|shard| host.replica(*shard).is_none()).collect();
        let state = host.recovery.state.clone();
        let shards = host.options.shards;
        let replicated = host.replicated.clone();

        let out = Chunks { sender, runtime: Handle::current(), chunk: Vec::new(), _guard: guard };
        tokio::task::spawn_blocking(move || write(&state, shards, &replicated, out));
        Some(Backup { chunks, missing })
    }
}

fn write(state: &State, shards: u32, replicated: &ReplicatedState, mut out: Chunks) {
    if let Err(error) = write_all(state, shards, || save_or_copy(replicated), &mut out) {
        tracing::warn!(%error, "a backup did not complete");
        let _ = out.send(Err(error));
    }
}

type Pairs = Vec<(Vec<u8>, Vec<u8>)>;

/// Saves the catalog. If it awaits its conversion, or the disk is full, this returns what the store should have instead.
fn save_or_copy(replicated: &ReplicatedState) -> Option<Pairs> {
    let catalog = replicated.catalog.read();
    if catalog.awaits_conversion() {
        return Some(catalog.entries());
    }
    drop(catalog);

    let error = replicated.save().err()?;
    tracing::warn!(%error, "the disk accepts no writes; the backup has all alerts, but the tasks' state of their last checkpoint");
    Some(replicated.catalog.read().entries())
}

fn write_all(
    state: &State,
    shards: u32,
    save_or_copy: impl FnOnce() -> Option<Pairs>,
    out: &mut Chunks,
) -> io::Result<()> {
    out.write_all(HEAD)?;
    let mut sum = Checksum::default();
    let mut add = |mark: u8, key: &[u8], value: &[u8]| {
        if !belongs(mark, shards, key) {
            return Ok(());
        }
        let key = [&[mark], key].concat();
        sum.add(&key, value);
        write_pair(out, &key, value)
    };
    scan(state, Family::Checkpoints, |key, value| add(CHECKPOINTS, key, value))?;

    // The catalog is read last, because no shard may run a task that it does not know.
    match save_or_copy() {
        None => scan(state, Family::Control, |key, value| add(CATALOG, key, value))?,
        Some(copy) => copy.into_iter().try_for_each(|(key, value)| add(CATALOG, &key, &value))?,
    }

    write_pair(out, END, &sum.bytes())?;
    out.flush()
}

fn scan(
    state: &State,
    family: Family,
    mut visit: impl FnMut(&[u8], &[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let mut written = Ok(());
    let scanned = state.scan_from(family, b"", b"", |key, value| {
        written = visit(key, value);
        if written.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    scanned.map_err(io::Error::other)?;
    written
}

fn belongs(mark: u8, shards: u32, key: &[u8]) -> bool {
    match mark {
        CATALOG => Key::decode(key).is_ok_and(|key| key.outlives_cluster()),
        _ => key == shard_count::KEY || shard_of(key).is_some_and(|shard| shard < shards),
    }
}

/// The shard that a key of a checkpoint begins with.
fn shard_of(key: &[u8]) -> Option<u32> {
    key.first_chunk().map(|shard| u32::from_be_bytes(*shard))
}

#[derive(Default)]
struct Checksum(Xxh3);

impl Checksum {
    fn add(&mut self, key: &[u8], value: &[u8]) {
        for bytes in [key, value] {
            self.0.update(&(bytes.len() as u64).to_le_bytes());
            self.0.update(bytes);
        }
    }

    fn bytes(&self) -> [u8; 8] {
        self.0.digest().to_le_bytes()
    }
}

/// Streams the backup to a client that may be slow.
struct Chunks {
    sender: mpsc::Sender<io::Result<Bytes>>,
    runtime: Handle,
    chunk: Vec<u8>,
    _guard: OwnedMutexGuard<()>,
}

impl Chunks {
    fn send(&self, chunk: io::Result<Bytes>) -> io::Result<()> {
        let sent = self.runtime.block_on(async { timeout(CLIENT_TIMEOUT, self.sender.send(chunk)).await });
        sent?.map_err(|_| io::ErrorKind::BrokenPipe.into())
    }
}

impl Write for Chunks {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.chunk.extend_from_slice(bytes);
        if self.chunk.len() >= CHUNK_BYTES {
            self.flush()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        let chunk = take(&mut self.chunk);
        self.send(Ok(chunk.into()))
    }
}
