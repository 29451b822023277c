//! Changes that operators make during faults. None of them may alter the expected rows and events, and any may fail.

use super::coverage::Fault;
use super::member::name;
use super::story::{ORDER_TIMEOUT, Story};
use alert_types::{HandlerSpec, SilenceSpec};
use engine::{Engine, TaskChange, TaskError};
use futures::future::join_all;
use std::time::Duration;
use test_engine::receivers::{TOPIC, alert_script, silence};

/// The id of the task, the handler and the silence that come and go.
pub const SPARE: &str = "spare";

#[derive(Debug)]
enum Operation {
    ToggleTask,
    /// Reloads a running task with an edited script, which must keep its state.
    EditTask(&'static str),
    ToggleHandler(HandlerSpec),
    /// Silences the topic, whose receivers only need to end up with the last levels.
    ToggleSilence,
}

impl Story {
    /// Frees the series of a member's router, or of the shards that it leads, some time later.
    pub fn free_series(&mut self) {
        let Some(client) = self.client() else { return };
        let of_router = self.chance.one_in(3);
        let delay = Duration::from_millis(self.chance.below(500));
        let whose = if of_router { "router" } else { "shards" };
        self.log.note(format!("{} frees the series of its {whose} in {delay:?}", name(client.id)));

        self.orders.spawn(async move {
            tokio::time::sleep(delay).await;
            let done = client.ask(move |engine| async move {
                if of_router {
                    return engine.host.router.free_series();
                }
                join_all(engine.host.led().into_iter().map(|shard| engine.host.free_series(shard))).await;
            });
            let _ = tokio::time::timeout(ORDER_TIMEOUT, done).await;
        });
    }

    pub fn operate(&mut self) {
        let Some(client) = self.client() else { return };
        let (operation, what) = match self.chance.below(4) {
            0 => (Operation::ToggleTask, "creates or deletes a task"),
            1 => (
                Operation::EditTask(["levels", "windows", "visits"][self.chance.below(3) as usize]),
                "edits a task",
            ),
            2 => (Operation::ToggleHandler(self.receivers.post(SPARE)), "creates or deletes a handler"),
            _ => (Operation::ToggleSilence, "begins or ends a silence"),
        };

        match operation {
            Operation::ToggleTask => Fault::TaskToggle.count(),
            Operation::EditTask(_) => Fault::TaskEdit.count(),
            Operation::ToggleHandler(_) => Fault::HandlerToggle.count(),
            Operation::ToggleSilence => Fault::SilenceToggle.count(),
        }

        self.log.note(format!("{} {what}", name(client.id)));
        self.orders.spawn(async move {
            let done = client.ask(|engine| async move { perform(&engine, operation).await });
            let _ = tokio::time::timeout(ORDER_TIMEOUT, done).await;
        });
    }
}

async fn perform(engine: &Engine, operation: Operation) -> Result<(), TaskError> {
    let (has_task, has_handler, is_silenced) = {
        let catalog = engine.catalog();
        let has_handler = catalog.topic(TOPIC).is_some_and(|topic| topic.handler(SPARE).is_some());
        (
            catalog.task(SPARE).is_some(),
            has_handler,
            catalog.alerting().unsettled(engine::clock::wall()).pop().is_some(),
        )
    };

    match operation {
        Operation::ToggleTask if has_task => engine.delete_task(SPARE).await.map(drop),
        Operation::ToggleTask => {
            engine.create_task(super::points::task(SPARE, &alert_script("cpu", ""))).await.map(drop)
        }
        Operation::EditTask(id) => {
            let script = engine.catalog().task(id).map(|task| format!("// edited\n{}", task.script));
            engine.update_task(id, TaskChange { script, ..TaskChange::default() }).await?;
            engine.reload_task(id, false).await.map(drop)
        }
        Operation::ToggleHandler(_) if has_handler => engine.delete_handler(TOPIC, SPARE).await,
        Operation::ToggleHandler(handler) => engine.define_handler(TOPIC, handler).await,
        Operation::ToggleSilence if is_silenced => engine.end_silence(SPARE, None).await,
        Operation::ToggleSilence => {
            engine
                .put_silence(SilenceSpec { matchers: vec![format!("topic={TOPIC}")], ..silence(SPARE) }, None)
                .await
        }
    }
}
