//! Estimates whether an isolated member gets all points of the series that write to it.
//!
//! The cluster's log shows how far apart the points of each series were. If writers use several members in turn, they are further
//! apart in this member's own log.

use model::units::SECOND;
use model::{Entry, Time};
use serde::{Deserialize, Serialize};
use shard::tail;
use std::collections::BTreeMap;
use store::Log;

/// Limits on the part of the log that is read for a baseline, and on the series that it keeps of each shard.
const BASELINE_BYTES_MAX: u64 = 64 << 20;
const SAMPLE_MAX: usize = 2048;

/// A series is regular if it has this many writes, over at least a second.
const WRITES_MIN: i64 = 3;

/// Shorter intervals between writes count as this long, because scheduling delays dominate them.
const INTERVAL_MIN: Time = SECOND / 2;

/// In intervals between the writes of a series: when its next write is overdue, when it has written here for long enough to be
/// judged, and how far back its points count.
const OVERDUE_AFTER: f64 = 1.5;
const JUDGED_AFTER: f64 = 2.5;
const MEMORY: f64 = 12.0;

/// In the same intervals. Even a single series that uses five members in turn has written here by then.
const ABSENT_AFTER: f64 = 5.5;

/// Between all points of a series, and the half that each of two members gets.
const COMPLETE_SHARE: f64 = 0.75;

/// Writes that have waited for the isolation are logged within this time. Their writers may have left.
const WAITING_WRITES: Time = 2 * SECOND;

/// The shard of a series, and its number there. An isolated member continues the cluster's numbers.
type SeriesKey = (u32, u32);

/// A sample of the series that wrote regularly before the isolation.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Baseline(BTreeMap<SeriesKey, Cadence>);

/// Averages, in nanoseconds.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Cadence {
    /// Between timestamps.
    spacing: Time,
    /// Between writes, each of which may have several points.
    interval: Time,
}

/// The totals of a series after one of its writes.
#[derive(Clone, Copy, Debug, Default)]
struct Tally {
    clock: Time,
    newest_timestamp: Time,
    points: i64,
    writes: i64,
    /// Between the timestamps of the last write.
    last_spacing: Time,
    /// The writes whose spacing was within a fifth of the one before.
    steady_writes: i64,
}

/// The recent writes of a series. `first` moves to `middle` from time to time.
#[derive(Clone, Copy, Debug)]
struct Span {
    first: Tally,
    middle: Tally,
    last: Tally,
}

/// The numbers of sampled series that have recently written to this member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SeriesCounts {
    pub complete: usize,
    /// Series with gaps.
    pub shared: usize,
    /// Series that have stopped writing here.
    pub overdue: usize,
    /// Series that have not written here for long enough.
    pub unjudged: usize,
}

impl SeriesCounts {
    pub fn is_mostly_complete(self) -> bool {
        self.complete > self.shared + self.overdue + self.unjudged
    }

    pub fn is_mostly_incomplete(self) -> bool {
        self.shared + self.overdue > self.complete + self.unjudged
    }

    pub fn is_mostly_shared(self) -> bool {
        self.shared > self.complete + self.overdue + self.unjudged
    }
}

pub struct Coverage {
    baseline: Baseline,
    spans: BTreeMap<SeriesKey, Span>,
    /// The first unread entry, by shard.
    next: Vec<u64>,
    /// The clock of the latest write.
    pub written_at: Option<Time>,
    /// The clock of the first write that has not waited for the isolation.
    first_written_at: Option<Time>,
    began: Time,
}

impl Baseline {
    pub fn read(log: &Log, shards: u32) -> Baseline {
        let mut all = Baseline::default();
        let mut steady = Baseline::default();
        let mut bytes_left = BASELINE_BYTES_MAX;
        for shard in 0..shards {
            let mut spans = BTreeMap::new();
            let bytes = tail::read_recent(log, shard, bytes_left, |entry| add_all(&mut spans, entry));
            all.add_sample(shard, &spans);
            spans.retain(|_, span| span.is_steady());
            steady.add_sample(shard, &spans);

            bytes_left = bytes_left.saturating_sub(bytes);
            if bytes_left == 0 {
                break;
            }
        }

        // Series that report at random have gaps of their own, and would outvote the others.
        if steady.is_empty() { all } else { steady }
    }

