//! The times at which a task runs.

use model::units::SECOND;
use pipeline::nodes::query::schedule::{Schedule, Timing};

const MONTHS_OF_YEAR: i64 = 12;

/// Units of constant length, in nanoseconds.
const UNITS: [(&str, i64); 9] = [
    ("w", 7 * 86_400 * SECOND),
    ("d", 86_400 * SECOND),
    ("h", 3600 * SECOND),
    ("m", 60 * SECOND),
    ("s", SECOND),
    ("ms", 1_000_000),
    ("us", 1000),
    ("µs", 1000),
    ("ns", 1),
];

/// Months and nanoseconds of a duration such as `1h30m`.
pub(crate) fn duration(text: &str) -> Result<(i64, i64), String> {
    let mut months = 0_i64;
    let mut nanos = 0_i64;
    let mut rest = text;
    while !rest.is_empty() {
        let digits = rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len());
        let count: i64 = rest[..digits].parse().map_err(|_| format!("invalid duration {text}"))?;
        let unit = &rest[digits..];
        let unit = &unit[..unit.find(|c: char| c.is_ascii_digit()).unwrap_or(unit.len())];
        let add = |to: i64, unit: i64| count.checked_mul(unit).and_then(|more| to.checked_add(more));

        let sum = match (unit, UNITS.iter().find(|(name, _)| *name == unit)) {
            ("mo", _) => add(months, 1).map(|months| (months, nanos)),
            ("y", _) => add(months, MONTHS_OF_YEAR).map(|months| (months, nanos)),
            ("", _) => return Err(format!("duration is missing a unit: {text}")),
            (_, Some((_, unit))) => add(nanos, *unit).map(|nanos| (months, nanos)),
            (_, None) => return Err(format!("unknown unit {unit:?} in duration {text}")),
        };
        (months, nanos) = sum.ok_or_else(|| format!("the duration {text} is too long"))?;
        rest = &rest[digits + unit.len()..];
    }
    Ok((months, nanos))
}

/// The schedule that one of the two options stands for; the other is empty. Times are in UTC.
pub fn schedule(every: &str, cron: &str) -> Result<Schedule, String> {
    if let Some(every) = cron.trim().strip_prefix("@every ") {
        return schedule(every.trim(), "");
    }

    let timing = match every {
        "" => Timing { cron: cron.to_owned(), ..Timing::default() },
        _ => match duration(every)? {
            // The months that begin a part of the year.
            (months @ 1.., 0) if MONTHS_OF_YEAR % months == 0 => {
                let firsts = (1..=MONTHS_OF_YEAR).step_by(usize::try_from(months).unwrap_or(1));
                let firsts: Vec<String> = firsts.map(|month| month.to_string()).collect();
                Timing { cron: format!("0 0 1 {} *", firsts.join(",")), ..Timing::default() }
            }
            (0, nanos) if nanos < SECOND => return Err("every option must be at least 1 second".to_owned()),
            (0, nanos) if nanos % SECOND == 0 => Timing { every: nanos, align: true, ..Timing::default() },
            (0, _) => return Err("every option must be expressible as whole seconds".to_owned()),
            _ => {
                return Err(
                    "months must divide the year, and stand alone: 1mo, 2mo, 3mo, 4mo, 6mo or 1y".to_owned()
                );
            }
        },
    };
    timing.schedule().map_err(|why| format!("cron invalid: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use jiff::Timestamp;
    use jiff::tz::TimeZone;

    #[test]
    fn runs_are_at_round_times() {
        let at = |text: &str| text.parse::<Timestamp>().expect("a time").as_nanosecond() as i64;
        for (every, cron, after, next) in [
            ("1h30m", "", "2026-12-24T18:10:00Z", "2026-12-24T19:30:00Z"),
            ("1w", "", "2026-12-24T18:10:00Z", "2026-12-28T00:00:00Z"),
            ("1mo", "", "2026-12-24T18:10:00Z", "2027-01-01T00:00:00Z"),
            ("3mo", "", "2026-02-24T18:10:00Z", "2026-04-01T00:00:00Z"),
            ("1y", "", "2026-02-24T18:10:00Z", "2027-01-01T00:00:00Z"),
            ("", "0 3 * * *", "2026-12-24T18:10:00Z", "2026-12-25T03:00:00Z"),
            ("", "@every 10s", "2026-12-24T18:10:05Z", "2026-12-24T18:10:10Z"),
            ("", "@hourly", "2026-12-24T18:10:05Z", "2026-12-24T19:00:00Z"),
        ] {
            let schedule = schedule(every, cron).unwrap_or_else(|why| panic!("{every}{cron}: {why}"));
            assert_eq!(schedule.after(at(after), &TimeZone::UTC), at(next), "{every}{cron} after {after}");
        }
    }

    #[test]
    fn durations() {
        assert_eq!(duration("1y2mo1w1d1h1m1s1ms1us1µs1ns"), Ok((14, 694_861_001_002_001)));
        for wrong in ["h", "1", "1x", "99999999999999999999h", "9999999999w"] {
            assert!(duration(wrong).is_err(), "{wrong}");
        }
        for wrong in ["5mo", "1mo1d", "2y"] {
            assert!(schedule(wrong, "").is_err(), "{wrong}");
        }
    }
}
