//! Functions of several points: those of a batch, or those of equal time on a stream. On a stream
//! the result is due when a point with another time arrives.

use super::fold::Acc;
use super::function::{Function, Method};
use super::output::{Place, PointBuilder, nowhere};
use super::points::{InputKind, Points, UnusablePoints};
use super::reduction::Reduction;
use crate::buffer::{Buffer, Projection};
use crate::edge::{Batch, Message, Run};
use crate::node::{Cx, Node};
use crate::state::States;
use model::{Column, Kind, Name, Origin, Rows, SeriesTable, TagSet, Time};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub struct Aggregate {
    pub function: Function,
    /// The parts of a point that must be buffered.
    pub wanted: Projection,
    /// The field of the result.
    pub as_: Name,
    /// Results have the time of the selected point, not that of the batch.
    pub point_times: bool,
}

/// State of a group. On a stream it holds the points of one time, for batches only a name.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct AggregateState {
    /// The time of the points, and the measurement of the first. For batches, the name is that of the group's
    /// first batch, which all results take.
    at: Option<(Time, Name)>,
    /// Kind of the field in the first usable point.
    latch: Option<Kind>,
    /// The numbers of a [`Method::Fold`], which needs no points.
    acc: Option<Acc>,
    /// The points, for all other functions.
    buffer: Buffer,
}

struct Out {
    points: PointBuilder,
    batches: Vec<Batch>,
    unused: UnusablePoints,
}

/// The points of one result.
struct Source<'a> {
    rows: &'a Rows,
    points: &'a Points<'a>,
    series: &'a SeriesTable,
}

impl Node for Aggregate {
    type State = AggregateState;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<AggregateState>, inputs: &mut [Message]) -> Message {
        let input_kind =
            if matches!(inputs[0], Message::Batches(_)) { InputKind::Batch } else { InputKind::Stream };
        let mut out = Out {
            points: PointBuilder::default(),
            batches: Vec::new(),
            unused: UnusablePoints::new(input_kind),
        };
        match &inputs[0] {
            Message::None => {}
            Message::Stream(run) => self.stream(cx, states, run, &mut out),
            Message::Batches(batches) => {
                if let Method::HoltWinters(forecast) = &self.function.method {
                    let steps = batches.iter().map(|batch| forecast.search_points(&batch.rows.times));
                    cx.expect_points(steps.sum());
                }
                for batch in batches.iter() {
                    self.batch(cx, states.get(batch.group), batch, &mut out);
                }
            }
        }

        out.unused.report(cx);
        if out.batches.is_empty() { out.points.into_message() } else { Message::Batches(out.batches) }
    }
}

impl Aggregate {
    fn stream(&self, cx: &Cx<'_>, states: &mut States<AggregateState>, run: &Run, out: &mut Out) {
        let column = run.rows.column(&self.function.field);
        for (row, &group) in run.groups.iter().enumerate() {
            let held = states.get(group);
            let time = run.rows.times[row];
            if held.at.as_ref().is_none_or(|(at, _)| *at != time) {
                let before = held.at.replace((time, run.rows.name(row).clone()));
                if let Some((time, name)) = before {
                    let tags = cx.group(group).tags.clone();
                    let place = Place { group, ordinal: run.rows.ordinals[row], name: &name, tags, time };
                    self.finish(held, place, cx.series, out);
                }
            }

            let kind = column.and_then(|column| column.kind_at(row));
            if self.function.uses(&mut held.latch, kind, &mut out.unused) {
                self.hold(held, &run.rows, row, column, cx.series);
            }
        }
    }

    fn hold(
        &self,
        held: &mut AggregateState,
        rows: &Rows,
        row: usize,
        column: Option<&Arc<Column>>,
        series: &SeriesTable,
    ) {
        let Method::Fold(fold) = self.function.method else {
            return held.buffer.push(rows, row, series, &self.wanted);
        };
        if let (Some(kind), Some(value)) = (held.latch, column.and_then(|column| column.get(row))) {
            held.acc.get_or_insert_with(|| Acc::new(fold, kind)).add(&value);
        }
    }

