//! The deliveries that wait in a lane, and the choice of the next step. The runner carries it out.

use super::failover::Route;
use super::{Report, Settings, Shared, span, wall_clock};
use crate::destination::{Destination, Turn};
use crate::{Cause, DeliveryError, Error, Handler, Handlers, Retry};
use alert_types::{Delivery, DeliveryId, DropReason, HandlerSpec};
use limits::Backoff;
use model::{Name, Time};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Failures in a row after which a lane tries one delivery at a time, with pauses.
const FAILURES_MAX: u32 = 3;
/// The longest pause of a lane whose receiver is down. Each delivery also has its own backoff.
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// The number of waiting deliveries per additional concurrent attempt. A lane that keeps up makes
/// its deliveries strictly one after the other, as Kapacitor does.
const BACKLOG: usize = 64;
/// The longest wait for a next attempt.
const WAIT_MAX: Duration = Duration::from_secs(2 * 3600);
/// The longest error text that is reported, in bytes.
const ERROR_BYTES_MAX: usize = 1024;

pub(super) struct State {
    topic: Name,
    pub spec: Arc<HandlerSpec>,
    /// An error if its kind is disabled.
    pub handler: Result<Arc<dyn Handler>, Error>,
    /// All deliveries, by event id in the order of their numbers. The first of each event is
    /// ready, waiting or in flight.
    pub events: BTreeMap<Arc<str>, VecDeque<Delivery>>,
    /// The event of each delivery.
    pub index: BTreeMap<DeliveryId, Arc<str>>,
    /// First deliveries that may be tried now.
    pub ready: BTreeSet<DeliveryId>,
    /// First deliveries that may be tried later.
    pub waiting: BTreeSet<(Instant, DeliveryId)>,
    /// When each waiting delivery is due.
    pub due: BTreeMap<DeliveryId, Instant>,
    pub in_flight: BTreeSet<DeliveryId>,
    /// In flight, but dropped by the outbox.
    pub cancelled: BTreeSet<DeliveryId>,
    /// Only for deliveries that were refused or have reached some recipients.
    retries: BTreeMap<DeliveryId, Retry>,
    /// Reports that the runner has yet to send.
    pub reports: VecDeque<Report>,
    pub bytes: u64,
    pub running: bool,
    pub retired: bool,
    pub failures: u32,
    /// The receiver is down, and nothing is tried before this time.
    pub paused: Option<Instant>,
    /// When the receiver was last found to be back.
    recovered_at: Time,
    pub counts: Counts,
    pub route: Arc<Mutex<Route>>,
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

/// An attempt to make.
pub(super) struct Job {
    pub delivery: Delivery,
    pub handler: Arc<dyn Handler>,
    pub retry: Retry,
    pub route: Arc<Mutex<Route>>,
}

/// The next step of a lane's runner.
pub(super) enum Step {
    Report(VecDeque<Report>),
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

impl State {
    pub fn new(topic: &Name, spec: &Arc<HandlerSpec>, handlers: &Handlers) -> State {
        State {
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
            paused: None,
            recovered_at: Time::MIN,
            counts: Counts::default(),
            route: Arc::default(),
        }
    }

    pub fn redefine(&mut self, spec: &Arc<HandlerSpec>, handlers: &Handlers) {
        if *self.spec != **spec {
            self.spec = spec.clone();
            self.rebuild(handlers);
        }
    }

    /// Has what waits go where the handler leads now.
    pub fn rebuild(&mut self, handlers: &Handlers) {
        self.handler = handlers.accepted(&self.spec);
        self.failures = 0;
        self.route = Arc::default();
        self.paused = None;
        self.stop_waiting();
    }

    /// Builds a handler anew that cannot work: what it lacks, such as a file, may be there now.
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
        let is_paused = destination.is_some_and(|one| one.paused_until(Instant::now()).is_some());
        if is_paused && self.counts.last_error.is_empty() && !self.ready.is_empty() {
            return "the receiver has asked for a pause, in response to another handler".to_owned();
        }
        self.counts.last_error.clone()
    }

