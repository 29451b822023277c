//! Requests from tasks to InfluxDB: queries, and writes that are retried until InfluxDB accepts or rejects them.

pub mod merge;
pub mod parts;

use crate::Effects;
use crate::clusters::{Clusters, NamedCluster, QUERIES_MAX};
use futures::future::join_all;
use influx::{Error, QueryResponse};
use limits::Backoff;
use parts::Parts;
use pipeline::node::{Call, Influx};
use pipeline::nodes::influxdb_out::{RejectedPoints, encode_response};
use pipeline::nodes::query::response::{End, Part};
use replay::past::of_series;
use shard::entry::POINTS_BYTES_MAX;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Queries that are due together are spread over this time.
const JITTER: Duration = Duration::from_millis(500);

/// Limits on the rows in one log entry, and on their memory.
const PART_ROWS: usize = 50_000;
const PART_BYTES: usize = 4 << 20;

const WRITE_BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(30));

/// Upper bound on a `Retry-After` delay from InfluxDB.
const RETRY_AFTER_MAX: Duration = Duration::from_mins(5);

const PING_INTERVAL: Duration = Duration::from_secs(10);

/// The response to a rejected request.
pub fn refusal(what: &Influx, why: &str) -> Vec<u8> {
    match what {
        Influx::Select { .. } | Influx::Flux { .. } => failed(why),
        Influx::Write { .. } | Influx::CreateDatabase { .. } | Influx::Dropped { .. } => {
            encode_response(&Err(RejectedPoints::all(why.to_owned())))
        }
    }
}

fn failed(why: impl ToString) -> Vec<u8> {
    Part { first: true, series: Vec::new(), end: End::Failed(why.to_string()) }.encode()
}

/// Fails for a part that is too large for the log, which would never accept it.
fn encode(part: &Part) -> Result<Vec<u8>, Error> {
    let bytes = part.encode();
    if bytes.len() <= POINTS_BYTES_MAX {
        Ok(bytes)
    } else {
        Err(Error::InvalidResponse(format!("one row has more than {} MB", POINTS_BYTES_MAX >> 20)))
    }
}

/// Pings an InfluxDB periodically, so that operators see an outage before a task is affected.
pub async fn watch(effects: Weak<Effects>, clusters: Weak<Clusters>, name: String) {
    while let Some(clusters) = effects.upgrade().and_then(|effects| effects.current_influx(&clusters)) {
        let Some(named) = clusters.get(&name) else { return };
        // The client records the outcome.
        let _ = named.cluster.ping().await;
        drop(clusters);
        tokio::time::sleep(PING_INTERVAL).await;
    }
}

impl Effects {
    /// `calls` are from [`merge::take_next`], and `what` is the request of the first.
    pub(super) async fn call_influx(&self, calls: &[Arc<Call>], cluster: &str, what: &Influx) {
        let call = &calls[0];
        let clusters = self.influx.load_full();
        if self.withholds(call) {
            return self.pretend_influx(calls, what).await;
        }

        match what {
            Influx::Select { .. } | Influx::Flux { .. } => match clusters.find(cluster) {
                Ok(named) => self.query(call, named, what).await,
                Err(why) => drop(self.respond(call, true, failed(why)).await),
            },
            Influx::Write { .. } | Influx::CreateDatabase { .. } => self.write(calls, cluster).await,
            // Already counted in `make_calls`.
            Influx::Dropped { .. } => {}
        }
    }

    /// Responds to calls that the trial withholds: writes succeed, and queries have no rows.
    async fn pretend_influx(&self, calls: &[Arc<Call>], what: &Influx) {
        let response = match what {
            Influx::Select { .. } | Influx::Flux { .. } => {
                Part { first: true, series: Vec::new(), end: End::Done }.encode()
            }
            _ => encode_response(&Ok(())),
        };

        // `withholds` records each call. The caller has already recorded the first.
        for call in &calls[1..] {
            self.withholds(call);
        }
        join_all(calls.iter().map(|call| self.respond(call, true, response.clone()))).await;
    }

    async fn query(&self, call: &Call, named: &NamedCluster, what: &Influx) {
        if named.queries.available_permits() < QUERIES_MAX {
            tokio::time::sleep(JITTER.mul_f64(rand::random())).await;
        }

        // The semaphore is never closed.
        let Ok(_permit) = named.queries.acquire().await else { return };
        let read = match named.query(what).await {
            Ok(response) => self.log_response(call, response).await,
            Err(error) => Err(error),
        };

        if let Err(error) = read {
            named.queries_failed.fetch_add(1, Relaxed);
            self.respond(call, true, failed(error)).await;
        }
    }