    /// Sends the result of the points in the state, and clears them.
    fn finish(&self, held: &mut AggregateState, place: Place<'_>, series: &SeriesTable, out: &mut Out) {
        held.latch = None;
        if let Some(acc) = held.acc.take() {
            return self.send_point(place, acc.result(), None, &mut out.points);
        }
        if held.buffer.is_empty() {
            return;
        }

        let origin = nowhere(place.name.clone());
        let rows = held.buffer.rows(&origin);
        held.buffer.drop_until(|_| false);
        self.reduce(place, &rows, &origin, series, out);
    }

    fn batch(&self, cx: &Cx<'_>, held: &mut AggregateState, batch: &Batch, out: &mut Out) {
        let (_, name) = &*held.at.get_or_insert_with(|| (batch.time, batch.origin.name.clone()));
        let origin = if *name == batch.origin.name { batch.origin.clone() } else { nowhere(name.clone()) };
        let Batch { group, ordinal, time, .. } = *batch;
        let place = Place { group, ordinal, name, tags: batch.tags.clone(), time };
        self.reduce(place, &batch.rows, &origin, cx.series, out);
    }

    /// Applies the function to `rows`, and sends the results.
    fn reduce(
        &self,
        place: Place<'_>,
        rows: &Rows,
        origin: &Arc<Origin>,
        series: &SeriesTable,
        out: &mut Out,
    ) {
        let Some(points) = Points::of(rows, &self.function, &mut out.unused) else {
            if let Method::Fold(fold) = self.function.method
                && let Some(acc) = Acc::of_nothing(fold)
            {
                self.send_point(place, acc.result(), None, &mut out.points);
            }
            return;
        };

        let results = match self.function.reduce(&points) {
            Ok(results) => results,
            Err(why) => return out.unused.add(|| why),
        };

        let source = Source { rows, points: &points, series };
        if self.function.method.gives_batches() {
            out.batches.push(self.result_batch(place, results, &source, origin));
        } else {
            for result in results {
                self.send_point(place.clone(), result, Some(&source), &mut out.points);
            }
        }
    }

    fn time(&self, result: &Reduction, end: Time) -> Time {
        if self.point_times { result.time.unwrap_or(end) } else { end }
    }

    fn send_point(
        &self,
        mut place: Place<'_>,
        result: Reduction,
        source: Option<&Source<'_>>,
        output: &mut PointBuilder,
    ) {
        place.time = self.time(&result, place.time);
        match (source, result.at) {
            (Some(source), Some(at)) if self.function.method.is_selector() => {
                let row = source.points.row(at);
                for (name, value) in source.rows.values(row) {
                    if **name == *self.function.field {
                        output.push_field(&self.as_, value);
                    } else if *name != self.as_ {
                        output.push_field(name, value);
                    }
                }

                place.tags = source.rows.tags.get(row, source.series).clone();
                output.push_place(place);
            }
            _ => output.push(place, &self.as_, result.value),
        }
    }

    /// Makes a batch of the results. It ends no earlier than the latest of them.
    fn result_batch(
        &self,
        place: Place<'_>,
        results: Vec<Reduction>,
        source: &Source<'_>,
        origin: &Arc<Origin>,
    ) -> Batch {
        let mut output = PointBuilder::default();
        for result in results {
            let time = self.time(&result, place.time);
            let tags = match result.at {
                Some(at) => joined(&place.tags, source.rows.tags.get(source.points.row(at), source.series)),
                None => place.tags.clone(),
            };
            output.push(Place { tags, time, ..place.clone() }, &self.as_, result.value);
        }

        let time = output.latest().map_or(place.time, |latest| latest.max(place.time));
        let Place { group, ordinal, tags, .. } = place;
        Batch { group, ordinal, origin: origin.clone(), tags, time, rows: output.into_batch(origin.clone()) }
    }
}

/// Merges the tags of a group and of a point in it.
fn joined(group: &TagSet, point: &TagSet) -> TagSet {
    if group.iter().all(|(key, _)| point.get(key).is_some()) {
        return point.clone();
    }
    TagSet::new(group.iter().chain(point))
}
