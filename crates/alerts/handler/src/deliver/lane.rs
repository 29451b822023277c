//! A lane: the deliveries of one handler of one topic. The deliverer adds them, and the lane's
//! runner makes them.

use super::queue::{State, Step};
use super::runner::Outcome;
use super::{LaneStats, Shared, span};
use crate::destination::Turn;
use crate::{DeliveryError, Handlers, Retry};
use alert_types::{Delivery, DeliveryId, DropReason, HandlerSpec};
use model::{Name, Time};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::Notify;

pub(super) struct Lane {
    topic: Name,
    id: Name,
    state: Mutex<State>,
    changed: Notify,
}

impl Lane {
    pub(super) fn new(topic: &Name, spec: &Arc<HandlerSpec>, handlers: &Handlers) -> Lane {
        let state = State::new(topic, spec, handlers);
        Lane { topic: topic.clone(), id: spec.id.clone(), state: Mutex::new(state), changed: Notify::new() }
    }

    pub(super) fn name(&self) -> super::LaneName {
        (self.topic.clone(), self.id.clone())
    }

    /// Adds a delivery; true when a runner must be started.
    pub(super) fn push(&self, delivery: Delivery, shared: &Shared) -> bool {
        let mut state = self.state.lock();
        if shared.unreported.lock().contains_key(&delivery.id) {
            return false;
        }

        state.retired = false;
        if state.index.contains_key(&delivery.id) {
            state.cancelled.remove(&delivery.id);
            return false;
        }

        let spec = delivery.handler.clone();
        state.redefine(&spec, &shared.handlers.load());
        match state.handler.as_ref().map_err(ToString::to_string) {
            Ok(_) => {
                state.insert(delivery, &shared.settings);
                state.bound(&shared.settings);
            }
            Err(error) => state.drop_report(delivery.id, DropReason::Disabled, error),
        }

        let start = !state.running;
        state.running = true;
        drop(state);
        self.changed.notify_one();
        start
    }

    pub(super) fn redefine(&self, spec: &Arc<HandlerSpec>, handlers: &Handlers) {
        self.state.lock().redefine(spec, handlers);
        self.changed.notify_one();
    }

    pub(super) fn rebuild(&self, handlers: &Handlers) {
        self.state.lock().rebuild(handlers);
        self.changed.notify_one();
    }

    pub(super) fn cancel(&self, id: DeliveryId) {
        let mut state = self.state.lock();
        if state.in_flight.contains(&id) {
            state.cancelled.insert(id);
        } else {
            state.remove(id);
        }
        drop(state);
        self.changed.notify_one();
    }

    pub(super) fn withdraw(&self, delivery: &Delivery) -> bool {
        let mut state = self.state.lock();
        let is_as_known = state
            .find(delivery.id, &delivery.event.state.id)
            .is_some_and(|own| own.attempts == delivery.attempts);
        let is_withdrawn =
            is_as_known && !state.in_flight.contains(&delivery.id) && state.remove(delivery.id).is_some();
        self.changed.notify_one();
        is_withdrawn
    }

    /// Gives up a delivery that the outbox has dropped. One that is under way may still arrive.
    pub(super) fn give_up(&self, id: DeliveryId, reason: DropReason) {
        let mut state = self.state.lock();
        if state.in_flight.contains(&id) {
            state.cancelled.insert(id);
        } else if state.remove(id).is_some() {
            state.count_dropped(reason, "");
        }
        drop(state);
        self.changed.notify_one();
    }

    /// Marks the lane as not needed. Returns true when it can be removed at once.
    pub(super) fn retire(&self) -> bool {
        let mut state = self.state.lock();
        state.retired = true;
        !state.running
    }

    /// True if nothing has come since the lane was retired.
    pub(super) fn is_retired(&self) -> bool {
        let state = self.state.lock();
        state.retired && !state.running
    }

    pub(super) fn route(&self) -> super::failover::Route {
        self.state.lock().route.lock().clone()
    }

    pub(super) fn is_running(&self) -> bool {
        self.state.lock().running
    }

    pub(super) fn in_flight(&self) -> Vec<DeliveryId> {
        self.state.lock().in_flight.iter().copied().collect()
    }

    pub(super) fn has_cancelled(&self) -> bool {
        !self.state.lock().cancelled.is_empty()
    }

    pub(super) fn wake(&self) {
        self.changed.notify_one();
    }

    pub(super) async fn changed(&self) {
        self.changed.notified().await;
    }

    pub(super) fn queued(&self) -> usize {
        self.state.lock().index.len()
    }

    pub(super) fn next(&self, closing: bool, turn: Option<&Turn>) -> Step {
        self.state.lock().next(Instant::now(), closing, turn)
    }

    pub(super) fn finish(&self, id: DeliveryId, (result, mut retry): Outcome, shared: &Shared) {
        let mut state = self.state.lock();
        let Err(error) = result else {
            if let Some(refusal) = &retry.refusal {
                state.counts.fallbacks += 1;
                log_fallback(&self.topic, &state.spec, refusal);
            }
            return state.succeeded(id, shared);
        };

        if !error.reached.is_empty() {
            // Recipients that keep failing must not hold back the alert's later events from the others.
            if state.has_successor(id) {
                let topic = &*self.topic;
                let handler = &*self.id;
                tracing::warn!(topic, handler, err = %error, "some recipients missed a notification that a newer one replaces");
                return state.succeeded(id, shared);
            }
            retry.reached.clone_from(&error.reached);
        }

        // After a refusal, the whole notification is tried again.
        state.remember(id, if error.retryable { retry } else { Retry { refusal: None, ..retry } });
        let attempts = state.failed(id, &error, &shared.settings);
        state.retry_unusable(&shared.handlers.load());

        // A dead receiver must not fill the log as well.
        if attempts.is_some_and(u32::is_power_of_two) && state.failures.is_power_of_two() {
            let kind = state.spec.kind.clone();
            drop(state);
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
        let state = self.state.lock();
        let oldest = state.index.iter().next().and_then(|(id, event)| state.find(*id, event));
        LaneStats {
            topic: self.topic.clone(),
            handler: self.id.clone(),
            kind: state.spec.kind.clone(),
            delivered: state.counts.delivered,
            fallbacks: state.counts.fallbacks,
            failed: state.counts.failed,
            retried: state.counts.retried,
            dropped: state.counts.dropped,
            queued: state.index.len(),
            queued_bytes: state.bytes,
            in_flight: state.in_flight.len(),
            oldest: oldest.map(|delivery| span(delivery.created, now)),
            last_error: state.last_error(),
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
