//! Parses one write: bytes in, points out.

use crate::builder::Builder;
use crate::error::{BadLines, Error, Limits, Reason};
use crate::fast::{self, Clock};
use crate::fields::{self, LineField};
use crate::index::SeriesIndex;
use crate::key;
use crate::precision::Precision;
use crate::scan::{BYTE_ORDER_MARK, LineScan, is_plain_key, trim};
use crate::slot::{LANE_NONE, Router, Slot};
use crate::stamp::Stamps;
use crate::strict;
use model::Time;

/// An ordinal has 32 bits.
const POINTS_MAX: u64 = u32::MAX as u64;

/// Bytes of an unfinished line that are kept allocated from write to write.
const CARRY_KEPT_MAX: usize = 64 << 10;

/// Longest line whatever the [`Limits`] are, because the strings of a column must stay below 4 GiB.
const LINE_BYTES_MAX: usize = 1 << 30;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// Valid points, including those that no task wants.
    pub points: u64,
    pub bytes: u64,
    /// Bytes that are not UTF-8 were replaced by U+FFFD. In a series key this is noticed only while the series is new.
    pub has_invalid_utf8: bool,
}

/// Reads the body of a write, chunk by chunk.
///
/// One bad line makes the whole write fail, unless [`Parser::keep_valid_lines`] was called. The lines after it are still
/// checked, because the error lists all bad lines. [`Parser::restart`] makes a parser ready for another write.
#[derive(Debug)]
pub struct Parser {
    clock: Clock,
    limits: Limits,
    /// The beginning of a line that has not ended yet.
    carry: Vec<u8>,
    /// State of the search for the end of `carry`.
    scan: LineScan,
    lines: u64,
    summary: Summary,
    bad: BadLines,
    keeps_valid_lines: bool,
    /// An error that ends the reading.
    fatal: Option<Error>,
}

impl Parser {
    /// A parser for one write. `now` is the time of lines without a timestamp; it is cut to whole
    /// units of `precision`.
    pub fn new(precision: Precision, now: Time, limits: Limits) -> Parser {
        let now = precision.truncate(now);
        Parser {
            clock: Clock { precision, now, has_used_now: false, stamps: Stamps::default() },
            limits: Limits { line_bytes_max: limits.line_bytes_max.min(LINE_BYTES_MAX), ..limits },
            carry: Vec::new(),
            scan: LineScan::default(),
            lines: 0,
            summary: Summary::default(),
            bad: BadLines::default(),
            keeps_valid_lines: false,
            fatal: None,
        }
    }

    /// Lets the valid lines of this write count even if others are bad. The result is then [`Error::Partial`].
    pub fn keep_valid_lines(&mut self) {
        self.keeps_valid_lines = true;
    }

    pub fn restart(&mut self, precision: Precision, now: Time) {
        let mut carry = std::mem::take(&mut self.carry);
        carry.clear();
        carry.shrink_to(CARRY_KEPT_MAX);
        *self = Parser { carry, ..Parser::new(precision, now, self.limits) };
    }

    /// True if the write will be refused. Reading on would only lengthen the message.
    pub fn is_refused(&self) -> bool {
        self.fatal.is_some() || self.ordinal().is_none()
    }

    /// True if every line so far has had a timestamp.
    pub fn has_all_timestamps(&self) -> bool {
        !self.clock.has_used_now
    }

    /// True unless the last chunk ended within a line.
    pub fn is_between_lines(&self) -> bool {
        self.carry.is_empty()
    }

    /// Reads a chunk, which may begin and end anywhere in a line. [`Self::finish`] returns the errors.
    pub fn feed<R: Router>(
        &mut self,
        chunk: &[u8],
        index: &mut SeriesIndex,
        router: &mut R,
        builder: &mut Builder,
    ) {
        self.summary.bytes += chunk.len() as u64;
        builder.expect(chunk.len());
        index.begin_chunk();

        let mut cx = Context { index, router, builder };
        let Some(mut rest) = self.complete_carry(chunk, &mut cx) else {
            return;
        };

        while !rest.is_empty() && self.fatal.is_none() {
            if let Some(len) = self.fast(rest, &mut cx).or_else(|| self.read_new_series(rest, &mut cx)) {
                rest = &rest[len..];
                continue;
            }

            let blank = rest.iter().take_while(|&&byte| byte == b'\n').count();
            if blank > 0 {
                self.lines += blank as u64;
                rest = &rest[blank..];
                continue;
            }

            let mut scan = LineScan::default();
            match scan.end(rest) {
                Some(end) => {
                    self.strict(&rest[..end], &mut cx);
                    rest = &rest[end + 1..];
                }
                None => {
                    self.scan = scan;
                    self.carry.extend_from_slice(rest);
                    return self.check_length(self.carry.len(), self.lines + 1);
                }
            }
        }
    }

