//! The task master: defines, starts, stops and shows tasks. The catalog says what should run; the
//! shards' logs say from which point on it does.

mod before;
mod change;
pub(crate) mod end;
mod functions;
mod loops;
mod reload;
mod sources;
mod templates;
mod view;

pub use change::{NewTask, TaskChange};
pub use reload::Reloaded;
use replay::topics;
pub use view::TaskView;
pub use view::node_figures_of;

use crate::engine::Engine;
use crate::error::TaskError;
use crate::tasks::before::{Before, not_started};
use catalog::{Command, Status, TaskStart};
use cluster::raft::PROPOSAL_BYTES_MAX;
use handler::failed_to_create;
use member::wire::{Applied, Settled};
use pipeline::nodes::autoscale::Autoscale;
use pipeline::task::Task;
use replay::specs;
use shard::definition::Definition;
use std::sync::Arc;
use std::time::Duration;

/// Longest wait for the last events of a task when it is stopped.
const END_WAIT: Duration = Duration::from_millis(300);

/// Longest wait for the catalog before it is checked that the engine is still there.
const READY_WAIT: Duration = Duration::from_secs(5);

impl Engine {
    /// Makes what runs what the tasks say: the last process may have died between the two. Goes on in the background
    /// if this member does not know yet what is agreed on.
    pub async fn reconcile(&self) {
        if self.membership.ready(Duration::ZERO).await.is_ok() {
            return self.reconcile_now().await;
        }
        let engine = self.weak.clone();
        tokio::spawn(async move {
            while let Some(engine) = engine.upgrade() {
                if engine.membership.ready(READY_WAIT).await.is_ok() {
                    return engine.reconcile_now().await;
                }
            }
        });
    }

    async fn reconcile_now(&self) {
        let _one = self.changing.lock().await;
        self.end_left_over();
        let (stops, starts) = {
            let catalog = self.catalog();
            let is_enabled = |id: &str| catalog.task(id).is_some_and(|task| task.status == Status::Enabled);
            let stops = catalog.runs().map(|(id, _)| id.clone()).filter(|id| !is_enabled(id));
            let starts =
                catalog.tasks().filter(|task| is_enabled(&task.id) && catalog.run(&task.id).is_none());
            (stops.collect::<Vec<_>>(), starts.cloned().collect::<Vec<_>>())
        };
        for id in stops {
            if let Err(error) = self.stop_task(&id).await {
                tracing::error!(task = &*id, %error, "cannot stop a task that is not enabled any more");
            }
        }
        for task in starts {
            // Whoever created or enabled it may start it at the same time: it must not lose its state again.
            let started = self.start_from(&task, Before::Same).await;
            // It may have been disabled or deleted meanwhile.
            let is_enabled = self.catalog().task(&task.id).is_some_and(|now| now.status == Status::Enabled);
            if let Err(error) = started
                && is_enabled
            {
                tracing::error!(task = &*task.id, %error, "an enabled task does not start");
            }
        }
        let index = self.catalog().applied();
        self.host.settle(index, Settled::InForce).await;
        self.host.log_unusable_since(&[]);
    }

    /// Makes a change that must be agreed on, and waits until it is in force.
    pub async fn propose(&self, command: Command) -> Result<Applied, TaskError> {
        // A member alone refuses what a cluster could not take.
        let (bytes, limit) = (command.encode().len(), PROPOSAL_BYTES_MAX);
        if bytes > limit {
            return Err(TaskError::TooLarge { bytes, limit });
        }
        Ok(self.membership.change(command).await?)
    }

    /// Starts a task in every shard, with empty state. A failure is noted with the task.
    pub(crate) async fn start_task(&self, task: &catalog::Task) -> Result<(), TaskError> {
        self.start_from(task, Before::Nothing).await
    }

    async fn start_from(&self, task: &catalog::Task, before: Before<'_>) -> Result<(), TaskError> {
        // It goes on from the levels that its last run leaves.
        self.last_run_ended(&task.id).await;
        let started = self.try_start(task, before).await.map(drop);
        let error = started.as_ref().err().map(ToString::to_string).unwrap_or_default();
        self.note_error(task, error).await?;
        started
    }

    /// Notes with a task why it does not start.
    async fn note_error(&self, task: &catalog::Task, error: String) -> Result<(), TaskError> {
        if task.error != error {
            self.propose(Command::SetTaskError { id: task.id.clone(), error }).await?;
        }
        Ok(())
    }

    /// Starts a task as it is now defined. If it runs already, `before` says what keeps its state.
    async fn try_start(&self, task: &catalog::Task, before: Before<'_>) -> Result<Arc<Task>, TaskError> {
        let (built, start) = self.prepare(task, before).await?;
        self.refuse_circles([&built])?;
        self.check_running([&built])?;
        self.refuse_unknown_services(&built)?;
        self.check_room()?;
        let (id, TaskStart { continues, definition, topics }) = (task.id.clone(), start);
        let applied = self.propose(Command::StartTask { id, continues, definition, topics }).await?;
        self.membership.settle(applied.index, Settled::InForce).await;
        self.break_circle(&built).await?;
        match self.newer(task) {
            Some(newer) => Box::pin(self.try_start(&newer, Before::Same)).await,
            None => Ok(built),
        }
    }

