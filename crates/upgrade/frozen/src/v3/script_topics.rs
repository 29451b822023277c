//! Keeps the anonymous topics of a script, and the identities of its handlers, across edits, renames and deletions. Both are
//! named by their position in the script, but alert state and pending deliveries belong to the receiver.

use super::*;

/// Precedes the name of a topic that a deleted task or alert node has left. The name of no other topic has a space.
const DELETED: &str = "deleted ";

fn own_handlers(topic: Option<&Topic>) -> impl Iterator<Item = &Handler> + Clone {
    topic.into_iter().flat_map(Topic::handlers).filter(|handler| !handler.defined)
}

fn is_same_receiver(one: &HandlerSpec, other: &HandlerSpec) -> bool {
    (&one.kind, &one.options) == (&other.kind, &other.options)
}

impl Machine<'_> {
    /// Gives the new handlers of `topic` the ids of their predecessors. A handler with the same kind
    /// and options is the same receiver. One of the same kind that is left over on both sides was edited.
    pub(crate) fn keep_handler_ids(&self, topic: &Name, handlers: &mut [Handler]) {
        let mut old: Vec<&HandlerSpec> = own_handlers(self.topics.get(topic)).map(|old| &*old.spec).collect();
        let all = self.topics.get(topic).into_iter().flat_map(Topic::handlers);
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
                let is_free = |id: &Name| !used.contains(id) && !self.outbox.has_pending(topic, id);
                let id = candidates.find(is_free).expect("there is no end of numbers");
                used.insert(id.clone());
                id
            });
            Arc::make_mut(&mut handler.spec).id = id;
        }
    }

    /// Pairs the stopped topics of a task with those of the script that starts, by their receivers.
    pub(crate) fn successors(&self, task: &str, new: &[(Name, Vec<Handler>)]) -> Vec<(Name, Name)> {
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

    /// Gives the topics of alert nodes the names that they have in a task's new script.
    pub(crate) fn renumber(&mut self, pairs: &[(Name, Name)]) {
        let pairs = || pairs.iter().filter(|(old, new)| old != new);
        // In two steps, because one topic may get the name of another.
        let parked = |name: &Name| Name::from(format!("renamed {name}"));
        pairs().for_each(|(old, _)| self.rename_topic(old, &parked(old)));
        for (old, new) in pairs() {
            if own_handlers(self.topics.get(new)).next().is_some() {
                // Its node is gone.
                self.close_topic(new);
                self.set_aside(new);
            }
            self.rename_topic(&parked(old), new);
        }
        if pairs().next().is_some() {
            self.remove_left_topics();
        }
    }

    /// Gives a topic of a script another name, with its alerts, their history and pending deliveries.
    pub(crate) fn rename_topic(&mut self, name: &Name, new: &Name) {
        // An earlier task may have left a topic with the new name.
        self.remove_topic(new);
        self.note_rename(name, new);
        self.mark_topic(name);
        let Some(mut topic) = self.topics.remove(name) else { return };
        // Handlers that users defined stay with the name of the topic.
        self.put_defined(name, topic.take_defined());
        let there = self.topics.get_mut(new).map_or_default(Topic::take_defined);
        there.into_iter().for_each(|handler| topic.define(handler));
        self.topics.insert(new.clone(), topic);
        for id in self.unsettled().of_topic(name) {
            if let Some(mut unsettled) = self.topics.unsettled.remove(name, &id) {
                // What it waits for may depend on the name of the topic.
                unsettled.wakes.insert(Wake::NOW);
                self.topics.unsettled.put(new, &id, unsettled);
            }
        }
        self.resets.rename_topic(name, new);
        self.mark_topic(new);
    }

    /// Remembers a new name for earlier runs and isolated members, and moves the history and the pending deliveries of the
    /// script's handlers, so that these stay ahead of later ones.
    fn note_rename(&mut self, from: &Name, to: &Name) {
        self.renames.push(self.applied, from, to);
        self.history.rename_topic(from, to);
        let mut handlers = self.outbox.waiting_handlers(from);
        handlers.retain(|id| {
            !self.topics.get(from).and_then(|topic| topic.handler(id)).is_some_and(|one| one.defined)
        });
        for handler in handlers {
            self.outbox.move_lane((from, &handler), to);
        }
    }

    /// An event of the run `revision`, with the present name of its anonymous topic. A removed node has lost that topic.
    pub(crate) fn with_present_name(&self, event: &Arc<Event>, revision: u64) -> Arc<Event> {
        let mut event = event.clone();
        if self.catalog.run(&event.task).is_none_or(|run| run.revision != revision)
            && let Some(name) = event.topics.first()
            && let present = self.renames.present_name(name, revision)
            && present != *name
        {
            let present = (!present.starts_with(DELETED)).then_some(present);
            Arc::make_mut(&mut event).topics.splice(..1, present);
        }
        event
    }

    /// True for the closed topic of a script with alerts that still fire. When somebody resolves them, the script's
    /// receivers are notified, even if its task is deleted.
    pub(crate) fn awaits_resolution(&self, name: &Name) -> bool {
        self.topics.get(name).is_some_and(|topic| topic.is_stopped() && topic.level() != Level::Ok)
    }

    /// Renames the topics that a deleted task has left, for a new task with its id.
    pub(crate) fn free_topics(&mut self, id: &str) {
        for topic in self.topics_of(id) {
            if self.awaits_resolution(&topic) {
                self.set_aside(&topic);
            }
        }
    }

    fn set_aside(&mut self, topic: &Name) {
        let mut names = (1..).map(|count| Name::from(DELETED.repeat(count) + topic));
        // Deliveries outlast their topic.
        let is_free =
            |name: &Name| self.topics.get(name).is_none() && self.outbox.waiting_handlers(name).is_empty();
        let free = names.find(is_free).expect("there is no end of names");
        self.rename_topic(topic, &free);
    }

    /// Removes the topics that deleted tasks have left, once their alerts fire in no named topic.
    pub(crate) fn remove_left_topics(&mut self) {
        let stopped = self.topics.iter().filter(|(_, topic)| topic.is_stopped()).map(|(name, _)| name);
        let is_left =
            |topic: &&Name| Task::of_topic(topic).is_none_or(|task| self.catalog.task(task).is_none());
        let left: Vec<Name> = stopped.filter(is_left).cloned().collect();
        if left.is_empty() {
            return;
        }
        let alerts =
            |topic| Topic::events(topic, Level::Info).map(|state| (state.id.as_str(), state.begun()));
        let named = self.topics.iter().filter(|(name, topic)| {
            topic.is_open() && !name.starts_with(RECEIVER_PREFIX) && Task::of_topic(name).is_none()
        });
        let firing: BTreeSet<(&str, Time)> = named.flat_map(|(_, topic)| alerts(topic)).collect();
        let fires =
            |name: &Name| self.topics.get(name).into_iter().flat_map(alerts).any(|one| firing.contains(&one));
        let over: Vec<Name> = left.into_iter().filter(|name| !fires(name)).collect();
        over.iter().for_each(|topic| self.remove_topic(topic));
    }
}
