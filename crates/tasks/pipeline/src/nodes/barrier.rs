//! `|barrier()`: signals to the nodes below, by the wall clock, that no older points of a group will come, so that
//! they make progress without data. It can also delete idle groups.
//!
//! The state of each group holds the deadline of its timer, in the time of the entries' clock. A point moves
//! only the deadline of its own group. The node scans all groups only when it wakes, which is at the earliest
//! deadline or before; with many groups it can be later.

use crate::args::Duration;
use crate::edge::{Batch, Flow, Mark, Message, Run};
use crate::node::{AnyNode, Build, Cx, Definition, Kind, Node, Timeliness};
use crate::observed::Gap;
use crate::properties;
use crate::reasons::NodeError;
use crate::state::States;
use model::Time;
use serde::{Deserialize, Serialize};

pub static KIND: Kind = Kind {
    name: "barrier",
    stem: "barrier",
    go: "BarrierNode",
    wants: None,
    provides: None,
    joins: false,
    grouped: true,
    create: |args| {
        args.exactly(0)?;
        Ok(Box::new(Barrier::default()))
    },
    properties: properties!(Barrier {
        "idle" => |node, args| node.idle = args.set::<Duration>()?.0,
        "period" => |node, args| node.period = args.set::<Duration>()?.0,
        "delete" => |node, args| node.delete = args.set()?,
    }),
    counters: &[],
};

#[derive(Clone, Debug, Default)]
pub struct Barrier {
    idle: i64,
    period: i64,
    pub(crate) delete: bool,
}

impl Definition for Barrier {
    fn validate(&self, _parents: usize) -> Result<(), String> {
        if self.idle != 0 && self.period != 0 {
            return Err("cannot specify both idle and period".into());
        }
        if self.period == 0 && self.idle <= 0 {
            return Err("idle must be greater than zero".into());
        }
        if self.period <= 0 && self.idle == 0 {
            return Err("period must be greater than zero".into());
        }
        Ok(())
    }

    fn is_stateful(&self) -> bool {
        true
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        let timer = if self.idle > 0 { Timer::Idle(self.idle) } else { Timer::Period(self.period) };
        Ok(Box::new(Operator { timer, delete: self.delete }))
    }
}

/// The time until a barrier is due, in nanoseconds.
#[derive(Clone, Copy, Debug)]
enum Timer {
    /// Counts from the last point.
    Idle(i64),
    /// Counts from the last barrier or the first point.
    Period(i64),
}

/// With more groups than this, the node does not scan them all whenever one deadline passes.
const MANY: i64 = 4096;
/// With many groups, nanoseconds per group from one scan to the next. A scan takes about a hundredth of that.
const REST: i64 = 100;

struct Operator {
    timer: Timer,
    delete: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct GroupTimer {
    /// `Time::MAX` if the group has no timer yet.
    deadline: Time,
    /// Time of the last message that passed. Idle barriers count from it.
    last: Time,
    /// Time of the last barrier. Older points are dropped.
    barrier: Time,
}

impl Default for GroupTimer {
    fn default() -> GroupTimer {
        GroupTimer { deadline: Time::MAX, last: 0, barrier: Time::MIN }
    }
}

impl Operator {
    /// Returns the deadline of a timer that starts now.
    fn start(&self, now: Time) -> Time {
        let (Timer::Idle(time) | Timer::Period(time)) = self.timer;
        // `Time::MAX` marks a group without a timer.
        now.saturating_add(time).min(Time::MAX - 1)
    }

    /// Starts the timer of a new group.
    #[inline]
    fn start_if_new(&self, state: &mut GroupTimer, now: Time) {
        if state.deadline == Time::MAX {
            *state = GroupTimer { deadline: self.start(now), last: now, barrier: Time::MIN };
        }
    }

    /// Returns false if a point with this time is late. Otherwise restarts an idle timer.
    #[inline]
    fn pass(&self, state: &mut GroupTimer, time: Time, now: Time) -> bool {
        if time < state.barrier {
            return false;
        }
        if let Timer::Idle(_) = self.timer {
            state.last = time;
            state.deadline = self.start(now);
        }
        true
    }

    fn stream(&self, cx: &mut Cx<'_>, states: &mut States<GroupTimer>, run: Run) -> Message {
        let now = cx.now;
        let mut dropped = Vec::new();
        let rows = run.rows.times.iter().zip(run.groups.iter());
        for (row, (&time, &group)) in rows.enumerate() {
            let state = states.get(group);
            self.start_if_new(state, now);

            // An overtaken point must not take the time of the next idle barrier back.
            let passes = if cx.timeliness == Timeliness::Overtaken {
                time >= state.barrier
            } else {
                self.pass(state, time, now)
            };
            if !passes {
                dropped.push(row as u32);
            }
        }

        if dropped.is_empty() {
            return Message::Stream(run);
        }

        report_late(cx, dropped.len());
        let kept: Vec<u32> =
            (0..run.rows.len() as u32).filter(|row| dropped.binary_search(row).is_err()).collect();
        if kept.is_empty() { Message::None } else { Message::Stream(run.gather(&kept)) }
    }

