//! Random sequences of events, operations and faults. Afterwards every receiver must have the true level.
//!
//! `FARAD_SEQUENCES=100000` runs more than usual, and `FARAD_SEED` draws others.

mod side;
mod world;

use alerting::log::{LastDelivery, LogEntry};
use alerting::rejoin::Report;
use catalog::OutboxLimits;
use model::Level::{self, Critical, Ok, Warning};
use model::units::HOUR;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use side::SECOND;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::Write;
use world::{HOSTS, OF_HOSTS, Step, World};

fn step() -> impl Strategy<Value = Step> {
    let host = || select(&HOSTS);
    let receiver = select([&OF_HOSTS[..], &["group", "received", "routed"]].concat());
    prop_oneof![
        16 => (host(), select(&[Ok, Ok, Warning, Critical]), any::<bool>())
            .prop_map(|(host, level, isolated)| Step::Point { host, level, isolated }),
        3 => any::<(bool, bool)>().prop_map(|(firing, isolated)| Step::Received { firing, isolated }),
        2 => prop::option::of(host()).prop_map(Step::Silence),
        1 => Just(Step::EndSilence),
        2 => (host(), any::<bool>()).prop_map(|(host, is_on)| Step::Inhibit(host, is_on)),
        1 => host().prop_map(Step::Acknowledge),
        1 => host().prop_map(Step::Unacknowledge),
        1 => host().prop_map(Step::Resolve),
        1 => Just(Step::Disable),
        3 => (2..4u8, any::<bool>()).prop_map(|(node, has_inserted)| Step::Enable { node, has_inserted }),
        2 => (any::<bool>(), host(), select(&[Ok, Critical]))
            .prop_map(|(is_second, host, level)| Step::Reload { is_second, host, level }),
        1 => Just(Step::Straggle),
        3 => (receiver, any::<bool>()).prop_map(|(name, is_up)| Step::Receiver(name, is_up)),
        10 => Just(Step::Deliver),
        4 => select(&[5 * SECOND, 30 * SECOND, 30 * SECOND, 25 * HOUR]).prop_map(Step::Wait),
        1 => Just(Step::Restart),
        3 => (any::<bool>(), select(&[0, 0, HOUR, -HOUR])).prop_map(|(outage, skew)| Step::Isolate { outage, skew }),
        2 => Just(Step::Rejoin),
    ]
}

fn play(limits: OutboxLimits, steps: &[Step]) -> World {
    let mut world = World::new(limits);
    for step in steps.iter() {
        world.step(step);
    }
    world.settle();
    world
}

fn check_levels(world: &mut World) -> Result<(), TestCaseError> {
    for host in HOSTS {
        let level = world.cluster.node_level(host);
        for receiver in OF_HOSTS {
            prop_assert_eq!(world.last(receiver, host), level, "{} for {}: {:?}", receiver, host, world.got);
        }

        let group = format!("{{}}:{{host={host:?}}}");
        prop_assert_eq!(world.last("routed", &group), level, "{}: {:?}", group, world.got);
        prop_assert!(
            level != Critical || world.last("critical", host) == Critical,
            "{host}: {:?}",
            world.got
        );
        prop_assert!(world.story("critical", host).iter().all(|level| *level == Critical));
    }

    prop_assert!(world.got.keys().all(|(receiver, _)| receiver != "other"), "{:?}", world.got);
    let worst = HOSTS.map(|host| world.cluster.node_level(host)).into_iter().max().unwrap();
    prop_assert_eq!(world.last("group", "cpu dc=eu"), worst, "{:?}", world.got);
    prop_assert_eq!(world.last("received", "down"), world.cluster.level("alertmanager", "down"));
    prop_assert_eq!(world.last("routed", "{}:{}"), world.cluster.level("alertmanager", "down"));
    prop_assert_eq!(world.last("farad", "isolated:member=m2"), Ok);

    let catalog = &world.cluster.member.catalog;
    prop_assert_eq!((catalog.alerting().unsettled(world.now).len(), catalog.deliveries().count()), (0, 0));
    Result::Ok(())
}

