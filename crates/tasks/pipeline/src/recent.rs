//! The latest results of a node, for live inspection. One result a minute is always kept, so that there is something
//! to show immediately. While a client watches the node, all results are kept, up to a limit.

use crate::edge::{Batch, Message};
use crate::endpoint::EndpointRow;
use crate::rowshape::{batch_row, point_row};
use model::{Row, SeriesTable, Time};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Results of one node. A batch counts as one.
pub const RESULTS_MAX: usize = 100;

/// Points of a batch that are kept, the last ones.
const BATCH_POINTS_MAX: usize = 20;

const BYTES_MAX: usize = 64 << 10;

/// Interval between two results that are kept while no client is watching, in nanoseconds.
const INTERVAL: Time = 60_000_000_000;

#[derive(Debug, Default)]
pub struct RecentResults {
    /// Results of entries with an earlier clock are not kept.
    due: AtomicI64,
    /// A client is watching until this time, by the clock of the entries.
    watched_until: AtomicI64,
    results: Mutex<VecDeque<EndpointRow>>,
}

impl RecentResults {
    /// Keeps all results until a time.
    pub fn watch(&self, until: Time) {
        self.watched_until.store(until, Relaxed);
        self.due.store(Time::MIN, Relaxed);
    }

    /// Ends the watch and frees all but the last result.
    pub fn unwatch(&self) {
        self.watched_until.store(Time::MIN, Relaxed);
        let mut results = self.lock();
        let last = results.pop_back();
        *results = last.into_iter().collect();
    }

    /// The results in their order, each with the clock of its entry.
    pub fn results(&self) -> Vec<EndpointRow> {
        self.lock().iter().cloned().collect()
    }

    /// Takes the output of a node for one entry.
    #[inline]
    pub(crate) fn note(&self, message: &Message, series: &SeriesTable, now: Time) {
        if now >= self.due.load(Relaxed) && message.count() > 0 {
            self.keep(message, series, now);
        }
    }

    #[cold]
    fn keep(&self, message: &Message, series: &SeriesTable, now: Time) {
        let is_watched = now < self.watched_until.load(Relaxed);
        let max = if is_watched { RESULTS_MAX } else { 1 };
        if !is_watched {
            self.due.store(now.saturating_add(INTERVAL), Relaxed);
        }

        let rows = latest(message, series, max);
        let new = rows.into_iter().map(|row| EndpointRow { since: (now, 0), row: Some(Arc::new(row)) });
        let mut results = self.lock();
        results.extend(new.filter(|result| result.bytes() <= BYTES_MAX / 4));

        let mut bytes: usize = results.iter().map(EndpointRow::bytes).sum();
        while results.len() > max || bytes > BYTES_MAX {
            let Some(oldest) = results.pop_front() else { break };
            bytes -= oldest.bytes();
        }

        if !is_watched {
            results.shrink_to_fit();
        }
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<EndpointRow>> {
        // A task that is unwound here leaves whole results.
        self.results.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The last results of a message as rows.
fn latest(message: &Message, series: &SeriesTable, max: usize) -> Vec<Row> {
    match message {
        Message::None => Vec::new(),
        Message::Stream(run) => {
            let len = run.rows.len();
            (len.saturating_sub(max)..len).map(|row| point_row(&run.rows, row, series)).collect()
        }
        Message::Batches(batches) => {
            let last = &batches[batches.len().saturating_sub(max)..];
            let cut = |batch: &Batch| {
                let len = batch.rows.len();
                let rows = batch.rows.slice(len.saturating_sub(BATCH_POINTS_MAX), len);
                batch_row(&Batch { rows, ..batch.clone() }, series)
            };
            last.iter().map(cut).collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::edge::Run;
    use model::{Column, Field, Kind, OriginColumn, Rows, TagColumn, TagSet};

    fn message(values: &[&str]) -> Message {
        let mut column = Column::of(Kind::Str);
        for value in values.iter() {
            column.push_str(value);
        }

        let origin = model::Origin { db: "d".into(), rp: "r".into(), name: "m".into() };
        let rows = Rows {
            origins: OriginColumn::One(Arc::new(origin)),
            times: Arc::new((0..values.len() as i64).collect()),
            ordinals: Arc::new((0..values.len() as u32).collect()),
            tags: TagColumn::Sets(Arc::new(vec![TagSet::empty(); values.len()])),
            fields: vec![Field { name: "f".into(), column: Arc::new(column) }],
        };
        Message::Stream(Run { rows, groups: Arc::new(vec![0; values.len()]), groups_end: 1 })
    }

    fn values(recent: &RecentResults) -> Vec<String> {
        let value = |shown: &EndpointRow| match &shown.row.as_ref().expect("a row").values[0][1] {
            Some(model::Value::Str(text)) => text.to_string(),
            other => panic!("{other:?}"),
        };
        recent.results().iter().map(value).collect()
    }

    #[test]
    fn all_results_are_kept_only_while_watched() {
        let recent = RecentResults::default();
        let series = SeriesTable::default();
        let note = |values: &[&str], now| recent.note(&message(values), &series, now);
        note(&["a", "b"], 1);
        note(&["c"], 2);
        assert_eq!(values(&recent), ["b"], "one result an interval");

        recent.watch(100);
        note(&["d", "e"], 3);
        note(&["f"], 4);
        note(&[], 5);
        assert_eq!(values(&recent), ["b", "d", "e", "f"]);

        note(&["g"], 100);
        assert_eq!(values(&recent), ["g"], "nobody looks any more");

        recent.watch(200);
        for value in ["h", "i"] {
            note(&[value], 101);
        }

        recent.unwatch();
        assert_eq!(values(&recent), ["i"]);
    }

    #[test]
    fn the_results_are_bounded_in_number_and_bytes() {
        let recent = RecentResults::default();
        let series = SeriesTable::default();
        recent.watch(Time::MAX);
        for _ in 0..RESULTS_MAX * 2 {
            recent.note(&message(&["x"]), &series, 1);
        }

        assert_eq!(recent.results().len(), RESULTS_MAX);
        let long = "x".repeat(BYTES_MAX / 5);
        for _ in 0..10 {
            recent.note(&message(&[&long]), &series, 1);
        }

        let bytes: usize = recent.results().iter().map(EndpointRow::bytes).sum();
        assert!(bytes <= BYTES_MAX && recent.results().len() < 10);

        recent.note(&message(&[&"x".repeat(BYTES_MAX)]), &series, 1);
        assert!(!values(&recent).iter().any(|value| value.len() == BYTES_MAX), "too long for a page");
    }
}
