//! The graph of nodes that a script describes, and its form in DOT.

use crate::edge::EdgeKind;
use crate::node::{Definition, Kind};
use crate::nodes;
use std::collections::BTreeSet;
use tick::ast::Span;

pub struct GraphNode {
    pub kind: &'static Kind,
    /// Number in the node's name. Each link to a parent takes a number, and the node has the last one.
    pub number: u32,
    pub definition: Box<dyn Definition>,
    /// The calls of the script that made the definition, in canonical form. Those are left out that have no influence
    /// on the node's state: `quiet`, the text of alerts and their handlers.
    pub calls: String,
    /// Indexes of the nodes that it reads from.
    pub parents: Vec<usize>,
    pub children: Vec<usize>,
    /// The `stats` nodes that count what it sends. They are not among its children.
    pub taps: Vec<usize>,
    /// Type of the edge to its children.
    pub provides: EdgeKind,
    /// `.quiet()`: its errors are counted but not logged.
    pub quiet: bool,
    /// The name of the call that made the node, in the script. Empty for the inner nodes of a `deadman`.
    pub span: Span,
}

impl GraphNode {
    /// The definition, if it has this type.
    pub fn downcast<D: Definition>(&self) -> Option<&D> {
        let definition: &dyn std::any::Any = &*self.definition;
        definition.downcast_ref()
    }

    /// True for a `stats` node. It counts what its parent sends to others, and begins a separate stream.
    pub fn is_tap(&self) -> bool {
        std::ptr::eq(self.kind, &nodes::stats::KIND)
    }

    /// The node's name without its number.
    pub fn stem(&self) -> &str {
        self.definition.stem().unwrap_or(self.kind.stem)
    }

    /// The last node that gets the output of this one.
    pub fn last_reader(&self) -> Option<usize> {
        self.children.last().max(self.taps.last()).copied()
    }
}

/// The graph of a task. `nodes[0]` is the source, `stream0`.
pub struct Graph {
    /// Parents come before children.
    pub nodes: Vec<GraphNode>,
}

/// The statistics of a running task, for DOT.
pub trait GraphStats {
    /// As `0.00 points/s`.
    fn throughput(&self) -> String;
    /// Name and value of each statistic of a node, sorted by name.
    fn node(&self, node: usize) -> Vec<(&'static str, String)>;
    /// Number of messages that went along an edge.
    fn edge(&self, parent: usize, child: usize) -> u64;
}

/// The two forms in which Kapacitor shows the statistics of a running task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DotView {
    /// As attributes, for programs.
    Attributes,
    /// As labels, for people.
    Labels,
}

/// With up to this many paths to each node, a small entry is cheap to process.
const PATHS_MAX: u64 = 64;

impl Graph {
    /// Whether an alert has `.resolveOnExpiry()`.
    pub fn resolves_on_expiry(&self) -> bool {
        self.nodes
            .iter()
            .filter_map(GraphNode::downcast::<nodes::alert::Alert>)
            .any(|alert| alert.resolve_on_expiry)
    }

    /// Whether a value that an alert compares is a forecast's "never".
    pub fn is_never(&self, field: &str, value: f32) -> bool {
        let regression = GraphNode::downcast::<nodes::linear_regression::Regression>;
        self.nodes.iter().filter_map(regression).any(|node| node.is_never(field, value))
    }

    /// The word that the alerts' messages put after a field's value, such as `%`. Empty unless they agree on one.
    pub fn word_after(&self, field: &str) -> &str {
        let alerts = self.nodes.iter().filter_map(GraphNode::downcast::<nodes::alert::Alert>);
        let mut words = alerts.filter_map(|alert| alert.word_after(field));
        let first = words.next().unwrap_or_default();
        if words.all(|word| word == first) { first } else { "" }
    }

    /// False if a few points may keep a shard busy for long: each union of a node with itself doubles its points, and a
    /// forecast fits a model.
    pub fn is_light(&self) -> bool {
        let mut paths: Vec<u64> = Vec::with_capacity(self.nodes.len());
        for node in &self.nodes {
            let of_parents = node.parents.iter().map(|&parent| paths[parent]);
            paths.push(of_parents.fold(0, u64::saturating_add).max(1));
        }
        let forecasts = |node: &GraphNode| node.kind.name.starts_with("holtWinters");
        paths.into_iter().all(|paths| paths <= PATHS_MAX) && !self.nodes.iter().any(forecasts)
    }

