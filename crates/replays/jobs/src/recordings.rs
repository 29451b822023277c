//! Recordings. The catalog lists them and the member that holds each file. That member writes the file, deletes it and runs
//! its replays.
//!
//! The points of a stream recording come from the writes of all members ([`crate::taps`]), or from the shard logs for a
//! recording of the past ([`past`]). Batches come from InfluxDB ([`queries`]).

mod disk_space;
mod past;
pub(crate) mod queries;
mod stream;
mod typed;

use crate::Jobs;
use crate::local::TEMPORARY_DIR;
use crate::messages::{Order, Reply};
use crate::registry::Progress;
use catalog::{Command, FoundRecording, JobEnd, JobStatus, Recording, TaskKind};
use cluster::MemberId;
use engine::TaskError;
use limits::{Failure, transient};
use model::{Name, Time};
pub(crate) use past::EMPTY;
use recording::{Kind, RecordingDirectory};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

/// Timeout for a member to report the progress of its jobs.
pub const PROGRESS_TIMEOUT: Duration = Duration::from_secs(1);

/// Timeout for a file operation on another member.
pub const FILE_OPERATION_TIMEOUT: Duration = Duration::from_secs(30);

/// The current state of a recording.
#[derive(Clone, Debug)]
pub struct RecordingView {
    pub recording: Arc<Recording>,
    pub progress: Progress,
    /// Why it failed, or why its progress is unknown.
    pub error: String,
}

impl Jobs {
    /// Registers the recordings in this member's directory, if it exists, and ends the jobs of the previous process.
    pub(crate) async fn find_recordings(&self) {
        if (self.has_jobs() || self.local.path.exists())
            && let Err(error) = self.recordings_directory().await
        {
            tracing::warn!(%error, "recordings and replays cannot be used at the moment");
        }
    }

    /// True if the catalog has a recording or a replay of this member.
    fn has_jobs(&self) -> bool {
        let catalog = self.engine.catalog();
        let me = self.engine.member_id();
        catalog.recordings().any(|recording| recording.member == me)
            || catalog.replays().any(|replay| replay.member == me)
    }

    /// This member's recordings directory. The first call registers its contents in the catalog.
    pub(crate) async fn recordings_directory(&self) -> Result<&RecordingDirectory, TaskError> {
        self.engine.ready().await.map_err(TaskError::unavailable)?;
        let local = &self.local;
        let opened = local.directory.get_or_try_init(|| async {
            let directory = RecordingDirectory::open(&local.path).map_err(unavailable)?;
            // It usually does not exist, and leftovers only waste disk space.
            let _ = std::fs::remove_dir_all(local.path.join(TEMPORARY_DIR));
            let found = directory.list().map_err(unavailable)?.into_iter().map(found).collect::<Vec<_>>();
            if self.has_jobs() || !found.is_empty() {
                let member = self.engine.member_id();
                let now = shard::clock::wall();
                self.engine.propose(Command::FoundRecordings { member, found, now }).await?;
            }
            Ok(directory)
        });
        opened.await
    }

    /// Waits until this member sees the tasks and recordings that others have just defined.
    pub(crate) async fn catch_up(&self) -> Result<(), TaskError> {
        self.engine.linearizable().await.map_err(TaskError::unavailable)
    }

    /// Newest first.
    pub async fn recordings(&self) -> Vec<RecordingView> {
        let mut recordings: Vec<Arc<Recording>> = self.engine.catalog().recordings().cloned().collect();
        recordings.sort_by(|a, b| b.date.cmp(&a.date).then_with(|| a.id.cmp(&b.id)));
        let running = recordings.iter().filter(|recording| recording.status == JobStatus::Running);
        let known = self.progress(running.map(|recording| recording.member).collect()).await;

        let view = |recording: Arc<Recording>| {
            let (done, error) = match recording.status {
                JobStatus::Running => known.of(recording.member, |reply| reply.recordings.get(&recording.id)),
                _ => (Progress { done: 1.0, bytes: recording.size }, recording.error.clone()),
            };
            RecordingView { recording, progress: done, error }
        };
        recordings.into_iter().map(view).collect()
    }

    pub async fn recording(&self, id: &str) -> Option<RecordingView> {
        if self.engine.catalog().recording(id).is_none() {
            // It may have just started on another member.
            let _ = self.catch_up().await;
        }
        self.recordings().await.into_iter().find(|view| *view.recording.id == *id)
    }

    /// Fetches the progress of these members' jobs.
    pub(crate) async fn progress(&self, mut members: Vec<MemberId>) -> KnownProgress {
        members.sort_unstable();
        members.dedup();
        let requests = members.into_iter().map(|member| async move {
            (member, self.order(member, Order::Progress, PROGRESS_TIMEOUT).await)
        });
        let replies = futures::future::join_all(requests).await.into_iter();
        let silent = |member| transient!("member {} is not responding", self.member_name(member));
        KnownProgress(replies.map(|(member, reply)| (member, reply.map_err(|_| silent(member)))).collect())
    }

