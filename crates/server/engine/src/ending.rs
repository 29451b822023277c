//! Tasks that have stopped, until their last events are in their topics.

use model::Name;
use std::collections::BTreeSet;
use tokio::sync::watch;

/// The stopped tasks whose last events are not published yet.
#[derive(Default)]
pub struct EndingTasks(watch::Sender<BTreeSet<Name>>);

impl EndingTasks {
    /// Waits until the task's previous run has published all its events.
    pub async fn ended(&self, id: &str) {
        // The sender lives as long as `self`.
        let _ = self.0.subscribe().wait_for(|ending| !ending.contains(id)).await;
    }

    /// Like [`Self::ended`], for all tasks.
    pub async fn all_ended(&self) {
        let _ = self.0.subscribe().wait_for(BTreeSet::is_empty).await;
    }

    pub fn contains(&self, id: &str) -> bool {
        self.0.borrow().contains(id)
    }

    /// Returns false if the task is already listed.
    pub fn add(&self, id: &Name) -> bool {
        self.0.send_if_modified(|ending| ending.insert(id.clone()))
    }

    pub fn remove(&self, id: &Name) {
        self.0.send_if_modified(|ending| ending.remove(id));
    }
}
