//! Replays: a task runs over recorded data, separately from the live tasks. The catalog lists them, and the member that holds
//! the recording runs them.

pub(crate) mod outcome;
mod trial;
mod world;

pub use outcome::Outcome;
pub use replay::{Effect, Report};

use crate::Jobs;
use crate::messages::{Order, ReplayedTask};
use crate::recordings::queries::{Queries, check_query};
use crate::recordings::{PROGRESS_TIMEOUT, file_failure, new_id, task_kind, unavailable};
use crate::registry::{Job, JobGuard, Progress};
use crate::requests::{NewReplay, ReplayData};
use alerting::Alerting;
use catalog::{Command, Dbrp, JobEnd, JobStatus, Recording, Replay, TaskKind};
use engine::TaskError;
use engine::tasks::TaskView;
use limits::{Failure, permanent};
use member::task_stats::TaskStats;
use model::Name;
use offline::plots::Plots;
use pipeline::Shard;
use pipeline::nodes::http_post::HttpPost;
use pipeline::nodes::query::Query;
use pipeline::task::{RestoredLevels, Task};
use recording::{Kind, QueryReader, RecordingDirectory, StreamReader};
use replay::{Player, Recorder, Times, play_batches, play_stream};
use shard::definition::{Definition, compile_script};
use shard::entry::Sources;
use std::any::Any;
use std::sync::Arc;
use timeline::Timeline;
use world::ReplayWorld;

/// How long a replay waits for its recording, which ends a moment after its last point.
const RECORDING_END_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(5);

/// The current state of a replay.
#[derive(Clone, Debug)]
pub struct ReplayView {
    pub replay: Arc<Replay>,
    pub progress: Progress,
    /// Why it failed, or why its progress is unknown.
    pub error: String,
}

impl ReplayView {
    /// The effects of the task. `None` while it runs.
    pub fn outcome(&self) -> Option<Outcome> {
        Outcome::decode(&self.replay.outcome)
    }
}

/// A task that is ready to be replayed.
struct PreparedReplay {
    task: Arc<Task>,
    definition: Definition,
    sources: Sources,
    topics: Alerting,
    data: Data,
    /// Collects the alerts, if requested.
    timeline: Option<Timeline>,
    /// Filled by the probes of a trial.
    plots: Plots,
}

/// The outcome of a replay, with its alerts if requested.
type ReplayResult = (Outcome, Option<Timeline>);

enum Data {
    /// An open file stays readable even if the recording is deleted.
    Open(File),
    /// Queries whose results are written to a temporary file for the replay.
    Queries(Queries),
}

enum File {
    Stream(Box<StreamReader>),
    Batch(Vec<QueryReader>),
}

impl File {
    fn open(file: &recording::Recording) -> recording::Result<File> {
        tokio::task::block_in_place(|| match file.kind {
            Kind::Stream => StreamReader::open(&file.path).map(|reader| File::Stream(Box::new(reader))),
            Kind::Batch => QueryReader::open_all(&file.path).map(File::Batch),
        })
    }
}

impl Jobs {
    /// Runs a task over data.
    pub async fn replay(&self, mut new: NewReplay) -> Result<ReplayView, TaskError> {
        new.id = new_id(new.id);
        self.catch_up().await?;
        let member = match &new.data {
            ReplayData::Recording(id) => self.finished_recording(id).await?.member,
            _ => self.engine.member_id(),
        };
        let id = new.id.clone();

        self.execute_on(member, Order::Replay(new)).await?;
        let deleted = || TaskError::Invalid(format!("replay {id} was deleted meanwhile"));
        self.replay_view(&id).await.ok_or_else(deleted)
    }

    async fn finished_recording(&self, id: &str) -> Result<Arc<Recording>, TaskError> {
        let mut applied = self.engine.host.replicated.applied.subscribe();
        let is_running =
            || self.engine.catalog().recording(id).is_some_and(|it| it.status == JobStatus::Running);
        let ended = async { while is_running() && applied.changed().await.is_ok() {} };
        // After a timeout, the status gives the error.
        let _ = tokio::time::timeout(RECORDING_END_TIMEOUT, ended).await;

        let recording = self.engine.catalog().recording(id).cloned().ok_or(TaskError::NoRecording)?;
        match recording.status {
            JobStatus::Finished => Ok(recording),
            JobStatus::Running => {
                Err(TaskError::Invalid(format!("recording {id} is not finished yet: wait until it is")))
            }
            JobStatus::Failed => {
                Err(TaskError::Invalid(format!("recording {id} failed and has no data: {}", recording.error)))
            }
        }
    }

