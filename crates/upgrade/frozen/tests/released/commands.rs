//! Seeded logs with every command of versions 2 and 3 that concerns alerts. The digests depend on each draw, so this file is as
//! frozen as the code that it tests.

pub mod v4;

use alert_types::{DeliveryId, DropReason, HandlerSpec, SilenceSpec};
use catalog::retired::{Heard, Merged, Sent};
use catalog::{Command, OutboxLimits, Status, Task, TaskKind, TaskPatch, received};
use model::{Event, EventState, Identity, Inhibitor, Level, Name, Purpose, TagSet, Time};
use std::sync::Arc;

const COMMANDS: u64 = 300;
const TASKS: [&str; 2] = ["a", "b"];
const NAMED: [&str; 4] = ["named", "named", "other", received::RECEIVED];

pub fn log(seed: u64) -> Vec<(u64, Command)> {
    let mut draw = Draw { seed, draws: 0, now: 0 };
    (1..=COMMANDS).map(|index| (index, draw.command())).collect()
}

pub fn log_of_version_3(seed: u64) -> Vec<(u64, Command)> {
    let mut draw = Draw { seed, draws: 0, now: 0 };
    let commands = (2..=COMMANDS).map(|index| (index, draw.command_of_version_3()));
    [(1, Command::RaiseVersion { version: 3 })].into_iter().chain(commands).collect()
}

struct Draw {
    seed: u64,
    draws: u64,
    now: Time,
}

impl Draw {
    fn below(&mut self, end: u64) -> u64 {
        self.draws += 1;
        xxhash_rust::xxh3::xxh3_64_with_seed(&self.draws.to_le_bytes(), self.seed) % end
    }

    fn pick<T: Copy>(&mut self, values: &[T]) -> T {
        values[self.below(values.len() as u64) as usize]
    }

    fn some<T>(&mut self, draw: impl Fn(&mut Draw) -> T) -> Vec<T> {
        (0..=self.below(4)).map(|_| draw(self)).collect()
    }

    fn near(&mut self) -> Time {
        self.now + self.below(40) as Time - 10
    }

    fn level(&mut self) -> Level {
        self.pick(&[Level::Ok, Level::Warning, Level::Critical, Level::Critical])
    }

    fn anonymous(&mut self, task: &str) -> Name {
        Task::anonymous_topic(task, self.pick(&["alert2", "alert2", "alert3"])).into()
    }

    fn topic(&mut self) -> Name {
        let task = self.pick(&TASKS);
        if self.below(4) == 0 { self.anonymous(task) } else { self.pick(&NAMED).into() }
    }

    fn alert(&mut self) -> Name {
        self.pick(&["e1", "e2", "e3"]).into()
    }

    fn state(&mut self) -> EventState {
        let id = self.alert().to_string();
        let time = self.near();
        let level = self.level();
        let duration = self.pick(&[0, time]);
        EventState { message: format!("{id} is {level}"), id, details: String::new(), time, duration, level }
    }

    fn received(&mut self) -> Event {
        let tags = TagSet::new([("host", self.pick(&["x", "y"])), (self.pick(&["rack", "zone"]), "r")]);
        received::event(self.state(), self.level(), tags, Vec::new())
    }

    fn event(&mut self) -> Arc<Event> {
        let task = self.pick(&TASKS);
        let special = self.pick(&[Purpose::Inhibit, Purpose::Restore, Purpose::Recover]);
        let inhibitor = Inhibitor { category: "service".into(), tags: vec![("host".into(), "x".into())] };
        let inhibitors = vec![inhibitor; self.pick(&[0, 1])];

        Arc::new(Event {
            identity: Identity { shard: self.pick(&[0, 1]), index: self.draws + self.below(30), sequence: 0 },
            topics: vec![self.anonymous(task), self.topic()],
            task: task.into(),
            purpose: if self.below(5) == 0 { special } else { Purpose::Alert },
            category: self.pick(&["", "service"]).into(),
            inhibits: (self.below(6) == 0).then_some(inhibitors),
            ..self.received()
        })
    }

