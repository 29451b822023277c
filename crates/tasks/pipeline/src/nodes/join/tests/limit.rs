//! Joins with a silent parent.

use super::{SECOND, by, entries, fixture, plain, point, setups, values, written};
use crate::edge::EdgeKind;
use crate::fixture::node::{Emission, Fixture, Out, TestInput};
use crate::merge::limit::Limit;
use crate::node::Turn;
use crate::nodes::join::{Fill, Join};
use ::model::Value;
use proptest::prelude::*;
use std::collections::BTreeMap;

fn null() -> Fill {
    Fill::With(Value::Null)
}

fn seconds(outs: &[Out]) -> Vec<i64> {
    outs.iter().map(|out| out.time / SECOND).collect()
}

fn feed(fixture: &mut Fixture, parents: u8, seconds: std::ops::Range<i64>) -> Vec<Out> {
    fixture.feed(&seconds.map(|at| point(parents, at, at)).collect::<Vec<_>>())
}

#[test]
fn overflow_emits_the_oldest_points_with_fill() {
    let mut fixture = fixture(&plain(Join { fill: null(), limit: Limit(32), ..Join::default() }));
    assert_eq!(feed(&mut fixture, 1, 0..20), []);
    assert_eq!(feed(&mut fixture, 1, 20..40), []);
    assert_eq!(fixture.take_logs(), [""; 0]);

    fixture.save_and_load();
    let out = feed(&mut fixture, 1, 40..41);
    assert_eq!(seconds(&out), (0..10).collect::<Vec<_>>());
    assert_eq!(out[0].rows[0].1.values().collect::<Vec<_>>(), [&Value::Int(0), &Value::Null]);

    let message = "too many points wait for a parent that is silent: the oldest are sent on sent=10 limit=32";
    assert_eq!(fixture.take_logs(), [message]);
    assert_eq!(fixture.errors(), 0);

    // The parent sends again, and its points meet those that still wait.
    assert_eq!(seconds(&feed(&mut fixture, 2, 10..13)), [10, 11, 12]);
    assert_eq!(values(&fixture.turn(Turn::Finish)).len(), 28);
}

#[test]
fn overflow_drops_and_counts_the_oldest_points_without_fill() {
    let mut fixture = fixture(&plain(Join { limit: Limit(32), ..Join::default() }));
    assert_eq!(feed(&mut fixture, 1, 0..40), []);
    fixture.save_and_load();
    assert_eq!(feed(&mut fixture, 1, 40..41), []);
    let message = "too many points wait for a parent that is silent";
    let why = "err=\"the oldest of more than 32 are dropped\" points=10";
    assert_eq!(fixture.take_logs(), [format!("{message} {why}")]);
    assert_eq!(fixture.errors(), 10);
    assert_eq!(seconds(&feed(&mut fixture, 2, 8..13)), [10, 11, 12]);
}

#[test]
fn the_backlog_limit_covers_all_groups() {
    let join = Join { fill: null(), limit: Limit(3), ..Join::default() };
    let mut setup = plain(join);
    setup.parents = vec![by(&["h"]); 2];

    let mut fixture = fixture(&setup);
    let host_point = |h: u8, second: i64| TestInput { h, ..point(1, second, second) };
    assert_eq!(fixture.feed(&[host_point(0, 4), host_point(1, 2)]), []);
    assert_eq!(fixture.feed(&[host_point(2, 2), host_point(3, 3)]), []);

    // All points of one time are flushed, whatever the numbers of their groups.
    let out = fixture.feed(&[host_point(1, 9)]);
    assert_eq!(out.iter().map(|out| &*out.group).collect::<Vec<_>>(), ["h=h1", "h=h2"]);
}

#[test]
fn the_end_of_a_group_does_not_end_the_count() {
    let mut fixture = fixture(&plain(Join { fill: null(), limit: Limit(3), ..Join::default() }));
    assert_eq!(feed(&mut fixture, 1, 0..3), []);
    assert_eq!(super::mark(&mut fixture, 0, None), [Emission::Delete(String::new())]);
    assert_eq!(feed(&mut fixture, 1, 3..7), []);
    assert_eq!(seconds(&feed(&mut fixture, 1, 7..8)), [3]);
}