fn check_order(world: &World) -> Result<(), TestCaseError> {
    for ((receiver, id), got) in world.got.iter().filter(|((receiver, _), _)| OF_HOSTS.contains(&&**receiver))
    {
        // The sides may repeat each other, but not themselves.
        for member in [1, 2] {
            let times: Vec<_> = got
                .iter()
                .filter(|got| got.member == member)
                .map(|got| (got.time, got.level, got.variant))
                .collect();
            let is_repeated = |at: usize| times[..at].contains(&times[at]);
            prop_assert!(
                !(0..times.len()).any(is_repeated),
                "{receiver} got a change of {id} twice: {got:?}"
            );
        }

        prop_assert!(world.was_split || got.is_sorted_by_key(|got| got.time), "{receiver} for {id}: {got:?}");
    }
    Result::Ok(())
}

/// Without dropped deliveries or a split, a receiver of changes gets nothing but changes.
fn check_duplicates(world: &World) -> Result<(), TestCaseError> {
    for (receiver, host) in OF_HOSTS.into_iter().flat_map(|receiver| HOSTS.map(|host| (receiver, host))) {
        let levels: Vec<Level> = [Ok].into_iter().chain(world.story(receiver, host)).collect();
        // An event that replaces a planned notification is sent in any case, because that may be in flight (`guarantees.md`).
        let withdrawn = world.cluster.owner.submitted.withdrawn.iter();
        let replaced = withdrawn
            .filter(|delivery| world::receiver(delivery) == receiver && delivery.event.state.id == host)
            .count();
        prop_assert!(
            levels.array_windows().filter(|[before, after]| before == after).count() <= replaced,
            "{receiver} for {host}: {levels:?}"
        );
    }
    Result::Ok(())
}

#[test]
fn every_receiver_ends_with_the_true_level() {
    let number = |name: &str| std::env::var(name).ok().map(|text| text.parse::<u32>().unwrap());
    let cases = number("FARAD_SEQUENCES").unwrap_or(600);
    let seed = number("FARAD_SEED").unwrap_or(0);
    let config = Config {
        cases,
        rng_seed: RngSeed::Fixed(seed.into()),
        failure_persistence: None,
        max_shrink_iters: 20_000,
        ..Config::default()
    };

    let sequences = (prop::bool::weighted(0.2), prop::collection::vec(step(), 1..60));
    let skipped = RefCell::new(BTreeMap::new());
    let skip = |check: &'static str| *skipped.borrow_mut().entry(check).or_insert(0) += 1;
    let result = TestRunner::new(config).run(&sequences, |(is_small, steps)| {
        let entries_max = if is_small { 2 } else { 1000 };
        let mut world = play(OutboxLimits { entries_max, ..OutboxLimits::default() }, &steps);
        check_levels(&mut world)?;

        // Two owners of a topic repeat each other's deliveries, in any order.
        let has_one_owner = world.got.values().flatten().all(|got| got.member != 3);
        if has_one_owner {
            check_order(&world)?;
        }

        let may_drop = is_small || steps.iter().any(|step| matches!(step, Step::Wait(time) if *time > HOUR));
        if !has_one_owner {
            skip("order and duplicates, with two owners");
        } else if world.was_split {
            skip("order and repeated levels, after a split");
        } else if may_drop {
            skip("repeated levels, after possible drops");
        } else {
            check_duplicates(&world)?;
        }

        let member = &world.cluster.member;
        prop_assert_eq!(member.catalog.entries(), Vec::from_iter(member.store.clone()));
        Result::Ok(())
    });

    if let Err(proptest::test_runner::TestError::Fail(why, (is_small, steps))) = &result {
        panic!("{why}\nsmall queues: {is_small}\n{steps:?}");
    }

    result.unwrap();
    writeln!(std::io::stderr(), "checks skipped in {cases} sequences: {:#?}", skipped.borrow()).unwrap();
}

