//! Recordings of the past: the points that running tasks have recently received, read from the shard logs.
//!
//! The member that writes the file fetches each shard's log from its leader, one piece at a time ([`crate::piece`]), and
//! merges the points in arrival order.

use super::disk_space::DiskQuota;
use super::stream::{selectors, write_point};
use super::{RecordingView, file_failure};
use crate::Jobs;
use crate::messages::Order;
use crate::piece::{PastPoint, Piece, PieceRequest, TaskSelector};
use crate::registry::{self, Job};
use catalog::{Selector, TaskKind};
use cluster::MemberId;
use engine::TaskError;
use limits::{Failure, transient};
use model::units::SECOND;
use model::{Name, Time};
use recording::{RecordingDirectory, StreamWriter};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const PIECE_TIMEOUT: Duration = Duration::from_secs(10);

/// How long to retry until a shard has a responsive leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(30);

const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// The prefix of the remark on a recording without points.
pub const EMPTY: &str = "it is empty";

/// The points of one shard that are not in the file yet.
struct Source {
    points: VecDeque<PastPoint>,
    /// The request for the next piece. `None` after the last one.
    next: Option<PieceRequest>,
}

impl Jobs {
    /// Records the points that a running task has received in the last `past`.
    pub async fn record_past(
        &self,
        id: String,
        task: &str,
        past: Duration,
    ) -> Result<RecordingView, TaskError> {
        self.catch_up().await?;
        let received = self.received_by(task)?;
        let (directory, id, running) = self.begin_recording(id, TaskKind::Stream).await?;
        if let Some(jobs) = self.weak.upgrade() {
            tokio::spawn(jobs.write_past(directory, id.clone(), running, received, past));
        }
        self.begun_recording(&id).await
    }

    /// The points that a running task has received.
    fn received_by(&self, task: &str) -> Result<Vec<TaskSelector>, TaskError> {
        self.stored_stream_task(task)?;
        let running = self.engine.host.router.task(task).ok_or_else(|| {
            TaskError::Invalid(format!(
                "task {task} is not running, so the server has no past points of it: enable it first, or record live data"
            ))
        })?;
        Ok(selectors(&running).map(|selector| (selector, running.id.clone())).collect())
    }

    /// The points of `wanted` that running tasks have received. Each measurement comes from the task that was started first.
    pub(crate) fn received(&self, wanted: &[Selector]) -> Vec<TaskSelector> {
        let mut tasks = self.engine.host.router.tasks().to_vec();
        let catalog = self.engine.catalog();
        tasks.sort_by_key(|task| catalog.run(&task.id).map(|run| run.revision));
        drop(catalog);

        let mut received: Vec<TaskSelector> = Vec::new();
        for task in &tasks {
            for selector in selectors(task) {
                for common in wanted.iter().filter_map(|wanted| wanted.common(&selector)) {
                    if !received.iter().any(|(known, _)| known.common(&common).as_ref() == Some(&common)) {
                        received.push((common, task.id.clone()));
                    }
                }
            }
        }
        received
    }

    async fn write_past(
        self: Arc<Self>,
        directory: RecordingDirectory,
        id: Name,
        running: registry::JobGuard,
        received: Vec<TaskSelector>,
        past: Duration,
    ) {
        let merged = async {
            // The semaphore is never closed.
            let _permit = self.local.merges.acquire().await;
            self.merge_past(&directory, &id, &received, past, &running.job).await
        };

        let recorded = tokio::select! {
            recorded = merged => recorded,
            () = running.job.stopped() => return,
        };
        self.end_recording(&id, recorded).await;
    }

