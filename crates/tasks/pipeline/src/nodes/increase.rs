//! `|increase()`: replaces cumulative counters by their increase since the previous point of the same series. Unlike
//! `difference`, it distinguishes the series of a group, so its output can be summed over instances.

use crate::args::Duration;
use crate::edge::{EdgeKind, Message};
use crate::node::{AnyNode, Build, Cx, Definition, Kind, Node, TimeOrder};
use crate::per_series::{PerSeries, is_late, key};
use crate::properties;
use crate::reasons::NodeError;
use crate::state::States;
use model::{Column, Time, Value};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub static KIND: Kind = Kind {
    name: "increase",
    stem: "increase",
    go: "IncreaseNode",
    wants: Some(EdgeKind::Stream),
    provides: Some(EdgeKind::Stream),
    joins: false,
    grouped: true,
    create: |args| {
        args.between(1, usize::MAX)?;
        Ok(Box::new(Increase { fields: args.rest(0)?, per: None, is_enabled: true }))
    },
    properties: properties!(Increase {
        "per" => |node, args| node.per = Some(args.set::<Duration>()?.0),
        "when" => |node, args| node.is_enabled = args.set()?,
    }),
    counters: &[],
};

#[derive(Clone, Debug)]
pub struct Increase {
    fields: Vec<String>,
    /// With a unit in nanoseconds, the results are rates.
    per: Option<i64>,
    is_enabled: bool,
}

impl Definition for Increase {
    fn validate(&self, _parents: usize) -> Result<(), String> {
        if self.per.is_some_and(|unit| unit <= 0) {
            return Err("the unit of increase must be positive".into());
        }
        Ok(())
    }

    fn time_order(&self) -> TimeOrder {
        TimeOrder::Required
    }

    fn is_stateful(&self) -> bool {
        self.is_enabled
    }

    fn is_transparent(&self) -> bool {
        !self.is_enabled
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        Ok(Box::new(self.clone()))
    }
}

/// For each field, the time and the value of its previous point.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Counters(PerSeries<Vec<Option<(Time, f64)>>>);

impl Node for Increase {
    type State = Counters;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<Counters>, inputs: &mut [Message]) -> Message {
        let run = match std::mem::take(&mut inputs[0]) {
            Message::Stream(run) if self.is_enabled => run,
            unchanged => return unchanged,
        };
        let mut kept = Vec::new();
        let mut columns = vec![Column::default(); self.fields.len()];
        let mut unusable = 0;
        let mut results = vec![None; self.fields.len()];

        for row in 0..run.rows.len() {
            let series = states.get(run.groups[row]).0.get(key(run.rows.tags.get(row, cx.series)), cx.now);
            series.resize(self.fields.len(), None);
            let mut has_number = false;
            for ((field, previous), result) in self.fields.iter().zip(series).zip(&mut results) {
                let value = run.rows.value(field, row).as_ref().and_then(finite);
                has_number |= value.is_some();
                *result = value.and_then(|value| self.advance(previous, run.rows.times[row], value, cx.now));
            }

            unusable += u64::from(!has_number);
            if results.iter().any(Option::is_some) {
                kept.push(row as u32);
                for (column, result) in columns.iter_mut().zip(&results) {
                    column.push_option(result.map(Value::Float));
                }
            }
        }

        if unusable > 0 {
            let field = &self.fields[0];
            let why = format!("field {field:?} is missing or not a finite number");
            cx.error(unusable, NodeError::new("cannot compute an increase", why));
        }

        if kept.is_empty() {
            return Message::None;
        }

        let mut run = run.gather(&kept);
        for (field, column) in self.fields.iter().zip(columns) {
            run.rows.set_field(field.as_str().into(), Arc::new(column));
        }
        Message::Stream(run)
    }
}

impl Increase {
    /// `None` for the first point of a counter, and for a late one. A counter that has fallen was reset to zero.
    fn advance(&self, previous: &mut Option<(Time, f64)>, time: Time, value: f64, now: Time) -> Option<f64> {
        if previous.is_some_and(|(newest, _)| is_late(time, newest, now)) {
            return None;
        }
        let (then, before) = previous.replace((time, value)).filter(|(then, _)| *then < time)?;
        let increase = if value < before { value } else { value - before };
        Some(self.per.map_or(increase, |unit| increase * unit as f64 / time.saturating_sub(then) as f64))
    }
}

/// The value as a float, if it is a finite number.
pub(super) fn finite(value: &Value) -> Option<f64> {
    match *value {
        Value::Float(value) if value.is_finite() => Some(value),
        Value::Int(value) => Some(value as f64),
        _ => None,
    }
}
