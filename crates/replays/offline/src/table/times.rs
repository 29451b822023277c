//! Reads the times of a table in their common spellings.

use super::Defaults;
use super::layout::{Row, Table};
use jiff::civil::DateTime;
use jiff::tz::{Offset, TimeZone};
use model::Time;
use regex::Regex;
use std::sync::LazyLock;

/// Names of the time column in lower case, the most certain first.
const TIME_COLUMNS: [&str; 7] = ["time", "_time", "timestamp", "@timestamp", "datetime", "date time", "date"];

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

/// A weekday, the three parts of a date, a time of day and an offset. Only the date is required.
static SPELLING: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"(?xi-u)^
        (?:(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,?\x20+)?
        (?<first>\d{1,4}|[a-z]{3,9})(?<separator>[-/.\x20])\x20?(?<second>\d{1,2}|[a-z]{3,9})[-/.,\x20]\x20?(?<third>\d{1,4})
        (?:(?:T|,?\x20+)(?<hour>\d{1,2}):(?<minute>\d\d)(?::(?<seconds>\d\d)(?:[.,](?<fraction>\d{1,9}))?)?
            \x20*(?<half>[ap]m)?
            \x20*(?<utc>Z|UTC|GMT)?(?:(?<sign>[-+])(?<hours>\d\d):?(?<minutes>\d\d)?(?:\x20[a-z]{3,5})?)?
        )?$";
    Regex::new(pattern).expect("the pattern is valid")
});

/// The index of the time column. Its name may have a remark, as in `Time (UTC)`.
pub(super) fn time_column(header: &[impl AsRef<str>]) -> Option<usize> {
    let names = || header.iter().map(AsRef::as_ref);
    let is = |name: &str, known: &str| {
        name.split(" (").next().is_some_and(|name| name.eq_ignore_ascii_case(known))
    };
    let exact = names().position(|name| name == "time");
    exact.or_else(|| TIME_COLUMNS.iter().find_map(|known| names().position(|name| is(name, known))))
}

pub(super) struct Times<'d> {
    defaults: &'d Defaults<'d>,
    zone: TimeZone,
    column: usize,
    /// The column of the date, if the time column has only the time of day.
    date_column: Option<usize>,
    /// `None` if no date such as 13/01/2026 reveals the order.
    is_day_first: Option<bool>,
}

impl<'d> Times<'d> {
    pub fn of(table: &Table, defaults: &'d Defaults<'d>) -> Result<Times<'d>, String> {
        let column = time_column(&table.header).ok_or("the table has no time column")?;
        let is_time_of_day = |(_, cell): (u64, &str)| cell.find(':').is_some_and(|colon| colon <= 2);
        let date_column = table.header.iter().position(|name| name.eq_ignore_ascii_case("date"));
        let needs_date = table.cells(column).next().is_some_and(is_time_of_day);
        let date_column = if needs_date { date_column } else { None };

        let is_day_first = table.cells(date_column.unwrap_or(column)).find_map(|(_, cell)| {
            let mut numbers = cell.split(['/', '-', ' ']).map(|part| part.parse::<u16>().ok());
            match (numbers.next()??, numbers.next()??) {
                (13..=31, _) => Some(true),
                (..=12, 13..) => Some(false),
                _ => None,
            }
        });

