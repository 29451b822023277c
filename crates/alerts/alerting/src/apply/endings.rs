//! Alerts that end without a report of their source: a user resolves them, or the source is gone.

use super::successors::is_same_receiver;
use super::{ApplyContext, QueueChanges};
use crate::hold::INHIBITOR_GRACE;
use crate::record::{Origin, SelectedAlert};
use crate::resets::Reset;
use crate::scripts::{DELETED, task_of_topic};
use crate::{Alert, AlertKey, Error, Facts, Topic, received};
use alert_types::Delivery;
use alert_types::notes::{Ending, Fact};
use model::{Event, EventState, Level, Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// An alert whose source is gone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Orphan {
    pub key: AlertKey,
    /// The alert's revision when it was found. An alert that was reported again since then stays.
    pub revision: u64,
    /// Such as "its task was deleted".
    pub reason: String,
}

/// The state of an alert after it was resolved.
pub fn resolved_state(state: &EventState, author: &str, comment: &str, now: Time) -> EventState {
    let time = now.max(state.time);
    let by = if author.is_empty() { String::new() } else { format!(" by {author}") };
    let why = if comment.is_empty() { String::new() } else { format!(": {comment}") };
    EventState {
        id: state.id.clone(),
        message: format!("{} is OK, resolved{by}{why}", state.id),
        details: String::new(),
        time,
        duration: time.saturating_sub(state.begun()),
        level: Level::Ok,
    }
}

impl Facts {
    /// Ends the alerts that still have the level that the user saw. The next bad point fires them again.
    pub fn resolve(
        &mut self,
        selected: &[SelectedAlert],
        author: &str,
        comment: &str,
        context: ApplyContext,
    ) -> Result<QueueChanges, Error> {
        alert_types::ack::check(author, comment)?;
        let mut found: BTreeMap<(&Name, Name), (Alert, Vec<Name>)> = BTreeMap::new();
        for seen in selected {
            for alert in self.topics.with_id(&seen.topic, &seen.id).iter().filter(|alert| seen.is(alert)) {
                let (_, topics) =
                    found.entry((&seen.id, alert.source.task.clone())).or_insert((alert.clone(), Vec::new()));
                topics.push(seen.topic.clone());
            }
        }

        let mut published = QueueChanges::default();
        for (alert, mut topics) in found.into_values() {
            topics.extend(self.sibling_topics(&alert, &topics));
            let state = resolved_state(&alert.state, author, comment, context.now);
            let event = received::event(state, alert.level(), alert.tags.clone(), Vec::new());
            published.append(self.end(
                &alert,
                Event { topics: topics.clone(), task: alert.source.task.clone(), ..event },
                Origin::Ended,
                context,
            ));

            let ending = Fact::Ended(Ending::ByUser);
            self.note_alert(&topics[0], &alert.state.id, &alert.source.task, context.now, ending);
        }

        self.remove_left_topics();
        Ok(published)
    }

    /// The other topics of an alert's node, if `chosen` has one of them. They must agree with the node.
    fn sibling_topics(&self, alert: &Alert, chosen: &[Name]) -> Vec<Name> {
        let source = &alert.source;
        let mut topics = self.topics_of(&source.task);
        topics.extend(self.topics.names_with_prefix(DELETED));
        topics.push(source.topic.clone());

        topics.retain(|topic| {
            let same =
                self.topics.alert(topic, &alert.state.id, &source.task).filter(|other| other.is_firing());
            same.is_some_and(|other| {
                other.state.begun() == alert.state.begun() && other.source.topic == source.topic
            })
        });

        let has_own = topics.iter().any(|topic| chosen.contains(topic));
        topics.retain(|topic| has_own && !chosen.contains(topic));
        topics
    }

    pub fn end_orphans(&mut self, orphans: &[Orphan], context: ApplyContext) -> QueueChanges {
        let mut published = QueueChanges::default();
        for Orphan { key: AlertKey { topic, id, task }, revision, reason } in orphans {
            let found = self
                .topics
                .alert(topic, id, task)
                .filter(|alert| alert.is_firing() && alert.revision == *revision);
            let Some(alert) = found.cloned() else { continue };
            let state = resolved_state(&alert.state, "", reason, context.now);
            let event = Event { state, previous_level: alert.level(), ..alert.event(topic) };

            // Handlers have one incident for the ID, which another source may keep open.
            let sharing = self
                .topics
                .with_id(topic, id)
                .iter()
                .find(|other| other.is_firing() && other.source.task != *task);

            if let Some(heir) = sharing.cloned() {
                self.transfer_escalations(topic, id, &alert, &heir);
                self.edit_alerts(topic, id, |alerts| alerts.retain(|alert| alert.source.task != *task));
            } else if alert_types::is_silent(&event) {
                self.put_alert(topic, Alert { origin: Origin::Silent, ..alert.retracted() });
            } else {
                published.append(self.end(&alert, event, Origin::Orphaned, context));
            }
        }

        self.remove_left_topics();
        published
    }

