//! Keeps the anonymous topics of a script, and the identities of its handlers, across edits, renames and deletions. Both are
//! named by their position in the script, but alert state and pending deliveries belong to the receiver.

use crate::key::Key;
use crate::{Catalog, Task};
use alert::{Handler, HandlerSpec, Topic, Wake};
use model::{Level, Name, Time};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Precedes the name of a topic that a deleted task has left. The name of no other topic has a space.
const DELETED: &str = "deleted ";

/// Renames of topics that are remembered.
const RENAMED_MAX: usize = 200;

fn own_handlers(topic: Option<&Topic>) -> impl Iterator<Item = &Handler> + Clone {
    topic.into_iter().flat_map(Topic::handlers).filter(|handler| !handler.defined)
}

fn is_same_receiver(one: &HandlerSpec, other: &HandlerSpec) -> bool {
    (&one.kind, &one.options) == (&other.kind, &other.options)
}

impl Catalog {
    /// Gives the new handlers of `topic` the ids of their predecessors in the topic `before`. A handler with the same kind
    /// and options is the same receiver. One of the same kind that is left over on both sides was edited.
    pub(crate) fn keep_handler_ids(&self, before: &Name, topic: &Name, handlers: &mut [Handler]) {
        let mut old: Vec<&HandlerSpec> =
            own_handlers(self.topics.get(before)).map(|old| &*old.spec).collect();
        let all =
            [before, topic].into_iter().filter_map(|name| self.topics.get(name)).flat_map(Topic::handlers);
        let mut used: BTreeSet<Name> = all.map(|handler| handler.spec.id.clone()).collect();
        let mut ids: Vec<Option<Name>> = vec![None; handlers.len()];
        let is_same_kind = |one: &HandlerSpec, other: &HandlerSpec| one.kind == other.kind;
        for is_successor in [is_same_receiver, is_same_kind] {
            for (id, new) in ids.iter_mut().zip(&*handlers).filter(|(id, _)| id.is_none()) {
                let found = old.iter().position(|old| is_successor(old, &new.spec));
                *id = found.map(|at| old.remove(at).id.clone());
            }
        }
        for (id, handler) in ids.into_iter().zip(handlers) {
            let id = id.unwrap_or_else(|| {
                let numbered = (0..).map(|number| Name::from(format!("{}{number}", handler.spec.kind)));
                let mut candidates = std::iter::once(handler.spec.id.clone()).chain(numbered);
                let is_free = |id: &Name| !used.contains(id) && !self.outbox.has_pending(before, id);
                let id = candidates.find(is_free).expect("there is no end of numbers");
                used.insert(id.clone());
                id
            });
            Arc::make_mut(&mut handler.spec).id = id;
        }
    }

    /// Renames the stopped topics of a task whose alert nodes have other numbers in the script that starts.
    pub(crate) fn follow_renumbered(&mut self, task: &str, new: &[(&Name, Vec<Handler>)]) {
        let mut old = self.topics_of(task);
        old.retain(|name| self.topics.get(name).is_some_and(Topic::is_stopped));
        old.sort_by_key(|name| name.len());
        let is_successor = |old: &Name, handlers: &[Handler]| {
            let mut old = own_handlers(self.topics.get(old));
            old.any(|old| handlers.iter().any(|new| is_same_receiver(&old.spec, &new.spec)))
        };
        let in_order = old.iter().zip(new);
        let mut pairs: Vec<(Name, Name)> = Vec::new();
        if old.len() == new.len() && in_order.clone().all(|(old, (_, handlers))| is_successor(old, handlers))
        {
            pairs.extend(in_order.map(|(old, (new, _))| (old.clone(), Name::clone(new))));
        } else {
            let mut left: Vec<&Name> =
                old.iter().filter(|old| new.iter().all(|(new, _)| new != old)).collect();
            for (name, handlers) in new.iter().filter(|(name, _)| !old.contains(name)) {
                let found = left.iter().position(|old| is_successor(old, handlers));
                pairs.extend(found.map(|at| (left.remove(at).clone(), Name::clone(name))));
            }
        }
        pairs.retain(|(old, new)| old != new);
        // In two steps, because one topic may get the name of another.
        let parked = |name: &Name| Name::from(format!("renamed {name}"));
        pairs.iter().for_each(|(old, _)| self.rename_topic(old, &parked(old)));
        pairs.iter().for_each(|(old, new)| self.rename_topic(&parked(old), new));
    }

    /// Gives a topic of a script another name, with its alerts and pending deliveries.
    pub(crate) fn rename_topic(&mut self, name: &Name, new: &Name) {
        // An earlier task may have left a topic with the new name.
        self.remove_topic(new);
        self.move_deliveries(name, new);
        self.mark_topic(name);
        let Some(mut topic) = self.topics.remove(name) else { return };
        // Handlers that users defined stay with the name of the topic.
        self.put_defined(name, topic.take_defined());
        let there = self.topics.get_mut(new).map(Topic::take_defined).unwrap_or_default();
        there.into_iter().for_each(|handler| topic.define(handler));
        self.topics.insert(new.clone(), topic);
        for id in self.unsettled().of_topic(name) {
            self.copy_unsettled(name, new, &id);
            self.topics.unsettled.remove(name, &id);
        }
        for id in self.resets_of(name) {
            self.take_reset(name, &id).inspect(|reset| self.put_reset(new, &id, *reset));
        }
        self.move_suppressed(name, new);
        self.move_former_handlers(name, new);
        self.mark_topic(new);
    }

