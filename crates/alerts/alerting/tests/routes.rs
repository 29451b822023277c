//! When routed receivers are notified, and reminders. The clock counts seconds, and the catalog is reloaded at every step.

mod downtime;
mod edits;
mod levels;
mod pagers;
mod rejoin;
mod resets;
mod summaries;
mod takeover;
mod timeline;
mod trial;

use crate::common::owner::Owner;
use crate::common::{Member, event, silence};
use alert_types::HandlerSpec;
use alert_types::notification::Occasion;
use catalog::rejoin::Report;
use catalog::{Command, OutboxLimits};
use model::Level::{self, Critical, Ok, Warning};
use model::units::SECOND;
use model::{Event, Inhibitor, Purpose, Row, TagSet};
use serde_json::{Value, json};
use std::collections::BTreeMap;

#[derive(Default)]
struct Story {
    member: Member,
    now: i64,
    levels: BTreeMap<&'static str, Level>,
    starts: BTreeMap<&'static str, i64>,
    owner: Owner,
    /// Such as `30 webhook0 +a -b`: the time, the integration, and the firing and resolved hosts.
    got: Vec<String>,
}

fn tree(route: Value) -> Value {
    let mut root =
        json!({ "receiver": "ops", "group_by": ["dc"], "group_interval": "1m", "repeat_interval": "5m" });
    root.as_object_mut().unwrap().extend(route.as_object().unwrap().clone());
    json!({
        "route": root,
        "receivers": [{ "name": "ops", "webhook_configs": [{}] }, { "name": "chat", "slack_configs": [{}] }],
        "inhibit_rules": [{ "source_matchers": ["host=gateway"], "target_matchers": ["severity=warning"], "equal": ["dc"] }],
        "time_intervals": [{ "name": "night", "time_intervals": [{ "times": [{ "start_time": "00:01", "end_time": "00:07" }] }] }],
    })
}

fn spec(id: &str, kind: &str, options: Value) -> HandlerSpec {
    HandlerSpec::new(id, kind, options.as_object().unwrap().clone())
}

impl Story {
    fn with(kind: &str, options: Value) -> Story {
        let mut story = Story { member: Member::current(), ..Story::default() };
        let handler = spec("h", kind, options);
        story.apply(Command::DefineHandler { topic: "cpu".into(), handler });
        story
    }

    fn routed(route: Value) -> Story {
        let mut story = Story::with("route", json!({}));
        story.set_route(route);
        story
    }

    fn apply(&mut self, command: Command) -> &mut Story {
        self.member.apply(&command).unwrap();
        self.member.restart();
        self
    }

    fn set_route(&mut self, route: Value) -> &mut Story {
        self.apply(Command::SetRoutes { json: Some(tree(route).to_string()), now: self.now })
    }

    fn level(&mut self, host: &'static str, level: Level) -> &mut Story {
        self.report(host, level, |_| ())
    }

    fn report(&mut self, host: &'static str, level: Level, adjust: impl FnOnce(&mut Event)) -> &mut Story {
        let command = self.publication(host, level, adjust);
        self.apply(command)
    }

    fn publication(&mut self, host: &'static str, level: Level, adjust: impl FnOnce(&mut Event)) -> Command {
        let mut event = Event::clone(&event(0, self.member.index + 1, &["cpu"], host, level));
        event.state.time = self.now;
        event.tags = TagSet::new([("dc", "eu"), ("host", host)]);
        event.previous_level = self.levels.insert(host, level).unwrap_or(Ok);
        if event.previous_level == Ok {
            self.starts.insert(host, self.now);
        }
        event.state.duration = self.now - self.starts[host];
        adjust(&mut event);
        Command::publish(vec![event.into()], self.now, OutboxLimits::default())
    }

    fn silence(&mut self, matcher: &str, seconds: i64) -> &mut Story {
        let now = self.now;
        self.apply(Command::PutSilence {
            silence: silence(matcher, now, now + seconds * SECOND),
            size: Default::default(),
            now,
        })
    }

    /// A rejoining member reports an event of the alert that is one second later.
    fn await_backfill(&mut self, host: &str) -> &mut Story {
        let mut alert = Box::new(self.member.catalog.alerting().topics.latest("cpu", host).unwrap().clone());
        std::sync::Arc::make_mut(&mut alert.state).time += SECOND;
        let report = Report::Alert { topic: "cpu".into(), alert, deadline: None, entries: Vec::new() };
        self.apply(Command::MergeIsolation { member: 2, fork: 0, reports: vec![report], now: self.now })
    }

