//! What summaries record, and what is left of them after a checkpoint, an edit or an exhausted budget.

use crate::budget::Budget;
use crate::checkpoint::SavedTask;
use crate::fixture::{Store, task};
use crate::summary::{Readings, Record, Summary};
use crate::task::RestoredLevels;
use crate::{Effects, Shard};
use model::units::{HOUR, MINUTE};
use model::{Column, Entry, Level, Origin, Series, SourceRun, TagSet, Time};
use std::collections::BTreeMap;
use std::sync::Arc;

const START: Time = 480_000 * HOUR;
const HOSTS: u32 = 3;
const SCRIPT: &str = r#"stream|from().groupBy('h')|where(lambda: "v" > 0.0)|eval(lambda: "v").as('v')
    |alert().warn(lambda: "v" > 90.0).crit(lambda: "v" > 95.0).for(15m)"#;

fn empty(bytes: u64) -> Shard {
    let budget = Budget::new(u64::MAX, || false, || ()).with_summaries(bytes);
    Shard::new(0, 1, jiff::tz::TimeZone::UTC, None).with_budget(Arc::new(budget)).with_summaries()
}

/// A shard to which each host has written once a minute.
fn written(bytes: u64, minutes: i64, value: impl Fn(i64) -> f64) -> Shard {
    let mut shard = empty(bytes);
    shard.start(task(SCRIPT), Arc::from(SCRIPT.as_bytes()), RestoredLevels::default());
    let origin = Arc::new(Origin { db: "db".into(), rp: "rp".into(), name: "m".into() });
    for minute in 0..minutes {
        let clock = START + minute * MINUTE;
        let first_series = if minute == 0 { 0 } else { HOSTS };
        let series =
            |host: u32| Series { origin: origin.clone(), tags: TagSet::new([("h", host.to_string())]) };

        let run = SourceRun {
            origin: origin.clone(),
            times: vec![clock; HOSTS as usize],
            series: (0..HOSTS).collect(),
            ordinals: (0..HOSTS).collect(),
            fields: vec![("v".into(), Column::from(vec![value(minute); HOSTS as usize]))],
        };

        let new_series = (first_series..HOSTS).map(series).collect();
        let entry = Entry { clock, first_series, new_series, runs: vec![run], named: Vec::new() };
        shard.apply(minute as u64 + 1, entry, &mut Effects::default());
    }
    shard
}

fn readings(shard: &Shard) -> Vec<Readings> {
    let records = shard.summaries("t").into_iter().filter_map(|(_, summary, _)| match summary {
        Summary::Alert(records) => Some(records),
        Summary::Output(_) => None,
    });
    records.flat_map(|records| records.iter().map(|(_, readings)| readings.clone())).collect()
}

#[test]
fn peaks_and_resets_of_each_hour_survive_a_checkpoint() {
    let mut shard = written(1 << 20, 130, |minute| match minute {
        10 => 88.0,
        70..79 => 92.0,
        100.. => 97.0,
        _ => 50.0,
    });
    let mut store = Store(BTreeMap::new());
    shard.save(&mut store);
    let mut loaded = empty(1 << 20);
    loaded.load(&store, &mut |_: &SavedTask| Some(task(SCRIPT))).expect("it loads");

    assert_eq!(loaded.arrivals().map(|arrivals| arrivals.iter().count()), Some(HOSTS as usize));
    let readings = readings(&loaded).remove(0);
    let hours: Vec<_> = readings.hours().collect();
    let peak = hours[0].peak.expect("a peak");
    assert_eq!((peak.value, peak.threshold, peak.time()), (88.0, Some(90.0), START + 10 * MINUTE));
    assert_eq!(hours[1].reset(), Some(START + 70 * MINUTE..START + 79 * MINUTE));
    assert_eq!(
        Vec::from_iter(hours.iter().map(|hour| hour.worst)),
        [Level::Ok, Level::Critical, Level::Critical]
    );
    assert_eq!((readings.latest, readings.level), (Some(97.0), Level::Critical));
}

#[test]
fn records_are_deleted_after_a_leader_that_did_not_update_them() {
    let mut store = Store(BTreeMap::new());
    written(1 << 20, 2, |_| 50.0).save(&mut store);
    let load_and_save = |mut shard: Shard, store: &mut Store| {
        shard.load(store, &mut |_: &SavedTask| Some(task(SCRIPT))).expect("it loads");
        shard.save(store);
        (shard.arrivals().map_or(0, |arrivals| arrivals.iter().count()), readings(&shard).len())
    };
    assert_eq!(load_and_save(empty(1 << 20), &mut store), (3, 3));

    load_and_save(Shard::new(0, 1, jiff::tz::TimeZone::UTC, None), &mut store);
    for _ in 0..2 {
        assert_eq!(load_and_save(empty(1 << 20), &mut store), (0, 0));
    }
}

#[test]
fn a_record_has_one_day() {
    let shard = written(1 << 20, 30 * 60, |_| 50.0);
    assert_eq!(readings(&shard)[0].hours().count(), 25);
}

#[test]
fn records_stay_within_their_budget() {
    let shard = written(Readings::BYTES as u64, 2, |_| 50.0);
    assert_eq!(readings(&shard).len(), 1);
    let is_partial = |summary: &Summary| matches!(summary, Summary::Alert(records) if records.is_partial());
    assert!(shard.summaries("t").iter().any(|(_, summary, _)| is_partial(summary)));
}