#[test]
fn points_that_wait_for_others_of_their_on_group_count() {
    let on = vec!["h".into()];
    let mut setup = plain(Join { on, fill: null(), limit: Limit(4), ..Join::default() });
    setup.parents = vec![by(&["c", "h"]), by(&["h"])];

    // Specific points are emitted alone.
    let mut specific = fixture(&setup);
    assert_eq!(feed(&mut specific, 1, 0..6), []);

    specific.save_and_load();
    assert_eq!(seconds(&feed(&mut specific, 1, 6..7)), [0, 1]);
    assert_eq!(specific.errors(), 0);

    // General points can only be dropped.
    let mut general = fixture(&setup);
    assert_eq!(feed(&mut general, 2, 0..6), []);
    assert_eq!(seconds(&feed(&mut general, 1, 2..5)), [2, 3, 4]);
    assert_eq!(general.errors(), 2);
}

#[test]
fn the_points_of_batches_count() {
    let mut setup = plain(Join { fill: null(), limit: Limit(5), ..Join::default() });
    setup.edge = EdgeKind::Batch;
    let mut fixture = fixture(&setup);
    let batch = |second: i64| TestInput {
        rows: vec![(second * SECOND, 1), (second * SECOND + 1, 1)],
        ..point(1, second, second)
    };
    assert_eq!(fixture.feed(&[batch(1), batch(2)]), []);
    assert_eq!(seconds(&fixture.feed(&[])), [1]);
    assert_eq!(fixture.feed(&[]), []);
}

/// Counts how often each value of the written fields comes out.
fn found(outs: &[Out]) -> BTreeMap<i64, usize> {
    let mut found = BTreeMap::new();
    for (name, value) in outs.iter().flat_map(|out| &out.rows).flat_map(|(_, values)| values) {
        if name.ends_with(".v")
            && let Value::Int(at) = value
        {
            *found.entry(*at).or_default() += 1;
        }
    }
    found
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    #[test]
    fn no_point_is_lost_and_few_wait(
        setup in setups(EdgeKind::Stream),
        written in written(),
        limit in 0..40_usize,
        cuts in prop::collection::vec(any::<bool>(), 1..12),
        saves in prop::collection::vec(any::<bool>(), 1..5),
    ) {
        let mut setup = setup;
        setup.join = Join { on: Vec::new(), fill: null(), limit: Limit(limit), delimiter: ".".into(), ..setup.join };
        setup.join.names = ["a", "b", "c"][..setup.parents.len()].iter().map(|&name| name.into()).collect();
        // Each point has the field that identifies it, once for each parent that it reaches.
        let sources = setup.parents.len();
        let written: Vec<TestInput> = written
            .into_iter()
            .map(|input| TestInput { fields: input.fields | 1, ..input })
            .collect();
        let reached = |input: &TestInput| (0..sources).filter(|&parent| input.reaches(parent)).count();
        let mut fixture = fixture(&setup);
        let mut outs: Vec<Out> = Vec::new();
        let mut came = 0;
        for (at, entry) in entries(&written, &cuts).into_iter().enumerate() {
            if saves[at % saves.len()] {
                fixture.save_and_load();
            }
            // What came before the last entry stays within the limit.
            outs.extend(fixture.feed(entry));
            let gone: usize = found(&outs).values().sum();
            prop_assert!(came <= gone + limit + limit / 16, "{came} came, {gone} went");
            came += entry.iter().map(reached).sum::<usize>();
        }
        for sent in fixture.turn(Turn::Finish) {
            if let Emission::Data(out) = sent {
                outs.push(out);
            }
        }
        let expected: BTreeMap<i64, usize> =
            written.iter().map(|input| (input.at, reached(input))).filter(|(_, count)| *count > 0).collect();
        prop_assert_eq!(found(&outs), expected);
        prop_assert_eq!(fixture.errors(), 0);
    }
}
