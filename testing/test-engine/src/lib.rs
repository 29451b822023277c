//! Fixtures for the tests of `engine` and the crates built on it: a member in this process, one in a child
//! process that can be killed, and fakes of the services that they call.

pub mod agent;
pub mod child;
pub mod fake_influxdb;
pub mod kubernetes;
pub mod op;
pub mod receivers;
pub mod sink;

pub use test_cluster::options as cluster;

use catalog::{Catalog, Command};
use engine::{Engine, InfluxClusters, NewTask, Options, Subscriptions, TaskError};
use influx::{Cluster, Settings};
use jobs::{Comparison, TrialData};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use store::{DataDir, State};
use test_support::{blocking, until_async};

pub use test_support::{LIMIT, until};

/// An engine on a data directory, as the server opens it.
pub struct Member {
    pub engine: Arc<Engine>,
    pub jobs: Arc<jobs::Jobs>,
    pub listeners: Arc<listeners::Listeners>,
    _dir: DataDirGuard,
}

/// Waits on drop until the data directory is released. RocksDB threads that outlive the test would crash the
/// process at exit.
struct DataDirGuard(PathBuf);

impl Drop for DataDirGuard {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            blocking::until(&format!("{} to be released", self.0.display()), || is_free(&self.0));
        }
    }
}

fn is_free(dir: &Path) -> bool {
    DataDir::open(dir).is_ok_and(|dir| State::open(dir.state_dir()).is_ok())
}

impl Member {
    /// Opens with settings for tests: four shards, no checkpoint but those asked for.
    pub async fn open(dir: &Path) -> Member {
        Member::open_with(dir, |_| {}).await
    }

    /// The same, with other options.
    pub async fn open_with(dir: &Path, change: impl FnOnce(&mut Options)) -> Member {
        Member::try_open(dir, change)
            .await
            .unwrap_or_else(|error| panic!("cannot open {}: {error}", dir.display()))
    }

    /// Like [`Self::open_with`], but returns the error.
    pub async fn try_open(dir: &Path, change: impl FnOnce(&mut Options)) -> Result<Member, String> {
        let mut options = Options::new(dir);
        options.shards = 4;
        options.workers = 2;
        options.checkpoint_interval = Duration::from_hours(1);
        options.deliveries.backoff_min = Duration::from_millis(20);
        options.deliveries.backoff_max = Duration::from_millis(100);
        change(&mut options);

        let data_dir = DataDir::open(dir).map_err(|error| error.to_string())?;
        let opened = tokio::task::block_in_place(|| Engine::open(options, data_dir));
        let engine = opened.map_err(|error| error.to_string())?;
        let jobs = jobs::Jobs::start(&engine).await;
        let listeners = listeners::Listeners::start(&engine);
        engine.reconcile().await;
        Ok(Member { engine, jobs, listeners, _dir: DataDirGuard(dir.to_owned()) })
    }

    /// Defines and enables a task.
    pub async fn define(&self, id: &str, script: &str) {
        self.try_define(id, script).await.unwrap_or_else(|error| panic!("task {id}: {error}"));
    }

    /// Like [`Self::define`], but returns the error.
    pub async fn try_define(&self, id: &str, script: &str) -> Result<(), TaskError> {
        let new = NewTask {
            id: id.to_owned(),
            script: format!("dbrp \"db\".\"rp\"\n{script}"),
            status: catalog::Status::Enabled,
            ..NewTask::default()
        };
        self.engine.create_task(new).await.map(drop)
    }

    /// Writes lines with times in seconds.
    pub async fn write(&self, lines: &str) {
        self.try_write(lines).await.unwrap_or_else(|error| panic!("write: {error}"));
    }

    /// Like [`Self::write`], but returns the error.
    pub async fn try_write(&self, lines: &str) -> Result<(), engine::WriteError> {
        let mut write = self.engine.write("db", "rp", line::Precision::Second);
        write.feed(lines.as_bytes());
        write.finish().await.map(drop)
    }

    /// The rows of an endpoint as JSON, one for each group.
    pub async fn rows(&self, task: &str, endpoint: &str) -> Vec<String> {
        let shown = self.engine.endpoint(task, endpoint).await;
        let (shown, _) = shown.unwrap_or_else(|| panic!("no endpoint {endpoint} of {task}"));
        shown.iter().flatten().map(|row| row_text(row)).collect()
    }

    /// Saves every shard, and waits until that is durable.
    pub async fn checkpoint(&self) {
        self.engine.checkpoint().await;
        self.engine.settle().await;
    }

