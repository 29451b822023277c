//! A source that fills the memory for alerts gets no new records, and displaces nothing.

use crate::common::owner::Owner;
use crate::common::{Member, event, handler, silence};
use alert_types::HandlerSpec;
use alerting::capacity::Account;
use alerting::received::{self, RECEIVED};
use catalog::{Command, OutboxLimits, Outcome};
use model::Level::{self, Critical, Ok, Warning};
use model::{Event, TagSet};

const BYTES_MAX: u64 = 100_000;

/// The previous and the new level of each notification that a command queues. They are delivered.
fn notified(member: &mut Member, command: Command) -> Vec<(Level, Level)> {
    let Outcome::Published(published) = member.apply(&command).unwrap() else { panic!("it publishes") };
    let ids = published.deliveries.iter().map(|delivery| delivery.id).collect();
    member.apply(&Command::Delivered { ids }).unwrap();
    published
        .deliveries
        .iter()
        .map(|delivery| (delivery.previous_level, delivery.event.state.level))
        .collect()
}

fn task_event(member: &Member, task: &str, id: &str, previous_level: Level, level: Level) -> Event {
    Event { task: task.into(), previous_level, ..Event::clone(&event(0, member.index, &["t"], id, level)) }
}

fn report(member: &mut Member, task: &str, id: &str, before: Level, level: Level) -> Vec<(Level, Level)> {
    let events = vec![task_event(member, task, id, before, level).into()];
    notified(member, Command::publish(events, 1, OutboxLimits::default()))
}

fn receive(member: &mut Member, id: &str, level: Level, until: i64) -> Vec<(Level, Level)> {
    let state = event(0, 0, &[], id, level).state.clone();
    let alerts = vec![(received::event(state, Ok, TagSet::empty(), Vec::new()).into(), until)];
    notified(member, Command::ReceiveAlerts { alerts, now: 1, limits: OutboxLimits::default() })
}

/// Receives a firing alert of a Prometheus rule. Returns whether it is listed and routed.
fn fire_rule(member: &mut Member, rule: &str, instance: u32) -> bool {
    let id = format!("{rule}:instance={instance}");
    let state = event(0, 0, &[], &id, Critical).state.clone();
    let report = received::event(state, Ok, TagSet::new([("alertname", rule)]), Vec::new());
    let alerts = vec![(report.into(), i64::MAX)];
    notified(member, Command::ReceiveAlerts { alerts, now: 1, limits: OutboxLimits::default() });
    member.catalog.alerting().topics.latest(RECEIVED, &id).is_some_and(|alert| alert.phase.routed.is_some())
}

fn relist(member: &mut Member, id: &str, revision: u64) {
    let events = vec![task_event(member, "flood", id, Critical, Critical)];
    member.apply(&Command::RelistAlerts { events, revision, now: 1 }).unwrap();
}

fn limit(member: &mut Member, bytes_max: u64) {
    member.apply(&Command::LimitAlerts { member: 1, bytes_max }).unwrap();
}

fn listed(member: &Member, id: &str) -> Option<Level> {
    member.catalog.alerting().topics.latest("t", id).map(|alert| alert.level())
}

fn floods(member: &Member) -> Vec<String> {
    member.catalog.alerting().floods().map(Account::to_string).collect()
}

/// The task `quiet` has the oldest alert. About half of the alerts 0 to 299 of the task `flood` are listed.
fn flooded() -> Member {
    let mut member = Member::current();
    let route = HandlerSpec::new("tree", "route", Default::default());
    for (topic, spec) in [("t", handler("h")), ("t", route), (RECEIVED, handler("h"))] {
        let handler = HandlerSpec { matching: "changed()".into(), ..spec };
        member.apply(&Command::DefineHandler { topic: topic.into(), handler }).unwrap();
    }

    limit(&mut member, BYTES_MAX);
    report(&mut member, "quiet", "incident", Ok, Critical);
    for id in 0..300 {
        assert_eq!(report(&mut member, "flood", &id.to_string(), Ok, Critical), [(Ok, Critical)]);
    }

    member.restart();
    member
}

#[test]
fn floods_leave_other_tasks_their_incidents_and_a_reserve() {
    let mut member = flooded();
    for id in 300..600 {
        report(&mut member, "second", &id.to_string(), Ok, Critical);
    }
    report(&mut member, "quiet", "new", Ok, Critical);
    assert_eq!(floods(&member), ["task flood", "task second"]);

    limit(&mut member, 1);
    assert_eq!(["incident", "new", "0", "300"].map(|id| listed(&member, id)), [Some(Critical); 4]);
    assert_eq!(["299", "599"].map(|id| listed(&member, id)), [None; 2]);

    let state = member.catalog.alerting();
    assert_eq!(state.log.entries().len(), state.topics.ids("t").len());
}

#[test]
fn handlers_get_the_same_changes_of_listed_and_unlisted_alerts() {
    let mut member = flooded();
    for id in ["299", "0"] {
        assert_eq!(report(&mut member, "flood", id, Critical, Critical), []);
        assert_eq!(report(&mut member, "flood", id, Critical, Warning), [(Critical, Warning)]);
        assert_eq!(report(&mut member, "flood", id, Warning, Ok), [(Warning, Ok)]);
    }
    assert_eq!(["299", "0"].map(|id| listed(&member, id)), [None, Some(Ok)]);
}

