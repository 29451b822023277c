//! Sends and retries deliveries. Each handler of each topic has a lane, so a slow or dead receiver blocks only its own
//! deliveries. Within a lane, the deliveries of one alert ID keep their order: no OK overtakes its CRITICAL.
//!
//! 1. [`Deliverer::submit`] adds a delivery to its lane (`lane.rs`).
//! 2. The lane's task (`runner.rs`) asks the queue for the next step (`queue.rs`).
//! 3. `failover.rs` makes the attempt, on this member or on another one (`remote.rs`).
//! 4. The queue removes the delivery or schedules a retry with backoff. Either way it emits a [`DeliveryReport`].
//!
//! # Idempotency keys
//!
//! The key is not stored. Each attempt derives it with [`Delivery::key`], which ignores the number of attempts and the
//! sending member. A retry keeps its key because `Queue::record_failure` leaves the same [`Delivery`] in the queue, and
//! a failover sends that delivery to the other member.

mod attempt;
mod failover;
mod lane;
mod probe;
mod queue;
mod remote;
mod runner;
mod stats;

pub use remote::{Peers, RemoteAttempt, RemoteResult};
pub use stats::LaneStats;

use crate::clock::wall_clock;
use crate::trial::Gate;
use crate::{Handlers, Rendering, Retry, Service, ServiceProblem, ServiceTest, Services, service_test};
use alert_types::spec::Options;
use alert_types::{Delivery, DeliveryId, DropReason, EventKey, HandlerSpec};
use arc_swap::ArcSwap;
use lane::Lane;
use model::{Name, Time};
use parking_lot::Mutex;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

/// Limits of every lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Maximum queued deliveries in a lane. Beyond it, the oldest is dropped.
    pub entries_max: usize,
    /// Maximum bytes of the queued events in a lane. Beyond it, the oldest is dropped.
    pub bytes_max: u64,
    /// A delivery older than this is not retried.
    pub age_max: Duration,
    /// Wait after the first failed attempt.
    pub backoff_min: Duration,
    /// Longest wait between two attempts.
    pub backoff_max: Duration,
    /// Marks all deliveries as sent by an isolated member.
    pub provisional: bool,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            entries_max: 1_000_000,
            bytes_max: 64 << 20,
            age_max: Duration::from_hours(24),
            backoff_min: Duration::from_millis(500),
            backoff_max: Duration::from_mins(1),
            provisional: false,
        }
    }
}