    fn end_rejoin(&mut self) -> &mut Story {
        self.apply(Command::EndRejoin { member: 2, now: self.now, limits: OutboxLimits::default() })
    }

    fn until(&mut self, seconds: i64) -> &mut Story {
        while self.now < seconds * SECOND {
            self.now += 10 * SECOND;
            let now = self.now;
            self.owner.plan(&mut self.member, now);
            for delivery in self.owner.deliveries(&self.member) {
                let shown = |is_firing, id: &str| format!("{}{id}", if is_firing { '+' } else { '-' });
                let alerts = match &delivery.group {
                    Some(group) => {
                        let alerts =
                            group.alerts.iter().map(|((_, id), alert)| shown(alert.ends.is_none(), id));
                        let acknowledged =
                            (group.occasion == Occasion::Acknowledged).then(|| "acknowledged".to_owned());
                        let follow_ups = group.incident.follow_ups;
                        alerts
                            .chain(acknowledged)
                            .chain((follow_ups > 0).then(|| format!("#{follow_ups}")))
                            .collect()
                    }
                    None => vec![shown(delivery.event.state.level != Ok, &delivery.event.state.id)],
                };
                self.got.push(format!("{} {} {}", now / SECOND, delivery.handler.id, alerts.join(" ")));
                self.owner.delivered(&mut self.member, delivery.id, now);
            }

            self.owner.plan(&mut self.member, now);
        }
        self
    }
}

#[test]
fn a_group_waits_then_notifies_of_changes_and_reminds() {
    let mut story = Story::routed(json!({}));
    story.level("a", Critical).until(20).level("b", Critical).until(40).level("c", Warning).until(400);
    story.level("a", Ok).until(460).level("b", Ok).level("c", Ok).until(1000);

    let expected = [
        "30 webhook0 +a +b",
        "90 webhook0 +a +b +c",
        "390 webhook0 +a +b +c",
        "450 webhook0 -a +b +c",
        "510 webhook0 -b -c",
    ];
    assert_eq!(story.got, expected);

    let state = story.member.catalog.alerting();
    assert!(state.log.entries().is_empty() && state.groups.all().is_empty());
}

#[test]
fn an_alert_that_ends_within_group_wait_is_not_sent() {
    assert_eq!(
        Story::routed(json!({})).level("a", Critical).until(10).level("a", Ok).until(200).got,
        [""; 0]
    );
}

#[test]
fn a_receiver_without_recoveries_gets_the_next_failure() {
    let mut story = Story::routed(json!({ "receiver": "chat" }));
    story.level("a", Critical).until(40).level("a", Ok).until(100).level("a", Critical).until(200);
    assert_eq!(story.got, ["30 slack0 +a", "130 slack0 +a"]);
}

#[test]
fn a_silence_holds_back_failures_and_reminders_but_not_recoveries() {
    let mut story = Story::routed(json!({}));
    story.level("a", Critical).until(40).silence("dc=eu", 600).level("b", Critical).until(400);
    story.level("a", Ok).until(700);
    assert_eq!(story.got, ["30 webhook0 +a", "450 webhook0 -a", "670 webhook0 +b"]);
}

#[test]
fn an_inhibited_alert_is_sent_when_its_source_ends() {
    let mut story = Story::routed(json!({}));
    story.level("gateway", Critical).level("a", Warning).until(100).level("gateway", Ok).until(200);
    assert_eq!(story.got, ["30 webhook0 +gateway", "150 webhook0 +a -gateway"]);
}

#[test]
fn a_muted_route_sends_its_recoveries_afterwards() {
    let mut story = Story::routed(json!({ "routes": [{ "mute_time_intervals": ["night"] }] }));
    story.level("a", Critical).until(60);
    story.level("a", Ok).level("b", Critical).until(400);
    assert_eq!(story.until(500).got, ["30 webhook0 +a", "450 webhook0 -a +b"]);
}

#[test]
fn the_last_recovery_of_a_group_follows_the_time_intervals_of_an_edited_route() {
    for (before, after, recovery) in [(json!(["night"]), json!([]), 90), (json!([]), json!(["night"]), 450)] {
        let route = |intervals| json!({ "routes": [{ "mute_time_intervals": intervals }] });
        let mut story = Story::routed(route(before));
        story.level("a", Critical).until(40).set_route(route(after)).until(70).level("a", Ok).until(500);
        assert_eq!(story.got, ["30 webhook0 +a", &format!("{recovery} webhook0 -a")]);
    }
}