        let is_utc = table.header[column].to_ascii_lowercase().ends_with("(utc)");
        let zone = if is_utc { TimeZone::UTC } else { defaults.zone.clone() };
        Ok(Times { defaults, zone, column, date_column, is_day_first })
    }

    pub fn uses(&self, column: usize) -> bool {
        column == self.column || Some(column) == self.date_column
    }

    pub fn of_row(&self, row: &Row) -> Result<Time, String> {
        let cell = &row.cells[self.column];
        let text =
            self.date_column.map_or_else(|| cell.to_owned(), |date| format!("{} {cell}", &row.cells[date]));
        if text.is_empty() {
            return Err("it has no time".to_owned());
        }
        if let Some(time) = self.since_epoch(&text) {
            return Ok(time);
        }

        self.defaults.clock.time(&text).or_else(|why| {
            match SPELLING.captures(&text.replace(['\u{a0}', '\u{202f}'], " ")) {
                Some(parts) => self.of_date(&text, &parts),
                None if text.parse::<i64>().is_ok() => Err(why),
                None => {
                    Err(format!("{text:?} is not a time: write 2026-12-24 18:00:00, or 30s after the start"))
                }
            }
        })
    }

    /// Without a precision, the number of digits reveals the unit of any time from 2001 to 2262.
    fn since_epoch(&self, text: &str) -> Option<Time> {
        let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
        let unit = match (self.defaults.precision, whole.len()) {
            (Some(precision), _) => precision.nanos(),
            (None, 10) => 1_000_000_000,
            (None, 13) => 1_000_000,
            (None, 16) => 1_000,
            (None, _) => return None,
        };
        let part = i64::try_from(i128::from(nanos(fraction)?) * i128::from(unit) / 1_000_000_000).ok()?;
        whole.parse::<i64>().ok()?.checked_mul(unit)?.checked_add(part)
    }

    fn of_date(&self, text: &str, parts: &regex::Captures<'_>) -> Result<Time, String> {
        let part = |name: &str| parts.name(name).map_or("", |found| found.as_str());
        let first = part("first");
        let second = part("second");
        let third = part("third");
        let is_name = |part: &str| part.starts_with(char::is_alphabetic);
        let day_first = [third, second, first];
        let month_first = [third, first, second];

        let date = match self.is_day_first {
            _ if is_name(first) => month_first,
            _ if first.len() == 4 => [first, second, third],
            _ if is_name(second) || part("separator") == "." || first.parse() == second.parse::<u8>() => {
                day_first
            }
            Some(true) => day_first,
            Some(false) => month_first,
            None => {
                return Err(format!(
                    "{text:?} is ambiguous, because either the day or the month may come first: write dates as 2026-12-24"
                ));
            }
        };
        self.instant(date, &part).ok_or_else(|| format!("{text:?} is not a valid date and time"))
    }

    fn instant<'p>(&self, [year, month, day]: [&str; 3], part: &impl Fn(&str) -> &'p str) -> Option<Time> {
        let number = |name: &str| if part(name).is_empty() { Some(0) } else { part(name).parse::<i8>().ok() };
        let year = year.parse::<i16>().ok()? + if year.len() <= 2 { 2000 } else { 0 };
        let by_name = || MONTHS.iter().position(|name| name.starts_with(&month.to_ascii_lowercase()));
        let month = month.parse().ok().or_else(|| Some(by_name()? as i8 + 1))?;

        let hour = match (part("half").to_ascii_lowercase().as_str(), number("hour")?) {
            ("am", 12) => 0,
            ("pm", hour @ ..12) => hour + 12,
            (_, hour) => hour,
        };

        let minute = number("minute")?;
        let second = number("seconds")?;
        let nanos = nanos(part("fraction"))?;
        let civil = DateTime::new(year, month, day.parse().ok()?, hour, minute, second, nanos).ok()?;

        let zone = match (part("utc"), part("sign")) {
            ("", "") => self.zone.clone(),
            (_, sign) => {
                let seconds = i32::from(number("hours")?) * 3600 + i32::from(number("minutes")?) * 60;
                TimeZone::fixed(Offset::from_seconds(if sign == "-" { -seconds } else { seconds }).ok()?)
            }
        };
        zone.to_timestamp(civil).ok()?.as_nanosecond().try_into().ok()
    }
}

/// The digits after a decimal point, in billionths.
fn nanos(fraction: &str) -> Option<i32> {
    fraction.bytes().all(|byte| byte.is_ascii_digit()).then(|| format!("{fraction:0<9.9}").parse().ok())?
}
