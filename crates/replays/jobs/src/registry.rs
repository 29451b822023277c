//! The recordings and replays running on this member.

use engine::TaskError;
use model::Name;
use parking_lot::Mutex;
use pipeline::task::Task;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;

/// Maximum concurrent jobs of each kind on a member.
const RUNNING_MAX: usize = 10;

#[derive(Default)]
pub struct Job {
    /// From 0 to 1, as the bits of a float.
    done: AtomicU64,
    /// Bytes of the file so far.
    bytes: AtomicU64,
    stopped: watch::Sender<bool>,
    /// Set when it has left its registry.
    ended: watch::Sender<bool>,
    /// The task that is replayed, with its encoded definition.
    task: OnceLock<(Arc<Task>, Vec<u8>)>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Progress {
    /// From 0 to 1.
    pub done: f64,
    /// Bytes of the file so far.
    pub bytes: u64,
}

impl Job {
    pub fn set_done(&self, done: f64) {
        self.done.store(done.clamp(0.0, 1.0).to_bits(), Relaxed);
    }

    pub fn set_task(&self, task: Arc<Task>, definition: Vec<u8>) {
        // A job has one task.
        let _ = self.task.set((task, definition));
    }

    pub fn task(&self) -> Option<&(Arc<Task>, Vec<u8>)> {
        self.task.get()
    }

    pub fn set_bytes(&self, bytes: u64) {
        self.bytes.store(bytes, Relaxed);
    }

    fn progress(&self) -> Progress {
        Progress { done: f64::from_bits(self.done.load(Relaxed)), bytes: self.bytes.load(Relaxed) }
    }

    pub fn stop(&self) {
        self.stopped.send_replace(true);
    }

    pub fn is_stopped(&self) -> bool {
        *self.stopped.borrow()
    }

    /// Resolves when the job is asked to stop.
    pub async fn stopped(&self) {
        // The sender is alive as long as the job.
        let _ = self.stopped.subscribe().wait_for(|stopped| *stopped).await;
    }

    /// Returns `None` if the job is stopped before `work` completes.
    pub async fn unless_stopped<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            done = work => Some(done),
            () = self.stopped() => None,
        }
    }
}

#[derive(Default)]
pub struct Registry(Mutex<BTreeMap<Name, Arc<Job>>>);

/// Removes the job from its registry on drop.
pub struct JobGuard {
    pub job: Arc<Job>,
    id: Name,
    registry: Arc<Registry>,
}

impl Drop for JobGuard {
    fn drop(&mut self) {
        self.registry.0.lock().remove(&self.id);
        self.job.ended.send_replace(true);
    }
}

impl Registry {
    /// `what` names the jobs, for the error if too many run.
    pub fn begin(self: &Arc<Self>, id: &str, what: &str) -> Result<JobGuard, TaskError> {
        let mut jobs = self.0.lock();
        if jobs.contains_key(id) {
            return Err(TaskError::Invalid(format!("{id} is already in progress")));
        }

        if jobs.len() >= RUNNING_MAX {
            return Err(TaskError::Unavailable(format!(
                "{RUNNING_MAX} {what} are already running on this server: wait until one has ended, or delete one"
            )));
        }

        let id: Name = id.into();
        let job: Arc<Job> = Arc::default();
        jobs.insert(id.clone(), job.clone());
        Ok(JobGuard { job, id, registry: self.clone() })
    }

    pub fn get(&self, id: &str) -> Option<Arc<Job>> {
        self.0.lock().get(id).cloned()
    }

    /// Stops a job and runs `delete`. If that succeeds, waits until the ID is free for a new job.
    pub async fn delete<T>(
        &self,
        id: &str,
        delete: impl Future<Output = Result<T, TaskError>>,
    ) -> Result<T, TaskError> {
        let Some(job) = self.get(id) else { return delete.await };
        job.stop();
        let deleted = delete.await?;
        // The sender is alive as long as the job.
        let _ = job.ended.subscribe().wait_for(|ended| *ended).await;
        Ok(deleted)
    }

    pub fn progress(&self) -> BTreeMap<Name, Progress> {
        self.0.lock().iter().map(|(id, job)| (id.clone(), job.progress())).collect()
    }

    pub fn stop_all(&self) {
        for job in self.0.lock().values() {
            job.stop();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn the_id_of_a_job_is_free_when_its_deletion_returns() {
        let registry = Arc::new(Registry::default());
        let running = registry.begin("a", "replays").unwrap();
        let mut deletion = Box::pin(registry.delete("a", async { Ok(()) }));
        assert!((&mut deletion).now_or_never().is_none());
        assert!(running.job.is_stopped());
        drop(running);
        assert!(deletion.now_or_never().is_some());
        assert!(registry.begin("a", "replays").is_ok());
    }
}