#[test]
fn an_alert_that_has_recovered_is_not_listed_while_it_awaits_a_backfill() {
    let mut story = Story::routed(json!({}));
    story.level("a", Critical).until(40).level("a", Ok).level("b", Critical);
    story.await_backfill("a").until(100).end_rejoin();
    assert_eq!(story.until(200).got, ["30 webhook0 +a", "90 webhook0 +b", "150 webhook0 -a +b"]);
}

#[test]
fn a_new_tree_repeats_nothing_and_the_former_receiver_gets_its_recovery() {
    let mut story = Story::routed(json!({}));
    story.level("a", Critical).until(40).set_route(json!({ "group_wait": "10s" })).until(100);
    story.set_route(json!({ "receiver": "chat" })).until(200).level("a", Ok).until(900);
    assert_eq!(story.got, ["30 webhook0 +a", "110 slack0 +a", "210 webhook0 -a"]);
}

#[test]
fn the_first_tree_gets_the_alerts_that_already_fire() {
    let mut story = Story::with("route", json!({}));
    assert_eq!(story.level("a", Critical).until(100).set_route(json!({})).until(200).got.len(), 1);
}

#[test]
fn a_topic_handler_is_reminded_except_during_a_silence() {
    let mut story = Story::with("post", json!({ "url": "x", "repeat-interval": "100s" }));
    story.level("a", Critical).until(220).silence("host=a", 200).until(450).level("a", Ok).until(900);
    assert_eq!(story.got, ["10 h +a", "110 h +a", "210 h +a", "420 h +a", "460 h -a"]);
    assert_eq!(story.member.catalog.alerting().unsettled(story.now), []);
}

#[test]
fn a_silenced_new_level_does_not_look_like_a_recovery() {
    let mut story = Story::routed(json!({}));
    story.level("a", Warning).until(40).silence("host=a", 200).level("a", Critical).until(300);
    assert_eq!(story.got, ["30 webhook0 +a", "270 webhook0 +a -a"]);
}

#[test]
fn routes_that_differ_only_in_timing_have_their_own_groups() {
    let routes = json!([{ "continue": true, "active_time_intervals": ["night"] }, { "group_wait": "50s" }]);
    assert_eq!(
        Story::routed(json!({ "routes": routes })).level("a", Critical).until(50).got,
        ["50 webhook0 +a"]
    );
}

#[test]
fn a_deleted_time_interval_does_not_hold_back_a_recovery() {
    let mut story = Story::routed(json!({ "routes": [{ "active_time_intervals": ["night"] }] }));
    story.until(370).level("a", Critical).until(430).level("a", Ok);
    let mut plain = tree(json!({}));
    plain["time_intervals"] = json!([]);
    story.apply(Command::SetRoutes { json: Some(plain.to_string()), now: story.now }).until(600);
    assert_eq!(story.got, ["400 webhook0 +a", "460 webhook0 -a"]);
}

#[test]
fn a_group_that_a_fast_clock_scheduled_is_not_delayed() {
    let mut story = Story::routed(json!({}));
    story.now = 3600 * SECOND;
    story.level("a", Critical).now = 0;
    assert_eq!(story.until(20).got, ["10 webhook0 +a"]);
}

#[test]
fn reminders_end_when_the_match_expression_no_longer_holds() {
    let mut story = Story::with("log", json!({ "path": "/a", "repeat-interval": "1m" }));
    story.level("a", Warning).until(80);
    let mut handler = HandlerSpec::new(
        "h",
        "log",
        json!({ "path": "/a", "repeat-interval": "1m" }).as_object().unwrap().clone(),
    );
    handler.matching = "level() == CRITICAL".into();

    story
        .apply(Command::ReplaceHandler {
            topic: "cpu".into(),
            id: "h".into(),
            handler,
            now: story.now,
            limits: OutboxLimits::default(),
        })
        .until(300);
    assert_eq!(story.got, ["10 h +a", "70 h +a"]);
}

#[test]
fn an_alert_that_alternates_between_levels_outlasts_group_wait() {
    for group_by in ["dc", "severity"] {
        let mut story = Story::routed(json!({ "group_by": [group_by] }));
        story.level("a", Critical).until(10).level("a", Warning).until(20).level("a", Critical).until(30);
        assert_eq!(story.got, ["30 webhook0 +a"]);
    }
}

#[test]
fn a_silenced_new_level_leaves_the_group_of_the_old_severity_open() {
    let mut story = Story::routed(json!({ "group_by": ["severity"] }));
    story.level("a", Warning).until(40).silence("host=a", 200).level("a", Critical).until(300);
    assert_eq!(story.got, ["30 webhook0 +a", "250 webhook0 +a"]);
}

