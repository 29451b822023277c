//! `|from()`: selects the points of a measurement, and gives them their first grouping.

use crate::args::{Args, ArgumentError};
use crate::cadence::Cadence;
use crate::canonical::canonical;
use crate::dimensions::{dimensions, go_round, go_truncate};
use crate::edge::{EdgeKind, Message, Run};
use crate::group::GroupBy;
use crate::node::needs::{Need, Source};
use crate::node::{AnyNode, Build, Cx, Definition, Kind, Node};
use crate::properties;
use crate::reshard::Targets;
use crate::rowwise::{Predicate, compile_lambda};
use crate::state::States;
use crate::view::{FILTER_FAILED, groups_of};
use lambda::Lambda;
use model::Name;
use std::sync::Arc;
use tick::ast::{BinaryOp, Expr, ExprKind};

#[cfg(test)]
mod tests;

pub static KIND: Kind = Kind {
    name: "from",
    stem: "from",
    go: "FromNode",
    wants: Some(EdgeKind::Stream),
    provides: Some(EdgeKind::Stream),
    joins: false,
    grouped: false,
    create: |args| {
        args.exactly(0)?;
        Ok(Box::new(From::default()))
    },
    properties: properties!(From {
        "database" => |node, args| node.database = args.set()?,
        "retentionPolicy" => |node, args| node.retention_policy = args.set()?,
        "measurement" => |node, args| node.measurement = args.set()?,
        "where" => |node, args| node.add_filter(args.one()?),
        "groupBy" => |node, args| node.set_dimensions(args)?,
        "groupByMeasurement" => |node, args| node.by.by_name = args.flag()?,
        "truncate" => |node, args| node.truncate = args.set::<crate::args::Duration>()?.0,
        "round" => |node, args| node.round = args.set::<crate::args::Duration>()?.0,
        "groupTTL" => |node, args| node.group_ttl = Some(args.set::<crate::args::Duration>()?.0),
    }),
    counters: &[],
};

#[derive(Debug, Default)]
pub struct From {
    database: String,
    retention_policy: String,
    measurement: String,
    pub filter: Option<Arc<Expr>>,
    by: GroupBy,
    /// The error in the arguments of `groupBy`, if any.
    wrong: Option<String>,
    truncate: i64,
    round: i64,
    /// Nanoseconds that groups live after their last point; 0 is forever. Kapacitor does not have this property.
    pub group_ttl: Option<i64>,
}

impl From {
    /// Joins several `where`s with `AND`.
    fn add_filter(&mut self, more: Arc<Expr>) {
        self.filter = Some(match self.filter.take() {
            None => more,
            Some(first) => and(first, more),
        });
    }

    /// The last `groupBy` counts, even if earlier ones are wrong.
    fn set_dimensions(&mut self, args: &Args<'_>) -> Result<(), ArgumentError> {
        self.wrong = None;
        match dimensions(args) {
            Ok(by) => self.by = GroupBy { by_name: self.by.by_name, ..by },
            Err(ArgumentError::Script(why)) => self.wrong = Some(why),
            Err(here) => return Err(here),
        }
        Ok(())
    }

    fn compiled_filter(&self) -> Result<Option<Arc<Lambda>>, String> {
        let compile = |expr: &Arc<Expr>| compile_lambda(expr, "Failed to compile from expression");
        self.filter.as_ref().map(compile).transpose()
    }

    /// Describes the node to the shard that feeds it. `node` is its index in the graph.
    pub fn source(&self, node: usize) -> Result<Source, String> {
        let text = |s: &str| (!s.is_empty()).then(|| Name::from(s));
        // A stateful filter cannot be shared between tasks, so the node itself applies it.
        let filter = self.compiled_filter()?.filter(|f| !f.is_stateful());
        Ok(Source {
            node,
            db: text(&self.database),
            rp: text(&self.retention_policy),
            measurement: text(&self.measurement),
            filter_key: if filter.is_some() { self.filter.as_deref().map(canonical) } else { None },
            filter,
        })
    }
}

fn and(left: Arc<Expr>, right: Arc<Expr>) -> Arc<Expr> {
    let span = left.span.to(right.span);
    let kind = ExprKind::Binary {
        op: BinaryOp::And,
        op_span: span,
        left: Box::new((*left).clone()),
        right: Box::new((*right).clone()),
        parens: true,
        multiline: false,
    };
    Arc::new(Expr { span, comment: None, kind })
}

impl Definition for From {
    fn filter(&self) -> Option<String> {
        self.filter.as_deref().map(tick::format_expr)
    }

    fn cadence(&self, parents: &[Cadence], _edge: EdgeKind) -> Cadence {
        Cadence::of(parents).every(self.truncate.max(self.round)).shifted(self.round / 2)
    }

    fn validate(&self, _parents: usize) -> Result<(), String> {
        self.wrong.clone().map_or(Ok(()), Err)
    }

    fn group_by(&self, _parents: &[GroupBy]) -> GroupBy {
        self.by.clone()
    }

    fn is_stateful(&self) -> bool {
        matches!(self.compiled_filter(), Ok(Some(filter)) if filter.is_stateful())
    }

    fn need(&self, cx: &Build<'_>, index: usize) -> Result<Option<Need>, String> {
        // Another `from` node gets its points from its parent.
        if !cx.below_source {
            return Ok(None);
        }
        Ok(Some(Need::Points { source: self.source(index)?, group_ttl: self.group_ttl }))
    }

    fn build(&self, cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        let filter = self.compiled_filter()?.filter(|f| f.is_stateful() || !cx.below_source);
        Ok(Box::new(Operator {
            source: self.source(0)?,
            below_source: cx.below_source,
            filter: filter.map(|f| Predicate::new(f).with_errors(FILTER_FAILED)),
            truncate: self.truncate,
            round: self.round,
        }))
    }
}

/// Below the source, the shard has already selected and grouped the points.
struct Operator {
    source: Source,
    below_source: bool,
    /// The `where`, if the node itself must apply it. All groups share its state.
    filter: Option<Predicate>,
    truncate: i64,
    round: i64,
}

impl Node for Operator {
    type State = lambda::State;

    fn feed(&self, cx: &mut Cx<'_>, states: &mut States<lambda::State>, inputs: &mut [Message]) -> Message {
        let Message::Stream(mut run) = std::mem::take(&mut inputs[0]) else { return Message::None };
        if !self.below_source {
            let rows = run.rows.len() as u32;
            let wanted: Vec<u32> =
                (0..rows).filter(|&row| self.source.matches(run.rows.origins.get(row as usize))).collect();
            run = run.gather(&wanted);
        }

        if let Some(filter) = &self.filter {
            let kept = filter.rows(cx, &run.rows, |_| 0, states);
            run = run.gather(&kept);
        }

        self.move_times(&mut run);
        if !self.below_source {
            let (groups, end) = groups_of(&run.rows, &mut cx.spaces[cx.space_out], cx.series);
            run.groups = groups;
            run.groups_end = end;
        }
        if run.rows.is_empty() { Message::None } else { Message::Stream(run) }
    }

    /// The filter has one state for all points.
    fn reshard(&self, states: &mut States<lambda::State>, to: &mut Targets<'_, lambda::State>) {
        if let Some(state) = states.peek(0) {
            to.any().get(0).clone_from(state);
        }
    }
}

impl Operator {
    fn move_times(&self, run: &mut Run) {
        if self.truncate == 0 && self.round == 0 {
            return;
        }
        let moved = run.rows.times.iter().map(|&t| go_round(go_truncate(t, self.truncate), self.round));
        run.rows.times = Arc::new(moved.collect());
    }
}