/// The result of a delivery or of an attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeliveryReport {
    /// Unless it is planned, the deliverer keeps it until [`Deliverer::forget`].
    Delivered { id: DeliveryId },
    /// An attempt failed; another one follows.
    Failed { id: DeliveryId, attempts: u32, next_at: Time, error: String, may_have_arrived: bool },
    Dropped {
        id: DeliveryId,
        reason: DropReason,
        /// The last failure; empty without one.
        error: String,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DrainResult {
    /// Deliveries that were not made, because they wait for their next attempt or time ran out.
    pub left: usize,
}

/// Topic and handler id.
type LaneName = (Name, Name);

/// Sends deliveries. Cheap to clone. Only its `async` methods wait for a receiver.
#[derive(Clone)]
pub struct Deliverer {
    shared: Arc<Shared>,
}

struct Shared {
    settings: Settings,
    handlers: ArcSwap<Handlers>,
    reports: mpsc::Sender<DeliveryReport>,
    runtime: Handle,
    lanes: Mutex<BTreeMap<LaneName, Arc<Lane>>>,
    /// Successful deliveries that the outbox may still have. They enter it under the lock of their lane, so that none is
    /// submitted again, behind later ones.
    unreported: Mutex<BTreeMap<DeliveryId, Delivery>>,
    runners: Mutex<JoinSet<()>>,
    closing: AtomicBool,
    /// Unset on a single server.
    peers: OnceLock<Arc<dyn Peers>>,
    probes: failover::Probes,
    gate: Arc<Gate>,
}

impl Deliverer {
    /// Reports go to `reports`; while nobody reads them the lanes pause. Attempts run on
    /// `runtime`.
    pub fn new(
        settings: Settings,
        handlers: Handlers,
        reports: mpsc::Sender<DeliveryReport>,
        runtime: Handle,
    ) -> Deliverer {
        let shared = Shared {
            settings,
            handlers: ArcSwap::from_pointee(handlers),
            reports,
            runtime,
            lanes: Mutex::default(),
            unreported: Mutex::default(),
            runners: Mutex::default(),
            closing: AtomicBool::new(false),
            peers: OnceLock::new(),
            probes: failover::Probes::default(),
            gate: Arc::default(),
        };
        Deliverer { shared: Arc::new(shared) }
    }

    /// The server's gate, which other side effects share.
    pub fn gate(&self) -> &Arc<Gate> {
        &self.shared.gate
    }

    pub fn check(&self, spec: &HandlerSpec) -> Result<(), crate::BuildError> {
        self.shared.handlers.load().build(spec).map(|_| ())
    }

    /// Sets the lookup of message templates, by task ID and node name. Handlers need them to distinguish inserted
    /// values from the author's markup.
    pub fn set_message_templates(
        &self,
        lookup: impl Fn(&str, &str) -> Option<crate::AlertTemplates> + Send + Sync + 'static,
    ) {
        self.shared.handlers.load().services().messages.set(Box::new(lookup));
    }

    /// Sets the renderer of the charts that `chart-handlers` attach. It gets an alert's topic and ID.
    pub fn set_chart_source(&self, render: impl Fn(EventKey) -> Rendering + Send + Sync + 'static) {
        self.shared.handlers.load().services().charts.set(Box::new(render));
    }

    pub fn is_disabled(&self, kind: &str) -> bool {
        self.shared.handlers.load().is_disabled(kind)
    }

    /// The service that a handler needs and cannot use as the server is configured.
    pub fn unusable(&self, spec: &HandlerSpec) -> Option<(Service, ServiceProblem)> {
        self.shared.handlers.load().unusable(spec)
    }

    /// Services that are enabled but cannot be used.
    pub fn broken_services(&self) -> BTreeSet<(Service, ServiceProblem)> {
        self.shared.handlers.load().broken_services()
    }

    /// Makes one attempt of a delivery that no outbox has, and waits for it.
    pub async fn try_once(&self, delivery: Delivery) -> Result<(), String> {
        let handler = self.shared.handlers.load().build(&delivery.handler);
        let handler = handler.map_err(|error| error.to_string())?;
        if self.shared.gate.withholds_delivery(&delivery) {
            return Ok(());
        }

        let mut retry = Retry::default();
        attempt::attempt(&delivery, &*handler, &mut retry).await.map_err(|error| error.to_string())?;
        if let Some(refusal) = &retry.refusal {
            lane::log_fallback(&delivery.topic, &delivery.handler, refusal);
        }
        Ok(())
    }

    pub fn service_tests(&self) -> Vec<ServiceTest> {
        service_test::all(self.shared.handlers.load().config())
    }

    /// The methods of scripts that need no options, because the configuration has all of them.
    pub fn ready_methods(&self) -> Vec<&'static str> {
        self.shared.handlers.load().ready_methods()
    }

    /// How long one attempt of a handler may take. `None` if it cannot make any.
    pub fn timeout(&self, handler: &HandlerSpec) -> Option<Duration> {
        Some(self.shared.handlers.load().build(handler).ok()?.limits().timeout)
    }

    /// Tests a service and returns why it failed. `None` if no service has this name.
    pub async fn test_service(&self, name: &str, options: &Options) -> Option<Result<(), String>> {
        let handlers = self.shared.handlers.load_full();
        let delivery = match service_test::delivery(handlers.config(), name, options, wall_clock())? {
            Ok(delivery) => delivery,
            Err(why) => return Some(Err(why)),
        };
        let handler = match handlers.build(&delivery.handler) {
            Ok(handler) => handler,
            Err(error) => return Some(Err(error.to_string())),
        };

        if let Err(why) = self.shared.gate.require_open() {
            return Some(Err(why));
        }

        // Without the fallback, which would hide a refusal.
        Some(attempt::send(&delivery, &*handler, &Retry::default()).await.map_err(|error| error.error))
    }

    /// Queues a delivery. The deliveries of one handler must be submitted in ID order. One that is already queued or
    /// unreported is ignored. Returns false while draining: the delivery must stay in the outbox.
    pub fn submit(&self, delivery: Delivery) -> bool {
        let delivery = Delivery { provisional: self.shared.settings.provisional, ..delivery };
        if self.shared.closing.load(Ordering::Acquire) {
            return false;
        }

        let name = (delivery.topic.clone(), delivery.handler.id.clone());
        let mut lanes = self.shared.lanes.lock();
        let new = || Arc::new(Lane::new(&delivery.topic, &delivery.handler, &self.shared.handlers.load()));
        let lane = lanes.entry(name).or_insert_with(new).clone();

        // Push under the lock. Otherwise the lane could be retired first, and would no longer be found.
        let needs_runner = lane.push(delivery, &self.shared);
        drop(lanes);
        if needs_runner {
            self.run(lane);
        }
        true
    }

    /// Applies a new definition to a handler's lane, so that queued deliveries go to a corrected URL too.
    pub fn redefine(&self, topic: &Name, spec: &Arc<HandlerSpec>) {
        let lane = self.shared.lanes.lock().get(&(topic.clone(), spec.id.clone())).cloned();
        if let Some(lane) = lane {
            lane.redefine(spec, &self.shared.handlers.load());
        }
    }

    /// Fails if these services cannot replace the current ones.
    pub fn check_services(&self, services: Services) -> Result<(), crate::BuildError> {
        let before = self.shared.handlers.load();
        before.with(services).check(&before)
    }

    /// Replaces the services, also for queued deliveries.
    pub fn replace_services(&self, services: Services) {
        let handlers = Arc::new(self.shared.handlers.load().with(services));
        self.shared.handlers.store(handlers.clone());
        for lane in self.shared.lanes.lock().values() {
            lane.rebuild(&handlers);
        }
    }

    /// Replaces the routing tree, also for queued deliveries.
    pub fn set_routes(&self, routes: Option<&Arc<routing::Routes>>) {
        let handlers = self.shared.handlers.load();
        let before = handlers.services().routes.swap(routes.cloned());
        if before.as_ref().map(Arc::as_ptr) != routes.map(Arc::as_ptr) {
            let lanes = self.shared.lanes.lock();
            let routed =
                lanes.iter().filter(|((topic, _), _)| alert_types::ReceiverKind::of(topic).is_routed());
            for (_, lane) in routed {
                lane.rebuild(&handlers);
            }
        }
    }

    /// Removes deliveries that another member now owns, or that the outbox has dropped. An attempt in flight continues.
    pub fn cancel<'a>(&self, dropped: impl IntoIterator<Item = (&'a Name, &'a Name, DeliveryId)>) {
        // Newest first. Removing a delivery releases the next one of its alert, which would overtake it.
        let mut dropped = Vec::from_iter(dropped);
        dropped.sort_unstable_by_key(|(.., id)| Reverse(*id));

        for (topic, handler, id) in dropped {
            if let Some(lane) = self.lane(topic, handler) {
                lane.cancel(id);
            }
        }
    }

    /// Withdraws a planned delivery. Returns false if it has an attempt that the caller does not know of; a report then
    /// follows.
    pub fn withdraw(&self, delivery: &Delivery) -> bool {
        self.lane(&delivery.topic, &delivery.handler.id).is_some_and(|lane| lane.withdraw(delivery))
    }

    /// Removes a delivery that the outbox has evicted. Counts and logs it as dropped if it was still queued.
    pub fn evict(&self, topic: &Name, handler: &Name, id: DeliveryId, reason: DropReason) {
        if let Some(lane) = self.lane(topic, handler) {
            lane.evict(id, reason);
        }
    }

    fn lane(&self, topic: &Name, handler: &Name) -> Option<Arc<Lane>> {
        self.shared.lanes.lock().get(&(topic.clone(), handler.clone())).cloned()
    }

    /// Forgets the lanes of a topic, with their statistics, once they are empty.
    pub fn retire(&self, topic: &Name) {
        let mut lanes = self.shared.lanes.lock();
        let of_topic =
            lanes.range((topic.clone(), Name::from(""))..).take_while(|((name, _), _)| name == topic);
        let retired: Vec<LaneName> =
            of_topic.filter(|(_, lane)| lane.retire()).map(|(name, _)| name.clone()).collect();
        for name in &retired {
            lanes.remove(name);
        }
    }

    /// Like [`Deliverer::retire`], for the lane of one handler.
    pub fn retire_handler(&self, topic: &Name, handler: &Name) {
        let name = (topic.clone(), handler.clone());
        self.shared.lanes.lock().extract_if(&name..=&name, |_, lane| lane.retire()).for_each(drop);
    }

    /// True if no delivery is queued or in flight, and all results are in the channel of reports.
    pub fn is_idle(&self) -> bool {
        !self.shared.lanes.lock().values().any(|lane| lane.is_running())
    }

    /// The successful deliveries that were not forgotten yet.
    pub fn unreported(&self) -> Vec<Delivery> {
        self.shared.unreported.lock().values().cloned().collect()
    }

    /// The deliveries whose current attempts have no result yet.
    pub fn in_flight(&self) -> Vec<Delivery> {
        self.shared.lanes.lock().values().flat_map(|lane| lane.in_flight()).collect()
    }

    /// The deliveries of [`Self::unreported`] with these IDs.
    pub fn unreported_of(&self, ids: &[DeliveryId]) -> Vec<Delivery> {
        let unreported = self.shared.unreported.lock();
        ids.iter().filter_map(|id| unreported.get(id).cloned()).collect()
    }

    /// Forgets successful deliveries that will not be submitted again.
    pub fn forget(&self, ids: impl IntoIterator<Item = DeliveryId>) {
        let mut unreported = self.shared.unreported.lock();
        for id in ids {
            unreported.remove(&id);
        }
    }

    /// True while an attempt is in flight for a cancelled delivery.
    pub fn has_cancelled(&self) -> bool {
        self.shared.lanes.lock().values().any(|lane| lane.has_cancelled())
    }

    pub fn stats(&self) -> Vec<LaneStats> {
        let now = wall_clock();
        self.shared.lanes.lock().values().map(|lane| lane.stats(now)).collect()
    }

    /// Stops accepting deliveries and sends those that are due. Attempts that are still in flight after `limit` are
    /// aborted. The remaining deliveries stay in the outbox.
    pub async fn drain(&self, limit: Duration) -> DrainResult {
        self.shared.closing.store(true, Ordering::Release);
        let lanes: Vec<Arc<Lane>> = self.shared.lanes.lock().values().cloned().collect();
        for lane in &lanes {
            lane.wake();
        }

        let mut runners = std::mem::take(&mut *self.shared.runners.lock());
        let all = async { while runners.join_next().await.is_some() {} };
        if tokio::time::timeout(limit, all).await.is_err() {
            runners.shutdown().await;
        }
        DrainResult { left: lanes.iter().map(|lane| lane.queued()).sum() }
    }

    fn run(&self, lane: Arc<Lane>) {
        let mut runners = self.shared.runners.lock();
        while runners.try_join_next().is_some() {}
        runners.spawn_on(runner::run(self.shared.clone(), lane), &self.shared.runtime);
    }
}

impl std::fmt::Debug for Deliverer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Deliverer").field("settings", &self.shared.settings).finish_non_exhaustive()
    }
}
