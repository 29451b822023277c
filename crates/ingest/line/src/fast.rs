//! The fast reader: parses lines in the form that agents write, straight into columns.
//!
//! It accepts a line with a known key, fields without backslashes and with plain names, then a
//! newline or one space, digits and a newline. On anything else it undoes what it wrote and leaves
//! the line to the strict reader, which alone decides what is an error.

use crate::builder::{Builder, Row};
use crate::fields::plain_name_end;
use crate::index::SeriesIndex;
use crate::number;
use crate::number::Number;
use crate::precision::Precision;
use crate::slot::{LANE_NONE, Router};
use crate::stamp::Stamps;
use model::Time;

/// Reads the timestamps of one write.
#[derive(Debug)]
pub(crate) struct Clock {
    pub(crate) precision: Precision,
    /// The time of lines that have none.
    pub(crate) now: Time,
    pub(crate) has_used_now: bool,
    pub(crate) stamps: Stamps,
}

impl Clock {
    /// The time of a line that has no timestamp.
    #[inline]
    pub(crate) fn default_time(&mut self) -> Time {
        self.has_used_now = true;
        self.now
    }
}

/// Receives the values of a line.
trait Sink {
    /// Takes the name at `at` and returns the position of its value.
    fn name(&mut self, bytes: &[u8], at: usize) -> Option<usize>;
    fn number(&mut self, number: Number) -> Option<()>;
    fn text(&mut self, text: &str) -> Option<()>;
    fn truth(&mut self, truth: bool) -> Option<()>;
}

impl Sink for Row<'_> {
    #[inline]
    fn name(&mut self, bytes: &[u8], at: usize) -> Option<usize> {
        Row::name(self, bytes, at)
    }

    #[inline]
    fn number(&mut self, number: Number) -> Option<()> {
        Row::number(self, number)
    }

    #[inline]
    fn text(&mut self, text: &str) -> Option<()> {
        Row::text(self, text)
    }

    #[inline]
    fn truth(&mut self, truth: bool) -> Option<()> {
        Row::truth(self, truth)
    }
}

/// Drops the values of a line that is only checked.
struct NullSink;

impl Sink for NullSink {
    #[inline]
    fn name(&mut self, bytes: &[u8], at: usize) -> Option<usize> {
        plain_name_end(bytes, at).map(|equals| equals + 1)
    }

    #[inline]
    fn number(&mut self, _: Number) -> Option<()> {
        Some(())
    }

    #[inline]
    fn text(&mut self, _: &str) -> Option<()> {
        Some(())
    }

    #[inline]
    fn truth(&mut self, _: bool) -> Option<()> {
        Some(())
    }
}

/// Reads the first line of `line`, whose index entry and key length are known. Returns the length with the
/// newline, or `None` to leave the line to the strict reader. The point is kept only if it has an `ordinal`.
#[inline]
pub(crate) fn read<R: Router>(
    line: &[u8],
    (id, key_len): (u32, usize),
    ordinal: Option<u32>,
    clock: &mut Clock,
    index: &mut SeriesIndex,
    router: &R,
    builder: &mut Builder,
) -> Option<usize> {
    let slot = index.slot(id);
    let start = key_len + 1;
    let end = match ordinal {
        Some(ordinal) if slot.lane != LANE_NONE => {
            let mut row = builder.row(&slot, router);
            let Some((time, end)) = rest(line, start, clock, &mut row) else {
                row.undo();
                return None;
            };
            let full = row.end(time, slot.series, ordinal);
            builder.end_row(&slot, full, router);
            end
        }
        _ => rest(line, start, clock, &mut NullSink)?.1,
    };

    if ordinal.is_some() {
        builder.count(slot.plan);
    }

    index.follow(id);
    Some(end)
}

/// Checks a line whose key is not in the index. Returns the length with the newline if [`read`]
/// would accept the line.
pub(crate) fn check(line: &[u8], key_end: usize, clock: &mut Clock) -> Option<usize> {
    rest(line, key_end + 1, clock, &mut NullSink).map(|(_, len)| len)
}

/// Reads the fields and the timestamp.
#[inline(always)]
fn rest<S: Sink>(line: &[u8], start: usize, clock: &mut Clock, sink: &mut S) -> Option<(Time, usize)> {
    let end = fields(line, start, sink)?;
    match line[end] {
        b'\n' => Some((clock.default_time(), end + 1)),
        _ => clock.stamps.read(line, end + 1, clock.precision),
    }
}

/// Reads the fields and returns the position of the space or newline after them.
#[inline(always)]
fn fields<S: Sink>(line: &[u8], start: usize, sink: &mut S) -> Option<usize> {
    let mut at = start;
    loop {
        at = sink.name(line, at)?;
        at = match *line.get(at)? {
            b'0'..=b'9' | b'-' | b'.' => {
                let (value, end) = number::read(line, at)?;
                sink.number(value)?;
                end
            }
            b'"' => {
                let (value, end) = text(line, at + 1)?;
                sink.text(value)?;
                end
            }
            _ => {
                let (value, end) = truth(line, at)?;
                sink.truth(value)?;
                end
            }
        };

        match *line.get(at)? {
            b',' => at += 1,
            b' ' | b'\n' => return Some(at),
            _ => return None,
        }
    }
}

/// Reads a string up to its closing quote and returns the position after that.
#[inline]
fn text(line: &[u8], start: usize) -> Option<(&str, usize)> {
    let end = start + memchr::memchr2(b'"', b'\\', &line[start..])?;
    if line[end] != b'"' {
        return None;
    }
    let text = std::str::from_utf8(&line[start..end]).ok()?;
    Some((text, end + 1))
}

fn truth(line: &[u8], start: usize) -> Option<(bool, usize)> {
    let window = &line[start..line.len().min(start + 6)];
    let len = window.iter().position(|byte| matches!(byte, b',' | b' ' | b'\n'))?;
    Some((crate::strict::truth(&window[..len])?, start + len))
}
