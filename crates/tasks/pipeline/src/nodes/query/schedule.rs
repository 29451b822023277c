//! The times at which a query runs.

use crate::cadence::Cadence;
use crate::dimensions::go_truncate;
use chrono::{DateTime, Datelike, NaiveDateTime, Timelike};
use croner::Cron;
use croner::parser::{CronParser, Seconds, Year};
use jiff::Timestamp;
use jiff::civil;
use jiff::tz::TimeZone;
use model::Time;

/// The most runs that one tick catches up on. Earlier ones are skipped.
const CATCH_UP_MAX: usize = 1_000;

/// A run that is less than this many nanoseconds overdue is on time. A shard's clock ticks only about ten times a second,
/// so several runs of a fast schedule fall due together.
const GRACE: i64 = 500_000_000;

/// The properties that `query` and `queryFlux` have in common.
#[derive(Clone, Debug, Default)]
pub struct Timing {
    pub every: i64,
    pub align: bool,
    pub cron: String,
    /// Each run asks for the data of so many nanoseconds ago.
    pub offset: i64,
    /// Runs that were missed are made up for.
    pub catch_up: bool,
}

pub enum Schedule {
    Every { every: i64, align: bool },
    Cron(Box<Cron>),
}

/// The runs that are due.
#[derive(Debug, Default, PartialEq)]
pub struct DueRuns {
    pub runs: Vec<Time>,
    /// Number of runs that will not be made.
    pub missed: u64,
    /// Time of the first run that is not due. `Time::MAX` if there is none.
    pub next: Time,
}

impl Timing {
    /// Checks the schedule, if there is one. A task needs one only to start.
    pub fn validate(&self) -> Result<(), String> {
        if self.every == 0 && self.cron.is_empty() { Ok(()) } else { self.schedule().map(drop) }
    }

    /// The interval of a cron expression is estimated from two consecutive runs.
    pub fn cadence(&self) -> Cadence {
        let interval = self.schedule().map_or(0, |schedule| {
            let first = schedule.after(0, &TimeZone::UTC);
            schedule.after(first, &TimeZone::UTC).saturating_sub(first)
        });
        Cadence::default().every(interval).shifted(self.offset.saturating_neg())
    }

    pub fn schedule(&self) -> Result<Schedule, String> {
        match (self.every, self.cron.as_str()) {
            (0, "") => Err("must define one of 'every' or 'cron'".into()),
            (every, "") if every < 0 => Err("'every' duration must be non-negative".into()),
            (every, "") => Ok(Schedule::Every { every, align: self.align }),
            (0, cron) => Schedule::cron(cron),
            _ => Err("must not set both 'every' and 'cron' properties".into()),
        }
    }
}

impl Schedule {
    fn cron(text: &str) -> Result<Schedule, String> {
        let parser = CronParser::builder().seconds(Seconds::Optional).year(Year::Optional).build();
        let cron = parser.parse(text);
        cron.map(|cron| Schedule::Cron(Box::new(cron)))
            .map_err(|error| format!("invalid cron expression {text:?}: {error}"))
    }

    /// The first run after a time. `Time::MAX` if there is none.
    pub fn after(&self, time: Time, zone: &TimeZone) -> Time {
        match self {
            Schedule::Every { every, align } => {
                let next = time.saturating_add(*every);
                if *align { go_truncate(next, *every) } else { next }
            }
            Schedule::Cron(cron) => next_of(cron, time, zone).unwrap_or(Time::MAX),
        }
    }

    /// The number of runs that can fall due together without any of them being missed.
    pub fn runs_per_tick(&self) -> usize {
        match self {
            Schedule::Every { every, .. } => ((GRACE / every) as usize).clamp(1, CATCH_UP_MAX),
            Schedule::Cron(_) => 1,
        }
    }

    /// The runs from `next` up to `now`: all of them with `catch_up`, otherwise the last [`Self::runs_per_tick`].
    pub fn due(&self, mut next: Time, now: Time, zone: &TimeZone, catch_up: bool) -> DueRuns {
        let mut due = DueRuns::default();
        let kept = if catch_up { CATCH_UP_MAX } else { self.runs_per_tick() };
        if let Schedule::Every { every, .. } = self {
            let runs = now.saturating_sub(next) / every + 1;
            due.missed = (runs as u64).saturating_sub(kept as u64);
            next = next.saturating_add((due.missed as i64).saturating_mul(*every));
        }

        while next <= now {
            due.runs.push(next);
            next = self.after(next, zone);
        }

        let surplus = due.runs.len().saturating_sub(kept);
        due.runs.drain(..surplus);
        DueRuns { missed: due.missed + surplus as u64, next, ..due }
    }
}

/// The next time at which the local time matches the expression.
fn next_of(cron: &Cron, time: Time, zone: &TimeZone) -> Option<Time> {
    let mut shown = zone.to_datetime(Timestamp::from_nanosecond(time.into()).ok()?);
    loop {
        let next = cron.find_next_occurrence(&to_chrono(shown)?, false).ok()?;
        shown = to_jiff(next)?;
        let next = Time::try_from(zone.to_timestamp(shown).ok()?.as_nanosecond()).ok()?;
        // When a clock is put back, it shows an hour twice. The runs of that hour have been made.
        if next > time {
            return Some(next);
        }
    }
}

