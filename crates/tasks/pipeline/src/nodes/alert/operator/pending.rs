//! Applies `.for()` and `.keepFiringFor()` to the level of a group.

use super::{Operator, level_of};
use crate::node::Cx;
use crate::nodes::alert::delays::{Clocks, Delays};
use crate::nodes::alert::state::AlertState;
use crate::nodes::alert::templates::Subject;
use crate::nodes::alert::timeline::{Arrival, Timeline};
use crate::nodes::rule_group::PENDING_FIELD;
use crate::reasons::NodeError;
use crate::state::States;
use model::{Level, Name, Row, Rows, TagSet, Time, Value};

impl Operator {
    /// Adds a point or batch to the timeline of its group, and restarts a pending period after a gap. Returns false if it is
    /// late, and must be ignored. An alert without a pending period accepts all.
    #[inline]
    pub(super) fn accepts(
        &self,
        cx: &Cx<'_>,
        states: &mut States<AlertState>,
        group: u32,
        series_key: impl FnOnce() -> u64,
        time: Time,
    ) -> bool {
        if self.delays.pending == 0 {
            return true;
        }

        let state = states.get(group);
        if self.is_scheduled {
            // Only a clock that was set back makes a result older than the previous one.
            if state.timeline.newest().is_some_and(|newest| time < newest) {
                state.timeline = Timeline::default();
            }
            state.timeline.note_downtime();
        }

        let previous = state.timeline.newest().unwrap_or(time);
        let arrival = state.timeline.add(series_key(), time, cx.now, self.latency);
        if arrival == Arrival::AfterGap && state.timeline.restarts() {
            if let Some(gaps) = &self.gaps
                && let Some(clocks) = state.clocks()
                && previous < time
            {
                gaps.add_gap(group, clocks, previous..time, self.delays.pending);
            }
            state.restart_clocks(Time::MAX);
        }
        arrival != Arrival::Late
    }

    /// Moves the start of a pending period to the time that the evaluation of a Prometheus rule has found for it.
    pub(super) fn correct_pending_period(
        &self,
        states: &mut States<AlertState>,
        group: u32,
        rows: &Rows,
        row: usize,
    ) {
        if self.is_scheduled
            && let Some(Value::Int(since)) = rows.value(PENDING_FIELD, row)
        {
            states.get(group).restart_clocks(since);
        }
    }

    /// Counts the points or batches that were not accepted. They do not affect the node's health.
    pub(super) fn count_late(cx: &mut Cx<'_>, late: u64) {
        if late > 0 {
            let error = NodeError::new(
                "late point ignored",
                "its group has had a newer one, and the alert has a pending period",
            );
            cx.error_of((cx.stats, cx.name), late, error, String::new);
        }
    }

    /// The row of a group in the list of pending alerts.
    pub(super) fn pending_row(&self, state: &AlertState) -> Option<Row> {
        // Clocks that outlive an edit may be complete, while the level is not restored until the next point.
        let has_elapsed = |since: Time| {
            state.timeline.newest().is_some_and(|newest| newest.saturating_sub(since) >= self.delays.pending)
        };
        let is_complete = |since: Time| !state.looked_up && has_elapsed(since);
        state.clocks()?.pending(state.level, is_complete)
    }

    /// Returns the level of a group whose conditions give `reached` at `time`. Its clocks exist only while they run.
    pub(super) fn delay(
        &self,
        cx: &Cx<'_>,
        states: &mut States<AlertState>,
        group: u32,
        (name, tags): (&Name, &TagSet),
        reached: Level,
        time: Time,
    ) -> Level {
        let time = self.group_time(states, group, time);
        let current = level_of(states, group);
        let mut level = reached;
        let has_delays = self.delays != Delays::default();
        if has_delays && reached.max(current) != Level::Ok {
            let new = || {
                let subject = Subject { name, task: cx.task, group: &cx.group(group).id(), tags };
                Clocks::new(self.templates.id(subject, &mut String::new()).unwrap_or_default(), tags.clone())
            };
            let state = states.get(group);
            let was_pending = state.clocks().is_some_and(|clocks| clocks.is_pending(current));

            level = state.clocks_mut(new).advance(self.delays, current, reached, time);
            if !was_pending {
                state.timeline.end_pending_period();
            }
        }

        let needs_clocks = has_delays && reached.max(level) != Level::Ok;
        if !needs_clocks && states.peek(group).is_some_and(|state| state.clocks().is_some()) {
            states.get(group).drop_clocks();
        }

        if let Some(gaps) = &self.gaps {
            gaps.add_point(group, reached, level, time);
        }
        level
    }

    /// The time at which an accepted point counts. With its own timestamp, a lagging series would shorten a period by its lag.
    fn group_time(&self, states: &States<AlertState>, group: u32, time: Time) -> Time {
        if self.delays.pending == 0 {
            return time;
        }
        states.peek(group).and_then(|state| state.timeline.newest()).unwrap_or(time)
    }
}
