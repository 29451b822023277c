//! Copies the points of a running stream recording out of incoming writes.

use catalog::Recording;
use model::{Origin, SourceRun, TagSet};
use parking_lot::Mutex;
use shard::directory::Directory;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// Maximum concurrent stream recordings in a cluster.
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
    /// Number of points missing from the recording.
    pub missed: AtomicU64,
}

pub enum Item {
    Write(Vec<SourceRun>),
    /// Acknowledged once all earlier writes are sent.
    Flush(oneshot::Sender<()>),
}

/// How long a write may wait for a slow recording. After one miss, writes no longer wait.
const SEND_TIMEOUT: Duration = Duration::from_secs(1);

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
        let taken = if is_late {
            self.writes.try_send(Item::Write(runs)).is_ok()
        } else {
            let sent = tokio::time::timeout(SEND_TIMEOUT, self.writes.send(Item::Write(runs))).await;
            sent.is_ok_and(|sent| sent.is_ok())
        };

        if !taken {
            self.missed.fetch_add(points, Relaxed);
        }
    }

    /// Waits until all points have reached the member that stores the recording. Returns the number of missed points.
    pub async fn flush(&self) -> u64 {
        let (done, wait) = oneshot::channel();
        if self.writes.send(Item::Flush(done)).await.is_ok() {
            let _ = wait.await;
        }
        self.missed.load(Relaxed)
    }
}
