//! Seeded logs of version 4, with its commands about alerts, tasks, members and tables. Most commands refer to something that
//! the catalog has, so that they take effect. The results of plans are drawn too, because the planner is free to change.
//!
//! The digests depend on each draw, so this file must keep generating the same commands.

use super::{Draw, TASKS};
use alert_types::incident::{Acknowledgement, Incident};
use alert_types::silence::Zone;
use alert_types::{Delivery, DeliveryId, DropReason, HandlerSpec, SilenceSpec};
use alerting::AlertKey;
use alerting::log::{
    Failure, GroupKey, KnownLevel, LastDelivery, ListedAlert, Listing, LogEntry, fingerprint,
};
use alerting::record::SelectedAlert;
use alerting::rejoin::Report;
use alerting::results::{Content, Outcome, PlanResult};
use alerting::{Alert, Order, Orphan};
use catalog::{Catalog, Command, Member, MemberStatus, OutboxLimits};
use model::units::SECOND;
use model::{Event, Name, TagSet, Time};
use std::sync::Arc;

const MEMBERS: u64 = 3;

pub struct Generator(Draw);

impl Generator {
    pub fn new(seed: u64) -> Generator {
        Generator(Draw { seed, draws: 0, now: 0 })
    }

    /// The next command. `catalog` must have applied all earlier ones.
    pub fn next(&mut self, catalog: &Catalog) -> Command {
        let draw = &mut self.0;
        draw.advance_clock();

        let now = draw.now;
        match catalog.applied() {
            0 => Command::RaiseVersion { version: 4 },
            1 => Command::Found { cluster: "c".into(), shards: 1, replication: 3, member: member(0), now },
            2 if draw.below(4) == 0 => Command::BeginTrial { now },
            // A draw fails if the catalog has nothing that its command could refer to.
            _ => std::iter::repeat_with(|| draw.command_of_version_4(catalog)).flatten().next().unwrap(),
        }
    }
}

impl Draw {
    /// The rare jumps pass the grace period of inhibitors, or the deadline of a rejoin.
    fn advance_clock(&mut self) {
        self.now += if self.below(150) == 0 { self.pick(&[70, 700]) * SECOND } else { 1 };
    }

    fn one_of<T>(&mut self, values: impl IntoIterator<Item = T>) -> Option<T> {
        let mut values = Vec::from_iter(values);
        (!values.is_empty()).then(|| values.swap_remove(self.below(values.len() as u64) as usize))
    }

    fn several<T>(&mut self, draw: impl Fn(&mut Draw) -> Option<T>) -> Option<Vec<T>> {
        let values: Vec<T> = self.some(draw).into_iter().flatten().collect();
        (!values.is_empty()).then_some(values)
    }

    fn limits(&mut self) -> OutboxLimits {
        OutboxLimits { entries_max: self.pick(&[5, 50]), age_max: 100, ..OutboxLimits::default() }
    }

    fn recent_index(&mut self, catalog: &Catalog) -> u64 {
        catalog.applied().saturating_sub(self.pick(&[0, 0, 5, 40]))
    }

