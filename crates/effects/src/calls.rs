//! The calls that nodes make. Those of one node are made one after another, as Kapacitor makes them. What waits is
//! bounded, and beyond that the newest calls are refused.

use crate::lanes::bytes;
use crate::{Effects, influx, posts, scale};
use model::Name;
use pipeline::node::{Answer, Call, Influx, Request};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Calls of one node that wait.
const CALLS_MAX: usize = 10_000;

/// Time for which the calls of a task are still made after it has ended. Writes are made however long it takes.
const ENDED: Duration = Duration::from_secs(10);

/// Interval at which a stopping server checks whether all calls are made.
const DONE_POLL_INTERVAL: Duration = Duration::from_millis(10);

const TOO_MANY: &str = "too many requests are queued: the receiver is too slow";

impl Effects {
    /// Makes calls, in their order for each node. Never waits.
    pub(super) fn make_calls(&self, calls: Vec<Arc<Call>>) {
        for call in calls {
            if matches!(call.request, Request::Agent { .. }) {
                self.call_agent(call);
            } else if let Request::Influx { cluster, what: Influx::Dropped { points } } = &call.request {
                self.influx.load().find(cluster).into_iter().for_each(|named| named.count_dropped(*points));
            } else if let Some(refused) = self.admit(call) {
                self.spawn(|effects| async move { effects.refuse(&refused, TOO_MANY).await });
            }
        }
    }

    /// Waits until all calls are made, no longer than `limit`. Returns the number of those that are not.
    pub async fn end_calls(&self, limit: Duration) -> usize {
        let begun = Instant::now();
        while self.calls.len() > 0 && begun.elapsed() < limit {
            tokio::time::sleep(DONE_POLL_INTERVAL).await;
        }
        self.calls.len()
    }

    /// Gives the call back if there is no room for it.
    fn admit(&self, call: Arc<Call>) -> Option<Arc<Call>> {
        let mut waiting = self.calls.waiting.lock();
        let key = (call.task.clone(), call.node.clone());
        let size = bytes(&call);
        let length = waiting.lanes.get(&key).map_or(0, |lane| lane.calls.len());
        if size > 0 && (length >= CALLS_MAX || waiting.bytes + size > self.calls.bytes_max) {
            return Some(call);
        }
        waiting.bytes += size;
        let lane = waiting.lanes.entry(key.clone()).or_default();
        lane.calls.push_back(call);
        let begin = !std::mem::replace(&mut lane.running, true);
        drop(waiting);
        if begin {
            self.spawn(|effects| make(effects, key));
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
        lane.making = Some((calls.clone(), Instant::now()));
        waiting.bytes -= calls.iter().map(|call| bytes(call)).sum::<usize>();
        Some(calls)
    }

    /// Answers a call that is not made.
    async fn refuse(&self, call: &Call, why: &str) {
        match &call.request {
            Request::Post { .. } => {
                self.complain(call, format!("{}: {why}", posts::FAILED), String::new());
                self.answer(call, true, posts::no_answer()).await;
            }
            Request::Influx { what, .. } => {
                self.answer(call, true, influx::refusal(what, why)).await;
            }
            Request::Scale { .. } => {
                self.answer(call, true, scale::refusal(why)).await;
            }
            // Never refused: their nodes limit what waits.
            Request::Agent { .. } => {}
        }
    }

    /// Brings an answer, or a part of it, to the node. Returns false if it cannot be logged: then another member
    /// leads by now, and makes the call again.
    pub(super) async fn answer(&self, call: &Call, last: bool, bytes: Vec<u8>) -> bool {
        if !call.answered {
            return true;
        }
        let Some(home) = self.home() else { return false };
        let identity = call.identity;
        let (task, node, call) = (call.task.clone(), call.node.clone(), (identity.index, identity.sequence));
        let logged = home.answer(identity.shard, Answer { task, node, call, last, bytes }).await;
        if let Err(why) = &logged {
            tracing::debug!(shard = identity.shard, why, "the response to a call could not be logged");
        }
        logged.is_ok()
    }
}

/// Makes the calls of one node until none waits.
async fn make(effects: Arc<Effects>, key: (Name, Name)) {
    let mut ended: Option<Instant> = None;
    while let Some(calls) = effects.next(&key) {
        let call = &calls[0];
        let Some(home) = effects.home() else { return };
        let runs = home.running(&call.task).is_some();
        if runs {
            ended = None;
        }
        let is_over = !runs && ended.get_or_insert_with(Instant::now).elapsed() > ENDED;
        match &call.request {
            Request::Influx { cluster, what } => effects.call_influx(&calls, cluster, what).await,
            Request::Post { url, .. } if is_over => {
                // Nobody can look at its errors any more.
                tracing::warn!(
                    task = &*call.task,
                    node = &*call.node,
                    url,
                    "a POST request of a stopped task was dropped: its receiver is too slow"
                );
            }
            Request::Post { .. } => {
                // Only an engine that is gone closes it.
                let Ok(_permit) = effects.calls.posts.acquire().await else { return };
                effects.post(call).await;
            }
            // Who stops a task does not want to be scaled by it any more.
            Request::Scale { .. } if !runs => effects.refuse(call, "the task does not run").await,
            Request::Scale { resource, change } => effects.scale(call, resource, *change).await,
            // They have no lane.
            Request::Agent { .. } => {}
        }
    }
}