#[test]
fn a_notification_that_either_side_repeats_is_found() {
    for (member, isolated) in [(1, false), (2, true)] {
        let split = Step::Isolate { outage: false, skew: 0 };
        let steps = [split, Step::Point { host: "a", level: Critical, isolated }, Step::Deliver];
        let mut world = play(OutboxLimits::default(), &steps);
        check_order(&world).unwrap();
        let got = world.got.get_mut(&("script".to_owned(), "a".to_owned())).unwrap();
        got.push(got.iter().find(|got| got.member == member).unwrap().clone());
        assert!(check_order(&world).is_err(), "member {member}");
    }
}

fn point(level: Level) -> Step {
    Step::Point { host: "a", level, isolated: true }
}

/// The levels that a receiver has of the host `a` right after the steps, and once nothing holds its alert back.
fn stories(receiver: &str, steps: &[Step]) -> [Vec<Level>; 2] {
    let mut world = World::new(OutboxLimits::default());
    for step in steps.iter().chain([&Step::Deliver]) {
        world.step(step);
    }
    let during = world.story(receiver, "a");
    world.settle();
    [during, world.story(receiver, "a")]
}

#[test]
fn a_hold_keeps_back_failures_but_not_the_recovery_of_a_known_one() {
    for hold in [Step::Silence(None), Step::Inhibit("a", true)] {
        let hold = || hold.clone();
        for (steps, expected) in [
            (vec![hold(), point(Warning), point(Critical)], [vec![], vec![Critical]]),
            (vec![hold(), point(Critical), point(Ok)], [vec![], vec![]]),
            (vec![point(Critical), hold(), point(Ok)], [vec![Critical, Ok], vec![Critical, Ok]]),
            (
                vec![point(Critical), hold(), point(Warning), point(Critical)],
                [vec![Critical], vec![Critical]],
            ),
        ] {
            for receiver in ["script", "changes", "published"] {
                assert_eq!(stories(receiver, &steps), expected, "{receiver}: {steps:?}");
            }
        }
    }
}

#[test]
fn an_alert_that_recovers_with_its_inhibitor_is_never_sent() {
    let steps = [Step::Inhibit("a", true), point(Critical), Step::Inhibit("a", false), point(Ok)];
    assert_eq!(stories("script", &steps), [vec![], vec![]]);
}

#[test]
fn pending_deliveries_stay_with_their_receiver_when_the_script_changes() {
    let edit = Step::Enable { node: 3, has_inserted: true };
    let steps = [Step::Receiver("script", false), point(Critical), Step::Disable, edit, point(Warning)];
    assert_eq!(stories("script", &steps), [vec![], vec![Critical, Warning]]);
    assert_eq!(stories("inserted", &steps), [vec![Warning], vec![Warning]]);
}

#[test]
fn a_resolved_alert_fires_again() {
    assert_eq!(
        stories("script", &[point(Critical), Step::Resolve("a"), point(Critical)])[1],
        [Critical, Ok, Critical]
    );
}

#[test]
fn a_receiver_that_is_down_for_a_day_gets_the_current_level() {
    let flapping = [Critical, Ok, Warning, Ok, Critical].map(point);
    let steps = [&[Step::Receiver("script", false)], &flapping[..], &[Step::Wait(25 * HOUR)]].concat();
    assert_eq!(stories("script", &steps), [vec![], vec![Critical]]);
}

#[test]
fn what_an_isolated_member_has_sent_is_neither_repeated_nor_taken_back() {
    let isolate = || Step::Isolate { outage: true, skew: 0 };
    let pending = [point(Critical), isolate(), Step::Deliver, point(Ok), Step::Deliver, Step::Rejoin];
    assert_eq!(stories("script", &pending)[1], [Critical, Ok]);
    let derived = [isolate(), point(Critical), Step::Wait(30 * SECOND), Step::Deliver, Step::Rejoin];
    let world = play(OutboxLimits::default(), &derived);
    assert_eq!([world.story("boss", "a"), world.story("group", "cpu dc=eu")], [[Critical], [Critical]]);
    assert_eq!(world.story("farad", "isolated:member=m2"), [Critical, Ok]);
}

