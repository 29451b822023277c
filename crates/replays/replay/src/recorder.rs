//! Records the side effects of a replayed task.

use crate::report::{Effect, EffectKind, Report};
use alert_types::Delivery;
use alerting::plan::LatestValues;
use alerting::planner::{Attempt, Sender};
use alerting::{Alerting, Disposition, Planner, Verdict};
use catalog::{Catalog, Command, OutboxLimits, Outcome, QueueChanges};
use flate2::read::GzDecoder;
use model::{Event, Name, Time};
use pipeline::node::{Call, Effects, Influx, Log, LogLevel, NodeResponse, Request, Write};
use pipeline::nodes::autoscale::{self, Resource};
use pipeline::nodes::{http_post, influxdb_out};
use std::collections::BTreeMap;
use std::io::Read;
use std::sync::Arc;

/// Bytes of the points of a write that are unpacked for the report.
const LINES_BYTES_MAX: u64 = 2000;

/// The environment of a replay. Side effects reach it only if the replay executes them.
pub trait World {
    /// Called before the clock of the replay moves. Returns false to end the replay.
    fn wait_until(&mut self, clock: Time) -> bool;

    /// The part of the data that has been played, from 0 to 1.
    fn progress(&mut self, done: f64);

    fn log(&mut self, line: &Log);

    fn deliver(&mut self, delivery: Delivery) -> Result<(), String>;

    /// Makes a call. Returns the encoded response, and whether the call succeeded.
    fn call(&mut self, call: &Call) -> (Vec<u8>, Result<(), String>);

    fn write(&mut self, write: &Write) -> Result<(), String>;

    /// Called for each alert event, before it is delivered.
    fn event(&mut self, _event: &Arc<Event>) {}

    /// Called for each requested change of replicas. A replay never really scales.
    fn scaled(&mut self, _node: &Name, _resource: &Resource, _replicas: (i64, i64)) {}

    /// Passes a call to the agent of a user-defined function, without waiting. Agents run even if side effects are not
    /// executed.
    fn call_agent(&mut self, call: Call);

    /// Waits until no agent has more than `input_max` bytes of input left. Returns their responses, and nothing if no
    /// agent had more.
    fn agent_responses(&mut self, input_max: usize) -> Vec<NodeResponse>;

    /// Ends the input of a node's agent, and waits until the agent has ended. Returns its last response.
    fn end_agent(&mut self, node: &str) -> Option<NodeResponse>;
}

pub struct Recorder<W> {
    pub world: W,
    pub report: Report,
    /// Carries out the effects of the task instead of only recording them.
    executes: bool,
    /// The replay's private topics, with the handlers that get its events.
    catalog: Catalog,
    planner: Planner,
    /// The number of replicas that each resource has in the replay.
    replicas: BTreeMap<String, i64>,
}

/// A replay owns every receiver, and delivers before it plans again.
#[derive(Default)]
struct DeliveryBuffer(Vec<Delivery>);

impl Sender for DeliveryBuffer {
    fn owns(&self, _: &str) -> bool {
        true
    }

    fn submit(&mut self, delivery: Delivery) {
        self.0.push(delivery);
    }

    fn withdraw(&mut self, _: &Delivery) -> bool {
        false
    }
}

impl<W: World> Recorder<W> {
    pub fn new(world: W, topics: Alerting, executes: bool) -> Recorder<W> {
        Recorder {
            world,
            report: Report::default(),
            executes,
            catalog: Catalog::of_alerting(topics),
            planner: Planner::default(),
            replicas: BTreeMap::new(),
        }
    }

    /// Sets the routing tree, given as JSON.
    pub fn set_routes(&mut self, json: Option<String>) {
        self.apply(&Command::SetRoutes { json, now: 0 });
    }

    /// Returns the responses to the calls.
    pub(crate) fn record(&mut self, effects: Effects, now: Time) -> Vec<NodeResponse> {
        for log in &effects.logs {
            self.log(log, now);
        }
        for event in effects.events {
            self.event(event, now);
        }
        for write in &effects.writes {
            self.write(write, now);
        }

        self.plan(now);
        effects.calls.into_iter().filter_map(|call| self.call(call, now)).collect()
    }

