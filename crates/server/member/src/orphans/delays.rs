//! How long an orphan waits before it ends: a grace period, plus the time in which a successor could fire.

use super::evidence::Candidate;
use catalog::Catalog;
use model::Name;
use pipeline::Task;
use std::collections::BTreeMap;
use std::time::Duration;

/// The grace period of a Prometheus rule, in intervals of its group. Prometheus' alerts last as long.
const RULE_INTERVALS: u32 = 4;

/// Stands for the interval of a group that was deleted before this member searched.
const UNKNOWN_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Default)]
pub struct Delays {
    /// The window and pending period of each script. It is still needed after the task is deleted, as is an interval.
    times_to_fire: BTreeMap<Name, Duration>,
    /// Of each rule group.
    intervals: BTreeMap<Name, Duration>,
    /// For each name of an alerting rule: the running groups that have one, and how long it needs to fire there.
    rules: BTreeMap<Name, Vec<(Name, Duration)>>,
}

impl Delays {
    pub fn update<'a>(&mut self, catalog: &Catalog, running: impl Iterator<Item = &'a Task>) {
        for by_task in [&mut self.times_to_fire, &mut self.intervals] {
            by_task.retain(|id, _| catalog.alerting().scripts.tasks.contains_key(id));
        }
        self.rules.clear();

        for task in running {
            let Some(rules) = task.rule_group() else {
                self.times_to_fire.insert(task.id.clone(), task.graph.time_to_fire());
                continue;
            };

            let interval = duration(rules.interval());
            self.intervals.insert(task.id.clone(), interval);
            for (_, rule) in rules.iter().filter(|(_, rule)| rule.is_alerting()) {
                let time_to_fire = duration(rule.pending_period()).saturating_add(interval);
                self.rules.entry(rule.name().into()).or_default().push((task.id.clone(), time_to_fire));
            }
        }
    }

    pub fn has_rules(&self) -> bool {
        !self.rules.is_empty()
    }

    /// `None` if it never ends, because a `grace` of zero keeps the alerts of scripts.
    pub fn of(&self, candidate: &Candidate, grace: Duration) -> Option<Duration> {
        if let Some(rule) = &candidate.rule {
            return Some(self.of_rule(rule, candidate));
        }

        let time_to_fire = match &candidate.expiry {
            // A series that reports has a group from its first point, so an expiry need not wait for the rule to fire again.
            Some(expiry) => expiry.ttl,
            None => self.times_to_fire.get(&candidate.orphan.key.task).copied().unwrap_or_default(),
        };
        (!grace.is_zero()).then(|| grace.saturating_add(time_to_fire))
    }

    /// A rule that has moved, or whose alerts have other IDs now, is pending again. Its old alerts must last until it fires.
    fn of_rule(&self, rule: &str, Candidate { orphan, expiry, .. }: &Candidate) -> Duration {
        let task = &orphan.key.task;
        let interval = self.intervals.get(task).copied().unwrap_or(UNKNOWN_INTERVAL);

        // With an expiry, a result of its own group has already lacked the alert.
        let namesakes = self.rules.get(rule).into_iter().flatten();
        let successors = namesakes.filter(|(group, _)| group != task || expiry.is_none());
        let time_to_fire = successors.map(|(_, time)| *time).max().unwrap_or_default();

        interval.saturating_mul(RULE_INTERVALS).saturating_add(time_to_fire)
    }
}

fn duration(nanos: i64) -> Duration {
    Duration::from_nanos(nanos.unsigned_abs())
}
