//! Takes each step both in a catalog with its planner and in the model.

use super::shared::{self, SharedIds};
use crate::common::owner::Owner;
use crate::common::{Member, event, silence, task};
use alert_types::{Delivery, DropReason, HandlerSpec, SilenceSpec};
use alerting::AlertKey;
use alerting::Orphan;
use alerting::planner::Attempt;
use alerting::record::SelectedAlert;
use catalog::{Command, OutboxLimits, Status, received};
use model::units::SECOND;
use model::{Event, Inhibitor, Level, Name, Purpose, TagSet};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use test_support::specification::{AlertId, Endpoint, Model, Notification, RETRY};

/// Rules 0 and 1 are tasks with the same alert IDs and one routed topic. This one is in Prometheus.
pub const RECEIVED_RULE: usize = 2;

pub const ENDPOINTS: [&str; 6] = ["script", "reminded", "escalated", "late", "first", "second"];

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Response {
    Accept,
    Refuse,
    Unavailable,
    /// The notification arrives, but the response does not.
    TimeOut,
}

#[derive(Clone, Debug)]
pub enum Step {
    Level(AlertId, u8),
    /// Of a host, for so many seconds. 0 ends it.
    Silence(usize, i64),
    Inhibit(usize, bool),
    Acknowledge(AlertId),
    Unacknowledge(usize),
    Resolve(AlertId),
    Disable(usize),
    /// Creates, enables or edits a task, whose alert node gets this number.
    Start(usize, u8),
    /// Deletes a task, and lets the grace period pass.
    Delete(usize),
    /// Adds or deletes a handler that catches up.
    LateHandler(bool),
    Tree {
        is_renamed: bool,
        is_reordered: bool,
        by_host: bool,
    },
    /// Gives each level groups of its own, as routes by severity do.
    GroupByLevel(bool),
    /// Sets the server's clock so many hours ahead of the sources' clocks.
    Clock(i64),
    Respond(&'static str, Response),
    /// So many retry intervals.
    Wait(u8),
    /// The owner sends what is due, and dies before it records that. An alert may recover before another member takes over.
    Crash(Option<AlertId>),
    Restore,
    Upgrade,
}

#[derive(Default)]
pub struct World {
    pub member: Member,
    owner: Owner,
    pub model: Model,
    responses: BTreeMap<&'static str, Response>,
    /// The anonymous topic of rule 0.
    anonymous: Name,
    by_host: bool,
    /// Seconds by which the server's clock is ahead.
    skew: i64,
    shared: Option<SharedIds>,
    begun: BTreeMap<AlertId, i64>,
    pub trace: Vec<String>,
    /// Changes what the receivers get, for the test of the model itself.
    pub tampering: Option<fn(Notification) -> Vec<Notification>>,
}

fn spec(id: &str, kind: &str, options: Value) -> HandlerSpec {
    HandlerSpec::new(id, kind, options.as_object().unwrap().clone())
}

fn name(number: usize) -> Name {
    number.to_string().into()
}

fn limits() -> OutboxLimits {
    OutboxLimits::default()
}

/// The alerts in a message such as `CRITICAL: 1 firing (0), 1 recovered (1)`.
fn summarized(message: &str, level: Level) -> Vec<(AlertId, u8)> {
    let lists = [("firing (", level as u8), ("recovered (", 0)].into_iter().filter_map(|(title, level)| {
        let (hosts, _) = message.split_once(title)?.1.split_once(')')?;
        Some(hosts.split(", ").map(move |host| ((0, host.parse().unwrap()), level)))
    });
    lists.flatten().collect()
}

impl World {
    pub fn new(version: u32) -> World {
        let mut world = World::default();
        world.model.now = 10_000;
        world.apply(Command::RaiseVersion { version });
        for (topic, handler) in [
            ("cpu", spec("reminded", "post", json!({"url": "reminded", "repeat-interval": "40s"}))),
            ("cpu", spec("escalate", "escalate", json!({"after": "15s", "topic": "boss"}))),
            ("cpu", spec("publish", "publish", json!({"topics": ["all"]}))),
            ("boss", spec("escalated", "post", json!({"url": "escalated"}))),
            ("cpu", spec("group", "aggregate", json!({"wait": "3s", "interval": "10s", "topic": "groups"}))),
            ("groups", spec("summarized", "post", json!({"url": "summarized"}))),
            ("all", spec("route", "route", json!({}))),
        ] {
            world.apply(Command::DefineHandler { topic: topic.into(), handler });
        }

        let routed = || Endpoint { is_routed: true, delay: 10, repeat: Some(60), ..Endpoint::default() };
        let endpoints = [
            ("script", Endpoint::default()),
            ("reminded", Endpoint { repeat: Some(40), ..Endpoint::default() }),
            ("escalated", Endpoint { delay: 15, ..Endpoint::default() }),
            ("summarized", Endpoint { is_summary: true, delay: 10, ..Endpoint::default() }),
            ("first", routed()),
            ("second", routed()),
        ];
        world.model.endpoints = endpoints.map(|(name, endpoint)| (name.to_owned(), endpoint)).into();
        world.model.inhibit_rules = vec![(RECEIVED_RULE, 1), (0, RECEIVED_RULE)];
        world.set_tree(false, false, false);
        world.watch_shared_ids();

        for rule in 0..RECEIVED_RULE {
            world.start(rule, 2);
        }
        world
    }

