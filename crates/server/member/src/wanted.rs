//! The tasks that should run, and their latest changes.

use model::Name;
use parking_lot::Mutex;
use pipeline::task::Task;
use shard::definition::Run;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use tokio::sync::watch;

/// Changes that are remembered. A supervisor that is further behind compares all tasks.
const RECENT_MAX: usize = 1024;

/// Tasks by id. `None` for one that should not run.
pub type WantedTasks = BTreeMap<Name, Option<(Arc<Run>, Arc<Task>)>>;

#[derive(Default)]
pub struct Runs {
    pub known: Mutex<KnownTasks>,
    /// The runs that fail to build here. Locked during an update.
    pub unbuilt: Mutex<BTreeSet<Name>>,
    /// The catalog's index up to which the router knows the tasks.
    pub routed: watch::Sender<u64>,
}

#[derive(Default)]
pub struct KnownTasks {
    /// The catalog's index.
    pub index: u64,
    pub tasks: BTreeMap<Name, (Arc<Run>, Arc<Task>)>,
    /// The number of changes so far.
    version: u64,
    /// The ids of the latest changes, the oldest first.
    recent: VecDeque<Name>,
}

/// The starts and stops that a shard needs in order to run the wanted tasks.
pub struct Changes {
    /// The catalog index and the version that they lead to.
    pub index: u64,
    pub version: u64,
    pub tasks: WantedTasks,
    /// `tasks` has all tasks that should run.
    pub is_complete: bool,
}

impl KnownTasks {
    /// Replaces or removes a task, and returns its previous run.
    pub fn set(&mut self, id: Name, task: Option<(Arc<Run>, Arc<Task>)>) -> Option<Arc<Run>> {
        if self.recent.len() == RECENT_MAX {
            self.recent.pop_front();
        }

        self.recent.push_back(id.clone());
        self.version += 1;
        let before = match task {
            Some(task) => self.tasks.insert(id, task),
            None => self.tasks.remove(&id),
        };
        before.map(|(run, _)| run)
    }

    /// The changes after `version`. Without one, or if it is too old, all tasks.
    pub fn changes_since(&self, version: Option<u64>) -> Changes {
        let first =
            version.and_then(|version| self.recent.len().checked_sub((self.version - version) as usize));
        let with_task = |id: &Name| (id.clone(), self.tasks.get(id).cloned());
        let tasks = match first {
            Some(first) => self.recent.range(first..).map(with_task).collect(),
            None => self.tasks.keys().map(with_task).collect(),
        };
        Changes { index: self.index, version: self.version, tasks, is_complete: first.is_none() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_supervisor_gets_the_changes_since_its_version_or_all_tasks() {
        let mut known = KnownTasks::default();
        let last = RECENT_MAX as u64 + 1;
        for number in 1..=last {
            known.set(format!("t{number}").into(), None);
        }

        let since = |version| {
            let changes = known.changes_since(version);
            (changes.is_complete, changes.tasks.len())
        };
        assert_eq!(since(Some(last)), (false, 0));
        assert!(known.changes_since(Some(last - 1)).tasks.contains_key(&*format!("t{last}")));
        assert_eq!(since(Some(1)), (false, RECENT_MAX));
        assert_eq!([since(Some(0)), since(None)], [(true, 0); 2]);
    }
}
