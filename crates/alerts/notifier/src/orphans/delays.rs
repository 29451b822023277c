//! How long an orphan waits before it ends: a grace period, plus the time in which a script could fire again.

use super::evidence::{Candidate, Succession};
use catalog::Catalog;
use model::Name;
use pipeline::Task;
use pipeline::rule_state::assessment::DOUBT_MAX;
use std::collections::BTreeMap;
use std::time::Duration;

/// The grace period of a Prometheus rule, in intervals of its group. Prometheus' alerts last as long.
const RULE_INTERVALS: u32 = 4;

/// Stands for the interval of a group that was deleted before this member searched.
const UNKNOWN_INTERVAL: Duration = Duration::from_mins(1);

#[derive(Default)]
pub struct Delays {
    /// The window and pending period of each script. It is still needed after the task is deleted, as is an interval.
    times_to_fire: BTreeMap<Name, Duration>,
    /// The interval of each rule group.
    intervals: BTreeMap<Name, Duration>,
}

impl Delays {
    pub fn update<'a>(&mut self, catalog: &Catalog, running: impl Iterator<Item = &'a Task>) {
        for by_task in [&mut self.times_to_fire, &mut self.intervals] {
            by_task.retain(|id, _| catalog.alerting().scripts.tasks.contains_key(id));
        }

        for task in running {
            match task.rule_group() {
                Some(rules) => self.intervals.insert(task.id.clone(), duration(rules.interval())),
                None => self.times_to_fire.insert(task.id.clone(), task.graph.time_to_fire()),
            };
        }
    }

    /// `None` if it never ends, because a `grace` of zero keeps the alerts of scripts.
    pub fn of(&self, candidate: &Candidate, grace: Duration) -> Option<Duration> {
        if let Some(rule) = &candidate.rule {
            let usual = self.interval(&candidate.orphan.key.task).saturating_mul(RULE_INTERVALS);
            return Some(match rule.succession {
                Succession::Recovered(keep_firing_for) => keep_firing_for,
                Succession::Doubted => usual.max(duration(DOUBT_MAX)),
                _ => usual,
            });
        }

        let time_to_fire = match &candidate.expiry {
            // A series that reports has a group from its first point, so an expiry need not wait for the rule to fire again.
            Some(expiry) => expiry.ttl,
            None => self.times_to_fire.get(&candidate.orphan.key.task).copied().unwrap_or_default(),
        };
        (!grace.is_zero()).then(|| grace.saturating_add(time_to_fire))
    }

    fn interval(&self, group: &Name) -> Duration {
        self.intervals.get(group).copied().unwrap_or(UNKNOWN_INTERVAL)
    }

    /// `None` without rule groups.
    pub fn shortest_interval(&self) -> Option<Duration> {
        self.intervals.values().min().copied()
    }
}

fn duration(nanos: i64) -> Duration {
    Duration::from_nanos(nanos.unsigned_abs())
}
