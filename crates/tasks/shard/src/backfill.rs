//! Marks the writes that a rejoining member backfills, and those of their points that are *overtaken*: the log already has a
//! newer point of their series. The leader decides that and logs it, so that every replay gives the same results.
//!
//! The marks are [named writes](model::Entry::named) with reserved names. They therefore pass through every encoding of an
//! entry, and a reader that only wants the points need not know them. They need cluster version 5.

use model::{Entry, NamedWrite, SourceRun, Time};
use pipeline::node::Timeliness;
use std::ops::Range;

/// The name of the mark that every backfilled write has. Its range of lines is empty, and starts at the number of its [`Source`].
const BACKFILLED: u64 = 0x4241_434b_0000_0000;

/// The name of a further mark without lines: the member had only a share of the points of its series.
const SHARE: u64 = BACKFILLED - 1;

/// Bounds the bytes that marks add to an entry. The last range also covers the lines between any further ones.
const RANGES_MAX: usize = 1 << 14;

/// Each range of overtaken lines has one of these names. A repeated name would denote a retry.
const OVERTAKEN: Range<u64> = BACKFILLED + 1..BACKFILLED + 1 + RANGES_MAX as u64;

/// Identifies the member that has backfilled a write.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Source(u32);

impl Source {
    pub fn of_member(id: u64) -> Source {
        Source((id ^ (id >> 32)) as u32)
    }

    /// Returns `None` for a live write.
    pub fn of_entry(entry: &Entry) -> Option<Source> {
        let mark = entry.named.first().filter(|write| write.name == BACKFILLED)?;
        Some(Source(mark.ordinals.start))
    }

    /// Marks a write as backfilled.
    pub fn mark(self, entry: &mut Entry) {
        entry.named.retain(|write| !is_mark(write));
        entry.named.insert(0, NamedWrite { name: BACKFILLED, ordinals: self.0..self.0 });
    }
}

/// Adds to the mark of a backfilled write that its member had a partial view.
pub fn mark_share(entry: &mut Entry) {
    entry.named.push(NamedWrite { name: SHARE, ordinals: 0..0 });
}

pub(crate) fn is_share(entry: &Entry) -> bool {
    entry.named.iter().any(|write| write.name == SHARE)
}

pub(crate) fn is_mark(write: &NamedWrite) -> bool {
    matches!(write.name, BACKFILLED | SHARE) || OVERTAKEN.contains(&write.name)
}

/// Moves the points that are marked as overtaken to an entry of their own.
pub(crate) fn take_overtaken(entry: &mut Entry) -> Entry {
    let mut overtaken = Entry { clock: entry.clock, ..Entry::default() };
    let marks: Vec<&NamedWrite> =
        entry.named.iter().filter(|write| OVERTAKEN.contains(&write.name)).collect();
    let is_marked = |line: u32| {
        let next = marks.partition_point(|mark| mark.ordinals.end <= line);
        marks.get(next).is_some_and(|mark| mark.ordinals.contains(&line))
    };

    for run in &mut entry.runs {
        let (marked, others): (Vec<u32>, Vec<u32>) =
            (0..run.times.len() as u32).partition(|&row| is_marked(run.ordinals[row as usize]));
        if !marked.is_empty() {
            overtaken.runs.push(gather(run, &marked));
            *run = gather(run, &others);
        }
    }
    overtaken
}

fn gather(run: &SourceRun, rows: &[u32]) -> SourceRun {
    SourceRun {
        origin: run.origin.clone(),
        times: rows.iter().map(|&row| run.times[row as usize]).collect(),
        series: rows.iter().map(|&row| run.series[row as usize]).collect(),
        ordinals: rows.iter().map(|&row| run.ordinals[row as usize]).collect(),
        fields: run.fields.iter().map(|(name, column)| (name.clone(), column.gather(rows))).collect(),
    }
}

/// The newest timestamps in a shard's log, by series number. The order in which entries are noted does not matter.
#[derive(Default)]
pub struct NewestTimes(hashbrown::HashMap<u32, Newest, foldhash::fast::RandomState>);

/// A member's points do not overtake each other: they run in the order in which it accepted them, as on a single server.
struct Newest {
    time: Time,
    /// The source of `time`. `None` stands for all live writes.
    source: Option<Source>,
    of_other_sources: Time,
}

impl Newest {
    fn note(&mut self, time: Time, source: Option<Source>) {
        if source == self.source {
            self.time = self.time.max(time);
        } else if time > self.time {
            *self = Newest { time, source, of_other_sources: self.time };
        } else {
            self.of_other_sources = self.of_other_sources.max(time);
        }
    }

    fn overtakes(&self, time: Time, source: Source) -> bool {
        let newest = if self.source == Some(source) { self.of_other_sources } else { self.time };
        newest > time
    }
}

