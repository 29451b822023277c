//! Reloads a running task with its current definition. Unchanged nodes keep their state.

use super::change::TaskChange;
use super::end::RETRY_DELAY;
use super::previous_run::PreviousRun;
use crate::engine::Engine;
use crate::error::TaskError;
use catalog::{Command, Status};
use member::host::SETTLE_TIMEOUT;
use member::wire::SettleStage;
use model::Name;
use pipeline::reload::kept_nodes;
use pipeline::task::{AlertTopics, Task};
use shard::definition::Definition;
use std::sync::Arc;

/// The stateful nodes of a task that was reloaded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReloadSummary {
    /// Nodes that keep their state.
    pub kept: Vec<Name>,
    /// Nodes that start from scratch.
    pub reset: Vec<Name>,
}

impl Engine {
    /// Runs a task with its current definition, even if it is disabled. With `reset` all nodes start from scratch. If the new
    /// definition cannot start, a running task continues with the old one, and its error says so.
    pub async fn reload_task(&self, id: &str, reset: bool) -> Result<ReloadSummary, TaskError> {
        // A member that has just started does not know yet which tasks run, and would reset their state.
        self.ready().await.map_err(TaskError::unavailable)?;
        let guard = self.changing.lock().await;
        self.wait_for_runs().await?;

        let task = self.stored_task(id)?;
        let before = if reset { None } else { self.running(id) };
        let Some(before) = before else {
            drop(guard);
            let status = |status| TaskChange { status: Some(status), ..TaskChange::default() };
            self.update_task(id, status(Status::Disabled)).await?;
            let previous = if reset { PreviousRun::Nothing } else { PreviousRun::Disabled };
            self.update_task_after(id, status(Status::Enabled), previous).await?;
            let now = self.host.router.task(id);
            return Ok(now.map_or_default(|now| ReloadSummary::of(&now, &vec![None; now.names.len()])));
        };

        let now = match self.try_start(&task, PreviousRun::Defined(&before)).await {
            Ok(now) => now,
            Err(error) => {
                let noted = format!("{error}; the task continues with its previous definition");
                self.note_error(&task, noted).await?;
                return Err(error);
            }
        };
        self.leave_topics(&before, &now);
        Ok(ReloadSummary::of(&now, &kept_nodes(&before, &now)))
    }

    /// Restarts the running tasks that have one of these nodes with the current configuration. They keep their definition and
    /// state.
    pub(crate) async fn restart_tasks_with(&self, nodes: &[&str]) {
        let is_affected =
            |task: &&Arc<Task>| task.graph.nodes.iter().any(|node| nodes.contains(&node.kind.name));
        for task in self.host.router.tasks().iter().filter(is_affected) {
            if let Err(error) = self.restart_unchanged(task).await {
                let advice = "the task continues with its previous configuration: reload it";
                tracing::error!(task = &*task.id, %error, advice, "cannot restart a task");
            }
        }
    }

    async fn restart_unchanged(&self, before: &Task) -> Result<(), TaskError> {
        let _guard = self.changing.lock().await;
        let Some(run) = self.catalog().run(&before.id).cloned() else { return Ok(()) };
        let definition = Definition::decode(&run.definition).map_err(TaskError::Start)?;
        let (now, start) = self.prepare_as(definition, PreviousRun::Defined(before)).await?;
        for (node, why) in self.missing_endpoints(&now) {
            tracing::error!(task = &*now.id, node = &*node, why, "a node cannot post any more");
        }

        self.commit_start(&before.id, start).await?;
        self.leave_topics(before, &now);
        Ok(())
    }

    /// Waits until this member knows all tasks that run.
    pub(crate) async fn wait_for_runs(&self) -> Result<(), TaskError> {
        let known = self.catalog().applied();
        let routed = tokio::time::timeout(SETTLE_TIMEOUT, self.host.wait_routed(known)).await.is_ok();
        if !routed {
            let text = "this member is still starting its tasks: try again, or ask another member";
            return Err(TaskError::Unavailable(text.to_owned()));
        }
        Ok(())
    }

    /// The run of a task, unless it has failed.
    pub(crate) fn running(&self, id: &str) -> Option<Arc<Task>> {
        let task = self.host.router.task(id)?;
        (task.failure().is_none() && self.catalog().run(id).is_some()).then_some(task)
    }

