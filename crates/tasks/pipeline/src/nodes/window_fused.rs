//! Runs `|window()|mean()` as one. A tumbling window does not need to keep its points if the only node below
//! it is a function that can be updated point by point.
//!
//! The window's node passes its points through. The function's node does the work of both, and counts the
//! batches that would have gone between them. The results are those of the two nodes, because each point of a
//! tumbling window is in exactly one batch. A point is added after the batch that its own time may complete,
//! and a late point stays where it arrived.

mod marks;

use super::influxql::{Acc, Fold, InfluxQl, InputKind, Place, PointBuilder, why_not};
use super::window::Window;
use super::window::ahead::WindowsAhead;
use crate::edge::{Flow, Mark, Message, Run};
use crate::node::{AnyNode, Cx, Node, Timeliness};
use crate::state::States;
use crate::stats::NodeStats;
use model::{Column, Data, Kind, Name, Time};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

pub(crate) fn can_fuse(window: &Window, function: &InfluxQl) -> bool {
    window.is_tumbling() && function.fusable().is_some()
}

/// Returns the function's operator. It does the work of the window too, so it needs the window's counters and name.
pub(crate) fn build(
    window: &Window,
    function: &InfluxQl,
    of_window: &Arc<NodeStats>,
    name_of_window: &str,
) -> Option<Box<dyn AnyNode>> {
    let function = function.fusable()?;
    Some(Box::new(FusedWindow {
        window: window.clone(),
        fold: function.fold,
        function: function.name,
        field: function.field.into(),
        as_: function.as_.into(),
        point_times: function.point_times,
        of_window: of_window.clone(),
        name_of_window: name_of_window.into(),
    }))
}

/// The window's operator.
pub(crate) struct PassThrough;

impl Node for PassThrough {
    type State = ();

    fn feed(&self, _cx: &mut Cx<'_>, _states: &mut States<()>, inputs: &mut [Message]) -> Message {
        std::mem::take(&mut inputs[0])
    }

    fn mark(&self, cx: &mut Cx<'_>, states: &mut States<()>, _: usize, marks: Vec<Mark>) -> Vec<Flow> {
        marks::pass_through(self, cx, states, marks)
    }
}

/// The function's operator.
struct FusedWindow {
    window: Window,
    fold: Fold,
    /// The name of the function in errors.
    function: &'static str,
    field: String,
    as_: Name,
    point_times: bool,
    of_window: Arc<NodeStats>,
    name_of_window: Name,
}

#[derive(Debug, Serialize, Deserialize)]
struct FusedState {
    /// The measurement of the group's first point; `None` before it.
    name: Option<Name>,
    /// Time at which the next batch is due, or `Time::MIN` in a new group.
    next_emit: Time,
    /// The sum of the usable points: an `f64`'s bits, or an `i64`.
    sum: u64,
    /// Number of usable points.
    count: u32,
    /// The top two bits hold the kind of the usable points. The next four describe the first unusable point:
    /// its field's place in `KINDS`, and `LATCHED` if there were usable points before it. The other bits
    /// count the unusable points. Zero means both "floats" and "none yet".
    kind_and_unused: u32,
}

// A cache line must hold more than one group, because 200,000 groups are a common load.
const _: () = assert!(size_of::<FusedState>() == 40);

const KIND: u32 = 0b11 << 30;
const FLOATS: u32 = 0;
const INTS: u32 = 1 << 30;
const BOOLS: u32 = 2 << 30;
const STRINGS: u32 = 3 << 30;
const UNUSED: u32 = (1 << 26) - 1;
const LATCHED: u32 = 8;
/// The kinds that the field of a point can have; `None` if the point lacks it. The second to fifth are in the
/// order of the top bits.
const KINDS: [Option<Kind>; 8] = [
    None,
    Some(Kind::Float),
    Some(Kind::Int),
    Some(Kind::Bool),
    Some(Kind::Str),
    Some(Kind::Null),
    Some(Kind::Time),
    Some(Kind::Duration),
];

impl Default for FusedState {
    fn default() -> FusedState {
        FusedState { name: None, next_emit: Time::MIN, sum: 0, count: 0, kind_and_unused: FLOATS }
    }
}

impl FusedState {
    #[inline]
    fn float(&mut self, value: f64) {
        if self.is(FLOATS) {
            self.sum = (f64::from_bits(self.sum) + value).to_bits();
            self.count = self.count.saturating_add(1);
        }
    }

