//! Alerts that other programs send, and their expiry.

use super::{ALERTS_PER_COMMAND, Machine, Terms};
use catalog::Rejection;
use catalog::received::{self, RECEIVED};
use model::{Event, EventState, Level, Name, TagSet, Time};
use std::collections::BTreeMap;
use std::sync::Arc;

const RECEIVED_MAX: usize = 50_000;

impl Machine<'_> {
    pub(super) fn receive_alerts(
        &mut self,
        alerts: &[(Arc<Event>, Time)],
        terms: Terms,
    ) -> Result<(), Rejection> {
        let id = |event: &Event| Name::from(event.state.id.as_str());
        let new = alerts.iter().filter(|(event, _)| self.deadlines.get(&id(event)).is_none());
        if self.deadlines.ids().len() + new.count() > RECEIVED_MAX {
            return Err(alerting::Error::TooManyAlerts(RECEIVED_MAX).into());
        }
        let mut latest = BTreeMap::new();
        for (event, until) in alerts {
            self.deadlines.set(&id(event), (event.state.level != Level::Ok).then_some(*until));
            latest.insert(id(event), Event::clone(event));
        }
        latest.retain(|id, event| event.state.level != self.topics.level(RECEIVED, id));
        self.publish_own(latest.into_values(), terms);
        Ok(())
    }

    pub(super) fn expire_received(&mut self, terms: Terms) {
        let due: Vec<(Time, Name)> =
            self.deadlines.due(terms.now).take(ALERTS_PER_COMMAND).cloned().collect();
        let (topic, mut recoveries) = (Name::from(RECEIVED), Vec::new());
        for (time, id) in due {
            self.deadlines.set(&id, None);
            let Some(state) = self.firing(&topic, &id) else { continue };
            let duration = time.saturating_sub(state.begun());
            let recovery = EventState { time, duration, level: Level::Ok, ..state.clone() };
            recoveries.push(self.event_in(&topic, recovery, state.level));
        }
        self.publish_own(recoveries, terms);
    }

    pub(super) fn firing(&self, topic: &str, id: &str) -> Option<&EventState> {
        self.topics.get(topic)?.event(id).filter(|state| state.level != Level::Ok)
    }

    /// An event without data, with the tags that its alert has in the topic.
    pub(super) fn event_in(&self, topic: &Name, state: EventState, previous_level: Level) -> Event {
        let tags = self.topics.get(topic).and_then(|topic| topic.tags(&state.id)).cloned();
        let event = received::event(state, previous_level, tags.unwrap_or_else(TagSet::empty), Vec::new());
        Event { topics: vec![topic.clone()], ..event }
    }
}
