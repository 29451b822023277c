//! The deliverer has a lane for each handler of each topic, so that a slow or dead receiver fills
//! only its own lane. Deliveries of one event id keep their order in a lane (no OK before its
//! CRITICAL). Failed ones are tried again with growing waits. Each result is reported, and the
//! owner of the outbox must read the reports.

mod failover;
mod lane;
mod probe;
mod queue;
mod remote;
mod runner;
mod stats;

pub use remote::{Pause, Peers, RemoteAttempt, RemoteResult};
pub(crate) use runner::sleep_until;
pub use stats::LaneStats;

use crate::trial::Gate;
use crate::{Handlers, Rendering, Retry, Service, ServiceTest, Services, Unusable, service_test};
use alert_types::spec::Options;
use alert_types::{AlertKey, Delivery, DeliveryId, DropReason, HandlerSpec};
use arc_swap::ArcSwap;
use lane::Lane;
use model::{Name, Time};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

/// Limits of every lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Deliveries that wait in a lane; beyond it the oldest is dropped.
    pub entries_max: usize,
    /// Bytes of the events that wait in a lane; beyond it the oldest is dropped.
    pub bytes_max: u64,
    /// A delivery older than this is not tried again.
    pub age_max: Duration,
    /// Wait after the first failed attempt.
    pub backoff_min: Duration,
    /// Longest wait between two attempts.
    pub backoff_max: Duration,
    /// Marks all deliveries as those of a member that is alone.
    pub provisional: bool,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            entries_max: 1_000_000,
            bytes_max: 64 << 20,
            age_max: Duration::from_secs(24 * 3600),
            backoff_min: Duration::from_millis(500),
            backoff_max: Duration::from_secs(60),
            provisional: false,
        }
    }
}

/// The result of a delivery or of an attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Report {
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
pub struct Drained {
    /// Deliveries that were not made, because they wait for their next attempt or time ran out.
    pub left: usize,
}

/// Topic and handler id.
type LaneName = (Name, Name);

/// Carries deliveries out. Cheap to clone; all methods but [`Deliverer::drain`] return at once.
#[derive(Clone)]
pub struct Deliverer {
    shared: Arc<Shared>,
}

