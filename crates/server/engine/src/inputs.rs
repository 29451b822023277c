//! Counters of the points that arrive in other ways than as line protocol over HTTP.

use limits::LogThrottle;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

/// The counters of one input.
#[derive(Default)]
pub struct Counts {
    pub points: AtomicU64,
    /// Datagrams dropped because the queue or the memory budget was full.
    pub overflowed: AtomicU64,
    /// Datagrams and lines that cannot be read.
    pub unreadable: AtomicU64,
    /// Samples whose value is infinite.
    infinite: AtomicU64,
    /// Datagrams that could not be written.
    pub unwritten: AtomicU64,
    /// Scrape responses dropped for lack of memory.
    without_memory: AtomicU64,
    warnings: Mutex<LogThrottle>,
}

impl Counts {
    /// Returns true when the next warning may be logged.
    pub fn may_warn(&self) -> bool {
        self.warnings.lock().due(Instant::now()).is_some()
    }

    /// Numbers of lost datagrams and points, by reason. `dropped` is the number of datagrams that the kernel has dropped.
    pub fn lost(&self, dropped: u64) -> [(&'static str, u64); 6] {
        [
            ("buffer of the system full", dropped),
            ("udp-buffer full", self.overflowed.load(Relaxed)),
            ("unreadable", self.unreadable.load(Relaxed)),
            ("not written", self.unwritten.load(Relaxed)),
            ("no memory", self.without_memory.load(Relaxed)),
            ("infinite", self.infinite.load(Relaxed)),
        ]
    }

    pub fn view(&self, kind: &'static str, protocol: &'static str, address: &str, dropped: u64) -> InputView {
        let points = self.points.load(Relaxed);
        let lost = self.lost(dropped);
        InputView { kind, protocol, address: address.to_owned(), points, lost }
    }
}

/// An input as the API shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InputView {
    pub kind: &'static str,
    /// `udp`, `tcp` or `http`.
    pub protocol: &'static str,
    /// Empty for a route of the API.
    pub address: String,
    pub points: u64,
    /// Lost datagrams, lines, values or responses, by reason.
    pub lost: [(&'static str, u64); 6],
}

/// The counters of API routes and scrapers, by format.
#[derive(Default)]
pub struct Inputs(Mutex<BTreeMap<&'static str, Arc<Counts>>>);

impl Inputs {
    pub fn views(&self) -> Vec<InputView> {
        self.0.lock().iter().map(|(kind, counts)| counts.view(kind, "http", "", 0)).collect()
    }

    /// Counts a write to the API in a format other than line protocol.
    pub fn count(&self, kind: &'static str, points: u64, unreadable: u64) {
        let counts = self.counts(kind);
        counts.points.fetch_add(points, Relaxed);
        counts.unreadable.fetch_add(unreadable, Relaxed);
    }

    /// Counts rejected values of an API write, and logs a throttled example.
    pub fn lose(&self, kind: &'static str, values: u64, why: &str) {
        let counts = self.counts(kind);
        counts.unreadable.fetch_add(values, Relaxed);
        if !why.is_empty() && counts.may_warn() {
            tracing::warn!(input = kind, "rejected: {why}");
        }
    }

    pub fn count_infinite(&self, kind: &'static str, values: u64) {
        self.counts(kind).infinite.fetch_add(values, Relaxed);
    }

    /// Counts a response that could not be read for lack of memory.
    pub fn count_without_memory(&self, kind: &'static str) {
        self.counts(kind).without_memory.fetch_add(1, Relaxed);
    }

    fn counts(&self, kind: &'static str) -> Arc<Counts> {
        self.0.lock().entry(kind).or_default().clone()
    }
}