    pub(crate) fn member_name(&self, member: MemberId) -> String {
        let catalog = self.engine.catalog();
        catalog.member(member).map_or_else(|| member.to_string(), |member| member.name.to_string())
    }

    /// Deletes a recording and its file, stopping it if it is running. A missing recording is not an error.
    pub async fn delete_recording(&self, id: &str) -> Result<(), TaskError> {
        self.catch_up().await?;
        let Some(recording) = self.engine.catalog().recording(id).cloned() else { return Ok(()) };
        if recording.status == JobStatus::Failed {
            // There is no file.
            return self.engine.propose(Command::DeleteRecording { id: id.into() }).await.map(drop);
        }
        let order = Order::DeleteRecording { recording: recording.id.clone() };
        self.execute_on(recording.member, order).await
    }

    /// Executes a request on the member that holds the file.
    pub(crate) async fn execute_on(&self, member: MemberId, order: Order) -> Result<(), TaskError> {
        if member == self.engine.member_id() {
            return self.execute(order).await.map(drop);
        }

        let name = self.member_name(member);
        match self.engine.membership.call(member, &order, FILE_OPERATION_TIMEOUT).await {
            Err(why) => Err(TaskError::Unavailable(format!(
                "the recording is on member {name}, which is not responding: {why}; try again when it is back"
            ))),
            Ok(reply) => {
                let index = reply.map_err(TaskError::Invalid)?.index;
                // Read-your-writes: the client reads the result from this member.
                self.engine.host.replicated.wait_applied(index).await;
                Ok(())
            }
        }
    }

    pub(crate) async fn delete_own_recording(&self, id: &Name) -> Result<u64, TaskError> {
        let directory = self.recordings_directory().await?;
        let deletion = async {
            match directory.remove(id) {
                Ok(()) | Err(recording::Error::NotFound { .. }) => {}
                Err(error) => return Err(unavailable(error)),
            }
            self.engine.propose(Command::DeleteRecording { id: id.clone() }).await
        };
        Ok(self.local.recordings.delete(id, deletion).await?.index)
    }

    /// The catalog entry of a recording that starts now on this member.
    fn new_recording(&self, id: &Name, kind: TaskKind) -> Recording {
        let member = self.engine.member_id();
        let date = shard::clock::wall();
        let status = JobStatus::Running;
        Recording {
            id: id.clone(),
            kind,
            member,
            date,
            size: 0,
            status,
            error: String::new(),
            reads: Vec::new(),
        }
    }

    /// Records the outcome of one of this member's recordings.
    pub(crate) async fn end_recording(&self, id: &Name, ended: Result<(u64, String), Failure>) {
        let date = shard::clock::wall();
        let (size, status, error) = match ended {
            Ok((size, missing)) => (size, JobStatus::Finished, missing),
            Err(why) => {
                tracing::warn!(recording = &**id, %why, "a recording failed");
                (0, JobStatus::Failed, why.into())
            }
        };
        let end = JobEnd { status, error, date };

        // The catalog accepts this command in any state.
        let command = Command::EndRecording { id: id.clone(), size, end };
        let _ = self.engine.membership.propose_until_applied(command).await;
        if self.engine.catalog().recording(id).is_none()
            && let Ok(directory) = self.recordings_directory().await
        {
            // It was deleted just before its file was complete.
            let _ = directory.remove(id);
        }
    }
}

/// The replies of members to [`Order::Progress`].
pub struct KnownProgress(BTreeMap<MemberId, Result<Reply, Failure>>);

impl KnownProgress {
    /// The progress of a member's job, or why it is unknown.
    pub fn of<'r>(
        &'r self,
        member: MemberId,
        find: impl FnOnce(&'r Reply) -> Option<&'r Progress>,
    ) -> (Progress, String) {
        match self.0.get(&member) {
            Some(Ok(reply)) => (find(reply).copied().unwrap_or_default(), String::new()),
            Some(Err(why)) => (Progress::default(), why.to_string()),
            None => (Progress::default(), String::new()),
        }
    }
}

fn found(file: recording::Recording) -> FoundRecording {
    let kind = task_kind(&file);
    let since = file.modified.duration_since(UNIX_EPOCH).unwrap_or_default();
    let date = Time::try_from(since.as_nanos()).unwrap_or_default();
    FoundRecording { id: file.id.as_str().into(), kind, size: file.bytes, date }
}

pub fn task_kind(file: &recording::Recording) -> TaskKind {
    match file.kind {
        Kind::Stream => TaskKind::Stream,
        Kind::Batch => TaskKind::Batch,
    }
}

pub fn file_failure(error: recording::Error) -> Failure {
    Failure::new(matches!(error, recording::Error::Io { .. }), error)
}

pub fn unavailable(error: recording::Error) -> TaskError {
    match error {
        recording::Error::BadId { .. } | recording::Error::Exists { .. } => {
            TaskError::Invalid(error.to_string())
        }
        _ => TaskError::Unavailable(error.to_string()),
    }
}

/// The id of a new recording or replay.
pub fn new_id(id: String) -> String {
    if id.is_empty() { uuid::Uuid::new_v4().to_string() } else { id }
}
