//! Fleets whose hosts gather a point every second, and write every ten seconds.

use super::*;
use model::{Origin, SourceRun};
use std::sync::Arc;
use test_support::chance::Chance;

const HOSTS: u32 = 60;
const FLUSH: i64 = 10;
const ISOLATED_AT: i64 = 100;

/// The writes that are due in a second, each with its host.
fn writes(second: i64) -> impl Iterator<Item = (u32, Entry)> {
    (0..HOSTS).filter(move |host| i64::from(*host) % FLUSH == second % FLUSH).map(move |host| {
        let run = SourceRun {
            origin: Arc::new(Origin { db: "db".into(), rp: "rp".into(), name: "m".into() }),
            times: (second - FLUSH..second).map(|time| time * SECOND).collect(),
            series: vec![host; FLUSH as usize],
            ordinals: Vec::new(),
            fields: Vec::new(),
        };
        (host, Entry { clock: second * SECOND, runs: vec![run], ..Entry::default() })
    })
}

fn coverage() -> Coverage {
    let mut spans = BTreeMap::new();
    for (_, entry) in (0..ISOLATED_AT).flat_map(writes) {
        add_all(&mut spans, &entry);
    }
    let mut baseline = Baseline::default();
    baseline.add_sample(0, &spans);

    Coverage {
        baseline,
        spans: BTreeMap::new(),
        next: Vec::new(),
        written_at: None,
        first_written_at: None,
        began: ISOLATED_AT * SECOND,
    }
}

/// The counts in each second of an isolation. `arrives` gets a host and the seconds since the start.
fn isolate(arrives: impl Fn(u32, i64) -> bool) -> Vec<SeriesCounts> {
    let mut coverage = coverage();
    let mut results = Vec::new();
    for second in 0..600 {
        for (_, entry) in writes(ISOLATED_AT + second).filter(|(host, _)| arrives(*host, second)) {
            coverage.add(0, &entry);
        }
        results.push(coverage.count_series((ISOLATED_AT + second) * SECOND));
    }
    results
}

fn first_complete(results: &[SeriesCounts]) -> Option<usize> {
    results.iter().position(|counts| counts.is_mostly_complete())
}

#[test]
fn all_writers_and_pinned_writers_are_complete_after_three_flushes() {
    assert_eq!(first_complete(&isolate(|_, _| true)), Some(30));
    assert_eq!(first_complete(&isolate(|host, _| host % 3 == 0)), Some(30));
}

#[test]
fn writers_that_use_all_members_are_never_complete() {
    for members in [2, 3, 5] {
        let in_turn = isolate(|_, second| second / FLUSH % members == 0);
        assert_eq!(first_complete(&in_turn), None, "{members} members");

        for seed in 0..10 {
            let chance = Chance::new(seed);
            let at_random = isolate(|_, _| chance.one_in(members as u64));
            assert_eq!(first_complete(&at_random), None, "{members} members, seed {seed}");
        }
    }
}

#[test]
fn the_last_writes_before_the_writers_leave_are_not_complete() {
    assert_eq!(first_complete(&isolate(|_, second| second < FLUSH)), None);
}

#[test]
fn an_outage_of_the_writers_is_no_sign_of_other_members() {
    let results = isolate(|_, second| !(100..300).contains(&second));
    assert!(!results.iter().any(|counts| counts.is_mostly_shared()));
}

#[test]
fn the_counts_follow_a_change_of_the_writers() {
    let takes_turn = |second| second / FLUSH % 3 == 0;
    assert!(isolate(|_, second| second < 300 || takes_turn(second))[450].is_mostly_shared());
    assert!(isolate(|_, second| second > 300 || takes_turn(second))[500].is_mostly_complete());
}

#[test]
fn series_that_report_at_random_are_not_steady() {
    let steady = |one_in| {
        let chance = Chance::new(1);
        let mut spans = BTreeMap::new();
        for (_, entry) in (0..3000).flat_map(writes).filter(|_| chance.one_in(one_in)) {
            add_all(&mut spans, &entry);
        }
        spans.values().filter(|span| span.is_steady()).count()
    };
    assert_eq!([steady(1), steady(10)], [HOSTS as usize, 0]);
}

#[test]
fn regular_series_count_as_absent_only_once_the_member_is_reachable() {
    let mut coverage = coverage();
    let reachable_at = 600 * SECOND;
    coverage.add(0, &Entry { clock: reachable_at, ..Entry::default() });

    assert!(!coverage.is_only_sporadic(reachable_at + 5 * FLUSH * SECOND));
    assert!(coverage.is_only_sporadic(reachable_at + 6 * FLUSH * SECOND));
}
