//! A lane's queue: ordering, retries, backoff and limits. It chooses the next step, which the runner executes.

use super::failover::{Failover, Job};
use super::{DeliveryReport, Settings, Shared};
use crate::clock::{span, wall_clock};
use crate::destination::{Destination, Turn};
use crate::{BuildError, DeliveryError, FailureCause, Handlers, ReceiverClient, Retry};
use alert_types::{Delivery, DeliveryId, DropReason, HandlerSpec};
use limits::Backoff;
use model::{Name, Time};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Consecutive failures after which a receiver counts as down. The lane then tries one delivery at a time, with pauses.
const FAILURES_MAX: u32 = 3;
/// The longest pause of a lane whose receiver is down. Each delivery also has its own backoff.
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// The number of waiting deliveries per additional concurrent attempt. A lane that keeps up makes
/// its deliveries strictly one after the other, as Kapacitor does.
const BACKLOG_PER_ATTEMPT: usize = 64;
/// The longest wait for a next attempt.
const WAIT_MAX: Duration = Duration::from_hours(2);
/// The longest error text that is reported, in bytes.
const ERROR_BYTES_MAX: usize = 1024;

pub(super) struct Queue {
    topic: Name,
    pub spec: Arc<HandlerSpec>,
    /// An error if its kind is disabled.
    pub handler: Result<Arc<dyn ReceiverClient>, BuildError>,
    /// A FIFO queue for each alert ID. Only its head is ready, waiting or in flight, which keeps the alert's order.
    pub events: BTreeMap<Arc<str>, VecDeque<Delivery>>,
    /// The alert ID of each delivery.
    pub index: BTreeMap<DeliveryId, Arc<str>>,
    /// Heads that may be attempted now.
    pub ready: BTreeSet<DeliveryId>,
    /// Heads that are backing off, by due time.
    pub waiting: BTreeSet<(Instant, DeliveryId)>,
    /// When each waiting delivery is due.
    pub due: BTreeMap<DeliveryId, Instant>,
    pub in_flight: BTreeSet<DeliveryId>,
    /// In flight, but dropped by the outbox.
    pub cancelled: BTreeSet<DeliveryId>,
    /// Only for deliveries that were refused or have reached some recipients.
    retries: BTreeMap<DeliveryId, Retry>,
    /// Reports that the runner has yet to send.
    pub reports: VecDeque<DeliveryReport>,
    pub bytes: u64,
    pub running: bool,
    pub retired: bool,
    /// Consecutive failed attempts.
    pub failures: u32,
    /// The receiver is down, and nothing is tried before this time.
    pub paused_until: Option<Instant>,
    /// When the receiver was last found to be back.
    recovered_at: Time,
    pub counts: Counts,
    pub failover: Arc<Mutex<Failover>>,
}

#[derive(Default)]
pub(super) struct Counts {
    pub delivered: u64,
    pub fallbacks: u64,
    pub failed: u64,
    pub retried: u64,
    pub dropped: u64,
    pub last_error: String,
}

/// The next step of a lane's runner.
pub(super) enum Step {
    Report(VecDeque<DeliveryReport>),
    Start(Job),
    /// Wait for an attempt to end, for the lane to change, for a time, or for a turn at a destination.
    Wait {
        until: Option<Instant>,
        turn_at: Option<Arc<Destination>>,
    },
    /// Nothing is left to do. The lane already counts the runner as stopped.
    Stop {
        /// Nobody needs the lane any more.
        retired: bool,
    },
}

impl Queue {
    pub fn new(topic: &Name, spec: &Arc<HandlerSpec>, handlers: &Handlers) -> Queue {
        Queue {
            topic: topic.clone(),
            spec: spec.clone(),
            handler: handlers.accepted(spec),
            events: BTreeMap::new(),
            index: BTreeMap::new(),
            ready: BTreeSet::new(),
            waiting: BTreeSet::new(),
            due: BTreeMap::new(),
            in_flight: BTreeSet::new(),
            cancelled: BTreeSet::new(),
            retries: BTreeMap::new(),
            reports: VecDeque::new(),
            bytes: 0,
            running: false,
            retired: false,
            failures: 0,
            paused_until: None,
            recovered_at: Time::MIN,
            counts: Counts::default(),
            failover: Arc::default(),
        }
    }

    pub fn redefine(&mut self, spec: &Arc<HandlerSpec>, handlers: &Handlers) {
        if *self.spec != **spec {
            self.spec = spec.clone();
            self.rebuild(handlers);
        }
    }

    /// Rebuilds the handler and resets the backoff, since queued deliveries may now go to another address.
    pub fn rebuild(&mut self, handlers: &Handlers) {
        self.handler = handlers.accepted(&self.spec);
        self.failures = 0;
        self.failover = Arc::default();
        self.paused_until = None;
        self.stop_waiting();
    }

