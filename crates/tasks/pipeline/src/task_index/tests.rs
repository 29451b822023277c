//! A task gives the same results and statistics with the index as without, and other tasks' points cost it nothing.

use crate::fixture::{named_task, task};
use crate::health::Verdict;
use crate::task::RestoredLevels;
use crate::{Effects, Shard, Task};
use model::{Column, Entry, Origin, Series, SourceRun, TagSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use test_support::chance::Chance;

const FILTERS: &[&str] = &[
    r#""s" == 'a'"#,
    r#"'b' == "s""#,
    r#""s" == ''"#,
    r#""s" == 'a' AND "dc" == 'x'"#,
    r#""s" == 'a' AND "s" == 'b'"#,
    r#""s" == 'b' AND "v" > 2.0"#,
    r#""s" == 'a' AND "absent" > 2.0"#,
    r#""s" == 'c' AND "h" =~ /1/"#,
];

/// `F` stands for a filter.
const SCRIPTS: &[&str] = &[
    "stream|from().measurement('m').where(lambda: F).groupBy('h')|alert().crit(lambda: TRUE)",
    "stream|from().where(lambda: F)|stateCount(lambda: TRUE)|alert().crit(lambda: \"state_count\" % 2 == 0)",
    "var a = stream|from().measurement('m').where(lambda: F).groupBy('h')
     var b = stream|from().measurement('m').where(lambda: F).groupBy('h')
     var c = stream|from().measurement('n').where(lambda: F).groupBy('h')
     a|union(b, c)|alert().crit(lambda: TRUE)",
];

fn origin(name: &str) -> Arc<Origin> {
    Arc::new(Origin { db: "db".into(), rp: "rp".into(), name: name.into() })
}

fn start(shard: &mut Shard, task: &Arc<Task>) {
    shard.reload(
        (0, 0),
        task.clone(),
        Arc::from(&b""[..]),
        RestoredLevels::default(),
        &mut Effects::default(),
    );
}

fn run_of(name: &str, series: Vec<u32>, time: i64, first_line: u32) -> SourceRun {
    let values: Vec<f64> = series.iter().map(|series| f64::from(series % 5)).collect();
    SourceRun {
        origin: origin(name),
        times: vec![time; series.len()],
        ordinals: (first_line..).take(series.len()).collect(),
        series,
        fields: vec![("v".into(), Column::from(values))],
    }
}

/// 20 series of each of two measurements. Some lack the tags of the filters.
fn random_series(chance: &Chance) -> Vec<Series> {
    let series = |number: usize| {
        let mut tags = vec![("h", format!("h{number}"))];
        for (key, values) in [("s", ["a", "b", "c"]), ("dc", ["x", "x", "y"])] {
            tags.extend(
                chance.pick(&values).filter(|_| !chance.one_in(12)).map(|value| (key, value.to_owned())),
            );
        }
        Series { origin: origin(["m", "n"][number / 20]), tags: TagSet::new(tags) }
    };
    (0..40).map(series).collect()
}

fn random_entry(chance: &Chance, clock: i64) -> Entry {
    let run = |(at, name): (u32, &str)| {
        // A long run gives a task more points than are dispatched directly.
        let last = chance.below(if chance.one_in(5) { 100 } else { 6 });
        let series: Vec<u32> = (0..=last).map(|_| at * 20 + chance.below(20) as u32).collect();
        let mut run = run_of(name, series, clock, at * 100);
        if chance.one_in(30) {
            run.fields.push(("s".into(), Column::from(vec![1.0; run.times.len()])));
        }
        run
    };
    Entry { clock, runs: (0..).zip(["m", "n"]).map(run).collect(), ..Entry::default() }
}

fn statistics(task: &Task) -> Vec<[u64; 3]> {
    let of_node = |node: usize| {
        let stats = task.stats(node);
        [stats.collected.get(), stats.emitted.get(), stats.errors.load(Relaxed)]
    };
    (0..task.names.len()).map(of_node).collect()
}

#[test]
fn the_index_changes_neither_events_nor_statistics() {
    let mut events = 0;
    for seed in 0..40 {
        let chance = Chance::new(seed);
        let shards = 1 + seed as u32 % 2;
        let mut sides = [(); 2].map(|()| Shard::new(0, shards, jiff::tz::TimeZone::UTC, None));
        let mut new_series = random_series(&chance);
        for index in 1..60 {
            let id = format!("t{}", chance.below(8));
            if chance.one_in(10) {
                for shard in sides.iter_mut() {
                    shard.stop(&id);
                }
            } else if chance.one_in(3) {
                let script = chance.pick(SCRIPTS).unwrap();
                let filter = chance.pick(FILTERS).unwrap();
                for (shard, (prefix, is_indexed)) in sides.iter_mut().zip([("", true), ("TRUE AND ", false)])
                {
                    let script = script.replace("lambda: F", &format!("lambda: {prefix}{filter}"));
                    let task = named_task(&id, &script, shards as usize);
                    assert_eq!(task.required_tags.is_some(), is_indexed, "{script}");
                    start(shard, &task);
                }
            }

            let entry = Entry { new_series: std::mem::take(&mut new_series), ..random_entry(&chance, index) };
            let [indexed, plain] = sides.each_mut().map(|shard| {
                let mut effects = Effects::default();
                shard.apply(index as u64, entry.clone(), &mut effects);
                (effects.events, shard.tasks().map(|task| statistics(task)).collect::<Vec<_>>())
            });
            assert_eq!(indexed, plain, "seed {seed}, entry {index}");
            events += plain.0.len();
        }
    }

    assert!(events > 1000, "only {events} events");
}

#[test]
fn a_task_that_counts_all_points_or_may_fail_on_them_is_not_indexed() {
    for script in [
        r#"stream|from().where(lambda: "v" > 1 AND "s" == 'a')"#,
        r#"stream|from().where(lambda: "s" == 'a' OR "s" == 'b')"#,
        r#"stream|from().where(lambda: "s" == 'a' AND "flag")"#,
        r#"stream|from().where(lambda: "s" == 'a' AND count() > 1)"#,
        "stream|from().where(lambda: \"s\" == 'a')\nstream|stats(1s)",
        "stream|from().where(lambda: \"s\" == 'a')\nstream|from().measurement('m').where(lambda: \"s\" == 'a')",
    ] {
        assert_eq!(task(script).required_tags, None, "{script}");
    }
}

#[test]
fn a_point_runs_only_the_task_that_it_matches_however_many_there_are() {
    for count in [20, 200] {
        let runs = Arc::new(AtomicU64::new(0));
        let counted = runs.clone();
        let mut shard = Shard::new(0, 1, jiff::tz::TimeZone::UTC, None)
            .with_run_hook(Arc::new(move |_| _ = counted.fetch_add(1, Relaxed)));

        for number in 0..count {
            let script =
                format!("stream|from().measurement('m').where(lambda: \"s\" == 's{number}')|httpOut('o')");
            start(&mut shard, &named_task(&format!("t{number}"), &script, 1));
        }

        let series =
            |number| Series { origin: origin("m"), tags: TagSet::new([("s", format!("s{number}"))]) };
        let new_series = (0..10).map(series).collect();
        let run = run_of("m", (0..10).collect(), 1, 0);

        shard.apply(
            1,
            Entry { clock: 1, first_series: 0, new_series, runs: vec![run], named: Vec::new() },
            &mut Effects::default(),
        );

        assert_eq!(runs.load(Relaxed), 10);
        assert!(
            shard
                .tasks()
                .all(|task| task.stats(0).collected.get() == 10 && task.stats(1).collected.get() == 10)
        );
    }
}

#[test]
fn tasks_run_in_the_order_of_their_ids_whenever_they_were_started() {
    const SCRIPT: &str = "stream|from().measurement('m')|alert().topic('t').crit(lambda: TRUE)";

    let chance = Chance::new(1);
    let mut shard = Shard::new(0, 1, jiff::tz::TimeZone::UTC, None);
    let mut new_series = vec![Series { origin: origin("m"), tags: TagSet::empty() }];
    let mut running = std::collections::BTreeSet::new();

    for clock in 1..100 {
        let id = format!("t{}", chance.below(12));
        if running.remove(&id) {
            shard.stop(&id);
        } else {
            start(&mut shard, &named_task(&id, SCRIPT, 1));
            running.insert(id);
        }

        let runs = vec![run_of("m", vec![0], clock, 0)];
        let entry = Entry { clock, new_series: std::mem::take(&mut new_series), runs, ..Entry::default() };
        let mut effects = Effects::default();
        shard.apply(clock as u64, entry, &mut effects);

        let order: Vec<&str> = effects.events.iter().map(|event| &*event.task).collect();
        assert_eq!(order, Vec::from_iter(&running));
    }
}

#[test]
fn points_that_the_index_skips_show_that_a_filter_works() {
    let verdict = |filter: &str, services: &[&str]| {
        let task = task(&format!("stream|from().where(lambda: {filter})"));
        let mut shard = Shard::new(0, 1, jiff::tz::TimeZone::UTC, None);
        start(&mut shard, &task);
        for (at, service) in (0..).zip(services) {
            let tags = TagSet::new((!service.is_empty()).then_some(("s", *service)));
            let new_series = vec![Series { origin: origin("m"), tags }];
            let runs = vec![run_of("m", vec![at], 1, 0)];
            let entry = Entry { clock: at.into(), first_series: at, new_series, runs, named: Vec::new() };
            shard.apply(at.into(), entry, &mut Effects::default());
        }
        task.stats(1).verdict()
    };
    assert_eq!(verdict(r#""s" == 'a'"#, &[""]), Verdict::Failing);
    assert_eq!(verdict(r#""s" == 'a'"#, &["", "b"]), Verdict::Working);
    assert_eq!(verdict(r#""s" == 'a'"#, &["b", ""]), Verdict::Working);
    assert_eq!(verdict(r#""s" == 'a' AND "absent" > 1"#, &["a", "a"]), Verdict::Failing);
}
