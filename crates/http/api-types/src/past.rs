//! A time in the past, as people type it.

use jiff::{Span, Timestamp, ZonedDateTime, civil};

/// Reads a time with an offset, a date and time or the latest such time of day in the zone of `now`, or how long ago.
pub fn past_time(text: &str, now: &ZonedDateTime) -> Result<Timestamp, String> {
    let text = text.trim();
    let ago = || now.checked_sub(text.parse::<Span>().ok()?.abs()).ok();
    let local = || text.parse::<civil::DateTime>().ok()?.to_zoned_datetime(now.time_zone().clone()).ok();
    let time_of_day = || {
        let time = civil::Time::strptime("%H:%M", text).or_else(|_| civil::Time::strptime("%H:%M:%S", text));
        let today = now.with().time(time.ok()?).build().ok()?;
        if today <= *now { Some(today) } else { today.yesterday().ok() }
    };
    let relative = || ago().or_else(local).or_else(time_of_day).map(|time| time.timestamp());
    let time = text.parse().ok().or_else(relative);
    time.ok_or_else(|| format!("{text:?} is not a time such as 03:12, 8h or 2026-12-24T18:00:00Z"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_in_the_zone_of_the_user() {
        let now: ZonedDateTime = "2026-12-24T09:00:00+01:00[+01:00]".parse().expect("a time");
        for (text, expected) in [
            ("03:12", "2026-12-24T02:12:00Z"),
            ("3:12", "2026-12-24T02:12:00Z"),
            ("23:30", "2026-12-23T22:30:00Z"),
            ("8h", "2026-12-24T00:00:00Z"),
            ("90m ago", "2026-12-24T06:30:00Z"),
            ("2026-12-23 18:00", "2026-12-23T17:00:00Z"),
            ("2026-12-23T18:00:00Z", "2026-12-23T18:00:00Z"),
        ] {
            assert_eq!(past_time(text, &now).map(|time| time.to_string()).as_deref(), Ok(expected), "{text}");
        }

        for text in ["", "last night", "25:00", "312"] {
            assert!(past_time(text, &now).is_err(), "{text}");
        }
    }
}
