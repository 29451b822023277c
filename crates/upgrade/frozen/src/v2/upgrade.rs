//! Converts the alert state to that of version 3.

use super::{Machine, REJOINING};
use crate::v3::{Unsettled, Wake};
use alert_types::{Handler, Role};
use catalog::retired::Sent;
use model::{EventState, Level, Name, Time};
use std::mem::take;
use std::sync::Arc;

impl Machine<'_> {
    pub(super) fn upgrade(mut self) {
        self.convert_former_handlers();
        self.convert_suppressed();
        self.seed_log();
        let heard: Vec<_> =
            take(&mut self.heard).into_iter().map(|((topic, id), heard)| (topic, id, heard)).collect();
        let mut base = self.into_base();
        base.merge_heard(&heard);
        base.close();
    }

    fn convert_former_handlers(&mut self) {
        for (name, specs) in take(&mut self.former_handlers) {
            let topic = self.topics.entry(&name);
            let is_open = topic.is_open();
            topic.set_handlers(specs.into_iter().map(Arc::unwrap_or_clone).map(Handler::load).collect());
            if !is_open {
                topic.hide();
            }
        }
    }

    fn convert_suppressed(&mut self) {
        for ((topic, id), suppressed) in take(&mut self.suppressed).into_map() {
            let mut unsettled =
                Unsettled { event: suppressed.event, ..Unsettled::new(suppressed.known_level) };
            unsettled.wakes.insert(Wake::NOW);
            if *suppressed.silence != *REJOINING {
                unsettled.wakes.insert(Wake::Silence(suppressed.silence));
                unsettled.silenced = suppressed.deliveries;
            }
            self.topics.unsettled.put(&topic, &id, unsettled);
        }
    }

    /// Assumes that receivers have the levels that are neither withheld nor pending, so that they get the recoveries even if
    /// the first delivery of those is dropped.
    fn seed_log(&mut self) {
        let mut seeds = Vec::new();
        for (name, topic) in self.topics.iter() {
            for state in topic.events(Level::Ok) {
                let receivers =
                    topic.handlers().iter().filter(|handler| matches!(handler.role, Role::Deliver));
                let entries: Vec<Sent> = receivers
                    .filter_map(|handler| self.assumed_sent(name, &handler.spec.id, state))
                    .collect();
                if !entries.is_empty() {
                    seeds.push((name.clone(), topic.shared_id(&state.id), entries));
                }
            }
        }
        for (name, id, entries) in seeds {
            self.topics.entry(&name).log.set(id, entries);
        }
    }

    fn assumed_sent(&self, topic: &Name, handler: &Name, state: &EventState) -> Option<Sent> {
        let pending = self.outbox.pending(topic, handler, &state.id).next().map(|first| first.previous_level);
        let unsettled = self.topics.unsettled.get(topic, &state.id.as_str().into());
        let level =
            pending.or(unsettled.map(|unsettled| unsettled.known.default_level())).unwrap_or(state.level);
        (level != Level::Ok).then(|| Sent::assumed(handler.clone(), level, Time::MIN))
    }
}
