//! `time.Parse`: reads a time by one of Go's reference-time layouts.

use std::ops::RangeInclusive;

use super::{MONTHS, Part, WEEKDAYS, part_at};
use crate::time::{Time, unix_seconds};

/// What a text says about a time. As in Go, the rest is taken from midnight on 1 January of the year 0, in UTC.
#[derive(Default)]
struct Fields<'t> {
    year: u32,
    month: Option<u32>,
    day: Option<u32>,
    year_day: Option<u32>,
    hour: u32,
    is_afternoon: Option<bool>,
    minute: u32,
    second: u32,
    nanos: u32,
    /// Seconds east of UTC.
    offset: i32,
    zone: Option<&'t str>,
}

pub(crate) fn parse(mut layout: &str, text: &str) -> Option<Time> {
    let mut input = Input(text);
    let mut fields = Fields::default();
    while let Some(first) = layout.chars().next() {
        if let Some((part, length)) = part_at(layout) {
            layout = &layout[length..];
            fields.read(part, &mut input)?;

            // Seconds may have a fraction although the layout has none.
            let is_second = matches!(part, Part::Second | Part::SecondZero);
            if is_second && !matches!(part_at(layout), Some((Part::Fraction(..), _))) {
                fields.nanos = input.fraction(1..=usize::MAX).unwrap_or(0);
            }
        } else if first == ' ' {
            layout = layout.trim_start_matches(' ');
            input.spaces()?;
        } else {
            layout = &layout[first.len_utf8()..];
            input.0 = input.0.strip_prefix(first)?;
        }
    }

    if input.0.is_empty() { fields.time() } else { None }
}

impl<'t> Fields<'t> {
    fn read(&mut self, part: Part, input: &mut Input<'t>) -> Option<()> {
        match part {
            Part::Year => self.year = input.number(4..=4, 9999)?,
            Part::YearShort => {
                let year = input.number(2..=2, 99)?;
                self.year = year + if year >= 69 { 1900 } else { 2000 };
            }
            Part::Month => self.month = Some(input.name(&MONTHS, usize::MAX)? + 1),
            Part::MonthShort => self.month = Some(input.name(&MONTHS, 3)? + 1),
            Part::MonthZero => self.month = Some(input.number(2..=2, 12)?),
            Part::MonthNumber => self.month = Some(input.number(1..=2, 12)?),

            // Go does not compare the weekday with the date.
            Part::Weekday => _ = input.name(&WEEKDAYS, usize::MAX)?,
            Part::WeekdayShort => _ = input.name(&WEEKDAYS, 3)?,
            Part::Day => self.day = Some(input.number(1..=2, 31)?),
            Part::DayZero => self.day = Some(input.number(2..=2, 31)?),
            Part::DaySpace => {
                input.skip(" ");
                self.day = Some(input.number(1..=2, 31)?);
            }
            Part::YearDayZero => self.year_day = Some(input.number(3..=3, 366)?),
            Part::YearDaySpace => {
                input.skip(" ");
                input.skip(" ");
                self.year_day = Some(input.number(1..=3, 366)?);
            }

            Part::Hour => self.hour = input.number(1..=2, 23)?,
            Part::Hour12 => self.hour = input.number(1..=2, 12)?,
            Part::Hour12Zero => self.hour = input.number(2..=2, 12)?,
            Part::Noon => self.is_afternoon = Some(input.either("AM", "PM")?),
            Part::NoonLower => self.is_afternoon = Some(input.either("am", "pm")?),
            Part::Minute => self.minute = input.number(1..=2, 59)?,
            Part::MinuteZero => self.minute = input.number(2..=2, 59)?,
            Part::Second => self.second = input.number(1..=2, 59)?,
            Part::SecondZero => self.second = input.number(2..=2, 59)?,
            Part::Fraction(_, digits, true) => self.nanos = input.fraction(digits..=digits)?,
            Part::Fraction(_, _, false) => self.nanos = input.fraction(1..=usize::MAX).unwrap_or(0),

            Part::Zone => self.zone = Some(input.zone()?),
            Part::Offset(layout) => self.offset = input.offset(layout)?,
        }
        Some(())
    }