#[test]
fn a_task_continues_an_imported_alert_without_a_recovery() {
    let mut story = Story::with("route", json!({}));
    let state = event(0, 1, &["cpu"], "a", Critical).state.clone();
    story.apply(Command::SetEventState { topic: "cpu".into(), state }).set_route(json!({}));
    story.until(40).level("a", Critical).until(200);
    assert_eq!(story.got, ["30 webhook0 +a", "50 webhook0 +a"]);
    assert_eq!(story.level("a", Ok).until(300).got[2..], ["210 webhook0 -a", "230 webhook0 -a"]);
}

#[test]
fn a_new_handler_that_refuses_a_repeated_event_gets_the_state() {
    let mut story = Story::with("route", json!({}));
    let handler = HandlerSpec::new("new", "post", Default::default());
    story
        .level("a", Critical)
        .apply(Command::DefineHandler { topic: "cpu".into(), handler })
        .level("a", Critical);
    let id = story.member.catalog.deliveries().next().unwrap().id;
    story.apply(Command::GiveUp { id, reason: alert_types::DropReason::Refused, error: "404".into() });
    assert_eq!(story.until(50).got, ["10 new +a"]);
}

#[test]
fn a_routed_receiver_is_explained_before_and_after_its_recovery() {
    let mut story = Story::routed(json!({}));
    let routed = |story: &Story| {
        let explained = story.member.catalog.alerting().explain("a", story.now);
        explained[0].receivers.get(1).map(|receiver| (receiver.sent.unwrap().level, receiver.reason.name()))
    };
    assert_eq!(routed(story.level("a", Warning).level("b", Critical).until(40)), Some((Warning, "reminder")));
    assert_eq!(routed(story.level("a", Ok)), Some((Warning, "resolved")));
    assert_eq!(routed(story.until(100)), Some((Ok, "up-to-date")));
}

fn empty_row(name: &str) -> Row {
    Row { name: name.into(), tags: TagSet::empty(), columns: Vec::new(), values: Vec::new() }
}

#[test]
fn a_routed_recovery_without_a_point_says_why() {
    let mut story = Story::routed(json!({}));
    story.level("a", Critical).until(40).report("a", Ok, |event| {
        event.data = vec![empty_row("cpu")];
        event.state.message = "expired".into();
    });
    story.owner.plan(&mut story.member, 90 * SECOND);
    let group = story.owner.deliveries(&story.member).remove(0).group.unwrap();
    assert_eq!(group.alerts[0].1.annotations.get("summary"), Some("expired"));
}

#[test]
fn a_reload_of_the_inhibiting_task_releases_nothing() {
    let inhibit = |event: &mut Event| {
        event.task = "up".into();
        event.purpose = Purpose::Inhibit;
        event.inhibits = Some(vec![Inhibitor { category: "service".into(), tags: Vec::new() }]);
    };
    let mut story = Story::with("post", json!({}));
    let stop = || Command::StopTask { id: "up".into() };

    story
        .report("gateway", Critical, inhibit)
        .report("a", Critical, |event| event.category = "service".into());
    story.until(20).apply(stop()).until(50).report("gateway", Critical, inhibit).until(200);
    assert_eq!(story.report("gateway", Critical, inhibit).apply(stop()).until(400).got, ["260 h +a"]);
}

#[test]
fn one_command_precedes_a_notification_and_repeats_cause_no_plan() {
    let mut story = Story::routed(json!({}));
    let before = story.member.index;
    story.level("a", Critical);
    story.owner.plan(&mut story.member, 30 * SECOND);
    assert_eq!((story.member.index - before, story.owner.deliveries(&story.member).len()), (1, 1));

    let reminder = story.until(40).owner.planner.next();
    story.level("a", Critical).report("b", Critical, |event| event.topics = vec!["other".into()]);
    let Story { member, mut owner, now, .. } = story;
    owner.planner.note(member.catalog.alerting(), member.inputs, now, &mut owner.submitted);
    assert!(owner.planner.next() == reminder && reminder > Some(now));
}

#[test]
fn an_alert_escalates_although_another_with_its_id_is_acknowledged() {
    let mut story = Story::with("escalate", json!({ "after": "30s", "topic": "boss" }));
    story.level("a", Critical).report("a", Critical, |event| event.task = "other".into());
    let seen = alerting::record::SelectedAlert {
        topic: "cpu".into(),
        id: "a".into(),
        task: Some("other".into()),
        level: Critical,
    };

    story.apply(Command::AcknowledgeSelected {
        alerts: vec![seen],
        author: String::new(),
        comment: String::new(),
        now: 0,
    });
    assert_eq!(story.until(40).member.catalog.alerting().topics.level("boss", "a"), Critical);
}