    fn watch_shared_ids(&mut self) {
        let [repeat, delay] = [shared::REPEAT, shared::DELAY].map(|seconds| format!("{seconds}s"));
        for (topic, handler) in [
            ("all", spec("reminded", "post", json!({"url": shared::REMINDED, "repeat-interval": repeat}))),
            ("all", spec("escalate", "escalate", json!({"after": delay, "topic": "chief"}))),
            ("chief", spec("escalated", "post", json!({"url": shared::ESCALATED}))),
        ] {
            self.apply(Command::DefineHandler { topic: topic.into(), handler });
        }
        self.shared = Some(SharedIds::default());
    }

    /// The server's clock.
    fn now(&self) -> i64 {
        (self.model.now + self.skew) * SECOND
    }

    fn apply(&mut self, command: Command) {
        self.member.apply(&command).unwrap_or_else(|rejection| panic!("{command:?}: {rejection}"));
    }

    pub fn step(&mut self, step: &Step) {
        self.model.now += 1;
        self.trace.push(format!("{} {step:?}", self.model.now));
        let now = self.now();
        let author = String::new();

        let comment = String::new();
        match *step {
            Step::Level(id, level) => self.report(id, level),
            Step::Silence(host, seconds) => {
                self.model.silences.insert(host, self.model.now + seconds);
                let silence = SilenceSpec {
                    id: name(host),
                    ..silence(&format!("host={host}"), now, now + seconds * SECOND)
                };

                self.apply(if seconds > 0 {
                    Command::PutSilence { silence, size: Default::default(), now }
                } else {
                    Command::EndSilence { id: name(host), now }
                });
            }
            Step::Inhibit(host, is_on) => self.inhibit(host, is_on),
            Step::Acknowledge(id) => {
                self.apply(Command::AcknowledgeSelected { alerts: self.select(id), author, comment, now });
                self.model.alerts.entry(id).or_default().is_acknowledged = true;
            }
            Step::Unacknowledge(host) => {
                let topics = self.member.catalog.alerting().topics.iter();
                self.apply(Command::Unacknowledge {
                    alerts: topics.map(|(topic, _)| (topic.clone(), name(host))).collect(),
                });
                for rule in 0..=RECEIVED_RULE {
                    self.model.alerts.entry((rule, host)).or_default().is_acknowledged = false
                }
            }
            Step::Resolve(id) => {
                self.apply(Command::ResolveSelected {
                    alerts: self.select(id),
                    author,
                    comment,
                    now,
                    limits: limits(),
                });
                self.model.set_level(id, 0);
            }
            Step::Disable(rule) => self.stop(rule),
            Step::Start(rule, node) => self.start(rule, node),
            Step::Delete(rule) => self.delete(rule),
            Step::LateHandler(exists) => self.set_late_handler(exists),
            Step::Tree { is_renamed, is_reordered, by_host } => {
                self.set_tree(is_renamed, is_reordered, by_host)
            }
            Step::GroupByLevel(by_level) => {
                if std::mem::replace(&mut self.model.groups_by_level, by_level) != by_level {
                    self.set_tree(false, false, self.by_host);
                    self.replace_groups();
                }
            }
            Step::Clock(hours) => {
                self.skew = hours * 3600;
                // The next reminder of each incident may come early.
                for incident in
                    self.model.endpoints.values_mut().flat_map(|endpoint| endpoint.incidents.values_mut())
                {
                    incident.at = 0;
                }
                self.disturb();
            }
            Step::Respond(endpoint, response) => _ = self.responses.insert(endpoint, response),
            Step::Wait(intervals) => (0..intervals).for_each(|_| {
                self.work();
                self.model.now += RETRY;
            }),
            Step::Crash(recovering) => self.crash(recovering),
            Step::Restore => {
                self.member.catalog.alerting_mut().abandon_queues();
                self.member.save();
                self.restart();
            }
            Step::Upgrade => self.apply(Command::RaiseVersion { version: catalog::version::SUPPORTED }),
        }
        self.work();
    }

