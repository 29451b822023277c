//! Where the points of a running stream recording leave the writes that this member gets.

use catalog::Recording;
use model::{Origin, SourceRun, TagSet};
use parking_lot::Mutex;
use shard::directory::Directory;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// Stream recordings that run at the same time in a cluster.
pub const TAPS_MAX: usize = 32;

pub type Taps = Arc<[Arc<Tap>]>;

pub struct Tap {
    pub recording: Arc<Recording>,
    /// Number among the recordings. The lane of its points comes after those of the shards.
    pub number: u32,
    pub series: Mutex<Directory>,
    pub writes: mpsc::Sender<Item>,
    /// The receiver of `writes`, until the task that forwards them takes it.
    pub unclaimed: Mutex<Option<mpsc::Receiver<Item>>>,
    /// Points that are not in the recording.
    pub missed: AtomicU64,
}

pub enum Item {
    Write(Vec<SourceRun>),
    /// Asks whether all writes before it are sent.
    Flush(oneshot::Sender<()>),
}

/// Time for which a client's write may wait for a slow recording, once.
const PATIENCE: Duration = Duration::from_secs(1);

impl Tap {
    pub fn selects(&self, origin: &Origin) -> bool {
        self.recording.reads.iter().any(|selector| selector.selects(origin))
    }

    /// The lane and the number of a series. `None` if there is no memory for its name.
    pub fn place(&self, origin: &Arc<Origin>, tags: &TagSet, shards: u32) -> Option<(u32, u32)> {
        let mut series = self.series.lock();
        let known = series.find(origin, tags);
        let number = known.or_else(|| (!series.is_full()).then(|| series.add(origin, tags)));
        if number.is_none() {
            self.missed.fetch_add(1, Relaxed);
        }
        Some((shards + self.number, number?))
    }

    pub async fn take(&self, runs: Vec<SourceRun>) {
        let points = runs.iter().map(|run| run.times.len() as u64).sum();
        // Clients must not wait for a recording that does not keep up.
        let is_late = self.missed.load(Relaxed) > 0;
        let taken = match is_late {
            true => self.writes.try_send(Item::Write(runs)).is_ok(),
            false => {
                let sent = tokio::time::timeout(PATIENCE, self.writes.send(Item::Write(runs))).await;
                sent.is_ok_and(|sent| sent.is_ok())
            }
        };
        if !taken {
            self.missed.fetch_add(points, Relaxed);
        }
    }

    /// Waits until all points are with the member that has the file. Returns the number of missing ones.
    pub async fn flush(&self) -> u64 {
        let (done, wait) = oneshot::channel();
        if self.writes.send(Item::Flush(done)).await.is_ok() {
            let _ = wait.await;
        }
        self.missed.load(Relaxed)
    }
}