    /// Newest first.
    pub async fn replays(&self) -> Vec<ReplayView> {
        let mut replays: Vec<Arc<Replay>> = self.engine.catalog().replays().cloned().collect();
        replays.sort_by(|a, b| b.date.cmp(&a.date).then_with(|| a.id.cmp(&b.id)));
        let running = replays.iter().filter(|replay| replay.status == JobStatus::Running);
        let known = self.progress(running.map(|replay| replay.member).collect()).await;

        let view = |replay: Arc<Replay>| {
            let (progress, error) = match replay.status {
                JobStatus::Running => known.of(replay.member, |reply| reply.replays.get(&replay.id)),
                _ => (Progress { done: 1.0, bytes: 0 }, replay.error.clone()),
            };
            ReplayView { replay, progress, error }
        };
        replays.into_iter().map(view).collect()
    }

    pub async fn replay_view(&self, id: &str) -> Option<ReplayView> {
        if self.engine.catalog().replay(id).is_none() {
            // It may have just started on another member.
            let _ = self.catch_up().await;
        }
        self.replays().await.into_iter().find(|view| *view.replay.id == *id)
    }

    /// The current state of a task in a replay on any member. `None` if no such replay is running.
    pub async fn replayed_task(&self, task: &str, replay: &str) -> Result<Option<TaskView>, TaskError> {
        let known = self.engine.catalog().replay(replay).cloned();
        let runs = |replay: &Arc<Replay>| replay.status == JobStatus::Running && *replay.task == *task;
        let Some(known) = known.filter(runs) else { return Ok(None) };
        let order = Order::ReplayedTask { replay: known.id.clone() };

        let reply = self.order(known.member, order, PROGRESS_TIMEOUT).await.map_err(|why| {
            let member = self.member_name(known.member);
            TaskError::Unavailable(format!(
                "the replay runs on member {member}, which is not responding: {why}"
            ))
        })?;
        let Some(ReplayedTask { definition, figures }) = reply.replayed else { return Ok(None) };
        let definition = Definition::decode(&definition).map_err(TaskError::Unavailable)?;
        let built = self
            .engine
            .compile(|| self.engine.host.recovery.tasks.build_unsharded(&definition, replay))
            .await;
        Ok(Some(TaskView::of_replay(self.engine.stored_task(task)?, built?, figures)))
    }

    pub(crate) fn own_replayed_task(&self, replay: &str) -> Option<ReplayedTask> {
        let job = self.local.replays.get(replay)?;
        let (task, definition) = job.task()?;
        Some(ReplayedTask { definition: definition.clone(), figures: TaskStats::of(task, 0.0) })
    }

    /// Deletes a replay, stopping it if it is running. A missing replay is not an error.
    pub async fn delete_replay(&self, id: &str) -> Result<(), TaskError> {
        self.catch_up().await?;
        let Some(replay) = self.engine.catalog().replay(id).cloned() else { return Ok(()) };
        if replay.status == JobStatus::Running {
            return self.execute_on(replay.member, Order::DeleteReplay { replay: replay.id.clone() }).await;
        }
        // Its job may still be ending, and keep the id.
        self.delete_own_replay(&replay.id).await.map(drop)
    }

    pub(crate) async fn delete_own_replay(&self, id: &Name) -> Result<u64, TaskError> {
        let deletion = self.engine.propose(Command::DeleteReplay { id: id.clone() });
        Ok(self.local.replays.delete(id, deletion).await?.index)
    }

