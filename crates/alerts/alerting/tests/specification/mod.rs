//! Checks the five properties of notifications after every step of random sequences.
//!
//! `FARAD_SEQUENCES=100000` runs more than usual, and `FARAD_SEED` draws others.

mod shared;
mod world;

use catalog::version::{OLDEST, SUPPORTED};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{Config, RngSeed, TestError, TestRunner};
use test_support::specification::{Notification, Property};
use world::{ENDPOINTS, RECEIVED_RULE, Response, Step, World};

fn step() -> impl Strategy<Value = Step> {
    use Response::*;

    let task = || 0..RECEIVED_RULE;
    let host = || 0..2usize;
    let alert = || (0..=RECEIVED_RULE, host());
    prop_oneof![
        20 => (alert(), select(&[0, 0, 2, 3])).prop_map(|(id, level)| Step::Level(id, level)),
        10 => (1..6u8).prop_map(Step::Wait),
        2 => Just(Step::Wait(18)),
        1 => (-1..=1i64).prop_map(Step::Clock),
        1 => any::<bool>().prop_map(Step::GroupByLevel),
        3 => (host(), select(&[0, 8, 60])).prop_map(|(host, seconds)| Step::Silence(host, seconds)),
        2 => (host(), any::<bool>()).prop_map(|(host, is_on)| Step::Inhibit(host, is_on)),
        2 => alert().prop_map(Step::Acknowledge),
        1 => host().prop_map(Step::Unacknowledge),
        2 => alert().prop_map(Step::Resolve),
        1 => task().prop_map(Step::Disable),
        3 => (task(), 2..4u8).prop_map(|(rule, node)| Step::Start(rule, node)),
        1 => task().prop_map(Step::Delete),
        2 => any::<bool>().prop_map(Step::LateHandler),
        2 => any::<[bool; 3]>().prop_map(|[is_renamed, is_reordered, by_host]| Step::Tree { is_renamed, is_reordered, by_host }),
        8 => (select(&ENDPOINTS), select(&[Accept, Accept, Refuse, Unavailable, TimeOut]))
            .prop_map(|(endpoint, response)| Step::Respond(endpoint, response)),
        2 => prop::option::of(alert()).prop_map(Step::Crash),
        1 => Just(Step::Restore),
    ]
}

/// At the end all receivers work, for longer than any delay.
fn play(mut world: World, steps: &[Step]) -> World {
    let ending = ENDPOINTS.map(|endpoint| Step::Respond(endpoint, Response::Accept));
    for step in steps.iter().chain(&ending).chain([&Step::Wait(6)]) {
        world.step(step);
    }
    world
}

fn check(version: u32, cases: u32, sequences: impl Strategy<Value = Vec<Step>>) {
    let number = |name: &str| std::env::var(name).ok().map(|text| text.parse::<u32>().unwrap());
    let cases = number("FARAD_SEQUENCES").unwrap_or(cases);
    let seed = number("FARAD_SEED").unwrap_or(0);
    let rng_seed = RngSeed::Fixed(seed.into());
    let config =
        Config { cases, rng_seed, failure_persistence: None, max_shrink_iters: 2000, ..Config::default() };

    let result = TestRunner::new(config).run(&sequences, |steps| {
        let World { model, member, trace, .. } = play(World::new(version), &steps);
        prop_assert!(model.violations.is_empty(), "{:#?}\n{}", model.violations, trace.join("\n"));
        prop_assert!(member.catalog.entries() == Vec::from_iter(member.store), "a change was not stored");
        Ok(())
    });

    if let Err(TestError::Fail(why, steps)) = &result {
        panic!("{why}\n{steps:?}");
    }
    result.unwrap();
}

#[test]
fn the_five_properties_hold_after_every_step() {
    check(SUPPORTED, 1000, prop::collection::vec(step(), 1..50));
}

#[test]
fn the_five_properties_hold_across_a_rolling_upgrade() {
    let steps = || prop::collection::vec(step(), 1..20);
    let sequences =
        (steps(), steps()).prop_map(|(before, after)| [before, vec![Step::Upgrade], after].concat());
    check(OLDEST, 100, sequences);
}

/// The model must be able to fail.
#[test]
fn wrong_notifications_break_each_property() {
    type Tampering = fn(Notification) -> Vec<Notification>;

    let faults: [(Property, Tampering); 5] = [
        (Property::MissedPage, |_| Vec::new()),
        (Property::Orphan, |sent| Vec::from_iter(sent.resolved.is_empty().then_some(sent))),
        (Property::FalsePage, |sent| {
            let firing = sent.resolved.iter().map(|id| (*id, 3)).chain(sent.firing.clone()).collect();
            vec![Notification { firing, resolved: Default::default(), ..sent }]
        }),
        (Property::FalseRecovery, |sent| {
            let resolved = sent.firing.clone().into_iter().map(|(id, _)| id).collect();
            let key = format!("{}-recovery", sent.key);
            vec![sent.clone(), Notification { key, firing: Default::default(), resolved, ..sent }]
        }),
        (Property::Duplicate, |sent| {
            vec![sent.clone(), Notification { key: format!("{}-copy", sent.key), ..sent }]
        }),
    ];

    let steps = [Step::Level((0, 0), 3), Step::Wait(6), Step::Level((0, 0), 0), Step::Wait(18)];
    assert_holds(&steps);
    for (property, tampering) in faults {
        let mut world = World::new(SUPPORTED);
        world.tampering = Some(tampering);
        assert!(play(world, &steps).model.violations.contains_key(&property), "{property:?}");
    }
}

