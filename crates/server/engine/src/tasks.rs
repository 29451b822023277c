//! The task master: defines, starts, stops and shows tasks. The catalog records which tasks should run, and each
//! shard's log records the entry at which they start.

mod change;
pub(crate) mod diagnosis;
mod end;
mod endpoints;
mod functions;
mod loops;
mod placement;
mod previous_run;
mod reload;
mod sources;
mod templates;
mod view;

pub use change::{NewTask, TaskChange};
pub use diagnosis::{Writes, misplaced_sources};
use limits::Failure;
pub use reload::ReloadSummary;
use replay::{specs, topics};
pub use templates::TemplateEdit;
pub use view::TaskView;
pub use view::node_counters_of;

use crate::engine::Engine;
use crate::error::TaskError;
use crate::tasks::previous_run::{PreviousRun, not_started};
use catalog::{Command, Status, TaskStart};
use cluster::raft::PROPOSAL_BYTES_MAX;
use handler::failed_to_create;
use member::wire::{AppliedCommand, SettleStage};
use pipeline::nodes::autoscale::Autoscale;
use pipeline::task::Task;
use shard::definition::Definition;
use std::sync::Arc;
use std::time::Duration;

/// Longest wait for the last events of a task when it is stopped.
const END_TIMEOUT: Duration = Duration::from_millis(300);

/// Interval at which a wait for the catalog checks that the engine still exists.
const READY_TIMEOUT: Duration = Duration::from_secs(5);

impl Engine {
    /// Starts and stops tasks to match their status: the last process may have died between the two changes. Continues in the
    /// background if this member has not caught up yet.
    pub async fn reconcile(&self) {
        if self.membership.ready(Duration::ZERO).await.is_ok() {
            return self.reconcile_now().await;
        }

        let engine = self.weak.clone();
        tokio::spawn(async move {
            while let Some(engine) = engine.upgrade() {
                if engine.membership.ready(READY_TIMEOUT).await.is_ok() {
                    return engine.reconcile_now().await;
                }
            }
        });
    }

    async fn reconcile_now(&self) {
        let _guard = self.changing.lock().await;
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
            // The request that enabled it may start it concurrently; it must not lose its state again.
            let started = self.start_task(&task, PreviousRun::Same).await;
            // The task may have been disabled or deleted meanwhile.
            let is_enabled = self.catalog().task(&task.id).is_some_and(|now| now.status == Status::Enabled);
            if let Err(error) = started
                && is_enabled
            {
                tracing::error!(task = &*task.id, %error, "an enabled task does not start");
            }
        }

