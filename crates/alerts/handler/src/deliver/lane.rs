//! A lane: the queue of one handler of one topic. The deliverer fills it, and the runner drains it.

use super::attempt::Outcome;
use super::queue::{Queue, Step};
use super::{LaneStats, Shared};
use crate::clock::span;
use crate::destination::Turn;
use crate::{DeliveryError, Handlers};
use alert_types::{Delivery, DeliveryId, DropReason, HandlerSpec};
use model::{Name, Time};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::Notify;

pub(super) struct Lane {
    topic: Name,
    id: Name,
    queue: Mutex<Queue>,
    changed: Notify,
}

impl Lane {
    pub(super) fn new(topic: &Name, spec: &Arc<HandlerSpec>, handlers: &Handlers) -> Lane {
        let queue = Queue::new(topic, spec, handlers);
        Lane { topic: topic.clone(), id: spec.id.clone(), queue: Mutex::new(queue), changed: Notify::new() }
    }

    pub(super) fn name(&self) -> super::LaneName {
        (self.topic.clone(), self.id.clone())
    }

    /// Adds a delivery; true when a runner must be started.
    pub(super) fn push(&self, delivery: Delivery, shared: &Shared) -> bool {
        let mut queue = self.queue.lock();
        if shared.unreported.lock().contains_key(&delivery.id) {
            return false;
        }

        queue.retired = false;
        if queue.index.contains_key(&delivery.id) {
            queue.cancelled.remove(&delivery.id);
            return false;
        }

        let spec = delivery.handler.clone();
        queue.redefine(&spec, &shared.handlers.load());
        match queue.handler.as_ref().map_err(ToString::to_string) {
            Ok(_) => {
                queue.insert(delivery, &shared.settings);
                queue.enforce_limits(&shared.settings);
            }
            Err(error) => queue.report_dropped(delivery.id, DropReason::Disabled, error),
        }

        let needs_runner = !queue.running;
        queue.running = true;
        drop(queue);
        self.changed.notify_one();
        needs_runner
    }

    pub(super) fn redefine(&self, spec: &Arc<HandlerSpec>, handlers: &Handlers) {
        self.queue.lock().redefine(spec, handlers);
        self.changed.notify_one();
    }

    pub(super) fn rebuild(&self, handlers: &Handlers) {
        self.queue.lock().rebuild(handlers);
        self.changed.notify_one();
    }

    /// Rebuilds the handler if one of its secrets was rotated. The files are read without the lock.
    pub(super) fn refresh(&self, handlers: &Handlers) {
        let handler = self.queue.lock().handler.as_ref().ok().cloned();
        if handler.is_some_and(|handler| handler.is_outdated()) {
            self.queue.lock().rebuild(handlers);
        }
    }

    pub(super) fn cancel(&self, id: DeliveryId) {
        let mut queue = self.queue.lock();
        if queue.in_flight.contains(&id) {
            queue.cancelled.insert(id);
        } else {
            queue.remove(id);
        }
        drop(queue);
        self.changed.notify_one();
    }

    pub(super) fn withdraw(&self, delivery: &Delivery) -> bool {
        let mut queue = self.queue.lock();
        let is_unchanged = queue
            .find(delivery.id, &delivery.event.state.id)
            .is_some_and(|queued| queued.attempts == delivery.attempts);
        let is_withdrawn =
            is_unchanged && !queue.in_flight.contains(&delivery.id) && queue.remove(delivery.id).is_some();
        self.changed.notify_one();
        is_withdrawn
    }

    /// Drops a delivery that the outbox has evicted. One that is in flight may still arrive.
    pub(super) fn evict(&self, id: DeliveryId, reason: DropReason) {
        let mut queue = self.queue.lock();
        if queue.in_flight.contains(&id) {
            queue.cancelled.insert(id);
        } else if queue.remove(id).is_some() {
            queue.count_dropped(reason, "");
        }
        drop(queue);
        self.changed.notify_one();
    }

    /// Marks the lane as no longer needed. Returns true if it can be removed immediately.
    pub(super) fn retire(&self) -> bool {
        let mut queue = self.queue.lock();
        queue.retired = true;
        !queue.running
    }

