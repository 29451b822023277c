//! Executes the calls of nodes, sequentially for each node as in Kapacitor. The queues are bounded; when they are full, new
//! calls are rejected.

use crate::lanes::{bytes, is_post};
use crate::{Effects, influx, posts};
use model::Name;
use pipeline::node::{Call, Influx, NodeResponse, Request};
use pipeline::nodes::{autoscale, http_post};
use pipeline::reasons::NodeError;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Queue capacity per node.
const CALLS_MAX: usize = 10_000;

/// How long a task's calls are still executed after it has ended. Writes have no such limit.
const STOPPED_TASK_GRACE: Duration = Duration::from_secs(10);

/// Interval at which a stopping server checks whether all calls have completed.
const DONE_POLL_INTERVAL: Duration = Duration::from_millis(10);

const QUEUE_FULL: &str = "too many requests are queued: the receiver is too slow";

impl Effects {
    /// Queues calls, preserving their order for each node. Never blocks.
    pub(super) fn make_calls(&self, calls: Vec<Arc<Call>>) {
        for call in calls {
            if matches!(call.request, Request::Agent { .. }) {
                self.call_agent(call);
            } else if let Request::Influx { cluster, what: Influx::Dropped { points } } = &call.request {
                if let Ok(named) = self.influx.load().find(cluster) {
                    named.count_dropped(*points);
                }
            } else if let Some(refused) = self.admit(call) {
                self.spawn(|effects| async move { effects.reject(&refused, QUEUE_FULL).await });
            }
        }
    }

    /// Waits up to `limit` for all calls to complete. Returns the number still pending.
    pub async fn end_calls(&self, limit: Duration) -> usize {
        let started = Instant::now();
        while self.calls.len() > 0 && started.elapsed() < limit {
            tokio::time::sleep(DONE_POLL_INTERVAL).await;
        }
        self.calls.len()
    }

    /// The index of the last log entry that has caused a post on this member, or 0.
    pub fn last_post_index(&self, shard: u32) -> u64 {
        self.calls.waiting.lock().positions.get(&shard).map_or(0, |positions| positions.last_post)
    }

    pub fn has_queued_posts(&self, shard: u32) -> bool {
        let waiting = self.calls.waiting.lock();
        let mut queued = waiting.lanes.values().flat_map(|lane| &lane.calls);
        queued.any(|call| call.identity.shard == shard && is_post(call))
    }

    /// Queues a call, or returns it if the queue is full.
    fn admit(&self, call: Arc<Call>) -> Option<Arc<Call>> {
        let mut waiting = self.calls.waiting.lock();
        let key = (call.task.clone(), call.node.clone());
        let size = bytes(&call);

        let length = waiting.lanes.get(&key).map_or(0, |lane| lane.calls.len());
        if size > 0 && (length >= CALLS_MAX || waiting.bytes + size > self.calls.bytes_max) {
            return Some(call);
        }

        waiting.bytes += size;
        if is_post(&call) {
            waiting.positions.entry(call.identity.shard).or_default().last_post = call.identity.index;
        }

        let lane = waiting.lanes.entry(key.clone()).or_default();
        lane.calls.push_back(call);
        let begin = !std::mem::replace(&mut lane.running, true);
        drop(waiting);

        if begin {
            self.spawn(|effects| drain_queue(effects, key));
        }
        None
    }

    /// The calls of the next request: one, or several writes to InfluxDB.
    fn next(&self, key: &(Name, Name)) -> Option<Vec<Arc<Call>>> {
        let mut waiting = self.calls.waiting.lock();
        let lane = waiting.lanes.get_mut(key)?;
        let calls = influx::merge::take_next(&mut lane.calls);
        if calls.is_empty() {
            waiting.lanes.remove(key);
            return None;
        }

        lane.in_flight = Some((calls.clone(), Instant::now()));
        waiting.bytes -= calls.iter().map(|call| bytes(call)).sum::<usize>();
        Some(calls)
    }

    /// Responds to a rejected call.
    async fn reject(&self, call: &Call, why: &str) {
        match &call.request {
            Request::Post { .. } => {
                self.report_error(call, NodeError::new(posts::FAILED, why), String::new());
                self.respond(call, true, http_post::encode_response(0, &[])).await;
            }
            Request::Influx { what, .. } => {
                self.respond(call, true, influx::refusal(what, why)).await;
            }
            Request::Scale { .. } => {
                self.respond(call, true, autoscale::encode_response(&Err(why.to_owned()))).await;
            }
            // Never rejected: they count as taking no memory.
            Request::Agent { .. } | Request::Rules(_) | Request::Census => {}
        }
    }

    /// Delivers a response, or part of one, to the node through the log. Returns false if it cannot be logged: another member
    /// then leads the shard and repeats the call.
    pub(super) async fn respond(&self, call: &Call, last: bool, bytes: Vec<u8>) -> bool {
        if !call.answered {
            return true;
        }

        let Some(home) = self.home() else { return false };
        let identity = call.identity;
        let task = call.task.clone();
        let node = call.node.clone();
        let call = (identity.index, identity.sequence);
        let logged = home.log_response(identity.shard, NodeResponse { task, node, call, last, bytes }).await;

        if let Err(why) = &logged {
            tracing::debug!(shard = identity.shard, %why, "the response to a call could not be logged");
        }
        logged.is_ok()
    }
}

/// Executes the calls of one node until its queue is empty.
async fn drain_queue(effects: Arc<Effects>, key: (Name, Name)) {
    let mut ended: Option<Instant> = None;
    while let Some(calls) = effects.next(&key) {
        let call = &calls[0];
        let Some(home) = effects.home() else { return };
        let runs = (home.find_task)(&call.task).is_some();
        if runs {
            ended = None;
        }

        let is_expired = !runs && ended.get_or_insert_with(Instant::now).elapsed() > STOPPED_TASK_GRACE;
        match &call.request {
            Request::Influx { cluster, what } => effects.call_influx(&calls, cluster, what).await,
            Request::Post { url, .. } if is_expired => {
                // The task's error statistics are no longer visible.
                tracing::warn!(
                    task = &*call.task,
                    node = &*call.node,
                    url = handler::shown_url(url),
                    "a POST request of a stopped task was dropped: its receiver is too slow"
                );
            }
            Request::Post { .. } => {
                // The semaphore is only closed once the engine is gone.
                let Ok(_permit) = effects.calls.posts.acquire().await else { return };
                effects.post(call).await;
            }
            // A stopped task must not scale anything.
            Request::Scale { .. } if !runs => effects.reject(call, "the task does not run").await,
            Request::Scale { resource, change } => effects.scale(call, resource, *change).await,
            Request::Rules(request) => effects.call_rules(call, request).await,
            Request::Census => {
                let census = home.census(call).await;
                effects.respond(call, true, census.encode()).await;
            }
            // Agent calls are not queued here.
            Request::Agent { .. } => {}
        }
    }
}