    /// Gives the escalated copies of an orphan to another alert with its ID. The orphan's acknowledgement must not hold that alert.
    fn transfer_escalations(&mut self, topic: &Name, id: &Name, orphan: &Alert, heir: &Alert) {
        let fed = self.downstream(topic);
        let is_copy = |alert: &Alert| alert.origin == Origin::Escalated && alert.source == orphan.source;

        if heir.ack.is_none() {
            for name in &fed {
                self.edit_alerts(name, id, |alerts| {
                    for copy in alerts.iter_mut().filter(|alert| is_copy(alert)) {
                        copy.ack = None;
                    }
                });
            }
        }

        self.transfer(id, &heir.source, |name, alert| fed.contains(name) && is_copy(alert));
    }

    /// The topics that the alerts of a topic are published or escalated to, directly or not.
    pub(crate) fn downstream(&self, topic: &Name) -> BTreeSet<Name> {
        let mut found = BTreeSet::new();
        let mut waiting = vec![topic];
        while let Some(from) = waiting.pop() {
            let targets = self.topics.handlers(from).iter().flat_map(|handler| handler.role.topics());
            waiting.extend(targets.filter(|target| found.insert(Name::clone(target))));
        }
        found
    }

    /// An event's own topics, and those [`downstream`](Self::downstream) of them.
    pub(crate) fn topics_reached_by(&self, event: &Event) -> Vec<Name> {
        let downstream = event.topics.iter().flat_map(|topic| self.downstream(topic));
        event.topics.iter().cloned().chain(downstream).collect()
    }

    /// Publishes a recovery, and resets the alert's node.
    fn end(&mut self, alert: &Alert, event: Event, origin: Origin, context: ApplyContext) -> QueueChanges {
        let id = Name::from(alert.state.id.as_str());
        let task = &alert.source.task;
        let (open, closed): (Vec<Name>, Vec<Name>) = event
            .topics
            .iter()
            .cloned()
            .partition(|topic| self.topics.get(topic).is_some_and(Topic::is_open));

        let last_event_time = |topic: &Name| {
            let key = AlertKey::new(topic, &id, alert);
            self.last_event_time(&key, self.topics.by_key(&key).unwrap_or(alert))
        };
        let resets: Vec<Reset> = open
            .iter()
            .map(|topic| Reset::to(Some(&event.state), last_event_time(topic), self.revision))
            .collect();

        // The node would release the alerts that it inhibits only with its next point.
        self.holds.release_inhibitors(task, context.now.saturating_add(INHIBITOR_GRACE), |source| {
            let is_its_node = alert.source.node.is_empty() || source.node == alert.source.node;
            !open.is_empty() && is_its_node && source.has_group_of(&alert.tags)
        });

        let mut published = self.publish_own(event, context, |ended| ended.origin = origin);
        for (topic, reset) in open.iter().zip(resets) {
            self.put_reset(AlertKey::new(topic, &id, alert), reset);
        }
        for topic in closed.iter() {
            self.close_topic(topic);
        }

        let is_taken_over = |delivery: &mut Delivery| {
            (origin == Origin::Orphaned || closed.contains(&delivery.topic))
                && self.has_successor(alert, delivery)
        };

        for delivery in published.deliveries.extract_if(.., is_taken_over).collect::<Vec<_>>() {
            self.outbox.remove(delivery.id);
            if let Some(key) = self.key_of(&delivery) {
                self.log.remove(&key);
            }
        }
        published
    }

    /// Whether the same receiver follows an alert in the topic that its task has moved it to, or in that of a task that replaces it.
    fn has_successor(&self, alert: &Alert, delivery: &Delivery) -> bool {
        let has_left_script = self.topics.get(&delivery.topic).is_some_and(Topic::is_stopped);
        self.topics.iter().filter(|(name, _)| **name != delivery.topic).any(|(name, topic)| {
            let is_new_script = has_left_script && task_of_topic(name).is_some();
            let is_successor = |other: &Alert| {
                if other.source.task != alert.source.task {
                    return is_new_script && other.is_firing() && topic.is_open();
                }
                is_new_script
                    || (other.is_firing()
                        && other.revision > alert.revision
                        && other.source.topic != alert.source.topic)
            };

            topic.with_id(&alert.state.id).iter().any(is_successor)
                && topic.handlers().iter().any(|handler| is_same_receiver(&handler.spec, &delivery.handler))
        })
    }
}
