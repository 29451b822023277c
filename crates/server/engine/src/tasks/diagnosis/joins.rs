//! Joins that have had much input from all parents, and no output.

use super::Evidence;
use super::groups::METRIC_NAME;
use model::{Row, Value};
use pipeline::nodes::from::From;
use std::sync::Arc;
use tick::ast::{Expr, ExprKind};

/// Messages of each parent after which a join should have matched.
const INPUT_MIN: u64 = 10;

/// Nodes below which a join may match rarely.
const SELECTIVE: [&str; 4] = ["alert", "changeDetect", "sample", "where"];

/// A join that has emitted nothing, although no node above it selects points.
pub(super) struct SilentJoin {
    pub node: usize,
    /// Its points may still be waiting for partners that come much later.
    pub is_shifted: bool,
    /// The messages that each parent has sent to it.
    received: Vec<u64>,
}

pub(super) fn silent_joins(evidence: &Evidence<'_>) -> Vec<SilentJoin> {
    let graph = &evidence.task.graph;
    let silent = |at: usize| {
        let node = &graph.nodes[at];
        if node.kind.name != "join" || evidence.emitted(at) > 0 {
            return None;
        }

        let per_child =
            |parent: &usize| evidence.emitted(*parent) / graph.nodes[*parent].children.len() as u64;
        let received: Vec<u64> = node.parents.iter().map(per_child).collect();
        let filters_fields = evidence.sources_above(at).iter().any(|source| {
            let filter = graph.nodes[source.node].downcast::<From>().and_then(|from| from.filter.as_deref());
            let is_field =
                |name: &str| evidence.samples(source).any(|sample| sample.fields.contains_key(name));
            filter.is_some_and(|filter| reads_field(filter, &is_field))
        });

        let above: Vec<&str> = graph.above(at).iter().map(|above| graph.nodes[*above].kind.name).collect();
        let is_selective = filters_fields || above.iter().any(|kind| SELECTIVE.contains(kind));
        let has_input = received.iter().all(|count| *count >= INPUT_MIN);
        (has_input && !is_selective).then(|| SilentJoin {
            node: at,
            is_shifted: above.contains(&"shift"),
            received,
        })
    };
    (0..graph.nodes.len()).filter_map(silent).collect()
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

impl SilentJoin {
    /// Whether it has given up on many messages of each parent. `waiting` has the row that it shows in each shard.
    pub fn has_dropped_input(&self, waiting: &[Option<Arc<Row>>]) -> bool {
        let dropped = |parent: usize| {
            let count = |row: &Arc<Row>| match row.values.first()?.get(parent)? {
                Some(Value::Int(count)) => Some(count.unsigned_abs()),
                _ => None,
            };
            self.received[parent].saturating_sub(waiting.iter().flatten().filter_map(count).sum())
        };
        !waiting.is_empty() && (0..self.received.len()).all(|parent| dropped(parent) >= INPUT_MIN)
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
