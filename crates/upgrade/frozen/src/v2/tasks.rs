//! What starting, stopping, renaming and deleting a task does to its topics and inhibitors.

use super::Machine;
use crate::v3::Topic;
use alert_types::HandlerSpec;
use catalog::{Command, Rejection, Status, Task};
use model::{Level, Name, Time};
use std::collections::BTreeSet;

struct Start<'c> {
    task: &'c Name,
    /// Pairs of old and new anonymous topics.
    renumbered: &'c [(Name, Name)],
    topics: &'c [(Name, Vec<HandlerSpec>)],
}

fn starts(command: &Command) -> Vec<Start<'_>> {
    match command {
        Command::StartTask { id, continues, topics, .. } => {
            vec![Start { task: id, renumbered: continues.as_deref().unwrap_or_default(), topics }]
        }
        Command::UpdateTemplate { update, .. } => {
            let starts = update.tasks.iter().filter_map(|task| {
                let start = task.start.as_ref()?;
                let renumbered = start.continues.as_deref().unwrap_or_default();
                Some(Start { task: &task.id, renumbered, topics: &start.topics })
            });
            starts.collect()
        }
        _ => Vec::new(),
    }
}

impl Machine<'_> {
    /// Has the catalog execute a command, and then applies its effect on alerts.
    pub(super) fn change_definitions(&mut self, command: &Command) -> Result<(), Rejection> {
        let starts = starts(command);
        for (topic, handlers) in starts.iter().flat_map(|start| start.topics) {
            self.check_script_handlers(topic, handlers)?;
        }
        self.base.catalog.define(command)?;
        starts.iter().for_each(|start| self.start_task(start));
        match command {
            Command::CreateTask { task, .. } => self.set_topics_aside(&task.id),
            Command::UpdateTask { id, patch, .. } => self.update_task(id, patch.id.as_ref().unwrap_or(id)),
            Command::StopTask { id } | Command::RetireTask { id } => self.release_inhibitors(id),
            Command::EndTask { id, topics } if self.base.catalog.run(id).is_none() => {
                self.end_task(id, topics)
            }
            Command::DeleteTask { id } => self.end_task(id, &[]),
            _ => {}
        }
        Ok(())
    }

    fn start_task(&mut self, start: &Start<'_>) {
        let is_from_scratch = self.base.catalog.run(start.task).is_some_and(|run| run.since == run.revision);
        if is_from_scratch {
            self.release_inhibitors(start.task);
        }
        start.topics.iter().for_each(|(topic, handlers)| self.open_topic(topic, handlers));
        start.renumbered.iter().for_each(|(from, to)| self.copy_alerts(from, to));
    }

    fn update_task(&mut self, before: &Name, after: &Name) {
        if before != after {
            self.release_inhibitors(before);
            self.set_topics_aside(after);
            for name in self.topics_of(before) {
                let node = &name[Task::topic_prefix(before).len()..];
                self.rename_topic(&name, &Task::anonymous_topic(after, node).into());
            }
        }
        if self.base.catalog.task(after).is_some_and(|task| task.status == Status::Disabled) {
            self.release_inhibitors(after);
        }
    }

    fn end_task(&mut self, id: &Name, topics: &[Name]) {
        self.release_inhibitors(id);
        topics.iter().for_each(|topic| self.close_topic(topic));
        if self.base.catalog.task(id).is_some() {
            return;
        }
        for topic in self.topics_of(id) {
            if !self.former_handlers.contains_key(&topic) {
                self.remove_topic(&topic);
            }
        }
        self.remove_orphaned_topics();
    }

    fn release_inhibitors(&mut self, task: &Name) {
        for source in self.topics.inhibitors.of_task(task).cloned().collect::<Vec<_>>() {
            self.topics.inhibitors.set(source, Vec::new());
        }
    }

    fn topics_of(&self, task: &str) -> Vec<Name> {
        self.topics.names_with_prefix(&Task::topic_prefix(task)).cloned().collect()
    }

    /// Renames the topics that a deleted task has left, for a new task with its ID.
    fn set_topics_aside(&mut self, task: &str) {
        for topic in self.topics_of(task) {
            if let Some(handlers) = self.former_handlers.remove(&topic) {
                let aside = Name::from(format!("deleted {topic}"));
                self.former_handlers.insert(aside.clone(), handlers);
                self.move_topic(&topic, &aside);
                self.close_topic(&aside);
            }
        }
    }

    /// Removes the topics of deleted tasks, once their alerts fire in no named topic.
    pub(super) fn remove_orphaned_topics(&mut self) {
        let is_orphaned =
            |name: &Name| Task::of_topic(name).is_none_or(|task| self.base.catalog.task(task).is_none());
        let alerts =
            |topic| Topic::events(topic, Level::Info).map(|state| (state.id.as_str(), state.begun()));
        let named =
            self.topics.iter().filter(|(name, topic)| topic.is_open() && Task::of_topic(name).is_none());
        let firing: BTreeSet<(&str, Time)> = named.flat_map(|(_, topic)| alerts(topic)).collect();
        let fires = |name: &Name| {
            self.topics.get(name).into_iter().flat_map(alerts).any(|alert| firing.contains(&alert))
        };
        let unneeded = self.former_handlers.keys().filter(|name| is_orphaned(name) && !fires(name));
        for topic in unneeded.cloned().collect::<Vec<_>>() {
            self.remove_topic(&topic);
        }
    }
}