    #[inline]
    fn int(&mut self, value: i64) {
        if self.is(INTS) {
            self.sum = self.sum.wrapping_add(value as u64);
            self.count = self.count.saturating_add(1);
        }
    }

    fn other(&mut self, kind: u32) {
        if self.is(kind) {
            self.count = self.count.saturating_add(1);
        }
    }

    /// Returns whether a point of this kind can be used. Counts it as unusable if not.
    #[inline]
    fn is(&mut self, kind: u32) -> bool {
        if self.kind_and_unused & KIND == kind {
            // This is also the case for floats before the first point.
            return true;
        }
        self.becomes(kind)
    }

    #[cold]
    fn becomes(&mut self, kind: u32) -> bool {
        if self.count == 0 {
            self.kind_and_unused = kind | (self.kind_and_unused & !KIND);
            return true;
        }
        self.unusable(KINDS[(kind >> 30) as usize + 1]);
        false
    }

    /// Counts an unusable point. `got` is the kind of its field, or `None` if the point lacks it.
    #[cold]
    fn unusable(&mut self, got: Option<Kind>) {
        let unused = self.kind_and_unused & UNUSED;
        if unused == 0 {
            let got = KINDS.iter().position(|kind| *kind == got).unwrap_or(0) as u32;
            let latched = if self.count > 0 { LATCHED } else { 0 };
            self.kind_and_unused |= (got | latched) << 26;
        }
        if unused < UNUSED {
            self.kind_and_unused += 1;
        }
    }

    fn unused(&self) -> UnusablePoints {
        let first = self.kind_and_unused >> 26 & 0b1111;
        let latched = KINDS[(self.kind_and_unused >> 30) as usize + 1];
        UnusablePoints {
            points: u64::from(self.kind_and_unused & UNUSED),
            expected: if first & LATCHED > 0 { latched } else { None },
            got: KINDS.get((first & !LATCHED) as usize).copied().flatten(),
        }
    }

    /// Returns the result of the window and its unusable points, and resets it.
    fn take(&mut self, fold: Fold) -> (Option<Acc>, UnusablePoints) {
        let count = u64::from(self.count);
        let ints = self.kind_and_unused & KIND == INTS;
        let unused = self.unused();
        let float = f64::from_bits(self.sum);
        let int = self.sum as i64;

        let acc = match fold {
            _ if count == 0 => Acc::of_nothing(fold),
            Fold::Sum if ints => Some(Acc::SumInt(int)),
            Fold::Sum => Some(Acc::SumFloat(float)),
            Fold::Mean if ints => Some(Acc::MeanInt(int, count)),
            Fold::Mean => Some(Acc::MeanFloat(float, count)),
            Fold::Count | Fold::Spread => Some(Acc::Count(count)),
        };

        self.sum = 0;
        self.count = 0;
        self.kind_and_unused = FLOATS;
        (acc, unused)
    }
}

/// Points that could not be used.
#[derive(Clone, Copy, Debug, Default)]
struct UnusablePoints {
    points: u64,
    /// Kind that the field of the first one should have had, if earlier points had decided that.
    expected: Option<Kind>,
    /// Kind that it had; `None` if the point lacked the field.
    got: Option<Kind>,
}

impl UnusablePoints {
    fn add(&mut self, more: UnusablePoints) {
        let before = if self.points > 0 { *self } else { more };
        *self = UnusablePoints { points: self.points + more.points, ..before };
    }
}

/// The results of one entry.
#[derive(Default)]
struct CompletedWindows {
    points: PointBuilder,
    batches: u64,
    /// The group of each batch.
    groups: Vec<u32>,
    unused: UnusablePoints,
}

impl Node for FusedWindow {
    type State = FusedState;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<FusedState>, inputs: &mut [Message]) -> Message {
        let Message::Stream(run) = &inputs[0] else { return Message::None };
        let mut done = CompletedWindows::default();
        let column = run.rows.column(&self.field).map(|column| &**column);
        match column.map(|column| (column.floats(), column.ints(), column)) {
            Some((Some(floats), _, _)) => {
                self.add_values(cx, states, run, floats, &mut done, |held, &v| held.float(v))
            }
            Some((_, Some(ints), _)) => {
                self.add_values(cx, states, run, ints, &mut done, |held, &v| held.int(v))
            }
            Some((_, _, column)) => {
                self.add_values(cx, states, run, 0..run.rows.len(), &mut done, |held, row| {
                    self.any(held, column, row)
                });
            }
            None => {
                self.add_values(cx, states, run, 0..run.rows.len(), &mut done, |held, _| held.unusable(None))
            }
        }

        self.count(cx, &mut done);
        done.points.into_message()
    }

    fn mark(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<FusedState>,
        _: usize,
        marks: Vec<Mark>,
    ) -> Vec<Flow> {
        self.take_marks(cx, states, marks)
    }
}

