//! `|changeDetect()`: passes a point only if one of some fields differs from the last point that passed.

use crate::args::Args;
use crate::edge::Message;
use crate::logfmt::pair;
use crate::node::{AnyNode, Build, Cx, Definition, Kind, Node, TimeOrder};
use crate::reasons::NodeError;
use crate::state::States;
use model::{Column, Data, Rows, Value};
use serde::{Deserialize, Serialize};

#[cfg(test)]
mod tests;

pub static KIND: Kind = Kind {
    name: "changeDetect",
    stem: "changeDetect",
    go: "ChangeDetectNode",
    wants: None,
    provides: None,
    joins: false,
    grouped: true,
    create: |args: &Args<'_>| Ok(Box::new(ChangeDetect { fields: args.rest(0)? })),
    properties: &[],
    counters: &[],
};

#[derive(Clone, Debug)]
pub struct ChangeDetect {
    fields: Vec<String>,
}

impl Definition for ChangeDetect {
    fn time_order(&self) -> TimeOrder {
        TimeOrder::Required
    }

    fn is_stateful(&self) -> bool {
        true
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        Ok(Box::new(self.clone()))
    }
}

/// The fields of the last point that passed, with null for missing ones. Before the first point all are null.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct LastValues {
    /// Nearly always there is only one field, which then needs no allocation.
    first: Value,
    others: Vec<Value>,
}

impl Node for ChangeDetect {
    type State = LastValues;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<LastValues>, inputs: &mut [Message]) -> Message {
        let mut missing = MissingFields::default();
        let message = match std::mem::take(&mut inputs[0]) {
            Message::None => Message::None,
            Message::Stream(run) => {
                let detector = Detector::of(&self.fields, &run.rows);
                let mut kept = Vec::new();
                for row in 0..run.rows.len() {
                    if detector.passes(row, states.get(run.groups[row]), &mut missing) {
                        kept.push(row as u32);
                    }
                }

                match kept.len() {
                    0 => Message::None,
                    n if n == run.rows.len() => Message::Stream(run),
                    _ => Message::Stream(run.gather(&kept)),
                }
            }
            Message::Batches(mut batches) => {
                for batch in &mut batches {
                    // Each batch starts from scratch.
                    let mut passed = LastValues::default();
                    let detector = Detector::of(&self.fields, &batch.rows);
                    let rows = 0..batch.rows.len() as u32;
                    let kept: Vec<u32> = rows
                        .filter(|&row| detector.passes(row as usize, &mut passed, &mut missing))
                        .collect();

                    if kept.len() < batch.rows.len() {
                        batch.rows = batch.rows.gather(&kept);
                    }
                }

                Message::Batches(batches)
            }
        };

        missing.report(cx, &self.fields);
        message
    }
}

/// The columns of the fields.
struct Detector<'a>(Vec<Option<&'a Column>>);

impl<'a> Detector<'a> {
    fn of(fields: &[String], rows: &'a Rows) -> Detector<'a> {
        Detector(fields.iter().map(|field| rows.column(field).map(|column| &**column)).collect())
    }

    /// Returns true if the row passes, and then stores its values in `passed`.
    #[inline]
    fn passes(&self, row: usize, passed: &mut LastValues, missing: &mut MissingFields) -> bool {
        for (at, column) in self.0.iter().enumerate() {
            let before = match at.checked_sub(1) {
                None => &passed.first,
                Some(at) => passed.others.get(at).unwrap_or(&Value::Null),
            };

            match column {
                Some(column) if column.mask.get(row) => {
                    if !equal(column, row, before) {
                        self.keep(row, passed);
                        return true;
                    }
                }
                _ => missing.add(at),
            }
        }
        false
    }

    fn keep(&self, row: usize, passed: &mut LastValues) {
        let Some((first, others)) = self.0.split_first() else { return };
        match (first.map(|column| &column.data), &mut passed.first) {
            // The common case overwrites the value in place.
            (Some(Data::Float(values)), Value::Float(before)) if first.is_some_and(|c| c.mask.get(row)) => {
                *before = values[row];
            }
            (_, before) => *before = value(*first, row),
        }

        passed.others.clear();
        passed.others.extend(others.iter().map(|column| value(*column, row)));
    }
}

/// Returns null if the row has no value.
fn value(column: Option<&Column>, row: usize) -> Value {
    column.and_then(|column| column.get(row)).unwrap_or_default()
}

/// True if the row has the same type and value. NaN equals nothing, not even itself.
#[inline]
fn equal(column: &Column, row: usize, value: &Value) -> bool {
    match (&column.data, value) {
        (Data::Float(values), Value::Float(value)) => values[row] == *value,
        (Data::Int(values), Value::Int(value)) => values[row] == *value,
        (Data::Bool(values), Value::Bool(value)) => values[row] == *value,
        (Data::Str(values), Value::Str(value)) => *values.get(row) == **value,
        (_, value) => column.untyped(row) == Some(value),
    }
}

/// Number of points that lacked a field, by the index of the field, in the order in which fields were first
/// missed.
#[derive(Debug, Default)]
struct MissingFields(Vec<(usize, u64)>);

impl MissingFields {
    #[cold]
    fn add(&mut self, field: usize) {
        match self.0.iter_mut().find(|(at, _)| *at == field) {
            Some((_, points)) => *points += 1,
            None => self.0.push((field, 1)),
        }
    }

    fn report(self, cx: &mut Cx<'_>, fields: &[String]) {
        for (at, points) in self.0 {
            let field = &fields[at];
            let pairs = || {
                let mut pairs = String::new();
                pair(&mut pairs, "field", field);
                pairs
            };
            let error =
                NodeError::new("Invalid field in change detect", format!("expected field {field} not found"));
            cx.error_with(points, error, pairs);
        }
    }
}
