//! `|window()`: makes batches of the last points of a group, by time or by count.
//!
//! Windows emit as in Kapacitor. With `every`, the point that reaches the emission time is *not* part of the
//! batch that it triggers. A gap of many intervals gives one batch, and the next emission counts from that
//! point. Points are purged in the order of their arrival, so a late point stays if one that arrived before
//! it stays. Kapacitor has no `lateness`; with it, points are first put in the order of their times.
//!
//! An [overtaken](Timeliness::Overtaken) point is only in those batches by time that cover its timestamp.

pub(crate) mod ahead;
mod late;
pub(crate) mod marks;

use crate::args::Duration;
use crate::buffer::{Buffer, Projection};
use crate::cadence::Cadence;
use crate::dimensions::go_truncate;
use crate::edge::{Batch, EdgeKind, Flow, Mark, Message};
use crate::lookback::Lookback;
use crate::node::{AnyNode, Build, Cx, Definition, Demand, Kind, Node, TimeOrder, Timeliness};
use crate::properties;
use crate::state::States;
use ahead::WindowsAhead;
use model::{Name, Origin, Time};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub static KIND: Kind = Kind {
    name: "window",
    stem: "window",
    go: "WindowNode",
    wants: Some(EdgeKind::Stream),
    provides: Some(EdgeKind::Batch),
    joins: false,
    grouped: true,
    create: |args| {
        args.exactly(0)?;
        Ok(Box::new(Window::default()))
    },
    properties: properties!(Window {
        "period" => |node, args| node.period = args.set::<Duration>()?.0,
        "every" => |node, args| node.every = args.set::<Duration>()?.0,
        "align" => |node, args| node.align = args.flag()?,
        "fillPeriod" => |node, args| node.fill_period = args.flag()?,
        "periodCount" => |node, args| node.period_count = args.set()?,
        "everyCount" => |node, args| node.every_count = args.set()?,
        "lateness" => |node, args| node.lateness = args.set::<Duration>()?.0,
    }),
    counters: &[],
};

#[derive(Clone, Debug, Default)]
pub struct Window {
    /// Length in time, nanoseconds.
    pub period: i64,
    /// Time from one batch to the next; 0 emits with every point.
    pub every: i64,
    /// Emission times are multiples of `every`.
    pub align: bool,
    /// No batch before a whole period has passed.
    pub fill_period: bool,
    /// Length in points.
    pub period_count: i64,
    /// Points from one batch to the next.
    pub every_count: i64,
    /// Points that are older than the newest by up to this many nanoseconds are put in the order of their
    /// times. 0 keeps the order of arrival.
    pub lateness: i64,
    /// [`Cadence::lead`] of the input. It is not a property.
    lead: i64,
}

/// Most points that a count window may hold for each group, so that a wrong script cannot exhaust memory.
const PERIOD_COUNT_MAX: i64 = 10_000_000;

impl Window {
    pub(crate) fn with_lead(&self, cx: &Build<'_>) -> Window {
        Window { lead: Cadence::of(cx.cadences).lead(), ..self.clone() }
    }

    /// True if each point is in exactly one batch, in the order of arrival. An aggregate that can be updated
    /// point by point then needs no buffer.
    pub fn is_tumbling(&self) -> bool {
        self.period > 0
            && self.period == self.every
            && !self.fill_period
            && self.period_count == 0
            && self.lateness == 0
    }

    /// Whether `t` is before the period of the batch at `due`, and so of all later ones.
    pub(crate) fn has_passed(&self, t: Time, due: Time) -> bool {
        t < due.saturating_sub(self.period)
    }

    /// Returns when the first batch of a group is due, if its first point has the time `t`.
    pub fn first_emit(&self, t: Time) -> Time {
        if !self.fill_period {
            let due = t.saturating_add(self.every);
            return if self.align { go_truncate(due, self.every) } else { due };
        }

        let full = t.saturating_add(self.period);
        if !self.align {
            return full;
        }

        let due = go_truncate(full, self.every);
        if due > full { due } else { due.saturating_add(self.every) }
    }

    /// Returns when the next batch is due, if the point that triggered the last one has the time `t`.
    pub fn next_emit(&self, t: Time) -> Time {
        let due = t.saturating_add(self.every);
        if self.align { go_truncate(due, self.every) } else { due }
    }
}