    /// Writes the file in `directory`. Returns its size, and a remark if it covers much less than `past`. The caller must hold a
    /// permit of [`crate::local::Local::merges`].
    pub(crate) async fn merge_past(
        &self,
        directory: &RecordingDirectory,
        id: &str,
        received: &[TaskSelector],
        past: Duration,
        job: &Job,
    ) -> Result<(u64, String), Failure> {
        let local = &self.local;
        let all = self.recordings_directory().await?;
        let mut quota = DiskQuota::new(all, &local.path, local.bytes_max)?;
        let mut writer = directory.record_stream(id).map_err(file_failure)?;
        let past = Time::try_from(past.as_nanos()).unwrap_or(Time::MAX);
        let now = shard::clock::wall();
        let requested = now.saturating_sub(past);
        let since = requested.max(self.engine.series_freed_at().await);
        let source = |shard| Source {
            points: VecDeque::new(),
            next: Some(PieceRequest { received: received.to_vec(), shard, since, from: None }),
        };
        let mut sources: Vec<Source> = (0..self.engine.options().shards).map(source).collect();

        let mut first = None;
        loop {
            futures::future::try_join_all(sources.iter_mut().map(|source| self.refill(source))).await?;
            let Some(next) =
                sources.iter().filter_map(|source| source.points.front()).map(PastPoint::place).min()
            else {
                break;
            };

            first.get_or_insert(next.0);
            job.set_done(next.0.saturating_sub(since) as f64 / now.saturating_sub(since).max(1) as f64);
            tokio::task::block_in_place(|| write_merged(&mut sources, &mut writer))?;
            job.set_bytes(writer.bytes());
            quota.check(writer.bytes())?;
        }

        let bytes = writer.finish().map_err(file_failure)?.bytes;
        Ok((bytes, coverage_remark(first, requested, now)))
    }

    /// Fetches a shard's next points if its buffer is empty and more exist.
    async fn refill(&self, source: &mut Source) -> Result<(), Failure> {
        while source.points.is_empty()
            && let Some(request) = &mut source.next
        {
            let piece = self.fetch_piece(request).await?;
            source.points = piece.points.into();
            match piece.next {
                None => source.next = None,
                next => request.from = next,
            }
        }
        Ok(())
    }

    /// Requests a piece of a shard's log from its current leader.
    async fn fetch_piece(&self, request: &PieceRequest) -> Result<Piece, Failure> {
        let started = Instant::now();
        loop {
            let mut why = String::new();
            for member in self.replicas_of(request.shard) {
                match self.order(member, Order::Past(request.clone()), PIECE_TIMEOUT).await {
                    Ok(reply) => return Ok(reply.past),
                    Err(error) => why = format!("{}: {error}", self.member_name(member)),
                }
            }

            if started.elapsed() > LEADER_TIMEOUT {
                return Err(transient!(
                    "no member can provide the points of shard {}: {why}; try again",
                    request.shard
                ));
            }

            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    /// The members that may lead a shard, the most likely one first.
    fn replicas_of(&self, shard: u32) -> Vec<MemberId> {
        let catalog = self.engine.catalog();
        let Some(place) = catalog.place(shard) else { return vec![self.engine.member_id()] };
        let others = place.replicas.iter().filter(|member| **member != place.leader);
        std::iter::once(place.leader).chain(others.copied()).collect()
    }
}

/// Writes points in order until a shard's buffer needs a refill.
fn write_merged(sources: &mut [Source], writer: &mut StreamWriter) -> Result<(), Failure> {
    loop {
        let next = sources.iter_mut().filter(|source| !source.points.is_empty());
        let Some(source) = next.min_by_key(|source| source.points.front().map(PastPoint::place)) else {
            return Ok(());
        };
        let Some(point) = source.points.pop_front() else { return Ok(()) };
        write_point(writer, &point.db, &point.rp, &point.line)?;
        if source.points.is_empty() && source.next.is_some() {
            return Ok(());
        }
    }
}

/// Describes how far back the points go, or returns an empty string if they cover about the requested time.
fn coverage_remark(first: Option<Time>, since: Time, now: Time) -> String {
    let requested = now - since;
    match first.map(|first| now - first) {
        None => format!("{EMPTY}: the server has no points that the task received in this time"),
        Some(covered) if covered >= requested - requested / 10 => String::new(),
        Some(covered) => format!(
            "it goes back {} only: the server has no earlier points of the task",
            gofmt::duration((covered / SECOND).max(1) * SECOND)
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_recording_reports_how_far_back_it_goes() {
        let now = 10_000 * SECOND;
        let remark = |first: Option<Time>| {
            coverage_remark(first.map(|ago| now - ago * SECOND), now - 600 * SECOND, now)
        };
        assert_eq!(remark(Some(600)), "");
        assert_eq!(remark(Some(541)), "");
        assert_eq!(
            remark(Some(200)),
            "it goes back 3m20s only: the server has no earlier points of the task"
        );
        assert!(remark(None).starts_with("it is empty"));
    }
}