    /// Rebuilds an unusable handler, since what it lacked, such as a file, may exist now.
    pub fn retry_unusable(&mut self, handlers: &Handlers) {
        if self.handler.as_ref().is_ok_and(|handler| handler.unusable().is_some()) {
            self.handler = handlers.accepted(&self.spec);
        }
    }

    pub fn insert(&mut self, delivery: Delivery, settings: &Settings) {
        let id = delivery.id;
        let attempts = delivery.attempts;
        let follows_refusal = id.is_planned() && attempts > 0 && delivery.next_at == 0;
        if !id.is_planned() {
            // An outage outlasts a restart or a change of owner, and its end must still release the backlog.
            self.failures = self.failures.max(attempts);
        }

        let event: Arc<str> = delivery.event.state.id.as_str().into();
        self.bytes += delivery.bytes();
        self.index.insert(id, event.clone());

        let queue = self.events.entry(event).or_default();
        queue.push_back(delivery);
        let first = queue[0].id;

        if first == id && follows_refusal {
            self.wait(id, self.refusal_backoff(settings).jittered(attempts, id.0));
        } else if first == id {
            self.schedule(id);
        } else if self.retries.get(&first).is_some_and(|retry| !retry.reached.is_empty())
            && let Some(due) = self.due.remove(&first)
        {
            // The remaining recipients get their last chance now, so that the others do not wait.
            self.waiting.remove(&(due, first));
            self.ready.insert(first);
        }
    }

    /// However many alerts a receiver refuses, it ends up with about one attempt a second.
    fn refusal_backoff(&self, settings: &Settings) -> Backoff {
        Backoff::new(
            settings.backoff_min,
            settings.backoff_max.max(Duration::from_secs(self.index.len() as u64)),
        )
    }

    /// Whether a later event of the same alert is queued.
    pub fn has_successor(&self, id: DeliveryId) -> bool {
        self.index.get(&id).and_then(|event| self.events.get(event)).is_some_and(|queue| queue.len() > 1)
    }

    pub fn remember(&mut self, id: DeliveryId, retry: Retry) {
        self.retries.remove(&id);
        if retry != Retry::default() && self.index.contains_key(&id) {
            self.retries.insert(id, retry);
        }
    }

    /// The last failure. A lane that has not failed itself may still be waiting for a rate limit.
    pub fn last_error(&self) -> String {
        let destination = self.handler.as_ref().ok().and_then(|handler| handler.destination());
        let is_paused =
            destination.is_some_and(|destination| destination.paused_until(Instant::now()).is_some());
        if is_paused && self.counts.last_error.is_empty() && !self.ready.is_empty() {
            return "the receiver has asked for a pause, in response to another handler".to_owned();
        }
        self.counts.last_error.clone()
    }

    /// Makes the head of an alert's queue ready, or lets it wait until its `next_at`.
    fn schedule(&mut self, id: DeliveryId) {
        let Some(event) = self.index.get(&id) else {
            return;
        };
        let next_at = self.find(id, event).map_or(0, |delivery| delivery.next_at);
        let wait = if next_at == 0 { Duration::ZERO } else { span(wall_clock(), next_at) };
        if wait.is_zero() {
            self.ready.insert(id);
        } else {
            self.wait(id, wait);
        }
    }

    fn wait(&mut self, id: DeliveryId, wait: Duration) {
        // A clock that was set back must not make a delivery wait for years.
        let due = Instant::now() + wait.min(WAIT_MAX);
        self.waiting.insert((due, id));
        self.due.insert(id, due);
    }

    pub fn find(&self, id: DeliveryId, event: &str) -> Option<&Delivery> {
        self.events.get(event)?.iter().find(|delivery| delivery.id == id)
    }

    /// Drops the oldest deliveries until the queue is within its limits. Planned ones and those in flight stay.
    pub fn enforce_limits(&mut self, settings: &Settings) {
        while self.index.len() > settings.entries_max
            || (self.bytes > settings.bytes_max && self.index.len() > 1)
        {
            let oldest =
                self.index.keys().find(|id| !id.is_planned() && !self.in_flight.contains(id)).copied();
            let Some(oldest) = oldest else { return };
            self.remove(oldest);
            self.report_dropped(oldest, DropReason::Overflow, String::new());
        }
    }

    pub fn report_dropped(&mut self, id: DeliveryId, reason: DropReason, error: String) {
        self.count_dropped(reason, &error);
        self.reports.push_back(DeliveryReport::Dropped { id, reason, error });
    }

    /// Counts and logs a dropped delivery.
    pub fn count_dropped(&mut self, reason: DropReason, error: &str) {
        self.counts.dropped += 1;
        // The delivery's ID is omitted, so that the log can throttle identical lines.
        tracing::error!(
            topic = &*self.topic,
            handler = &*self.spec.id,
            kind = &*self.spec.kind,
            %reason,
            err = error,
            "an alert was dropped: it was not delivered to its handler"
        );

        if !error.is_empty() {
            self.counts.last_error = error.to_owned();
        }
    }

