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

/// Numbers of lanes. One is only used again after all others, because a write under way may still have points for it.
const LANES: u32 = 4 * TAPS_MAX as u32;

/// Writes that wait for the member with the file.
const WRITES_MAX: usize = 16;

impl Host {
    /// Has the router know the recordings that take points, as the catalog has them.
    pub fn update_taps(&self, catalog: &Catalog) {
        let is_taken =
            |recording: &Recording| recording.status == JobStatus::Running && !recording.reads.is_empty();
        let wanted = || catalog.recordings().filter(|recording| is_taken(recording));
        let taps = self.router.taps();
        let is_same = |tap: &Arc<Tap>, wanted: &Arc<Recording>| tap.recording == *wanted;
        if wanted().count() == taps.len() && taps.iter().zip(wanted()).all(|(tap, one)| is_same(tap, one)) {
            return;
        }
        let known = |wanted: &Arc<Recording>| taps.iter().find(|tap| is_same(tap, wanted)).cloned();
        self.router.set_taps(wanted().map(|one| known(one).unwrap_or_else(|| self.new_tap(one))).collect());
    }

    fn new_tap(&self, recording: &Arc<Recording>) -> Arc<Tap> {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let mut series = Directory::default();
        series.charge_to(&self.router.memory);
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

    /// Gives recordings the points of a write that was taken.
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

    /// Ends the tap of a recording, which gets no more points from this member. Returns the number of missing ones.
    pub async fn end_tap(&self, recording: &str) -> u64 {
        let taps = self.router.taps();
        let Some(tap) = taps.iter().find(|tap| *tap.recording.id == *recording) else { return 0 };
        tap.flush().await
    }
}
