//! `|stateCount()`: adds how many consecutive points of a group have been in a state, or -1 to points outside
//! the state.

use crate::edge::EdgeKind;
use crate::lookback::Lookback;
use crate::node::{AnyNode, Build, Definition, Kind, TimeOrder};
use crate::properties;
use crate::rowwise::{Predicate, compile_lambda};
use crate::tracking::{Track, Tracking};
use model::{Column, Time};
use std::sync::Arc;
use tick::ast::Expr;

pub static KIND: Kind = Kind {
    name: "stateCount",
    stem: "state_count",
    go: "StateCountNode",
    wants: None,
    provides: None,
    joins: false,
    grouped: true,
    create: |args| Ok(Box::new(StateCount { state: args.one()?, as_: "state_count".into() })),
    properties: properties!(StateCount {
        "as" => |node, args| node.as_ = args.set()?,
    }),
    counters: &[],
};

#[derive(Debug)]
pub struct StateCount {
    state: Arc<Expr>,
    as_: String,
}

impl Definition for StateCount {
    fn extend_lookback(&self, lookback: &mut Lookback, edge: EdgeKind) {
        // Each batch starts from scratch.
        lookback.counters.extend((edge == EdgeKind::Stream).then(|| self.as_.as_str().into()));
    }

    fn time_order(&self) -> TimeOrder {
        TimeOrder::Required
    }

    fn is_stateful(&self) -> bool {
        true
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        let state = Predicate::new(compile_lambda(&self.state, "Failed to compile state expression")?);
        Ok(Box::new(Tracking { state, field: self.as_.as_str().into(), track: Count }))
    }
}

struct Count;

impl Track for Count {
    /// Consecutive points in the state.
    type Memory = i64;
    type Out = i64;

    fn track(&self, count: &mut i64, _time: Time, inside: bool) -> i64 {
        *count = if inside { *count + 1 } else { 0 };
        if inside { *count } else { -1 }
    }

    fn column(values: Vec<i64>) -> Column {
        values.into()
    }
}
