//! Splits writes that InfluxDB rejects as a whole. A write is bisected until the offending points are found, so that all
//! others are stored.

use crate::clusters::NamedCluster;
use flate2::Compression;
use flate2::read::{GzDecoder, GzEncoder};
use influx::Error;
use line::scan::LineScan;
use pipeline::node::Influx;
use pipeline::nodes::influxdb_out::RejectedPoints;
use std::borrow::Cow;
use std::collections::VecDeque;
use std::io::Read;

/// Limits the splits of a write, and so its requests to twice as many plus one. Enough to find eight points in a thousand.
const SPLITS_MAX: usize = 64;

/// Characters of a rejected point that the error shows.
const POINT_CHARS_MAX: usize = 200;

pub struct Parts<'w> {
    waiting: VecDeque<Cow<'w, Influx>>,
    splits_left: usize,
    refused: u64,
    /// The reason for the first rejection.
    why: Option<String>,
}

impl<'w> Parts<'w> {
    /// `what` was merged from `writes` writes, each of which keeps its own allowance of splits.
    pub fn new(what: &'w Influx, writes: usize) -> Parts<'w> {
        let splits_left = writes * SPLITS_MAX + writes.saturating_sub(1);
        Parts { waiting: VecDeque::from([Cow::Borrowed(what)]), splits_left, refused: 0, why: None }
    }

    /// The next part to write.
    pub fn current(&self) -> Option<&Influx> {
        self.waiting.front().map(|part| &**part)
    }

    /// Handles the outcome of the current part.
    pub fn settle(&mut self, named: &NamedCluster, outcome: &Result<(), Error>) {
        let Some(part) = self.waiting.pop_front() else { return };
        let mut point = None;
        if outcome.as_ref().is_err_and(Error::is_about_whole_write) {
            match halves(&part) {
                Halves::Two(halves) if self.splits_left > 0 => {
                    self.splits_left -= 1;
                    self.waiting.extend(halves.into_iter().map(Cow::Owned));
                    return;
                }
                Halves::Two(_) => {}
                Halves::One(text) => point = Some(text),
            }
        }

        self.refused += named.count_write(&part, outcome);
        if let Err(error) = outcome {
            self.why.get_or_insert_with(|| match point {
                Some(point) => format!("{error}; it rejects the point {point}"),
                None => error.to_string(),
            });
        }
    }

    /// The outcome of the whole write.
    pub fn outcome(self) -> Result<(), RejectedPoints> {
        match self.why {
            Some(why) => Err(RejectedPoints { points: self.refused, why }),
            None => Ok(()),
        }
    }
}

enum Halves {
    Two(Vec<Influx>),
    /// The beginning of the only point.
    One(String),
}

fn halves(what: &Influx) -> Halves {
    let Influx::Write { db, rp, consistency, precision, lines, points } = what else {
        return Halves::One(String::new());
    };
    let mut text = Vec::new();

    // Data that cannot be decompressed completely came from elsewhere and is not split.
    let read = GzDecoder::new(&lines[..]).read_to_end(&mut text);
    if *points < 2 || read.is_err() {
        return Halves::One(
            String::from_utf8_lossy(&text).trim_end().chars().take(POINT_CHARS_MAX).collect(),
        );
    }

    let first = points / 2;
    let mut middle = 0;
    for _ in 0..first {
        middle += LineScan::default().end(&text[middle..]).map_or(text.len() - middle, |end| end + 1);
    }

    let half = |text: &[u8], points| Influx::Write {
        db: db.clone(),
        rp: rp.clone(),
        consistency: consistency.clone(),
        precision: precision.clone(),
        lines: compress(text),
        points,
    };
    Halves::Two(vec![half(&text[..middle], first), half(&text[middle..], points - first)])
}

pub fn compress(text: &[u8]) -> Vec<u8> {
    let mut compressed = Vec::new();
    GzEncoder::new(text, Compression::fast()).read_to_end(&mut compressed).expect("memory can be read");
    compressed
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clusters::Clusters;
    use influx::{Cluster, Settings};
    use std::collections::BTreeSet;

    /// Writes numbered points to an InfluxDB that rejects every body containing one of `bad`. Returns the stored points, the
    /// number of requests, and the outcome.
    fn write(points: u64, bad: &BTreeSet<u64>) -> (BTreeSet<u64>, usize, Result<(), RejectedPoints>) {
        let settings = Settings { urls: vec!["http://127.0.0.1:1".to_owned()], ..Settings::default() };
        let mut clusters = Clusters::new("c".to_owned());
        clusters.add("c".to_owned(), Cluster::new(settings).expect("settings"), None);

        let named = clusters.get("c").expect("it is there");
        // A string may span several lines.
        let lines: String = (0..points).map(|at| format!("m s=\"a\nb\",v={at} {at}\n")).collect();
        let all = Influx::Write {
            db: "d".into(),
            rp: "r".into(),
            consistency: String::new(),
            precision: String::new(),
            lines: compress(lines.as_bytes()),
            points,
        };

        let mut stored = BTreeSet::new();
        let mut requests = 0;
        let mut parts = Parts::new(&all, 1);
        while let Some(part) = parts.current() {
            let Influx::Write { lines, points, .. } = part else { panic!("no write: {part:?}") };
            let mut text = String::new();
            GzDecoder::new(&lines[..]).read_to_string(&mut text).expect("gzip");

            let numbers: BTreeSet<u64> = text
                .lines()
                .filter_map(|line| line.strip_prefix("b\",v=")?.split(' ').next()?.parse().ok())
                .collect();
            assert_eq!(numbers.len() as u64, *points);

            requests += 1;
            let outcome = if numbers.is_disjoint(bad) {
                stored.extend(numbers);
                Ok(())
            } else {
                let url = String::new();
                let reason = "no".to_owned();
                let kind = influx::RefusalKind::BadBody;
                Err(Error::Refused { url, status: 400, reason, kind, dropped: None, retry_after: None })
            };
            parts.settle(named, &outcome);
        }

        (stored, requests, parts.outcome())
    }

    #[test]
    fn only_the_offending_points_are_lost() {
        for bad in [vec![], vec![0], vec![999], vec![500, 501], vec![3, 141, 592, 653, 589, 793, 238, 462]] {
            let bad = BTreeSet::from_iter(bad);
            let (stored, requests, outcome) = write(1000, &bad);
            assert_eq!(stored, (0..1000).filter(|number| !bad.contains(number)).collect());
            assert!(requests <= 2 * SPLITS_MAX + 1, "{requests} requests for {bad:?}");
            let refused = outcome.map_or_else(|refused| refused.points, |()| 0);
            assert_eq!(refused, bad.len() as u64);
        }

        let (_, _, outcome) = write(3, &BTreeSet::from([1]));
        let why = outcome.expect_err("one is refused").why;
        assert!(why.ends_with("it rejects the point m s=\"a\nb\",v=1 1"), "{why}");
    }

    #[test]
    fn requests_are_bounded() {
        let (stored, requests, outcome) = write(1000, &(0..1000).collect());
        assert_eq!((stored.len(), requests), (0, 2 * SPLITS_MAX + 1));
        assert_eq!(outcome.expect_err("all are refused").points, 1000);
    }
}
