//! Stale markers, with which Prometheus and the OpenTelemetry Collector say that a series may have ended.

use crate::{Error, Lines, Series};
use model::ended;
use std::collections::{BTreeMap, BTreeSet};

/// What a request says about series that may have ended.
#[derive(Debug, Default)]
pub struct Staleness {
    /// The times of samples of `up` that are 0. A stale marker with such a time only means that a scrape has failed.
    pub failed_scrapes: BTreeSet<i64>,
    /// The [markers](model::ended) that would confirm the stale markers, as line protocol, by their time.
    pub confirmations: BTreeMap<i64, Vec<u8>>,
}

impl Staleness {
    /// Writes the suspicion that a series has ended, and keeps its confirmation for later.
    pub(crate) fn note_marker(
        &mut self,
        series: &mut Series<'_>,
        time: i64,
        lines: &mut Lines<'_>,
    ) -> Result<(), Error> {
        lines.marker(series, ended::SUSPECTED, time)?;

        let mut keep = |line: &[u8]| self.confirmations.entry(time).or_default().extend(line);
        let mut confirmation = Lines::new(usize::MAX, &mut keep);
        confirmation.marker(series, ended::CONFIRMED, time)?;
        confirmation.finish();
        Ok(())
    }

    pub(crate) fn note_sample(&mut self, metric: &str, is_zero: bool, time: i64) {
        if is_zero && metric == "up" {
            self.failed_scrapes.insert(time);
        }
    }
}
