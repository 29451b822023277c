//! The records that a later event has replaced soon after a routed phase of theirs ended. A member that takes over a receiver
//! needs them, because the previous owner may have sent that phase without recording it. They are not stored, and `apply` never
//! reads them.

use crate::Alert;
use model::{Name, Time};
use std::collections::VecDeque;

/// The longest time that receivers are assumed to be without a working owner while alerts change.
pub(crate) const HANDOVER_MAX: Time = 60_000_000_000;

const RECORDS_MAX: usize = 10_000;

/// Each with its topic, the oldest first.
#[derive(Clone, Debug, Default)]
pub(crate) struct DisplacedRecords(VecDeque<(Name, Alert)>);

impl DisplacedRecords {
    /// Takes the alerts with one ID before and after a change.
    pub fn note(&mut self, topic: &Name, before: &[Alert], after: &[Alert], now: Time) {
        let is_recent = |alert: &Alert| now.saturating_sub(alert.phase.since) <= HANDOVER_MAX;
        for old in before {
            let has_left_route = old.previous.as_ref().is_some_and(|phase| phase.routed.is_some());
            let stays =
                || after.iter().any(|new| new.source.task == old.source.task && new.previous == old.previous);
            if has_left_route && is_recent(old) && !stays() {
                self.0.push_back((topic.clone(), Alert { sample: None, ..old.clone() }));
            }
        }

        while self.0.len() > RECORDS_MAX || self.0.front().is_some_and(|(_, oldest)| !is_recent(oldest)) {
            self.0.pop_front();
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Name, &Alert)> {
        self.0.iter().map(|(topic, alert)| (topic, alert))
    }
}
