//! Named time intervals, such as office hours in a time zone.

use crate::Section;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use model::Time;
use std::ops::RangeInclusive;

const WEEKDAYS: [&str; 7] = ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];
const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];

/// `None` allows any value.
type Ranges = Option<Vec<RangeInclusive<i32>>>;

#[derive(Clone, Debug)]
pub(crate) struct Interval {
    /// Minutes of the day.
    times: Ranges,
    /// One that begins after its end, such as `friday:monday`, continues into the next week.
    weekdays: Ranges,
    /// Negative ones count from the end of the month.
    days: Ranges,
    months: Ranges,
    years: Ranges,
    zone: TimeZone,
}

impl Interval {
    pub fn read(section: &Section<'_>) -> Interval {
        let month = |text: &str| {
            index_of(&MONTHS, text)
                .map(|index| index + 1)
                .or(text.parse().ok().filter(|n| (1..=12).contains(n)))
        };

        let day =
            |text: &str| text.parse::<i32>().ok().filter(|day| (1..=31).contains(&day.saturating_abs()));
        let times = section.sections("times").into_iter().map(|times| minutes(&times));
        let zone = section.parsed("location", |name| match name {
            "Local" => {
                Err("members may have different local zones: name one, such as Europe/Berlin".to_owned())
            }
            name => {
                TimeZone::get(name).map_err(|_| format!("{name:?} is not a time zone such as Europe/Berlin"))
            }
        });

        Interval {
            times: section.value("times").map(|_| times.collect()),
            weekdays: section.list("weekdays", weekdays),
            days: section.list("days_of_month", |text| range(text, day, "1:5 or -3:-1")),
            months: section.list("months", |text| range(text, month, "may:august or 1:3")),
            years: section.list("years", |text| range(text, |year| year.parse().ok(), "2030:2032")),
            zone: zone.unwrap_or(TimeZone::UTC),
        }
    }

    pub fn contains(&self, time: Time) -> bool {
        let Ok(moment) = Timestamp::from_nanosecond(time.into()) else { return false };
        let local = self.zone.to_datetime(moment);
        let has = |ranges: &Ranges, value: i32| {
            ranges.as_ref().is_none_or(|ranges| ranges.iter().any(|range| range.contains(&value)))
        };
        let day = |day: &i32| if *day < 0 { i32::from(local.days_in_month()) + day + 1 } else { *day };
        let days = self
            .days
            .as_ref()
            .map(|days| days.iter().map(|range| day(range.start())..=day(range.end())).collect());

        has(&self.times, i32::from(local.hour()) * 60 + i32::from(local.minute()))
            && self.has_weekday(local.weekday().to_sunday_zero_offset().into())
            && has(&days, local.day().into())
            && has(&self.months, local.month().into())
            && has(&self.years, local.year().into())
    }

    fn has_weekday(&self, day: i32) -> bool {
        let has_day = |range: &RangeInclusive<i32>| {
            let days_from_start = |day: i32| (day - range.start()).rem_euclid(7);
            days_from_start(day) <= days_from_start(*range.end())
        };
        self.weekdays.as_ref().is_none_or(|ranges| ranges.iter().any(has_day))
    }

    pub fn continues_into_next_week(&self) -> bool {
        self.weekdays.iter().flatten().any(|range| range.start() > range.end())
    }
}

fn index_of(names: &[&str], text: &str) -> Option<i32> {
    names.iter().position(|name| text.eq_ignore_ascii_case(name)).map(|index| index as i32)
}

fn weekdays(text: &str) -> Result<RangeInclusive<i32>, String> {
    let (first, last) = text.split_once(':').unwrap_or((text, text));
    match [first, last].map(|name| index_of(&WEEKDAYS, name.trim())) {
        [Some(first), Some(last)] => Ok(first..=last),
        _ => Err(format!("{text:?} is not a weekday or a range such as monday:friday")),
    }
}

/// Parses `FIRST:LAST` or a single value.
fn range(
    text: &str,
    parse: impl Fn(&str) -> Option<i32>,
    example: &str,
) -> Result<RangeInclusive<i32>, String> {
    let (first, last) = text.split_once(':').unwrap_or((text, text));
    match (parse(first.trim()), parse(last.trim())) {
        (Some(first), Some(last))
            if (first <= last && (first >= 0 || last < 0)) || (first > 0 && last < 0) =>
        {
            Ok(first..=last)
        }
        _ => Err(format!("{text:?} is not a value or an ascending range such as {example}")),
    }
}

fn minutes(times: &Section<'_>) -> RangeInclusive<i32> {
    let [start, end] = ["start_time", "end_time"].map(|key| {
        let text = times.required(key);
        let (hours, minutes) = text.split_once(':')?;
        let hours = hours.parse::<u8>().ok()?;
        let minutes = minutes.parse::<u8>().ok().filter(|n| *n < 60)?;
        Some(i32::from(hours) * 60 + i32::from(minutes)).filter(|minute| *minute <= 24 * 60)
    });

    if start.is_none() || start >= end {
        times.report(
            &[],
            "start_time must precede end_time, both from 00:00 to 24:00; split a range at midnight",
        );
    }

    start.unwrap_or(0)..=end.unwrap_or(0) - 1
}