#[test]
fn common_trouble_breaks_no_property() {
    use Step::*;

    let a = (0, 0);
    let b = (0, 1);
    let fire = |id| Level(id, 3);
    let wait = || Wait(3);

    let renamed = Tree { is_renamed: true, is_reordered: false, by_host: false };
    for steps in [
        vec![Respond("script", Response::Refuse), fire(a)],
        vec![fire(a), fire((1, 0))],
        vec![fire(a), Restore],
        vec![fire(a), LateHandler(true)],
        vec![Respond("first", Response::Unavailable), fire(a), wait(), Level(a, 0)],
        vec![fire(a), fire(b), wait(), Acknowledge(a), Level(b, 0)],
        vec![fire(a), wait(), Delete(0)],
        vec![fire(a), wait(), Respond("first", Response::Refuse), Level(a, 0), wait()],
        vec![fire(a), wait(), renamed],
    ] {
        assert_holds(&steps);
    }
}

fn assert_holds(steps: &[Step]) {
    let World { model, trace, .. } = play(World::new(SUPPORTED), steps);
    assert!(model.violations.is_empty(), "{:#?}\n{}", model.violations, trace.join("\n"));
}

#[test]
fn the_alert_of_a_stopped_task_stops_inhibiting() {
    use Step::*;
    assert_holds(&[Level((0, 0), 3), Level((RECEIVED_RULE, 0), 3), Wait(3), Disable(0), Wait(18)]);
}

#[test]
fn reminders_continue_after_steps_of_the_clock() {
    use Step::*;
    for hours in [1, -1] {
        assert_holds(&[Level((0, 0), 3), Wait(3), Clock(hours), Wait(18), Clock(0), Wait(18)]);
    }
}

#[test]
fn a_higher_level_does_not_resolve_the_group_of_a_lower_one() {
    use Step::*;
    let a = (0, 0);
    assert_holds(&[GroupByLevel(true), Level(a, 2), Wait(3), Level(a, 3), Wait(3), Level(a, 0)]);
}

#[test]
fn the_recovery_of_a_rule_leaves_the_timers_of_another_with_its_id() {
    use Step::*;
    assert_holds(&[Level((0, 0), 3), Level((1, 0), 3), Level((1, 0), 0), Wait(18), Level((0, 0), 0)]);
}

#[test]
fn the_acknowledgement_of_a_stopped_rule_holds_no_escalation_of_another_with_its_id() {
    use Step::*;

    let acknowledged = [Level((0, 0), 3), Wait(4), Acknowledge((0, 0)), Disable(0)];
    let rising = [Level((1, 0), 2), Level((1, 0), 3), Wait(6)];
    assert_holds(&[&acknowledged[..], &rising].concat());

    let inherited = [Level((1, 0), 3), Delete(0), Wait(6)];
    let world = play(World::new(SUPPORTED), &[&acknowledged[..], &inherited].concat());
    let escalated = world.member.catalog.alerting().topics.alert("chief", "0", "1").unwrap();
    assert_eq!(escalated.ack, None);
}

#[test]
fn an_alert_that_was_sent_early_after_a_step_back_of_the_clock_gets_its_recovery() {
    use Step::*;

    let a = (0, 0);
    let held = [Inhibit(0, true), Level(a, 2), Level(a, 3), Clock(-1), Level(a, 2), Inhibit(0, false)];
    assert_holds(&[&held[..], &[Wait(1), Crash(Some(a))]].concat());
}

#[test]
fn a_refused_recovery_is_retried_if_the_previous_owner_may_have_caught_the_receiver_up() {
    use Step::*;

    let a = (0, 0);
    let caught_up = [Respond("script", Response::TimeOut), Silence(0, 8), Level(a, 2), Wait(2)];
    assert_holds(&[&caught_up[..], &[Respond("script", Response::Refuse), Crash(Some(a))]].concat());
}

#[test]
fn rare_sequences() {
    use Step::*;

    let a = (0, 0);
    let b = (0, 1);
    for steps in [
        vec![Level((1, 0), 2), Level(a, 2), Wait(3), Delete(0)],
        vec![Clock(-1), Level((2, 0), 3), Wait(1), Resolve((2, 0)), Wait(2), Level((2, 0), 3)],
        vec![
            Respond("escalated", Response::Refuse),
            Level(a, 2),
            Wait(3),
            Acknowledge(a),
            Level(a, 3),
            Level(a, 2),
        ],
        vec![
            Level(a, 2),
            Respond("script", Response::Unavailable),
            Level(a, 0),
            Silence(0, 8),
            Level(a, 2),
            Wait(2),
            Level(a, 0),
            Wait(1),
        ],
        vec![
            LateHandler(true),
            Respond("late", Response::Unavailable),
            Level(a, 3),
            LateHandler(false),
            Level(a, 0),
            LateHandler(true),
        ],
        vec![Respond("script", Response::TimeOut), Level(a, 2), Delete(0), Start(0, 2), Level(a, 2)],
        vec![Level(b, 3), Silence(1, 60), Level(a, 0), Level(a, 0), Level(a, 3), Level(b, 2), Wait(5)],
    ] {
        assert_holds(&steps);
    }
}
