//! Adds the points of an alert to the [readings](crate::summary::Readings) of their groups.

use super::Operator;
use crate::node::Cx;
use crate::nodes::alert::scope::RowScope;
use crate::nodes::alert::state::AlertState;
use crate::nodes::alert::watched::{Columns, number_at};
use crate::state::States;
use lambda::Input;
use model::{Level, Rows, Time};

impl Operator {
    /// The argument of [`Self::summarize`].
    pub(super) fn watched_columns<'r>(
        &self,
        cx: &Cx<'_>,
        states: &mut States<AlertState>,
        rows: &'r Rows,
    ) -> Columns<'r> {
        let watched = if cx.readings.is_some() { self.watched.as_ref() } else { None };
        watched.map_or_default(|watched| watched.columns(&Input::new(rows, cx.series, cx.env), rows, states))
    }

    #[inline]
    pub(super) fn summarize(
        &self,
        cx: &mut Cx<'_>,
        states: &States<AlertState>,
        group: u32,
        (rows, row): (&Rows, usize),
        columns: &Columns<'_>,
    ) {
        let Some(readings) = cx.readings.as_deref_mut().and_then(|all| all.touch(group, cx.now)) else {
            return;
        };
        if !readings.has_thresholds {
            // A barrier may have deleted the group's state, and a loaded record may be older than that.
            let is_active = |state: &AlertState| state.level != Level::Ok || state.clocks().is_some();
            readings.reload(states.peek(group).is_some_and(is_active));
            readings.has_thresholds = true;
            if let Some(watched) = &self.watched {
                let limits = watched.limits(&RowScope { rows, row, series: cx.series }, cx.env);
                readings.thresholds = limits.map(|limit| limit.map(|limit| limit as f32));
                readings.is_falling = watched.is_falling;
            }
        }

        if self.watched.is_some() {
            for (threshold, column) in readings.thresholds.iter_mut().zip(columns.limits) {
                if let Some(column) = column {
                    *threshold = number_at(column, row).map(|limit| limit as f32);
                }
            }
            let value = columns.values.as_deref().and_then(|values| number_at(values, row));
            readings.observe(value.map(|value| value as f32), rows.times[row]);
        }
    }

    /// `level` is that of the group after a point or batch.
    pub(super) fn summarize_state(
        cx: &mut Cx<'_>,
        states: &States<AlertState>,
        group: u32,
        level: Level,
        time: Time,
    ) {
        let Some(records) = cx.readings.as_deref_mut() else { return };
        let pending_since = states.peek(group).and_then(|state| state.clocks()?.pending_since(level));
        records.edit(group, |readings| readings.set_state(level, pending_since, time));
    }
}
