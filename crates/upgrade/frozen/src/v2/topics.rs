//! Opens, closes, moves and removes topics, and sets their states without a notification.

use super::{Machine, key};
use crate::v3::Topic;
use alert_types::{Handler, HandlerSpec};
use model::{EventState, Level, Name};

impl Machine<'_> {
    pub(super) fn open_topic(&mut self, name: &Name, checked: &[HandlerSpec]) {
        self.topics.entry(name).set_handlers(checked.iter().cloned().map(Handler::load).collect());
        self.former_handlers.remove(name);
    }

    /// While alerts fire in the topic, the script's handlers are kept for the case that a user resolves them.
    pub(super) fn close_topic(&mut self, name: &Name) {
        let Some(topic) = self.topics.get_mut(name) else { return };
        let specs: Vec<_> = script_handlers(topic).into_iter().map(|handler| handler.spec).collect();
        if topic.level() != Level::Ok && !specs.is_empty() {
            self.former_handlers.insert(name.clone(), specs);
        }
        topic.set_handlers(Vec::new());
        let forgotten = topic.close();
        self.forget(name, forgotten);
    }

    pub(super) fn delete_topic(&mut self, name: &Name) {
        let running = self.topics.get(name).filter(|topic| topic.is_open());
        let handlers = running.map_or_default(script_handlers);
        self.remove_topic(name);
        if !handlers.is_empty() {
            let topic = self.topics.entry(name);
            topic.set_handlers(handlers);
            topic.hide();
        }
    }

    /// Pending deliveries stay, and so do the handlers that users defined.
    pub(super) fn remove_topic(&mut self, name: &Name) {
        for alert in self.suppressed.of_topic(name) {
            self.suppressed.remove(&alert);
        }
        self.former_handlers.remove(name);
        self.outbox.forget_counts(name);
        self.take_topic(name);
    }

    /// Takes a topic out, and leaves the handlers that users defined under its name.
    fn take_topic(&mut self, name: &Name) -> Option<Topic> {
        let mut topic = self.topics.remove(name)?;
        for handler in topic.take_defined() {
            self.topics.entry(name).define(handler);
        }
        Some(topic)
    }

    pub(super) fn rename_topic(&mut self, name: &Name, new: &Name) {
        self.remove_topic(new);
        let Some(mut topic) = self.take_topic(name) else { return };
        for handler in self.topics.get_mut(new).map_or_default(Topic::take_defined) {
            topic.define(handler);
        }
        self.topics.insert(new.clone(), topic);
        for (_, id) in self.suppressed.of_topic(name) {
            if let Some(suppressed) = self.suppressed.remove(&key(name, &id)) {
                self.suppressed.put(key(new, &id), suppressed);
            }
        }
        if let Some(handlers) = self.former_handlers.remove(name) {
            self.former_handlers.insert(new.clone(), handlers);
        }
    }

    pub(super) fn move_topic(&mut self, from: &Name, to: &Name) {
        self.copy_alerts(from, to);
        self.remove_topic(from);
    }

    /// Gives a topic the alerts of another one, unless it has newer states.
    pub(super) fn copy_alerts(&mut self, from: &Name, to: &Name) {
        let Some(source) = self.topics.get(from).cloned() else { return };
        for state in source.events(Level::Ok) {
            let id: Name = state.id.as_str().into();
            if self
                .topics
                .get(to)
                .and_then(|topic| topic.event(&id))
                .is_some_and(|known| known.time >= state.time)
            {
                continue;
            }
            self.set_event_state(to, state);
            if let Some(tags) = source.tags(&id) {
                self.topics.entry(to).set_tags(&id, tags);
            }
            if let Some(ack) = source.ack(&id) {
                self.topics.entry(to).acknowledge(&id, ack.clone());
            }
            if let Some(suppressed) = self.suppressed.get(&key(from, &id)).cloned() {
                self.suppressed.put(key(to, &id), suppressed);
            }
        }
    }

    pub(super) fn set_event_state(&mut self, name: &Name, state: &EventState) {
        self.topics.entry(name).open();
        self.remember(name, state);
    }

    pub(super) fn remember(&mut self, name: &Name, state: &EventState) {
        let forgotten = self.topics.entry(name).remember(state).forgotten;
        self.end_stale_marks(name, &state.id);
        self.suppressed.remove(&key(name, &state.id));
        self.forget(name, forgotten);
    }

    /// Ends the acknowledgement of an alert whose level has changed, and the escalation of one that is OK.
    pub(super) fn end_stale_marks(&mut self, name: &Name, id: &str) {
        self.topics.entry(name).end_stale_ack(id);
        if self.topics.level(name, id) == Level::Ok {
            self.end_escalations(name, id);
        }
    }

    /// Drops what was withheld of alerts that the topic has forgotten.
    pub(super) fn forget(&mut self, topic: &Name, ids: impl IntoIterator<Item = Name>) {
        for id in ids {
            self.suppressed.remove(&(topic.clone(), id));
        }
    }

    pub(super) fn forget_alerts(&mut self, bytes_max: u64) {
        while self.topics.bytes() as u64 > bytes_max
            && let Some((topic, forgotten)) = self.topics.forget_oldest()
            && !forgotten.is_empty()
        {
            self.forget(&topic, forgotten);
        }
    }
}

fn script_handlers(topic: &Topic) -> Vec<Handler> {
    topic.handlers().iter().filter(|handler| !handler.defined).cloned().collect()
}
