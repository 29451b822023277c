//! Receives the events that the oracle compares, and shows [`InFlight`] what the members hold at each request and fault.

use super::duplicates::{Faults, Held, InFlight, Observation, Sender, Survivors};
use super::oracle::EventKey;
use super::points::SINK_HANDLER;
use super::rejoins::event_key;
use alert_types::Delivery;
use alerting::results::Outcome;
use catalog::MemberId;
use engine::Engine;
use model::Level;
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU16, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use test_support::http::{Response, Server};
use tokio::task::JoinSet;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A notification that was accepted.
#[derive(Clone, Debug)]
pub struct Arrival {
    pub key: EventKey,
    pub idempotency_key: String,
    pub event: Value,
    pub at: Instant,
    /// For each isolated member that was sending it, the last level that it knew the sink to have got.
    pub known_levels: Vec<String>,
}

impl Arrival {
    pub fn new(idempotency_key: &str, body: &str) -> Arrival {
        let event: Value = body.parse().expect("alerts are JSON");
        let text = |name: &str| event[name].as_str().unwrap_or_default().to_owned();
        let key = (text("id"), text("time"), text("level"));
        Arrival {
            key,
            idempotency_key: idempotency_key.to_owned(),
            event,
            at: Instant::now(),
            known_levels: Vec::new(),
        }
    }

    pub fn id(&self) -> &str {
        &self.key.0
    }

    pub fn time(&self) -> &str {
        &self.key.1
    }

    pub fn level(&self) -> &str {
        &self.key.2
    }

    pub fn is_provisional(&self) -> bool {
        self.event["provisional"] == true
    }

    /// Where a receiver may have another level, the cluster repeats the current state with a longer idempotency key.
    pub fn is_correction(&self) -> bool {
        self.idempotency_key.rsplit('/').next().is_some_and(|event| event.matches('-').count() > 2)
    }
}

pub struct Sink {
    status: Arc<AtomicU16>,
    arrivals: Arc<Mutex<Vec<Arrival>>>,
    server: Server,
    _poller: JoinSet<()>,
}

impl Sink {
    pub fn start(senders: Senders) -> Sink {
        let mut poller = JoinSet::new();
        poller.spawn(senders.clone().poll());

        let status = Arc::new(AtomicU16::new(200));
        let arrivals = Arc::new(Mutex::new(Vec::new()));
        let current_status = status.clone();
        let accepted = arrivals.clone();
        let server = Server::start(move |request| {
            let status = current_status.load(Relaxed);
            if status == 200 {
                let key = request.header("idempotency-key").expect("a key");
                let mut arrival = Arrival::new(key, request.text());
                arrival.known_levels = senders.levels_known_in_isolation(&arrival.key);
                accepted.lock().push(arrival);
            }
            senders.observe();
            Response::status(status)
        });
        Sink { status, arrivals, server, _poller: poller }
    }

    pub fn url(&self) -> String {
        self.server.url()
    }

    pub fn set_status(&self, status: u16) {
        self.status.store(status, Relaxed);
    }

    pub fn arrivals(&self) -> Vec<Arrival> {
        self.arrivals.lock().clone()
    }
}

/// The processes of a simulation, and their deliveries to the sink.
#[derive(Clone, Default)]
pub struct Senders {
    /// In the order of their starts. Those that have ended are empty.
    processes: Arc<Mutex<Vec<Weak<Engine>>>>,
    in_flight: Arc<Mutex<InFlight>>,
    /// The processes that have crashed, while no other has taken their duties.
    unreplaced: Arc<Mutex<BTreeMap<MemberId, usize>>>,
}

impl Senders {
    /// Returns the number of the process.
    pub fn add(&self, engine: &Arc<Engine>) -> usize {
        self.unreplaced.lock().remove(&engine.host.replicated.me);

        let mut processes = self.processes.lock();
        processes.push(Arc::downgrade(engine));
        processes.len() - 1
    }

    pub fn interrupt_process(&self, process: usize, engine: &Engine) {
        for (sender, held) in held_by_process(process, engine) {
            self.in_flight.lock().interrupt(sender, held.all());
        }
    }

    pub fn note_crash(&self, process: usize, engine: &Engine) {
        self.processes.lock()[process] = Weak::new();
        self.interrupt_process(process, engine);

        let pending = of_sink(engine.catalog().deliveries());
        let survivors = self.survivors();
        self.in_flight.lock().note_crash(process, pending, survivors);
        self.unreplaced.lock().insert(engine.host.replicated.me, process);
    }