    /// True if the lane is retired and idle. A new delivery revives it.
    pub(super) fn is_retired(&self) -> bool {
        let queue = self.queue.lock();
        queue.retired && !queue.running
    }

    pub(super) fn failover(&self) -> super::failover::Failover {
        self.queue.lock().failover.lock().clone()
    }

    pub(super) fn is_running(&self) -> bool {
        self.queue.lock().running
    }

    pub(super) fn in_flight(&self) -> Vec<Delivery> {
        let queue = self.queue.lock();
        queue.in_flight.iter().filter_map(|id| queue.find(*id, queue.index.get(id)?)).cloned().collect()
    }

    pub(super) fn has_cancelled(&self) -> bool {
        !self.queue.lock().cancelled.is_empty()
    }

    pub(super) fn wake(&self) {
        self.changed.notify_one();
    }

    pub(super) async fn changed(&self) {
        self.changed.notified().await;
    }

    pub(super) fn queued(&self) -> usize {
        self.queue.lock().index.len()
    }

    pub(super) fn next(&self, closing: bool, turn: Option<&Turn>) -> Step {
        self.queue.lock().next(Instant::now(), closing, turn)
    }

    /// Records the outcome of an attempt.
    pub(super) fn finish(&self, id: DeliveryId, (result, mut retry): Outcome, shared: &Shared) {
        let mut queue = self.queue.lock();
        let Err(error) = result else {
            if let Some(refusal) = &retry.refusal {
                queue.counts.fallbacks += 1;
                log_fallback(&self.topic, &queue.spec, refusal);
            }
            return queue.record_success(id, shared);
        };

        if !error.reached.is_empty() {
            // Recipients that keep failing must not hold back the alert's later events from the others.
            if queue.has_successor(id) {
                let topic = &*self.topic;
                let handler = &*self.id;
                tracing::warn!(topic, handler, err = %error, "some recipients missed a notification that a newer one replaces");
                return queue.record_success(id, shared);
            }
            retry.reached.clone_from(&error.reached);
        }

        // If even the minimal notification was refused, the next attempt starts again with the full one.
        if !error.retryable {
            retry.refusal = None;
        }
        queue.remember(id, retry);
        let attempts = queue.record_failure(id, &error, &shared.settings);
        queue.retry_unusable(&shared.handlers.load());

        // A dead receiver must not fill the log as well.
        if attempts.is_some_and(u32::is_power_of_two) && queue.failures.is_power_of_two() {
            let kind = queue.spec.kind.clone();
            drop(queue);
            self.log(&kind, attempts, &error);
        }
    }

    fn log(&self, kind: &str, attempts: Option<u32>, error: &DeliveryError) {
        let field = |name| {
            error.context.as_ref().filter(|(given, _)| *given == name).map(|(_, value)| value.as_str())
        };
        tracing::error!(
            topic = %self.topic,
            handler = %self.id,
            kind,
            attempts,
            err = error.error,
            file = field("file"),
            output = field("output"),
            address = field("address"),
            code = field("code"),
            "{}",
            error.what
        );
    }

    pub(super) fn stats(&self, now: Time) -> LaneStats {
        let queue = self.queue.lock();
        let oldest = queue.index.iter().next().and_then(|(id, event)| queue.find(*id, event));
        LaneStats {
            topic: self.topic.clone(),
            handler: self.id.clone(),
            kind: queue.spec.kind.clone(),
            delivered: queue.counts.delivered,
            fallbacks: queue.counts.fallbacks,
            failed: queue.counts.failed,
            retried: queue.counts.retried,
            dropped: queue.counts.dropped,
            queued: queue.index.len(),
            queued_bytes: queue.bytes,
            in_flight: queue.in_flight.len(),
            oldest: oldest.map(|delivery| span(delivery.created, now)),
            last_error: queue.last_error(),
        }
    }
}

pub(super) fn log_fallback(topic: &str, spec: &HandlerSpec, refusal: &str) {
    let handler = &*spec.id;
    let kind = &*spec.kind;
    tracing::warn!(
        topic,
        handler,
        kind,
        err = refusal,
        "the content of a notification was refused; a minimal one was sent instead"
    );
}
