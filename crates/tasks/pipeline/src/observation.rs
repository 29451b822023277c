//! What a shard remembers of stopped tasks, retired hosts and failing queries.

use crate::group::Group;
use crate::resource::Resource;
use model::{Name, TagSet, Time};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// What a shard keeps about observation beyond the runs of its tasks. It has none until its log has had a gap, possibly an empty
/// one. That needs cluster version 5, so earlier logs replay as they ran.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Observation {
    /// By task.
    pub stopped: BTreeMap<Name, StoppedTask>,
    /// The oldest first.
    pub retirements: Vec<Retirement>,
    /// By task, from the end of its run until its next one starts.
    pub scaled: BTreeMap<Name, ScaledResources>,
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

/// The resources that a task's autoscale nodes had seen with replicas when its run ended.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ScaledResources {
    pub at: Time,
    /// With the last number of replicas.
    pub resources: Vec<(Resource, i64)>,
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
