//! The effects of starting, stopping, renaming and deleting a task on its topics and alerts.

use crate::hold::RELOAD_GRACE;
use crate::record::Source;
use crate::scripts::{DELETED, TaskState, task_of_topic, topic_prefix};
use crate::{AlertKey, Error, Facts, Hold, Topic};
use alert_types::{Handler, HandlerSpec, check_topic_name};
use model::Name;
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Clone, Debug)]
pub enum TaskChange {
    Created(Name),
    Started {
        task: Name,
        /// The task's nodes begin without state.
        is_from_scratch: bool,
        /// The old and new names of the topics of a task that was running.
        renumbered: Option<Vec<(Name, Name)>>,
        topics: Vec<(Name, Vec<Handler>)>,
    },
    Stopped(Name),
    /// The last events of a stopped task are in these topics.
    Ended(Name, Vec<Name>),
    Renamed {
        from: Name,
        to: Name,
    },
    Deleted(Name),
}

impl Facts {
    pub fn follow_task(&mut self, change: TaskChange) {
        let held_until = self.clock.saturating_add(RELOAD_GRACE);
        match change {
            TaskChange::Created(task) => {
                self.free_topics(&task);
                self.set_task_state(&task, TaskState::Stopped);
            }
            TaskChange::Started { task, is_from_scratch, renumbered, topics } => {
                self.set_task_state(&task, TaskState::Running);
                self.renumber(&renumbered.unwrap_or_else(|| self.successors(&task, &topics)));
                for (topic, handlers) in topics {
                    self.open_topic(&topic, handlers);
                    // Nodes that begin without state take their levels from the topics.
                    if is_from_scratch {
                        self.resets.clear_task(&topic, &task);
                    }
                }

                if is_from_scratch {
                    self.holds.release_inhibitors(&task, held_until, |_| true);
                }
            }
            TaskChange::Stopped(task) => {
                self.holds.release_inhibitors(&task, held_until, |_| true);
                self.set_task_state(&task, TaskState::Stopped);
            }
            TaskChange::Ended(task, topics) => {
                // The task's last events may have inhibited other alerts again.
                self.holds.release_inhibitors(&task, held_until, |_| true);
                for topic in topics.iter() {
                    self.close_topic(topic);
                }
            }
            TaskChange::Renamed { from, to } => self.rename_task(&from, &to),
            TaskChange::Deleted(task) => {
                self.set_task_state(&task, TaskState::Deleted);
                for topic in self.topics_of(&task) {
                    self.close_topic(&topic);
                    if !self.owes_recoveries(&topic) {
                        self.remove_topic(&topic);
                    }
                }
                self.remove_left_topics();
            }
        }
    }

    fn set_task_state(&mut self, task: &Name, state: TaskState) {
        if state != TaskState::Running && !self.scripts.is_stopped(task) && self.topics.has_firing(task) {
            self.sightings.stops.push((task.clone(), self.clock));
        }

        self.groups.touch_sources(task);
        self.scripts.tasks.insert(task.clone(), state);
        self.holds.changed.insert(Hold::Stopped(task.clone()));
    }

    /// The anonymous topics of a task, closed ones included.
    pub fn topics_of(&self, task: &str) -> Vec<Name> {
        self.topics.names_with_prefix(&topic_prefix(task))
    }

    /// Checks the handlers that a script wants to put on its topic.
    pub fn checked_handlers(&self, topic: &str, specs: &[HandlerSpec]) -> Result<Vec<Handler>, Error> {
        check_topic_name(topic)?;
        let defined = self.topics.handlers(topic).iter().filter(|handler| handler.defined);
        let mut ids: BTreeSet<&Name> = defined.map(|handler| &handler.spec.id).collect();
        let mut handlers = Vec::with_capacity(specs.len());
        for spec in specs {
            spec.check()?;
            if !ids.insert(&spec.id) {
                return Err(Error::HandlerExists(spec.id.to_string()));
            }
            handlers.push(Handler::new(spec.clone())?);
        }
        Ok(handlers)
    }

    /// Replaces the script's handlers of a topic and opens it.
    pub fn open_topic(&mut self, topic: &Name, mut handlers: Vec<Handler>) {
        self.keep_handler_ids(topic, &mut handlers);
        let added: Vec<Handler> =
            handlers.iter().filter(|new| self.handler(topic, &new.spec.id).is_none()).cloned().collect();
        handlers.extend(self.topics.handlers(topic).iter().filter(|handler| handler.defined).cloned());
        self.set_handlers(topic, handlers);
        self.topics.set_open(topic, true);
        for handler in added.iter() {
            self.subscribe(topic, handler);
        }
    }

    fn rename_task(&mut self, from: &Name, to: &Name) {
        self.free_topics(to);
        for topic in self.topics_of(from) {
            self.rename_topic(&topic, &topic.replacen(&topic_prefix(from), &topic_prefix(to), 1).into());
        }

        let own = self.topics.firing().filter(|(.., alert)| alert.source.task == *from);
        for (topic, id) in own.map(|(topic, id, _)| (topic.clone(), id.clone())).collect::<Vec<_>>() {
            self.edit_alerts(&topic, &id, |alerts| {
                alerts.retain(|alert| alert.source.task != *to);
                for alert in alerts.iter_mut().filter(|alert| alert.source.task == *from) {
                    alert.source = Arc::new(Source { task: to.clone(), ..Source::clone(&alert.source) });
                    // An open incident keeps its labels.
                    if let Some(tags) =
                        alert.phase.routed.as_mut().filter(|tags| tags.get("alertname").is_none())
                    {
                        *tags = tags.with("alertname", from);
                    }
                }
            });
        }

        self.rename_listed(from, to);
        self.history.rename_task(from, to);
        self.tallies.end_rule(from, Some(to));

        self.resets.rename_task(from, to);
        self.set_task_state(from, TaskState::Deleted);
        self.set_task_state(to, TaskState::Stopped);
    }

