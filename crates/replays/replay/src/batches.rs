//! Plays batch recordings.

use crate::{Error, Player, World};
use model::{Column, Time};
use pipeline::nodes::query::response::{RecordedBatch, Series};
use recording::{BatchHead, QueryReader};

/// Maximum values in a batch, which is held in memory: about 500 MB.
const VALUES_MAX: usize = 30_000_000;

/// A query of the task with its next batch, whose times are those of the recording.
struct Query {
    reader: QueryReader,
    next: Option<RecordedBatch>,
}

impl Query {
    fn advance(&mut self) -> Result<Option<RecordedBatch>, Error> {
        let next = match self.reader.next_batch()? {
            Some(head) => Some(read(head, &mut self.reader)?),
            None => None,
        };
        Ok(std::mem::replace(&mut self.next, next))
    }
}

/// Plays a recording to its end: the batches of all queries in the order of their times.
pub fn play_batches<W: World>(readers: Vec<QueryReader>, player: &mut Player<W>) -> Result<(), Error> {
    let recorded = readers.len();
    let wanted = player.task().queries.len();
    if recorded != wanted {
        return Err(Error::Queries { recorded, wanted });
    }

    let mut queries: Vec<Query> = readers.into_iter().map(|reader| Query { reader, next: None }).collect();
    for query in &mut queries {
        query.advance()?;
    }

    // All queries are shifted by the same amount, so that joins still match.
    let first = queries.iter().filter_map(|query| query.next.as_ref()).map(first_time).min();
    let Some(first) = first else { return Ok(()) };
    player.shifted(first);
    player.end_queries()?;

    loop {
        let waiting = queries.iter().enumerate();
        let waiting = waiting.filter_map(|(at, query)| Some((query.next.as_ref()?.time, at)));
        let Some((_, at)) = waiting.min() else { return Ok(()) };
        if let Some(mut batch) = queries[at].advance()? {
            batch.time = player.shifted(batch.time);
            for time in batch.series.times.iter_mut() {
                *time = player.shifted(*time);
            }
            player.batch(at, &batch)?;
        }

        let done: f64 = queries.iter().map(|query| query.reader.progress()).sum();
        player.progress(done / wanted as f64);
    }
}

fn first_time(batch: &RecordedBatch) -> Time {
    batch.series.times.first().copied().unwrap_or(batch.time)
}

fn read(head: BatchHead, reader: &mut QueryReader) -> Result<RecordedBatch, Error> {
    let mut series = Series { name: head.name, tags: head.tags, ..Series::default() };
    let mut values = 0;
    while let Some(point) = reader.next_point()? {
        let row = series.times.len();
        series.times.push(point.time);
        for (name, value) in point.fields {
            let at = series.fields.binary_search_by(|(own, _)| own.cmp(&name)).unwrap_or_else(|at| {
                series.fields.insert(at, (name, Column::default()));
                at
            });
            let column = &mut series.fields[at].1;
            column.pad(row);
            column.push(value);
        }

        values += 1 + series.fields.len();
        if values > VALUES_MAX {
            return Err(Error::TooLarge(
                "the recording has a batch that would take too much memory: record again with a shorter period",
            ));
        }
    }

    let rows = series.times.len();
    for (_, column) in series.fields.iter_mut() {
        column.pad(rows);
    }

    let last = series.times.iter().max().copied();
    // A batch with neither a time nor points has no data, so its time does not matter.
    Ok(RecordedBatch { time: head.time.or(last).unwrap_or_default(), series })
}