impl Definition for Window {
    fn cadence(&self, parents: &[Cadence], _edge: EdgeKind) -> Cadence {
        Cadence::of(parents).every(self.every).every_nth(self.every_count).delayed(self.lateness)
    }

    fn extend_lookback(&self, lookback: &mut Lookback, _edge: EdgeKind) {
        if self.fill_period {
            return;
        }
        // An aligned window emits its first batch at any time.
        let filled = if self.align { 0 } else { self.every };
        lookback.span = lookback.span.saturating_add(self.period.saturating_sub(filled).max(0));
        lookback.messages =
            lookback.messages.saturating_add((self.period_count - 1).max(0) / self.every_count.max(1));
    }

    fn keeps_points(&self) -> bool {
        true
    }

    fn has_own_rhythm(&self) -> bool {
        !self.align && (self.every > 0 || self.every_count > 1)
    }

    fn validate(&self, _parents: usize) -> Result<(), String> {
        if self.period != 0 && self.period_count != 0 {
            return Err("cannot specify both period and periodCount".into());
        }
        if self.period_count != 0 && self.align {
            return Err("can only align windows based off time, not count".into());
        }
        if self.period_count != 0 && self.every_count <= 0 {
            return Err("everyCount must be greater than zero".into());
        }
        if self.lateness < 0 {
            return Err("lateness must not be negative".into());
        }
        if self.lateness > 0 && (self.period <= 0 || self.every <= 0) {
            return Err("lateness is for windows by time: give a period and every, too".into());
        }
        Ok(())
    }

    fn time_order(&self) -> TimeOrder {
        if self.period_count > 0 { TimeOrder::Deferred } else { TimeOrder::Restored }
    }

    fn is_stateful(&self) -> bool {
        true
    }

    fn build(&self, cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        if self.period == 0 && self.period_count == 0 {
            return Err("window node must have either a non zero period or non zero period count".into());
        }

        if !(0..=PERIOD_COUNT_MAX).contains(&self.period_count) {
            return Err(format!(
                "window periodCount {} is out of range: use 1 to {PERIOD_COUNT_MAX}",
                self.period_count
            ));
        }

        let wanted = match cx.demand {
            Demand::Field(field) => Projection::Field(field.clone()),
            Demand::All => Projection::All,
        };
        let window = self.with_lead(cx);

        Ok(if self.lateness > 0 {
            Box::new(late::ByLateTime { window, wanted })
        } else if self.period_count > 0 {
            Box::new(ByCount { window, wanted })
        } else {
            Box::new(ByTime { window, wanted })
        })
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct WindowState {
    /// Origin of the group's first point, which gives its batches their name.
    origin: Option<(Name, Name, Name)>,
    /// The time or the count of points at which the next batch is due.
    next_emit: i64,
    /// Number of points that a window by count has seen. In a window by time, the overtaken points since its last batch.
    count: i64,
    buffer: Buffer,
}

impl WindowState {
    /// Records the origin of the group's first message. Returns true if the window had already started.
    fn started(&mut self, origin: &Origin) -> bool {
        let started = self.origin.is_some();
        self.origin.get_or_insert_with(|| (origin.db.clone(), origin.rp.clone(), origin.name.clone()));
        started
    }

    fn batch(&self, cx: &Cx<'_>, group: u32, ordinal: u32, time: Time) -> Batch {
        cx.expect_bytes(self.buffer.bytes());
        let (db, rp, name) = self.origin.clone().expect("a window that emits was started");
        let origin = Arc::new(Origin { db, rp, name });
        let tags = cx.group(group).tags.clone();
        Batch { group, ordinal, tags, time, rows: self.buffer.rows(&origin), origin }
    }
}

struct ByTime {
    window: Window,
    wanted: Projection,
}

impl Node for ByTime {
    type State = WindowState;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<WindowState>, inputs: &mut [Message]) -> Message {
        let Message::Stream(run) = &inputs[0] else { return Message::None };
        let mut batches = Vec::new();
        let mut ahead = WindowsAhead::new(cx.now, &self.window);
        let is_overtaken = cx.timeliness == Timeliness::Overtaken;
        for (row, &group) in run.groups.iter().enumerate() {
            let held = states.get(group);
            let t = run.rows.times[row];
            if !held.started(run.rows.origins.get(row)) {
                held.next_emit = self.window.first_emit(t);
            } else if is_overtaken && t < held.next_emit {
                if !self.window.has_passed(t, held.next_emit) {
                    held.buffer.push(&run.rows, row, cx.series, &self.wanted);
                    held.count += 1;
                }
                continue;
            } else if ahead.resets(t, held.next_emit) {
                self.reset(held, t, &ahead);
            }

            let due = if self.window.every == 0 {
                held.buffer.push(&run.rows, row, cx.series, &self.wanted);
                self.every_point(cx, held, t)
            } else {
                self.interval(cx, held, t)
            };

            if let Some(time) = due {
                batches.push(held.batch(cx, group, run.rows.ordinals[row], time));
            }
            if self.window.every != 0 {
                held.buffer.push(&run.rows, row, cx.series, &self.wanted);
            }
        }

        for (count, why) in ahead.errors() {
            cx.error_of((cx.stats, cx.name), count, why, String::new);
        }
        if batches.is_empty() { Message::None } else { Message::Batches(batches) }
    }

    fn mark(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<WindowState>,
        _input: usize,
        marks: Vec<Mark>,
    ) -> Vec<Flow> {
        marks::apply(self, cx, states, marks, |cx, states, group, time| {
            let held = states.get(group);
            if !held.started(&marks::origin()) {
                held.next_emit = self.window.first_emit(time);
            }
            let due = match self.window.every {
                0 => self.every_point(cx, held, time),
                _ => self.interval(cx, held, time),
            };
            due.map(|due| held.batch(cx, group, 0, due)).into_iter().collect()
        })
    }
}

impl ByTime {
    /// Takes the window back to `t`, without the points that had moved it ahead.
    fn reset(&self, held: &mut WindowState, t: Time, ahead: &WindowsAhead) {
        // A tumbling window has emitted all points before those.
        held.buffer.drop_from(|time| self.window.is_tumbling() || ahead.is_ahead(time, t));
        held.next_emit =
            if held.buffer.is_empty() { self.window.first_emit(t) } else { self.window.next_emit(t) };
    }

