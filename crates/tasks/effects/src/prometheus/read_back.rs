//! Checks that queries see what was written. Behind one address that balances over replicas, each has only some of the
//! recorded samples, and alerts that read them would flap or never fire.

use model::{TagSet, Time};
use pipeline::rule_state::evaluation::Fault;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::Instant;

/// The least time between two samples that are checked.
const SPACING: Duration = Duration::from_secs(5);

/// VictoriaMetrics shows a sample only after 30 seconds.
const DELAY: Duration = Duration::from_secs(35);

/// Checks stop when no recorded series is read any more, and their verdict must not outlast them.
const VERDICT_AGE_MAX: Duration = Duration::from_mins(10);

const QUEUE_MAX: usize = 16;

/// A store that loses its data causes one run of misses, which is shorter than this.
const LONG_RUN: u32 = 12;

/// This many runs of misses among the last 32 checks show that queries reach different replicas.
const RUNS_MIN: u32 = 3;

#[derive(Default)]
pub(super) struct ReadBack {
    queue: VecDeque<(Instant, TagSet, Time)>,
    offered_at: Option<Instant>,
    checked_at: Option<Instant>,
    /// One bit for each of the last checks, with the latest as the lowest. It is set if the sample was missing.
    misses: u32,
}

impl ReadBack {
    /// Returns true at most once in a while. The caller may then [`Self::add`] a sample.
    pub fn wants_sample(&mut self) -> bool {
        let is_due = self.offered_at.is_none_or(|at| at.elapsed() >= SPACING) && self.queue.len() < QUEUE_MAX;
        if is_due {
            self.offered_at = Some(Instant::now());
        }
        is_due
    }

    pub fn add(&mut self, series: TagSet, time: Time) {
        self.queue.push_back((Instant::now(), series, time));
    }

    /// A sample that queries must see by now.
    pub fn take_due(&mut self) -> Option<(TagSet, Time)> {
        let (_, series, time) = self.queue.pop_front_if(|(at, ..)| at.elapsed() >= DELAY)?;
        Some((series, time))
    }

    pub fn note(&mut self, was_found: bool) {
        self.checked_at = Some(Instant::now());
        self.misses = self.misses << 1 | u32::from(!was_found);
    }

    pub fn verdict(&self) -> Result<(), Fault> {
        let runs = (self.misses & !(self.misses >> 1)).count_ones();
        let is_faulty = runs >= RUNS_MIN || self.misses.trailing_ones() >= LONG_RUN;
        if !is_faulty || self.checked_at.is_none_or(|at| at.elapsed() > VERDICT_AGE_MAX) {
            return Ok(());
        }
        Err(Fault::of_store(
            "queries do not see all recorded samples: if url or remote-write-url balances over replicas, list each replica instead",
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_balancer_and_another_store_differ_from_a_wipe() {
        for (checks, is_faulty) in [
            ("....xxxxxxx....", false),
            ("..xxx......xx..", false),
            (".x.xx..x", true),
            ("xxxxxxxxxxxx", true),
            (".x.x.x...............................", false),
        ] {
            let mut read_back = ReadBack::default();
            checks.chars().for_each(|check| read_back.note(check == '.'));
            assert_eq!(read_back.verdict().is_err(), is_faulty, "{checks}");
        }
    }
}
