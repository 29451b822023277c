//! Keeps the last snapshot, and has a new one collected when it is too old. However many ask, one collection runs.

use crate::collector::{Collector, Snapshot};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, timeout};

/// Longest wait for a collection. Prometheus waits for ten seconds unless it is told otherwise.
const WAIT: Duration = Duration::from_secs(8);

pub struct Cache {
    collector: Arc<Mutex<Collector>>,
    latest: watch::Sender<Latest>,
}

type Collected = Result<Arc<Snapshot>, String>;

#[derive(Clone)]
struct Latest {
    collected: Collected,
    at: Instant,
}

impl Cache {
    pub fn new(collector: Collector) -> Cache {
        let none =
            Err("the first collection is still under way: try again, or raise scrape_timeout".to_owned());
        let latest = watch::Sender::new(Latest { collected: none, at: Instant::now() });
        Cache { collector: Arc::new(Mutex::new(collector)), latest }
    }

    /// A snapshot that is no older than `age_max`, unless collecting takes longer than a client may wait: then the last one.
    pub async fn get(&self, age_max: Duration) -> Collected {
        // What is sent after this line is seen.
        let mut changes = self.latest.subscribe();
        let latest = changes.borrow_and_update().clone();
        if latest.collected.is_ok() && latest.at.elapsed() < age_max {
            return latest.collected;
        }

        if let Ok(mut collector) = self.collector.clone().try_lock_owned() {
            let sender = self.latest.clone();
            // A task of its own: it goes on when the client that asked is gone.
            tokio::spawn(async move {
                let at = Instant::now();
                let collected = collector.collect().await.map(Arc::new);
                // Whoever asks after the news must find the collector free.
                drop(collector);
                let previous = sender.send_replace(Latest { collected: collected.clone(), at });
                log(&previous.collected, &collected);
            });
        }

        // If the time is over, the last snapshot is the best there is.
        let _ = timeout(WAIT, changes.changed()).await;
        changes.borrow().collected.clone()
    }
}

/// Logs changes only: what fails is tried again and again.
fn log(previous: &Collected, now: &Collected) {
    match now {
        Err(why) if previous.as_ref().err() != Some(why) => tracing::error!("cannot collect: {why}"),
        Err(_) => {}
        Ok(snapshot) => {
            if previous.is_err() {
                tracing::info!(containers = snapshot.containers.len(), "collecting");
            }
            let failed_before = previous.as_ref().map_or(0, |previous| previous.failed);
            if let Some(problem) = snapshot.problem.as_ref().filter(|_| snapshot.failed != failed_before) {
                tracing::warn!(containers = snapshot.failed, "something is missing, for example: {problem}");
            }
        }
    }
}
