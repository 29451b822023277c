//! One alert, from when it fires on either server until it is resolved on both. Durations count from the comparison's start.

use jiff::Timestamp;
use model::Level;
use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    Old,
    New,
}

/// A firing alert on one server.
#[derive(Clone, Debug)]
pub struct Observation {
    pub level: Level,
    pub time: Timestamp,
    /// Only the new server reports this, and for an imported alert only after its task has received a point for it.
    pub task: Option<String>,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Allowance {
    pub tolerance: Duration,
    /// Until then, the task lacks history, and differences do not count.
    pub warm_at: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Same,
    /// It has not differed for long enough, or the new server has only imported it.
    Undecided,
    OnlyOn(Side),
    /// The highest levels differ, or the current ones.
    Level,
    /// The same levels, at different times.
    Timing,
}

#[derive(Clone, Debug)]
pub struct Episode {
    pub allowance: Allowance,
    /// The time of the first event that was seen.
    pub time: Timestamp,
    pub task: Option<String>,
    /// On the old server and on the new one, like `current`.
    pub highest: [Level; 2],
    current: [Level; 2],
    differs_since: Option<Duration>,
    /// The longest time for which the levels have differed after the warm-up.
    pub lag: Duration,
    has_differed_when_warm: bool,
    is_warm: bool,
}

impl Episode {
    pub fn new(allowance: Allowance, time: Timestamp) -> Episode {
        Episode {
            allowance,
            time,
            task: None,
            highest: Default::default(),
            current: Default::default(),
            differs_since: None,
            lag: Duration::ZERO,
            has_differed_when_warm: false,
            is_warm: false,
        }
    }

    pub fn observe(&mut self, now: Duration, sides: [Option<&Observation>; 2]) {
        self.current = sides.map(|side| side.map_or(Level::Ok, |observation| observation.level));
        self.highest = [0, 1].map(|side| self.highest[side].max(self.current[side]));
        self.task = sides[1].and_then(|observation| observation.task.clone()).or(self.task.take());
        self.is_warm = now >= self.allowance.warm_at;

        if self.current[0] == self.current[1] {
            self.differs_since = None;
        } else if self.is_warm {
            self.has_differed_when_warm = true;
            self.lag = self.lag.max(now - *self.differs_since.get_or_insert(now));
        }
    }

    /// Restarts the lag measurement after a failed reading, because the levels may have agreed in between.
    pub fn interrupt(&mut self) {
        self.differs_since = None;
    }

    pub fn is_resolved(&self) -> bool {
        self.current == [Level::Ok; 2]
    }

    /// The server on which it was never seen, if there is one.
    pub fn missing_on(&self) -> Option<Side> {
        [Side::Old, Side::New]
            .into_iter()
            .zip(self.highest)
            .find(|(_, level)| *level == Level::Ok)
            .map(|(side, _)| side)
    }

    /// Notes that a server has raised and resolved it between two readings.
    pub fn assume_on_both(&mut self) {
        self.highest = [self.highest[0].max(self.highest[1]); 2];
    }

    pub fn outcome(&self) -> Outcome {
        let is_tolerated = self.lag <= self.allowance.tolerance;
        let [old, new] = self.current;
        if let Some(side) = self.missing_on() {
            let is_decided = !is_tolerated || (self.is_resolved() && self.has_differed_when_warm);
            let other = if side == Side::Old { Side::New } else { Side::Old };
            return if is_decided { Outcome::OnlyOn(other) } else { Outcome::Undecided };
        }

        if !is_tolerated {
            let differ_now = old != new && old.min(new) != Level::Ok;
            return if differ_now || self.highest[0] != self.highest[1] {
                Outcome::Level
            } else {
                Outcome::Timing
            };
        }

        // Until its task is warm, an imported alert only keeps its level.
        let is_evaluated = (self.task.is_some() && self.is_warm) || self.is_resolved();
        if old == new && is_evaluated { Outcome::Same } else { Outcome::Undecided }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is a reading, ten seconds after the last: the old level and the new one. `i` is an imported CRITICAL.
    fn outcome(readings: &str, warm_at: u64) -> Outcome {
        let allowance =
            Allowance { tolerance: Duration::from_secs(15), warm_at: Duration::from_secs(warm_at) };
        let mut episode = Episode::new(allowance, Timestamp::UNIX_EPOCH);
        for (at, reading) in (0..).zip(readings.split(' ')) {
            let observation = |letter| {
                let level = match letter {
                    b'-' => return None,
                    b'W' => Level::Warning,
                    _ => Level::Critical,
                };

                Some(Observation {
                    level,
                    time: Timestamp::UNIX_EPOCH,
                    task: (letter != b'i').then(|| "t".to_owned()),
                })
            };
            let [old, new] = [0, 1].map(|side| observation(reading.as_bytes()[side]));
            episode.observe(Duration::from_secs(at * 10), [old.as_ref(), new.as_ref()]);
        }
        episode.outcome()
    }

    #[test]
    fn outcomes() {
        for (readings, warm_at, expected) in [
            ("CC", 0, Outcome::Same),
            ("C- C- CC -C --", 0, Outcome::Same),
            ("C- C-", 0, Outcome::Undecided),
            ("C- C- C-", 0, Outcome::OnlyOn(Side::Old)),
            ("-C --", 0, Outcome::OnlyOn(Side::New)),
            ("C- C- C- CC", 0, Outcome::Timing),
            ("CC C- C- C-", 0, Outcome::Timing),
            ("CW CW CW", 0, Outcome::Level),
            ("CC CW CW CW", 0, Outcome::Level),
            ("C- C- C- C- CC", 30, Outcome::Same),
            ("C- C- --", 30, Outcome::Undecided),
            ("C- C- C- C- C- C-", 30, Outcome::OnlyOn(Side::Old)),
            ("CC CC", 30, Outcome::Undecided),
            ("Ci Ci Ci", 0, Outcome::Undecided),
            ("Ci Ci --", 0, Outcome::Same),
        ] {
            assert_eq!(outcome(readings, warm_at), expected, "{readings}");
        }
    }
}
