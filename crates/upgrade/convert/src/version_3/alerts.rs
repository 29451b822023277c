//! Converts the states of alerts into records, and what their handlers have got into entries of the log. Version 3 does not store
//! an alert's source, so that is reconstructed, and may be incomplete until the alert's next event.

use super::last_delivery;
use crate::records::{Records, Sent, Topic, Unsettled, Wake};
use alert_types::{ESCALATE, EventKey, NO_SHARD, Role};
use alerting::log::{KnownLevel, LogEntry};
use alerting::received::{self, RECEIVED};
use alerting::record::Origin;
use alerting::rejoin::UnconfirmedAlert;
use alerting::scripts::{DELETED, task_of_topic};
use alerting::{Alert, Facts, Hold};
use model::{Event, EventState, Level, Name, Purpose, TagSet, Time, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// One alert in one topic.
struct OldAlert<'a> {
    records: &'a Records,
    /// The IDs of the defined tasks.
    tasks: &'a BTreeSet<Name>,
    key: &'a EventKey,
    name: &'a Name,
    id: &'a Name,
    topic: &'a Topic,
    unsettled: Option<&'a Unsettled>,
}

pub(super) fn convert(records: &Records, tasks: &BTreeSet<Name>, keys: &[EventKey], facts: &mut Facts) {
    let mut alerts = Vec::new();
    for key @ (name, id) in keys {
        if let Some(topic) = records.topics.get(name) {
            alerts.push(OldAlert {
                records,
                tasks,
                key,
                name,
                id,
                topic,
                unsettled: records.unsettled.get(key),
            });
        }
    }

    // An anonymous topic names the task of the same event in other topics.
    let task_by_event: BTreeMap<_, &str> =
        alerts.iter().filter_map(|alert| alert.identity().zip(task_of_topic(alert.name))).collect();

    for alert in &alerts {
        let task = alert.identity().and_then(|identity| task_by_event.get(&identity).copied());
        let record = alert.topic.events.get(alert.id).map(|state| alert.record(facts, state, task));
        facts.set_alerts(alert.name, alert.id, Vec::from_iter(record));
        alert.convert_log(facts);

        if let Some(merged) = alert.unsettled
            && merged.wakes.contains(&Wake::Rejoined)
            && facts.rejoins.is_active()
        {
            let unconfirmed = UnconfirmedAlert { ignored: merged.ignored, ..UnconfirmedAlert::default() };
            facts.rejoins.unconfirmed.insert(alert.key.clone(), unconfirmed);
        }
    }
}

impl<'a> OldAlert<'a> {
    /// What the copies of one event have in common.
    fn identity(&self) -> Option<(&'a str, Time, &'a str)> {
        self.topic.events.get(self.id).map(|state| (&*state.id, state.time, &*state.message))
    }

    fn convert_log(&self, facts: &mut Facts) {
        let level = self.topic.level(self.id);
        let unsettled = self.unsettled.filter(|unsettled| unsettled.event.is_some());
        let ended = self.forgotten_recovery(facts).map(|event| Alert::new(&event, 0, 0));

        for handler in facts.topics.handlers(self.name).to_vec() {
            let handler = &handler.spec.id;
            let Some(key) = facts.log.key(self.name, handler, self.id) else { continue };
            let has = match unsettled.map_or([level; 2], |unsettled| unsettled.known.candidates(handler)) {
                [first, second] if first != second => KnownLevel::Unknown(0),
                [has, _] if has != level => KnownLevel::Level(has),
                _ => KnownLevel::Current,
            };

            let silenced = unsettled.and_then(|unsettled| unsettled.silenced.get(handler));
            let converted = LogEntry {
                sent: self.topic.last_sent(self.id, handler).map(last_delivery),
                has,
                silenced: silenced.map_or(0, |count| *count as u32),
                ended: ended.clone().filter(|_| has != KnownLevel::Current).map(Box::new),
                ..LogEntry::default()
            };
            facts.log.edit(&key, |entry| *entry = converted);
        }
    }

    /// The recovery of an unsettled alert that its topic no longer has.
    fn forgotten_recovery(&self, facts: &Facts) -> Option<Event> {
        let recent = self.unsettled?.event.as_deref().filter(|_| !self.topic.events.contains_key(self.id))?;
        let mut event = Event { purpose: Purpose::Alert, ..recent.clone() };
        if event.state.level != Level::Ok {
            event = alert_types::without_data(&event);
            event.state.message = format!("{} is OK", self.id);
            event.state.details = String::new();
            event.state.level = Level::Ok;
        }

        // A correction must be later than what it corrects, and must not reuse the key of an earlier notification.
        let time = event.state.time;
        let is_corrected = |sent: &&Sent| sent.isolated || sent.time == time.saturating_add(1);
        let corrected = self.topic.sent.get(self.id).into_iter().flatten().filter(is_corrected);
        if let Some(latest) = corrected.map(|sent| sent.time).max()
            && latest >= time
            && !facts.rejoins.is_active()
        {
            event.state.time = latest.saturating_add(1);
        }
        Some(event)
    }

