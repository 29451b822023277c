//! The counters of a node. They are shared by the node's instances in all shards, and the API reads
//! them while they run. They start at zero with the process and are not part of the state.

use crate::counter::Counter;
use crate::health::{Health, Verdict};
use crate::reasons::{NodeError, Reason, Reasons};
use crate::recent::RecentResults;
use model::Time;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard, PoisonError};

#[derive(Debug, Default)]
pub struct NodeStats {
    /// Messages that came in.
    pub collected: Counter,
    /// Messages that went out, over all edges.
    pub emitted: Counter,
    /// Points that the node could not use.
    pub errors: AtomicU64,
    pub reasons: Mutex<Reasons>,
    /// Sampled nanoseconds spent in the node.
    pub exec_ns: AtomicU64,
    /// Messages that `exec_ns` was spent on.
    pub exec_count: AtomicU64,
    /// Counters that only this kind of node has, in the order of [`crate::node::Kind::counters`].
    pub counters: Vec<AtomicU64>,
    /// Groups the node has seen, by shard.
    pub groups: Vec<AtomicU64>,
    /// The node has one group, however many shards its points are in.
    pub ungrouped: bool,
    pub recent: RecentResults,
    pub health: Health,
}

impl NodeStats {
    /// `counters` is the number of counters that only this kind of node has.
    pub fn new(counters: usize, shards: usize) -> NodeStats {
        let zeros = |n| (0..n).map(|_| AtomicU64::new(0)).collect();
        NodeStats { counters: zeros(counters), groups: zeros(shards), ..NodeStats::default() }
    }

    /// Whether the node fails on every point.
    pub fn verdict(&self) -> Verdict {
        self.health.verdict(self.collected.skipped_at())
    }

    /// The warning that the node `name` fails on every point, with its last error.
    pub fn failing_reason(&self, name: &str) -> Option<String> {
        let message = self.reasons().latest().map(Reason::message)?;
        Some(format!("{name} fails on all of its input: {message}"))
    }

    /// Mean nanoseconds per message, of the sampled ones.
    pub fn avg_exec_ns(&self) -> u64 {
        self.exec_ns.load(Relaxed).checked_div(self.exec_count.load(Relaxed)).unwrap_or(0)
    }

    /// Groups over all shards.
    pub fn working_cardinality(&self) -> u64 {
        let groups: u64 = self.groups.iter().map(|g| g.load(Relaxed)).sum();
        if self.ungrouped { groups.min(1) } else { groups }
    }

    /// Counts points that the node could not use. `at` is the clock of the entry that contained them.
    pub fn error(&self, points: u64, error: &NodeError, at: Time) {
        self.errors.fetch_add(points, Relaxed);
        self.reasons().add(error, points, at);
    }

    pub fn reasons(&self) -> MutexGuard<'_, Reasons> {
        // A panic with the lock held leaves the reasons intact.
        self.reasons.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the counts of a node that this one replaces. Each shard calls it when it replaces the node there.
    /// Until then, the shard keeps counting with `old`.
    pub(crate) fn take_over(&self, old: &NodeStats, shard: u32) {
        self.collected.take_over(&old.collected);
        self.emitted.take_over(&old.emitted);
        for (count, old) in self.counts().zip(old.counts()) {
            count.fetch_add(old.swap(0, Relaxed), Relaxed);
        }
        let reasons = std::mem::take(&mut *old.reasons());
        self.reasons().merge(&reasons);
        self.groups[shard as usize].store(old.groups[shard as usize].load(Relaxed), Relaxed);
    }

    fn counts(&self) -> impl Iterator<Item = &AtomicU64> {
        let common = [&self.errors, &self.exec_ns, &self.exec_count];
        common.into_iter().chain(&self.counters)
    }

    /// Adds to one of the kind's own counters.
    pub fn count(&self, counter: usize, n: u64) {
        self.counters[counter].fetch_add(n, Relaxed);
    }
}