    /// Gives an alert the tags, the acknowledgement and the notification state that it has in another topic.
    pub(crate) fn copy_marks(&mut self, from: &Name, to: &Name, id: &Name) {
        let Some(source) = self.topics.get(from) else { return };
        let (tags, ack, sent) =
            (source.tags(id).cloned(), source.ack(id).cloned(), source.log.of(id).to_vec());
        let topic = self.topics.entry(to);
        if tags.is_some_and(|tags| topic.set_tags(id, &tags)) {
            self.dirty.insert(Key::EventTags(to.clone(), id.clone()));
        }
        if let Some(ack) = ack {
            topic.acknowledge(id, ack);
            self.dirty.insert(Key::Ack(to.clone(), id.clone()));
        }
        topic.log.set(id.clone(), sent);
        self.dirty.insert(Key::Sent(to.clone(), id.clone()));
        self.copy_unsettled(from, to, id);
        self.take_reset(from, id).inspect(|reset| self.put_reset(to, id, *reset));
        self.copy_suppressed(from, to, id);
    }

    fn copy_unsettled(&mut self, from: &Name, to: &Name, id: &Name) {
        if let Some(mut unsettled) = self.unsettled().get(from, id).cloned() {
            // What it waits for may depend on the name of the topic.
            unsettled.wakes.insert(Wake::NOW);
            self.topics.unsettled.put(to, id, unsettled);
        }
    }

    /// The present name of a topic that had `name` after the command at `index`.
    pub(crate) fn present_name(&self, name: &Name, index: u64) -> Name {
        let since = self.renamed.iter().filter(|(renamed, ..)| *renamed > index);
        since.fold(name, |name, (_, from, to)| if from == name { to } else { name }).clone()
    }

    /// Moves the pending deliveries of a script's handlers, so that they stay ahead of those in the new topic, and
    /// remembers the new name for members that are isolated.
    pub(crate) fn move_deliveries(&mut self, from: &Name, to: &Name) {
        if !self.has_reconciler() {
            return;
        }
        self.renamed.drain(..self.renamed.len().saturating_sub(RENAMED_MAX - 1));
        self.renamed.push((self.applied, from.clone(), to.clone()));
        self.dirty.insert(Key::Renamed);
        let handlers = own_handlers(self.topics.get(from));
        for handler in handlers.map(|handler| handler.spec.id.clone()).collect::<Vec<_>>() {
            let moved = self.outbox.move_lane((from, &handler), to, &mut self.dirty);
            self.withdrawn.extend(moved.into_iter().map(|id| (from.clone(), handler.clone(), id)));
        }
    }

    /// True for the closed topic of a script with alerts that still fire. When somebody resolves them, the script's
    /// receivers are notified, even if its task is deleted.
    pub(crate) fn awaits_resolution(&self, name: &Name) -> bool {
        match self.has_reconciler() {
            true => {
                self.topics.get(name).is_some_and(|topic| topic.is_stopped() && topic.level() != Level::Ok)
            }
            false => self.former_handlers.contains_key(name),
        }
    }

    /// Renames the topics that a deleted task has left, for a new task with its id.
    pub(crate) fn free_topics(&mut self, id: &str) {
        if !self.has_reconciler() {
            return self.free_topics_v2(id);
        }
        for topic in self.topics_of(id) {
            if self.awaits_resolution(&topic) {
                let mut names = (1..).map(|count| Name::from(DELETED.repeat(count) + &topic));
                let free =
                    names.find(|name| self.topics.get(name).is_none()).expect("there is no end of names");
                self.rename_topic(&topic, &free);
            }
        }
    }

    /// Removes the topics that deleted tasks have left, once their alerts fire in no named topic.
    pub(crate) fn remove_left_topics(&mut self) {
        let stopped = self.topics.iter().filter(|(_, topic)| self.has_reconciler() && topic.is_stopped());
        let stopped = stopped.map(|(name, _)| name).chain(self.former_handlers.keys());
        let is_left = |topic: &&Name| Task::of_topic(topic).is_none_or(|task| !self.tasks.contains_key(task));
        let left: Vec<Name> = stopped.filter(is_left).cloned().collect();
        if left.is_empty() {
            return;
        }
        let alerts =
            |topic| Topic::events(topic, Level::Info).map(|state| (state.id.as_str(), state.begun()));
        let named = self.topics().filter(|(name, _)| Task::of_topic(name).is_none());
        let firing: BTreeSet<(&str, Time)> = named.flat_map(|(_, topic)| alerts(topic)).collect();
        let fires =
            |name: &Name| self.topics.get(name).into_iter().flat_map(alerts).any(|one| firing.contains(&one));
        let over: Vec<Name> = left.into_iter().filter(|name| !fires(name)).collect();
        over.iter().for_each(|topic| self.remove_topic(topic));
    }
}