    fn firing<'c>(&mut self, catalog: &'c Catalog) -> Option<(AlertKey, &'c Alert)> {
        let topics = catalog.alerting().topics.iter();
        let alerts =
            topics.flat_map(|(name, topic)| topic.firing().map(move |(id, alert)| (name, id, alert)));
        let (topic, id, alert) = self.one_of(alerts)?;
        Some((AlertKey { topic: topic.clone(), id: id.clone(), task: alert.source.task.clone() }, alert))
    }

    fn command_of_version_4(&mut self, catalog: &Catalog) -> Option<Command> {
        match self.below(20) {
            0..=4 => Some(self.command())
                .filter(|command| !matches!(command, Command::CloseWindow { .. } | Command::Hear { .. })),
            5..=7 => self.event_command(catalog),
            8..=10 => self.definition_command(catalog),
            11 | 12 => self.delivery_command(catalog),
            13..=15 => Some(Command::RecordPlans {
                member: self.below(MEMBERS),
                results: self.several(|draw| draw.plan_result(catalog))?,
                now: self.now,
                limits: self.limits(),
            }),
            16 | 17 => self.on_call_command(catalog),
            18 => self.rejoin_command(catalog),
            _ => self.member_command(catalog),
        }
    }

    fn event_command(&mut self, catalog: &Catalog) -> Option<Command> {
        let now = self.now;
        let limits = self.limits();
        let events = self.some(|draw| draw.event_of_run(catalog));

        Some(match self.below(10) {
            0 | 1 => Command::PublishEventsOfRuns { events, now, limits },
            2 => Command::PublishEventsAhead { events, now, limits },
            3..=6 => {
                let order = self.pick(&[Order::Shard, Order::Task]);
                let superseded = events.iter().map(|_| self.pick(&[0, 3])).collect();
                Command::PublishCountedEvents { order, events, superseded, now, limits }
            }
            7 | 8 => {
                let alerts = self.some(|draw| (Arc::new(draw.received()), draw.near()));
                Command::ReceiveAlerts { alerts, now, limits }
            }
            _ => {
                let (_, id) = self.one_of(catalog.alerting().deadlines.due(Time::MAX))?;
                Command::RenewReceived { deadlines: vec![(id.clone(), self.near())] }
            }
        })
    }

    fn event_of_run(&mut self, catalog: &Catalog) -> (Arc<Event>, u64) {
        let mut event = Arc::unwrap_or_clone(self.event());
        event.name = self.pick(&["cpu", "cpu", "stats"]).into();
        event.recoverable = self.below(8) > 0;

        let current = catalog.run(&event.task).map_or(0, |run| run.revision);
        (Arc::new(event), self.pick(&[current, current, current / 2]))
    }

    fn definition_command(&mut self, catalog: &Catalog) -> Option<Command> {
        let now = self.now;
        let topic = self.topic();

        Some(match self.below(16) {
            0 | 1 => Command::SetRoutes { json: (self.below(8) > 0).then(|| self.tree()), now },
            2 => Command::DefineHandler {
                topic,
                handler: HandlerSpec::new("tree", "route", Default::default()),
            },
            3..=5 => Command::DefineHandler { topic, handler: self.handler_of_version_4() },
            6..=8 => {
                let receiver = self.one_of(catalog.alerting().log.receivers().values())?.clone();
                let limits = self.limits();
                if self.below(3) == 0 {
                    Command::DeleteHandler { topic: receiver.topic, id: receiver.handler, now, limits }
                } else {
                    let handler = HandlerSpec { id: receiver.handler.clone(), ..self.handler_of_version_4() };
                    Command::ReplaceHandler {
                        topic: receiver.topic,
                        id: receiver.handler,
                        handler,
                        now,
                        limits,
                    }
                }
            }
            9 => self.table_command(),
            10 if catalog.trial().is_running() => {
                Command::EndTrial { shown: self.some(|draw| (draw.topic(), draw.state())), now }
            }
            10 if self.below(4) == 0 => Command::BeginTrial { now },
            11 => Command::SetTaskError { id: self.pick(&TASKS).into(), error: now.to_string() },
            _ => self.task_command(),
        })
    }

    fn handler_of_version_4(&mut self) -> HandlerSpec {
        if self.below(3) > 0 {
            return self.handler();
        }
        let options = self.pick(&[
            r#"{"path":"/alerts.log","catch-up":true}"#,
            r#"{"path":"/alerts.log","repeat-interval":"1s"}"#,
        ]);
        HandlerSpec::new(&self.handler_id(), "log", serde_json::from_str(options).unwrap())
    }

    fn table_command(&mut self) -> Command {
        let name = Name::from("thresholds");
        if self.below(4) == 0 {
            return Command::DeleteTable { name };
        }

        let rows = self.pick(&[
            r#"{"x":{"crit":90}}"#,
            r#"{"x":{"crit":null,"warn":80}}"#,
            r#"{"x":null,"y":{"crit":1}}"#,
        ]);
        Command::ChangeTable { name, rows: rows.into(), replaces: self.below(3) == 0 }
    }

    fn delivery_command(&mut self, catalog: &Catalog) -> Option<Command> {
        let now = self.now;
        let Delivery { id, topic, handler, event, .. } = self.one_of(catalog.deliveries())?;
        let reason = self.pick(&[
            DropReason::Refused,
            DropReason::RefusedFinally,
            DropReason::Attempts,
            DropReason::Disabled,
        ]);

        Some(match self.below(9) {
            0 => Command::DeliveryFailed { id, attempts: 2, next_at: now, error: "timeout".into() },
            1 => Command::DropDelivery { id, reason },
            2 | 3 => Command::GiveUp { id, reason, error: "404".into() },
            4 => Command::DeliveredLate { deliveries: vec![(topic, handler, event)] },
            5 => Command::Delivered { ids: vec![id] },
            _ => {
                let ids =
                    catalog.deliveries().map(|delivery| delivery.id).filter(|older| *older <= id).collect();
                Command::DeliveredAt { ids, member: self.below(MEMBERS), now }
            }
        })
    }

    fn plan_result(&mut self, catalog: &Catalog) -> Option<PlanResult> {
        let (key, content) = if self.below(3) == 0 {
            self.group_notification(catalog)?
        } else {
            self.handler_notification(catalog)?
        };

        let outcome = match self.below(12) {
            0 => Outcome::Uncertain(content),
            1 => Outcome::Dropped(content, DropReason::Attempts, "503".into()),
            2 => Outcome::Skipped(content),
            3 => {
                let failure =
                    Failure { since: self.now, attempts: 1, error: "503".into(), is_of_event: false };
                Outcome::Failing((self.below(3) > 0).then_some(failure))
            }
            4 | 5 => {
                let (_, first) = self.one_of(catalog.alerting().outbox.windows.values())?.first()?;
                Outcome::Summarize(DeliveryId(*first))
            }
            _ if forwards(catalog, &key) => Outcome::Forward(content.level),
            _ => Outcome::Delivered(content),
        };
        Some(PlanResult { key, at: self.now, outcome })
    }

    fn content(&mut self, catalog: &Catalog) -> Content {
        let revision = self.recent_index(catalog);
        Content { revision, level: self.level(), time: self.near(), history: self.below(8), listing: None }
    }

    /// Usually the current level, for a handler that has a log entry.
    fn handler_notification(&mut self, catalog: &Catalog) -> Option<(GroupKey, Content)> {
        let state = catalog.alerting();
        let (key, _) =
            self.one_of(state.log.entries().iter().filter(|(_, entry)| entry.listing.is_none()))?;

        let mut content = self.content(catalog);
        if self.below(5) > 0 {
            content.level = state.topics.level(&state.log.receivers().get(&key.receiver)?.topic, &key.group);
        }
        Some((key.clone(), content))
    }

    /// Lists the alerts of a routed group, some of them as resolved.
    fn group_notification(&mut self, catalog: &Catalog) -> Option<(GroupKey, Content)> {
        let state = catalog.alerting();
        let ((topic, name), group) = self.one_of(state.groups.all())?;
        let (receiver, _) =
            self.one_of(state.log.receivers().iter().filter(|(_, receiver)| receiver.topic == *topic))?;

        let mut listing = Listing::new(group.labels.clone(), group.timing.clone());
        listing.incident = Incident {
            has_version_3_key: self.below(8) == 0,
            follow_ups: self.pick(&[0, 0, 1]),
            acknowledgement: self.pick(&[Acknowledgement::NotSent, Acknowledgement::Sent]),
        };
        for key in &group.alerts {
            let record = state.topics.alert(&key.topic, &key.id, &key.task)?;
            let alert = routing::RoutedAlert {
                labels: record.routed_labels(state.severities()),
                annotations: TagSet::empty(),
                level: record.level(),
                starts: record.state.time,
                ends: (self.below(4) == 0).then_some(self.now),
            };
            let fingerprint = fingerprint(&key.id, &alert.labels);
            listing.include(vec![(
                fingerprint,
                ListedAlert { key: key.clone(), alert, recoverable: true, is_confirmed: true },
            )]);
        }

        let content = Content { listing: Some(Box::new(listing)), ..self.content(catalog) };
        Some((GroupKey { receiver: *receiver, group: name.clone() }, content))
    }

    fn on_call_command(&mut self, catalog: &Catalog) -> Option<Command> {
        let now = self.now;
        let limits = self.limits();
        let author = "operator".to_owned();
        let comment = "known".to_owned();
        let alerts = self.several(|draw| draw.selected(catalog))?;
        let matcher = self.pick(&["alertname=a", "task=b", "severity=critical"]);
        let silence = SilenceSpec { matchers: vec![matcher.into()], ..self.silence() };

        Some(match self.below(10) {
            0..=2 => Command::AcknowledgeSelected { alerts, author, comment, now },
            3 => Command::Unacknowledge {
                alerts: alerts.into_iter().map(|alert| (alert.topic, alert.id)).collect(),
            },
            4 | 5 => Command::ResolveSelected { alerts, author, comment, now, limits },
            6 => Command::PutSilence { silence, now },
            7 => {
                let zone = Zone { name: "Europe/Berlin".into(), offset: 3600, transitions: Vec::new() };
                Command::PutZonedSilence {
                    silence: SilenceSpec { every: 86_400 * SECOND, ..silence },
                    zone: zone.into(),
                    now,
                }
            }
            _ => Command::EndOrphans { orphans: self.several(|draw| draw.orphan(catalog))?, now, limits },
        })
    }

    fn selected(&mut self, catalog: &Catalog) -> Option<SelectedAlert> {
        let (AlertKey { topic, id, task }, alert) = self.firing(catalog)?;
        Some(SelectedAlert { topic, id, task: (self.below(4) > 0).then_some(task), level: alert.level() })
    }

    fn orphan(&mut self, catalog: &Catalog) -> Option<Orphan> {
        let (key, alert) = self.firing(catalog)?;
        let revision = alert.revision.saturating_sub(self.pick(&[0, 0, 0, 1]));
        Some(Orphan { key, revision, reason: "its task was deleted".into() })
    }

    fn rejoin_command(&mut self, catalog: &Catalog) -> Option<Command> {
        let now = self.now;
        let limits = self.limits();
        let member = self.below(MEMBERS);
        let rejoins = &catalog.alerting().rejoins;

        Some(match self.below(12) {
            0..=2 if rejoins.fork.is_some() => {
                Command::Recover { member: self.one_of(catalog.members())?.id, cluster: "new".into(), now }
            }
            0 => Command::Isolate { member: "m0".into(), now, limits },
            1..=5 => {
                let reports = self.several(|draw| draw.report(catalog))?;
                Command::MergeReports { member, fork: self.recent_index(catalog), reports }
            }
            6 if rejoins.is_active() => Command::Reconcile { now, limits },
            _ => Command::EndRejoin { member: *self.one_of(rejoins.members.keys())?, now, limits },
        })
    }

    /// What an isolated member has sent of a group, or of an alert that has changed there.
    fn report(&mut self, catalog: &Catalog) -> Option<Report> {
        if self.below(3) == 0 {
            let (key, content) = self.group_notification(catalog)?;
            return Some(Report::Group(key, self.entry_after(content)));
        }

        let (AlertKey { topic, id, .. }, known) = self.firing(catalog)?;
        let content = self.content(catalog);
        let mut alert = Box::new(known.clone());
        alert.revision = content.revision + 1;
        let state = Arc::make_mut(&mut alert.state);
        state.level = content.level;
        state.time = content.time;

        let receivers =
            catalog.alerting().log.receivers().iter().filter(|(_, receiver)| receiver.topic == topic);
        let keys = receivers.map(|(receiver, _)| GroupKey { receiver: *receiver, group: id.clone() });
        let entries = keys.map(|key| (key, self.entry_after(content.clone()))).collect();
        Some(Report::Alert { topic, alert, deadline: Some(self.near()), entries })
    }

    fn entry_after(&mut self, Content { revision, level, time, history, listing }: Content) -> LogEntry {
        let sent = LastDelivery {
            level,
            time,
            at: self.near(),
            index: revision + 1,
            member: 0,
            isolated: false,
            history,
        };
        LogEntry {
            sent: Some(sent),
            has: KnownLevel::Current,
            listing,
            doubts: self.pick(&[0, 0, 1]),
            ..LogEntry::default()
        }
    }

    fn member_command(&mut self, catalog: &Catalog) -> Option<Command> {
        let now = self.now;
        let ids: Vec<_> = catalog.members().map(|member| member.id).collect();
        let id = *self.one_of(&ids)?;

        Some(match self.below(9) {
            0 | 1 => Command::SetMemberStatus {
                id,
                status: self.pick(&[MemberStatus::Alive, MemberStatus::Down, MemberStatus::Leaving]),
                now,
            },
            2 => Command::SetStalled { members: ids.into_iter().filter(|_| self.below(2) == 0).collect() },
            3 => Command::Place { epoch: catalog.cluster()?.epoch, shards: vec![(ids, id)] },
            4 => Command::ShardVoters { shard: 0, voters: ids },
            5 => Command::RemoveMember { id, now },
            _ => Command::PutMember { member: member(self.below(2 * MEMBERS)), now },
        })
    }
}

/// Whether the receiver is a handler that passes alerts on within the catalog.
fn forwards(catalog: &Catalog, key: &GroupKey) -> bool {
    let subscription = catalog.alerting().subscription(key.receiver);
    subscription
        .is_some_and(|subscription| matches!(&*subscription.handler.spec.kind, "aggregate" | "escalate"))
}

/// Two IDs share each name, so that one member replaces another.
fn member(id: u64) -> Member {
    Member {
        id,
        uuid: id.to_string(),
        name: format!("m{}", id % MEMBERS).into(),
        gossip: String::new(),
        rpc: String::new(),
        api: String::new(),
        roles: Vec::new(),
        version: "0.4.0+cluster.4".into(),
        joined: 0,
        status: MemberStatus::Alive,
        status_since: 0,
    }
}