#[test]
fn alerts_are_listed_and_routed_once_there_is_capacity() {
    let mut member = flooded();
    relist(&mut member, "299", u64::MAX);
    assert_eq!(listed(&member, "299"), None);

    for id in 0..10 {
        report(&mut member, "flood", &id.to_string(), Critical, Ok);
    }
    relist(&mut member, "299", u64::MAX);
    assert_eq!(report(&mut member, "flood", "298", Critical, Critical), []);

    let state = member.catalog.alerting();
    for id in ["298", "299"] {
        assert!(state.topics.latest("t", id).unwrap().phase.routed.is_some());
    }
    assert!(floods(&member).is_empty() && state.unsettled(1).is_empty());
}

#[test]
fn an_alert_that_has_recovered_since_the_search_is_not_listed() {
    let mut member = flooded();
    let searched = member.index;
    report(&mut member, "flood", "299", Critical, Ok);
    limit(&mut member, 2 * BYTES_MAX);
    relist(&mut member, "299", searched);
    assert_eq!(listed(&member, "299"), None);
}

#[test]
fn an_alert_that_fires_again_without_capacity_is_not_shown_as_recovered() {
    let mut member = flooded();
    report(&mut member, "flood", "0", Critical, Ok);
    limit(&mut member, BYTES_MAX / 2);
    assert_eq!(listed(&member, "0"), Some(Ok));
    assert_eq!(report(&mut member, "flood", "0", Ok, Critical), [(Ok, Critical)]);
    assert_eq!(listed(&member, "0"), None);
}

#[test]
fn only_recovered_alerts_are_evicted() {
    let mut member = flooded();
    for id in 1..100 {
        report(&mut member, "flood", &id.to_string(), Critical, Ok);
    }

    limit(&mut member, BYTES_MAX / 2);
    assert!(member.catalog.alerting().topics.bytes() as u64 <= BYTES_MAX / 2);
    assert_eq!(["0", "1", "99"].map(|id| listed(&member, id)), [Some(Critical), None, Some(Ok)]);
}

#[test]
fn an_alert_that_was_silenced_while_unlisted_is_sent_once_it_is_listed() {
    let mut member = flooded();
    member
        .apply(&Command::PutSilence { silence: silence("host=x", 0, 50), size: Default::default(), now: 0 })
        .unwrap();
    assert_eq!(report(&mut member, "flood", "silenced", Ok, Critical), []);
    limit(&mut member, 2 * BYTES_MAX);
    relist(&mut member, "silenced", u64::MAX);

    let mut owner = Owner::new(1);
    owner.plan(&mut member, 100);
    let deliveries = owner.deliveries(&member);
    assert_eq!(Vec::from_iter(deliveries.iter().map(|delivery| &*delivery.event.state.id)), ["silenced"]);
}

#[test]
fn unlisted_received_alerts_fire_once_end_and_are_listed_by_a_renewal() {
    let mut member = flooded();
    for id in 0..100 {
        assert_eq!(receive(&mut member, &id.to_string(), Critical, i64::MAX), [(Ok, Critical)]);
    }
    assert_eq!(floods(&member), ["task flood", "topic alertmanager"]);

    assert_eq!(receive(&mut member, "99", Ok, 0), [(Critical, Ok)]);
    assert_eq!(receive(&mut member, "99", Ok, 0), []);
    assert_eq!(receive(&mut member, "98", Critical, 5), []);
    let expire = Command::EndReceived { now: 5, limits: OutboxLimits::default() };
    assert_eq!(notified(&mut member, expire), [(Critical, Ok)]);

    limit(&mut member, 2 * BYTES_MAX);
    assert_eq!(receive(&mut member, "97", Critical, i64::MAX), []);
    assert_eq!(["96", "97"].map(|id| member.catalog.alerting().topics.level(RECEIVED, id)), [Ok, Critical]);
}

#[test]
fn a_flood_of_one_received_rule_leaves_the_others_their_shares() {
    let mut member = Member::current();
    limit(&mut member, BYTES_MAX);
    for instance in 0..300 {
        fire_rule(&mut member, "Flood", instance);
    }

    member.restart();
    assert!(fire_rule(&mut member, "Quiet", 0));
    assert!(!fire_rule(&mut member, "Flood", 299));
    assert!(!fire_rule(&mut member, "Flood", 300));
}

#[test]
fn a_flood_of_rule_names_gets_a_limited_number_of_shares() {
    let mut member = Member::current();
    limit(&mut member, BYTES_MAX);
    for rule in 0..510 {
        assert_eq!(fire_rule(&mut member, &format!("Rule{rule}"), 0), rule < 500, "{rule}");
    }
    assert_eq!(floods(&member), ["topic alertmanager"]);

    receive(&mut member, "Rule0:instance=0", Ok, 0);
    assert!(fire_rule(&mut member, "Rule509", 0));
}
