//! Tells the shards of series that have ended, with [markers](model::ended).

use crate::engine::Engine;
use inspect::targets::GetFailedScrapes;
use line::Precision;
use member::membership::Responses;
use model::Time;
use model::ended::Measurements;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// How long a stale marker waits for a sample of `up`. Prometheus may send that in another batch, 5 seconds later.
const STALE_DELAY: Duration = Duration::from_secs(10);

impl Engine {
    /// The measurements that tasks with `resolveOnExpiry()` read.
    pub fn expiring_measurements(&self) -> Arc<Measurements> {
        let known = self.host.runs.known.lock();
        let mut cached = self.markers.measurements.lock();
        if let Some((_, measurements)) = cached.as_ref().filter(|(index, _)| *index == known.index) {
            return measurements.clone();
        }

        let mut measurements = Measurements::default();
        let tasks = known.tasks.values().map(|(_, task)| task).filter(|task| task.graph.resolves_on_expiry());
        for source in tasks.flat_map(|task| &task.sources) {
            measurements.all |= source.measurement.is_none();
            measurements.names.extend(source.measurement.clone());
        }
        cached.insert((known.index, Arc::new(measurements))).1.clone()
    }

    /// Writes markers. If that fails, the alerts end with the TTL of their groups.
    pub async fn write_markers(&self, (db, rp): (&str, &str), lines: &[u8]) {
        if lines.is_empty() {
            return;
        }
        let mut write = self.write(db, rp, Precision::Nano);
        write.feed(lines);
        if let Err(error) = write.finish().await {
            tracing::warn!(db, rp, %error, "cannot end series");
        }
    }

    /// Writes the confirmations of Prometheus' stale markers after a delay, except those with the time of a failed scrape.
    pub fn confirm_stale_markers(&self, (db, rp): (String, String), mut by_time: BTreeMap<Time, Vec<u8>>) {
        if by_time.is_empty() {
            return;
        }
        let bytes = u32::try_from(by_time.values().map(Vec::len).sum::<usize>()).unwrap_or(u32::MAX);
        let Ok(memory) = self.markers.waiting_bytes.clone().try_acquire_many_owned(bytes) else {
            return;
        };

        let engine = self.weak.clone();
        tokio::spawn(async move {
            let _memory = memory;
            tokio::time::sleep(STALE_DELAY).await;
            let Some(engine) = engine.upgrade() else { return };

            let Some(failed) = engine.failed_scrapes(by_time.keys().copied().collect()).await else { return };
            by_time.retain(|time, _| !failed.contains(time));
            engine.write_markers((&db, &rp), &by_time.into_values().flatten().collect::<Vec<u8>>()).await;
        });
    }

    /// The `times` at which a scrape has failed. `None` if a member that may know of one does not respond.
    async fn failed_scrapes(&self, times: Vec<Time>) -> Option<Vec<Time>> {
        let mut failed = self.inspector.targets.failed_scrapes(&times);
        let Responses { received, missing } = self.membership.call_all(&GetFailedScrapes(times)).await;
        failed.extend(received.into_iter().flat_map(|(_, times)| times));
        missing.is_empty().then_some(failed)
    }
}