    /// Makes the first delivery of an event ready, or lets it wait until its time.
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

    /// Drops the oldest deliveries that are not in flight until the bounds are kept.
    pub fn bound(&mut self, settings: &Settings) {
        while self.index.len() > settings.entries_max
            || (self.bytes > settings.bytes_max && self.index.len() > 1)
        {
            let oldest =
                self.index.keys().find(|id| !id.is_planned() && !self.in_flight.contains(id)).copied();
            let Some(oldest) = oldest else { return };
            self.remove(oldest);
            self.drop_report(oldest, DropReason::Overflow, String::new());
        }
    }

    pub fn drop_report(&mut self, id: DeliveryId, reason: DropReason, error: String) {
        self.count_dropped(reason, &error);
        self.reports.push_back(Report::Dropped { id, reason, error });
    }

    /// Counts and logs a delivery that was given up.
    pub fn count_dropped(&mut self, reason: DropReason, error: &str) {
        self.counts.dropped += 1;
        // Without the delivery's number, so that lines that repeat word for word are thinned out.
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
        let place = queue.iter().position(|delivery| delivery.id == id)?;
        let delivery = queue.remove(place)?;
        self.bytes = self.bytes.saturating_sub(delivery.bytes());

        match queue.front().map(|first| first.id) {
            None => {
                self.events.remove(&event);
            }
            Some(first) if place == 0 => self.schedule(first),
            Some(_) => {}
        }
        Some(delivery)
    }

    pub fn next(&mut self, now: Instant, closing: bool, turn: Option<&Turn>) -> Step {
        if !self.reports.is_empty() {
            return Step::Report(std::mem::take(&mut self.reports));
        }

        while let Some((_, id)) = self.waiting.first().copied().filter(|(due, _)| *due <= now) {
            self.waiting.pop_first();
            self.due.remove(&id);
            self.ready.insert(id);
        }

        let mut turn_at = None;
        match &self.handler {
            Ok(handler) => {
                let handler = handler.clone();
                self.paused = self.paused.filter(|until| *until > now);
                if self.paused.is_none()
                    && self.in_flight.len() < self.allowed(handler.limits().concurrency_max)
                    && !self.ready.is_empty()
                {
                    turn_at = handler.destination().filter(|one| !one.admits(turn, now)).cloned();
                    if turn_at.is_none()
                        && let Some(delivery) = self.start()
                    {
                        let retry = self.retries.get(&delivery.id).cloned().unwrap_or_default();
                        // Another member builds its handler from the delivery, which may predate an edit.
                        let delivery = Delivery { handler: self.spec.clone(), ..delivery };
                        return Step::Start(Job { delivery, handler, retry, route: self.route.clone() });
                    }
                }
            }
            Err(error) => {
                let error = error.to_string();
                if self.give_up_ready(&error) {
                    return Step::Report(std::mem::take(&mut self.reports));
                }
            }
        }

        // Shutdown does not wait for a rate limit, or for a receiver that keeps failing. The outbox keeps the deliveries.
        let is_limited = turn_at.as_ref().is_some_and(|destination| destination.is_limited(now));
        let is_held = closing && (is_limited || self.paused.is_some());
        let nothing_due = (self.ready.is_empty() || is_held) && self.in_flight.is_empty();
        if nothing_due && (closing || self.index.is_empty()) {
            self.running = false;
            return Step::Stop { retired: self.retired };
        }

        let due = self.waiting.first().map(|(due, _)| *due);
        Step::Wait { until: due.into_iter().chain(self.paused).min(), turn_at }
    }

    /// The number of attempts that may run at once.
    fn allowed(&self, concurrency_max: usize) -> usize {
        if self.failures >= FAILURES_MAX {
            return 1;
        }
        // Planned deliveries are of different groups, and have no order to keep.
        let is_planned = self.ready.first().is_some_and(|id| id.is_planned());
        let planned = self.in_flight.range(DeliveryId::FIRST_PLANNED..).count();
        let wanted = if is_planned { usize::MAX } else { 1 + planned + self.index.len() / BACKLOG };
        wanted.min(concurrency_max.max(1))
    }

