//! Stream recordings: the points that clients write to any member until a stop time.

use super::disk_space::DiskQuota;
use super::{RecordingView, file_failure, new_id, unavailable};
use crate::Jobs;
use crate::local::WriterMessage;
use crate::messages::Order;
use crate::registry::{Job, JobGuard};
use catalog::{Command, Recording, Selector, TaskKind};
use engine::TaskError;
use limits::{Failure, permanent};
use member::tap::TAPS_MAX;
use member::wire::SettleStage;
use model::{Name, Time};
use pipeline::task::Task;
use recording::StreamWriter;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

/// Capacity of the file writer's queue, in messages of 1 MB.
const QUEUE_CAPACITY: usize = 16;

/// Timeout for the other members to flush their last points.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(20);

type WriterHandle = JoinHandle<Result<u64, Failure>>;

impl Jobs {
    /// Records the points that a task reads, whether it runs or not, until `stop`.
    pub async fn record_stream(
        &self,
        id: String,
        task: &str,
        stop: Time,
    ) -> Result<RecordingView, TaskError> {
        self.catch_up().await?;
        let directory = self.recordings_directory().await?;
        let id = new_id(id);
        let reads = self.selectors(&*self.stored_stream_task(task)?).await?;
        self.check_taps()?;

        let running = self.local.recordings.begin(&id, "recordings")?;
        let local = &self.local;
        let quota = DiskQuota::new(directory, &local.path, local.bytes_max)?;
        let writer = directory.record_stream(&id).map_err(unavailable)?;
        let (sender, points) = mpsc::channel(QUEUE_CAPACITY);
        let id: Name = id.as_str().into();
        let recording = Recording { reads, ..self.new_recording(&id, TaskKind::Stream) };
        let begun = recording.date;

        local.writers.lock().insert(id.clone(), sender);
        let applied = self.engine.propose(Command::BeginRecording { recording }).await;
        let applied = match applied {
            Ok(applied) => applied,
            Err(error) => {
                local.writers.lock().remove(&id);
                return Err(error);
            }
        };

        // After this, all members forward the points that they receive.
        self.engine.membership.settle(applied.index, SettleStage::InForce).await;
        let job = running.job.clone();
        let written = tokio::task::spawn_blocking(move || write(writer, points, quota, &job));
        tokio::spawn(end(self.weak.clone(), id.clone(), running, written, (begun, stop)));
        self.begun_recording(&id).await
    }

    /// A recording that has just begun, or has ended already.
    pub(super) async fn begun_recording(&self, id: &str) -> Result<RecordingView, TaskError> {
        let deleted = || TaskError::Invalid(format!("recording {id} was deleted meanwhile"));
        self.recording(id).await.ok_or_else(deleted)
    }

    pub(super) fn stored_stream_task(&self, task: &str) -> Result<Arc<catalog::Task>, TaskError> {
        let stored = self.engine.stored_task(task)?;
        if stored.kind == TaskKind::Stream {
            return Ok(stored);
        }
        Err(TaskError::Invalid(format!(
            "task {task} is a batch task: record what its queries return, with kapacitor record batch"
        )))
    }

    /// The points that a task reads, whether it is stored or not.
    pub(crate) async fn selectors(&self, task: &catalog::Task) -> Result<Vec<Selector>, TaskError> {
        let (built, _) = self.engine.build_for_replay(task, "main").await?;
        let reads: Vec<Selector> = selectors(&built).collect();
        if reads.is_empty() {
            return Err(TaskError::Invalid(format!(
                "task {} reads no points: its from nodes name none of its databases and retention policies",
                task.id
            )));
        }
        Ok(reads)
    }

    fn check_taps(&self) -> Result<(), TaskError> {
        if self.engine.host.router.taps().len() < TAPS_MAX {
            return Ok(());
        }
        Err(TaskError::Unavailable(format!(
            "{TAPS_MAX} stream recordings are already running: wait until one has ended, or delete one"
        )))
    }