    /// Starts a replay on this member, which holds the recording. Returns the index of the catalog change.
    pub(crate) async fn begin_replay(&self, new: NewReplay) -> Result<u64, TaskError> {
        self.catch_up().await?;
        let directory = self.recordings_directory().await?;
        let running = self.local.replays.begin(&new.id, "replays")?;
        let prepared = self.prepare_replay(&new, &*self.engine.stored_task(&new.task)?, directory).await?;
        let recording = match &new.data {
            ReplayData::Recording(id) => id.as_str(),
            _ => "",
        };

        let replay = Replay {
            id: new.id.as_str().into(),
            task: prepared.task.id.clone(),
            recording: recording.into(),
            member: self.engine.member_id(),
            recording_time: new.recording_time,
            real_clock: new.real_clock,
            executes: new.executes,
            date: shard::clock::wall(),
            status: JobStatus::Running,
            error: String::new(),
            outcome: Arc::default(),
        };
        let index = self.engine.propose(Command::BeginReplay { replay }).await?.index;

        let definition = prepared.definition.encode(self.engine.catalog().encoding());
        running.job.set_task(prepared.task.clone(), definition);
        if let Some(jobs) = self.weak.upgrade() {
            tokio::spawn(jobs.play(new, prepared, running));
        }
        Ok(index)
    }

    async fn prepare_replay(
        &self,
        new: &NewReplay,
        stored: &catalog::Task,
        directory: &RecordingDirectory,
    ) -> Result<PreparedReplay, TaskError> {
        let data = match &new.data {
            ReplayData::Recording(id) => {
                let file = directory.find(id).map_err(unavailable)?;
                check_kind(&file, stored)?;
                Data::Open(File::open(&file).map_err(unavailable)?)
            }
            ReplayData::Past { start, stop } => {
                Data::Queries(self.past_queries(stored, *start, *stop).await?)
            }
            ReplayData::Query { text, cluster } => {
                check_query(text, stored.kind)?;
                let text = text.clone();
                let cluster = cluster.clone();
                Data::Queries(Queries::Query { text, cluster, kind: stored.kind })
            }
        };

        let stored = match stored.kind {
            TaskKind::Batch => &self.with_queried_dbrps(stored).await,
            TaskKind::Stream => stored,
        };
        let (task, definition) = self.engine.build_for_replay(stored, &new.id).await?;
        let sources =
            self.engine.host.effects.read_sources(&task).await.map_err(|why| TaskError::Start(why.into()))?;
        let topics = self.topics_of_replay(&task);
        Ok(PreparedReplay {
            topics,
            task,
            definition,
            sources,
            data,
            timeline: None,
            plots: Plots::default(),
        })
    }

    /// Allows a batch task to read every database that its queries name, since a replay does not run them.
    async fn with_queried_dbrps(&self, task: &catalog::Task) -> catalog::Task {
        let functions = self.engine.functions_for(&task.script).await;
        // Errors are reported when the task is built.
        let compiled = self.engine.compile(|| compile_script(&task.script, &task.vars, &functions)).await;
        let nodes = compiled.iter().flat_map(|(_, compiled)| &compiled.graph.nodes);
        let queries = nodes.filter_map(|node| (&*node.definition as &dyn Any).downcast_ref::<Query>());
        let queried = queries.flat_map(|query| query.dbrps().unwrap_or_default());

        let mut task = task.clone();
        for dbrp in queried.map(|(db, rp)| Dbrp { db, rp }) {
            if !task.dbrps.contains(&dbrp) {
                task.dbrps.push(dbrp);
            }
        }
        task
    }

    /// The topics of a replay. They have the handlers of all topics and of the task, and no events: neither the state
    /// of a live alert nor that of an earlier replay matters.
    fn topics_of_replay(&self, task: &Task) -> Alerting {
        let mut topics = Alerting::default();
        for (name, topic) in self.engine.catalog().topics() {
            topics.set_handlers(
                name,
                topic.handlers().iter().filter(|handler| handler.defined).cloned().collect(),
            );
        }

        for (name, handlers) in replay::topics(task) {
            let handlers = handlers.into_iter().map(alert_types::Handler::load).collect();
            topics.open_topic(&name.into(), handlers);
        }
        topics
    }