    /// Waits until no delivery is pending.
    pub async fn delivered(&self) {
        self.engine.settle().await;
        until("the outbox to be empty", || self.engine.catalog().deliveries().next().is_none()).await;
    }

    /// Waits until a recording has ended.
    pub async fn recorded(&self, id: &str) -> jobs::RecordingView {
        until_async("the recording to end", async || {
            let view = self.jobs.recording(id).await.expect("a recording");
            if view.recording.status == catalog::JobStatus::Running { Err(view) } else { Ok(view) }
        })
        .await
    }

    /// Compares a script with that of a task.
    pub async fn try_script(
        &self,
        task: &str,
        script: &str,
        data: &TrialData,
    ) -> Result<Comparison, TaskError> {
        let task = self.engine.catalog().task(task).cloned().expect("a task");
        self.jobs.try_script("ann", &task, Some(&task), script, data).await
    }

    /// Waits until a replay has ended.
    pub async fn replayed(&self, id: &str) -> jobs::ReplayView {
        until_async("the replay to end", async || {
            let view = self.jobs.replay_view(id).await.expect("a replay");
            if view.replay.status == catalog::JobStatus::Running { Err(view) } else { Ok(view) }
        })
        .await
    }

    /// Ends without stopping: no checkpoint, no drain. The next start replays the log.
    pub async fn crash(self) {
        let closed = tokio::task::spawn_blocking(|| drop(self));
        closed.await.expect("the data directory to be released");
    }

    /// Shuts down gracefully.
    pub async fn stop(self) {
        self.engine.stop(LIMIT).await;
        self.crash().await;
    }
}

/// Changes the options so that the default InfluxDB is the one at `url`.
pub fn with_influxdb(url: &str, subscriptions: Option<Subscriptions>) -> impl FnOnce(&mut Options) {
    let settings = Settings { urls: vec![url.to_owned()], ..Settings::default() };
    let cluster = Cluster::new(settings).expect("settings");
    move |options| {
        options.influx = InfluxClusters::new("here".into());
        options.influx.add("here".into(), cluster, subscriptions);
    }
}

/// Opens three members that form a cluster, and waits until it accepts writes.
pub async fn three(dirs: &[tempfile::TempDir; 3], change: impl Fn(&mut Options)) -> Vec<Member> {
    let addresses = cluster::three();
    let open = |number: usize| {
        let addresses = &addresses;
        let change = &change;
        Member::open_with(dirs[number - 1].path(), move |options| {
            cluster::clustered(options, number, addresses);
            change(options);
        })
    };
    let members: Vec<Member> = futures::future::join_all((1..=3).map(open)).await;
    formed(&members).await;
    members
}

/// Waits until members form a cluster that accepts writes, and survives the loss of one of them.
pub async fn formed(members: &[Member]) {
    for member in members {
        until_async("the member to accept writes", async || member.engine.ready().await).await;
        let status = || member.engine.local_status();
        let led = || status().shards.iter().filter(|s| s.group.leader.is_some()).count();
        until("the shards to have leaders", || led() == 4).await;
        until("all members to vote", || status().control.voters.len() == members.len()).await;
    }
}

/// Changes the catalog behind the back of a member that is stopped.
pub fn change_catalog(dir: &Path, commands: impl FnOnce(&Catalog) -> Vec<Command>) {
    let data_dir = DataDir::open(dir).expect("the directory");
    let state = State::open(data_dir.state_dir()).expect("the state");
    let mut catalog = member::catalog_store::load_catalog(&state).expect("the catalog");
    for command in commands(&catalog) {
        let index = catalog.applied() + 1;
        catalog.apply(index, &command).expect("the change");
    }
    let batch = member::catalog_store::changes(&mut catalog);
    state.write(&batch, true).expect("written");
}

/// Waits until nobody holds the data directory, nor the state in it: a thread that ends may keep that a moment longer.
pub async fn released(dir: &Path) {
    until("the data directory to be released", || is_free(dir)).await;
}

/// A row as the API prints it.
pub fn row_text(row: &model::Row) -> String {
    let mut bytes = Vec::new();
    alert_types::row_json(row, &mut bytes);
    String::from_utf8(bytes).expect("JSON is UTF-8")
}

/// The lines of a file but for one that is still being written; none when there is no file.
pub fn lines(path: &Path) -> Vec<String> {
    let text = std::fs::read_to_string(path).unwrap_or_default();
    text.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n')).map(str::to_owned).collect()
}
