//! Completes an imported alert, of which the other server has kept only the level, message and details.

use super::admission::refusal;
use crate::record::{Origin, Source};
use crate::{Alert, Facts};
use alert_types::Role;
use model::{Event, Level, Name};
use std::sync::Arc;

impl Facts {
    /// Gives an imported alert the task and the tags that its node has reported, so that silences, routes and escalations find it.
    pub(super) fn identify_import(&mut self, event: &Event) {
        // Other restoring events describe no point.
        if event.name.is_empty() {
            return;
        }

        let id = Name::from(event.state.id.as_str());
        let source = Arc::new(Source::of(event));
        let is_unidentified = |alert: &&Alert| {
            alert.origin == Origin::Imported && alert.is_firing() && alert.source.measurement.is_empty()
        };

        let downstream = event.topics.iter().flat_map(|topic| self.downstream(topic));
        for topic in event.topics.iter().cloned().chain(downstream).collect::<Vec<_>>() {
            let Some(imported) = self.topics.latest(&topic, &id).filter(is_unidentified) else { continue };
            let source = source.clone();
            let group = event.group.clone();
            let tags = event.tags.clone();
            let mut alert = Alert { source, group, tags, revision: self.revision, ..imported.clone() };
            alert.phase.routed = None;
            self.offer_import(&topic, &id, &mut alert);
            self.put_alert(&topic, alert);
        }
    }

    /// Offers an alert to the handlers that act on its state. The others have got it from the other server.
    fn offer_import(&mut self, topic: &Name, id: &Name, alert: &mut Alert) {
        let event = alert.event(topic);
        let now = self.clock;
        for handler in self.topics.handlers(topic).to_vec() {
            if refusal(&handler, &event, Level::Ok, now).is_some() {
                continue;
            }

            match &handler.role {
                Role::Route => alert.phase.routed = Some(alert.tags.clone()),
                Role::Escalate(escalate) => {
                    let Some(key) = self.log.key(topic, &handler.spec.id, id) else { continue };
                    let escalated = self.topics.level(&escalate.topic, id);
                    if escalated != alert.level() {
                        self.start_escalation_timer(&key, escalated);
                    }
                }
                Role::Deliver | Role::Publish(_) | Role::Aggregate(_) => {}
            }
        }
    }
}
