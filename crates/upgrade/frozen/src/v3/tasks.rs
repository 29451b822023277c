//! What starting, stopping, renaming and deleting a task does to its topics and inhibitors.

use super::*;
use alerting::TaskChange;

impl Machine<'_> {
    /// Has the catalog execute a command, and then applies its effect on alerts.
    pub fn change_definitions(&mut self, command: &Command) -> Result<Outcome, Rejection> {
        let (outcome, changes) = self.catalog.define(command)?;
        self.topics.rejoining.clone_from(&self.catalog.alerting().rejoins.members);
        changes.into_iter().for_each(|change| self.follow_task(change));
        if matches!(command, Command::Recover { .. }) {
            self.end_isolation();
        }
        Ok(outcome)
    }

    fn follow_task(&mut self, change: TaskChange) {
        match change {
            TaskChange::Created(task) => self.free_topics(&task),
            TaskChange::Started { task, is_from_scratch, renumbered, topics } => {
                self.release_inhibitors(&task, Time::MIN, |_| is_from_scratch);
                self.renumber(&renumbered.unwrap_or_else(|| self.successors(&task, &topics)));
                for (topic, handlers) in topics {
                    self.open_topic(&topic, handlers);
                    if is_from_scratch {
                        self.resets.clear_topic(&topic);
                    }
                }
            }
            TaskChange::Stopped(task) => self.release_inhibitors(&task, Time::MIN, |_| true),
            TaskChange::Ended(task, topics) => {
                self.release_inhibitors(&task, Time::MIN, |_| true);
                topics.iter().for_each(|topic| drop(self.close_topic(topic)));
            }
            TaskChange::Renamed { from, to } => self.rename_topics(&from, &to),
            TaskChange::Deleted(task) => {
                for topic in self.topics_of(&task) {
                    if !self.awaits_resolution(&topic) {
                        self.remove_topic(&topic);
                    }
                }
                self.remove_left_topics();
            }
        }
    }

    /// The anonymous topics of a task, closed ones included.
    pub fn topics_of(&self, task: &str) -> Vec<Name> {
        self.topics.names_with_prefix(&Task::topic_prefix(task)).cloned().collect()
    }

    /// Moves the topics of a task to its new id, with the levels of their events.
    fn rename_topics(&mut self, before: &str, after: &str) {
        self.free_topics(after);
        for name in self.topics_of(before) {
            let node = &name[Task::topic_prefix(before).len()..];
            self.rename_topic(&name, &Task::anonymous_topic(after, node).into());
        }
    }
}
