//! Remembers the series that rules have written, to mark those that disappear as stale. It is only in memory, so the first
//! evaluation after a restart or failover marks none, and those series end with the store's lookback.

use super::Store;
use super::remote_write::STALE;
use super::writes::Write;
use crate::Effects;
use model::{Name, TagSet, Time};
use parking_lot::Mutex;
use prometheus_rules::RuleKey;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// By task.
#[derive(Default)]
pub(crate) struct WrittenSeries(Mutex<BTreeMap<Name, GroupSeries>>);

struct GroupSeries {
    target: Target,
    by_rule: BTreeMap<RuleKey, BTreeSet<TagSet>>,
}

/// Where and when a group writes.
#[derive(Clone)]
pub(super) struct Target {
    pub shard: u32,
    pub store: Arc<Store>,
    /// In nanoseconds.
    pub query_offset: i64,
    pub interval: Duration,
}

impl WrittenSeries {
    /// Notes what a rule has written. Returns the series that it wrote the last time, and not this time.
    pub(super) fn replace(
        &self,
        task: &Name,
        target: &Target,
        rule: RuleKey,
        series: BTreeSet<TagSet>,
    ) -> Vec<TagSet> {
        let mut groups = self.0.lock();
        let new = || GroupSeries { target: target.clone(), by_rule: BTreeMap::new() };
        let group = groups.entry(task.clone()).or_insert_with(new);
        group.target = target.clone();

        let before = group.by_rule.remove(&rule).unwrap_or_default();
        let gone = before.into_iter().filter(|labels| !series.contains(labels)).collect();
        group.by_rule.insert(rule, series);
        gone
    }

    /// What a rule has last written on this member.
    pub(super) fn of(&self, task: &Name, rule: RuleKey) -> Option<Vec<TagSet>> {
        Some(self.0.lock().get(task)?.by_rule.get(&rule)?.iter().cloned().collect())
    }

    /// The series that a rule has last written on this member, and that `series` lacks.
    pub(super) fn lacking(&self, task: &Name, rule: RuleKey, series: &BTreeSet<TagSet>) -> Vec<TagSet> {
        let groups = self.0.lock();
        let written = groups.get(task).and_then(|group| group.by_rule.get(&rule));
        written.map_or_default(|written| written.difference(series).cloned().collect())
    }

    /// Another member evaluates the groups of this shard now.
    pub(crate) fn forget(&self, shard: u32) {
        self.0.lock().retain(|_, group| group.target.shard != shard);
    }

    /// Removes and returns the series of the rules that are not kept.
    fn take(&self, task: &Name, is_kept: impl Fn(RuleKey) -> bool) -> Option<(Target, Vec<TagSet>)> {
        let mut groups = self.0.lock();
        let group = groups.get_mut(task)?;
        let removed = group.by_rule.extract_if(.., |key, _| !is_kept(*key));
        let series: Vec<TagSet> = removed.flat_map(|(_, series)| series).collect();

        let taken = (!series.is_empty()).then(|| (group.target.clone(), series));
        if group.by_rule.is_empty() {
            groups.remove(task);
        }
        taken
    }
}

impl Effects {
    /// Marks the series of removed rules as stale from the evaluation at `time`. As in Prometheus, that waits for two intervals:
    /// if a rule has only moved, its newer samples then hide the markers.
    pub(super) fn retire_series(&self, task: &Name, time: Time, is_kept: impl Fn(RuleKey) -> bool) {
        let Some((target, series)) = self.written.take(task, is_kept) else { return };
        self.runtime.spawn(async move {
            tokio::time::sleep(2 * target.interval).await;
            mark_stale(&target, time.saturating_sub(target.query_offset), series, target.interval).await;
        });
    }
}

/// The markers have a write of their own, whose failure is no error: another rule may have taken over a series.
pub(super) async fn mark_stale(target: &Target, time: Time, series: Vec<TagSet>, patience: Duration) {
    let series = series.into_iter().map(|labels| (labels, STALE)).collect();
    let write = Write { time, series, retry_period: target.interval };
    if let Err(failure) = write.send(&target.store.routes, patience).await {
        tracing::debug!(store = target.store.name, why = failure.fault.why, "cannot mark series as stale");
    }
}