    /// Lets the routed groups find the firing alerts of a renamed task. One that they cannot find would count as resolved.
    fn rename_listed(&mut self, from: &Name, to: &Name) {
        let is_renamed =
            |key: &AlertKey| key.task == *from && self.topics.alert(&key.topic, &key.id, to).is_some();
        let entries = self.log.entries().iter();
        let affected =
            entries.filter(|(_, entry)| entry.listed().iter().any(|(_, listed)| is_renamed(&listed.key)));

        for key in affected.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            self.log.edit(&key, |entry| {
                let alerts = entry.listing.iter_mut().flat_map(|listing| &mut listing.alerts);
                for (_, listed) in alerts.filter(|(_, listed)| is_renamed(&listed.key)) {
                    listed.key.task = to.clone();
                }
            });
        }
    }

    /// Gives the topics of alert nodes the names that they have in a task's new script.
    fn renumber(&mut self, pairs: &[(Name, Name)]) {
        let pairs = || pairs.iter().filter(|(old, new)| old != new);
        // In two steps, because one topic may get the name of another.
        let parked = |name: &Name| Name::from(format!("renamed {name}"));
        for (old, _) in pairs() {
            self.rename_topic(old, &parked(old));
        }

        for (old, new) in pairs() {
            if self.topics.get(new).is_some_and(|topic| topic.script_handlers().next().is_some()) {
                // The topic's node is gone.
                self.close_topic(new);
                self.set_aside(new);
            }
            self.rename_topic(&parked(old), new);
        }

        if pairs().next().is_some() {
            self.remove_left_topics();
        }
    }

    /// Moves the alerts of a script's topic, and its handlers with their logs and queues. The handlers that users defined stay
    /// with the name.
    fn rename_topic(&mut self, from: &Name, to: &Name) {
        self.remove_topic(to);
        self.scripts.renames.push(self.revision, from, to);
        self.history.rename_topic(from, to);
        for handler in self.outbox.waiting_handlers(from) {
            if !self.handler(from, &handler).is_some_and(|handler| handler.defined) {
                self.outbox.move_lane((from, &handler), to);
            }
        }

        let Some(topic) = self.topics.get(from).cloned() else { return };
        for handler in topic.script_handlers() {
            if let Some(id) = self.log.id(from, &handler.spec.id)
                && let Some(receiver) = self.log.take_receiver(id)
            {
                self.log.put_receiver(id, receiver.renamed(to.clone(), handler.spec.id.clone()));
            }
        }

        self.set_handlers(to, topic.script_handlers().chain(self.topics.handlers(to)).cloned().collect());
        self.topics.set_open(to, topic.is_open());
        self.topics.set_collected(to, topic.collected());
        for id in topic.ids() {
            self.set_alerts(to, id, topic.with_id(id).to_vec());
            if let Some(unconfirmed) = self.rejoins.get(from, id).copied() {
                *self.rejoins.mark(to, id) = unconfirmed;
            }
        }

        self.resets.rename_topic(from, to);
        self.remove_topic(from);
    }

    /// Whether the receivers of a stopped script have incidents that are open, or not known to be closed.
    fn owes_recoveries(&self, name: &Name) -> bool {
        let Some(topic) = self.topics.get(name).filter(|topic| topic.is_stopped()) else { return false };
        let is_behind = |id| self.log.of_receiver(id).any(|(_, entry)| entry.is_behind());
        topic.firing().next().is_some()
            || self.log.ids_of(name).into_iter().any(is_behind)
            || !self.outbox.waiting_handlers(name).is_empty()
    }

    /// Renames the topics that a deleted task has left, for a new task with its ID.
    fn free_topics(&mut self, task: &str) {
        for topic in self.topics_of(task) {
            if self.owes_recoveries(&topic) {
                self.set_aside(&topic);
            } else if self.topics.get(&topic).is_some_and(Topic::is_stopped) {
                self.remove_topic(&topic);
            }
        }
    }

    fn set_aside(&mut self, topic: &Name) {
        let mut names = (1..).map(|count| Name::from(DELETED.repeat(count) + topic));
        // Queued events outlast their topic.
        let is_free =
            |name: &Name| self.topics.get(name).is_none() && self.outbox.waiting_handlers(name).is_empty();
        let free = names.find(is_free).expect("there is no end of names");
        self.rename_topic(topic, &free);
    }

    /// Removes what deleted tasks and alert nodes have left, once no receiver needs it.
    pub(super) fn remove_left_topics(&mut self) {
        let is_gone = |state: &TaskState| matches!(state, TaskState::Deleted | TaskState::Abandoned);
        let is_left = |name: &str| {
            task_of_topic(name).is_none_or(|task| self.scripts.tasks.get(task).is_some_and(is_gone))
        };
        let left = self
            .topics
            .iter()
            .filter(|(name, topic)| topic.is_stopped() && is_left(name) && !self.owes_recoveries(name));

        for name in left.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            self.remove_topic(&name);
        }

        let topics = &self.topics;
        let is_used =
            |task: &str| topics.has_firing(task) || !topics.names_with_prefix(&topic_prefix(task)).is_empty();
        let unused = self.scripts.tasks.iter().filter(|(task, state)| is_gone(state) && !is_used(task));
        for task in unused.map(|(task, _)| task.clone()).collect::<Vec<_>>() {
            self.scripts.tasks.remove(&task);
            self.tallies.end_rule(&task, None);
        }
    }
}
