//! Records changes of level, who was notified of them, and dropped deliveries.

use super::decide::Decision;
use super::{Machine, REJOINING, key};
use alert_types::history::MESSAGE_BYTES_MAX;
use alert_types::{Cause, Change, LostDelivery as Lost, clip};
use catalog::DroppedDelivery as Dropped;
use model::{Event, Name, Purpose};

impl Machine<'_> {
    pub(super) fn note_change(&mut self, event: &Event, decision: &Decision) {
        let state = &event.state;
        let changed: Vec<_> =
            decision.topics.iter().filter(|topic| topic.level_before != state.level).collect();
        let topics: Vec<Name> = match event.purpose {
            Purpose::Alert if decision.is_inhibited && event.previous_level != state.level => {
                event.topics.clone()
            }
            Purpose::Recover => decision.corrected.clone(),
            _ => changed.iter().map(|topic| topic.topic.clone()).collect(),
        };
        if topics.is_empty() {
            for topic in &decision.topics {
                self.add_notified(&topic.topic, &state.id, &topic.notified);
            }
            return;
        }
        let suppressed = changed.iter().find_map(|topic| self.suppressed.get(&key(&topic.topic, &state.id)));
        let silence = suppressed.map(|suppressed| &*suppressed.silence).filter(|id| *id != REJOINING);
        self.history.push(Change {
            topics,
            id: state.id.as_str().into(),
            task: event.task.clone(),
            tags: event.tags.clone(),
            level: state.level,
            previous_level: changed.first().map_or(event.previous_level, |topic| topic.level_before),
            time: state.time,
            duration: state.duration,
            message: clip(&state.message, MESSAGE_BYTES_MAX).to_owned(),
            inhibited: decision.is_inhibited,
            silence: silence.unwrap_or_default().into(),
        });
        let mut notified = Vec::new();
        for topic in &decision.topics {
            notified.extend(topic.notified.iter().map(|handler| (topic.topic.clone(), handler.clone())));
        }
        let latest = self.history.iter().next().map(|(number, _)| number);
        if let Some(number) = latest {
            self.history.put_cause(number, Cause::of(event, notified));
        }
    }

    pub(super) fn add_notified(&mut self, topic: &Name, id: &str, handlers: &[Name]) {
        if !handlers.is_empty() {
            self.history.add_notified(id, topic, handlers);
        }
    }

    pub(super) fn note_lost(&mut self, dropped: Dropped) {
        let Dropped { topic, handler, reason, event, error, .. } = dropped;
        let lost = Lost { topic: topic.clone(), handler, count: 1, reason, error };
        self.history.lose(&event.state.id, &topic, event.state.time, lost);
    }
}