    fn log(&mut self, log: &Log, time: Time) {
        self.world.log(log);
        let (message, pairs) = log.parts();
        let level = match log.level {
            LogLevel::Debug => "debug",
            LogLevel::Info => "info",
            LogLevel::Warn => "warn",
            LogLevel::Error => "error",
        };

        self.report.add(EffectKind::Log, || Effect {
            kind: EffectKind::Log,
            time,
            node: log.node.clone(),
            level: level.to_owned(),
            id: String::new(),
            to: Vec::new(),
            text: format!("{message}{pairs}"),
        });
    }

    fn event(&mut self, event: Event, now: Time) {
        let event = Arc::new(event);
        let limits = OutboxLimits::default();
        let published = self.apply(&Command::publish(vec![event.clone()], now, limits));
        let Some(decision) = published.decisions.first() else { return };

        // An inhibited recovery still reaches the receivers that know of the failure.
        if !matches!(decision.reason, Disposition::Accepted | Disposition::NoTopic)
            && published.deliveries.is_empty()
        {
            return;
        }

        self.world.event(&event);
        let mut handlers = Vec::new();
        for (handler, verdict) in decision.topics.iter().flat_map(|topic| &topic.handlers) {
            match verdict {
                Verdict::Notify => handlers.push(handler.kind.to_string()),
                Verdict::MatchFailed(why) => {
                    self.report.fail(&format!("the match of handler {} failed: {why}", handler.id));
                }
                _ => {}
            }
        }

        self.deliver(published.deliveries);
        self.report_alert(&event, handlers);
    }

    /// Applies a command to the topics. Returns what it publishes.
    fn apply(&mut self, command: &Command) -> QueueChanges {
        let outcome = self.catalog.apply(self.catalog.applied() + 1, command);
        self.catalog.forget_changes();
        let changes = self.catalog.take_plan_inputs();
        let state = self.catalog.alerting();
        self.planner.note(state, changes, state.clock, &mut DeliveryBuffer::default());
        match outcome {
            Ok(Outcome::Published(published)) => published,
            _ => QueueChanges::default(),
        }
    }

    fn deliver(&mut self, deliveries: Vec<Delivery>) {
        let Some(now) = deliveries.last().map(|delivery| delivery.created) else { return };
        let ids = deliveries.iter().map(|delivery| delivery.id).collect();
        for delivery in deliveries {
            let kind = delivery.handler.kind.clone();
            self.planner.attempted(delivery.id, Attempt::Delivered, now);
            // Kapacitor's guides have people look at the file of a `log` handler after a replay.
            if (self.executes || *kind == *"log")
                && let Err(why) = self.world.deliver(delivery)
            {
                self.report.fail(&format!("{kind}: {why}"));
            }
        }

        self.apply(&Command::DeliveredAt { ids, member: 0, now });
    }

    fn report_alert(&mut self, event: &Event, to: Vec<String>) {
        self.report.add(EffectKind::Alert, || Effect {
            kind: EffectKind::Alert,
            time: event.state.time,
            node: event.node.clone(),
            level: event.state.level.name().to_owned(),
            id: event.state.id.clone(),
            to,
            text: event.state.message.clone(),
        });
    }

    /// The time at which an `aggregate` or `escalate` handler, a routed group, a reminder or an inhibited alert is due. `Time::MAX` means never.
    pub(crate) fn due(&self) -> Time {
        self.planner.next().map_or(Time::MAX, |due| due.max(self.catalog.alerting().clock))
    }

    /// Does what is [due](Self::due).
    pub(crate) fn plan(&mut self, now: Time) {
        while self.planner.next().is_some_and(|due| due <= now) {
            let mut planned = DeliveryBuffer::default();
            self.planner.run(self.catalog.alerting(), now, &LatestValues::new(), &mut planned);
            planned.0.sort_by_key(|delivery| {
                (delivery.topic.clone(), delivery.event.state.id.clone(), delivery.handler.id.clone())
            });
            self.deliver_delayed(planned.0);

            let results = self.planner.results().to_vec();
            self.planner.committed(results.len());
            let published = self.apply(&Command::RecordPlans {
                member: 0,
                results,
                now,
                limits: OutboxLimits::default(),
            });
            self.deliver_delayed(published.deliveries);
        }
    }

    fn deliver_delayed(&mut self, deliveries: Vec<Delivery>) {
        let alerts = deliveries.chunk_by(|a, b| a.event.state == b.event.state);
        for same in alerts.filter(|same| same[0].group.is_none()) {
            self.report_alert(
                &same[0].event,
                same.iter().map(|delivery| delivery.handler.kind.to_string()).collect(),
            );
        }
        self.deliver(deliveries);
    }