    fn time(&self) -> Option<Time> {
        let hour = match self.is_afternoon {
            Some(true) if self.hour < 12 => self.hour + 12,
            Some(false) if self.hour == 12 => 0,
            _ => self.hour,
        };
        let (month, day) = match self.year_day {
            Some(year_day) => (1, year_day),
            None => (self.month.unwrap_or(1), self.day.unwrap_or(1)),
        };
        let wall_seconds = unix_seconds(self.year as i32, month, day, hour, self.minute, self.second);

        // A day that does not exist, such as 30 February, has overflowed into another month.
        let date = Time::from_unix(wall_seconds, 0).civil();
        let is_valid = date.year == i64::from(self.year)
            && self.month.is_none_or(|month| month == date.month)
            && self.day.is_none_or(|day| day == date.day);
        if !is_valid {
            return None;
        }

        // The name of a zone is kept, but only a numeric offset moves the time.
        let time = Time::from_unix(wall_seconds - i64::from(self.offset), self.nanos).at_offset(self.offset);
        Some(self.zone.filter(|name| *name != "UTC").map_or(time, |name| time.with_abbreviation(name)))
    }
}

/// The text that has not been read yet.
struct Input<'t>(&'t str);

impl<'t> Input<'t> {
    /// Returns whether the prefix was there.
    fn skip(&mut self, prefix: &str) -> bool {
        let Some(rest) = self.0.strip_prefix(prefix) else { return false };
        self.0 = rest;
        true
    }

    /// Returns false for the first word, and true for the second.
    fn either(&mut self, first: &str, second: &str) -> Option<bool> {
        if self.skip(first) { Some(false) } else { self.skip(second).then_some(true) }
    }

    /// Any number of spaces matches those of the layout, and so does the end of the text.
    fn spaces(&mut self) -> Option<()> {
        let has_spaces = self.0.is_empty() || self.0.starts_with(' ');
        self.0 = self.0.trim_start_matches(' ');
        has_spaces.then_some(())
    }

    /// Takes as many ASCII characters of a kind as `count` allows.
    fn take(&mut self, count: RangeInclusive<usize>, is_wanted: fn(&u8) -> bool) -> Option<&'t str> {
        let length = self.0.bytes().take(*count.end()).take_while(is_wanted).count();
        let (taken, rest) = self.0.split_at(length);
        self.0 = rest;
        count.contains(&length).then_some(taken)
    }

    fn number(&mut self, digits: RangeInclusive<usize>, max: u32) -> Option<u32> {
        self.take(digits, u8::is_ascii_digit)?.parse().ok().filter(|number| *number <= max)
    }

    /// The index of a name in any case, of which the text has the first `letters`.
    fn name(&mut self, names: &[&str], letters: usize) -> Option<u32> {
        for (index, name) in (0..).zip(names) {
            let name = &name[..name.len().min(letters)];
            if let Some((word, rest)) = self.0.split_at_checked(name.len())
                && word.eq_ignore_ascii_case(name)
            {
                self.0 = rest;
                return Some(index);
            }
        }
        None
    }

    /// The nanoseconds of a fraction such as `.25`. Without one, nothing is read.
    fn fraction(&mut self, digits: RangeInclusive<usize>) -> Option<u32> {
        let mut after = Input(self.0.strip_prefix(['.', ','])?);
        let digits = after.take(digits, u8::is_ascii_digit)?;
        *self = after;
        format!("{digits:0<9.9}").parse().ok()
    }

    /// An abbreviation such as `CEST`, or the `+03` of a zone that has none.
    fn zone(&mut self) -> Option<&'t str> {
        let start = self.0;
        if self.either("+", "-").is_some() {
            self.take(1..=4, u8::is_ascii_digit)?;
        } else {
            self.take(3..=5, u8::is_ascii_uppercase)?;
        }
        Some(&start[..start.len() - self.0.len()])
    }

    /// Seconds east of UTC, in a layout such as `Z07:00`.
    fn offset(&mut self, layout: &str) -> Option<i32> {
        if layout.starts_with('Z') && self.skip("Z") {
            return Some(0);
        }

        let is_west = self.either("+", "-")?;
        let mut seconds = self.number(2..=2, 24)? * 3600;
        for unit in [60, 1].into_iter().take(layout.matches("00").count()) {
            if layout.contains(':') && !self.skip(":") {
                return None;
            }
            seconds += self.number(2..=2, 60)? * unit;
        }
        Some(if is_west { -(seconds as i32) } else { seconds as i32 })
    }
}
