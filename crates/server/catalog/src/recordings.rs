//! Recordings and replays. The file of a recording is on one member, which also runs its replays.

use crate::maxima::{RECORDINGS_MAX, REPLAYS_MAX};
use crate::{MemberId, Outcome, Rejection, TaskKind};
use alert_types::Table;
use alert_types::check_task_id;
use model::{Name, Origin, Time, policy_covers};
use serde::{Deserialize, Serialize};
use std::fmt::{self, Display, Formatter};
use std::sync::Arc;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobStatus {
    #[default]
    Running,
    Finished,
    Failed,
}

impl JobStatus {
    pub fn name(self) -> &'static str {
        match self {
            JobStatus::Running => "running",
            JobStatus::Finished => "finished",
            JobStatus::Failed => "failed",
        }
    }
}

/// The end of a recording or a replay.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct JobEnd {
    pub status: JobStatus,
    /// Why it failed, or what is missing from a finished one.
    pub error: String,
    pub date: Time,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Recording {
    pub id: Name,
    pub kind: TaskKind,
    /// The member that writes and keeps the file. A failed recording has no file.
    pub member: MemberId,
    /// When it began, and later when it ended.
    pub date: Time,
    /// Bytes of the finished file.
    pub size: u64,
    pub status: JobStatus,
    pub error: String,
    /// The points that a running stream recording takes from all members.
    pub reads: Vec<Selector>,
}

/// Points of a database and retention policy: those of one measurement, or all.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Selector {
    pub db: Name,
    pub rp: Name,
    pub measurement: Option<Name>,
}

impl Selector {
    pub fn selects(&self, origin: &Origin) -> bool {
        self.db == origin.db
            && policy_covers(&self.rp, &origin.rp)
            && self.measurement.as_ref().is_none_or(|measurement| *measurement == origin.name)
    }

    /// The points that both select. `None` if they select different ones.
    pub fn common(&self, other: &Selector) -> Option<Selector> {
        let narrower = match (&self.measurement, &other.measurement) {
            (Some(ours), Some(theirs)) if ours != theirs => return None,
            (ours, theirs) => ours.as_ref().or(theirs.as_ref()),
        };
        let rp = if policy_covers(&self.rp, &other.rp) { &other.rp } else { &self.rp };
        let is_same_place = self.db == other.db && policy_covers(&other.rp, rp);
        is_same_place.then(|| Selector {
            db: self.db.clone(),
            rp: rp.clone(),
            measurement: narrower.cloned(),
        })
    }
}

impl Display for Selector {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "\"{}\".\"{}\"", self.db, self.rp)?;
        self.measurement.as_ref().map_or(Ok(()), |measurement| write!(f, ".\"{measurement}\""))
    }
}

