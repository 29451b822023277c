//! What the earlier scrapes of a target contained, to skip repeated samples and to notice series that have ended.

use model::ended::{CONFIRMED, FIELD, Measurements, SUSPECTED};
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use xxhash_rust::xxh3::xxh3_64;

/// A series has ended when this many successful scrapes in a row lack it.
const MISSES_MAX: u64 = 3;

#[derive(Default, Serialize, Deserialize)]
pub struct History {
    /// The number of successful scrapes.
    scrapes: u64,
    /// The timestamps of the last successful scrape, by the hash of their series. Most samples have none.
    timestamps: HashMap<u64, i64>,
    /// The series that need markers, each with the number of the last scrape that had it.
    watched: HashMap<Box<[u8]>, u64>,
}

/// A scrape whose samples are being read.
pub struct Scrape<'a> {
    history: &'a mut History,
    watched: &'a Measurements,
    now: i64,
    timestamps: HashMap<u64, i64>,
}

impl History {
    pub fn begin<'a>(&'a mut self, watched: &'a Measurements, now: i64) -> Scrape<'a> {
        Scrape { history: self, watched, now, timestamps: HashMap::new() }
    }

    /// Records that a scrape has succeeded and its samples are written. Returns the markers of the series that have ended.
    pub fn succeed(&mut self, timestamps: HashMap<u64, i64>, now: i64) -> Vec<u8> {
        self.scrapes += 1;
        self.timestamps = timestamps;

        let scrapes = self.scrapes;

        // With `honor-labels`, another target may still have the series. Its points then cancel the suspicion.
        let missed = self.watched.iter().filter(|(_, seen)| **seen + 1 == scrapes);
        let mut lines = markers(missed.map(|(series, _)| series), SUSPECTED, now);
        let ended = self.watched.extract_if(|_, seen| *seen + MISSES_MAX <= scrapes);
        lines.extend(markers(ended.map(|(series, _)| series), CONFIRMED, now));
        lines
    }

    pub fn is_empty(&self) -> bool {
        self.watched.is_empty() && self.timestamps.is_empty()
    }

    /// Returns the markers of all series.
    pub fn end(self, now: i64) -> Vec<u8> {
        [SUSPECTED, CONFIRMED].map(|value| markers(self.watched.keys(), value, now)).concat()
    }
}

impl Scrape<'_> {
    /// Records a sample. Returns false if an earlier scrape has had it.
    pub fn is_new(&mut self, measurement: &str, series: &[u8], time: i64) -> bool {
        if self.watched.contains(measurement) {
            let number = self.history.scrapes + 1;
            match self.history.watched.get_mut(series) {
                Some(seen) => *seen = number,
                None => drop(self.history.watched.insert(series.into(), number)),
            }
        }
        if time == self.now {
            return true;
        }

        // A timestamp in the future must not hide the samples that follow once the target's clock is corrected.
        let hash = xxh3_64(series);
        let last = self.history.timestamps.get(&hash).copied();
        let repeated = last.filter(|last| time == *last || (time < *last && *last <= self.now));
        self.timestamps.insert(hash, repeated.unwrap_or(time));
        repeated.is_none()
    }

    /// The argument of [`History::succeed`].
    pub fn timestamps(self) -> HashMap<u64, i64> {
        self.timestamps
    }
}

fn markers(series: impl Iterator<Item = impl AsRef<[u8]>>, value: i64, now: i64) -> Vec<u8> {
    let mut lines = Vec::new();
    for series in series {
        lines.extend(series.as_ref());
        lines.extend(format!(" {FIELD}={value}i {now}\n").bytes());
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 100;

    /// Returns the new samples, and the markers.
    fn scrape(history: &mut History, samples: &[(&str, i64)]) -> (Vec<i64>, String) {
        let watched = Measurements { all: false, names: ["a".into(), "b".into()].into() };
        let mut scrape = history.begin(&watched, NOW);
        let new = samples.iter().filter(|(name, time)| scrape.is_new(name, name.as_bytes(), *time));
        let new = new.map(|(_, time)| *time).collect();

        let timestamps = scrape.timestamps();
        (new, String::from_utf8(history.succeed(timestamps, NOW)).expect("text"))
    }

    #[test]
    fn a_timestamp_counts_once() {
        let mut history = History::default();
        let times = [10, 10, 20, 15, 20, 900, 900, 30, NOW, NOW];
        let new: Vec<i64> = times.iter().flat_map(|time| scrape(&mut history, &[("m", *time)]).0).collect();
        assert_eq!(new, [10, 20, 900, 30, NOW, NOW]);
    }

    #[test]
    fn a_watched_series_ends_after_three_scrapes_without_it() {
        let mut history = History::default();
        scrape(&mut history, &[("a", NOW), ("b", 5), ("unwatched", NOW)]);

        let markers: Vec<String> = (0..4).map(|_| scrape(&mut history, &[("b", 5)]).1).collect();
        assert_eq!(markers, ["a __ended__=1i 100\n", "", "a __ended__=2i 100\n", ""]);
        assert_eq!(history.end(NOW), b"b __ended__=1i 100\nb __ended__=2i 100\n");
    }
}
