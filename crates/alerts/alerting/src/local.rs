//! What one member knows beyond the replicated facts. None of it is stored, and `apply` cannot reach it.

mod displaced;
pub mod downtime;
pub(crate) mod holds;
mod reports;
pub mod view;

use crate::facts::sightings::Sightings;
use crate::hold::RELOAD_GRACE;
use crate::{AlertKey, Facts};
use displaced::DisplacedRecords;
use downtime::Downtime;
use model::{Name, Time};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Deref, DerefMut};
use view::{Observations, PartialView};

/// The facts, and one member's own knowledge. It dereferences to the facts, whose methods see nothing else.
#[derive(Clone, Debug, Default)]
pub struct Alerting {
    facts: Facts,
    pub local: Local,
}

#[derive(Clone, Debug, Default)]
pub struct Local {
    /// Set while this isolated member is not known to get all points of its series.
    pub partial_view: Option<PartialView>,
    /// Set while another member may be notifying in isolation.
    pub may_have_isolated_peer: bool,
    /// The index of the first entry that this member has logged in isolation, by shard.
    pub first_isolated_entries: Vec<u64>,
    observations: Observations,
    /// When points last bypassed this isolated member.
    interrupted_at: Option<Time>,
    /// The firing alerts whose last report precedes the isolation. Its point may have been written to any member.
    reported_before_isolation: BTreeSet<AlertKey>,
    pub(crate) downtime: Option<Downtime>,
    /// Until when the alerts of tasks that have just stopped still inhibit in the routing tree.
    stopping: BTreeMap<Name, Time>,
    pub(crate) displaced: DisplacedRecords,
}

impl Alerting {
    /// Adds what the last command has shown to this member's knowledge. Call this after each command.
    pub fn follow_facts(&mut self) {
        let Sightings { reports, displaced, stops } = std::mem::take(&mut self.facts.sightings);
        for (task, at) in stops {
            self.local.stopping.retain(|_, until| *until > at);
            self.local.note_stop(&task, at);
        }
        for (event, at) in reports {
            self.observe(&event, at);
        }
        self.local.displaced.add(displaced, self.facts.clock);
    }
}

impl Local {
    /// Lets a task's alerts inhibit in the routing tree for as long after its stop as a reload may take.
    pub fn note_stop(&mut self, task: &Name, at: Time) {
        self.stopping.insert(task.clone(), at.saturating_add(RELOAD_GRACE));
    }
}

impl Deref for Alerting {
    type Target = Facts;

    fn deref(&self) -> &Facts {
        &self.facts
    }
}

impl DerefMut for Alerting {
    fn deref_mut(&mut self) -> &mut Facts {
        &mut self.facts
    }
}
