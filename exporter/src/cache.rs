//! Caches the last snapshot, and collects a new one when it is too old. Concurrent requests share one collection.

use crate::collector::{Collector, Snapshot};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, timeout};

/// Longest wait for a collection. Prometheus' default scrape timeout is ten seconds.
const COLLECTION_TIMEOUT: Duration = Duration::from_secs(8);

pub struct Cache {
    collector: Arc<Mutex<Collector>>,
    latest: watch::Sender<CacheEntry>,
}

type CollectionResult = Result<Arc<Snapshot>, String>;

#[derive(Clone)]
struct CacheEntry {
    collected: CollectionResult,
    at: Instant,
}

impl Cache {
    pub fn new(collector: Collector) -> Cache {
        let none =
            Err("the first collection is still under way: try again, or raise scrape_timeout".to_owned());
        let latest = watch::Sender::new(CacheEntry { collected: none, at: Instant::now() });
        Cache { collector: Arc::new(Mutex::new(collector)), latest }
    }

    /// A snapshot that is no older than `age_max`, unless collecting takes longer than a client may wait: then the last one.
    pub async fn get(&self, age_max: Duration) -> CollectionResult {
        // Subscribe first, so that a collection that finishes from now on is not missed.
        let mut changes = self.latest.subscribe();
        let latest = changes.borrow_and_update().clone();
        if latest.collected.is_ok() && latest.at.elapsed() < age_max {
            return latest.collected;
        }

        if let Ok(mut collector) = self.collector.clone().try_lock_owned() {
            let sender = self.latest.clone();
            // A separate task, so that the collection continues if the client disconnects.
            tokio::spawn(async move {
                let at = Instant::now();
                let collected = collector.collect().await.map(Arc::new);
                // Unlock before publishing. Otherwise a request could find the collector busy, and wait for a result that
                // was already sent.
                drop(collector);
                let previous = sender.send_replace(CacheEntry { collected: collected.clone(), at });
                log(&previous.collected, &collected);
            });
        }

        // After a timeout, the last snapshot is returned.
        let _ = timeout(COLLECTION_TIMEOUT, changes.changed()).await;
        changes.borrow().collected.clone()
    }
}

/// Logs only changes, because a failing collection is retried constantly.
fn log(previous: &CollectionResult, now: &CollectionResult) {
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
