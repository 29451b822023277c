//! `|stateDuration()`: adds how long a group has been in a state, or -1 to points outside the state.

use crate::args::Duration;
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
    name: "stateDuration",
    stem: "state_duration",
    go: "StateDurationNode",
    wants: None,
    provides: None,
    joins: false,
    grouped: true,
    create: |args| {
        Ok(Box::new(StateDuration { state: args.one()?, as_: "state_duration".into(), unit: 1_000_000_000 }))
    },
    properties: properties!(StateDuration {
        "as" => |node, args| node.as_ = args.set()?,
        "unit" => |node, args| node.unit = args.set::<Duration>()?.0,
    }),
    counters: &[],
};

#[derive(Debug)]
pub struct StateDuration {
    state: Arc<Expr>,
    as_: String,
    unit: i64,
}

impl Definition for StateDuration {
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
        let track = DurationTracker { unit: self.unit };
        Ok(Box::new(Tracking { state, field: self.as_.as_str().into(), track }))
    }
}

struct DurationTracker {
    unit: i64,
}

impl Track for DurationTracker {
    /// Time of the oldest point in the state.
    type Memory = Option<Time>;
    type Out = f64;

    fn track(&self, since: &mut Option<Time>, time: Time, inside: bool) -> f64 {
        if !inside {
            *since = None;
            return -1.0;
        }
        // The duration counts from the oldest point in the state, which may have come late. Kapacitor counts
        // from the first to arrive. A late point then has a negative duration, which reads as "not in the
        // state".
        let since = since.insert(since.map_or(time, |since| since.min(time)));
        time.saturating_sub(*since) as f64 / self.unit as f64
    }

    fn column(values: Vec<f64>) -> Column {
        values.into()
    }
}