    /// Removes a delivery and schedules the next one of its event.
    pub fn remove(&mut self, id: DeliveryId) -> Option<Delivery> {
        let event = self.index.remove(&id)?;
        self.ready.remove(&id);
        self.in_flight.remove(&id);
        self.cancelled.remove(&id);
        self.retries.remove(&id);
        if let Some(due) = self.due.remove(&id) {
            self.waiting.remove(&(due, id));
        }

        let queue = self.events.get_mut(&event)?;
        // A backlog is delivered from the front and cancelled from the back. Neither may scan it.
        let position = if queue.back()?.id == id {
            queue.len() - 1
        } else {
            queue.iter().position(|delivery| delivery.id == id)?
        };
        let delivery = queue.remove(position)?;
        self.bytes = self.bytes.saturating_sub(delivery.bytes());

        match queue.front().map(|first| first.id) {
            None => {
                self.events.remove(&event);
            }
            Some(first) if position == 0 => self.schedule(first),
            Some(_) => {}
        }
        Some(delivery)
    }

    pub fn next(&mut self, now: Instant, closing: bool, turn: Option<&Turn>) -> Step {
        if !self.reports.is_empty() {
            return Step::Report(std::mem::take(&mut self.reports));
        }

        self.release_due(now);

        let mut turn_at = None;
        match &self.handler {
            Ok(handler) => {
                let handler = handler.clone();
                self.paused_until = self.paused_until.filter(|until| *until > now);
                let has_free_slot = self.in_flight.len() < self.concurrency(handler.limits().concurrency_max);
                if self.paused_until.is_none() && has_free_slot && !self.ready.is_empty() {
                    turn_at =
                        handler.destination().filter(|destination| !destination.admits(turn, now)).cloned();
                    if turn_at.is_none()
                        && let Some(job) = self.start_attempt(handler)
                    {
                        return Step::Start(job);
                    }
                }
            }
            Err(error) => {
                let error = error.to_string();
                if self.drop_ready(&error) {
                    return Step::Report(std::mem::take(&mut self.reports));
                }
            }
        }

        // Shutdown does not wait for a rate limit, or for a receiver that keeps failing. The outbox keeps the deliveries.
        let is_limited = turn_at.as_ref().is_some_and(|destination| destination.is_limited(now));
        let is_held = closing && (is_limited || self.paused_until.is_some());
        let nothing_due = (self.ready.is_empty() || is_held) && self.in_flight.is_empty();
        if nothing_due && (closing || self.index.is_empty()) {
            self.running = false;
            return Step::Stop { retired: self.retired };
        }

        let due = self.waiting.first().map(|(due, _)| *due);
        Step::Wait { until: due.into_iter().chain(self.paused_until).min(), turn_at }
    }

    /// Makes the deliveries ready whose backoff has ended.
    fn release_due(&mut self, now: Instant) {
        while let Some(&(due, id)) = self.waiting.first()
            && due <= now
        {
            self.waiting.pop_first();
            self.due.remove(&id);
            self.ready.insert(id);
        }
    }

    /// The number of attempts that may run concurrently.
    fn concurrency(&self, concurrency_max: usize) -> usize {
        if self.failures >= FAILURES_MAX {
            return 1;
        }

        // Planned deliveries are of different groups, and have no order to keep.
        let is_planned = self.ready.first().is_some_and(|id| id.is_planned());
        let planned = self.in_flight.range(DeliveryId::FIRST_PLANNED..).count();
        let wanted =
            if is_planned { usize::MAX } else { 1 + planned + self.index.len() / BACKLOG_PER_ATTEMPT };
        wanted.min(concurrency_max.max(1))
    }

    /// Starts an attempt of the oldest ready delivery. The attempt gets a copy, and the original stays queued for
    /// retries.
    fn start_attempt(&mut self, handler: Arc<dyn ReceiverClient>) -> Option<Job> {
        let id = self.ready.pop_first()?;
        let event = self.index.get(&id)?;
        let delivery = self.find(id, event)?.clone();
        self.in_flight.insert(id);
        self.counts.retried += u64::from(delivery.attempts > 0);

        // Another member builds its handler from the delivery, which may predate an edit.
        let delivery = Delivery { handler: self.spec.clone(), ..delivery };
        let retry = self.retries.get(&id).cloned().unwrap_or_default();
        Some(Job { delivery, handler, retry, failover: self.failover.clone() })
    }

    /// Drops the ready deliveries of a handler whose kind is disabled. Returns false if there were none.
    fn drop_ready(&mut self, error: &str) -> bool {
        let ready: Vec<DeliveryId> = self.ready.iter().copied().collect();
        for id in &ready {
            self.remove(*id);
            self.report_dropped(*id, DropReason::Disabled, error.to_owned());
        }
        !ready.is_empty()
    }

