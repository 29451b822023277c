//! Converts the state to that of version 4. Until the version rises, the result is only a view for readers, which follows each
//! command. The rise converts everything from scratch, so that all members get the same.

use super::dispatcher::group_id;
use super::{Machine, Timers, Topic, Wake, rows};
use alert_types::incident::Incident;
use alert_types::notification::Urgency;
use alert_types::{ESCALATE, EventKey as AlertKey, NO_SHARD, RECEIVER_PREFIX, Role};
use alerting::log::{self, KnownLevel as Has, ListedAlert as Listed, Listing, LogEntry, fingerprint};
use alerting::record::Origin;
use alerting::rejoin::UnconfirmedAlert as Unconfirmed;
use alerting::scripts::{DELETED, TaskState, task_of_topic};
use alerting::subscription::Tree;
use alerting::{Alert, AlertKey as MemberKey, Alerting, Hold, HoldScope};
use catalog::key::Key;
use catalog::received::RECEIVED;
use catalog::retired::Sent;
use model::{Event, EventState, Level, Name, TagSet, Time};
use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

fn convert_sent(&Sent { level, time, at, index, member, isolated, history, .. }: &Sent) -> log::LastDelivery {
    log::LastDelivery { level, time, at, index, member, isolated, history }
}

impl Machine<'_> {
    /// Converts what is stored under these keys.
    pub(super) fn convert(&mut self, keys: &BTreeSet<Key>) {
        let mut view = take(self.catalog.alerting_mut());
        let (mut topics, mut alerts) = (BTreeSet::new(), BTreeSet::new());
        for key in keys {
            use Key::*;
            match key {
                Routes => {
                    view.install_tree(self.routes().map(|routes| self::Tree::new(routes.clone(), false)));
                    view.urgency = self.routes().map_or(Urgency::Alertmanager, |_| Urgency::Level);
                }
                Topic(name) | Handler(name, _) => _ = topics.insert(name),
                EventState(topic, id)
                | EventTags(topic, id)
                | Ack(topic, id)
                | Sent(topic, id)
                | Unsettled(topic, id)
                | Routed(topic, id)
                | Journal(topic, id) => _ = alerts.insert((topic.clone(), id.clone())),
                _ => {}
            }
        }
        for name in topics.into_iter().filter(|name| !name.starts_with(RECEIVER_PREFIX)) {
            view.set_handlers(name, self.topics.get(name).map_or_default(Topic::handlers).to_vec());
            match self.topics.get(name) {
                Some(topic) => view.topics.set_open(name, topic.is_open()),
                None => view.remove_topic(name),
            }
        }
        let (groups, alerts): (Vec<_>, Vec<_>) =
            alerts.into_iter().partition(|(topic, _)| topic.starts_with(RECEIVER_PREFIX));
        // An anonymous topic names the task of the same alert in other topics.
        let identity = |(topic, id): &AlertKey| {
            self.topics.get(topic)?.event(id).map(|state| (&state.id, state.time, &state.message))
        };
        let tasks: BTreeMap<_, &str> =
            alerts.iter().filter_map(|key| identity(key).zip(task_of_topic(&key.0))).collect();
        for key in &alerts {
            self.convert_alert(
                &mut view,
                key,
                identity(key).and_then(|identity| tasks.get(&identity).copied()),
            );
        }
        groups.iter().for_each(|key| self.convert_group(&mut view, key));
        for key in keys {
            if let Key::Collected(name) = key
                && let Some(topic) = view.topics.get(name).and(self.topics.get(name))
            {
                view.topics.set_collected(name, topic.collected());
            }
        }
        *self.catalog.alerting_mut() = view;
    }

    /// Converts what no reader needs: the timers of escalations, and the states of tasks.
    pub(super) fn finish_conversion(&mut self) {
        let mut view = take(self.catalog.alerting_mut());
        let deliveries = self.outbox.deliveries.keys().filter_map(|id| self.outbox.delivery(*id));
        for timer in deliveries.filter(|delivery| *delivery.handler.kind == *ESCALATE).collect::<Vec<_>>() {
            self.outbox.remove(timer.id);
            if let Some(key) =
                view.log.key(&timer.topic, &timer.handler.id, &timer.event.state.id.as_str().into())
            {
                view.log.edit(&key, |entry| {
                    (entry.has, entry.since) = (Has::Level(Level::Ok), Some(timer.created))
                });
            }
        }
        for (id, receiver) in view.log.receivers().clone() {
            let pruned = self.topics.get(&receiver.topic).map_or(0, |topic| topic.log.pruned);
            view.log.note_pruned(id, pruned);
        }
        let firing = view.topics.iter().flat_map(|(_, topic)| topic.firing());
        let tasks: BTreeSet<Name> = firing.map(|(_, alert)| alert.source.task.clone()).collect();
        for task in tasks.into_iter().filter(|task| !task.is_empty() && self.catalog.run(task).is_none()) {
            let state =
                if self.catalog.task(&task).is_some() { TaskState::Stopped } else { TaskState::Abandoned };
            view.scripts.tasks.insert(task, state);
        }
        *self.catalog.alerting_mut() = view;
    }

    fn convert_alert(&self, view: &mut Alerting, key @ (name, id): &AlertKey, task: Option<&str>) {
        let Some(topic) = self.topics.get(name) else { return };
        let (alert, level) = (
            topic.event(id).map(|state| self.record_of(topic, key, state, task)),
            self.topics.level(name, id),
        );
        let unsettled = self.unsettled().get(name, id).filter(|unsettled| unsettled.event.is_some());
        let forgotten = unsettled.and_then(|unsettled| unsettled.event.clone()).filter(|_| alert.is_none());
        let ended = forgotten
            .map(|event| Alert::new(&super::reconcile::current_event(&self.topics, name, event), 0, 0));
        view.set_alerts(name, id, Vec::from_iter(alert));
        for handler in topic.handlers().iter().map(|handler| &handler.spec.id) {
            let Some(group) = view.log.key(name, handler, id) else { continue };
            let has = match unsettled.map_or([level; 2], |unsettled| unsettled.known.candidates(handler)) {
                [one, other] if one != other => Has::Unknown(0),
                [has, _] if has != level => Has::Level(has),
                _ => Has::Current,
            };
            let converted = LogEntry {
                sent: topic.log.get(id, handler).map(convert_sent),
                has,
                silenced: unsettled
                    .and_then(|unsettled| unsettled.silenced.get(handler))
                    .map_or(0, |count| *count as u32),
                ended: ended.clone().filter(|_| has != Has::Current).map(Box::new),
                ..LogEntry::default()
            };
            view.log.edit(&group, |entry| *entry = converted);
        }
        match unsettled.filter(|unsettled| {
            unsettled.wakes.contains(&Wake::Rejoined) && !self.topics.rejoining.is_empty()
        }) {
            Some(merged) => view.rejoins.unconfirmed.insert(
                key.clone(),
                Unconfirmed { reported: None, ignored: merged.ignored, ..Unconfirmed::default() },
            ),
            None => view.rejoins.unconfirmed.remove(key),
        };
    }

    fn record_of(
        &self,
        topic: &Topic,
        key @ (name, id): &AlertKey,
        state: &EventState,
        task: Option<&str>,
    ) -> Alert {
        let (unsettled, tracked) = (self.unsettled().get(name, id), self.dispatcher.firing(key));
        let timer =
            topic.handlers().iter().find_map(|handler| self.outbox.escalation(name, &handler.spec.id, id));
        let kept = unsettled.and_then(|unsettled| unsettled.event.clone()).or(timer.map(|timer| timer.event));
        let mut event = kept.as_deref().cloned().unwrap_or_else(|| self.reconstruct(key, state));
        (event.state, event.tags) = (state.clone(), topic.tags(id).cloned().unwrap_or_else(TagSet::empty));
        if event.task.is_empty() {
            event.task = task.unwrap_or_default().into();
        }
        let mut alert = Alert::new(&event, 0, state.time);
        alert.state = topic.shared_event(id).cloned().unwrap_or(alert.state);
        alert.ack = topic.ack(id).cloned().map(Box::new);
        kept.inspect(|kept| alert.keep_sample(kept));
        if alert.source.is_received() && alert.annotations.is_empty() {
            alert.annotations = self.recorded_annotations(id).unwrap_or_else(TagSet::empty);
        }
        alert.withheld =
            unsettled.into_iter().flat_map(|unsettled| &unsettled.wakes).find_map(|wake| match wake {
                Wake::Silence(id) => Some(Box::new(Hold::Silenced(id.clone()))),
                Wake::Inhibitor(inhibitor) => Some(Box::new(Hold::Inhibited(inhibitor.clone()))),
                _ => None,
            });
        if unsettled.is_some_and(|unsettled| unsettled.event.is_none()) {
            alert.origin = Origin::Imported;
        }
        if let Some((index, made)) = self.journal.alerts.get(key)
            && made.identity.shard == NO_SHARD
            && Some(made.identity.index) > self.journal.fork
        {
            alert.revision = *index;
            alert.origin = if made.task.is_empty() { alert.origin } else { Origin::Escalated };
        }
        let is_about_to_be_routed = unsettled.is_some_and(|unsettled| unsettled.wakes.contains(&Wake::NOW))
            && topic.handlers().iter().any(|handler| {
                matches!(handler.role, Role::Route)
                    && handler.matches(&event, state.level, state.time) == Ok(true)
            });
        if let Some(tracked) = tracked.filter(|_| alert.is_firing()) {
            alert.phase.routed = Some(tracked.alert.labels.clone());
            let groups =
                tracked.memberships.iter().filter_map(|one| self.dispatcher.groups().get(&one.group));
            let waiting = groups
                .filter(|group| !group.was_flushed)
                .map(|group| group.due.saturating_sub(group.timing.wait));
            alert.phase.since = waiting.min().unwrap_or(state.time);
            alert.phase.first_since = alert.phase.since;
            if alert.source.is_received() {
                alert.annotations = tracked.alert.annotations.clone();
            }
        } else if alert.is_firing() && (**name == *RECEIVED || is_about_to_be_routed) {
            alert.phase.routed = Some(event.tags);
        }
        alert
    }

    /// The history's abridged copy, until the next renewal.
    fn recorded_annotations(&self, id: &str) -> Option<TagSet> {
        let cause = self.history.cause(self.history.last(id, RECEIVED, Time::MAX)?)?;
        serde_json::from_str::<BTreeMap<String, String>>(&cause.fields).ok().map(TagSet::new)
    }

    /// An alert's event, from what the history, the topic's name and the routing tree know of its source.
    fn reconstruct(&self, key @ (name, id): &AlertKey, state: &EventState) -> Event {
        let (mut event, tracked) = (self.last_event(name, state), self.dispatcher.firing(key));
        if let Some(change) =
            self.history.last(id, name, Time::MAX).and_then(|number| self.history.get(number))
        {
            let own =
                if change.topics.first().is_some_and(|first| task_of_topic(first).is_some()) { 2 } else { 1 };
            event.topics = change.topics.iter().take(own).cloned().collect();
        }
        let labelled = tracked.and_then(|tracked| tracked.alert.labels.get("alertname"));
        let labelled = labelled.filter(|task| {
            event.task.is_empty() && event.name.is_empty() && self.catalog.task(task).is_some()
        });
        if let Some(task) = task_of_topic(name.trim_start_matches(DELETED)).or(labelled) {
            event.task = task.into();
        }
        event.category = tracked.map_or_default(|tracked| tracked.category.clone());
        event
    }

    /// Notifications that are queued stay there, and count as delivered. Those of an isolated member may never be.
    fn convert_group(&self, view: &mut Alerting, (name, key): &AlertKey) {
        let Some((topic, routes)) = self.topics.get(name).zip(self.routes()) else { return };
        let (id, is_isolated) = (group_id(&name[RECEIVER_PREFIX.len()..], key), self.journal.fork.is_some());
        let listed = |view: &Alerting, (topic, id): AlertKey, alert: routing::RoutedAlert, is_confirmed| {
            let task = view.topics.latest(&topic, &id).map_or_default(|alert| alert.source.task.clone());
            let (fingerprint, alert) =
                (fingerprint(&id, &alert.labels), routing::RoutedAlert { ends: None, ..alert });
            (
                fingerprint,
                Listed { key: MemberKey { topic, id, task }, alert, recoverable: true, is_confirmed },
            )
        };
        let flushed = self.dispatcher.groups().get(&id).filter(|group| group.was_flushed);
        let (mut open, mut has_news) = (Vec::new(), false);
        for member in self.dispatcher.members.get(&id).into_iter().flatten() {
            for tracked in &self.dispatcher.alerts()[member] {
                let membership = tracked.membership(id).filter(|membership| membership.open);
                let is_unheld = |alert| {
                    flushed.is_some_and(|group| {
                        view.hold(HoldScope::Topic, &member.0, alert, group.due).is_none()
                    }) && view
                        .tree_of(&member.0, alert)
                        .and_then(|tree| view.groups.inhibiting(tree, alert, |_| true))
                        .is_none()
                };
                has_news |= match membership {
                    Some(_) => tracked.alert.ends.is_some(),
                    None => view.topics.latest(&member.0, &member.1).is_some_and(is_unheld),
                };
                open.extend(
                    membership.map(|one| listed(view, member.clone(), tracked.alert.clone(), one.listed)),
                );
            }
        }
        let timing = self.dispatcher.groups().get(&id).map_or(&routes.root.timing, |group| &group.timing);
        let labels = topic.tags(key).cloned().unwrap_or_else(TagSet::empty);
        for handler in topic.handlers().iter().map(|handler| &handler.spec.id) {
            let Some(group) = view.log.key(name, handler, key) else { continue };
            let (sent, queued) =
                (topic.log.get(key, handler), Vec::from_iter(self.outbox.pending(name, handler, key)));
            let mut listing = Listing::new(labels.clone(), timing.clone());
            listing.include(open.clone());
            if is_isolated && !queued.is_empty() {
                let alerts = queued.iter().flat_map(|delivery| rows::decode(&delivery.event).alerts);
                listing.include(alerts.map(|(key, alert)| listed(view, key, alert, false)).collect());
                listing.doubt();
            }
            if queued.is_empty() && sent.is_none_or(|sent| sent.level == Level::Ok) {
                listing.doubt();
            }
            if !listing.alerts.is_empty() {
                listing.incident = Incident::OF_VERSION_3;
            }
            let is_needed = is_isolated || !listing.alerts.is_empty();
            if let Some(closed) = sent.filter(|_| !is_needed) {
                view.log.note_pruned(group.receiver, closed.index);
            }
            let converted = LogEntry {
                sent: sent.map(convert_sent),
                listing: Some(Box::new(listing)),
                // The news keeps the time of its flush.
                since: flushed.filter(|_| has_news).map(|group| group.due.saturating_sub(timing.interval)),
                ..LogEntry::default()
            };
            view.log.edit(&group, |entry| *entry = if is_needed { converted } else { LogEntry::default() });
        }
    }
}
