//! The handlers that users define on a topic.

use super::{ApplyContext, QueueChanges};
use crate::record::Origin;
use crate::{Alert, Error, Facts};
use alert_types::{Handler, HandlerSpec, Role, check_topic_name};
use model::{Level, Name};

impl Facts {
    pub fn define_handler(&mut self, topic: &Name, spec: &HandlerSpec) -> Result<(), Error> {
        let handler = checked(topic, spec)?;
        if self.handler(topic, &spec.id).is_some() {
            return Err(Error::HandlerExists(spec.id.to_string()));
        }

        self.topics.set_open(topic, true);
        self.swap_handler(topic, &spec.id, Some(handler.clone()));
        self.subscribe(topic, &handler);

        // The handler inherits the queue of a deleted handler with its ID, which lacks the events since.
        for delivery in self.outbox.of_lane(topic, &spec.id) {
            if let Some(key) = self.key_of(&delivery) {
                self.fall_behind(&key, delivery.previous_level);
            }
        }
        Ok(())
    }

    pub fn replace_handler(
        &mut self,
        topic: &Name,
        id: &Name,
        spec: &HandlerSpec,
        context: ApplyContext,
    ) -> Result<QueueChanges, Error> {
        let handler = checked(topic, spec)?;
        let before = self.handler(topic, id).filter(|handler| handler.defined);
        let regroups = before.and_then(grouping).zip(grouping(&handler)).is_some_and(|(old, new)| old != new);
        let has_same_kind = before.ok_or_else(|| Error::NoHandler(id.to_string()))?.spec.kind == spec.kind;

        if spec.id != *id && self.handler(topic, &spec.id).is_some() {
            return Err(Error::HandlerExists(spec.id.to_string()));
        }

        self.clock = context.now;
        let published = if has_same_kind && spec.id == *id {
            QueueChanges::default()
        } else {
            self.end_windows(topic, id, context)
        };

        if spec.id != *id {
            self.outbox.forget_count(topic, id);
            if let Some(number) = self.log.id(topic, id)
                && let Some(receiver) = self.log.take_receiver(number)
            {
                let topic = receiver.topic.clone();
                self.log.put_receiver(number, receiver.renamed(topic, spec.id.clone()));
            }
        }

        self.swap_handler(topic, id, Some(handler.clone()));
        self.subscribe(topic, &handler);
        if regroups {
            // The old summaries end, so the alerts need new ones.
            let keys = self.matching(topic, &handler).filter_map(|(id, _)| self.log.key(topic, &spec.id, id));
            for key in keys.collect::<Vec<_>>() {
                self.fall_behind(&key, Level::Ok);
            }
        }
        Ok(published)
    }

    /// Deletes a handler, whose queued events are still delivered. A missing handler is no error.
    pub fn delete_handler(&mut self, topic: &Name, id: &Name, context: ApplyContext) -> QueueChanges {
        if !self.handler(topic, id).is_some_and(|handler| handler.defined) {
            return QueueChanges::default();
        }
        let published = self.end_windows(topic, id, context);
        self.swap_handler(topic, id, None);
        self.outbox.forget_count(topic, id);
        published
    }

    /// Replaces, adds or removes one handler, without any check.
    pub fn swap_handler(&mut self, topic: &Name, id: &Name, new: Option<Handler>) {
        let others = self.topics.handlers(topic).iter().filter(|handler| handler.spec.id != *id);
        self.set_handlers(topic, others.cloned().chain(new).collect());
    }

    /// The firing alerts of a topic that a handler matches.
    pub fn matching<'a>(
        &'a self,
        topic: &'a Name,
        handler: &'a Handler,
    ) -> impl Iterator<Item = (&'a Name, &'a Alert)> {
        let firing = self.topics.get(topic).into_iter().flat_map(|topic| topic.firing());
        firing.filter(|(_, alert)| {
            matches!(handler.matching, alert_types::Matching::All)
                || handler.matches(&alert.event(topic), Level::Ok, self.clock) == Ok(true)
        })
    }

    /// Decides which firing alerts a new or edited handler gets. The routing tree gets all. Other handlers get those that they
    /// ask to catch up on, and those that a hold has kept from everybody.
    pub(super) fn subscribe(&mut self, topic: &Name, handler: &Handler) {
        let catches_up = alert_types::catches_up(&handler.spec) == Ok(true);
        let now = self.clock;
        let matching = self.matching(topic, handler).map(|(id, alert)| (id.clone(), alert.clone()));
        for (id, alert) in matching.collect::<Vec<_>>() {
            if matches!(handler.role, Role::Route) && alert.phase.routed.is_none() {
                self.edit_alerts(topic, &id, |alerts| {
                    let own = alerts.iter_mut().filter(|other| other.source == alert.source);
                    for alert in own {
                        alert.phase.routed = Some(alert.tags.clone());
                    }
                });
            }

            let is_withheld = alert.origin != Origin::Imported
                && alert.ack.is_none()
                && alert.withheld.is_some()
                && self.topic_hold(topic, &alert, now).is_some();
            if !catches_up && !is_withheld {
                continue;
            }

            let Some(key) = self.log.key(topic, &handler.spec.id, &id) else { continue };
            let entry = self.log.get(&key);
            let has_nothing = !entry.is_behind() && entry.sent.is_none() && !self.has_queued(&key);
            if has_nothing {
                self.fall_behind(&key, Level::Ok);
            }
        }
    }
}

fn checked(topic: &Name, spec: &HandlerSpec) -> Result<Handler, Error> {
    check_topic_name(topic)?;
    spec.check()?;
    Ok(Handler::new(spec.clone())?.defined())
}

/// The options that identify the summaries of a grouping `aggregate`.
fn grouping(handler: &Handler) -> Option<impl PartialEq + use<'_>> {
    let Role::Aggregate(role) = &handler.role else { return None };
    role.follows_alerts().then_some((&role.topic, &role.id, &role.by))
}
