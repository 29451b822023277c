//! What alerting knows of tasks, and the names of their anonymous topics.

use alert_types::Table;
use model::Name;
use serde::{Deserialize, Serialize};

/// Precedes the name of a topic that a deleted task or alert node has left. The name of no other topic has a space.
pub const DELETED: &str = "deleted ";

/// Renames of topics that are remembered, besides those of the last command that made any.
const RENAMED_MAX: usize = 200;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TaskState {
    Running,
    Stopped,
    Deleted,
    /// Deleted before cluster version 4. Its alerts are only listed.
    Abandoned,
}

#[derive(Clone, Debug, Default)]
pub struct Scripts {
    /// A task that has run unchanged since before cluster version 4 has no row.
    pub tasks: Table<Name, TaskState>,
    pub renames: Renames,
}

impl Scripts {
    pub fn is_stopped(&self, task: &str) -> bool {
        self.tasks.get(task).is_some_and(|state| *state != TaskState::Running)
    }
}

/// The latest renames of anonymous topics, for the events of earlier runs and of isolated members.
#[derive(Clone, Debug, Default)]
pub struct Renames {
    /// The index of the command, the old name and the new one.
    pub all: Vec<(u64, Name, Name)>,
    pub has_changed: bool,
}

impl Renames {
    pub fn push(&mut self, index: u64, from: &Name, to: &Name) {
        let earlier = self.all.partition_point(|(renamed, ..)| *renamed < index);
        self.all.drain(..earlier.saturating_sub(RENAMED_MAX));
        self.all.push((index, from.clone(), to.clone()));
        self.has_changed = true;
    }

    /// The present name of a topic that had `name` after the command at `index`.
    pub fn present_name(&self, name: &Name, index: u64) -> Name {
        let since = self.all.iter().filter(|(renamed, ..)| *renamed > index);
        since.fold(name, |name, (_, from, to)| if from == name { to } else { name }).clone()
    }
}

pub fn topic_prefix(task: &str) -> String {
    format!("main:{task}:")
}

/// The task that an anonymous topic belongs to.
pub fn task_of_topic(name: &str) -> Option<&str> {
    name.strip_prefix("main:")?.split_once(':').map(|(id, _)| id)
}
