//! Observed time: the time during which a task could have received its input. Timers that conclude something from the absence
//! of points run on it. They keep their deadlines in wall time, and are moved past each [`Gap`].

use crate::group::Group;
use crate::state::{GroupState, States};
use model::{Name, TagSet, Time};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A difference between wall time and observed time.
#[derive(Clone, Copy, Debug)]
pub struct Gap {
    /// The time after the gap.
    pub now: Time,
    /// Nanoseconds by which the clock was set forward. Negative if it was set back.
    pub step: i64,
    /// Nanoseconds that have passed without observation.
    pub unobserved: i64,
}

impl Gap {
    pub fn length(self) -> i64 {
        self.step.saturating_add(self.unobserved)
    }

    /// Moves the start of a timer, so that the gap does not count. It may have started after the gap was over.
    pub fn moved(self, start: Time) -> Time {
        if start == Time::MIN { start } else { start.saturating_add(self.length()).min(self.now) }
    }

    /// Corrects a timestamp that a step back has left in the future.
    pub fn corrected(self, time: Time) -> Time {
        if self.step < 0 && time > self.now { time.saturating_add(self.step) } else { time }
    }

    /// Keeps the next tick of a node from waiting for a clock that was set back.
    pub fn keep_tick<S: GroupState>(self, states: &mut States<S>) {
        if self.step < 0 && states.due() < Time::MAX {
            states.set_due(states.due().saturating_add(self.step));
        }
    }
}

/// What a shard keeps about observation beyond the runs of its tasks. It has none until its log has had a gap, possibly an empty
/// one. That needs cluster version 5, so earlier logs replay as they ran.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Observation {
    /// By task.
    pub stopped: BTreeMap<Name, StoppedTask>,
    /// The oldest first.
    pub retirements: Vec<Retirement>,
    /// The `stats` nodes that must not count their groups in the tick that a task is running.
    #[serde(skip)]
    pub withheld: BTreeMap<Name, Withheld>,
    #[serde(skip)]
    pub is_saved: bool,
}

/// The groups that were reporting to the deadmen of a task when it stopped.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct StoppedTask {
    pub at: Time,
    /// By the fingerprint of a deadman's input.
    pub groups: BTreeMap<u64, Vec<Group>>,
}

/// Groups that were forgotten on request. Queries continue to return their old points.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Retirement {
    pub at: Time,
    pub selector: GroupSelector,
}

/// Why a deadman below a query does not count its groups.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Withheld {
    /// It has not observed a whole interval since its last count.
    TooEarly,
    /// No query has succeeded for a whole interval. It reports the task instead.
    QueriesFail,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct GroupSelector {
    /// In all tasks, the groups that have all of these tags. Without tags it selects none.
    pub having: TagSet,
    /// By task, the groups with exactly these tags.
    pub exact: BTreeMap<Name, BTreeSet<TagSet>>,
}

impl GroupSelector {
    pub(crate) fn selects_in_all_tasks(&self, tags: &TagSet) -> bool {
        !self.having.is_empty() && self.having.iter().all(|(tag, value)| tags.get(tag) == Some(value))
    }

    pub(crate) fn selects(&self, task: &str, tags: &TagSet) -> bool {
        let is_named = !tags.is_empty() && self.exact.get(task).is_some_and(|own| own.contains(tags));
        is_named || self.selects_in_all_tasks(tags)
    }
}
