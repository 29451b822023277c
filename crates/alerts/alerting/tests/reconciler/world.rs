//! A cluster, at times an isolated member, and what their receivers have got.

use super::side::{SECOND, Side};
use crate::common::owner::Owner;
use crate::common::{Member, event, silence, task};
use alert_types::{Delivery, HandlerSpec};
use catalog::received::{self, RECEIVED};
use catalog::{Command, OutboxLimits, Status};
use model::{Event, Inhibitor, Level, Name, Purpose, TagSet, Time};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub const HOSTS: [&str; 3] = ["a", "b", "c"];

/// The receivers that follow the alerts of the hosts: on the script, on the topic, and behind `publish` and `escalate`.
pub const OF_HOSTS: [&str; 5] = ["script", "direct", "changes", "published", "boss"];

#[derive(Clone, Debug)]
pub enum Step {
    /// During a partition `isolated` chooses the side.
    Point {
        host: &'static str,
        level: Level,
        isolated: bool,
    },
    /// Prometheus sends or ends an alert.
    Received {
        firing: bool,
        isolated: bool,
    },
    /// Of one host, or of everything. It lasts a minute.
    Silence(Option<&'static str>),
    EndSilence,
    Inhibit(&'static str, bool),
    Acknowledge(&'static str),
    Unacknowledge(&'static str),
    Resolve(&'static str),
    Disable,
    /// The alert node has a number, and the script may have a handler before its first one.
    Enable {
        node: u8,
        has_inserted: bool,
    },
    /// The running script is replaced by one with or without another alert node in front. The earlier run still gets a point.
    Reload {
        is_second: bool,
        host: &'static str,
        level: Level,
    },
    /// A former owner of the topics begins the deliveries that are pending now, or finishes those that it has begun.
    Straggle,
    Receiver(&'static str, bool),
    Deliver,
    Wait(Time),
    Restart,
    /// `outage` means that the other members are dead, so that only the isolated one works.
    Isolate {
        outage: bool,
        skew: Time,
    },
    Rejoin,
}

/// A notification as a receiver got it.
#[derive(Clone, Debug, PartialEq)]
pub struct Receipt {
    pub level: Level,
    pub time: Time,
    pub member: u64,
    /// Not 0 for a correction.
    pub variant: u64,
}

pub struct World {
    pub cluster: Side,
    isolated: Option<Side>,
    is_outage: bool,
    /// The points that the isolated member has taken.
    backlog: Vec<(&'static str, Level, Time)>,
    down: BTreeSet<&'static str>,
    /// When the received alert began.
    received_since: Option<Time>,
    pub now: Time,
    /// By receiver and alert id.
    pub got: BTreeMap<(String, String), Vec<Receipt>>,
    /// Two sides have worked at the same time.
    pub was_split: bool,
    /// What a former owner of the topics has in flight.
    straggling: Vec<Delivery>,
}

fn spec(id: &str, kind: &str, options: Value) -> HandlerSpec {
    HandlerSpec::new(id, kind, options.as_object().unwrap().clone())
}

fn post(id: &str, receiver: &str) -> HandlerSpec {
    spec(id, "post", json!({ "url": receiver }))
}

pub fn receiver(delivery: &Delivery) -> &str {
    let options = &delivery.handler.options;
    options.get("url").or(options.get("receiver")).unwrap().as_str().unwrap()
}

impl World {
    pub fn new(limits: OutboxLimits) -> World {
        let cluster = Side {
            member: Member::current(),
            owner: Owner::new(1),
            skew: 0,
            limits,
            topic: None,
            revision: 0,
            node: BTreeMap::new(),
        };

        let mut world = World {
            cluster,
            isolated: None,
            is_outage: false,
            backlog: Vec::new(),
            down: BTreeSet::new(),
            received_since: None,
            now: 1_000_000 * SECOND,
            got: BTreeMap::new(),
            was_split: false,
            straggling: Vec::new(),
        };

        for (topic, handler) in [
            ("cpu", post("direct", "direct")),
            ("cpu", HandlerSpec { matching: "changed()".into(), ..post("changes", "changes") }),
            ("cpu", HandlerSpec { matching: "level() == CRITICAL".into(), ..post("critical", "critical") }),
            ("cpu", spec("publish", "publish", json!({"topics": ["all"]}))),
            ("cpu", spec("group", "aggregate", json!({"by": ["dc"], "interval": "5s", "topic": "groups"}))),
            ("cpu", spec("escalate", "escalate", json!({"after": "20s", "topic": "boss"}))),
            ("cpu", spec("route", "route", json!({}))),
            ("all", post("p", "published")),
            ("groups", post("p", "group")),
            ("boss", post("p", "boss")),
            (RECEIVED, post("p", "received")),
            (catalog::rejoin::BUILT_IN, post("p", "farad")),
        ] {
            world.cluster.apply(Command::DefineHandler { topic: topic.into(), handler });
        }

        let tree = json!({
            "route": {"receiver": "routed", "group_by": ["host"], "group_wait": "2s", "group_interval": "10s", "repeat_interval": "1y"},
            "receivers": [{"name": "routed", "webhook_configs": [{"url": "http://localhost"}]}],
        });
        world.cluster.apply(Command::SetRoutes { json: Some(tree.to_string()), now: 0 });
        world.cluster.apply(Command::CreateTask { task: task("t", Status::Enabled), now: 0 });
        world.step(&Step::Enable { node: 2, has_inserted: false });
        world
    }

    pub fn step(&mut self, step: &Step) {
        self.now += SECOND;
        let now = self.now;
        let is_outage = self.is_outage;
        match *step {
            Step::Point { host, level, isolated } => match &mut self.isolated {
                Some(side) if isolated || is_outage => {
                    side.point(host, level, now, now);
                    self.backlog.push((host, level, now));
                }
                _ => self.cluster.point(host, level, now, now),
            },
            Step::Received { firing, isolated } => self.receive(firing, isolated),
            Step::Receiver(name, true) => self.down.retain(|down| *down != name),
            Step::Receiver(name, false) => self.down.extend([name]),
            Step::Deliver => _ = self.deliver(),
            Step::Wait(time) => self.now += time,
            Step::Restart => {
                self.isolated.iter_mut().chain([&mut self.cluster]).for_each(|side| side.member.restart())
            }
            Step::Isolate { outage, skew } => self.isolate(outage, skew),
            Step::Rejoin => self.rejoin(),
            _ if is_outage => {}
            _ => self.operate(step),
        }
        self.run_timers();
    }

    /// What operators do. They reach the cluster, not an isolated member.
    fn operate(&mut self, step: &Step) {
        let side = &mut self.cluster;
        let now = self.now;
        let everywhere = |side: &Side, host: &str| -> Vec<(Name, Name, Level)> {
            let topics = side.member.catalog.topics().filter(|(_, topic)| topic.event(host).is_some());
            topics.map(|(name, _)| (name.clone(), host.into(), side.level("cpu", host))).collect()
        };
        let author = String::new();
        let comment = String::new();

        let limits = side.limits;
        match *step {
            Step::Silence(host) => {
                let matcher = host.map_or("dc=eu".to_owned(), |host| format!("host={host}"));
                let silence = silence(&matcher, now, now + 60 * SECOND);
                side.apply(Command::PutSilence { silence, size: Default::default(), now });
            }
            Step::EndSilence => side.apply(Command::EndSilence { id: "s".into(), now }),
            Step::Inhibit(host, is_on) => {
                let inhibitor =
                    Inhibitor { category: "service".into(), tags: vec![("host".into(), host.into())] };
                let inhibits = Some(Vec::from_iter(is_on.then_some(inhibitor)));
                let event = Event::clone(&event(0, 0, &[], host, Level::Ok));
                side.publish(Event { purpose: Purpose::Inhibit, group: host.into(), inhibits, ..event }, now);
            }
            Step::Acknowledge(host) => {
                side.apply(Command::Acknowledge { alerts: everywhere(side, host), author, comment, now });
            }
            Step::Unacknowledge(host) => {
                let topics = ["main:t:alert2", "main:t:alert3", "cpu", "all", "boss"];
                side.apply(Command::Unacknowledge {
                    alerts: topics.map(|topic| (topic.into(), host.into())).into(),
                });
            }
            Step::Resolve(host) => {
                side.apply(Command::Resolve { alerts: everywhere(side, host), author, comment, now, limits });
            }
            Step::Disable => {
                side.topic = None;
                let topics = ["main:t:alert2", "main:t:alert3"].map(Name::from).into();
                side.apply(Command::StopTask { id: "t".into() });
                side.apply(Command::EndTask { id: "t".into(), topics });
            }
            Step::Enable { .. } if side.topic.is_some() => {}
            Step::Enable { node, has_inserted } => {
                let topic: Name = format!("main:t:alert{node}").into();
                let receivers = &["inserted", "script"][usize::from(!has_inserted)..];
                let handlers =
                    receivers.iter().enumerate().map(|(at, name)| post(&format!("post{at}"), name));
                let topics = vec![(topic.clone(), handlers.collect())];

                side.apply(Command::StartTask {
                    id: "t".into(),
                    continues: None,
                    definition: Vec::new(),
                    topics,
                });

                let restored = HOSTS.into_iter().filter_map(|host| {
                    let state = side.member.catalog.topic(&topic)?.event(host)?;
                    Some((host, (state.level, state.time, state.begun())))
                });
                (side.node, side.topic, side.revision) = (restored.collect(), Some(topic), side.member.index);
            }
            Step::Reload { is_second, host, level } => {
                let Some(before) = side.topic.clone() else { return };
                let topic: Name = format!("main:t:alert{}", 2 + u8::from(is_second)).into();
                let mut topics = vec![(topic.clone(), vec![post("post0", "script")])];
                if is_second {
                    topics.insert(0, ("main:t:alert2".into(), vec![post("post0", "other")]));
                }

                // The earlier run has got its resets under the earlier name.
                side.node_level(host);
                let continues = Some(vec![(before, topic.clone())]);
                let definition = side.member.index.to_be_bytes().into();
                let start = Command::StartTask { id: "t".into(), continues, definition, topics };

                // As if two members had proposed it.
                side.apply(start.clone());
                side.apply(start);

                let revision = side.member.index;
                side.point(host, level, now, now);
                side.topic = Some(topic);
                side.revision = revision;
            }
            Step::Straggle if self.straggling.is_empty() => {
                self.straggling = side.member.catalog.deliveries().collect()
            }
            Step::Straggle => self.finish_straggling(),
            _ => unreachable!("{step:?}"),
        }
    }

    fn finish_straggling(&mut self) {
        for delivery in std::mem::take(&mut self.straggling) {
            self.arrive(3, &delivery);
            let Delivery { id, topic, handler, event, .. } = delivery;
            self.cluster.apply(match self.cluster.member.catalog.pending_in(id) {
                Some(_) => Command::DeliveredAt { ids: vec![id], member: 3, now: self.now },
                None => Command::DeliveredLate { deliveries: vec![(topic, handler, event)] },
            });
        }
    }

    fn arrive(&mut self, member: u64, delivery: &Delivery) {
        let state = &delivery.event.state;
        let got = Receipt { level: state.level, time: state.time, member, variant: delivery.variant };
        self.got.entry((receiver(delivery).to_owned(), state.id.clone())).or_default().push(got);
    }

    fn receive(&mut self, firing: bool, isolated: bool) {
        let now = self.now;
        let begun = *self.received_since.get_or_insert(now);
        let mut state =
            event(0, 0, &[], "down", if firing { Level::Critical } else { Level::Ok }).state.clone();
        (state.time, state.duration) = if firing { (begun, 0) } else { (now, now - begun) };
        self.received_since = firing.then_some(begun);

        let event = Arc::new(received::event(state, Level::Ok, TagSet::empty(), Vec::new()));
        let side = self.isolated.as_mut().filter(|_| isolated || self.is_outage).unwrap_or(&mut self.cluster);
        side.apply(Command::ReceiveAlerts {
            alerts: vec![(event, Time::MAX)],
            now: now + side.skew,
            limits: side.limits,
        });
    }

    fn isolate(&mut self, outage: bool, skew: Time) {
        if self.isolated.is_some() {
            return;
        }

        let Side { member, limits, topic, revision, node, .. } = &self.cluster;
        let mut side = Side {
            member: member.clone(),
            owner: Owner::new(2),
            skew,
            limits: *limits,
            topic: topic.clone(),
            revision: *revision,
            node: node.clone(),
        };
        side.apply(Command::Isolate { member: "m2".into(), now: self.now + skew, limits: side.limits });
        self.isolated = Some(side);
        self.is_outage = outage;
        self.was_split |= !outage;
    }

    /// Begins a rejoin that is interrupted before its backfill.
    pub fn merge(&mut self) {
        let side = self.isolated.as_ref().unwrap();
        let state = side.member.catalog.alerting();
        let fork = state.rejoins.fork.unwrap();
        self.cluster.apply(Command::MergeIsolation {
            member: side.owner.id,
            fork,
            reports: state.reports_after(0),
            now: self.now,
        });
    }

    fn rejoin(&mut self) {
        let Some(Side { member, owner: Owner { id, submitted, .. }, .. }) = self.isolated.take() else {
            return;
        };
        let fork = member.catalog.alerting().rejoins.fork.unwrap();
        let reports = member.catalog.alerting().reports_after(0);
        let now = self.now;
        let limits = self.cluster.limits;

        self.cluster.owner.submitted.withdrawn.extend(submitted.withdrawn);
        self.is_outage = false;
        self.cluster.apply(Command::MergeIsolation { member: id, fork, reports, now: self.now });
        for (host, level, time) in std::mem::take(&mut self.backlog) {
            self.cluster.point(host, level, time, now);
        }

        self.cluster.apply(Command::EndRejoin { member: id, now, limits });
    }

    fn working_sides(&mut self) -> impl Iterator<Item = &mut Side> {
        let mut sides: Vec<&mut Side> =
            self.isolated.iter_mut().chain((!self.is_outage).then_some(&mut self.cluster)).collect();
        // Either side may be the last to reach a receiver.
        if self.now / SECOND % 2 == 0 {
            sides.reverse();
        }
        sides.into_iter()
    }

    fn run_timers(&mut self) -> bool {
        let now = self.now;
        self.working_sides().fold(false, |any, side| side.run_timers(now) | any)
    }

    /// Returns false if nothing was delivered.
    fn deliver(&mut self) -> bool {
        let now = self.now;
        let down = self.down.clone();
        let mut arrived = Vec::new();
        for side in self.working_sides() {
            let member = side.owner.id;
            let made = side.deliver(|delivery| !down.contains(receiver(delivery)), now);
            arrived.extend(made.into_iter().map(|delivery| (member, delivery)));
        }

        for (member, delivery) in arrived.iter() {
            self.arrive(*member, delivery);
        }
        !arrived.is_empty()
    }

    /// Ends all faults and everything that holds alerts back, and waits until nothing more happens.
    pub fn settle(&mut self) {
        self.down.clear();
        for step in [Step::Rejoin, Step::EndSilence, Step::Enable { node: 2, has_inserted: false }] {
            self.step(&step);
        }

        self.finish_straggling();
        for host in HOSTS {
            self.step(&Step::Inhibit(host, false));
            self.step(&Step::Unacknowledge(host));
        }

        for round in 0.. {
            self.now += 100 * SECOND;
            if !(self.run_timers() | self.deliver()) {
                break;
            }
            assert!(round < 30, "notifications do not end");
        }
    }

    pub fn last(&self, receiver: &str, id: &str) -> Level {
        let got = self.got.get(&(receiver.to_owned(), id.to_owned()));
        got.and_then(|got| got.last()).map_or(Level::Ok, |got| got.level)
    }

    /// The levels that a receiver got for an alert.
    pub fn story(&self, receiver: &str, id: &str) -> Vec<Level> {
        let got = self.got.get(&(receiver.to_owned(), id.to_owned()));
        got.into_iter().flatten().map(|got| got.level).collect()
    }
}
