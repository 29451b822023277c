//! A write of points that InfluxDB may refuse. When it refuses a write as a whole, the write is halved until the points
//! at fault are alone, so that all others are stored.

use crate::clusters::Named;
use flate2::Compression;
use flate2::read::{GzDecoder, GzEncoder};
use influx::Error;
use line::scan::LineScan;
use pipeline::node::Influx;
use pipeline::nodes::influxdb_out::Refused;
use std::borrow::Cow;
use std::collections::VecDeque;
use std::io::Read;

/// Limits how often a write is halved, and with it the requests: to twice as many and one. It is enough to find eight
/// points among a thousand.
const HALVINGS_MAX: usize = 64;

/// Characters of a refused point that the error shows.
const POINT_CHARS_MAX: usize = 200;

pub struct Parts<'w> {
    waiting: VecDeque<Cow<'w, Influx>>,
    halvings_left: usize,
    refused: u64,
    /// The reason for the first point that was refused.
    why: Option<String>,
}

impl<'w> Parts<'w> {
    /// `what` was merged from `writes` writes, each of which may be halved as often as it could alone.
    pub fn new(what: &'w Influx, writes: usize) -> Parts<'w> {
        let halvings_left = writes * HALVINGS_MAX + writes.saturating_sub(1);
        Parts { waiting: VecDeque::from([Cow::Borrowed(what)]), halvings_left, refused: 0, why: None }
    }

    /// The part that is to be written next.
    pub fn current(&self) -> Option<&Influx> {
        self.waiting.front().map(|part| &**part)
    }

    /// Takes the answer to this part.
    pub fn settle(&mut self, named: &Named, outcome: &Result<(), Error>) {
        let Some(part) = self.waiting.pop_front() else { return };
        let mut point = None;
        if outcome.as_ref().is_err_and(Error::is_about_whole_write) {
            match halves(&part) {
                Halves::Two(halves) if self.halvings_left > 0 => {
                    self.halvings_left -= 1;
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
    pub fn outcome(self) -> Result<(), Refused> {
        match self.why {
            Some(why) => Err(Refused { points: self.refused, why }),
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
    // What cannot be read to its end was compressed by somebody else. It is left as it is.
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

    /// Writes numbered points to an InfluxDB that refuses every body with one of `bad`. Returns the points that it
    /// stores, the number of requests, and the outcome.
    fn write(points: u64, bad: &BTreeSet<u64>) -> (BTreeSet<u64>, usize, Result<(), Refused>) {
        let settings = Settings { urls: vec!["http://127.0.0.1:1".to_owned()], ..Settings::default() };
        let mut clusters = Clusters::new("c".to_owned());
        clusters.add("c".to_owned(), Cluster::new(settings).expect("settings"), None);
        let named = clusters.get("c").expect("it is there");
        // A text may go over several lines.
        let lines: String = (0..points).map(|at| format!("m s=\"a\nb\",v={at} {at}\n")).collect();
        let all = Influx::Write {
            db: "d".into(),
            rp: "r".into(),
            consistency: String::new(),
            precision: String::new(),
            lines: compress(lines.as_bytes()),
            points,
        };
        let (mut stored, mut requests) = (BTreeSet::new(), 0);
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
                let (url, reason) = (String::new(), "no".to_owned());
                Err(Error::Refused { url, status: 400, reason, dropped: None, retry_after: None })
            };
            parts.settle(named, &outcome);
        }
        (stored, requests, parts.outcome())
    }

    #[test]
    fn only_the_points_at_fault_are_lost() {
        for bad in [vec![], vec![0], vec![999], vec![500, 501], vec![3, 141, 592, 653, 589, 793, 238, 462]] {
            let bad = BTreeSet::from_iter(bad);
            let (stored, requests, outcome) = write(1000, &bad);
            assert_eq!(stored, (0..1000).filter(|number| !bad.contains(number)).collect());
            assert!(requests <= 2 * HALVINGS_MAX + 1, "{requests} requests for {bad:?}");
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
        assert_eq!((stored.len(), requests), (0, 2 * HALVINGS_MAX + 1));
        assert_eq!(outcome.expect_err("all are refused").points, 1000);
    }
}
