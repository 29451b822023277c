//! The handlers of scripts that have ended. They may have told receivers of alerts that last in other topics. When somebody
//! resolves such an alert, these receivers are told, too.

use crate::handlers::Terms;
use crate::key::Key;
use crate::outbox::New;
use crate::{Catalog, Published};
use alert::Topic;
use model::{Event, Level, Name};
use std::sync::Arc;

impl Catalog {
    /// Takes the script's handlers off a topic that is about to be closed, and keeps them if alerts last there.
    pub(crate) fn retire_handlers_v2(&mut self, name: &Name) {
        let topic = self.topics.get(name).filter(|topic| topic.level() != Level::Ok);
        let handlers = topic.map(Topic::handlers).unwrap_or_default();
        let own = handlers.iter().filter(|handler| !handler.defined);
        let specs: Vec<_> = own.map(|handler| handler.spec.clone()).collect();
        if !specs.is_empty() {
            self.former_handlers.insert(name.clone(), specs);
            self.dirty.insert(Key::FormerHandlers(name.clone()));
        }
        if let Some(topic) = self.topics.get_mut(name) {
            topic.set_handlers(Vec::new());
        }
    }

    pub(crate) fn forget_former_handlers(&mut self, topic: &Name) {
        if self.former_handlers.remove(topic).is_some() {
            self.dirty.insert(Key::FormerHandlers(topic.clone()));
        }
    }

    pub(crate) fn move_former_handlers(&mut self, from: &Name, to: &Name) {
        if let Some(handlers) = self.former_handlers.remove(from) {
            self.former_handlers.insert(to.clone(), handlers);
            self.dirty.extend([from, to].map(|topic| Key::FormerHandlers(topic.clone())));
        }
    }

    /// Ends resolved alerts in the closed topics that have them, and tells the former handlers there. Nobody would tell them
    /// after a silence, so they are told during one.
    pub(crate) fn tell_former_handlers(
        &mut self,
        resolved: Vec<Arc<Event>>,
        terms: Terms<'_>,
        published: &mut Published,
    ) {
        let made = resolved.into_iter().map(|event| {
            let mut new = self.end_in_closed_topics(&event);
            // A new task with the id of a deleted one may have the same handlers.
            let told = &published.deliveries;
            let first = told.partition_point(|made| made.event.identity < event.identity);
            let told = told[first..].iter().take_while(|made| made.event.identity == event.identity);
            new.retain(|new| !told.clone().any(|made| made.handler == new.handler));
            (event, new)
        });
        let made = made.collect();
        self.push_deliveries(made, terms, published);
    }

    fn end_in_closed_topics(&mut self, event: &Event) -> Vec<New> {
        let id: Name = event.state.id.as_str().into();
        let has_alert = |topic: &Name| {
            let state = self.topics.get(topic).and_then(|topic| topic.event(&id));
            state.is_some_and(|state| state.level != Level::Ok && state.begun() == event.state.begun())
        };
        let former = self.former_handlers.iter().filter(|(topic, _)| has_alert(topic));
        let former: Vec<_> = former.map(|(topic, handlers)| (topic.clone(), handlers.clone())).collect();
        let mut new = Vec::new();
        for (topic, handlers) in former {
            let suppressed = self.topics.v2.suppressed.get(&topic, &id);
            let previous_level = suppressed.map_or(event.previous_level, |one| one.known_level);
            if previous_level != Level::Ok {
                let of_topic = |handler| New { topic: topic.clone(), handler, previous_level };
                new.extend(handlers.into_iter().map(of_topic));
            }
            self.set_event_state(&topic, &event.state);
            self.close_topic(&topic);
        }
        new
    }

    /// Renames the topics that a deleted task has left, for a new one with its id.
    pub(crate) fn free_topics_v2(&mut self, id: &str) {
        for topic in self.topics_of(id) {
            if self.former_handlers.contains_key(&topic) {
                let left = Name::from(format!("deleted {topic}"));
                self.move_former_handlers(&topic, &left);
                self.move_topic(&topic, &left);
                self.close_topic(&left);
            }
        }
    }
}
