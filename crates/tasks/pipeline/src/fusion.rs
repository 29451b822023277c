//! Finds the pairs of a window and a function in a graph that run as one operator, [`window_fused`].

use crate::graph::Graph;
use crate::node::{AnyNode, Build};
use crate::nodes::influxql::InfluxQl;
use crate::nodes::window::Window;
use crate::nodes::window_fused;
use crate::stats::NodeStats;
use std::any::Any;
use std::sync::Arc;

/// The role of a node in a fused pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Half {
    Window,
    Function,
}

/// Returns the role of a node in the graph, or `None` if it is not in a pair.
pub fn half(graph: &Graph, at: usize) -> Option<Half> {
    if pair(graph, at).is_some() {
        return Some(Half::Window);
    }
    let [parent] = graph.nodes[at].parents[..] else { return None };
    pair(graph, parent).map(|_| Half::Function)
}

/// Returns the window at a node and the function below it, if the two can be fused.
fn pair(graph: &Graph, at: usize) -> Option<(&Window, &InfluxQl)> {
    let definition = |at: usize| -> &dyn Any { &*graph.nodes[at].definition };
    let window: &Window = definition(at).downcast_ref()?;
    let [child] = graph.nodes[at].children[..] else { return None };
    if !graph.nodes[at].taps.is_empty() {
        // A `stats` node that counts the window's batches needs them.
        return None;
    }
    let function: &InfluxQl = definition(child).downcast_ref()?;
    window_fused::can_fuse(window, function).then_some((window, function))
}

/// Returns the operator of a node that is in a pair. `of_window` are the counters of the pair's window.
pub fn build(
    graph: &Graph,
    at: usize,
    cx: &Build<'_>,
    of_window: &Arc<NodeStats>,
) -> Option<Box<dyn AnyNode>> {
    match half(graph, at)? {
        Half::Window => Some(Box::new(window_fused::PassThrough)),
        Half::Function => {
            let parent = *graph.nodes[at].parents.first()?;
            let (window, function) = pair(graph, parent)?;
            window_fused::build(&window.with_lead(cx), function, of_window, &graph.name(parent))
        }
    }
}
