//! Why a receiver is not notified of a firing alert.

use super::Facts;
use alert_types::notes::{HoldReason, clipped};
use alert_types::{InhibitorSource, Inhibitors, Silences, Table};
use model::units::{MINUTE, SECOND};
use model::{Inhibitor, Name, TagSet, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Time from the end of an inhibitor until the alerts that outlast it are sent. Those that recover with it are never sent.
pub const INHIBITOR_GRACE: Time = 2 * SECOND;

/// Replaces [`INHIBITOR_GRACE`] after the inhibiting task was stopped. Kapacitor's CLI stops a task to reload
/// it, and its next point inhibits again.
pub const RELOAD_GRACE: Time = MINUTE;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Hold {
    Acknowledged,
    Silenced(Name),
    /// By an alert node.
    Inhibited(Inhibitor),
    /// By one of the tree's `inhibit_rules`, with these values of its `equal` labels.
    InhibitedByRule {
        rule: usize,
        equal: TagSet,
    },
    /// By these time intervals of a route.
    Muted(Vec<Name>),
    /// This task is disabled or deleted, or no longer has the alert's node.
    Stopped(Name),
    /// A rejoining member has reported the alert, and its points are not all processed. Or this member is isolated, and
    /// cannot confirm the state.
    Unconfirmed,
    /// The alert's source has not reported since long downtime or a restore.
    Unreported,
}

#[derive(Clone, Debug, Default)]
pub struct Holds {
    pub silences: Silences,
    pub inhibitors: Inhibitors,
    /// The inhibitors that have just ended, and until when they still hold.
    pub fading: Table<Inhibitor, Time>,
    /// The holds that may have begun or ended.
    pub(crate) changed: BTreeSet<Hold>,
}

impl Holds {
    /// The inhibitors that this ends keep holding the alerts that they have withheld `until` a time.
    pub(crate) fn set_inhibitors(
        &mut self,
        source: InhibitorSource,
        inhibitors: Vec<Inhibitor>,
        until: Time,
    ) {
        self.changed.extend(inhibitors.iter().cloned().map(Hold::Inhibited));
        for released in self.inhibitors.set(source, inhibitors) {
            self.fading.insert(released.clone(), until);
            self.changed.insert(Hold::Inhibited(released));
        }
    }

    pub(crate) fn release_inhibitors(
        &mut self,
        task: &str,
        until: Time,
        is_chosen: impl Fn(&InhibitorSource) -> bool,
    ) {
        let sources = self.inhibitors.of_task(task).filter(|source| is_chosen(source));
        for source in sources.cloned().collect::<Vec<_>>() {
            self.set_inhibitors(source, Vec::new(), until);
        }
    }
}

impl Facts {
    /// A hold as a timeline keeps it, if it does. `source` is the ID of the alert that inhibits by a rule.
    pub fn hold_reason(&self, hold: &Hold, source: Option<&Name>) -> Option<HoldReason> {
        match hold {
            Hold::Silenced(id) => {
                let spec = &self.holds.silences.get(id)?.spec;
                Some(HoldReason::Silenced {
                    id: id.clone(),
                    matchers: clipped(&spec.matchers.join(" ")),
                    author: clipped(&spec.author),
                    comment: clipped(&spec.comment),
                })
            }
            Hold::Inhibited(inhibitor) => Some(HoldReason::Inhibited(inhibitor.category.clone())),
            Hold::InhibitedByRule { rule, .. } => {
                Some(HoldReason::InhibitedByRule { rule: *rule, source: source?.clone() })
            }
            Hold::Muted(intervals) => Some(HoldReason::Muted(intervals.clone())),
            Hold::Stopped(_) => Some(HoldReason::Stopped),
            Hold::Acknowledged | Hold::Unconfirmed | Hold::Unreported => None,
        }
    }
}