    fn add_sample(&mut self, shard: u32, spans: &BTreeMap<u32, Span>) {
        let regular: Vec<_> =
            spans.iter().filter_map(|(series, span)| Some(((shard, *series), span.cadence()?))).collect();
        let step = regular.len().div_ceil(SAMPLE_MAX).max(1);
        self.0.extend(regular.into_iter().step_by(step));
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// True if the cluster had no regular stream input.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

fn add_all(spans: &mut BTreeMap<u32, Span>, entry: &Entry) {
    for (series, write) in tallies(entry) {
        spans.entry(series).and_modify(|span| span.last.add(write)).or_insert(Span::new(write));
    }
}

/// The points of one write, by series.
fn tallies(entry: &Entry) -> BTreeMap<u32, Tally> {
    let empty = Tally { clock: entry.clock, newest_timestamp: Time::MIN, writes: 1, ..Tally::default() };
    let mut tallies = BTreeMap::new();
    for run in &entry.runs {
        for (series, time) in run.series.iter().zip(&run.times) {
            let tally = tallies.entry(*series).or_insert(empty);
            tally.newest_timestamp = tally.newest_timestamp.max(*time);
            tally.points += 1;
        }
    }
    tallies
}

impl Tally {
    fn add(&mut self, write: Tally) {
        let spacing = write.newest_timestamp.saturating_sub(self.newest_timestamp) / write.points;
        if spacing.abs_diff(self.last_spacing) <= spacing.unsigned_abs() / 5 {
            self.steady_writes += 1;
        }
        self.last_spacing = spacing;

        self.clock = write.clock;
        self.newest_timestamp = self.newest_timestamp.max(write.newest_timestamp);
        self.points += write.points;
        self.writes += write.writes;
    }
}

impl Span {
    fn new(write: Tally) -> Span {
        Span { first: write, middle: write, last: write }
    }

    /// `None` unless a later write has a newer point than the first.
    fn spacing(&self) -> Option<Time> {
        let covered = self.last.newest_timestamp.saturating_sub(self.first.newest_timestamp);
        covered.checked_div(self.last.points - self.first.points).filter(|spacing| *spacing > 0)
    }

    /// The first two writes have nothing to compare with.
    fn is_steady(&self) -> bool {
        self.last.steady_writes >= 2 && self.last.steady_writes * 3 >= (self.last.writes - 2) * 2
    }

    fn cadence(&self) -> Option<Cadence> {
        let elapsed = self.last.clock - self.first.clock;
        if self.last.writes < WRITES_MIN || elapsed < SECOND {
            return None;
        }

        let interval = elapsed / (self.last.writes - 1);
        Some(Cadence { spacing: self.spacing()?, interval: interval.max(INTERVAL_MIN) })
    }
}

impl Cadence {
    fn intervals_since(self, earlier: Tally, now: Time) -> f64 {
        now.saturating_sub(earlier.clock) as f64 / self.interval as f64
    }
}

impl Coverage {
    /// Begins with the entries that are logged from now on.
    pub fn new(baseline: Baseline, log: &Log, shards: u32, now: Time) -> Coverage {
        let next = (0..shards).map(|shard| tail::end(log, shard)).collect();
        Coverage {
            baseline,
            spans: BTreeMap::new(),
            next,
            written_at: None,
            first_written_at: None,
            began: now,
        }
    }

    pub fn read_new_entries(&mut self, log: &Log) {
        for shard in 0..self.next.len() as u32 {
            let end = tail::end(log, shard);
            let first = std::mem::replace(&mut self.next[shard as usize], end);
            tail::read(log, shard, first..end, |entry| self.add(shard, entry));
        }
    }

    fn add(&mut self, shard: u32, entry: &Entry) {
        self.written_at = self.written_at.max(Some(entry.clock));
        if entry.clock > self.began + WAITING_WRITES {
            self.first_written_at.get_or_insert(entry.clock);
        }

        for (series, write) in tallies(entry) {
            let key = (shard, series);
            let Some(cadence) = self.baseline.0.get(&key) else { continue };

            // A long silence is an outage of the source, and no sign of other members.
            let is_recent = |tally| cadence.intervals_since(tally, write.clock) <= MEMORY;
            let Some(span) = self.spans.get_mut(&key).filter(|span| is_recent(span.last)) else {
                self.spans.insert(key, Span::new(write));
                continue;
            };

            span.last.add(write);
            if !is_recent(span.middle) {
                span.first = std::mem::replace(&mut span.middle, span.last);
            }
        }
    }

    /// Whether writers use this member, but none of the regular series has. If it had a share of the writes, they would.
    /// If some had come and left, its deadmen would report them.
    pub fn is_only_sporadic(&self, now: Time) -> bool {
        // Before the first write, this member may have been unreachable.
        let Some(reachable_since) = self.first_written_at.filter(|_| self.spans.is_empty()) else {
            return false;
        };

        let is_absent =
            |cadence: &&Cadence| (now - reachable_since) as f64 > ABSENT_AFTER * cadence.interval as f64;
        self.baseline.0.values().filter(is_absent).count() * 2 > self.baseline.0.len()
    }

    pub fn count_series(&self, now: Time) -> SeriesCounts {
        let mut counts = SeriesCounts::default();
        for (key, span) in &self.spans {
            let cadence = self.baseline.0[key];
            let silence = cadence.intervals_since(span.last, now);
            if silence > MEMORY {
                continue;
            }

            let share = span.spacing().map_or(1.0, |spacing| cadence.spacing as f64 / spacing as f64);
            if cadence.intervals_since(span.first, now) < JUDGED_AFTER {
                counts.unjudged += 1;
            } else if share < COMPLETE_SHARE {
                counts.shared += 1;
            } else if silence > OVERDUE_AFTER {
                counts.overdue += 1;
            } else {
                counts.complete += 1;
            }
        }
        counts
    }
}

#[cfg(test)]
mod tests;
