//! Converts the alert state of version 2 when the cluster version rises.

use crate::key::Key;
use crate::rejoin::Merged;
use crate::{Catalog, Outcome, received};
use alert::v2::{HEALING, Heard};
use alert::{Handler, Role, Sent, Unsettled, Wake};
use model::{EventState, Level, Name, TagSet};
use std::collections::BTreeMap;
use std::sync::Arc;

impl Catalog {
    pub(crate) fn upgrade_alerts(&mut self) {
        for (name, specs) in std::mem::take(&mut self.former_handlers) {
            let topic = self.topics.entry(&name);
            let is_open = topic.is_open();
            topic.set_handlers(
                specs.into_iter().map(|spec| Handler::load(Arc::unwrap_or_clone(spec))).collect(),
            );
            if !is_open {
                topic.hide();
            }
            self.dirty.extend([Key::FormerHandlers(name.clone()), Key::Topic(name)]);
        }
        let alert::v2::State { suppressed, heard } = std::mem::take(&mut self.topics.v2);
        for (topic, id, one) in suppressed.iter() {
            self.dirty.insert(Key::Suppressed(topic.clone(), id.clone()));
            let is_silence = *one.silence != *HEALING;
            let mut wakes = [Wake::NOW, Wake::Silence(one.silence.clone())].to_vec();
            wakes.truncate(1 + usize::from(is_silence));
            let unsettled = Unsettled {
                event: one.event.clone(),
                wakes: wakes.into_iter().collect(),
                silenced: if is_silence { one.deliveries.clone() } else { BTreeMap::new() },
                ..Unsettled::new(one.known_level)
            };
            self.topics.unsettled.put(topic, id, unsettled);
        }
        self.seed_log();
        let heard = heard.iter().map(|(topic, id, heard)| (topic.clone(), id.clone(), heard.clone()));
        let heard: Vec<(Name, Name, Heard)> = heard.collect();
        self.dirty.extend(heard.iter().map(|(topic, id, _)| Key::Heard(topic.clone(), id.clone())));
        self.merge_heard(&heard);
    }

    /// Assumes that receivers have the failures that are neither withheld nor pending, so that they get the recoveries even
    /// if the first attempt to deliver those is given up.
    fn seed_log(&mut self) {
        let mut seeds = Vec::new();
        for (name, topic) in self.topics.iter() {
            for state in topic.events(Level::Ok) {
                let id = topic.shared_id(&state.id);
                let receivers =
                    topic.handlers().iter().filter(|handler| matches!(handler.role, Role::Deliver));
                let entries = receivers.filter_map(|handler| {
                    let handler = handler.spec.id.clone();
                    let pending = self.outbox.pending(name, &handler, &id).next();
                    let withheld = self.topics.unsettled.get(name, &id).map(|one| one.known.default_level());
                    let level = pending.map(|first| first.previous_level).or(withheld).unwrap_or(state.level);
                    let sent = Sent {
                        handler,
                        level,
                        time: i64::MIN,
                        at: 0,
                        index: 0,
                        member: 0,
                        isolated: false,
                        history: 0,
                    };
                    (level != Level::Ok).then_some(sent)
                });
                let entries: Vec<Sent> = entries.collect();
                if !entries.is_empty() {
                    seeds.push((name.clone(), id, entries));
                }
            }
        }
        for (name, id, entries) in seeds {
            self.topics.entry(&name).log.set(id.clone(), entries);
            self.dirty.insert(Key::Sent(name, id));
        }
    }

    /// Merges the report of a member that became isolated in version 2.
    pub(crate) fn merge_heard(&mut self, heard: &[(Name, Name, Heard)]) -> Outcome {
        for (topic, id, heard) in heard {
            let merged = merged_from_heard(self, topic, id, heard);
            self.merge(heard.member, u64::MAX, &[merged]);
        }
        Outcome::Done
    }
}

/// Version 2 reports one level for all handlers of a topic, and no event.
fn merged_from_heard(catalog: &Catalog, topic: &Name, id: &Name, heard: &Heard) -> Merged {
    let Heard { level, time, .. } = *heard;
    let handlers = catalog.topic(topic).map(alert::Topic::handlers).unwrap_or_default();
    let receivers = handlers.iter().filter(|handler| matches!(handler.role, Role::Deliver));
    let sent = receivers.map(|one| Sent {
        handler: one.spec.id.clone(),
        level,
        time,
        at: 0,
        index: 0,
        member: 0,
        isolated: false,
        history: 0,
    });
    let message = format!("{id} is {level}");
    let state = EventState { id: id.to_string(), message, details: String::new(), time, duration: 0, level };
    let event = Arc::new(received::event(state, Level::Ok, TagSet::empty(), Vec::new()));
    Merged { topic: topic.clone(), event, sent: sent.collect(), deadline: None }
}