    /// The nodes whose output reaches a node, without the source.
    pub fn above(&self, node: usize) -> BTreeSet<usize> {
        let mut above = BTreeSet::new();
        for at in (1..=node).rev() {
            if at == node || above.contains(&at) {
                above.extend(self.nodes[at].parents.iter().filter(|parent| **parent != 0));
            }
        }
        above
    }

    pub fn name(&self, node: usize) -> String {
        format!("{}{}", self.nodes[node].stem(), self.nodes[node].number)
    }

    pub fn names(&self) -> Vec<String> {
        (0..self.nodes.len()).map(|node| self.name(node)).collect()
    }

    fn is_batch(&self) -> bool {
        self.nodes.first().is_some_and(|source| std::ptr::eq(source.kind, &nodes::batch::KIND))
    }

    /// The nodes as DOT shows them, which leaves out the source of a batch task.
    fn shown(&self) -> Vec<usize> {
        self.walk().into_iter().filter(|&node| node > 0 || !self.is_batch()).collect()
    }

    /// The order in which Kapacitor walks a graph: depth first from each source, beginning with the last,
    /// children before parents, and then reversed. The branch that was linked last comes first.
    pub fn walk(&self) -> Vec<usize> {
        let mut order = Vec::with_capacity(self.nodes.len());
        let mut seen = vec![false; self.nodes.len()];
        let sources = (0..self.nodes.len()).rev().filter(|&node| node == 0 || self.nodes[node].is_tap());
        for source in sources {
            if std::mem::replace(&mut seen[source], true) {
                continue;
            }

            // Each entry is a node and the number of its visited children. This is not recursive,
            // because a script may chain ten thousand nodes.
            let mut stack = vec![(source, 0)];
            while let Some((node, visited)) = stack.pop() {
                match self.nodes[node].children.get(visited) {
                    None => order.push(node),
                    Some(&child) => {
                        stack.push((node, visited + 1));
                        if !std::mem::replace(&mut seen[child], true) {
                            stack.push((child, 0));
                        }
                    }
                }
            }
        }

        order.reverse();
        order
    }

    /// The graph of a task that does not run, in DOT.
    pub fn dot(&self, task: &str) -> String {
        let mut dot = format!("digraph {task} {{\n");
        for node in self.shown() {
            for &child in &self.nodes[node].children {
                dot.push_str(&format!("{} -> {};\n", self.name(node), self.name(child)));
            }
        }
        dot.push('}');
        dot
    }

    /// The graph of a running task with its statistics, in DOT.
    pub fn running_dot(&self, task: &str, stats: &dyn GraphStats, view: DotView) -> String {
        let walk = self.shown();
        let throughput = stats.throughput();
        let mut dot = match view {
            DotView::Attributes => format!("digraph {task} {{\ngraph [throughput=\"{throughput}\"];\n"),
            DotView::Labels => format!(
                "digraph {task} {{\ngraph [label=\"Throughput: {throughput}\" forcelabels=true pad=\"0.8,0.5\"];\n"
            ),
        };

        for &node in &walk {
            let node_stats = stats.node(node);
            let name = self.name(node);
            dot.push_str(&match view {
                DotView::Attributes => {
                    let all: String =
                        node_stats.iter().map(|(key, value)| format!("{key}=\"{value}\" ")).collect();
                    format!("\n{name} [{all}];\n")
                }
                DotView::Labels => {
                    let all: Vec<String> =
                        node_stats.iter().map(|(key, value)| format!("{key}={value}")).collect();
                    format!("\n{name} [xlabel=\"{}\"];\n", all.join("\\r"))
                }
            });

            for &child in walk.iter().filter(|child| self.nodes[node].children.contains(child)) {
                let to = self.name(child);
                let n = stats.edge(node, child);
                dot.push_str(&match view {
                    DotView::Attributes => format!("{name} -> {to} [processed=\"{n}\"];\n"),
                    DotView::Labels => format!("{name} -> {to} [label=\"processed={n}\"];\n"),
                });
            }
        }

        dot.push('}');
        dot
    }
}
