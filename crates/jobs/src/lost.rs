//! Ends recordings and replays that the catalog has as running and that nobody makes. That happens when a member does
//! not learn whether the catalog took their begin or their deletion.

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
enum Lost {
    Recording(Name),
    Replay(Name),
}

/// Looks for lost jobs of this member until the engine is gone.
pub async fn end_lost_jobs(jobs: Weak<Jobs>) {
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let Some(jobs) = jobs.upgrade().filter(|jobs| !jobs.engine.host.is_stopping()) else { return };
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
        // The first call ends what the last process was doing.
        self.recordings_folder().await?;
        // A job may have ended in order a moment ago, and this member does not know it yet.
        self.know_latest().await?;
        for lost in self.lost_jobs().intersection(&lost).cloned() {
            let end =
                JobEnd { status: JobStatus::Failed, error: REASON.to_owned(), date: shard::clock::wall() };
            self.engine
                .propose(match lost {
                    Lost::Recording(id) => Command::EndRecording { id, size: 0, end },
                    Lost::Replay(id) => Command::EndReplay { id, end, outcome: Arc::default() },
                })
                .await?;
        }
        Ok(())
    }

    fn lost_jobs(&self) -> BTreeSet<Lost> {
        let (catalog, me, own) = (self.engine.catalog(), self.engine.host.replicated.me, &self.local);
        let is_lost =
            |member, status, is_made: bool| member == me && status == JobStatus::Running && !is_made;
        let recordings = catalog
            .recordings()
            .filter(|one| is_lost(one.member, one.status, own.recordings.get(&one.id).is_some()))
            .map(|one| Lost::Recording(one.id.clone()));
        let replays = catalog
            .replays()
            .filter(|one| is_lost(one.member, one.status, own.replays.get(&one.id).is_some()))
            .map(|one| Lost::Replay(one.id.clone()));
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
    async fn what_nobody_makes_ends_with_a_reason() {
        let dir = tempfile::tempdir().expect("a folder");
        let data_dir = DataDir::open(dir.path()).expect("the data directory");
        let options = Options { shards: 1, workers: 1, ..Options::new(dir.path()) };
        let engine = tokio::task::block_in_place(|| Engine::open(options, data_dir)).expect("it opens");
        let jobs = Jobs::start(&engine).await;
        jobs.recordings_folder().await.expect("a folder");
        // The catalog takes them, and whoever asked for them is told that this is unknown.
        let (member, status) = (engine.host.replicated.me, JobStatus::Running);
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
            engine.propose(Command::BeginRecording { recording }).await.expect("it is taken");
        }
        engine.propose(Command::BeginReplay { replay }).await.expect("it is taken");
        let has_ended = || engine.catalog().replay("p").is_some_and(|replay| replay.status != status);
        test_support::until("the replay to end", has_ended).await;
        let ends: Vec<_> = engine.catalog().recordings().map(|one| (one.status, one.error.clone())).collect();
        let running = (status, String::new());
        assert_eq!(ends, [running.clone(), running, (JobStatus::Failed, REASON.to_owned())]);
        assert_eq!(engine.catalog().replay("p").expect("it is there").error, REASON);
        engine.stop(Duration::from_secs(20)).await;
    }
}
