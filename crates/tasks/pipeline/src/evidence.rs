//! What the level of an alert node rests on. That decides what it is worth in a member that gets only some of the points.

use crate::graph::{Graph, GraphNode};
use crate::nodes::alert::Alert;
use crate::task::Task;
use model::Name;

/// A node has the last of these that applies to it or to a node above it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Evidence {
    /// The latest point.
    Point,
    /// The values of a period, of which a share is a sample.
    Period,
    /// Counts, sums or the distance between points. Missing points distort them.
    Count,
    /// A query, which gives every member the whole result.
    Query,
}

impl Evidence {
    fn of(node: &GraphNode) -> Evidence {
        let has_pending_period = node.downcast::<Alert>().is_some_and(|alert| alert.pending_period() > 0);
        match node.kind.name {
            "batch" => Evidence::Query,
            "stats" | "count" | "sum" | "cumulativeSum" | "sumSeries" | "increase" | "difference"
            | "elapsed" => Evidence::Count,
            "window" | "movingAverage" | "stateDuration" | "stateCount" => Evidence::Period,
            _ if has_pending_period => Evidence::Period,
            _ => Evidence::Point,
        }
    }
}

/// The evidence of each alert node, with the node's index.
pub(crate) fn of_alerts(graph: &Graph) -> Vec<(usize, Evidence)> {
    let mut of_nodes: Vec<Evidence> = Vec::new();
    let mut of_alerts = Vec::new();
    for (at, node) in graph.nodes.iter().enumerate() {
        let above = node.parents.iter().map(|parent| of_nodes[*parent]);
        let evidence = above.fold(Evidence::of(node), Evidence::max);
        of_nodes.push(evidence);

        if node.downcast::<Alert>().is_some() {
            of_alerts.push((at, evidence));
        }
    }
    of_alerts
}

impl Task {
    /// The evidence of each alert node, with the node's name.
    pub fn evidence(&self) -> Vec<(Name, Evidence)> {
        of_alerts(&self.graph).into_iter().map(|(at, evidence)| (self.names[at].clone(), evidence)).collect()
    }
}
