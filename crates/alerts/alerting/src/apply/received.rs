//! Accepts, renews and expires received alerts.

use super::{ApplyContext, QueueChanges};
use crate::received::{self, RECEIVED, RECEIVED_MAX};
use crate::record::Origin;
use crate::{Alert, Error, Facts};
use model::units::SECOND;
use model::{Event, EventState, Level, Name, Time};
use std::collections::BTreeMap;
use std::sync::Arc;

/// How long an alert may still be reported after its end: Prometheus evaluates its rules once a minute.
const SENDER_LAG: Time = 90 * SECOND;

/// Alerts that one command expires.
const EXPIRED_MAX: usize = 1000;

/// Alerts beyond [`RECEIVED_MAX`] that are accepted from small rules, so that another rule's flood does not block them.
const RESERVED_MAX: usize = 5000;

fn renewed(known: &Alert, report: &Event) -> Alert {
    let mut renewed = known.refreshed(report);
    renewed.phase.routed.get_or_insert_with(|| report.tags.clone());
    renewed
}

impl Facts {
    /// Whether [`Self::receive`] would only move the alert's deadline.
    pub fn is_renewal(&self, report: &Event) -> bool {
        let known = self.topics.latest(RECEIVED, &report.state.id).filter(|known| known.is_firing());
        !self.mode().is_isolated() && known.is_some_and(|known| renewed(known, report) == *known)
    }

    /// Takes alerts, each with the time at which it expires. Those whose level the topic has are only renewed.
    pub fn receive(
        &mut self,
        alerts: &[(Arc<Event>, Time)],
        context: ApplyContext,
    ) -> Result<QueueChanges, Error> {
        if self.exceeds_received_max(alerts) {
            return Err(Error::TooManyAlerts(RECEIVED_MAX));
        }

        let current =
            alerts.iter().filter(|(event, _)| !self.is_of_past_occurrence(&event.state, context.now));
        let current: BTreeMap<&str, _> =
            current.map(|(event, until)| (event.state.id.as_str(), (event, *until))).collect();
        let topic = Name::from(RECEIVED);

        let mut published = QueueChanges::default();
        for (id, (event, until)) in current {
            let level = event.state.level;
            let is_unlisted = self.is_unlisted_received(id);
            if is_unlisted && level != Level::Ok {
                self.list_if_possible(event);
            } else if is_unlisted || level != self.topics.level(RECEIVED, id) {
                published.append(self.publish_own(Event::clone(event), context, |_| ()));
            } else if let Some(known) = self.topics.latest(RECEIVED, id).filter(|known| known.is_firing()) {
                let renewed = renewed(known, event);
                if renewed != *known {
                    self.put_alert(&topic, renewed);
                }
                self.confirm_in_isolation(event);
                self.note_report(event, context.now);
            }

            self.deadlines.set(&self.topics.shared_id(RECEIVED, id), (level != Level::Ok).then_some(until));
        }

        self.clock = context.now;
        Ok(published)
    }

    fn exceeds_received_max(&self, alerts: &[(Arc<Event>, Time)]) -> bool {
        let firing = self.deadlines.ids().len();
        if firing + alerts.len() <= RECEIVED_MAX {
            return false;
        }

        let is_new = |state: &EventState| {
            state.level != Level::Ok && self.deadlines.get(&state.id.as_str().into()).is_none()
        };
        let new: Vec<_> = alerts.iter().filter(|(event, _)| is_new(&event.state)).collect();

        let may_use_reserve = new.iter().all(|(event, _)| self.is_of_small_rule(event));
        let max = if may_use_reserve { RECEIVED_MAX + RESERVED_MAX } else { RECEIVED_MAX };
        new.len() > max.saturating_sub(firing)
    }

    /// Reports may overtake each other. Also, several Prometheus servers report one alert, each with its own start.
    fn is_of_past_occurrence(&self, reported: &EventState, now: Time) -> bool {
        let Some(known) = self.topics.latest(RECEIVED, &reported.id) else { return false };

        // A record from the future has the time of a wrong clock, and makes no report outdated.
        if known.state.time > now.saturating_add(SENDER_LAG) {
            return false;
        }

        let is_other_sender = reported.begun() != known.state.begun();
        if known.is_firing() {
            return reported.level == Level::Ok && is_other_sender && reported.time < known.state.begun();
        }
        let has_just_ended = now < known.state.time.saturating_add(SENDER_LAG);
        let is_final = is_other_sender || known.origin == Origin::Reported;
        reported.level != Level::Ok && reported.time < known.state.time && has_just_ended && is_final
    }

    /// Ends the alerts that were not renewed in time.
    pub fn expire_received(&mut self, context: ApplyContext) -> QueueChanges {
        let mut published = QueueChanges::default();
        for (deadline, id) in self.deadlines.due(context.now).take(EXPIRED_MAX).cloned().collect::<Vec<_>>() {
            if let Some(event) = self.unlisted_expiry(&id, deadline) {
                published.append(self.publish_own(event, context, |ended| ended.origin = Origin::Ended));
            }

            self.deadlines.set(&id, None);
            let Some(alert) = self.topics.latest(RECEIVED, &id).filter(|alert| alert.is_firing()) else {
                continue;
            };
            let duration = deadline.saturating_sub(alert.state.begun());
            let state =
                EventState { time: deadline, duration, level: Level::Ok, ..EventState::clone(&alert.state) };
            let event = received::event(state, alert.level(), alert.tags.clone(), Vec::new());
            published.append(self.publish_own(event, context, |ended| ended.origin = Origin::Ended));
        }
        published
    }
}
