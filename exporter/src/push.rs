//! Pushes line protocol to Farad. Failed writes stay in a bounded queue, and are retried with the same `Idempotency-Key`,
//! so that they count once.

use crate::cache::Cache;
use crate::lines::lines;
use crate::settings::Push;
use reqwest::{Client, StatusCode, Url};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{MissedTickBehavior, interval, sleep};

/// Most bytes of one request.
const BATCH_BYTES_MAX: usize = 1 << 20;

/// Beyond this, the oldest lines are dropped.
const QUEUE_BYTES_MAX: usize = 32 << 20;

const SILENCE_MAX: Duration = Duration::from_secs(10);
const RETRY_MIN: Duration = Duration::from_millis(500);
const RETRY_MAX: Duration = Duration::from_secs(30);

/// Lines since the start.
#[derive(Debug, Default)]
pub struct Counters {
    pub accepted: AtomicU64,
    pub dropped: AtomicU64,
}

struct Batch {
    key: String,
    body: String,
    lines: u64,
}

#[derive(Default)]
struct Queue {
    batches: Mutex<VecDeque<Arc<Batch>>>,
    filled: Notify,
    counters: Arc<Counters>,
}

/// Why a batch was not written.
enum Failure {
    /// Retrying cannot help.
    Refused(String),
    /// The next attempt may succeed, after the wait that the server asked for.
    Retry(String, Option<Duration>),
}

/// Collects and pushes until the process ends.
pub async fn run(push: Push, cache: Arc<Cache>, counters: Arc<Counters>) -> Result<(), String> {
    let client = http_client::client(&http_client::Tls::default(), Some(SILENCE_MAX))?;
    let queue = Arc::new(Queue { counters, ..Queue::default() });
    tokio::join!(fill(&queue, &push, &cache), send(&queue, &push.urls, &client));
    Ok(())
}

async fn fill(queue: &Queue, push: &Push, cache: &Cache) {
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let process = uuid::Uuid::new_v4();
    let mut previous = None;
    let mut number = 0_u64;
    let mut ticks = interval(push.interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

    loop {
        ticks.tick().await;
        // The cache logs why there is none.
        let Ok(snapshot) = cache.get(Duration::ZERO).await else { continue };

        // A collection that takes long leaves the old one in place.
        if previous.as_ref().is_some_and(|previous| Arc::ptr_eq(previous, &snapshot)) {
            continue;
        }

        for (body, lines) in bodies(lines(&snapshot, previous.as_deref(), host.trim())) {
            number += 1;
            queue.add(Batch { key: format!("docker-stats-{process}-{number}"), body, lines });
        }
        previous = Some(snapshot);
    }
}

/// Joins lines to bodies of requests, each with its number of lines.
fn bodies(lines: Vec<String>) -> Vec<(String, u64)> {
    let mut bodies: Vec<(String, u64)> = Vec::new();
    for line in lines {
        match bodies.last_mut() {
            Some((body, count)) if body.len() + line.len() <= BATCH_BYTES_MAX => {
                body.push_str(&line);
                *count += 1;
            }
            _ => bodies.push((line, 1)),
        }
    }
    bodies
}

impl Queue {
    fn batches(&self) -> MutexGuard<'_, VecDeque<Arc<Batch>>> {
        self.batches.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(&self, batch: Batch) {
        let mut batches = self.batches();
        batches.push_back(Arc::new(batch));
        while batches.iter().map(|batch| batch.body.len()).sum::<usize>() > QUEUE_BYTES_MAX {
            let lines = batches.pop_front().map_or(0, |oldest| oldest.lines);
            self.counters.dropped.fetch_add(lines, Relaxed);
            tracing::warn!(lines, "dropped the oldest lines: the queue for Farad is full");
        }
        self.filled.notify_one();
    }

    /// The oldest batch, which stays until it is done.
    async fn next(&self) -> Arc<Batch> {
        loop {
            if let Some(batch) = self.batches().front().cloned() {
                return batch;
            }
            self.filled.notified().await;
        }
    }

    /// Removes a batch, unless it was dropped meanwhile.
    fn done(&self, batch: &Arc<Batch>, counter: &AtomicU64) {
        let mut batches = self.batches();
        if batches.front().is_some_and(|front| Arc::ptr_eq(front, batch)) {
            batches.pop_front();
            counter.fetch_add(batch.lines, Relaxed);
        }
    }
}

/// Writes one batch after the other, to the next member after each failure.
async fn send(queue: &Queue, urls: &[Url], client: &Client) {
    let mut members = urls.iter().cycle();
    let mut backoff = limits::Backoff::new(RETRY_MIN, RETRY_MAX);
    let Some(mut url) = members.next() else { return };

    let mut failing = false;
    loop {
        let batch = queue.next().await;
        match write(client, url, &batch).await {
            Ok(()) => {
                queue.done(&batch, &queue.counters.accepted);
                if std::mem::take(&mut failing) {
                    tracing::info!("Farad accepts lines again");
                }
                backoff.reset();
            }
            Err(Failure::Refused(why)) => {
                queue.done(&batch, &queue.counters.dropped);
                tracing::error!(lines = batch.lines, "dropped lines that Farad rejected: {why}");
            }
            Err(Failure::Retry(why, retry_after)) => {
                // Log only the first failure of an outage.
                if !std::mem::replace(&mut failing, true) {
                    tracing::warn!("cannot write to Farad, retrying: {why}");
                }
                sleep(retry_after.unwrap_or(backoff.fail()).min(RETRY_MAX)).await;
                url = members.next().unwrap_or(url);
            }
        }
    }
}

async fn write(client: &Client, url: &Url, batch: &Batch) -> Result<(), Failure> {
    let request = client.post(url.clone()).header("Idempotency-Key", &batch.key).body(batch.body.clone());
    let host = url.host_str().unwrap_or_default();
    let response = request.send().await;
    let response = response
        .map_err(|error| Failure::Retry(format!("{host}: {}", http_client::root_cause(&error)), None))?;
    let status = response.status();
    let retry_after = http_client::retry_after(&response);

    if status.is_success() {
        return Ok(());
    }

    let text = http_client::beginning(response, 500).await;
    let why = format!("{host}: {status}: {}", String::from_utf8_lossy(&text).trim());
    match status {
        StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS => Err(Failure::Retry(why, retry_after)),
        status if status.is_server_error() => Err(Failure::Retry(why, retry_after)),
        _ => Err(Failure::Refused(why)),
    }
}