    /// Waits for all members to flush their points. Returns a remark about missing ones.
    async fn last_points(&self, id: &Name) -> String {
        let me = self.engine.member_id();
        let mut members = vec![me];
        members.extend(self.engine.catalog().members().map(|member| member.id).filter(|id| *id != me));

        let requests = members.into_iter().map(|member| async move {
            let order = Order::EndTap { recording: id.clone() };
            (member, self.order(member, order, FLUSH_TIMEOUT).await)
        });
        let mut missed = 0;
        let mut unresponsive = Vec::new();

        for (member, reply) in futures::future::join_all(requests).await {
            match reply {
                Ok(reply) => missed += reply.missed,
                Err(_) => unresponsive.push(self.member_name(member)),
            }
        }

        if missed > 0 {
            format!("{missed} points are missing: the recording did not keep up with the writes")
        } else if unresponsive.is_empty() {
            String::new()
        } else {
            format!("points may be missing: {} did not respond at the end", unresponsive.join(", "))
        }
    }
}

pub(super) fn selectors(task: &Task) -> impl Iterator<Item = Selector> {
    task.selections().map(|(db, rp, measurement)| Selector {
        db: db.clone(),
        rp: rp.clone(),
        measurement: measurement.cloned(),
    })
}

/// Waits for the end of a recording and collects the last points. Holds no strong reference to the engine while waiting.
async fn end(
    jobs: Weak<Jobs>,
    id: Name,
    running: JobGuard,
    mut written: WriterHandle,
    (begun, stop): (Time, Time),
) {
    let job = &running.job;
    let failed = tokio::select! {
        () = wait(job, begun, stop) => None,
        () = job.stopped() => None,
        failed = &mut written => Some(failed),
    };

    let Some(jobs) = jobs.upgrade() else { return };
    let writers = &jobs.local.writers;
    if job.is_stopped() {
        // It was deleted, or the server is stopping and the next start cleans up.
        writers.lock().remove(&id);
        return;
    }

    let missing = if failed.is_none() { jobs.last_points(&id).await } else { String::new() };
    let writer = writers.lock().remove(&id);
    if let Some(writer) = writer {
        // A writer that has dropped its receiver has failed, and returns the error.
        let _ = writer.send(WriterMessage::End).await;
    }

    let ended = match failed {
        Some(failed) => failed,
        None => written.await,
    };
    let ended = ended.unwrap_or_else(|error| Err(permanent!("a bug in Farad, please report it: {error}")));
    jobs.end_recording(&id, ended.map(|size| (size, missing))).await;
}

/// Waits until `stop`, updating the job's progress.
async fn wait(job: &Job, begun: Time, stop: Time) {
    const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);
    loop {
        let now = shard::clock::wall();
        if now >= stop {
            return;
        }
        job.set_done((now - begun) as f64 / (stop - begun).max(1) as f64);
        tokio::time::sleep(PROGRESS_INTERVAL.min(Duration::from_nanos((stop - now).unsigned_abs()))).await;
    }
}

/// Skips a point that cannot be recorded.
pub(super) fn write_point(writer: &mut StreamWriter, db: &str, rp: &str, line: &[u8]) -> Result<(), Failure> {
    match writer.write(db, rp, line) {
        Err(recording::Error::BadPoint { .. }) => Ok(()),
        written => written.map_err(file_failure),
    }
}

/// Writes points until the end of the recording. Returns the size of the file.
fn write(
    mut writer: StreamWriter,
    mut received: mpsc::Receiver<WriterMessage>,
    mut quota: DiskQuota,
    job: &Job,
) -> Result<u64, Failure> {
    loop {
        let points = match received.blocking_recv() {
            Some(WriterMessage::Points(points)) => points,
            Some(WriterMessage::End) => break,
            None => return Err(permanent!("it was stopped")),
        };
        points.lines().try_for_each(|line| write_point(&mut writer, &points.db, &points.rp, line))?;
        job.set_bytes(writer.bytes());
        quota.check(writer.bytes())?;
    }

    writer.finish().map(|summary| summary.bytes).map_err(file_failure)
}
