//! Plays line protocol in large chunks, as fast as the pipeline accepts it.

use crate::series::Router;
use crate::stream::{SERIES_MAX, play, stamp};
use crate::{Error, Player, World};
use line::{Builder, Limits, Parser, Precision, SeriesIndex};
use memchr::{memchr, memchr_iter, memrchr};
use model::Time;
use pipeline::Task;
use std::sync::Arc;

/// Limits the error message, since a file in another format has an error in every line.
const MESSAGE_BYTES_MAX: usize = 500;

/// Reads the lines of one database and retention policy.
///
/// The points of a piece enter the shard together. A piece is only divided where a timer of the task is due, so that the
/// timer sees the points before it and no others.
pub struct LinePlayer {
    router: Router,
    index: SeriesIndex,
    builder: Builder,
    parser: Parser,
    precision: Precision,
    now: Time,
    together_max: i64,
    points: u64,
    /// Line breaks so far.
    lines: u64,
    /// Number of the last line that was refused or had no end yet.
    odd_line: u64,
}

impl LinePlayer {
    /// `now` is the time of lines without one. Points enter the shard together if they are less than `together_max`
    /// nanoseconds apart, which matters to scripts that ask for the time of day.
    pub fn new(
        task: Arc<Task>,
        (db, rp): (&str, &str),
        precision: Precision,
        now: Time,
        together_max: i64,
    ) -> LinePlayer {
        let mut router = Router::new(task);
        router.enter(db, rp);
        let limits = Limits { message_bytes_max: MESSAGE_BYTES_MAX, ..Limits::default() };
        LinePlayer {
            router,
            index: SeriesIndex::default(),
            builder: Builder::new(),
            parser: Parser::new(precision, now, limits),
            precision,
            now,
            together_max,
            points: 0,
            lines: 0,
            odd_line: 0,
        }
    }

    /// Points so far, including those that the task does not read.
    pub fn points(&self) -> u64 {
        self.points
    }

    /// Plays a piece, which should end with a line.
    pub fn feed<W: World>(&mut self, mut text: &[u8], player: &mut Player<W>) -> Result<(), Error> {
        while !text.is_empty() {
            let mut len = text.len();
            let first_line = &text[..line_end(text)];
            if line::scan::is_blank_or_comment(first_line) {
                // It has no time to move the clock to.
                len = first_line.len();
            } else if player.due() < Time::MAX || self.together_max < i64::MAX {
                let first = self.time(first_line);
                player.move_clock(first)?;
                len = self.lines_before(text, player.due().min(first.saturating_add(self.together_max)));
            }

            self.play(&text[..len], player)?;
            text = &text[len..];
        }
        Ok(())
    }

    /// Plays the last line, if it had no end yet.
    pub fn finish<W: World>(&mut self, player: &mut Player<W>) -> Result<(), Error> {
        let read = self.parser.finish(&mut self.index, &mut self.router, &mut self.builder);
        read.map_err(|error| Error::Line { number: self.odd_line, why: error.to_string() })?;
        self.play_parsed(player)
    }

    fn play<W: World>(&mut self, text: &[u8], player: &mut Player<W>) -> Result<(), Error> {
        if self.parser.is_between_lines() {
            // The parser numbers the points of a write, and a large input could overflow that number.
            self.parser.restart(self.precision, self.now);
        }

        self.parser.feed(text, &mut self.index, &mut self.router, &mut self.builder);
        if self.parser.is_refused() || !self.parser.is_between_lines() {
            self.odd_line = self.lines + first_odd_line(text, self.precision, player.task());
        }

        self.lines += memchr_iter(b'\n', text).count() as u64;
        if self.parser.is_refused() {
            // The builder has the points before the line that cannot be read.
            self.play_parsed(player)?;
            return self.finish(player);
        }

        if self.router.is_full() {
            return Err(Error::TooLarge(SERIES_MAX));
        }
        self.play_parsed(player)
    }

    fn play_parsed<W: World>(&mut self, player: &mut Player<W>) -> Result<(), Error> {
        self.points += self.builder.counts_by_plan().map(|(_, points)| points).sum::<u64>();
        play(&mut self.builder, &mut self.router, player)
    }

    fn time(&self, line: &[u8]) -> Time {
        stamp(line).map_or(self.now, |stamp| stamp.saturating_mul(self.precision.nanos()))
    }

    /// Length of the lines with a time before `until`, and of the first line in any case. The lines are expected in the
    /// order of their times.
    fn lines_before(&self, text: &[u8], until: Time) -> usize {
        let mut low = line_end(text);
        let mut high = text.len();
        if high > low && self.time(&text[memrchr(b'\n', &text[..high - 1]).map_or(0, |at| at + 1)..]) < until
        {
            return high;
        }

        // All lines before `low` are early enough, and the one that begins at `high` is not.
        while low < high {
            let middle = low + (high - low) / 2;
            let start = memrchr(b'\n', &text[low..middle]).map_or(low, |at| low + at + 1);
            let end = start + line_end(&text[start..]);
            if self.time(&text[start..end]) < until {
                low = end;
            } else {
                high = start;
            }
        }
        low
    }
}

/// Number of the first line that is refused or has no end. It may have line breaks in a string.
fn first_odd_line(text: &[u8], precision: Precision, task: &Arc<Task>) -> u64 {
    let mut router = Router::new(task.clone());
    let mut index = SeriesIndex::default();
    let mut parser = Parser::new(precision, 0, Limits::default());
    let mut builder = Builder::new();
    let mut odd = 1;
    for (number, line) in (1..).zip(text.split_inclusive(|&byte| byte == b'\n')) {
        if parser.is_between_lines() {
            odd = number;
        }
        parser.feed(line, &mut index, &mut router, &mut builder);
        if parser.is_refused() {
            break;
        }
    }
    odd
}

fn line_end(text: &[u8]) -> usize {
    memchr(b'\n', text).map_or(text.len(), |at| at + 1)
}
