//! `|derivative()`: the change of a field per unit of time, from one point of a group to the next.

use super::influxql::go_kind;
use crate::args::Duration;
use crate::edge::{Message, Run};
use crate::logfmt::pair;
use crate::node::{AnyNode, Build, Cx, Definition, Kind, Node, TimeOrder};
use crate::properties;
use crate::reasons::NodeError;
use crate::state::States;
use model::{Column, Rows, Time, Value};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub static KIND: Kind = Kind {
    name: "derivative",
    stem: "derivative",
    go: "DerivativeNode",
    wants: None,
    provides: None,
    joins: false,
    grouped: true,
    create: |args| {
        let field: String = args.one()?;
        Ok(Box::new(Derivative { as_: field.clone(), field, unit: 1_000_000_000, non_negative: false }))
    },
    properties: properties!(Derivative {
        "as" => |node, args| node.as_ = args.set()?,
        "unit" => |node, args| node.unit = args.set::<Duration>()?.0,
        "nonNegative" => |node, args| node.non_negative = args.flag()?,
    }),
    counters: &[],
};

#[derive(Clone, Debug)]
pub struct Derivative {
    field: String,
    as_: String,
    unit: i64,
    non_negative: bool,
}

impl Definition for Derivative {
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

/// Time and value of the previous point.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct PreviousPoint(Option<(Time, f64)>);

impl PreviousPoint {
    pub(crate) fn zero_at(time: Time) -> PreviousPoint {
        PreviousPoint(Some((time, 0.0)))
    }

    pub(crate) fn time(&self) -> Option<Time> {
        self.0.map(|(time, _)| time)
    }

    /// Leaves this many nanoseconds out of the next rate.
    pub(crate) fn shift(&mut self, by: i64) {
        if let Some((time, _)) = &mut self.0 {
            *time = time.saturating_add(by);
        }
    }
}

impl Node for Derivative {
    type State = PreviousPoint;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<PreviousPoint>, inputs: &mut [Message]) -> Message {
        match std::mem::take(&mut inputs[0]) {
            Message::None => Message::None,
            Message::Stream(run) => {
                let (kept, values) =
                    self.rows(cx, &run.rows, |row, point| states.get(run.groups[row]).0.replace(point));
                let mut run: Run = run.gather(&kept);
                run.rows.set_field(self.as_.as_str().into(), Arc::new(Column::from(values)));
                if kept.is_empty() { Message::None } else { Message::Stream(run) }
            }
            Message::Batches(mut batches) => {
                for batch in &mut batches {
                    // Each batch starts from scratch.
                    let mut before = None;
                    let (kept, values) = self.rows(cx, &batch.rows, |_, point| before.replace(point));
                    batch.rows = batch.rows.gather(&kept);
                    batch.rows.set_field(self.as_.as_str().into(), Arc::new(Column::from(values)));
                }
                Message::Batches(batches)
            }
        }
    }
}

impl Derivative {
    /// Returns the rows that have a derivative, and their derivatives.
    fn rows(
        &self,
        cx: &mut Cx<'_>,
        rows: &Rows,
        mut replace: impl FnMut(usize, (Time, f64)) -> Option<(Time, f64)>,
    ) -> (Vec<u32>, Vec<f64>) {
        let mut kept = Vec::new();
        let mut values = Vec::new();
        let mut unused = UnusablePoints::default();
        let column = rows.column(&self.field);
        for row in 0..rows.len() {
            let now = match column.and_then(|column| column.get(row)) {
                Some(Value::Float(v)) => v,
                Some(Value::Int(v)) => v as f64,
                other => {
                    unused.add(SkipReason::Kind(other.map_or("<nil>", |value| go_kind(value.kind()))));
                    continue;
                }
            };

            let time = rows.times[row];
            let Some((last, was)) = replace(row, (time, now)) else { continue };
            let elapsed = time.saturating_sub(last) as f64;
            if elapsed == 0.0 {
                unused.add(SkipReason::NoTime);
                continue;
            }

            // A counter that grew would have a rate below zero here.
            if self.non_negative && elapsed < 0.0 {
                unused.add(SkipReason::Late);
                continue;
            }

            let change = now - was;
            if self.non_negative && change < 0.0 {
                continue;
            }

            kept.push(row as u32);
            values.push(change / (elapsed / self.unit as f64));
        }

        unused.report(cx, &self.field);
        (kept, values)
    }
}

/// Why a point has no derivative.
#[derive(Clone, Copy, Debug)]
enum SkipReason {
    /// The field is not a number but has this type.
    Kind(&'static str),
    /// The point before has the same time.
    NoTime,
    /// The point before is newer.
    Late,
}

/// Number of points without a derivative, and the reason for the first.
#[derive(Debug, Default)]
struct UnusablePoints(u64, Option<SkipReason>);

impl UnusablePoints {
    fn add(&mut self, why: SkipReason) {
        self.0 += 1;
        self.1.get_or_insert(why);
    }

    fn report(self, cx: &mut Cx<'_>, field: &str) {
        let UnusablePoints(points, Some(why)) = self else { return };
        let what = "cannot perform derivative";
        let kind = match why {
            SkipReason::Kind(kind) => kind,
            SkipReason::NoTime => return cx.error(points, NodeError::new(what, "elapsed time was 0")),
            SkipReason::Late => {
                return cx.error(points, NodeError::new(what, "the point is older than the one before it"));
            }
        };

        let pairs = || {
            let mut pairs = String::new();
            pair(&mut pairs, "field", field);
            pair(&mut pairs, "type", kind);
            pairs
        };
        cx.error_with(points, NodeError::new(what, "field is the wrong type"), pairs);
    }
}