    async fn play(self: Arc<Self>, new: NewReplay, prepared: PreparedReplay, running: JobGuard) {
        let id = Name::from(new.id.as_str());
        let played = tokio::select! {
            played = self.clone().play_data(new, prepared, running.job.clone()) => played,
            () = running.job.stopped() => return,
        };

        if running.job.is_stopped() {
            // It was deleted, or the server is stopping and the next start cleans up.
            return;
        }

        let date = shard::clock::wall();
        let (end, outcome) = match played {
            Ok((outcome, _)) => {
                (JobEnd { status: JobStatus::Finished, error: String::new(), date }, outcome.encode())
            }
            Err(error) => (JobEnd { status: JobStatus::Failed, error: error.into(), date }, Arc::default()),
        };

        // The catalog accepts this command in any state.
        let _ = self.engine.membership.propose_until_applied(Command::EndReplay { id, end, outcome }).await;
    }

    /// Fetches the data and replays it on a blocking thread.
    async fn play_data(
        self: Arc<Self>,
        new: NewReplay,
        prepared: PreparedReplay,
        job: Arc<Job>,
    ) -> Result<ReplayResult, Failure> {
        let PreparedReplay { task, sources, topics, data, timeline, plots, .. } = prepared;
        let mut shard = self.shard_of_replay(&task);
        for (node, content) in sources {
            shard.set_source(&task.id, &node, content);
        }

        let file = match data {
            Data::Open(file) => file,
            Data::Queries(queries) => {
                let directory = self.local.temporary_directory()?;
                self.write_query_results(&directory, &new.id, &queries, &job).await?;
                let file = directory.find(&new.id).and_then(|file| File::open(&file));
                // The file is already open. If removal fails, the next start cleans up.
                let _ = directory.remove(&new.id);
                file.map_err(file_failure)?
            }
        };

        let times = if new.recording_time { Times::Recorded } else { Times::From(shard::clock::wall()) };
        let world = ReplayWorld::new(self.engine.clone(), &new, job, timeline, plots);
        let recorder = Recorder::new(world, topics, new.executes);
        let player = Player::new(shard, task, recorder, times);
        let played = tokio::task::spawn_blocking(move || play(file, player).map_err(Failure::permanent));
        played.await.unwrap_or_else(|error| Err(permanent!("a bug in Farad, please report it: {error}")))
    }

    /// A shard that runs a task and nothing else.
    fn shard_of_replay(&self, task: &Arc<Task>) -> Shard {
        let options = &self.engine.options();
        let mut shard = Shard::new(0, 1, jiff::tz::TimeZone::system(), Some(shard::recovery::stopwatch))
            .with_memory(options.task_memory_in(1))
            .with_budget(options.memory_budget.clone());
        shard.start(task.clone(), Arc::default(), RestoredLevels::default());
        shard
    }
}

fn check_kind(file: &recording::Recording, task: &catalog::Task) -> Result<(), TaskError> {
    let kind = task_kind(file);
    if kind == task.kind {
        return Ok(());
    }

    let id = &file.id;
    let kind = kind.name();
    let wanted = task.kind.name();
    let task = &task.id;
    Err(TaskError::Invalid(format!(
        "{id} is a {kind} recording and {task} a {wanted} task: record for it with kapacitor record {wanted}"
    )))
}

fn play(file: File, mut player: Player<ReplayWorld>) -> Result<ReplayResult, replay::Error> {
    let task = player.task().clone();
    match file {
        File::Stream(reader) => play_stream(*reader, &mut player)?,
        File::Batch(readers) => play_batches(readers, &mut player)?,
    }
    let mut recorder = player.finish()?;
    hide_endpoints(&task, &mut recorder.report);
    Ok((Outcome::of(&task, recorder.report), recorder.world.timeline))
}

/// Hides the paths of the URLs that come from the configuration, because a path may be a secret.
fn hide_endpoints(task: &Task, report: &mut Report) {
    for (node, name) in task.graph.nodes.iter().zip(&task.names) {
        let post = (&*node.definition as &dyn Any).downcast_ref::<HttpPost>();
        if post.is_some_and(|post| !post.endpoints.is_empty()) {
            let effects = report.effects.iter_mut().filter(|effect| effect.node == *name);
            for url in effects.flat_map(|effect| &mut effect.to) {
                *url = config::address::shown_url(url);
            }
        }
    }
}