    /// Closes the anonymous topics that the task had and has no more, once the last events are in them.
    pub(super) fn leave_topics(&self, before: &Task, now: &Task) {
        let successors = successors(before, now);
        let left = anonymous(before).filter(|topic| !anonymous(now).any(|now| now == *topic));
        let commands: Vec<(Name, Command)> = left
            .map(|topic| match successors.iter().find(|(from, _)| **from == *topic) {
                Some((topic, to)) => {
                    (topic.clone(), Command::MoveTopic { topic: topic.clone(), to: to.clone() })
                }
                None => (topic.into(), Command::CloseTopic { topic: topic.into() }),
            })
            .collect();

        if commands.is_empty() {
            return;
        }

        let index = self.catalog().applied();
        let engine = self.weak.clone();
        let id = now.id.clone();
        tokio::spawn(async move {
            while let Some(engine) = engine.upgrade() {
                if engine.membership.settle(index, SettleStage::Published).await {
                    engine.close_left(&id, commands).await;
                    return;
                }
                drop(engine);
                tokio::time::sleep(RETRY_DELAY).await;
            }
        });
    }

    /// Closes the topics that a task has left, except those that it uses again by now.
    async fn close_left(&self, id: &str, commands: Vec<(Name, Command)>) {
        let _guard = self.changing.lock().await;
        let now = self.host.router.task(id);
        let is_left = |topic: &str| !now.iter().flat_map(|now| anonymous(now)).any(|now| now == topic);
        for (_, command) in commands.into_iter().filter(|(topic, _)| is_left(topic)) {
            if let Err(error) = self.propose(command).await {
                // The topic is closed when the task stops.
                tracing::warn!(%error, "cannot close the topic of an alert that is gone");
            }
        }
    }
}

fn anonymous(task: &Task) -> impl Iterator<Item = &str> {
    task.alerts.iter().filter_map(|alert| alert.anonymous.as_deref())
}

/// The anonymous topics that have another name in the new definition, because nodes were added or removed above their
/// alerts, with the new names. A changed alert is recognised by its receivers, then by its name, then by its order.
pub(super) fn successors(before: &Task, now: &Task) -> Vec<(Name, Name)> {
    let kept = kept_nodes(before, now);
    let node = |task: &Task, alert: &AlertTopics| task.names.iter().position(|name| **name == *alert.node);
    let mut old: Vec<&AlertTopics> = before.alerts.iter().collect();
    let mut new: Vec<&AlertTopics> = now.alerts.iter().collect();
    let mut pairs = Vec::new();
    let same = |old: &AlertTopics, new: &AlertTopics| {
        node(now, new).and_then(|node| kept[node]).is_some_and(|from| Some(from) == node(before, old))
    };

    // With unchanged names, other receivers mean that they were edited, not that nodes have moved.
    let has_moved = old.iter().map(|old| &old.node).ne(new.iter().map(|new| &new.node));
    let routed = |old: &AlertTopics, new: &AlertTopics| {
        has_moved && (&old.handlers, &old.named) == (&new.handlers, &new.named)
    };
    let named = |old: &AlertTopics, new: &AlertTopics| old.node == new.node;

    let any = |_: &AlertTopics, _: &AlertTopics| true;
    for is_successor in [&same as &dyn Fn(&AlertTopics, &AlertTopics) -> bool, &routed, &named, &any] {
        new.retain(|new| {
            let Some(at) = old.iter().position(|old| is_successor(old, new)) else { return true };
            pairs.push((old.remove(at), *new));
            false
        });
    }

    let topics =
        pairs.into_iter().filter_map(|(old, new)| Some((old.anonymous.clone()?, new.anonymous.clone()?)));
    let moved = topics.filter(|(from, to)| from != to);
    moved.map(|(from, to)| (from.into(), to.into())).collect()
}

impl ReloadSummary {
    pub(super) fn of(task: &Task, kept: &[Option<usize>]) -> ReloadSummary {
        let mut summary = Self::default();
        for ((node, name), predecessor) in task.graph.nodes.iter().zip(&task.names).zip(kept) {
            if !node.definition.is_stateful() {
                continue;
            }

            if predecessor.is_some() {
                summary.kept.push(name.clone());
            } else {
                summary.reset.push(name.clone());
            }
        }
        summary
    }
}
