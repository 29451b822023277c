//! What `apply` comes across and no fact keeps. The member adds it to its own knowledge after each command.

use super::Facts;
use crate::Alert;
use crate::record::HANDOVER_MAX;
use model::{Event, Name, Time};
use std::sync::Arc;

#[derive(Clone, Debug, Default)]
pub(crate) struct Sightings {
    /// The events that have reached an isolated member, each with the time at which it did.
    pub reports: Vec<(Arc<Event>, Time)>,
    /// The records that were replaced soon after a routed phase of theirs ended, each with its topic.
    pub displaced: Vec<(Name, Alert)>,
    /// The tasks that have stopped with firing alerts, and when.
    pub stops: Vec<(Name, Time)>,
}

impl Sightings {
    /// Takes the alerts with one ID before and after a change.
    pub fn note_displaced(&mut self, topic: &Name, before: &[Alert], after: &[Alert], now: Time) {
        for old in before {
            let has_left_route = old.previous.as_ref().is_some_and(|phase| phase.routed.is_some());
            let stays =
                || after.iter().any(|new| new.source.task == old.source.task && new.previous == old.previous);
            if has_left_route && has_changed_recently(old, now) && !stays() {
                self.displaced.push((topic.clone(), Alert { sample: None, ..old.clone() }));
            }
        }
    }
}

/// Whether an alert's level may have changed while its receivers had no working owner.
pub(crate) fn has_changed_recently(alert: &Alert, now: Time) -> bool {
    now.saturating_sub(alert.phase.since) <= HANDOVER_MAX
}

impl Facts {
    /// Notes that an event's source has reported to this member.
    pub(crate) fn note_report(&mut self, event: &Arc<Event>, at: Time) {
        if self.mode().is_isolated() {
            self.sightings.reports.push((event.clone(), at));
        }
    }
}