#[test]
fn backfilled_points_do_not_move_an_alert_to_an_older_level() {
    let on_cluster = |level| Step::Point { host: "a", level, isolated: false };
    let split = Step::Isolate { outage: false, skew: 0 };
    let steps = [split, point(Warning), Step::Deliver, on_cluster(Critical), Step::Deliver, Step::Rejoin];
    let mut world = play(OutboxLimits::default(), &steps);
    assert_eq!((world.last("script", "a"), world.cluster.node_level("a")), (Critical, Critical));
    assert_eq!(world.story("script", "a").iter().filter(|level| **level == Warning).count(), 1);
}

#[test]
fn a_group_is_computed_again_from_the_alerts_of_both_sides() {
    let at = |host, level, isolated| Step::Point { host, level, isolated };
    let wait = || Step::Wait(5 * SECOND);
    let isolate = |outage| Step::Isolate { outage, skew: 0 };
    let split =
        [at("b", Warning, false), wait(), isolate(false), at("a", Warning, true), at("b", Ok, false), wait()];
    let steps = [&split[..], &[Step::Rejoin, isolate(true), Step::Deliver]].concat();
    let world = play(OutboxLimits::default(), &steps);
    assert_eq!(world.last("group", "cpu dc=eu"), Warning, "{:?}", world.got);
}

#[test]
fn what_an_isolated_member_has_silenced_is_not_sent_at_the_rejoin() {
    let isolate = Step::Isolate { outage: true, skew: 0 };
    let steps = [Step::Silence(None), isolate, point(Critical), point(Ok), Step::Wait(HOUR), Step::Rejoin];
    assert_eq!(stories("script", &steps), [vec![], vec![]]);
}

#[test]
fn a_late_delivery_of_a_former_owner_is_corrected() {
    let steps = [point(Critical), Step::Straggle, point(Ok), Step::Deliver, Step::Straggle];
    assert_eq!(stories("direct", &steps)[1], [Critical, Ok, Critical, Ok]);
}

#[test]
fn the_last_events_of_a_run_follow_their_node_through_a_reload() {
    let reload = |is_second, level| Step::Reload { is_second, host: "a", level };
    let steps = [point(Warning), reload(true, Critical), reload(false, Ok)];
    assert_eq!(stories("script", &steps)[1], [Warning, Critical, Ok]);
    assert_eq!(stories("other", &steps)[1], []);
}

#[test]
fn a_rejoin_without_progress_ends_by_the_clock_of_the_reconciler() {
    let mut side = World::new(OutboxLimits::default()).cluster;
    side.apply(catalog::Command::MergeIsolation { member: 2, fork: 0, reports: Vec::new(), now: 0 });
    let rejoining =
        [HOUR, HOUR + catalog::rejoin::REJOIN_MAX - 1, HOUR + catalog::rejoin::REJOIN_MAX].map(|now| {
            side.run_timers(now);
            side.member.catalog.is_rejoining(2)
        });
    assert_eq!(rejoining, [true, true, false]);
}

#[test]
fn the_rejoin_of_a_live_member_outlasts_a_clock_jump() {
    let mut side = World::new(OutboxLimits::default()).cluster;
    let member = catalog::Member {
        id: 2,
        uuid: "2".into(),
        name: "m2".into(),
        gossip: String::new(),
        rpc: String::new(),
        api: String::new(),
        roles: Vec::new(),
        version: catalog::version::advertise("test"),
        joined: 0,
        status: catalog::MemberStatus::Alive,
        status_since: 0,
    };
    side.apply(catalog::Command::Found { cluster: "c".into(), shards: 1, replication: 1, member, now: 0 });
    side.apply(catalog::Command::MergeIsolation { member: 2, fork: 0, reports: Vec::new(), now: 0 });
    side.run_timers(HOUR);
    side.run_timers(2 * HOUR);
    assert!(side.member.catalog.is_rejoining(2));

    side.apply(catalog::Command::SetMemberStatus {
        id: 2,
        status: catalog::MemberStatus::Down,
        now: 2 * HOUR,
    });

    side.run_timers(2 * HOUR);
    assert!(!side.member.catalog.is_rejoining(2));
}