    /// Notes the events that have become pending between a crash and the takeover.
    fn observe_takeovers(&self, survivor: &Engine) {
        let unreplaced = self.unreplaced.lock().clone();
        for (member, process) in unreplaced {
            let pending = of_sink(survivor.catalog().deliveries());
            self.in_flight.lock().note_pending(process, pending);
            if !survivor.catalog().is_available(member) {
                self.unreplaced.lock().remove(&member);
            }
        }
    }

    fn levels_known_in_isolation(&self, event: &EventKey) -> Vec<String> {
        let processes = self.processes.lock().clone();
        let isolated = processes.iter().filter_map(|engine| engine.upgrade()?.isolated_engine());
        isolated.filter_map(|engine| known_level(&engine, event)).map(|level| level.to_string()).collect()
    }

    fn survivors(&self) -> Survivors {
        let processes = self.processes.lock().clone();
        let delivering = processes.iter().enumerate().filter_map(|(process, engine)| {
            let engine = engine.upgrade()?;
            engine.host.replicated.is_delivering().then_some((process, applied(&engine)))
        });
        delivering.collect()
    }

    pub fn faults(&self) -> Faults {
        self.in_flight.lock().faults()
    }

    /// Returns the attempts without a response.
    fn observe(&self) -> Vec<(Sender, Vec<EventKey>)> {
        let processes = self.processes.lock().clone();
        let mut attempts = Vec::new();
        for (process, engine) in processes.iter().enumerate() {
            let Some(engine) = engine.upgrade() else { continue };
            self.observe_takeovers(&engine);
            for (sender, held) in held_by_process(process, &engine) {
                let now = Observation { at: Instant::now(), applied: applied(&engine) };
                self.in_flight.lock().observe(sender, held.all(), now);
                attempts.push((sender, held.attempted));
            }
        }
        attempts
    }

    /// An attempt through another member can lose its response when that member or its link fails.
    pub fn interrupt_attempts(&self) {
        for (sender, attempted) in self.observe() {
            self.in_flight.lock().interrupt(sender, attempted);
        }
    }

    async fn poll(self) {
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            // The sink responds immediately, so only a fault makes an attempt last.
            self.interrupt_attempts();
        }
    }
}

fn applied(engine: &Engine) -> u64 {
    *engine.host.replicated.applied.borrow()
}

fn held_by_process(process: usize, engine: &Engine) -> Vec<(Sender, Held)> {
    let mut senders = vec![(Sender { process, is_isolated: false }, held_by(engine))];
    if let Some(isolated) = engine.isolated_engine() {
        senders.push((Sender { process, is_isolated: true }, held_by(&isolated)));
    }
    senders
}

fn held_by(engine: &Engine) -> Held {
    let attempted = of_sink(engine.deliverer.in_flight());
    let mut unrecorded = of_sink(engine.deliverer.unreported());
    for result in engine.host.replicated.planning.results() {
        if let Outcome::Delivered(content) = result.outcome {
            unrecorded.push(event_key(&result.key.group, content.time, content.level));
        }
    }
    Held { attempted, unrecorded }
}

/// The level of the last delivery that an engine knows of, if it is now sending `event` of the same alert.
fn known_level(engine: &Engine, event: &EventKey) -> Option<Level> {
    let is_event = |delivery: &Delivery| is_for_sink(delivery) && key_of(delivery) == *event;
    let attempt = engine.deliverer.in_flight().into_iter().find(is_event)?;
    let id = &attempt.event.state.id;

    let unrecorded = engine.deliverer.unreported().into_iter();
    let of_alert = unrecorded.filter(|other| is_for_sink(other) && other.event.state.id == *id);
    if let Some(last) = of_alert.max_by_key(|other| other.id) {
        return Some(last.event.state.level);
    }

    let catalog = engine.catalog();
    let log = &catalog.alerting().log;
    let key = log.key(&attempt.topic, SINK_HANDLER, &id.as_str().into())?;
    Some(log.get(&key).sent.map_or(Level::Ok, |sent| sent.level))
}

fn of_sink(deliveries: impl IntoIterator<Item = Delivery>) -> Vec<EventKey> {
    deliveries.into_iter().filter(is_for_sink).map(|delivery| key_of(&delivery)).collect()
}

fn is_for_sink(delivery: &Delivery) -> bool {
    *delivery.handler.id == *SINK_HANDLER
}

fn key_of(delivery: &Delivery) -> EventKey {
    let state = &delivery.event.state;
    event_key(&state.id, state.time, state.level)
}