    /// Reads the last line and returns the result of the write. Clears the builder on any error but
    /// [`Error::Partial`].
    pub fn finish<R: Router>(
        &mut self,
        index: &mut SeriesIndex,
        router: &mut R,
        builder: &mut Builder,
    ) -> Result<Summary, Error> {
        let mut cx = Context { index, router, builder };
        let mut carry = std::mem::take(&mut self.carry);
        if !carry.is_empty() && self.fatal.is_none() {
            carry.push(b'\n');
            let read = self.fast(&carry, &mut cx);
            carry.pop();
            if read.is_none() {
                self.strict(&carry, &mut cx);
            }
        }

        carry.clear();
        self.carry = carry;
        let error = match self.fatal.take() {
            Some(error) => error,
            None if self.bad.is_empty() => return Ok(self.summary),
            None if self.keeps_valid_lines && self.summary.points > 0 => {
                return Err(std::mem::take(&mut self.bad).into_partial());
            }
            None => std::mem::take(&mut self.bad).into_error(),
        };

        builder.clear();
        Err(error)
    }

    /// Completes the line in `carry` from `chunk` and reads it. Returns the rest of the chunk, or
    /// `None` if the line has not ended or reading must stop.
    fn complete_carry<'a, R: Router>(
        &mut self,
        chunk: &'a [u8],
        cx: &mut Context<'_, R>,
    ) -> Option<&'a [u8]> {
        if self.carry.is_empty() || self.fatal.is_some() {
            return self.fatal.is_none().then_some(chunk);
        }

        let mut rest = chunk;
        while !rest.is_empty() {
            let len = memchr::memchr(b'\n', rest).map_or(rest.len(), |at| at + 1);
            self.carry.extend_from_slice(&rest[..len]);
            rest = &rest[len..];
            if let Some(end) = self.scan.end(&self.carry) {
                // Bytes are added up to the next newline, so `carry` ends with the one that was found.
                let carry = std::mem::take(&mut self.carry);
                if self.fast(&carry, cx).is_none() {
                    self.strict(&carry[..end], cx);
                }
                self.carry = carry;
                self.carry.clear();
                return self.fatal.is_none().then_some(rest);
            }

            self.check_length(self.carry.len(), self.lines + 1);
            if self.fatal.is_some() {
                return None;
            }
        }
        None
    }

    #[inline]
    fn fast<R: Router>(&mut self, line: &[u8], cx: &mut Context<'_, R>) -> Option<usize> {
        let known = cx.index.find_line(line)?;
        self.fast_known(line, known, cx)
    }

    /// Reads a line with the fast reader. `known` is its entry and the length of its key.
    #[inline]
    fn fast_known<R: Router>(
        &mut self,
        line: &[u8],
        known: (u32, usize),
        cx: &mut Context<'_, R>,
    ) -> Option<usize> {
        let ordinal = self.ordinal();
        let Context { index, router, builder } = cx;
        let len = fast::read(line, known, ordinal, &mut self.clock, index, &**router, builder)?;
        self.lines += 1;
        self.count_point();
        self.check_length(len - 1, self.lines);
        Some(len)
    }

    /// Reads a plain line of a new series. The line is checked first, so that the router is asked
    /// only about series that have a valid line.
    fn read_new_series<R: Router>(&mut self, rest: &[u8], cx: &mut Context<'_, R>) -> Option<usize> {
        self.ordinal()?;
        // Comments, indented lines and byte order marks are left to the strict reader.
        if matches!(rest.first()?, b'#' | b' ' | b'\t' | b'\n' | 0) || rest.starts_with(BYTE_ORDER_MARK) {
            return None;
        }

        let key_end = key::end(rest)?;
        if !is_plain_key(&rest[..key_end]) || cx.index.lookup(&rest[..key_end]).is_some() {
            return None;
        }

        let len = fast::check(rest, key_end, &mut self.clock)?;
        let line = &rest[..len - 1];
        let key = key::parse(line).ok()?;
        let id = cx.add_series(line, &key);
        self.check_encoding(line);
        self.fast_known(rest, (id, key_end), cx)
    }

    /// The number of the next point. `None` if a bad line has made the write fail.
    #[inline]
    fn ordinal(&self) -> Option<u32> {
        (self.bad.is_empty() || self.keeps_valid_lines).then_some(self.summary.points as u32)
    }

    #[inline]
    fn count_point(&mut self) {
        self.summary.points += 1;
        if self.summary.points >= POINTS_MAX {
            self.fatal = Some(Error::TooManyPoints { max: POINTS_MAX - 1 });
        }
    }

    #[inline]
    fn check_length(&mut self, len: usize, line: u64) {
        if len > self.limits.line_bytes_max && self.fatal.is_none() {
            self.fatal = Some(Error::LineTooLong { line, max: self.limits.line_bytes_max });
        }
    }

    fn check_encoding(&mut self, line: &[u8]) {
        self.summary.has_invalid_utf8 |= simdutf8::basic::from_utf8(line).is_err();
    }

    /// Reads one whole line, without its newline.
    fn strict<R: Router>(&mut self, block: &[u8], cx: &mut Context<'_, R>) {
        self.lines += 1;
        self.check_length(block.len(), self.lines);
        let line = trim(block);
        if self.fatal.is_some() || line.first().is_none_or(|&first| first == b'#') {
            return;
        }

        self.check_encoding(line);
        // A line can end with a newline only if a backslash precedes that newline.
        let line = line.strip_suffix(b"\n").unwrap_or(line);
        if let Err(reason) = self.strict_point(line, cx) {
            self.bad.push(self.lines, line, &reason, self.limits.message_bytes_max);
        }
    }

    fn strict_point<R: Router>(&mut self, line: &[u8], cx: &mut Context<'_, R>) -> Result<(), Reason> {
        let known = key::end(line).and_then(|end| Some((cx.index.lookup(&line[..end])?, end)));
        let new = match known {
            Some(_) => None,
            None => Some(key::parse(line)?),
        };
        let key_end = known.map_or_else(|| new.as_ref().map_or(0, |key| key.end), |(_, end)| end);

        let range = strict::fields(line, key_end)?;
        let time =
            strict::time(line, range.end, self.clock.precision)?.unwrap_or_else(|| self.clock.default_time());
        let fields = fields::split(&line[range])?;

        if let Some(ordinal) = self.ordinal() {
            let id = match (known, new) {
                (Some((id, _)), _) => id,
                (None, Some(key)) => cx.add_series(line, &key),
                (None, None) => return Err(Reason::MissingMeasurement),
            };
            cx.index.follow(id);
            cx.keep(cx.index.slot(id), time, ordinal, &fields);
        }

        self.count_point();
        Ok(())
    }
}

/// The arguments of [`Parser::feed`] that reading a line needs.
struct Context<'a, R> {
    index: &'a mut SeriesIndex,
    router: &'a mut R,
    builder: &'a mut Builder,
}

impl<R: Router> Context<'_, R> {
    fn add_series(&mut self, line: &[u8], key: &key::Key) -> u32 {
        if self.index.reset_if_full(key.end) {
            self.router.cleared();
        }
        let slot = self.router.resolve(&key.measurement(line), &key.tags(line));
        self.index.insert(&line[..key.end], slot)
    }

    fn keep(&mut self, slot: Slot, time: Time, ordinal: u32, fields: &[LineField<'_>]) {
        self.builder.count(slot.plan);
        if slot.lane == LANE_NONE {
            return;
        }

        let mut row = self.builder.row(&slot, &*self.router);
        for field in fields {
            row.add(field);
        }

        let full = row.end(time, slot.series, ordinal);
        self.builder.end_row(&slot, full, &*self.router);
    }
}