    /// A name that no table of the configuration has would only be noticed when points wait for it.
    fn refuse_unknown_services(&self, task: &Task) -> Result<(), TaskError> {
        let effects = &self.host.effects;
        let mut definitions = task.graph.nodes.iter().map(|node| &node.definition);
        let known = definitions.try_for_each(|definition| {
            if let Some(name) = definition.influxdb().filter(|name| !name.is_empty()) {
                effects.influx.load().find(name)?;
            }
            let definition: &dyn std::any::Any = &**definition;
            if let Some(Autoscale { resource, .. }) = definition.downcast_ref() {
                effects.scalers.load().find(resource.platform, &resource.cluster)?;
            }
            Ok(())
        });
        known.map_err(TaskError::Start)
    }

    /// The definition of an enabled task, if another member has changed its template since.
    fn newer(&self, task: &catalog::Task) -> Option<Arc<catalog::Task>> {
        let now = self.catalog().task(&task.id).cloned()?;
        let is_newer = now.template_id.is_some() && now.script != task.script;
        (is_newer && now.status == Status::Enabled).then_some(now)
    }

    async fn definition(&self, task: &catalog::Task) -> Definition {
        let options = &self.host.options;
        let mut functions = self.functions_for(&task.script).await;
        functions.retain(|name, _| task.script.contains(name));
        Definition {
            id: task.id.clone(),
            dbrps: task.dbrps.iter().map(|dbrp| (dbrp.db.clone(), dbrp.rp.clone())).collect(),
            script: task.script.clone(),
            vars: task.vars.clone(),
            deadman: options.deadman.clone(),
            time_zone: options.time_zone.clone(),
            memory_max: options.task_memory().map(|limit| limit.bytes),
            functions,
        }
    }

    /// Builds a task for a recording or a replay, which runs it in one shard of its own. Also returns what it was built of.
    pub async fn build_alone(
        &self,
        task: &catalog::Task,
        task_master: &str,
    ) -> Result<(Arc<Task>, Definition), TaskError> {
        let definition = Definition { memory_max: None, ..self.definition(task).await };
        let tasks = &self.host.recovery.tasks;
        let built = self.compile(|| tasks.build_alone(&definition, task_master)).await;
        Ok((built.map_err(not_started)?, definition))
    }

    /// Builds a task, and checks that it can start.
    async fn prepare(
        &self,
        task: &catalog::Task,
        before: Before<'_>,
    ) -> Result<(Arc<Task>, TaskStart), TaskError> {
        let (built, start) = self.prepare_as(self.definition(task).await, before).await?;
        match self.missing_endpoints(&built).pop() {
            Some((_, why)) => Err(TaskError::Start(why)),
            None => Ok((built, start)),
        }
    }

    async fn prepare_as(
        &self,
        definition: Definition,
        before: Before<'_>,
    ) -> Result<(Arc<Task>, TaskStart), TaskError> {
        let built = self.compile(|| self.host.recovery.tasks.prepare(&definition)).await;
        let built = built.map_err(not_started)?;
        self.check_handlers(&built)?;
        self.check_functions(&built).await?;
        // The leader of each shard reads its own copy; here it is only found out whether there is one.
        self.host.effects.read_sources(&built).await.map_err(TaskError::Start)?;
        let topics = topics(&built).map(|(name, handlers)| (name.into(), handlers)).collect();
        let continues = match before {
            Before::Nothing => None,
            Before::Same => Some(Vec::new()),
            Before::Defined(before) => {
                Some(reload::successors(before, &built, self.catalog().has_reconciler()))
            }
        };
        Ok((built, TaskStart { continues, definition: definition.encode(), topics }))
    }

    /// Stops a task in every shard: it gets no points that are written from now on. What came before it
    /// still runs, and its topics are closed behind the last event: see [`end`].
    pub(crate) async fn stop_task(&self, id: &str) -> Result<(), TaskError> {
        if self.catalog().run(id).is_none() {
            return Ok(());
        }
        self.check_room()?;
        let index = self.propose(Command::StopTask { id: id.into() }).await?.index;
        self.membership.settle(index, Settled::InForce).await;
        let topics = end::open_topics(&self.catalog(), id);
        self.end_task(&id.into(), topics, index);
        // Mostly it has ended by now, and whoever asked finds its topics closed.
        let _ = tokio::time::timeout(END_WAIT, self.ending.ended(id)).await;
        Ok(())
    }

    /// Fails if the logs of the shards have no room for the change. The catalog must not change if the shards
    /// cannot follow.
    fn check_room(&self) -> Result<(), TaskError> {
        let room = self.membership.check_room();
        room.map_err(|error| TaskError::Unavailable(format!("cannot log the task's change: {error}")))
    }

    fn check_handlers(&self, task: &Task) -> Result<(), TaskError> {
        for spec in task.alerts.iter().flat_map(specs) {
            let failed = |error| TaskError::Start(failed_to_create(&spec.kind, error));
            self.deliverer.check(&spec).map_err(failed)?;
        }
        task.alerts
            .iter()
            .filter_map(|alert| alert.named.as_deref())
            .try_for_each(|name| self.check_topic(name))
    }
}