/// Merges the last notifications (level and age) of isolated members. Returns the level that the receiver may have, while
/// the alert is critical.
fn known_after_merges(last: &[(Level, i64)]) -> Level {
    let mut side = play(OutboxLimits::default(), &[point(Critical)]).cluster;
    let state = side.member.catalog.alerting().clone();
    let fork = state.revision;
    let alert = state.topics.latest("cpu", "a").unwrap();

    let key = state.log.key("cpu", "direct", &"a".into()).unwrap();
    for (member, &(level, age)) in (2..).zip(last) {
        let sent = Some(LastDelivery {
            level,
            time: alert.state.time - age,
            at: 0,
            index: fork + 1,
            member,
            isolated: false,
            history: member,
        });
        let entries = vec![(key.clone(), LogEntry { sent, ..LogEntry::default() })];
        let reports =
            vec![Report::Alert { topic: "cpu".into(), alert: alert.clone().into(), deadline: None, entries }];
        side.apply(catalog::Command::MergeIsolation { member, fork, reports, now: 0 });
    }

    side.member.catalog.alerting().log.get(&key).level_instead_of(Critical).unwrap_or(Critical)
}

#[test]
fn a_receiver_stays_uncertain_when_the_first_of_three_isolated_members_sent_another_level() {
    assert_eq!(known_after_merges(&[(Ok, 2), (Critical, 1), (Critical, 0)]), Ok);
}

#[test]
fn a_receiver_is_uncertain_when_it_may_have_dropped_the_last_event_as_a_duplicate() {
    assert_eq!(known_after_merges(&[(Critical, 0), (Critical, 0)]), Ok);
    assert_eq!(known_after_merges(&[(Critical, 1), (Critical, 0)]), Critical);
}

#[test]
fn a_correction_keeps_the_time_of_its_event_and_gets_another_key() {
    let on_cluster = |level| Step::Point { host: "a", level, isolated: false };
    let split = Step::Isolate { outage: false, skew: 0 };
    let steps = [split, point(Warning), on_cluster(Critical), Step::Deliver, Step::Rejoin];
    let world = play(OutboxLimits::default(), &steps);
    let critical =
        world.got[&("script".to_owned(), "a".to_owned())].iter().filter(|got| got.level == Critical);
    let [first, correction] = critical.collect::<Vec<_>>()[..] else { panic!("{:?}", world.got) };
    assert_eq!((first.time, first.variant), (correction.time, 0));
    assert_ne!(correction.variant, 0);
}

#[test]
fn a_correction_gets_another_key_after_a_repeated_merge() {
    let mut world = World::new(OutboxLimits::default());
    let on_cluster = Step::Point { host: "a", level: Critical, isolated: false };
    for step in [Step::Isolate { outage: false, skew: 0 }, point(Warning), on_cluster, Step::Deliver] {
        world.step(&step);
    }

    world.merge();
    world.settle();

    let got = &world.got[&("script".to_owned(), "a".to_owned())];
    let [_, _, correction] = &got[..] else { panic!("{got:?}") };
    assert_eq!(correction.level, Critical);
    assert_ne!(correction.variant, 0);
}

#[test]
fn an_alert_behind_a_failing_delivery_is_explained_by_that_failure() {
    let mut world = World::new(OutboxLimits::default());
    for host in ["a", "b"].iter() {
        world.step(&Step::Point { host, level: Critical, isolated: false });
    }

    let side = &mut world.cluster;
    let id = side.member.catalog.deliveries().find(|delivery| &*delivery.handler.id == "direct").unwrap().id;
    side.apply(catalog::Command::DeliveryFailed { id, attempts: 1, next_at: 0, error: "429".into() });

    let explained = side.member.catalog.alerting().explain("b", 0);
    let mut receivers = explained.iter().flat_map(|topic| &topic.receivers);
    let next =
        receivers.find(|receiver| &*receiver.handler.spec.id == "direct").unwrap().pending.as_ref().unwrap();
    assert_eq!((next.attempts, &*next.error), (0, "429"));
}