    fn batch(&self, cx: &mut Cx<'_>, states: &mut States<GroupTimer>, batch: &mut Batch) {
        let now = cx.now;
        let state = states.get(batch.group);
        self.start_if_new(state, now);

        let rows = 0..batch.rows.len();
        let kept: Vec<u32> =
            rows.filter(|&row| self.pass(state, batch.rows.times[row], now)).map(|row| row as u32).collect();
        if kept.len() < batch.rows.len() {
            report_late(cx, batch.rows.len() - kept.len());
            batch.rows = batch.rows.gather(&kept);
        }
    }

    /// Restarts a timer that has run out. Returns the time of the barrier.
    fn fire(&self, state: &mut GroupTimer, now: Time) -> Time {
        match self.timer {
            Timer::Idle(idle) => {
                state.last = state.last.saturating_add(idle);
                state.barrier = state.last;
                state.deadline = self.start(now);
            }
            Timer::Period(period) => {
                state.barrier = now;
                // One barrier replaces all that were missed, as with Go's tickers.
                let missed = now.saturating_sub(state.deadline) / period;
                let next = missed.saturating_add(1).saturating_mul(period);
                state.deadline = state.deadline.saturating_add(next).min(Time::MAX - 1);
            }
        }
        state.barrier
    }
}

fn report_late(cx: &mut Cx<'_>, points: usize) {
    cx.error(points as u64, NodeError::new("late point dropped", "older than the last barrier of its group"));
}

impl Node for Operator {
    type State = GroupTimer;

    const TIMED: bool = true;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<GroupTimer>, inputs: &mut [Message]) -> Message {
        let now = cx.now;
        // Deadlines only move forward, so this is early enough for existing timers, too.
        states.wake_by(self.start(now));
        match std::mem::take(&mut inputs[0]) {
            Message::None => Message::None,
            Message::Stream(run) => self.stream(cx, states, run),
            Message::Batches(mut batches) => {
                for batch in batches.iter_mut() {
                    self.batch(cx, states, batch);
                }
                Message::Batches(batches)
            }
        }
    }

    fn mark(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<GroupTimer>,
        _input: usize,
        marks: Vec<Mark>,
    ) -> Vec<Flow> {
        let now = cx.now;
        let mut passed = Vec::new();
        for mark in marks {
            match mark {
                Mark::Barrier { group, time } => {
                    cx.seen.add_all([group]);
                    let state = states.get(group);
                    self.start_if_new(state, now);
                    states.wake_by(self.start(now));

                    let state = states.get(group);
                    if self.pass(state, time, now) {
                        if let Timer::Idle(_) = self.timer {
                            state.barrier = time;
                        }
                        passed.push(mark);
                    }
                }
                Mark::Delete { group } => {
                    // Kapacitor does not pass on the end of a group that the node does not know, either.
                    if states.peek(group).is_some_and(|state| state.deadline != Time::MAX) {
                        passed.push(mark);
                    }
                    self.forget_marked(cx, states, &[mark]);
                }
            }
        }

        if passed.is_empty() { Vec::new() } else { vec![Flow::Marks(passed)] }
    }

    fn skip_gap(&self, states: &mut States<GroupTimer>, gap: Gap) {
        gap.keep_tick(states);
        let delay = match self.timer {
            Timer::Idle(_) => gap.length(),
            Timer::Period(_) => gap.step,
        };

        for group in states.used() {
            let state = states.get(group);
            if state.deadline != Time::MAX {
                state.deadline = state.deadline.saturating_add(delay).min(self.start(gap.now));
            }

            // A barrier in the future would drop all points until then.
            state.last = gap.corrected(state.last);
            state.barrier = gap.corrected(state.barrier);
        }
    }

    fn tick(&self, cx: &mut Cx<'_>, states: &mut States<GroupTimer>) -> Vec<Flow> {
        let now = cx.now;
        let mut out = Vec::new();
        let mut next = Time::MAX;
        let mut groups = 0_i64;
        for (group, state) in states.iter() {
            groups += 1;
            if state.deadline <= now {
                out.push((state.deadline, cx.group(group), group));
            } else {
                next = next.min(state.deadline);
            }
        }

        // Sorted by tags, because the numbers of groups depend on how the points came in.
        out.sort_by(|(due, a, _), (other, b, _)| {
            (due, &a.name, a.tags.as_bytes()).cmp(&(other, &b.name, b.tags.as_bytes()))
        });

        let mut marks = Vec::with_capacity(out.len());
        for (_, _, group) in out {
            let state = states.get(group);
            marks.push(Mark::Barrier { group, time: self.fire(state, now) });
            if self.delete {
                let deletion = Mark::Delete { group };
                marks.push(deletion);
                self.forget_marked(cx, states, &[deletion]);
            } else {
                next = next.min(state.deadline);
            }
        }

        if groups > MANY {
            next = next.max(now.saturating_add(groups * REST));
        }

        states.set_due(next);
        if marks.is_empty() { Vec::new() } else { vec![Flow::Marks(marks)] }
    }
}