    fn publish(&mut self, mut event: Event) {
        event.identity.index = self.member.index + 1;
        self.apply(Command::publish(vec![event.into()], self.now(), limits()));
    }

    fn report(&mut self, id @ (rule, host): AlertId, level: u8) {
        let before = self.model.level(id);
        let now = self.model.now * SECOND;
        let level = if rule == RECEIVED_RULE && level > 0 { 3 } else { level };
        if before == level || self.model.stopped.contains_key(&rule) {
            return;
        }

        // Prometheus does not know of a manual resolve, and keeps its start.
        if before == 0 && rule != RECEIVED_RULE {
            self.begun.remove(&id);
        }

        let begun =
            if level == 0 { self.begun.remove(&id).unwrap() } else { *self.begun.entry(id).or_insert(now) };
        self.model.set_level(id, level);

        let topics: &[&str] = if rule == 0 { &[&self.anonymous, "cpu"] } else { &["all"] };
        let mut event = Event::clone(&event(0, 0, topics, &name(host), Level::ALL[level as usize]));
        event.state.time = if rule == RECEIVED_RULE && level > 0 { begun } else { now };
        event.state.duration = event.state.time - begun;

        let tags = TagSet::new([("host", name(host))]);
        let previous_level = Level::ALL[before as usize];
        if rule == RECEIVED_RULE {
            let event = received::event(
                event.state,
                previous_level,
                tags.with("alertname", &name(rule)).with("severity", "critical"),
                Vec::new(),
            );
            self.apply(Command::ReceiveAlerts {
                alerts: vec![(event.into(), i64::MAX)],
                now: self.now(),
                limits: limits(),
            });
        } else {
            self.publish(Event { task: name(rule), category: name(rule), tags, previous_level, ..event });
        }
    }

    fn inhibit(&mut self, host: usize, is_on: bool) {
        self.model.inhibited.retain(|other| *other != host);
        self.model.inhibited.extend(is_on.then_some(host));
        let inhibits = Some(Vec::from_iter(
            is_on.then(|| Inhibitor { category: name(0), tags: vec![("host".into(), name(host))] }),
        ));
        let event = Event::clone(&event(0, 0, &[], "gateway", Level::Ok));
        self.publish(Event { purpose: Purpose::Inhibit, group: name(host), inhibits, ..event });
    }

    /// As the API does, from the open topics.
    fn select(&self, (rule, host): AlertId) -> Vec<SelectedAlert> {
        let task = if rule == RECEIVED_RULE { Name::default() } else { name(rule) };
        let found = self.member.catalog.topics().filter_map(|(topic, _)| {
            let level = self.member.catalog.alerting().topics.alert(topic, &name(host), &task)?.level();
            Some(SelectedAlert { topic: topic.clone(), id: name(host), task: Some(task.clone()), level })
        });
        found.collect()
    }

    fn start(&mut self, rule: usize, node: u8) {
        let id = name(rule);
        if self.member.catalog.task(&id).is_none() {
            self.apply(Command::CreateTask { task: task(&id, Status::Enabled), now: self.now() });
        }

        let mut topics = Vec::new();
        let mut renumbered = Vec::new();
        if rule == 0 {
            let topic = Name::from(format!("main:0:alert{node}"));
            renumbered.push((std::mem::replace(&mut self.anonymous, topic.clone()), topic.clone()));
            topics.push((topic, vec![spec("post0", "post", json!({"url": "script"}))]));
        }

        let continues = self.member.catalog.run(&id).map(|_| renumbered);
        self.apply(Command::StartTask { id, continues, definition: vec![node], topics });
        self.model.stopped.remove(&rule);
    }

    fn stop(&mut self, rule: usize) {
        self.apply(Command::StopTask { id: name(rule) });
        self.apply(Command::EndTask {
            id: name(rule),
            topics: self.member.catalog.alerting().topics_of(&name(rule)),
        });
        self.model.stopped.entry(rule).or_insert(self.model.now);
    }

