//! `|where()`: passes the points for which a lambda is TRUE.

use crate::edge::Message;
use crate::node::{AnyNode, Build, Cx, Definition, Kind, Node};
use crate::rowwise::{Predicate, compile_lambda};
use crate::state::States;
use std::sync::Arc;
use tick::ast::Expr;

pub static KIND: Kind = Kind {
    name: "where",
    stem: "where",
    go: "WhereNode",
    wants: None,
    provides: None,
    joins: false,
    grouped: true,
    create: |args| Ok(Box::new(Where { filter: args.one()?, ignores_tags: false })),
    properties: &[],
    counters: &[],
};

#[derive(Debug)]
pub struct Where {
    pub filter: Arc<Expr>,
    /// For the node of a Prometheus rule, whose series may have any label.
    pub ignores_tags: bool,
}

impl Where {
    fn compiled(&self) -> Result<Predicate, String> {
        let lambda = compile_lambda(&self.filter, "Failed to compile expression in where clause")?;
        Ok(Predicate::new(lambda).ignoring_tags(self.ignores_tags))
    }
}

impl Definition for Where {
    fn filter(&self) -> Option<String> {
        Some(tick::format_expr(&self.filter))
    }

    fn is_stateful(&self) -> bool {
        self.compiled().is_ok_and(|filter| filter.is_stateful())
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        Ok(Box::new(Operator { filter: self.compiled()? }))
    }
}

struct Operator {
    filter: Predicate,
}

impl Node for Operator {
    type State = lambda::State;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<lambda::State>, inputs: &mut [Message]) -> Message {
        match std::mem::take(&mut inputs[0]) {
            Message::None => Message::None,
            Message::Stream(run) => {
                let kept = self.filter.rows(cx, &run.rows, |row| run.groups[row], states);
                match kept.len() {
                    0 => Message::None,
                    n if n == run.rows.len() => Message::Stream(run),
                    _ => Message::Stream(run.gather(&kept)),
                }
            }
            Message::Batches(mut batches) => {
                for batch in &mut batches {
                    let kept = self.filter.rows(cx, &batch.rows, |_| batch.group, states);
                    if kept.len() < batch.rows.len() {
                        batch.rows = batch.rows.gather(&kept);
                    }
                }
                Message::Batches(batches)
            }
        }
    }
}
