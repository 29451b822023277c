//! Plays stream recordings.

use crate::series::{Indexes, Router};
use crate::{Error, Player, World};
use line::{Builder, Limits, Parser, Precision};
use model::Time;
use recording::StreamReader;

/// Points between two reports of the progress.
const PROGRESS_EVERY: u64 = 1000;

/// Points within this many nanoseconds enter the shard together. It bounds how late timers fire.
const TOGETHER: Time = 10_000_000;

/// Bytes of line protocol after which the points enter the shard in any case: agents must not be flooded.
const TOGETHER_BYTES_MAX: usize = 64 << 10;

pub(crate) const SERIES_MAX: &str =
    "the data has so many series that a replay would take too much memory: leave measurements out";

/// Plays a recording to its end.
pub fn play_stream<W: World>(mut reader: StreamReader, player: &mut Player<W>) -> Result<(), Error> {
    let mut router = Router::new(player.task().clone());
    let mut indexes = Indexes::default();
    let mut builder = Builder::new();
    let mut parser = Parser::new(Precision::Nano, 0, Limits::default());
    let mut points: u64 = 0;

    // The time of the first point that is buffered in `builder`, and the bytes of all.
    let mut first = Time::MIN;
    let mut waiting = 0;
    while let Some(point) = reader.next_point()? {
        let time = player.shifted(stamp(point.line).unwrap_or(0));
        let point_bytes = point.line.len();
        if time.saturating_sub(first) > TOGETHER || waiting >= TOGETHER_BYTES_MAX {
            play(&mut builder, &mut router, player)?;
            first = time;
            waiting = 0;
        }

        let index = indexes.of(point.database, point.retention_policy);
        router.enter(point.database, point.retention_policy);
        parser.restart(Precision::Nano, 0);
        parser.feed(point.line, index, &mut router, &mut builder);

        let read = parser.finish(index, &mut router, &mut builder);
        read.map_err(|error| Error::Point(error.to_string()))?;
        if router.is_full() {
            return Err(Error::TooLarge(SERIES_MAX));
        }

        waiting += point_bytes;
        points += 1;
        if points.is_multiple_of(PROGRESS_EVERY) {
            player.progress(reader.progress());
        }
    }

    play(&mut builder, &mut router, player)
}

/// Plays the points that are buffered in `builder`.
pub(crate) fn play<W: World>(
    builder: &mut Builder,
    router: &mut Router,
    player: &mut Player<W>,
) -> Result<(), Error> {
    for (_, mut runs) in builder.take() {
        let newest = runs.iter_mut().filter_map(|run| player.shift_all(&mut run.times)).max();
        if let Some(newest) = newest {
            player.points(newest, router.take_new(), runs)?;
        }
    }
    Ok(())
}

/// The number at the end of a line, if the line has a time.
pub(crate) fn stamp(line: &[u8]) -> Option<i64> {
    std::str::from_utf8(line.rsplit(|&byte| byte == b' ').next()?).ok()?.trim_end().parse().ok()
}
