//! Finds the holds that the timelines lack. `apply` notes those that an event meets. Only the planner sees the others begin and
//! end, because they depend on the clock and on time zones.

use crate::log::GroupKey;
use crate::results::HoldChange;
use crate::{Alerting, Hold, HoldScope};
use alert_types::notes::HoldReason;
use model::units::SECOND;
use model::{Name, Time};
use std::collections::BTreeMap;

/// How long holds wait for other results to be committed with. A hold that ends sooner, as that of a reload does, gets no note.
const REPORT_DELAY: Time = 2 * SECOND;

#[derive(Debug, Default)]
pub struct UnreportedHolds {
    /// By the number of the change, and the topic of the recipients.
    changes: BTreeMap<(u64, Name), HoldChange>,
    /// When the first one was found, and in which group.
    first: Option<(Time, GroupKey)>,
}

impl UnreportedHolds {
    /// Compares the holds of a group's alerts with their timelines.
    pub fn observe(&mut self, state: &Alerting, key: &GroupKey, now: Time) {
        let Some(topic) = state.log.receivers().get(&key.receiver).map(|receiver| &receiver.topic) else {
            return;
        };

        for (number, reason) in holds_of_group(state, key, now) {
            let Some(notes) = state.history.notes(number) else { continue };
            let place = (number, topic.clone());
            if notes.hold(topic) == reason.as_ref() || notes.is_full() {
                self.changes.remove(&place);
            } else if self.changes.get(&place).is_none_or(|known| known.reason != reason) {
                self.changes.insert(place, HoldChange { number, topic: topic.clone(), reason, at: now });
            }
        }

        if self.changes.is_empty() {
            self.first = None;
        } else {
            self.first.get_or_insert_with(|| (now, key.clone()));
        }
    }

    /// When they must be committed by themselves.
    pub fn due(&self) -> Option<Time> {
        self.first.as_ref().map(|(found, _)| found.saturating_add(REPORT_DELAY))
    }

    /// A group whose result can carry them, if they have waited long enough or the clock was set back.
    pub fn overdue(&self, now: Time) -> Option<GroupKey> {
        let (found, key) = self.first.as_ref()?;
        (now < *found || self.due()? <= now).then(|| key.clone())
    }

    pub fn take(&mut self) -> Option<Vec<HoldChange>> {
        self.first.take()?;
        Some(std::mem::take(&mut self.changes).into_values().collect())
    }
}

/// By the number of each firing alert's change. Acknowledgements have notes of their own, and hide other holds.
fn holds_of_group(state: &Alerting, key: &GroupKey, now: Time) -> BTreeMap<u64, Option<HoldReason>> {
    let group = state.routed_group(key);
    let scope = if group.is_some() { HoldScope::Tree } else { HoldScope::Topic };
    let muted = group.and_then(|group| state.route_hold(&group.timing, now));

    let mut holds = BTreeMap::new();
    for (topic, alert) in state.firing_in_group(key).filter(|(_, alert)| alert.ack.is_none()) {
        let Some(number) = state.change_of(topic, alert) else { continue };
        let reason = match state.hold(scope, topic, alert, now).or_else(|| muted.clone()) {
            Some(hold @ Hold::InhibitedByRule { .. }) => {
                let source = state.inhibiting_rule(topic, alert, now).map(|(_, source)| &source.id);
                state.hold_reason(&hold, source)
            }
            Some(hold) => state.hold_reason(&hold, None),
            None => None,
        };

        // An alert in several topics is held only if all of them hold it.
        if holds.get(&number) != Some(&None) {
            holds.insert(number, reason);
        }
    }
    holds
}