    /// Logs the rows of a response as they arrive.
    async fn log_response(&self, call: &Call, mut response: QueryResponse) -> Result<(), Error> {
        let mut part = Part { first: true, series: Vec::new(), end: End::More };
        let mut rows = 0;
        let mut bytes = 0;
        let mut continues = false;
        while let Some(series) = response.next().await? {
            rows += series.times.len();
            bytes += series.bytes();
            let partial = series.partial;
            part.series.push(of_series(series, continues));
            continues = partial;

            if rows >= PART_ROWS || bytes >= PART_BYTES {
                // Backpressure: the shard may be slower than InfluxDB.
                self.outlet.wait_for_capacity().await;
                if !self.respond(call, false, encode(&part)?).await {
                    return Ok(());
                }
                part = Part { first: false, series: Vec::new(), end: End::More };
                rows = 0;
                bytes = 0;
                response.release();
            }
        }

        part.end = End::Done;
        self.respond(call, true, encode(&part)?).await;
        Ok(())
    }

    async fn write(&self, calls: &[Arc<Call>], cluster: &str) {
        let term = |call: &Call| self.term(call.identity.shard);
        let mut pending: Vec<(Arc<Call>, u64)> =
            calls.iter().map(|call| (call.clone(), term(call))).collect();
        while !pending.is_empty() {
            let calls: Vec<Arc<Call>> = pending.iter().map(|(call, _)| call.clone()).collect();
            let has_moved = || pending.iter().any(|(call, before)| term(call) != *before);
            let written = match merge::request(&calls).await {
                Ok(what) => self.write_merged(&calls, cluster, &what, has_moved).await,
                Err(why) => WriteOutcome::Done(Err(RejectedPoints::all(why.into()))),
            };

            match written {
                WriteOutcome::Done(outcome) => {
                    let outcomes = calls.iter().zip(merge::outcomes(&calls, outcome));
                    join_all(
                        outcomes.map(|(call, outcome)| self.respond(call, true, encode_response(&outcome))),
                    )
                    .await;
                    return;
                }
                // The new leader of a shard repeats that shard's writes. The others remain this member's job.
                WriteOutcome::ShardMoved => pending.retain(|(call, before)| term(call) == *before),
                WriteOutcome::Postponed => return,
            }
        }
    }

    /// Retries the request for `calls` until InfluxDB accepts or rejects it.
    async fn write_merged(
        &self,
        calls: &[Arc<Call>],
        cluster: &str,
        what: &Influx,
        has_moved: impl Fn() -> bool,
    ) -> WriteOutcome {
        let call = &calls[0];
        let mut backoff = WRITE_BACKOFF;
        let mut parts = Parts::new(what, calls.len());
        while let Some(part) = parts.current() {
            // Its settings may have changed since the last attempt.
            let clusters = self.influx.load_full();
            let named = match clusters.find(cluster) {
                Ok(named) => named,
                Err(why) if matches!(what, Influx::Write { .. }) => {
                    // The points stay in their node's state. The name may be configured again after a restart.
                    tracing::error!(
                        task = &*call.task,
                        node = &*call.node,
                        %why,
                        "points are queued for an unknown InfluxDB"
                    );
                    return WriteOutcome::Postponed;
                }
                Err(why) => return WriteOutcome::Done(Err(RejectedPoints::all(why.into()))),
            };

            match named.write(part).await {
                Err(error) if is_retryable(what, &error) => {
                    tracing::warn!(
                        task = &*call.task,
                        node = &*call.node,
                        %error,
                        "InfluxDB does not accept the task's writes; retrying"
                    );

                    let retry_after = error.retry_after().unwrap_or_default().min(RETRY_AFTER_MAX);
                    tokio::time::sleep(backoff.fail().max(retry_after)).await;

                    if self.home().is_none_or(|home| home.is_stopping()) {
                        return WriteOutcome::Postponed;
                    }
                    if has_moved() {
                        return WriteOutcome::ShardMoved;
                    }
                }
                outcome => parts.settle(named, &outcome),
            }
        }

        WriteOutcome::Done(parts.outcome())
    }
}

/// How the attempts at a write ended.
enum WriteOutcome {
    Done(Result<(), RejectedPoints>),
    /// The shard of one of the calls was started or stopped on this member in the meantime.
    ShardMoved,
    /// The points stay in their node's state, for the next process.
    Postponed,
}

/// True if the same request may succeed later.
fn is_retryable(what: &Influx, error: &Error) -> bool {
    match what {
        Influx::Write { .. } => !error.is_about_points(),
        _ => error.is_temporary(),
    }
}