fn to_chrono(time: civil::DateTime) -> Option<NaiveDateTime> {
    let seconds = time.to_zoned_datetime(TimeZone::UTC).ok()?.timestamp().as_second();
    Some(DateTime::from_timestamp(seconds, 0)?.naive_utc())
}

fn to_jiff(time: NaiveDateTime) -> Option<civil::DateTime> {
    let year = time.year();
    let month = time.month();
    let day = time.day();
    let hour = time.hour();
    let minute = time.minute();
    let second = time.second();

    civil::DateTime::new(
        year.try_into().ok()?,
        month.try_into().ok()?,
        day.try_into().ok()?,
        hour.try_into().ok()?,
        minute.try_into().ok()?,
        second.try_into().ok()?,
        0,
    )
    .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> Time {
        text.parse::<Timestamp>().expect("a time").as_nanosecond() as Time
    }

    fn schedule(every: i64, align: bool, cron: &str) -> Schedule {
        let timing = Timing { every, align, cron: cron.into(), ..Timing::default() };
        timing.schedule().unwrap_or_else(|why| panic!("{why}"))
    }

    #[test]
    fn cron_follows_local_time() {
        let berlin = TimeZone::get("Europe/Berlin").expect("it is built in");
        for (cron, after, next) in [
            ("0 9 * * MON-FRI", "2026-12-24T08:00:00Z", "2026-12-25T08:00:00Z"),
            ("30 0 9 * * *", "2026-07-01T00:00:00Z", "2026-07-01T07:00:30Z"),
            ("0 0 0 1 1 * 2030", "2026-07-01T00:00:00Z", "2029-12-31T23:00:00Z"),
            ("*/5 * * * *", "2026-07-01T00:05:00Z", "2026-07-01T00:10:00Z"),
            // The clock goes from 2 to 3, and half past two does not come.
            ("30 2 * * *", "2026-03-29T00:00:00Z", "2026-03-29T01:30:00Z"),
            // The clock goes from 3 back to 2, and half past two comes twice.
            ("30 2 * * *", "2026-10-25T00:30:00Z", "2026-10-26T01:30:00Z"),
        ] {
            assert_eq!(schedule(0, false, cron).after(at(after), &berlin), at(next), "{cron} after {after}");
        }
    }

    #[test]
    fn missed_runs_are_counted_or_made_up_for() {
        const S: i64 = 1_000_000_000;

        let every = schedule(10 * S, true, "");
        let due = |next, now, catch_up| every.due(next * S, now * S, &TimeZone::UTC, catch_up);
        assert_eq!(due(20, 20, false), DueRuns { runs: vec![20 * S], missed: 0, next: 30 * S });
        assert_eq!(due(20, 55, false), DueRuns { runs: vec![50 * S], missed: 3, next: 60 * S });
        assert_eq!(
            due(20, 55, true),
            DueRuns { runs: vec![20 * S, 30 * S, 40 * S, 50 * S], missed: 0, next: 60 * S }
        );

        let late = due(0, 1_000_000_000, true);
        assert_eq!((late.runs.len(), late.missed, late.next), (CATCH_UP_MAX, 99_999_001, 1_000_000_010 * S));

        let minutes = schedule(0, false, "* * * * *");
        let minute = 60_000_000_000;
        let due = minutes.due(minute, 3 * minute + 1, &TimeZone::UTC, false);
        assert_eq!(due, DueRuns { runs: vec![3 * minute], missed: 2, next: 4 * minute });
    }

    #[test]
    fn runs_between_two_ticks_are_all_made() {
        const MS: i64 = 1_000_000;
        let due = |now| schedule(50 * MS, true, "").due(50 * MS, now * MS, &TimeZone::UTC, false);
        assert_eq!(due(160), DueRuns { runs: vec![50 * MS, 100 * MS, 150 * MS], missed: 0, next: 200 * MS });
        let after_downtime = due(5_000);
        assert_eq!((after_downtime.runs.len(), after_downtime.missed), (10, 90));
    }

    #[test]
    fn a_schedule_is_one_of_two_kinds() {
        let refused = |every, cron: &str| {
            let timing = Timing { every, cron: cron.into(), ..Timing::default() };
            timing.schedule().err().unwrap_or_default()
        };
        assert_eq!(refused(0, ""), "must define one of 'every' or 'cron'");
        assert_eq!(refused(1, "* * * * *"), "must not set both 'every' and 'cron' properties");
        assert_eq!(refused(-1, ""), "'every' duration must be non-negative");

        for impossible in ["61 * * * *", "every day", "* * * *", ""] {
            assert!(!refused(0, impossible).is_empty(), "{impossible}");
        }

        // The 30th of February: it parses, and never comes.
        assert_eq!(schedule(0, false, "0 0 30 2 *").after(0, &TimeZone::UTC), Time::MAX);
    }
}