    fn delete(&mut self, rule: usize) {
        self.apply(Command::RetireTask { id: name(rule) });
        self.stop(rule);
        if let Some(shared) = &mut self.shared {
            shared.delete(&self.model, rule);
        }

        let mut orphans = Vec::new();
        for (topic, alerts) in self.member.catalog.alerting().topics.iter() {
            for (id, alert) in alerts.firing().filter(|(_, alert)| alert.source.task == name(rule)) {
                let key = AlertKey { topic: topic.clone(), id: id.clone(), task: name(rule) };
                orphans.push(Orphan { key, revision: alert.revision, reason: "its task was deleted".into() });
            }
        }

        self.apply(Command::EndOrphans { orphans, now: self.now(), limits: limits() });

        for id in self.model.alerts.keys().filter(|(of, _)| *of == rule).copied().collect::<Vec<_>>() {
            self.model.set_level(id, 0);
        }
    }

    fn set_late_handler(&mut self, exists: bool) {
        if !exists {
            self.apply(Command::DeleteHandler {
                topic: "cpu".into(),
                id: "late".into(),
                now: self.now(),
                limits: limits(),
            });
            self.model.endpoints.remove("late");
        } else if !self.model.endpoints.contains_key("late") {
            let handler = spec("late", "post", json!({"url": "late", "catch-up": true}));
            self.apply(Command::DefineHandler { topic: "cpu".into(), handler });
            self.model
                .endpoints
                .insert("late".into(), Endpoint { disturbed: self.model.now, ..Endpoint::default() });
        }
    }

    fn set_tree(&mut self, is_renamed: bool, is_reordered: bool, by_host: bool) {
        let receiver = if is_renamed { "team" } else { "ops" };
        let urls = if is_reordered { ["second", "first"] } else { ["first", "second"] };
        let mut group_by = vec![if by_host { "host" } else { "alertname" }];
        group_by.extend(self.model.groups_by_level.then_some("severity"));

        let inhibit_rules = self.model.inhibit_rules.iter().map(|(source, target)| {
            let [source, target] = [source, target].map(|rule| [format!("alertname={rule}")]);
            json!({"source_matchers": source, "target_matchers": target, "equal": ["host"]})
        });
        let tree = json!({
            "route": {"receiver": receiver, "group_by": group_by,
                      "group_wait": "3s", "group_interval": "10s", "repeat_interval": "60s"},
            "receivers": [{"name": receiver, "webhook_configs": urls.map(|url| json!({"url": url}))}],
            "inhibit_rules": Vec::from_iter(inhibit_rules),
        });
        self.apply(Command::SetRoutes { json: Some(tree.to_string()), now: self.now() });

        if std::mem::replace(&mut self.by_host, by_host) != by_host {
            self.replace_groups();
        }
    }

    fn replace_groups(&mut self) {
        for endpoint in self.model.endpoints.values_mut().filter(|endpoint| endpoint.is_routed) {
            endpoint.disturbed = self.model.now;
            for incident in endpoint.incidents.values_mut() {
                incident.is_replaced = true;
            }
        }
    }

    fn crash(&mut self, recovering: Option<AlertId>) {
        self.model.now += RETRY - 1;
        self.plan();
        for delivery in self.owner.deliveries(&self.member) {
            let endpoint = self.endpoint(&delivery);
            if self.response(&endpoint) == Response::Accept {
                self.arrive(&endpoint, &delivery, true);
            }
        }

        if let Some(id) = recovering {
            self.report(id, 0);
        }
        self.restart();
    }

    fn restart(&mut self) {
        self.member.restart();
        self.owner = Owner::default();
        self.disturb();
    }

    /// Restarts the deadlines, and allows duplicates for a moment.
    fn disturb(&mut self) {
        if let Some(shared) = &mut self.shared {
            shared.disturbed = self.model.now;
        }
        for endpoint in self.model.endpoints.values_mut() {
            endpoint.is_in_doubt = true;
            endpoint.disturbed = self.model.now;
        }
    }

    fn plan(&mut self) {
        let now = self.now();
        self.owner.plan(&mut self.member, now);
    }