impl NewestTimes {
    /// Takes a logged write into account.
    pub fn note(&mut self, entry: &Entry) {
        let source = Source::of_entry(entry);
        let latest = entry.clock.saturating_add(Timeliness::AHEAD_MAX);
        for run in &entry.runs {
            for (&series, &time) in run.series.iter().zip(&run.times) {
                if time <= latest {
                    let first = Newest { time, source, of_other_sources: Time::MIN };
                    self.0.entry(series).or_insert(first).note(time, source);
                }
            }
        }
    }

    /// Appends the marks for the overtaken points of a backfilled write.
    pub fn mark_overtaken(&self, entry: &mut Entry) {
        let Some(source) = Source::of_entry(entry) else { return };
        let mut lines = Vec::with_capacity(entry.points());
        for run in &entry.runs {
            for (row, &line) in run.ordinals.iter().enumerate() {
                let newest = self.0.get(&run.series[row]);
                lines.push((line, newest.is_some_and(|newest| newest.overtakes(run.times[row], source))));
            }
        }
        lines.sort_unstable();

        let mut ranges: Vec<Range<u32>> = Vec::new();
        let mut follows_overtaken = false;
        for (line, is_overtaken) in lines {
            if is_overtaken {
                let extends_last = follows_overtaken || ranges.len() == RANGES_MAX;
                match ranges.last_mut() {
                    Some(last) if extends_last => last.end = line + 1,
                    _ => ranges.push(line..line + 1),
                }
            }
            follows_overtaken = is_overtaken;
        }

        entry.named.extend(OVERTAKEN.zip(ranges).map(|(name, ordinals)| NamedWrite { name, ordinals }));
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::taken::LastWrites;
    use model::Origin;
    use model::codec::{Decoder, encode};
    use std::sync::Arc;

    /// A write of points, each a series and a time, that is live or that `member` backfills.
    pub fn write(member: Option<u64>, points: &[(u32, Time)]) -> Entry {
        let origin = Arc::new(Origin { db: "db".into(), rp: "rp".into(), name: "m".into() });
        let (series, times) = points.iter().copied().unzip();
        let ordinals = (0..points.len() as u32).collect();
        let run = SourceRun { origin, times, series, ordinals, fields: Vec::new() };
        let mut entry = Entry { runs: vec![run], ..Entry::default() };
        if let Some(member) = member {
            Source::of_member(member).mark(&mut entry);
        }
        entry
    }

    /// Logs a write. Returns the times of the points that a reader finds overtaken.
    fn log(newest: &mut NewestTimes, member: Option<u64>, points: &[(u32, Time)]) -> Vec<Time> {
        let mut entry = write(member, points);
        newest.mark_overtaken(&mut entry);
        newest.note(&entry);

        let mut bytes = Vec::new();
        encode(&entry, &mut bytes);
        let mut logged = Decoder::new().decode_logged(&bytes, u32::MAX).unwrap();

        let mut taken = LastWrites::default();
        taken.record_named(&logged.named, 0);
        assert_eq!(taken, LastWrites::default(), "marks are not identities");

        let overtaken = take_overtaken(&mut logged);
        assert_eq!(overtaken.points() + logged.points(), points.len());
        overtaken.runs.into_iter().flat_map(|run| run.times).collect()
    }

    #[test]
    fn only_a_strictly_newer_and_plausible_point_of_the_same_series_overtakes() {
        let mut newest = NewestTimes::default();
        log(&mut newest, None, &[(0, 10), (1, Timeliness::AHEAD_MAX + 1)]);
        assert!(log(&mut newest, None, &[(0, 1)]).is_empty());

        let points = [(0, 2), (0, 3), (1, 4), (2, 5), (0, 9), (0, 10), (0, 11)];
        assert_eq!(log(&mut newest, Some(1), &points), [2, 3, 9]);
    }

    #[test]
    fn a_backfill_overtakes_that_of_another_member_but_not_itself() {
        let mut newest = NewestTimes::default();
        log(&mut newest, None, &[(0, 10)]);
        log(&mut newest, Some(1), &[(0, 30)]);
        assert_eq!(log(&mut newest, Some(1), &[(0, 20), (0, 5)]), [5]);
        assert_eq!(log(&mut newest, Some(2), &[(0, 25)]), [25]);
        assert_eq!(log(&mut newest, Some(1), &[(0, 24), (0, 26)]), [24]);
    }

    #[test]
    fn no_overtaken_point_is_missed_beyond_the_limit_of_ranges() {
        let mut newest = NewestTimes::default();
        log(&mut newest, None, &[(0, 10)]);
        let overtaken = log(&mut newest, Some(1), &[(0, 1), (1, 2)].repeat(RANGES_MAX + 5));
        assert_eq!(overtaken.iter().filter(|time| **time == 1).count(), RANGES_MAX + 5);
    }
}
