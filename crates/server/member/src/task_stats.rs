//! Task and ingress statistics, in a form that members exchange and sum.

use parking_lot::Mutex;
use pipeline::health::Verdict;
use pipeline::reasons::Reasons;
use pipeline::stats::NodeStats;
use pipeline::task::{Failure, Task};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

/// The statistics of one task on one member.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct TaskStats {
    /// Points per second.
    pub throughput: f64,
    /// By node, in the order of the graph.
    pub nodes: Vec<NodeCounters>,
    /// The first shard in which it failed, and why.
    pub failed: Option<(u32, Failure)>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct NodeCounters {
    collected: u64,
    emitted: u64,
    errors: u64,
    exec_ns: u64,
    exec_count: u64,
    cardinality: u64,
    /// The counters of the node's kind, then the numbers of members on which the node is working and failing. Earlier
    /// releases neither send nor read the last two.
    counters: Vec<u64>,
    reasons: Reasons,
}

impl TaskStats {
    /// `throughput` is in points per second.
    pub fn of(task: &Task, throughput: f64) -> TaskStats {
        let nodes = (0..task.names.len()).map(|node| {
            let mut numbers = NodeCounters::of(task.stats(node));
            let verdict = task.stats(node).verdict();
            numbers
                .counters
                .extend([Verdict::Working, Verdict::Failing].map(|wanted| u64::from(verdict == wanted)));
            numbers
        });
        TaskStats { throughput, nodes: nodes.collect(), failed: task.failure() }
    }

    /// The first node of the task that fails on every point, on all members where it gets any.
    pub fn failing_node(&self, task: &Task) -> Option<usize> {
        self.nodes.iter().zip(&task.graph.nodes).position(|(numbers, node)| {
            matches!(numbers.counters.get(node.kind.counters.len()..), Some([0, failing]) if *failing > 0)
        })
    }

    /// Converts to node statistics, padded with empty ones to `nodes`.
    pub fn into_stats(self, nodes: usize) -> Vec<NodeStats> {
        let mut stats: Vec<NodeStats> = self.nodes.into_iter().map(NodeCounters::into_stats).collect();
        stats.resize_with(nodes, NodeStats::default);
        stats
    }

    /// Adds another member's statistics.
    pub fn add(&mut self, other: &TaskStats) {
        self.throughput += other.throughput;
        let failed = self.failed.iter().chain(&other.failed).min_by_key(|(shard, why)| (why.since, *shard));
        self.failed = failed.cloned();
        if self.nodes.len() < other.nodes.len() {
            self.nodes.resize_with(other.nodes.len(), NodeCounters::default);
        }
        for (mine, others) in self.nodes.iter_mut().zip(&other.nodes) {
            mine.add(others);
        }
    }
}

impl NodeCounters {
    fn of(stats: &NodeStats) -> NodeCounters {
        NodeCounters {
            collected: stats.collected.get(),
            emitted: stats.emitted.get(),
            errors: stats.errors.load(Relaxed),
            exec_ns: stats.exec_ns.load(Relaxed),
            exec_count: stats.exec_count.load(Relaxed),
            cardinality: stats.working_cardinality(),
            counters: stats.counters.iter().map(|counter| counter.load(Relaxed)).collect(),
            reasons: stats.reasons().clone(),
        }
    }

    fn into_stats(self) -> NodeStats {
        let stats = NodeStats::new(self.counters.len(), 1);
        stats.collected.add(self.collected);
        stats.emitted.add(self.emitted);
        stats.errors.store(self.errors, Relaxed);
        stats.exec_ns.store(self.exec_ns, Relaxed);
        stats.exec_count.store(self.exec_count, Relaxed);
        stats.groups[0].store(self.cardinality, Relaxed);
        *stats.reasons() = self.reasons;

        for (counter, number) in stats.counters.iter().zip(self.counters) {
            counter.store(number, Relaxed);
        }
        stats
    }

    fn add(&mut self, other: &NodeCounters) {
        self.collected += other.collected;
        self.emitted += other.emitted;
        self.errors += other.errors;
        self.exec_ns += other.exec_ns;
        self.exec_count += other.exec_count;
        self.cardinality += other.cardinality;
        self.reasons.merge(&other.reasons);
        self.counters.resize(self.counters.len().max(other.counters.len()), 0);

        for (mine, others) in self.counters.iter_mut().zip(&other.counters) {
            *mine += others;
        }
    }
}

/// Points accepted for one measurement.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Ingress {
    pub db: String,
    pub rp: String,
    pub measurement: String,
    /// Points since the process started.
    pub points: u64,
}

/// Points per second of each task, computed on demand, at most once per second.
#[derive(Default)]
pub struct Throughput(Mutex<BTreeMap<String, Sample>>);

struct Sample {
    at: Instant,
    collected: u64,
    rate: f64,
}

impl Throughput {
    /// Drops a task that no longer runs.
    pub fn forget(&self, task: &str) {
        self.0.lock().remove(task);
    }

    /// The task's input rate since the previous sample.
    pub fn of(&self, task: &Arc<Task>) -> f64 {
        let collected = task.source_stats.collected.get();
        let now = Instant::now();
        let mut samples = self.0.lock();
        let sample = samples.entry(task.id.to_string()).or_insert(Sample { at: now, collected, rate: 0.0 });
        let past = now.duration_since(sample.at);
        if past >= Duration::from_secs(1) {
            let points = collected.saturating_sub(sample.collected);
            *sample = Sample { at: now, collected, rate: points as f64 / past.as_secs_f64() };
        }
        sample.rate
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statistics_of_members_add_up() {
        let counters = NodeCounters {
            collected: 3,
            cardinality: 2,
            counters: vec![5],
            exec_ns: 10,
            exec_count: 1,
            ..NodeCounters::default()
        };

        let mut all = TaskStats::default();
        let failed = |shard, since| Some((shard, Failure::stopped("a bug".into(), since)));
        all.add(&TaskStats { throughput: 1.5, nodes: vec![counters.clone()], failed: failed(1, 20) });
        all.add(&TaskStats {
            throughput: 0.5,
            nodes: vec![counters.clone(), counters],
            failed: failed(2, 10),
        });
        assert_eq!(all.failed, failed(2, 10));

        let stats = all.clone().into_stats(3);
        assert_eq!(all.throughput, 2.0);
        assert_eq!(NodeCounters::of(&stats[0]), all.nodes[0]);
        assert_eq!(stats[0].working_cardinality(), 4);
        assert_eq!((stats[1].avg_exec_ns(), stats.len()), (10, 3));
    }
}
