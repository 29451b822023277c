//! Recordings. The catalog says which there are, and which member has the file. That member writes the file, deletes
//! it and runs its replays.
//!
//! The points of a stream recording come from the writes of all members ([`taps`]), or from the logs of the shards if it
//! is one of the past ([`past`]). Batches come from InfluxDB ([`queries`]).

mod disk_space;
mod past;
pub(crate) mod queries;
mod stream;
mod typed;

use crate::Jobs;
use crate::local::LIVE;
use crate::messages::{Order, Reply};
use crate::registry::Progress;
use catalog::{Command, FoundRecording, JobEnd, JobStatus, Recording, TaskKind};
use cluster::MemberId;
use engine::TaskError;
use model::{Name, Time};
pub(crate) use past::EMPTY;
use recording::{Folder, Kind};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

/// Longest wait for a member to say how far its jobs are.
pub const PROGRESS_LIMIT: Duration = Duration::from_secs(1);

/// Longest wait for a member to do something with a file.
pub const ORDER_LIMIT: Duration = Duration::from_secs(30);

/// A recording as it is now.
#[derive(Clone, Debug)]
pub struct RecordingView {
    pub recording: Arc<Recording>,
    pub progress: Progress,
    /// Why it failed, or what keeps us from knowing how far it is.
    pub error: String,
}

impl Jobs {
    /// Tells the catalog which recordings are in this member's folder, if there is one, and that what the last process
    /// was doing is over.
    pub(crate) async fn find_recordings(&self) {
        if (self.has_jobs() || self.local.path.exists())
            && let Err(error) = self.recordings_folder().await
        {
            tracing::warn!(%error, "recordings and replays cannot be used at the moment");
        }
    }

    /// The catalog has a recording or a replay of this member.
    fn has_jobs(&self) -> bool {
        let (catalog, me) = (self.engine.catalog(), self.engine.host.replicated.me);
        catalog.recordings().any(|recording| recording.member == me)
            || catalog.replays().any(|replay| replay.member == me)
    }

    /// The folder with the recordings of this member. The first call tells the catalog which there are.
    pub(crate) async fn recordings_folder(&self) -> Result<&Folder, TaskError> {
        self.engine.ready().await.map_err(|error| TaskError::Unavailable(error.to_string()))?;
        let own = &self.local;
        let opened = own.folder.get_or_try_init(|| async {
            let folder = Folder::open(&own.path).map_err(unavailable)?;
            // There is none as a rule, and leftovers only take room.
            let _ = std::fs::remove_dir_all(own.path.join(LIVE));
            let found = folder.list().map_err(unavailable)?.into_iter().map(found).collect::<Vec<_>>();
            if self.has_jobs() || !found.is_empty() {
                let (member, now) = (self.engine.host.replicated.me, shard::clock::wall());
                self.engine.propose(Command::FoundRecordings { member, found, now }).await?;
            }
            Ok(folder)
        });
        opened.await
    }

    /// Waits until this member knows the tasks and recordings that others have just defined.
    pub(crate) async fn know_latest(&self) -> Result<(), TaskError> {
        self.engine.linearizable().await.map_err(|error| TaskError::Unavailable(error.to_string()))
    }

