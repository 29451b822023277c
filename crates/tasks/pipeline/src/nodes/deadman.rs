//! `|deadman()`: an alert on low throughput. It is not a node itself. The call stands for
//! `|stats().align()|derivative('emitted').unit().nonNegative()|alert()`, and properties after it belong to
//! that alert.

use crate::args::{Args, Duration};
use crate::edge::EdgeKind;
use crate::node::{AnyNode, Build, Definition, Kind};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use tick::Value;
use tick::ast::{BinaryOp, Expr, ExprKind, Span};

/// The kind of the call. No node of a graph has this kind.
pub static KIND: Kind = Kind {
    name: "deadman",
    stem: "deadman",
    go: "AlertNode",
    wants: None,
    provides: Some(EdgeKind::Stream),
    joins: false,
    grouped: false,
    create: |args| Ok(Box::new(Deadman::from_args(args)?)),
    properties: &[],
    counters: &[],
};

/// The section `[deadman]` of the configuration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Settings {
    /// Adds a deadman to the source of every task.
    pub global: bool,
    /// Interval of the global deadman, in nanoseconds.
    pub interval: i64,
    /// The global deadman alerts at this many points per interval or fewer.
    pub threshold: f64,
    /// Id of the alert; the first `NODE_NAME` stands for the node's name.
    pub id: String,
    /// Message of the alert; the first `INTERVAL` stands for the interval.
    pub message: String,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            global: false,
            interval: 10_000_000_000,
            threshold: 0.0,
            id: "{{ .Group }}:NODE_NAME for task '{{ .TaskName }}'".into(),
            message: "{{ .ID }} is {{ if eq .Level \"OK\" }}alive{{ else }}dead{{ end }}: \
                      {{ index .Fields \"emitted\" | printf \"%0.3f\" }} points/INTERVAL."
                .into(),
        }
    }
}

impl Settings {
    /// The deadman that the configuration adds to every task.
    pub fn switch(&self) -> Option<Deadman> {
        self.global.then(|| Deadman {
            threshold: self.threshold,
            interval: self.interval,
            conditions: Vec::new(),
        })
    }
}

#[derive(Clone, Debug)]
pub struct Deadman {
    threshold: f64,
    /// Nanoseconds.
    interval: i64,
    /// Further conditions for the alert. All must hold.
    conditions: Vec<Arc<Expr>>,
}

/// A property of one of the nodes that the call stands for: its name and its arguments.
pub type Setting = (&'static str, Vec<Value>);

impl Deadman {
    fn from_args(args: &Args<'_>) -> Result<Deadman, crate::args::ArgumentError> {
        args.between(2, usize::MAX)?;
        Ok(Deadman {
            threshold: args.get(0)?,
            interval: args.get::<Duration>(1)?.0,
            conditions: args.rest(2)?,
        })
    }

    /// Arguments of the `stats` node.
    pub fn stats(&self) -> Vec<Value> {
        vec![Value::Duration(self.interval)]
    }

    /// Properties of the `derivative` node.
    pub fn derivative(&self) -> [Setting; 2] {
        [("unit", vec![Value::Duration(self.interval)]), ("nonNegative", Vec::new())]
    }

    /// Properties of the `alert` node. `node` names the node whose throughput it checks.
    pub fn alert(&self, node: &str, settings: &Settings) -> [Setting; 3] {
        let id = settings.id.replacen("NODE_NAME", node, 1);
        let interval = gofmt::duration(self.interval);
        let message = settings.message.replacen("INTERVAL", &interval, 1);
        [
            ("crit", vec![Value::Lambda(Arc::new(self.condition()))]),
            ("id", vec![Value::String(id)]),
            ("message", vec![Value::String(message)]),
        ]
    }

    /// `"emitted" <= threshold`, joined by `AND` with the conditions of the script.
    fn condition(&self) -> Expr {
        let low = binary(
            BinaryOp::Le,
            expr(ExprKind::Reference("emitted".into())),
            expr(ExprKind::Float(self.threshold)),
        );
        self.conditions.iter().fold(low, |all, more| binary(BinaryOp::And, all, (**more).clone()))
    }
}

fn expr(kind: ExprKind) -> Expr {
    Expr { span: Span::default(), comment: None, kind }
}

fn binary(op: BinaryOp, left: Expr, right: Expr) -> Expr {
    expr(ExprKind::Binary {
        op,
        op_span: Span::default(),
        left: Box::new(left),
        right: Box::new(right),
        parens: false,
        multiline: false,
    })
}

impl Definition for Deadman {
    fn is_stateful(&self) -> bool {
        true
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        Err("deadman stands for three nodes and is none itself".into())
    }
}