    fn start(&mut self) -> Option<Delivery> {
        let id = self.ready.pop_first()?;
        let event = self.index.get(&id)?;
        let delivery = self.find(id, event)?.clone();
        self.in_flight.insert(id);
        self.counts.retried += u64::from(delivery.attempts > 0);
        Some(delivery)
    }

    /// Drops what is ready for a handler of a disabled kind. Returns false if there was nothing.
    fn give_up_ready(&mut self, error: &str) -> bool {
        let ready: Vec<DeliveryId> = self.ready.iter().copied().collect();
        for id in &ready {
            self.remove(*id);
            self.drop_report(*id, DropReason::Disabled, error.to_owned());
        }
        !ready.is_empty()
    }

    pub fn succeeded(&mut self, id: DeliveryId, shared: &Shared) {
        self.counts.delivered += 1;
        self.counts.last_error.clear();
        let delivery = self.remove(id);

        // Once for each outage, because the receiver may refuse some alerts permanently.
        let ends_refusals = id.is_planned()
            && delivery.as_ref().is_some_and(|one| one.attempts > 0 && one.created > self.recovered_at);
        shared.unreported.lock().extend(delivery.filter(|_| !id.is_planned()).map(|delivery| (id, delivery)));
        self.paused = None;
        self.reports.push_back(Report::Delivered { id });

        if std::mem::take(&mut self.failures) >= FAILURES_MAX || ends_refusals {
            self.recovered_at = wall_clock();
            // The receiver is back, so what waits is tried at once.
            self.stop_waiting();
        }
    }

    fn stop_waiting(&mut self) {
        self.due.clear();
        self.ready.extend(std::mem::take(&mut self.waiting).into_iter().map(|(_, id)| id));
    }

    /// Returns the number of attempts, unless the delivery was cancelled.
    pub fn failed(&mut self, id: DeliveryId, error: &DeliveryError, settings: &Settings) -> Option<u32> {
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

        let event = self.index.get(&id)?;
        let delivery = self.events.get_mut(event)?.front_mut().filter(|first| first.id == id)?;
        delivery.attempts = delivery.attempts.saturating_add(1);

        let attempts = delivery.attempts;
        let created = delivery.created;
        if let Some(reason) = self.last_straw(id, error, attempts, created, settings) {
            self.remove(id);
            self.drop_report(id, reason, message);
            return Some(attempts);
        }

        if let Some(more) = self.failures.checked_sub(FAILURES_MAX) {
            let pause = Backoff::new(settings.backoff_min, settings.backoff_max.min(PAUSE_MAX))
                .jittered(more + 1, id.0);
            self.paused = Some(Instant::now() + pause);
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
        self.reports.push_back(Report::Failed {
            id,
            attempts,
            next_at,
            error: message,
            may_have_arrived: error.cause == Cause::NoResponse || !error.reached.is_empty(),
        });
        Some(attempts)
    }

    fn last_straw(
        &self,
        id: DeliveryId,
        error: &DeliveryError,
        attempts: u32,
        created: Time,
        settings: &Settings,
    ) -> Option<DropReason> {
        let handler = self.handler.as_ref().ok();
        let most = handler.and_then(|handler| handler.limits().attempts_max);
        let is_off = handler.and_then(|handler| handler.unusable()).is_some_and(|unusable| unusable.is_off);
        if !error.retryable && (is_off || most.is_some()) {
            return Some(DropReason::RefusedFinally);
        }
        if most.is_some_and(|most| attempts >= most) {
            return Some(DropReason::Attempts);
        }

        // The planner withdraws it when it is no longer true.
        if id.is_planned() {
            return None;
        }
        if !error.retryable {
            return Some(DropReason::Refused);
        }

        (span(created, wall_clock()) > settings.age_max).then_some(DropReason::Age)
    }
}