    fn write(&mut self, write: &Write, now: Time) {
        if self.executes
            && let Err(why) = self.world.write(write)
        {
            self.report.fail(&format!("{}: {why}", write.node));
        }

        self.report.add(EffectKind::Loopback, || Effect {
            kind: EffectKind::Loopback,
            time: now,
            node: write.node.clone(),
            level: String::new(),
            id: String::new(),
            to: vec![format!("{}.{}", write.db, write.rp)],
            text: String::from_utf8_lossy(&write.lines).trim_end().to_owned(),
        });
    }

    fn call(&mut self, call: Call, now: Time) -> Option<NodeResponse> {
        if matches!(call.request, Request::Agent { .. }) {
            self.world.call_agent(call);
            return None;
        }

        let mut bytes = match &call.request {
            Request::Scale { resource, change } => self.scale(&call.node, resource, *change),
            request => accepted(request),
        };
        let Some((kind, to, text)) = shown(&call.request) else {
            return matches!(call.request, Request::Scale { .. }).then(|| response_to(&call, bytes));
        };

        if self.executes && kind != EffectKind::Scale {
            let (response, result) = self.world.call(&call);
            bytes = response;
            if let Err(why) = result {
                self.report.fail(&format!("{}: {why}", call.node));
            }
        }

        self.report.add(kind, || Effect {
            kind,
            time: now,
            node: call.node.clone(),
            level: String::new(),
            id: String::new(),
            to: vec![to],
            text,
        });
        call.answered.then(|| response_to(&call, bytes))
    }

    /// Scales only in the replay, where everything begins with one replica. The data is from another time than the
    /// cluster, so this holds for a replay that executes, too.
    fn scale(&mut self, node: &Name, resource: &Resource, change: Option<(i64, i64)>) -> Vec<u8> {
        if let Some(replicas) = change {
            self.world.scaled(node, resource, replicas);
        }
        let replicas = self.replicas.entry(format!("{:?} {resource}", resource.platform)).or_insert(1);
        if let Some((_, new)) = change {
            *replicas = new;
        }
        autoscale::encode_response(&Ok(*replicas))
    }
}

fn response_to(call: &Call, bytes: Vec<u8>) -> NodeResponse {
    let identity = (call.identity.index, call.identity.sequence);
    NodeResponse { task: call.task.clone(), node: call.node.clone(), call: identity, last: true, bytes }
}

/// Receiver and content of a call. Queries have no effect, and a replay does not make them.
fn shown(request: &Request) -> Option<(EffectKind, String, String)> {
    Some(match request {
        Request::Post { url, body, .. } => {
            (EffectKind::Post, url.clone(), String::from_utf8_lossy(body).trim_end().to_owned())
        }
        Request::Influx { what: Influx::Write { db, rp, lines, .. }, .. } => {
            let mut text = Vec::new();
            // The text was compressed a moment ago.
            let _ = GzDecoder::new(&**lines).take(LINES_BYTES_MAX).read_to_end(&mut text);
            (EffectKind::InfluxDb, format!("{db}.{rp}"), String::from_utf8_lossy(&text).trim_end().to_owned())
        }
        Request::Influx { what: Influx::CreateDatabase { db, rp }, .. } => {
            (EffectKind::InfluxDb, format!("{db}.{rp}"), "CREATE DATABASE".to_owned())
        }
        Request::Scale { resource, change: Some((old, new)) } => {
            (EffectKind::Scale, resource.to_string(), format!("{old} -> {new}"))
        }
        Request::Scale { change: None, .. }
        | Request::Influx {
            what: Influx::Select { .. } | Influx::Flux { .. } | Influx::Dropped { .. },
            ..
        }
        | Request::Rules(_)
        | Request::Census
        | Request::Agent { .. } => {
            return None;
        }
    })
}

/// A successful response to a request.
pub fn accepted(request: &Request) -> Vec<u8> {
    match request {
        Request::Post { .. } => http_post::encode_response(200, &[]),
        Request::Influx { .. } => influxdb_out::encode_response(&Ok(())),
        Request::Scale { .. } | Request::Agent { .. } | Request::Rules(_) | Request::Census => Vec::new(),
    }
}