    /// Makes one attempt for each alert and receiver, or more while they succeed.
    fn work(&mut self) {
        self.plan();
        let mut blocked = BTreeSet::new();
        for delivery in self.owner.deliveries(&self.member) {
            let lane = (delivery.topic.clone(), delivery.handler.id.clone(), delivery.event.state.id.clone());
            if !blocked.contains(&lane) && !self.attempt(&delivery) {
                blocked.insert(lane);
            }
        }

        self.plan();
        for (name, endpoint) in &mut self.model.endpoints {
            endpoint.is_failing =
                self.responses.get(&**name).is_some_and(|response| *response != Response::Accept);
        }
        self.model.check();
        if let Some(shared) = &mut self.shared {
            shared.check(&mut self.model);
        }
    }

    fn attempt(&mut self, delivery: &Delivery) -> bool {
        let id = delivery.id;
        let endpoint = self.endpoint(delivery);
        let now = self.now();
        let response = self.response(&endpoint);
        let may_have_arrived = response == Response::TimeOut;
        if response == Response::Accept || may_have_arrived {
            self.arrive(&endpoint, delivery, may_have_arrived);
        }

        self.model.endpoints.entry(endpoint).and_modify(|endpoint| endpoint.is_in_doubt |= may_have_arrived);
        let attempts = delivery.attempts + 1;
        let next_at = 0;

        let error = format!("{response:?}");
        match response {
            Response::Accept => self.owner.delivered(&mut self.member, id, now),
            _ if id.is_planned() => self.owner.planner.attempted(
                id,
                Attempt::Failed { attempts, next_at, error, may_have_arrived },
                now,
            ),
            Response::Refuse => self.apply(Command::GiveUp { id, reason: DropReason::Refused, error }),
            _ => self.apply(Command::DeliveryFailed { id, attempts, next_at, error }),
        }

        response == Response::Accept
    }

    fn response(&self, endpoint: &str) -> Response {
        self.responses.get(endpoint).copied().unwrap_or(Response::Accept)
    }

    /// An integration is looked up by its name in the current tree, as the deliverer does.
    fn endpoint(&self, delivery: &Delivery) -> String {
        let options = &delivery.handler.options;
        let routes = self.member.catalog.routes().unwrap();
        let routed = || {
            let integrations = routes.receivers.get(options["receiver"].as_str()?)?;
            routes
                .settings(integrations.iter().find(|integration| integration.id == delivery.handler.id)?)
                .get("url")
        };
        options.get("url").or_else(routed).and_then(Value::as_str).unwrap_or_default().to_owned()
    }

    fn arrive(&mut self, endpoint: &str, delivery: &Delivery, is_unreported: bool) {
        let state = &delivery.event.state;
        if let Some(shared) = &mut self.shared
            && [shared::REMINDED, shared::ESCALATED].contains(&endpoint)
        {
            let id = (delivery.event.task.parse().unwrap(), state.id.parse().unwrap());
            self.trace.push(format!("{}   {endpoint} {id:?} {}", self.model.now, state.level));
            return shared.receive(&mut self.model, endpoint, id, state.level as u8);
        }

        let routed = |(_, alert): &(_, routing::RoutedAlert)| {
            let [rule, host] =
                ["alertname", "host"].map(|label| alert.labels.get(label).unwrap().parse().unwrap());
            ((rule, host), if alert.ends.is_some() { 0 } else { alert.level as u8 })
        };

        let alerts: Vec<(AlertId, u8)> = match &delivery.group {
            Some(group) => group.alerts.iter().map(routed).collect(),
            None if endpoint == "summarized" => summarized(&state.message, state.level),
            None => vec![((0, state.id.parse().unwrap()), state.level as u8)],
        };

        let has_old_grouping = state.id.contains("host=") != self.by_host
            || state.id.contains("severity=") != self.model.groups_by_level;
        let notification = Notification {
            key: delivery.key(),
            time: state.time / SECOND,
            is_unreported,
            incident: state.id.clone(),
            resolved: alerts.iter().filter(|(_, level)| *level == 0).map(|(id, _)| *id).collect(),
            firing: alerts.iter().copied().filter(|(_, level)| *level > 0).collect(),
            is_replaced: delivery.group.is_some() && has_old_grouping,
            is_reminder: delivery.previous_level == state.level,
        };
        self.trace.push(format!("{}   {endpoint} {alerts:?} {}", self.model.now, notification.key));
        let received = match self.tampering {
            Some(tamper) => tamper(notification),
            None => vec![notification],
        };
        for notification in received {
            self.model.receive(endpoint, notification);
        }
    }
}
