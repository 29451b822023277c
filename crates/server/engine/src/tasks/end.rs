//! Ends a stopped task. Its queued points are still processed, their events must find its topics and handlers, and its next
//! run must find the resulting levels. During an alert storm that takes a while, so it happens in the background: disabling
//! returns immediately, and only a restart of the same task waits.

use crate::engine::Engine;
use alerting::Topic;
use catalog::{Catalog, Command, Status, Task};
use member::wire::SettleStage;
use model::Name;
use std::collections::BTreeMap;
use std::sync::Weak;
use std::time::Duration;

/// Delay before closing topics is retried.
pub(super) const RETRY_DELAY: Duration = Duration::from_secs(1);

impl Engine {
    /// Waits until the task's previous run has published all its events, whichever member stopped it.
    pub(super) async fn last_run_ended(&self, id: &str) {
        while self.end_last_run(id) && !self.host.is_stopping() {
            self.ending.ended(id).await;
        }
    }

    /// Starts ending a task's last run, even if another member, which may be down, stopped it. Returns false if it has
    /// already ended.
    pub(super) fn end_last_run(&self, id: &str) -> bool {
        let stopped = self.catalog().ending().get(id).copied();
        if let Some(index) = stopped
            && !self.ending.contains(id)
        {
            let topics = open_topics(&self.catalog(), id);
            self.end_task(&id.into(), topics, index);
        }
        self.ending.contains(id)
    }

    /// Closes the anonymous topics of a task in the background, once all its events are published. `index` is that of the
    /// stop in the catalog's log.
    pub(super) fn end_task(&self, id: &Name, topics: Vec<Name>, index: u64) {
        self.ending.add(id);
        let id = id.clone();
        let published = self.host.published();
        let engine = self.weak.clone();

        tokio::spawn(async move {
            published.await;
            close(&engine, &id, &topics, index).await;
            if let Some(engine) = engine.upgrade() {
                engine.ending.remove(&id);
            }
        });
    }

    /// Ends the tasks that were stopping when a process died, and whose topics are still open or whose alerts still inhibit
    /// others.
    pub(super) fn end_left_over(&self) {
        let mut left: BTreeMap<Name, Vec<Name>> = BTreeMap::new();
        let catalog = self.catalog();
        let of_topics = catalog.topics().filter_map(|(topic, _)| Some((Task::of_topic(topic)?, Some(topic))));
        let inhibiting = catalog.inhibitors().iter().map(|(source, _)| (&*source.task, None));

        let ending = catalog.ending().keys().map(|id| (&**id, None));
        for (id, topic) in of_topics.chain(inhibiting).chain(ending) {
            let enabled = catalog.task(id).is_some_and(|task| task.status == Status::Enabled);
            // One that is enabled and does not run yet is about to.
            if !enabled && catalog.run(id).is_none() {
                left.entry(id.into()).or_default().extend(topic.cloned());
            }
        }

        drop(catalog);
        for (id, topics) in left {
            let index = self.catalog().ending().get(&id).copied().unwrap_or_default();
            self.end_task(&id, topics, index);
        }
    }
}

/// The anonymous topics of a task that are open.
pub(super) fn open_topics(catalog: &Catalog, task: &str) -> Vec<Name> {
    let is_open =
        |name: &Name| Task::of_topic(name) == Some(task) && catalog.topic(name).is_some_and(Topic::is_open);
    catalog.alerting().topics_of(task).into_iter().filter(is_open).collect()
}

async fn close(engine: &Weak<Engine>, id: &Name, topics: &[Name], index: u64) {
    while let Some(engine) = engine.upgrade() {
        if !engine.membership.settle(index, SettleStage::Published).await {
            drop(engine);
            tokio::time::sleep(RETRY_DELAY).await;
            continue;
        }

        if engine.catalog().ending().get(id).is_some_and(|now| *now != index) {
            // Another member has ended that run, and the next one has stopped since.
            return;
        }

        let command = Command::EndTask { id: id.clone(), topics: topics.to_vec() };
        let Err(error) = engine.propose(command).await else { return };
        if engine.host.is_stopping() {
            // The next start does it.
            return;
        }

        tracing::warn!(task = &**id, %error, "cannot close the topics of a task that has stopped; retrying");
        drop(engine);
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{NewTask, Options};
    use store::DataDir;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_task_that_another_member_stopped_is_ended_before_it_starts_again() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = DataDir::open(dir.path()).unwrap();
        let engine =
            tokio::task::block_in_place(|| Engine::open(Options::new(dir.path()), data_dir)).unwrap();
        let script = "dbrp \"db\".\"rp\"\nstream|from()|log()".to_owned();
        let task = NewTask { id: "t".into(), script, status: Status::Enabled, ..NewTask::default() };
        engine.create_task(task).await.unwrap();

        // The commands that the other member would have proposed.
        let topics = vec![("main:t:alert2".into(), Vec::new())];
        let start = Command::StartTask { id: "t".into(), continues: None, definition: Vec::new(), topics };
        engine.propose(start).await.unwrap();
        engine.propose(Command::StopTask { id: "t".into() }).await.unwrap();
        assert!(!engine.ending.contains("t") && engine.catalog().ending().contains_key("t"));

        engine.last_run_ended("t").await;
        assert!(engine.catalog().ending().is_empty());
        assert_eq!(engine.catalog().topics().count(), 0);
        engine.stop(Duration::from_secs(20)).await;
    }
}