        let index = self.catalog().applied();
        self.host.settle(index, SettleStage::InForce).await;
        self.host.log_unusable_since(&[]);
    }

    /// Commits a catalog change and waits until it is applied locally.
    pub async fn propose(&self, command: Command) -> Result<AppliedCommand, TaskError> {
        // A standalone server applies the same limit as a cluster.
        let bytes = command.encode(self.catalog().encoding()).len();
        let limit = PROPOSAL_BYTES_MAX;
        if bytes > limit {
            return Err(TaskError::TooLarge { bytes, limit });
        }
        self.begin_trial().await?;
        Ok(self.membership.change(command).await?)
    }

    /// Commits a change and waits until it has taken effect on all live members. Returns its index.
    pub(crate) async fn enforce(&self, command: Command) -> Result<u64, TaskError> {
        let index = self.propose(command).await?.index;
        self.membership.settle(index, SettleStage::InForce).await;
        Ok(index)
    }

    /// Starts a task in every shard. A failure is recorded in the task.
    async fn start_task(&self, task: &catalog::Task, before: PreviousRun<'_>) -> Result<(), TaskError> {
        // The task continues from the levels of its previous run.
        self.last_run_ended(&task.id).await;
        let started = self.try_start(task, before).await.map(drop);
        let error = started.as_ref().err().map_or_default(ToString::to_string);
        self.note_error(task, error).await?;
        started
    }

    /// Records in the task why it does not start.
    async fn note_error(&self, task: &catalog::Task, error: String) -> Result<(), TaskError> {
        if task.error != error {
            self.propose(Command::SetTaskError { id: task.id.clone(), error }).await?;
        }
        Ok(())
    }

    /// Starts a task as it is now defined. If it runs already, `before` determines which nodes keep their state.
    async fn try_start(&self, task: &catalog::Task, before: PreviousRun<'_>) -> Result<Arc<Task>, TaskError> {
        let (built, start) = self.prepare(task, before).await?;
        self.check_start(&built)?;
        self.check_disk_space()?;
        self.commit_start(&task.id, start).await?;
        self.break_cycle(&built).await?;
        match self.newer(task) {
            Some(newer) => Box::pin(self.try_start(&newer, PreviousRun::Same)).await,
            None => Ok(built),
        }
    }

    async fn commit_start(&self, id: &model::Name, start: TaskStart) -> Result<(), TaskError> {
        let TaskStart { continues, definition, topics } = start;
        self.enforce(Command::StartTask { id: id.clone(), continues, definition, topics }).await.map(drop)
    }

    /// Rejects a task that would close a cycle, exceed the memory limit, or use a service that is not configured.
    fn check_start(&self, task: &Arc<Task>) -> Result<(), TaskError> {
        self.reject_cycles([task])?;
        self.check_running([task])?;
        if let Some(rules) = task.rule_group() {
            self.check_group(&rules.task)?;
        }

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
        known.map_err(|why: Failure| TaskError::Start(why.into()))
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
        let deadman = options.deadman.clone();
        let time_zone = options.time_zone.clone();
        let memory_max = options.task_memory().map(|limit| limit.bytes);
        Definition { deadman, time_zone, memory_max, ..view::definition(task, functions) }
    }

    /// Builds a task for a recording or a replay, which runs it in a single, separate shard. Also returns its definition.
    pub async fn build_for_replay(
        &self,
        task: &catalog::Task,
        task_master: &str,
    ) -> Result<(Arc<Task>, Definition), TaskError> {
        if prometheus_rules::GroupTask::is_script(&task.script) {
            return Err(TaskError::invalid(
                "a rule group cannot be recorded or replayed: test its file with promtool",
            ));
        }

        let definition = Definition { memory_max: None, ..self.definition(task).await };
        let tasks = &self.host.recovery.tasks;
        let built = self.compile(|| tasks.build_unsharded(&definition, task_master)).await;
        Ok((built.map_err(not_started)?, definition))
    }

    /// Builds a task, and checks that it can start.
    async fn prepare(
        &self,
        task: &catalog::Task,
        before: PreviousRun<'_>,
    ) -> Result<(Arc<Task>, TaskStart), TaskError> {
        let (built, start) = self.prepare_as(self.definition(task).await, before).await?;
        match self.missing_endpoints(&built).pop() {
            Some((_, why)) => Err(TaskError::Start(why)),
            None => Ok((built, start)),
        }
    }

    async fn prepare_as(
        &self,
        mut definition: Definition,
        before: PreviousRun<'_>,
    ) -> Result<(Arc<Task>, TaskStart), TaskError> {
        let built = self.compile(|| self.build_placed(&mut definition, &before)).await?;
        self.check_handlers(&built)?;
        self.check_functions(&built).await?;

        // Each shard's leader reads its own copy; this only checks that the sources are readable.
        self.host.effects.read_sources(&built).await.map_err(|why| TaskError::Start(why.into()))?;
        let topics = topics(&built).map(|(name, handlers)| (name.into(), handlers)).collect();
        let continues = match before {
            PreviousRun::Nothing | PreviousRun::Disabled => None,
            PreviousRun::Same => Some(Vec::new()),
            PreviousRun::Defined(before) => Some(reload::successors(before, &built)),
        };
        let definition = definition.encode(self.catalog().encoding());
        Ok((built, TaskStart { continues, definition, topics }))
    }

    /// Stops a task in every shard. Points written earlier are still processed, and its topics close after the last event:
    /// see [`end`].
    pub(crate) async fn stop_task(&self, id: &str) -> Result<(), TaskError> {
        if self.catalog().run(id).is_none() {
            return Ok(());
        }

        self.check_disk_space()?;
        let inhibits = self.catalog().inhibitors().of_task(id).next().is_some();
        if inhibits || self.catalog().alerting().topics.has_firing(id) {
            // The task's inhibitions fade from the catalog's clock, which only commands with a time advance.
            let now = shard::clock::wall();
            let limits = self.host.replicated.outbox_limits();
            self.propose(Command::publish(Vec::new(), now, limits)).await?;
        }

        let index = self.enforce(Command::StopTask { id: id.into() }).await?;
        let topics = end::open_topics(&self.catalog(), id);
        self.end_task(&id.into(), topics, index);

        // The task usually ends within this time, so that the client finds its topics closed.
        let _ = tokio::time::timeout(END_TIMEOUT, self.ending.ended(id)).await;
        Ok(())
    }

    /// Fails if the shard logs have no disk space for the change. The catalog must not change if the shards cannot follow.
    fn check_disk_space(&self) -> Result<(), TaskError> {
        let checked = self.membership.check_disk_space();
        checked.map_err(|error| TaskError::Unavailable(format!("cannot log the task's change: {error}")))
    }

    fn check_handlers(&self, task: &Task) -> Result<(), TaskError> {
        for spec in task.alerts.iter().flat_map(specs) {
            let failed = |error| TaskError::Start(failed_to_create(&spec.kind, error));
            self.deliverer.check(&spec).map_err(failed)?;
        }
        let mut named = task.alerts.iter().filter_map(|alert| alert.named.as_deref());
        named.try_for_each(|name| self.check_topic(name))
    }
}
