//! Copies the points of running stream recordings out of the writes that this member receives. The router treats a recording
//! as one more shard.

use super::Host;
use crate::router::Lanes;
use crate::tap::{TAPS_MAX, Tap};
use catalog::{Catalog, JobStatus, Recording};
use parking_lot::Mutex;
use shard::directory::Directory;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::Relaxed};
use tokio::sync::mpsc;

/// Lane numbers are reused round-robin, because a write in progress may still have points for an old lane.
const LANES: u32 = 4 * TAPS_MAX as u32;

/// Capacity of the queue of writes for the member that stores the recording.
const WRITES_MAX: usize = 16;

impl Host {
    /// Updates the router with the catalog's active stream recordings.
    pub fn update_taps(&self, catalog: &Catalog) {
        let is_active =
            |recording: &Recording| recording.status == JobStatus::Running && !recording.reads.is_empty();
        let wanted = || catalog.recordings().filter(|recording| is_active(recording));
        let taps = self.router.taps();

        let is_same = |tap: &Arc<Tap>, wanted: &Arc<Recording>| tap.recording == *wanted;
        if wanted().count() == taps.len()
            && taps.iter().zip(wanted()).all(|(tap, recording)| is_same(tap, recording))
        {
            return;
        }

        let known = |wanted: &Arc<Recording>| taps.iter().find(|tap| is_same(tap, wanted)).cloned();
        self.router.set_taps(
            wanted().map(|recording| known(recording).unwrap_or_else(|| self.new_tap(recording))).collect(),
        );
    }

    fn new_tap(&self, recording: &Arc<Recording>) -> Arc<Tap> {
        static NEXT: AtomicU32 = AtomicU32::new(0);

        let mut series = Directory::default();
        series.charge_to(&self.router.memory.series);
        let (writes, waiting) = mpsc::channel(WRITES_MAX);
        Arc::new(Tap {
            recording: recording.clone(),
            number: NEXT.fetch_add(1, Relaxed) % LANES,
            series: Mutex::new(series),
            writes,
            unclaimed: Mutex::new(Some(waiting)),
            missed: AtomicU64::new(0),
        })
    }

    /// Passes the points of an accepted write to the recordings.
    pub async fn record(&self, lanes: Lanes) {
        if lanes.is_empty() {
            return;
        }
        let taps = self.router.taps();
        for (lane, runs) in lanes {
            if let Some(tap) = taps.iter().find(|tap| self.options.shards + tap.number == lane) {
                tap.take(runs).await;
            }
        }
    }

    /// Flushes the tap of a recording that gets no more points from this member. Returns the number of missed points.
    pub async fn end_tap(&self, recording: &str) -> u64 {
        let taps = self.router.taps();
        let Some(tap) = taps.iter().find(|tap| *tap.recording.id == *recording) else { return 0 };
        tap.flush().await
    }
}