/// A recording that a member has found in its directory.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FoundRecording {
    pub id: Name,
    pub kind: TaskKind,
    pub size: u64,
    pub date: Time,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Replay {
    pub id: Name,
    pub task: Name,
    /// Empty if the data came from InfluxDB and no file.
    pub recording: Name,
    /// The member that runs it.
    pub member: MemberId,
    /// The points keep their recorded times.
    pub recording_time: bool,
    /// The points come as slowly as they were recorded.
    pub real_clock: bool,
    /// The task's side effects are executed, not only shown.
    pub executes: bool,
    pub date: Time,
    pub status: JobStatus,
    pub error: String,
    /// Opaque to the catalog. Empty while it runs.
    pub outcome: Arc<[u8]>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Jobs {
    pub recordings: Table<Name, Arc<Recording>>,
    pub replays: Table<Name, Arc<Replay>>,
}

impl Jobs {
    pub(crate) fn begin_recording(&mut self, recording: &Recording) -> Result<Outcome, Rejection> {
        let id = &recording.id;
        check_task_id(id).map_err(|_| Rejection::RecordingId(id.to_string()))?;
        if self.recordings.contains_key(id) {
            return Err(Rejection::RecordingExists(id.to_string()));
        }
        if self.recordings.len() >= RECORDINGS_MAX {
            return Err(Rejection::TooManyRecordings);
        }

        self.put_recording(recording.clone());
        Ok(Outcome::Done)
    }

    /// A recording that was deleted meanwhile stays deleted.
    pub(crate) fn end_recording(&mut self, id: &Name, size: u64, end: &JobEnd) -> Outcome {
        if let Some(recording) = self.recordings.get(id) {
            let JobEnd { status, error, date } = end.clone();
            let recording = Recording::clone(recording);
            self.put_recording(Recording { size, status, error, date, reads: Vec::new(), ..recording });
        }
        Outcome::Done
    }

    pub(crate) fn delete_recording(&mut self, id: &Name) -> Outcome {
        self.recordings.remove(id);
        Outcome::Done
    }

    /// Reconciles a restarted member: its running jobs fail, and its finished recordings are matched with the
    /// files that it has found.
    pub(crate) fn found_recordings(
        &mut self,
        member: MemberId,
        found: &[FoundRecording],
        now: Time,
    ) -> Outcome {
        let interrupted = "the server stopped before it was done: begin it again";
        self.fail_jobs(member, interrupted, now);
        let is_lost = |recording: &Recording| {
            recording.member == member
                && recording.status == JobStatus::Finished
                && found.iter().all(|file| file.id != recording.id)
        };
        let lost = self.recordings.values().filter(|recording| is_lost(recording));

        for id in lost.map(|recording| recording.id.clone()).collect::<Vec<_>>() {
            self.delete_recording(&id);
        }

        for FoundRecording { id, kind, size, date } in found.iter().cloned() {
            let is_known = self.recordings.get(&id).is_some_and(|known| known.status != JobStatus::Failed);
            if !is_known && self.recordings.len() < RECORDINGS_MAX {
                let status = JobStatus::Finished;
                let error = String::new();
                let reads = Vec::new();
                self.put_recording(Recording { id, kind, member, date, size, status, error, reads });
            }
        }
        Outcome::Done
    }

    /// The files of a member that was removed are gone.
    pub(crate) fn lose_recordings(&mut self, member: MemberId, name: &str, now: Time) {
        let why = format!("member {name}, which had the file, was removed from the cluster");
        self.fail_jobs(member, &why, now);
        let is_kept =
            |recording: &Recording| recording.member == member && recording.status == JobStatus::Finished;
        let kept = self.recordings.values().filter(|recording| is_kept(recording));
        for id in kept.map(|recording| recording.id.clone()).collect::<Vec<_>>() {
            self.end_recording(&id, 0, &failed(&why, now));
        }
    }

    fn fail_jobs(&mut self, member: MemberId, why: &str, now: Time) {
        let recordings = self.recordings.values().filter(|recording| recording.member == member);
        let running = recordings.filter(|recording| recording.status == JobStatus::Running);
        for id in running.map(|recording| recording.id.clone()).collect::<Vec<_>>() {
            self.end_recording(&id, 0, &failed(why, now));
        }

        let replays = self.replays.values().filter(|replay| replay.member == member);
        let running = replays.filter(|replay| replay.status == JobStatus::Running);
        for id in running.map(|replay| replay.id.clone()).collect::<Vec<_>>() {
            self.end_replay(&id, &failed(why, now), &Arc::default());
        }
    }

    fn put_recording(&mut self, recording: Recording) {
        self.recordings.insert(recording.id.clone(), Arc::new(recording));
    }

    pub(crate) fn begin_replay(&mut self, replay: &Replay) -> Result<Outcome, Rejection> {
        let id = &replay.id;
        check_task_id(id).map_err(|_| Rejection::ReplayId(id.to_string()))?;
        if self.replays.contains_key(id) {
            return Err(Rejection::ReplayExists(id.to_string()));
        }

        if self.replays.len() >= REPLAYS_MAX {
            let ended = self.replays.values().filter(|replay| replay.status != JobStatus::Running);
            let oldest = ended.min_by_key(|replay| replay.date).ok_or(Rejection::TooManyReplays)?;
            self.delete_replay(&oldest.id.clone());
        }

        self.put_replay(replay.clone());
        Ok(Outcome::Done)
    }

    /// A replay that was deleted meanwhile stays deleted.
    pub(crate) fn end_replay(&mut self, id: &Name, end: &JobEnd, outcome: &Arc<[u8]>) -> Outcome {
        if let Some(replay) = self.replays.get(id) {
            let JobEnd { status, error, date } = end.clone();
            self.put_replay(Replay {
                status,
                error,
                date,
                outcome: outcome.clone(),
                ..Replay::clone(replay)
            });
        }
        Outcome::Done
    }

    pub(crate) fn delete_replay(&mut self, id: &Name) -> Outcome {
        self.replays.remove(id);
        Outcome::Done
    }

    fn put_replay(&mut self, replay: Replay) {
        self.replays.insert(replay.id.clone(), Arc::new(replay));
    }
}

fn failed(why: &str, date: Time) -> JobEnd {
    JobEnd { status: JobStatus::Failed, error: why.to_owned(), date }
}
