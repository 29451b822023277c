//! Joins that have had much input from all parents, and have matched no point.

use super::Evidence;
use super::groups::METRIC_NAME;
use model::{Row, Value};
use pipeline::edge::EdgeKind;
use pipeline::nodes::from::From;
use pipeline::nodes::join::{OVERLAP_ROW, WAITING_ROW};
use std::sync::Arc;
use tick::ast::{Expr, ExprKind};

/// Messages of each parent after which a join should have matched.
const INPUT_MIN: u64 = 10;

/// Nodes below which a join may match rarely.
const SELECTIVE: [&str; 4] = ["alert", "changeDetect", "sample", "where"];

/// A join that should have matched by now: it has had much input, and no node above it selects points.
pub(super) struct SuspectJoin {
    pub node: usize,
    pub suspicion: Suspicion,
    /// The messages that each parent has sent to it.
    received: Vec<u64>,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Suspicion {
    /// The join has emitted nothing.
    Silent,
    /// The join has emitted nothing, but its points may be waiting for partners that come much later.
    Shifted,
    /// The join has emitted batches, which may all have been empty.
    EmptyBatches,
}

pub(super) fn suspect_joins(evidence: &Evidence<'_>) -> Vec<SuspectJoin> {
    (0..evidence.task.graph.nodes.len()).filter_map(|at| suspect_join(evidence, at)).collect()
}

fn suspect_join(evidence: &Evidence<'_>, at: usize) -> Option<SuspectJoin> {
    let graph = &evidence.task.graph;
    let node = &graph.nodes[at];
    if node.kind.name != "join" {
        return None;
    }

    let above: Vec<&str> = graph.above(at).iter().map(|above| graph.nodes[*above].kind.name).collect();
    let suspicion = match evidence.emitted(at) {
        0 if above.contains(&"shift") => Suspicion::Shifted,
        0 => Suspicion::Silent,
        _ if node.provides == EdgeKind::Batch => Suspicion::EmptyBatches,
        _ => return None,
    };

    let per_child = |parent: &usize| evidence.emitted(*parent) / graph.nodes[*parent].children.len() as u64;
    let received: Vec<u64> = node.parents.iter().map(per_child).collect();
    let filters_fields = evidence.sources_above(at).iter().any(|source| {
        let filter = graph.nodes[source.node].downcast::<From>().and_then(|from| from.filter.as_deref());
        let is_field = |name: &str| evidence.samples(source).any(|sample| sample.fields.contains_key(name));
        filter.is_some_and(|filter| reads_field(filter, &is_field))
    });

    let is_selective = filters_fields || above.iter().any(|kind| SELECTIVE.contains(kind));
    let has_input = received.iter().all(|count| *count >= INPUT_MIN);
    (has_input && !is_selective).then_some(SuspectJoin { node: at, suspicion, received })
}

/// Whether a filter reads the value of a field. One that only asks whether it is present passes nearly all points.
fn reads_field(filter: &Expr, is_field: &dyn Fn(&str) -> bool) -> bool {
    let reads = |part: &Expr| reads_field(part, is_field);
    match &filter.kind {
        ExprKind::Reference(name) => is_field(name),
        ExprKind::Unary { operand, .. } => reads(operand),
        ExprKind::Binary { left, right, .. } => reads(left) || reads(right),
        ExprKind::Call(call) => call.name.name != "isPresent" && call.args.iter().any(reads),
        ExprKind::Lambda(body) => reads(body),
        _ => false,
    }
}

/// The sum of a column over the rows of that name. `None` if there is no such row.
fn total(shown: &[Option<Arc<Row>>], name: &str, column: usize) -> Option<u64> {
    let count = |row: &Arc<Row>| match row.values.first()?.get(column)? {
        Some(Value::Int(count)) => Some(count.unsigned_abs()),
        _ => None,
    };
    shown.iter().flatten().filter(|row| &*row.name == name).filter_map(count).reduce(u64::saturating_add)
}

impl SuspectJoin {
    /// Whether the rows that the join shows in all shards confirm the suspicion.
    pub fn is_confirmed_by(&self, shown: &[Option<Arc<Row>>]) -> bool {
        if self.suspicion == Suspicion::EmptyBatches {
            let joined = total(shown, OVERLAP_ROW, 0);
            let disjoint = total(shown, OVERLAP_ROW, 1);
            return joined == Some(0) && disjoint >= Some(INPUT_MIN);
        }

        let has_dropped_many = |(parent, received): (usize, &u64)| {
            let waiting = total(shown, WAITING_ROW, parent);
            waiting.is_some_and(|waiting| received.saturating_sub(waiting) >= INPUT_MIN)
        };
        self.received.iter().enumerate().all(has_dropped_many)
    }

    pub fn warning(&self, evidence: &Evidence<'_>) -> String {
        let task = evidence.task;
        let sources = evidence.sources_above(self.node);
        let mut samples = sources.iter().flat_map(|source| evidence.samples(source));
        let is_scraped = samples.any(|sample| sample.tags.contains_key(METRIC_NAME));
        let groups_by_name = task.operators[self.node].as_ref().is_some_and(|operator| {
            operator.by_in.all && !operator.by_in.exclude.iter().any(|tag| &**tag == METRIC_NAME)
        });

        let remedy = if is_scraped && groups_by_name && sources.len() > 1 {
            "its groups differ in the tag __name__; use |groupBy(*).exclude('__name__') above it"
        } else {
            "points match only in the same group and at the same time; check the grouping, or set .tolerance()"
        };
        format!("{} has never matched: {remedy}", task.names[self.node])
    }
}
