//! Matches the handlers and anonymous topics of an edited script with their predecessors. Both are named by their position in
//! the script, but logs and queues belong to the receiver.

use crate::log::KnownLevel;
use crate::scripts::{DELETED, task_of_topic};
use crate::{Facts, Topic};
use alert_types::{Handler, HandlerSpec};
use model::Name;
use std::collections::BTreeSet;
use std::sync::Arc;

fn own_handlers(topic: Option<&Topic>) -> impl Iterator<Item = &Handler> + Clone {
    topic.into_iter().flat_map(Topic::script_handlers)
}

pub(super) fn is_same_receiver(old: &HandlerSpec, new: &HandlerSpec) -> bool {
    (&old.kind, &old.options) == (&new.kind, &new.options)
}

impl Facts {
    /// Gives the new handlers of `topic` the ids of their predecessors. A handler with the same kind
    /// and options is the same receiver. One of the same kind that is left over on both sides was edited.
    pub(super) fn keep_handler_ids(&self, topic: &Name, handlers: &mut [Handler]) {
        let mut old: Vec<&HandlerSpec> = own_handlers(self.topics.get(topic)).map(|old| &*old.spec).collect();
        let all = self.topics.get(topic).into_iter().flat_map(Topic::handlers);
        let mut used: BTreeSet<Name> = all.map(|handler| handler.spec.id.clone()).collect();
        let mut ids: Vec<Option<Name>> = vec![None; handlers.len()];
        let is_same_kind = |old: &HandlerSpec, new: &HandlerSpec| old.kind == new.kind;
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
                let is_free = |id: &Name| !used.contains(id) && !self.outbox.has_pending(topic, id);
                let id = candidates.find(is_free).expect("there is no end of numbers");
                used.insert(id.clone());
                id
            });
            Arc::make_mut(&mut handler.spec).id = id;
        }
    }

    /// Discards what a deleted task still had to send of an alert that its successor now reports to the same receiver. The two
    /// queues have no common order, so an old recovery could close the new incident.
    pub(super) fn supersede_deleted(&mut self, topic: &Name, handler: &HandlerSpec, id: &Name) {
        let mut left = self.topics.names_with_prefix(DELETED);
        left.retain(|old| task_of_topic(old.trim_start_matches(DELETED)) == task_of_topic(topic));
        for old in left {
            let same = own_handlers(self.topics.get(&old)).find(|old| is_same_receiver(&old.spec, handler));
            let Some(old) = same.and_then(|same| self.log.key(&old, &same.spec.id, id)) else { continue };
            let queued: Vec<_> = self.queued(&old).collect();
            if queued.is_empty() && !self.log.get(&old).is_behind() {
                continue;
            }

            for delivery in queued.iter() {
                self.outbox.withdraw(delivery.id);
            }

            self.log.remove(&old);
            if let Some(key) = self.log.key(topic, &handler.id, id) {
                self.log.edit(&key, |entry| entry.has = KnownLevel::Unknown(0));
            }
        }
    }

    /// Pairs the stopped topics of a task with those of the script that starts, by their receivers.
    pub(super) fn successors(&self, task: &str, new: &[(Name, Vec<Handler>)]) -> Vec<(Name, Name)> {
        let mut old = self.topics_of(task);
        old.retain(|name| self.topics.get(name).is_some_and(Topic::is_stopped));
        old.sort_by_key(|name| name.len());

        let has_same_count = old.len() == new.len();
        let has_same_names = has_same_count && new.iter().all(|(name, _)| old.contains(name));

        // The best match: all receivers, then some. Among equals the order decides, or the name if nodes came or went.
        let rank = |old: &Name, (name, handlers): &(Name, Vec<Handler>)| {
            let before = own_handlers(self.topics.get(old));
            let is_kept = |old: &&Handler| handlers.iter().any(|new| is_same_receiver(&old.spec, &new.spec));
            let kept = before.clone().filter(is_kept).count();
            (kept > 0).then_some((kept < before.count().max(handlers.len()), has_same_count || old != name))
        };

        let mut candidates = Vec::new();
        for (from, old) in old.iter().enumerate() {
            candidates
                .extend(new.iter().enumerate().filter_map(|(to, new)| Some((rank(old, new)?, from, to))));
        }

        candidates.sort_unstable();
        let mut pairs: Vec<(Name, Name)> = Vec::new();
        for (_, from, to) in candidates {
            if pairs.iter().all(|pair| pair.0 != old[from] && pair.1 != new[to].0) {
                pairs.push((old[from].clone(), new[to].0.clone()));
            }
        }

        // With unchanged names, a partial match means that receivers were edited, not that nodes have moved.
        if has_same_names && pairs.len() < new.len() { Vec::new() } else { pairs }
    }
}
