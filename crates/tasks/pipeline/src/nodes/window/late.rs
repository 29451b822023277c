//! Windows by time that wait for late points (`lateness`). The batches are those of a plain window that gets
//! the points in the order of their times, without the points that come too late. A batch is emitted as soon
//! as its contents are final, which is when the newest point is `lateness` past its end.
//!
//! The buffer keeps points in the order of arrival. They are sorted when a batch is made.

use super::ahead::WindowsAhead;
use super::{Window, WindowState, marks};
use crate::buffer::Projection;
use crate::edge::{Batch, Flow, Mark, Message};
use crate::node::{Cx, Node};
use crate::nodes::log::rfc3339;
use crate::reasons::NodeError;
use crate::state::States;
use model::Time;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub struct ByLateTime {
    pub window: Window,
    pub wanted: Projection,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct LateWindowState {
    held: WindowState,
    /// Time of the newest point, or that of a barrier plus the lateness.
    newest: Time,
    phase: Phase,
}

/// The condition for the next step of the window.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
enum Phase {
    /// The first point.
    #[default]
    New,
    /// No point before `next` can come any more. The time `next` then decides when the first batch is due.
    First { next: Time },
    /// No point before `due` can come any more. The batch is then emitted.
    Batch { due: Time },
    /// Like `First`, but for the batch after the last one, which ended at `from`. `next` is the time of the
    /// earliest point so far at or after `from`, or `Time::MAX` for none.
    Next { from: Time, next: Time },
}

impl Node for ByLateTime {
    type State = LateWindowState;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<LateWindowState>, inputs: &mut [Message]) -> Message {
        let Message::Stream(run) = &inputs[0] else { return Message::None };
        let mut batches = Vec::new();
        let mut late = 0;
        let mut newest = Time::MIN;
        let mut ahead = WindowsAhead::new(cx.now, &self.window);
        for (row, &group) in run.groups.iter().enumerate() {
            let state = states.get(group);
            let time = run.rows.times[row];
            if state.phase != Phase::New && ahead.resets(time, self.watermark(state)) {
                state.held.buffer.drop_from(|buffered| ahead.is_ahead(buffered, time));
                state.phase = Phase::New;
            }

            if state.phase == Phase::New {
                state.held.started(run.rows.origins.get(row));
                state.newest = time;
                state.phase = Phase::First { next: time };
            } else if time < self.watermark(state) {
                late += 1;
                newest = newest.max(state.newest);
                continue;
            }

            state.held.buffer.push(&run.rows, row, cx.series, &self.wanted);
            state.record_time(time);
            let watermark = self.watermark(state);
            self.advance(cx, state, group, run.rows.ordinals[row], watermark, &mut batches);
        }

        if let Some((windows, why)) = ahead.reset_error() {
            cx.error_of((cx.stats, cx.name), windows, why, String::new);
        }

        if late > 0 {
            let error = if newest > cx.now {
                let at = rfc3339(newest);
                NodeError::new(
                    "late point dropped",
                    format!("an earlier one of its group is ahead of the server's clock, at {at}"),
                )
            } else {
                NodeError::new("late point dropped", "older than the window's lateness allows")
            };
            cx.error(late, error);
        }

        if batches.is_empty() { Message::None } else { Message::Batches(batches) }
    }

    fn mark(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<LateWindowState>,
        _input: usize,
        marks: Vec<Mark>,
    ) -> Vec<Flow> {
        marks::apply(self, cx, states, marks, |cx, states, group, time| {
            let mut batches = Vec::new();
            self.barrier(cx, states.get(group), group, time, &mut batches);
            batches
        })
    }
}

impl ByLateTime {
    /// Returns the low watermark. Older points are dropped.
    fn watermark(&self, state: &LateWindowState) -> Time {
        state.newest.saturating_sub(self.window.lateness)
    }

    /// Takes all steps that are possible with the low watermark `watermark`.
    fn advance(
        &self,
        cx: &Cx<'_>,
        state: &mut LateWindowState,
        group: u32,
        ordinal: u32,
        watermark: Time,
        batches: &mut Vec<Batch>,
    ) {
        loop {
            match state.phase {
                Phase::First { next } if next <= watermark => {
                    state.phase = after(next, self.window.first_emit(next));
                }
                Phase::Next { next, .. } if next <= watermark => {
                    state.phase = after(next, self.window.next_emit(next));
                }
                Phase::Batch { due } if due <= watermark => {
                    let (batch, next) = self.batch(cx, state, group, ordinal, due);
                    batches.push(batch);
                    if due == Time::MAX {
                        return;
                    }
                    state.phase = Phase::Next { from: due, next };
                }
                _ => return,
            }
        }
    }

    /// Returns the batch that ends at `due`, sorted by time and then by arrival. Also returns the time of the
    /// earliest point at or after `due`, or `Time::MAX` if there is none.
    fn batch(
        &self,
        cx: &Cx<'_>,
        state: &mut LateWindowState,
        group: u32,
        ordinal: u32,
        due: Time,
    ) -> (Batch, Time) {
        let oldest = due.saturating_sub(self.window.period);
        state.held.buffer.drop_until(|time| time >= oldest);
        let mut batch = state.held.batch(cx, group, ordinal, due);
        let times = Arc::clone(&batch.rows.times);
        let mut rows: Vec<u32> =
            (0..times.len() as u32).filter(|&row| (oldest..due).contains(&times[row as usize])).collect();
        rows.sort_by_key(|&row| times[row as usize]);
        batch.rows = batch.rows.gather(&rows);

        let next = times.iter().copied().filter(|time| *time >= due).min();
        (batch, next.unwrap_or(Time::MAX))
    }

    fn barrier(
        &self,
        cx: &Cx<'_>,
        state: &mut LateWindowState,
        group: u32,
        time: Time,
        batches: &mut Vec<Batch>,
    ) {
        let newest = time.saturating_add(self.window.lateness);
        if state.phase == Phase::New {
            state.held.started(&marks::origin());
            state.newest = newest;
        }

        state.newest = state.newest.max(newest);
        self.advance(cx, state, group, 0, time, batches);

        // A barrier has the effect of a point with its time.
        match state.phase {
            Phase::New | Phase::First { .. } => {
                state.phase = after(time, self.window.first_emit(time));
            }
            Phase::Next { from, .. } if from <= time => {
                state.phase = after(time, self.window.next_emit(time));
            }
            _ => {}
        }
    }
}

impl LateWindowState {
    /// Takes the time of an accepted point into account.
    fn record_time(&mut self, time: Time) {
        self.newest = self.newest.max(time);
        match &mut self.phase {
            Phase::First { next } => *next = time.min(*next),
            Phase::Next { from, next } if time >= *from => *next = time.min(*next),
            _ => {}
        }
    }
}

/// Waits for the batch at `due`. If times saturate, `due` may not be after `point` and is moved there.
fn after(point: Time, due: Time) -> Phase {
    Phase::Batch { due: due.max(point.saturating_add(1)) }
}