    fn record(&self, facts: &Facts, state: &Arc<EventState>, task: Option<&str>) -> Alert {
        let kept = self.kept_event(facts);
        let mut event = kept.as_deref().cloned().unwrap_or_else(|| self.reconstruct(facts, state));
        event.state = EventState::clone(state);
        event.tags = self.topic.tags_of(self.id);
        if event.task.is_empty() {
            event.task = task.unwrap_or_default().into();
        }

        let mut alert = Alert::new(&event, 0, state.time);
        alert.state = state.clone();
        alert.ack = self.topic.acks.get(self.id).cloned().map(Box::new);
        alert.withheld = self.hold().map(Box::new);
        if let Some(kept) = &kept {
            alert.keep_sample(kept);
        }
        if alert.source.is_received() && alert.annotations.is_empty() {
            alert.annotations = recorded_annotations(facts, self.id).unwrap_or_else(TagSet::empty);
        }

        self.set_origin(facts, &mut alert);
        if alert.is_firing() {
            self.set_routed_phase(facts, &event, &mut alert);
        }
        alert
    }

    /// A whole event of the alert: the one that waits for its receivers, or for an escalation.
    fn kept_event(&self, facts: &Facts) -> Option<Arc<Event>> {
        let handlers = facts.topics.handlers(self.name).iter();
        let mut queued =
            handlers.flat_map(|handler| facts.outbox.pending(self.name, &handler.spec.id, self.id));
        let timer = queued.find(|delivery| *delivery.handler.kind == *ESCALATE);
        self.unsettled.and_then(|unsettled| unsettled.event.clone()).or(timer.map(|timer| timer.event))
    }

    /// The alert's event, from what the history, the topic's name and the routing tree know. Of its fields, only strings remain.
    fn reconstruct(&self, facts: &Facts, state: &EventState) -> Event {
        let number = facts.history.last(self.id, self.name, Time::MAX);
        let cause = number.and_then(|number| facts.history.cause(number));
        let fields: serde_json::Map<_, _> =
            cause.and_then(|cause| serde_json::from_str(&cause.fields).ok()).unwrap_or_default();
        let strings = fields
            .iter()
            .filter_map(|(name, value)| Some((name.as_str().into(), Value::str(value.as_str()?))));

        let mut event =
            received::event(state.clone(), state.level, self.topic.tags_of(self.id), strings.collect());
        event.topics = vec![self.name.clone()];
        if let Some(change) = number.and_then(|number| facts.history.get(number)) {
            // The node's own topics come first: an anonymous one, and a named one.
            let has_anonymous = change.topics.first().is_some_and(|first| task_of_topic(first).is_some());
            event.topics = change.topics.iter().take(if has_anonymous { 2 } else { 1 }).cloned().collect();
            event.task = change.task.clone();
        }

        let routed = self.records.firing_in_tree(self.key);
        let has_no_source = event.task.is_empty() && event.name.is_empty();
        let alertname = routed.and_then(|routed| routed.alert.labels.get("alertname"));
        let labelled = alertname.filter(|task| has_no_source && self.tasks.contains(*task));
        if let Some(task) = task_of_topic(self.name.trim_start_matches(DELETED)).or(labelled) {
            event.task = task.into();
        }
        event.category = routed.map_or_default(|routed| routed.category.clone());
        event
    }

    fn hold(&self) -> Option<Hold> {
        self.unsettled?.wakes.iter().find_map(|wake| match wake {
            Wake::Silence(id) => Some(Hold::Silenced(id.clone())),
            Wake::Inhibitor(inhibitor) => Some(Hold::Inhibited(inhibitor.clone())),
            _ => None,
        })
    }

    fn set_origin(&self, facts: &Facts, alert: &mut Alert) {
        if self.unsettled.is_some_and(|unsettled| unsettled.event.is_none()) {
            alert.origin = Origin::Imported;
        }

        // A rejoin must report the events that the isolated member's catalog has made, because no backfill reproduces them.
        if let Some((index, event)) = self.records.journal.get(self.key)
            && event.identity.shard == NO_SHARD
            && Some(event.identity.index) > facts.rejoins.fork
        {
            alert.revision = *index;
            if !event.task.is_empty() {
                alert.origin = Origin::Escalated;
            }
        }
    }

    fn set_routed_phase(&self, facts: &Facts, event: &Event, alert: &mut Alert) {
        let Some(routed) = self.records.firing_in_tree(self.key) else {
            if **self.name == *RECEIVED || self.is_about_to_be_routed(facts, event) {
                alert.phase.routed = Some(event.tags.clone());
            }
            return;
        };

        // A group that has not been flushed keeps the start of its wait.
        let groups =
            routed.memberships.iter().filter_map(|membership| self.records.groups.get(&membership.group));
        let waiting = groups.filter(|group| !group.was_flushed);
        let since = waiting.map(|group| group.due.saturating_sub(group.timing.wait)).min();

        alert.phase.routed = Some(routed.alert.labels.clone());
        alert.phase.since = since.unwrap_or(event.state.time);
        alert.phase.first_since = alert.phase.since;
        if alert.source.is_received() {
            alert.annotations = routed.alert.annotations.clone();
        }
    }

    fn is_about_to_be_routed(&self, facts: &Facts, event: &Event) -> bool {
        let is_due = self.unsettled.is_some_and(|unsettled| unsettled.wakes.contains(&Wake::NOW));
        let mut routes =
            facts.topics.handlers(self.name).iter().filter(|handler| matches!(handler.role, Role::Route));
        is_due
            && routes.any(|handler| handler.matches(event, event.state.level, event.state.time) == Ok(true))
    }
}

/// The history has an abridged copy of a received alert's annotations, which serves until the next renewal.
fn recorded_annotations(facts: &Facts, id: &str) -> Option<TagSet> {
    let cause = facts.history.cause(facts.history.last(id, RECEIVED, Time::MAX)?)?;
    serde_json::from_str::<BTreeMap<String, String>>(&cause.fields).ok().map(TagSet::new)
}