    fn handler(&mut self) -> HandlerSpec {
        let (kind, options) = self.pick(&[
            ("log", r#"{"path":"/alerts.log"}"#),
            ("publish", r#"{"topics":["named","other"]}"#),
            ("aggregate", r#"{"id":"all","interval":10,"topic":"named"}"#),
            ("aggregate", r#"{"by":["host"],"wait":5,"interval":20,"topic":"other"}"#),
            ("escalate", r#"{"after":10,"topic":"other"}"#),
        ]);

        let matching =
            self.pick(&["", "", "changed()", "level() > WARNING", r#"!isPresent("rack") OR "rack" == 'r'"#]);
        let spec = HandlerSpec::new(&self.handler_id(), kind, serde_json::from_str(options).unwrap());
        HandlerSpec { matching: matching.into(), ..spec }
    }

    fn handler_id(&mut self) -> Name {
        self.pick(&["h1", "h2", "h3"]).into()
    }

    fn script_handlers(&mut self) -> Vec<HandlerSpec> {
        let options = serde_json::from_str(r#"{"path":"/script.log"}"#).unwrap();
        vec![HandlerSpec::new(self.pick(&["log0", "log0", "h1"]), "log", options)]
    }

    fn silence(&mut self) -> SilenceSpec {
        let start = self.near() - 10;
        SilenceSpec {
            id: self.pick(&["s1", "s2"]).into(),
            matchers: vec![self.pick(&["id=~.+", "id=e1", "level=CRITICAL", "host=x", "topic=named"]).into()],
            start,
            end: start + self.pick(&[10, 50]),
            every: 0,
            until: Time::MAX,
            zone: None,
            author: String::new(),
            comment: String::new(),
        }
    }

    fn heard(&mut self) -> (Name, Name, Heard) {
        let heard =
            Heard { member: self.below(2), level: self.level(), time: self.near(), until: self.near() + 30 };
        (self.topic(), self.alert(), heard)
    }

    fn task_command(&mut self) -> Command {
        let id = Name::from(self.pick(&TASKS));
        let now = self.now;
        let topic = self.anonymous(&id);
        match self.below(15) {
            0..=2 => Command::CreateTask { task: task(id), now },
            3..=6 => {
                let continues = (self.below(2) == 0).then(|| vec![(self.anonymous(&id), topic.clone())]);
                let topics = vec![(topic, self.script_handlers())];
                Command::StartTask { id, continues, definition: now.to_le_bytes().into(), topics }
            }
            7 | 8 => {
                let status = self.pick(&[None, Some(Status::Enabled), Some(Status::Disabled)]);
                let patch = TaskPatch { id: Some(self.pick(&TASKS).into()), status, ..TaskPatch::default() };
                Command::UpdateTask { id, patch, now }
            }
            9 => Command::StopTask { id },
            10 => Command::RetireTask { id },
            11 => Command::DeleteTask { id },
            _ => Command::EndTask { id, topics: vec![topic] },
        }
    }

    fn tree(&mut self) -> String {
        let receiver = self.pick(&["ops", "ops", "team"]);
        let tree = serde_json::json!({
            "route": {"receiver": receiver, "group_by": [self.pick(&["host", "alertname"])], "group_wait": "0s", "group_interval": "1ms"},
            "receivers": [{"name": receiver, "webhook_configs": [{}], "slack_configs": [{}]}],
            "inhibit_rules": [{"source_matchers": ["host=x"], "target_matchers": ["severity=warning"]}],
        });
        tree.to_string()
    }

    fn merged(&mut self) -> Merged {
        let identity = Identity {
            shard: self.pick(&[0, alert_types::NO_SHARD]),
            index: self.near() as u64,
            sequence: 0,
        };

        let sent = self.some(|draw| Sent::assumed(draw.handler_id(), draw.level(), draw.near()));
        Merged {
            topic: self.topic(),
            event: Arc::new(Event { identity, ..self.received() }),
            sent,
            deadline: None,
        }
    }

    fn command_of_version_3(&mut self) -> Command {
        let older = self.command();
        let topic = self.topic();
        let now = self.now;
        let limits = OutboxLimits::default();
        let member = self.below(2);
        let events = self.some(|draw| (draw.event(), draw.below(now as u64)));

        let reminding = serde_json::from_str(r#"{"path":"/alerts.log","repeat-interval":"1s"}"#).unwrap();
        match self.below(80) {
            0 | 1 => Command::SetRoutes { json: (self.below(8) > 0).then(|| self.tree()), now },
            2 | 3 => Command::DefineHandler {
                topic,
                handler: HandlerSpec::new("tree", "route", Default::default()),
            },
            4 => Command::DefineHandler { topic, handler: HandlerSpec::new("h3", "log", reminding) },
            5..=9 => Command::FlushGroups { intervals: Vec::new(), now: now * 1_000_000, limits },
            10 => Command::Reconcile { now: now * 1_000_000_000, limits },
            11..=13 => Command::DeliveredAt {
                ids: (0..self.below(2 * now as u64)).map(DeliveryId).collect(),
                member,
                now,
            },
            14 => Command::DeliveredLate { deliveries: vec![(topic, self.handler().into(), self.event())] },
            15 => Command::Merge { member, fork: now as u64, alerts: self.some(Draw::merged) },
            16..=18 => Command::EndRejoin { member, now, limits },
            19 if now > 200 => Command::Isolate { member: "m".into(), now, limits },
            20 | 21 => Command::PublishEventsOfRuns { events, now, limits },
            22 => Command::PublishEventsAhead { events, now, limits },
            23 => Command::PutSilence {
                silence: SilenceSpec { matchers: vec!["alertname=a".into()], ..self.silence() },
                now,
            },
            _ => older,
        }
    }

    fn command(&mut self) -> Command {
        self.now += 1;
        let now = self.now;
        let topic = self.topic();
        let limits =
            OutboxLimits { entries_max: self.pick(&[5, 50]), age_max: 100, ..OutboxLimits::default() };
        let id = DeliveryId(self.below(now as u64));
        let alerts = self.some(|draw| (draw.topic(), draw.alert(), draw.level()));
        let author = "operator".to_owned();

        let comment = String::new();
        match self.below(70) {
            0..=11 => self.task_command(),
            12 => Command::SetTopicHandlers { topic, handlers: self.script_handlers() },
            13 | 14 => Command::CloseTopic { topic },
            15 => Command::MoveTopic { topic, to: self.topic() },
            16 => Command::DeleteTopic { topic },
            17 => Command::SetEventState { topic, state: self.state() },
            18 => Command::RestoreEvent { topic, state: self.state(), now },
            19 => Command::ForgetAlerts { bytes_max: self.below(30_000) },
            20 => Command::Delivered { ids: self.some(|draw| DeliveryId(draw.below(now as u64))) },
            21 => Command::DeliveryFailed { id, attempts: 1, next_at: now, error: "timeout".into() },
            22 => Command::DropDelivery { id, reason: DropReason::Attempts },
            23 => Command::GiveUp { id, reason: DropReason::Refused, error: "404".into() },
            24..=27 => Command::DefineHandler { topic, handler: self.handler() },
            28 => {
                Command::ReplaceHandler { topic, id: self.handler_id(), handler: self.handler(), now, limits }
            }
            29 => Command::DeleteHandler { topic, id: self.handler_id(), now, limits },
            30..=37 => Command::CloseWindow { topic, handler: self.handler_id(), now, limits },
            38 | 39 => Command::PutSilence { silence: self.silence(), now },
            40 => Command::EndSilence { id: self.silence().id, now },
            41..=43 => Command::Reconcile { now, limits },
            44 | 45 => Command::Acknowledge { alerts, author, comment, now },
            46 => Command::Unacknowledge { alerts: self.some(|draw| (draw.topic(), draw.alert())) },
            47..=49 => Command::Resolve { alerts, author, comment, now, limits },
            50 => Command::ReceiveAlerts {
                alerts: self.some(|draw| (Arc::new(draw.received()), draw.near())),
                now,
                limits,
            },
            51 => Command::EndReceived { now, limits },
            52 => Command::Hear { heard: self.some(Draw::heard) },
            53 | 54 => Command::EndRejoin { member: self.below(2), now, limits },
            _ => Command::PublishEvents { events: self.some(Draw::event), now, limits },
        }
    }
}

fn task(id: Name) -> Task {
    Task {
        id,
        kind: TaskKind::Stream,
        dbrps: Vec::new(),
        script: "stream|from()".into(),
        vars: Default::default(),
        template_id: None,
        status: Status::Enabled,
        error: String::new(),
        created: 0,
        modified: 0,
        last_enabled: None,
    }
}