struct Shared {
    settings: Settings,
    handlers: ArcSwap<Handlers>,
    reports: mpsc::Sender<Report>,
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
        reports: mpsc::Sender<Report>,
        runtime: Handle,
    ) -> Deliverer {
        let (lanes, unreported, runners, peers, probes, gate) = Default::default();
        let closing = AtomicBool::new(false);
        let handlers = ArcSwap::from_pointee(handlers);
        Deliverer {
            shared: Arc::new(Shared {
                settings,
                handlers,
                reports,
                runtime,
                lanes,
                unreported,
                runners,
                closing,
                peers,
                probes,
                gate,
            }),
        }
    }

    /// The server's gate, which other side effects share.
    pub fn gate(&self) -> &Arc<Gate> {
        &self.shared.gate
    }

    pub fn check(&self, spec: &HandlerSpec) -> Result<(), crate::Error> {
        self.shared.handlers.load().build(spec).map(|_| ())
    }

    /// Names the source of message templates, by task ID and node name. Handlers need them to tell inserted values
    /// from the author's markup.
    pub fn set_message_templates(
        &self,
        lookup: impl Fn(&str, &str) -> Option<crate::AlertTemplates> + Send + Sync + 'static,
    ) {
        self.shared.handlers.load().services().messages.set(Box::new(lookup));
    }

    /// Names the source of the charts that `chart-handlers` attach. It gets an alert's topic and ID.
    pub fn set_chart_source(&self, render: impl Fn(AlertKey) -> Rendering + Send + Sync + 'static) {
        self.shared.handlers.load().services().charts.set(Box::new(render));
    }

    pub fn is_disabled(&self, kind: &str) -> bool {
        self.shared.handlers.load().is_disabled(kind)
    }

    /// The service that a handler needs and cannot use as the server is configured.
    pub fn unusable(&self, spec: &HandlerSpec) -> Option<(Service, Unusable)> {
        self.shared.handlers.load().unusable(spec)
    }

    /// Services that are switched on and cannot be used.
    pub fn broken_services(&self) -> BTreeSet<(Service, Unusable)> {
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
        runner::attempt(&delivery, &*handler, &mut retry).await.map_err(|error| error.to_string())?;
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
        Some(runner::send(&delivery, &*handler, &Retry::default()).await.map_err(|error| error.error))
    }

    /// Takes a delivery. Those of one handler must come in the order of their numbers. One that is queued
    /// or unreported is ignored. Returns false while draining: the delivery must stay in the outbox.
    pub fn submit(&self, delivery: Delivery) -> bool {
        let delivery = Delivery { provisional: self.shared.settings.provisional, ..delivery };
        if self.shared.closing.load(Ordering::Acquire) {
            return false;
        }

        let name = (delivery.topic.clone(), delivery.handler.id.clone());
        let mut lanes = self.shared.lanes.lock();
        let new = || Arc::new(Lane::new(&delivery.topic, &delivery.handler, &self.shared.handlers.load()));
        let lane = lanes.entry(name).or_insert_with(new).clone();

        // Under the lock, so that a lane that is being removed does not get what belongs in a new one.
        let start = lane.push(delivery, &self.shared);
        drop(lanes);
        if start {
            self.run(lane);
        }
        true
    }

    /// Applies a new definition to the deliveries that wait in a handler's lane, too. When a URL is
    /// corrected, they must go there.
    pub fn redefine(&self, topic: &Name, spec: &Arc<HandlerSpec>) {
        let lane = self.shared.lanes.lock().get(&(topic.clone(), spec.id.clone())).cloned();
        if let Some(lane) = lane {
            lane.redefine(spec, &self.shared.handlers.load());
        }
    }

    /// Fails if these services cannot take the place of those in use.
    pub fn check_services(&self, services: Services) -> Result<(), crate::Error> {
        let before = self.shared.handlers.load();
        before.with(services).check(&before)
    }

    /// Uses other services from now on, also for the deliveries that wait.
    pub fn replace_services(&self, services: Services) {
        let handlers = Arc::new(self.shared.handlers.load().with(services));
        self.shared.handlers.store(handlers.clone());
        for lane in self.shared.lanes.lock().values() {
            lane.rebuild(&handlers);
        }
    }

    /// Uses another routing tree from now on, also for the deliveries that wait.
    pub fn set_routes(&self, routes: Option<&Arc<routing::Routes>>) {
        let handlers = self.shared.handlers.load();
        let before = handlers.services().routes.swap(routes.cloned());
        if before.as_ref().map(Arc::as_ptr) != routes.map(Arc::as_ptr) {
            let lanes = self.shared.lanes.lock();
            let routed =
                lanes.iter().filter(|((topic, _), _)| topic.starts_with(alert_types::RECEIVER_PREFIX));
            for (_, lane) in routed {
                lane.rebuild(&handlers);
            }
        }
    }

    /// Removes deliveries that others make, or that the outbox has dropped. An attempt under way is not stopped.
    pub fn cancel<'a>(&self, dropped: impl IntoIterator<Item = (&'a Name, &'a Name, DeliveryId)>) {
        for (topic, handler, id) in dropped {
            if let Some(lane) = self.lane(topic, handler) {
                lane.cancel(id);
            }
        }
    }

    /// Takes back a planned delivery. Returns false if it has more attempts than the caller knows of, so that a report follows.
    pub fn withdraw(&self, delivery: &Delivery) -> bool {
        self.lane(&delivery.topic, &delivery.handler.id).is_some_and(|lane| lane.withdraw(delivery))
    }

    /// Removes a delivery that had to make room in the outbox. Counts and logs it, unless that has happened.
    pub fn give_up(&self, topic: &Name, handler: &Name, id: DeliveryId, reason: DropReason) {
        if let Some(lane) = self.lane(topic, handler) {
            lane.give_up(id, reason);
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
        for name in retired.iter() {
            drop(lanes.remove(name));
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

    pub fn in_flight_or_unreported(&self) -> Vec<DeliveryId> {
        // In this order, so that an attempt that succeeds meanwhile is not missed.
        let mut ids: Vec<_> = self.shared.lanes.lock().values().flat_map(|lane| lane.in_flight()).collect();
        ids.extend(self.shared.unreported.lock().keys());
        ids
    }

    /// Those of [`Self::unreported`] that have one of these numbers.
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

    /// True while an attempt is under way for a delivery that was cancelled.
    pub fn has_cancelled(&self) -> bool {
        self.shared.lanes.lock().values().any(|lane| lane.has_cancelled())
    }

    pub fn stats(&self) -> Vec<LaneStats> {
        let now = wall_clock();
        self.shared.lanes.lock().values().map(|lane| lane.stats(now)).collect()
    }

    /// Takes no more deliveries and makes those that are due. Attempts that are still under way
    /// after `limit` are stopped. Deliveries that are left are still in the outbox.
    pub async fn drain(&self, limit: Duration) -> Drained {
        self.shared.closing.store(true, Ordering::Release);
        let lanes: Vec<Arc<Lane>> = self.shared.lanes.lock().values().cloned().collect();
        for lane in lanes.iter() {
            lane.wake();
        }

        let mut runners = std::mem::take(&mut *self.shared.runners.lock());
        let all = async { while runners.join_next().await.is_some() {} };
        if tokio::time::timeout(limit, all).await.is_err() {
            runners.shutdown().await;
        }
        Drained { left: lanes.iter().map(|lane| lane.queued()).sum() }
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

pub(crate) fn wall_clock() -> Time {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_nanos()).unwrap_or(i64::MAX)
}

/// Zero when `to` is not later than `from`.
pub(crate) fn span(from: Time, to: Time) -> Duration {
    Duration::from_nanos(u64::try_from(to.saturating_sub(from)).unwrap_or(0))
}
