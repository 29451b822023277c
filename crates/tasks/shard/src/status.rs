//! Next ticks, numbers of groups and utilization of the shards that run here, for the rest of the member.

use crate::utilization::Utilization;
use model::Time;
use parking_lot::Mutex;
use pipeline::{SeriesUse, Shard};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::sync::Notify;

pub struct ShardStatuses {
    shards: Vec<ShardStatus>,
    /// Notified when a shard wants a tick earlier than before.
    pub due_earlier: Notify,
    /// Notified when the [`SeriesUse`] of a shard has changed.
    pub series_changed: Notify,
}

struct ShardStatus {
    /// Time of the next tick that it wants.
    due: AtomicI64,
    tick_pending: AtomicBool,
    groups: AtomicU64,
    expired: AtomicU64,
    series: Mutex<SeriesUse>,
    utilization: Mutex<Utilization>,
}

impl ShardStatuses {
    /// No shard runs here yet.
    pub fn new(shards: u32) -> ShardStatuses {
        let status = |_| ShardStatus {
            due: AtomicI64::new(Time::MAX),
            tick_pending: AtomicBool::new(false),
            groups: AtomicU64::new(0),
            expired: AtomicU64::new(0),
            series: Mutex::default(),
            utilization: Mutex::new(Utilization::new(Instant::now())),
        };

        ShardStatuses {
            shards: (0..shards).map(status).collect(),
            due_earlier: Notify::new(),
            series_changed: Notify::new(),
        }
    }

    pub fn set(&self, number: u32, shard: &mut Shard) {
        let status = &self.shards[number as usize];
        if shard.due() < status.due.swap(shard.due(), Relaxed) {
            self.due_earlier.notify_one();
        }

        status.groups.store(shard.groups() as u64, Relaxed);
        self.set_series_use(number, shard.series_use());
        let expired = shard.take_expired();
        if expired > 0 {
            status.expired.fetch_add(expired, Relaxed);
        }
    }

    /// The shard does not run here any more.
    pub fn clear(&self, number: u32) {
        self.shards[number as usize].due.store(Time::MAX, Relaxed);
        self.shards[number as usize].groups.store(0, Relaxed);
        self.set_series_use(number, SeriesUse::default());
    }

    fn set_series_use(&self, shard: u32, usage: SeriesUse) {
        if std::mem::replace(&mut *self.shards[shard as usize].series.lock(), usage) != usage {
            self.series_changed.notify_one();
        }
    }

    pub fn series_use(&self, shard: u32) -> SeriesUse {
        *self.shards[shard as usize].series.lock()
    }

    /// Records that a shard has run an entry until `now`.
    pub fn add_work(&self, shard: u32, took: Duration, now: Instant) {
        self.shards[shard as usize].utilization.lock().add(took, now);
    }

    /// For each shard, the share of a core that it has recently used here.
    pub fn utilizations(&self, now: Instant) -> Vec<f64> {
        self.shards.iter().map(|status| status.utilization.lock().share(now)).collect()
    }

    pub fn next_due(&self) -> Time {
        self.shards.iter().map(|status| status.due.load(Relaxed)).min().unwrap_or(Time::MAX)
    }

    /// The shards that are due for a tick. Each is returned only once until [`Self::tick_done`].
    pub fn due(&self, now: Time) -> Vec<u32> {
        let mut due = Vec::new();
        for (shard, status) in self.shards.iter().enumerate() {
            if status.due.load(Relaxed) <= now && !status.tick_pending.swap(true, Relaxed) {
                due.push(shard as u32);
            }
        }
        due
    }

    /// The tick of a shard has been run, or lost.
    pub fn tick_done(&self, shard: u32) {
        self.shards[shard as usize].tick_pending.store(false, Relaxed);
    }

    /// Groups, and groups that ended because they were idle since the process started.
    pub fn groups(&self) -> (u64, u64) {
        let sum = |counter: fn(&ShardStatus) -> &AtomicU64| {
            self.shards.iter().map(|status| counter(status).load(Relaxed)).sum()
        };
        (sum(|status| &status.groups), sum(|status| &status.expired))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shard_is_named_once_until_its_tick_is_done() {
        let statuses = ShardStatuses::new(3);
        statuses.shards[1].due.store(10, Relaxed);
        assert!(statuses.due(9).is_empty());
        assert_eq!(statuses.due(10), [1]);
        assert!(statuses.due(11).is_empty());
        statuses.tick_done(1);
        assert_eq!(statuses.due(11), [1]);
    }
}