    pub fn record_success(&mut self, id: DeliveryId, shared: &Shared) {
        self.counts.delivered += 1;
        self.counts.last_error.clear();
        let delivery = self.remove(id);

        // A successful retry releases the backlog only once per outage, because the receiver may refuse some alerts
        // permanently.
        let ends_refusals = id.is_planned()
            && delivery
                .as_ref()
                .is_some_and(|delivery| delivery.attempts > 0 && delivery.created > self.recovered_at);

        let mut unreported = shared.unreported.lock();
        if !id.is_planned()
            && let Some(delivery) = delivery
        {
            unreported.insert(id, delivery);
        }
        drop(unreported);

        self.paused_until = None;
        self.reports.push_back(DeliveryReport::Delivered { id });

        let was_down = self.failures >= FAILURES_MAX;
        self.failures = 0;
        if was_down || ends_refusals {
            self.recovered_at = wall_clock();
            // The receiver has recovered, so the backlog is retried immediately.
            self.stop_waiting();
        }
    }

    fn stop_waiting(&mut self) {
        self.due.clear();
        self.ready.extend(std::mem::take(&mut self.waiting).into_iter().map(|(_, id)| id));
    }

    /// Schedules a retry or drops the delivery. Returns its number of attempts, unless it was cancelled.
    pub fn record_failure(
        &mut self,
        id: DeliveryId,
        error: &DeliveryError,
        settings: &Settings,
    ) -> Option<u32> {
        self.counts.failed += 1;
        // A receiver that refuses one alert, or accepts some recipients, is not down.
        self.failures =
            if error.retryable && error.reached.is_empty() { self.failures.saturating_add(1) } else { 1 };

        let message = alert_types::clip(&error.to_string(), ERROR_BYTES_MAX).to_owned();
        self.counts.last_error.clone_from(&message);
        if self.cancelled.contains(&id) {
            self.remove(id);
            return None;
        }

        // A retry reuses the queued delivery. Only `attempts` changes, which `Delivery::key` ignores, so the retry has
        // the same idempotency key.
        let event = self.index.get(&id)?;
        let delivery = self.events.get_mut(event)?.front_mut().filter(|first| first.id == id)?;
        delivery.attempts = delivery.attempts.saturating_add(1);

        let attempts = delivery.attempts;
        let created = delivery.created;
        if let Some(reason) = self.drop_reason(id, error, attempts, created, settings) {
            self.remove(id);
            self.report_dropped(id, reason, message);
            return Some(attempts);
        }

        // While the receiver is down, the whole lane pauses, so that a backlog does not flood it with attempts.
        if let Some(excess) = self.failures.checked_sub(FAILURES_MAX) {
            let pause = Backoff::new(settings.backoff_min, settings.backoff_max.min(PAUSE_MAX))
                .jittered(excess + 1, id.0);
            self.paused_until = Some(Instant::now() + pause);
        }

        let backoff = if error.retryable {
            Backoff::new(settings.backoff_min, settings.backoff_max)
        } else {
            self.refusal_backoff(settings)
        };
        let wait = backoff.jittered(attempts, id.0);
        let wait = wait.max(error.retry_after.unwrap_or_default());

        self.in_flight.remove(&id);
        self.wait(id, wait);
        let next_at = wall_clock().saturating_add(i64::try_from(wait.as_nanos()).unwrap_or(i64::MAX));
        self.reports.push_back(DeliveryReport::Failed {
            id,
            attempts,
            next_at,
            error: message,
            may_have_arrived: error.cause == FailureCause::NoResponse || !error.reached.is_empty(),
        });
        Some(attempts)
    }

    /// Why a failed delivery is not retried, or `None` if it is.
    fn drop_reason(
        &self,
        id: DeliveryId,
        error: &DeliveryError,
        attempts: u32,
        created: Time,
        settings: &Settings,
    ) -> Option<DropReason> {
        let handler = self.handler.as_ref().ok();
        let attempts_max = handler.and_then(|handler| handler.limits().attempts_max);
        let is_off = handler.and_then(|handler| handler.unusable()).is_some_and(|unusable| unusable.is_off);

        if !error.retryable && (is_off || attempts_max.is_some()) {
            return Some(DropReason::RefusedFinally);
        }
        if attempts_max.is_some_and(|attempts_max| attempts >= attempts_max) {
            return Some(DropReason::Attempts);
        }

        // A planned delivery is retried until the planner withdraws it as outdated.
        if id.is_planned() {
            return None;
        }
        if !error.retryable {
            return Some(DropReason::Refused);
        }

        (span(created, wall_clock()) > settings.age_max).then_some(DropReason::Age)
    }
}
