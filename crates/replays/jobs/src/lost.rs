//! Fails orphaned recordings and replays: those that the catalog lists as running but no member executes. They arise when a
//! member does not learn whether their start or deletion was committed.

use crate::Jobs;
use catalog::{Command, JobEnd, JobStatus};
use engine::TaskError;
use model::Name;
use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_secs(2);

const REASON: &str = "it was interrupted, because the members could not agree on it: start it again";

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum OrphanedJob {
    Recording(Name),
    Replay(Name),
}

/// Polls for this member's orphaned jobs until the engine stops.
pub async fn end_lost_jobs(jobs: Weak<Jobs>) {
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let Some(jobs) = jobs.upgrade().filter(|jobs| !jobs.engine.is_stopping()) else { return };
        if let Err(error) = jobs.end_lost().await {
            tracing::warn!(%error, "interrupted recordings or replays are still shown as running; retrying");
        }
    }
}

impl Jobs {
    async fn end_lost(&self) -> Result<(), TaskError> {
        let lost = self.lost_jobs();
        if lost.is_empty() {
            return Ok(());
        }

        // The first call ends the jobs of the previous process.
        self.recordings_directory().await?;

        // A job may have just finished normally without this member having applied that yet.
        self.catch_up().await?;
        for lost in self.lost_jobs().intersection(&lost).cloned() {
            let end =
                JobEnd { status: JobStatus::Failed, error: REASON.to_owned(), date: shard::clock::wall() };
            let command = match lost {
                OrphanedJob::Recording(id) => Command::EndRecording { id, size: 0, end },
                OrphanedJob::Replay(id) => Command::EndReplay { id, end, outcome: Arc::default() },
            };
            self.engine.propose(command).await?;
        }
        Ok(())
    }

    fn lost_jobs(&self) -> BTreeSet<OrphanedJob> {
        let catalog = self.engine.catalog();
        let me = self.engine.member_id();
        let local = &self.local;
        let is_lost =
            |member, status, is_running: bool| member == me && status == JobStatus::Running && !is_running;
        let recordings = catalog
            .recordings()
            .filter(|job| is_lost(job.member, job.status, local.recordings.get(&job.id).is_some()))
            .map(|job| OrphanedJob::Recording(job.id.clone()));

        let replays = catalog
            .replays()
            .filter(|job| is_lost(job.member, job.status, local.replays.get(&job.id).is_some()))
            .map(|job| OrphanedJob::Replay(job.id.clone()));
        recordings.chain(replays).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use catalog::{Recording, Replay, TaskKind};
    use engine::{Engine, Options};
    use store::DataDir;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn orphaned_jobs_fail_with_a_reason() {
        let dir = tempfile::tempdir().expect("a directory");
        let data_dir = DataDir::open(dir.path()).expect("the data directory");
        let options = Options { shards: 1, workers: 1, ..Options::new(dir.path()) };
        let engine = tokio::task::block_in_place(|| Engine::open(options, data_dir)).expect("it opens");
        let jobs = Jobs::start(&engine).await;
        jobs.recordings_directory().await.expect("a directory");

        // Simulates jobs that were committed although their proposer saw an unknown outcome.
        let member = engine.member_id();
        let status = JobStatus::Running;
        let recording = Recording {
            id: "r".into(),
            kind: TaskKind::Stream,
            member,
            date: 1,
            size: 0,
            status,
            error: String::new(),
            reads: Vec::new(),
        };
        let other = Recording { id: "other".into(), member: member + 1, ..recording.clone() };

        let replay = Replay {
            id: "p".into(),
            task: "t".into(),
            recording: "r".into(),
            member,
            recording_time: false,
            real_clock: false,
            executes: false,
            date: 1,
            status,
            error: String::new(),
            outcome: Arc::default(),
        };

        let _made = jobs.local.recordings.begin("made", "recordings").expect("a job");
        let made = Recording { id: "made".into(), ..recording.clone() };
        for recording in [recording, other, made] {
            engine.propose(Command::BeginRecording { recording }).await.expect("it is accepted");
        }

        engine.propose(Command::BeginReplay { replay }).await.expect("it is accepted");
        let has_ended = || engine.catalog().replay("p").is_some_and(|replay| replay.status != status);
        test_support::until("the replay to end", has_ended).await;

        let ends: Vec<_> = engine.catalog().recordings().map(|job| (job.status, job.error.clone())).collect();
        let running = (status, String::new());
        assert_eq!(ends, [running.clone(), running, (JobStatus::Failed, REASON.to_owned())]);
        assert_eq!(engine.catalog().replay("p").expect("it is there").error, REASON);
        engine.stop(Duration::from_secs(20)).await;
    }
}