    /// The newest first.
    pub async fn recordings(&self) -> Vec<RecordingView> {
        let mut recordings: Vec<Arc<Recording>> = self.engine.catalog().recordings().cloned().collect();
        recordings.sort_by(|one, other| other.date.cmp(&one.date).then_with(|| one.id.cmp(&other.id)));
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
            // It may have begun at another member a moment ago.
            let _ = self.know_latest().await;
        }
        self.recordings().await.into_iter().find(|view| *view.recording.id == *id)
    }

    /// How far the jobs of these members are.
    pub(crate) async fn progress(&self, mut members: Vec<MemberId>) -> KnownProgress {
        members.sort_unstable();
        members.dedup();
        let asked = members
            .into_iter()
            .map(|member| async move { (member, self.order(member, Order::Progress, PROGRESS_LIMIT).await) });
        let replies = futures::future::join_all(asked).await.into_iter();
        let named = |(member, reply): (MemberId, Result<Reply, String>)| {
            (member, reply.map_err(|_| format!("member {} is not responding", self.member_name(member))))
        };
        KnownProgress(replies.map(named).collect())
    }

    pub(crate) fn member_name(&self, member: MemberId) -> String {
        self.engine
            .catalog()
            .member(member)
            .map_or_else(|| member.to_string(), |member| member.name.to_string())
    }

    /// Deletes a recording with its file; a missing one is no error. One that is still being made is stopped.
    pub async fn delete_recording(&self, id: &str) -> Result<(), TaskError> {
        self.know_latest().await?;
        let Some(recording) = self.engine.catalog().recording(id).cloned() else { return Ok(()) };
        if recording.status == JobStatus::Failed {
            // There is no file.
            return self
                .engine
                .propose(Command::DeleteRecording { id: recording.id.clone() })
                .await
                .map(drop);
        }
        let order = Order::DeleteRecording { recording: recording.id.clone() };
        self.at_file(recording.member, order).await
    }

    /// Has the member with a file do something with it.
    pub(crate) async fn at_file(&self, member: MemberId, order: Order) -> Result<(), TaskError> {
        if member == self.engine.host.replicated.me {
            return self.execute(order).await.map(drop);
        }
        let name = self.member_name(member);
        match self.engine.membership.call(member, &order, ORDER_LIMIT).await {
            Err(why) => Err(TaskError::Unavailable(format!(
                "the recording is on member {name}, which is not responding: {why}; try again when it is back"
            ))),
            Ok(reply) => {
                let index = reply.map_err(TaskError::Invalid)?.index;
                // Whoever asked this member looks at the result here.
                let _ = self
                    .engine
                    .host
                    .replicated
                    .applied
                    .subscribe()
                    .wait_for(|applied| *applied >= index)
                    .await;
                Ok(())
            }
        }
    }

    pub(crate) async fn delete_own_recording(&self, id: &Name) -> Result<u64, TaskError> {
        let folder = self.recordings_folder().await?;
        if let Some(job) = self.local.recordings.get(id) {
            job.stop();
        }
        match folder.remove(id) {
            Ok(()) | Err(recording::Error::NotFound { .. }) => {}
            Err(error) => return Err(unavailable(error)),
        }
        Ok(self.engine.propose(Command::DeleteRecording { id: id.clone() }).await?.index)
    }

    /// Notes how a recording of this member has ended.
    pub(crate) async fn end_recording(&self, id: &Name, ended: Result<(u64, String), String>) {
        let date = shard::clock::wall();
        let (size, status, error) = match ended {
            Ok((size, missing)) => (size, JobStatus::Finished, missing),
            Err(why) => {
                tracing::warn!(recording = &**id, why, "a recording failed");
                (0, JobStatus::Failed, why)
            }
        };
        let end = JobEnd { status, error, date };
        // The catalog takes it whatever there is by now.
        let _ = self
            .engine
            .membership
            .propose_until_applied(Command::EndRecording { id: id.clone(), size, end })
            .await;
        if self.engine.catalog().recording(id).is_none()
            && let Ok(folder) = self.recordings_folder().await
        {
            // It was deleted just before its file was complete.
            let _ = folder.remove(id);
        }
    }
}

/// The replies of members to [`Order::Progress`].
pub struct KnownProgress(BTreeMap<MemberId, Result<Reply, String>>);

impl KnownProgress {
    /// How far a job of a member is, or why that is not known.
    pub fn of<'r>(
        &'r self,
        member: MemberId,
        find: impl FnOnce(&'r Reply) -> Option<&'r Progress>,
    ) -> (Progress, String) {
        match self.0.get(&member) {
            Some(Ok(reply)) => (find(reply).copied().unwrap_or_default(), String::new()),
            Some(Err(why)) => (Progress::default(), why.clone()),
            None => (Progress::default(), String::new()),
        }
    }
}

fn found(file: recording::Recording) -> FoundRecording {
    let kind = match file.kind {
        Kind::Stream => TaskKind::Stream,
        Kind::Batch => TaskKind::Batch,
    };
    let since = file.modified.duration_since(UNIX_EPOCH).unwrap_or_default();
    let date = Time::try_from(since.as_nanos()).unwrap_or_default();
    FoundRecording { id: file.id.as_str().into(), kind, size: file.bytes, date }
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
