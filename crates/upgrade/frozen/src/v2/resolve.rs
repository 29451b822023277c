//! Alerts that a user resolves.

use super::publish::deliveries;
use super::{Machine, Terms, key};
use alert_types::Delivery;
use alerting::outbox::NewDelivery as New;
use catalog::Rejection;
use model::{Event, Level, Name};
use std::collections::BTreeMap;

impl Machine<'_> {
    pub(super) fn resolve(
        &mut self,
        alerts: &[(Name, Name, Level)],
        author: &str,
        comment: &str,
        terms: Terms,
    ) -> Result<(), Rejection> {
        alert_types::ack::check(author, comment)?;
        let mut recoveries: BTreeMap<&Name, Event> = BTreeMap::new();
        for (topic, id, level) in alerts {
            let Some(state) = self.firing(topic, id).filter(|state| state.level == *level) else { continue };
            recoveries.entry(id).and_modify(|event| event.topics.push(topic.clone())).or_insert_with(|| {
                self.event_in(topic, catalog::resolved_state(state, author, comment, terms.now), *level)
            });
        }
        let events = self.identified(recoveries.into_values());
        let queued = self.publish(&events, terms).into_iter().filter_map(|id| self.outbox.delivery(id.0));
        let queued: Vec<Delivery> =
            queued.filter(|delivery| !alert_types::waits(&delivery.handler.kind)).collect();
        let mut made = Vec::new();
        for event in events {
            let mut new = self.resolve_in_closed_topics(&event);
            // A new task with the ID of a deleted one may have the same handlers.
            new.retain(|new| {
                !queued
                    .iter()
                    .any(|other| other.event.identity == event.identity && other.handler == new.handler)
            });
            made.push((event, new));
        }
        self.queue(made, terms);
        self.remove_orphaned_topics();
        Ok(())
    }

    /// Returns the deliveries to the handlers of stopped scripts, which no silence withholds.
    fn resolve_in_closed_topics(&mut self, event: &Event) -> Vec<New> {
        let id = &event.state.id;
        let has_alert =
            |topic: &Name| self.firing(topic, id).is_some_and(|state| state.begun() == event.state.begun());
        let closed: Vec<Name> =
            self.former_handlers.keys().filter(|topic| has_alert(topic)).cloned().collect();
        let mut new = Vec::new();
        for topic in closed {
            let suppressed = self.suppressed.get(&key(&topic, id));
            let previous_level = suppressed.map_or(event.previous_level, |suppressed| suppressed.known_level);
            if previous_level != Level::Ok {
                new.extend(deliveries(&topic, &self.former_handlers[&topic], previous_level));
            }
            self.set_event_state(&topic, &event.state);
            self.close_topic(&topic);
        }
        new
    }
}
