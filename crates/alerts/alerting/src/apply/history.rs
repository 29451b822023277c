//! Keeps the history of level changes. No decision depends on it.

use super::{Disposition, TopicDecision, Verdict};
use crate::log::GroupKey;
use crate::outbox::DroppedDelivery;
use crate::results::Content;
use crate::{Alert, Facts, Hold};
use alert_types::history::MESSAGE_BYTES_MAX;
use alert_types::{Cause, Change, DropReason, LostDelivery, clip};
use model::{Event, Level, Name, Time};

/// The handlers whose receivers get the event, or got it from an isolated member.
fn notified(decision: &TopicDecision) -> impl Iterator<Item = Name> {
    let handlers = decision
        .handlers
        .iter()
        .filter(|(_, verdict)| matches!(verdict, Verdict::Notify | Verdict::Superseded));
    handlers.map(|(handler, _)| handler.id.clone())
}

impl Facts {
    pub(super) fn note_change(
        &mut self,
        event: &Event,
        alert: &Alert,
        reason: Disposition,
        topics: &[TopicDecision],
    ) {
        let state = &event.state;
        // Another task's alert with this ID may have given the topic the level already.
        let changed = || topics.iter().filter(|topic| topic.own_level_before != state.level);

        let Some(first) = changed().next() else {
            for decision in topics {
                self.history.add_notified(&state.id, &decision.topic, &Vec::from_iter(notified(decision)));
            }
            return;
        };

        let silence = changed().find_map(|topic| match &topic.hold {
            Some(Hold::Silenced(id)) if notified(topic).next().is_none() => Some(id.clone()),
            _ => None,
        });

        let change = Change {
            id: self.topics.shared_id(&first.topic, &state.id),
            topics: changed().map(|topic| topic.topic.clone()).collect(),
            task: event.task.clone(),
            tags: event.tags.clone(),
            level: state.level,
            previous_level: first.own_level_before,
            time: state.time,
            duration: state.duration,
            message: clip(&state.message, MESSAGE_BYTES_MAX).to_owned(),
            silence: silence.unwrap_or_default(),
            inhibited: reason == Disposition::Inhibited,
        };
        self.begin_tallies();
        self.history.push(change);

        let handlers = topics.iter().flat_map(|topic| notified(topic).map(|id| (topic.topic.clone(), id)));
        let number = self.history.iter().next().map_or(0, |(number, _)| number);
        self.history.put_cause(number, Cause::of(event, handlers.collect()));
        self.begin_notes(number, alert, topics);
    }

    /// Notes that a handler got a level some time after it changed.
    pub(super) fn note_caught_up(&mut self, key: &GroupKey, level: Level) {
        if let Some(receiver) = self.log.receivers().get(&key.receiver)
            && self.level_of(key) == level
        {
            self.history.add_notified(&key.group, &receiver.topic, std::slice::from_ref(&receiver.handler));
        }
    }

    pub(super) fn note_lost(&mut self, dropped: &DroppedDelivery) {
        let DroppedDelivery { topic, handler, reason, event, error, .. } = dropped.clone();
        let lost = LostDelivery { topic, handler, count: 1, reason, error };
        self.history.lose(&event.state.id, &dropped.topic, event.state.time, lost);
    }

    pub(super) fn note_lost_plan(
        &mut self,
        key: &GroupKey,
        content: &Content,
        reason: DropReason,
        error: &str,
    ) {
        let Some(receiver) = self.log.receivers().get(&key.receiver) else { return };
        let topic = receiver.topic.clone();
        let handler = receiver.handler.clone();
        let lost = LostDelivery { topic, handler, count: 1, reason, error: error.to_owned() };
        for (_, listed) in content.listing.iter().flat_map(|listing| &listing.alerts) {
            self.history.lose(&listed.key.id, &listed.key.topic, Time::MAX, lost.clone());
        }
        self.history.lose(&key.group, &receiver.topic, content.time, lost);
    }
}