    /// Moves overtaken points to their place in time. Behind newer points they would be purged too late.
    fn sort_overtaken(&self, cx: &Cx<'_>, held: &mut WindowState) {
        if std::mem::take(&mut held.count) == 0 {
            return;
        }

        cx.expect_bytes(held.buffer.bytes());
        let rows = std::mem::take(&mut held.buffer).rows(&Arc::new(marks::origin()));
        let mut order: Vec<usize> = (0..rows.len()).collect();
        order.sort_by_key(|&row| rows.times[row]);
        for row in order {
            held.buffer.push(&rows, row, cx.series, &self.wanted);
        }
    }

    /// Emits a batch with each point. The window is `(t - period, t]`.
    fn every_point(&self, cx: &Cx<'_>, held: &mut WindowState, t: Time) -> Option<Time> {
        if t < held.next_emit {
            return None;
        }

        self.sort_overtaken(cx, held);
        let oldest = t.saturating_sub(self.window.period);
        held.buffer.drop_until(|time| time > oldest);
        held.next_emit = t;
        Some(t)
    }

    /// Emits a batch for each interval. The window is `[due - period, due)`, and `t` is not in it.
    fn interval(&self, cx: &Cx<'_>, held: &mut WindowState, t: Time) -> Option<Time> {
        let due = held.next_emit;
        if t < due {
            return None;
        }

        self.sort_overtaken(cx, held);
        let oldest = due.saturating_sub(self.window.period);
        held.buffer.drop_until(|time| time >= oldest);
        held.next_emit = self.window.next_emit(t);
        Some(due)
    }
}

struct ByCount {
    window: Window,
    wanted: Projection,
}

impl Node for ByCount {
    type State = WindowState;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<WindowState>, inputs: &mut [Message]) -> Message {
        let Message::Stream(run) = &inputs[0] else { return Message::None };
        let mut batches = Vec::new();
        for (row, &group) in run.groups.iter().enumerate() {
            let held = states.get(group);
            if !held.started(run.rows.origins.get(row)) {
                let first =
                    if self.window.fill_period { self.window.period_count } else { self.window.every_count };
                held.next_emit = first;
            }

            held.buffer.push(&run.rows, row, cx.series, &self.wanted);
            held.buffer.keep_last(self.window.period_count as usize);
            held.count += 1;
            if held.count == held.next_emit {
                held.next_emit += self.window.every_count;
                batches.push(held.batch(cx, group, run.rows.ordinals[row], run.rows.times[row]));
            }
        }

        if batches.is_empty() { Message::None } else { Message::Batches(batches) }
    }
}