impl FusedWindow {
    #[inline]
    fn add_values<V>(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<FusedState>,
        run: &Run,
        values: impl IntoIterator<Item = V>,
        done: &mut CompletedWindows,
        add: impl Fn(&mut FusedState, V),
    ) {
        let mut ahead = WindowsAhead::new(cx.now, &self.window);
        let is_overtaken = cx.timeliness == Timeliness::Overtaken;
        let rows = run.rows.times.iter().zip(run.groups.iter()).zip(values);
        for (row, ((&time, &group), value)) in rows.enumerate() {
            let held = states.get(group);
            if time >= held.next_emit {
                self.due(cx, held, run, row, done);
            } else if is_overtaken && self.window.has_passed(time, held.next_emit) {
                continue;
            } else if ahead.resets(time, held.next_emit) {
                held.take(self.fold);
                held.next_emit = self.window.first_emit(time);
            }
            add(held, value);
        }

        for (count, why) in ahead.errors() {
            cx.error_of((&*self.of_window, &self.name_of_window), count, why, String::new);
        }
    }

    /// Called if the group is new or its window is complete.
    #[cold]
    fn due(&self, cx: &Cx<'_>, held: &mut FusedState, run: &Run, row: usize, done: &mut CompletedWindows) {
        let time = run.rows.times[row];
        if held.name.is_none() {
            self.start(held, run.rows.name(row).clone(), time);
            if time < held.next_emit {
                return;
            }
        }
        self.complete(cx, held, run.groups[row], run.rows.ordinals[row], time, done);
    }

    /// Starts the window of a group. `name` and `time` are those of its first message.
    fn start(&self, held: &mut FusedState, name: Name, time: Time) {
        held.name = Some(name);
        held.next_emit = self.window.first_emit(time);
    }

    /// Completes the window. `ordinal` and `time` are those of the message that triggered it.
    fn complete(
        &self,
        cx: &Cx<'_>,
        held: &mut FusedState,
        group: u32,
        ordinal: u32,
        time: Time,
        done: &mut CompletedWindows,
    ) {
        let end = std::mem::replace(&mut held.next_emit, self.window.next_emit(time));
        let (acc, unused) = held.take(self.fold);
        done.batches += 1;
        done.groups.push(group);
        done.unused.add(unused);

        if let (Some(result), Some(name)) = (acc.map(Acc::result), &held.name) {
            let time = if self.point_times { result.time.unwrap_or(end) } else { end };
            let tags = cx.group(group).tags.clone();
            let place = Place { group, ordinal, name, tags, time };
            done.points.push(place, &self.as_, result.value);
        }
    }

    /// Adds a row of a column that is neither all floats nor all integers.
    fn any(&self, held: &mut FusedState, column: &Column, row: usize) {
        let numbers_only = self.fold != Fold::Count;
        match column.kind_at(row) {
            Some(Kind::Float) => match &column.data {
                Data::Float(v) => held.float(v[row]),
                _ => {
                    if let Some(model::Value::Float(v)) = column.get(row) {
                        held.float(v)
                    }
                }
            },
            Some(Kind::Int) => match &column.data {
                Data::Int(v) => held.int(v[row]),
                _ => {
                    if let Some(model::Value::Int(v)) = column.get(row) {
                        held.int(v)
                    }
                }
            },
            Some(Kind::Bool) if !numbers_only => held.other(BOOLS),
            Some(Kind::Str) if !numbers_only => held.other(STRINGS),
            kind => held.unusable(kind),
        }
    }

    /// Counts the batches that would have gone from the window to the function.
    fn count(&self, cx: &mut Cx<'_>, done: &mut CompletedWindows) {
        self.of_window.emitted.add(done.batches);
        cx.stats.collected.add(done.batches);
        cx.seen.add_all(done.groups.drain(..));
        cx.stats.groups[cx.identity.shard as usize].store(cx.seen.count(), Relaxed);
        let UnusablePoints { points, expected, got } = done.unused;
        if points > 0 {
            cx.error(points, why_not(self.function, &self.field, InputKind::Batch, expected, got));
        }
    }
}

#[cfg(test)]
mod tests;
