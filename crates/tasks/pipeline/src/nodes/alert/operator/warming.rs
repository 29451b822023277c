//! Keeps the level of an imported alert while its [`WarmUp`](crate::nodes::alert::warm_up::WarmUp) lasts.

use super::Operator;
use crate::node::Cx;
use crate::nodes::alert::evaluation::Evaluation;
use crate::nodes::alert::levels::determine;
use crate::nodes::alert::state::AlertState;
use crate::state::States;
use model::{Column, Level, Rows, Time, Value};
use std::sync::Arc;

/// Beyond any threshold of a duration or a count, and exact as a float.
const FOREVER: i64 = 1 << 52;

/// A point or a batch, and the level that the conditions give it.
pub(super) struct EvaluatedLevel<'a> {
    pub level: Level,
    pub time: Time,
    /// `None` for a batch.
    pub point: Option<(&'a Rows, usize)>,
}

impl Operator {
    /// Returns the level that counts instead of the evaluated one.
    #[inline]
    pub(super) fn warm_up(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<AlertState>,
        group: u32,
        evaluated: EvaluatedLevel<'_>,
    ) -> Level {
        // Checked first, because `get` marks the state as changed.
        if states.peek(group).is_none_or(|state| state.warm_up.is_none()) {
            return evaluated.level;
        }
        let Some(mut warm_up) = states.get(group).warm_up.take() else { return evaluated.level };

        if !warm_up.is_filling(evaluated.time, &self.lookback) {
            let longest = evaluated.point.and_then(|(rows, row)| self.with_endless_states(rows, row));
            let possible = longest.map_or(Level::Ok, |rows| {
                let mut evaluation = Evaluation::new(&self.rules, &rows, cx, states);
                determine(warm_up.level, |slot| evaluation.result(cx, states, group, slot, 0))
            });
            warm_up.level = warm_up.level.min(possible);
            if warm_up.level <= evaluated.level {
                return evaluated.level;
            }
        }

        let level = warm_up.level.max(evaluated.level);
        states.get(group).warm_up = Some(warm_up);
        level
    }

    /// The point as it would be if the states that it is in had always lasted.
    fn with_endless_states(&self, rows: &Rows, row: usize) -> Option<Rows> {
        // Another evaluation would change the state of such an expression.
        if self.lookback.counters.is_empty() || self.rules.is_stateful() {
            return None;
        }

        let mut point = rows.slice(row, row + 1);
        for (name, value) in rows.values(row).filter(|(name, _)| self.lookback.is_counter(name)) {
            let endless: Column = match value {
                Value::Float(duration) if duration >= 0.0 => vec![FOREVER as f64].into(),
                Value::Int(count) if count >= 0 => vec![FOREVER].into(),
                _ => continue,
            };
            point.set_field(name.clone(), Arc::new(endless));
        }
        Some(point)
    }
}
