//! The graph of a task as SVG: points flow from top to bottom.

use crate::text::{count, short};
use crate::url::page;
use maud::{Html, html};

/// Larger graphs are only listed.
const NODES_MAX: usize = 150;

const WIDTH: f32 = 150.0;
const HEIGHT: f32 = 36.0;
/// From one row or column to the next.
const STEP: (f32, f32) = (170.0, 74.0);
const MARGIN: f32 = 4.0;

pub struct Node {
    pub name: String,
    /// Indexes of the nodes that it reads from, which come before it.
    pub parents: Vec<usize>,
    /// Messages that it has sent to each of its children.
    pub sent: u64,
    pub errors: u64,
}

/// The row of each node, and the columns through which each edge goes: that of the parent, those that it passes, and
/// that of the child.
#[derive(Debug, PartialEq)]
struct Layout {
    rows: Vec<usize>,
    columns: Vec<f32>,
    edges: Vec<(usize, usize, Vec<f32>)>,
    width: f32,
}

/// A place in a row: a node, or an edge that passes.
#[derive(Clone, Copy, PartialEq)]
enum Item {
    Node(usize),
    /// The edge with this number.
    Edge(usize),
}

fn lay_out(nodes: &[Node]) -> Layout {
    let mut rows = vec![0; nodes.len()];
    for (at, node) in nodes.iter().enumerate() {
        rows[at] = node.parents.iter().map(|&parent| rows[parent] + 1).max().unwrap_or(0);
    }

    let edges = nodes
        .iter()
        .enumerate()
        .flat_map(|(child, node)| node.parents.iter().map(move |&parent| (parent, child)));
    let mut edges: Vec<(usize, usize, Vec<f32>)> =
        edges.map(|(parent, child)| (parent, child, Vec::new())).collect();
    let mut columns = vec![0.0; nodes.len()];
    let mut width: f32 = 0.0;

    for row in 0..=rows.iter().copied().max().unwrap_or(0) {
        let of_row = (0..nodes.len()).filter(|&node| rows[node] == row).map(Item::Node);
        let passing = (0..edges.len()).filter(|&edge| rows[edges[edge].0] < row && row < rows[edges[edge].1]);

        // Each item is centered below its parents.
        let wanted = |item: Item| -> f32 {
            match item {
                Item::Node(node) => {
                    let parents = edges.iter().filter(|(_, child, _)| *child == node);
                    let above: Vec<f32> = parents
                        .map(|(parent, _, path)| path.last().copied().unwrap_or(columns[*parent]))
                        .collect();
                    above.iter().sum::<f32>() / above.len().max(1) as f32
                }
                Item::Edge(edge) => edges[edge].2.last().copied().unwrap_or(columns[edges[edge].0]),
            }
        };

        let mut items: Vec<(f32, Item)> =
            of_row.chain(passing.map(Item::Edge)).map(|item| (wanted(item), item)).collect();
        items.sort_by(|(a, _), (b, _)| a.total_cmp(b));

        // Siblings spread evenly around the place that they want.
        let mut next = f32::MIN;
        for at in 0..items.len() {
            let (wanted, item) = items[at];
            let siblings = items[at..].iter().take_while(|(other, _)| *other == wanted).count();
            let begins = at == 0 || items[at - 1].0 != wanted;
            let column = if begins { wanted - (siblings - 1) as f32 / 2.0 } else { next };
            let column = column.max(next);
            next = column + 1.0;

            match item {
                Item::Node(node) => columns[node] = column,
                Item::Edge(edge) => edges[edge].2.push(column),
            }
        }
    }

    let all = || columns.iter().copied().chain(edges.iter().flat_map(|(_, _, path)| path.iter().copied()));
    let left = all().fold(f32::MAX, f32::min);
    width = width.max(all().fold(f32::MIN, f32::max) - left + 1.0);

    for column in &mut columns {
        *column -= left;
    }
    for column in edges.iter_mut().flat_map(|(_, _, path)| path) {
        *column -= left;
    }
    Layout { rows, columns, edges, width }
}

fn center(column: f32) -> f32 {
    MARGIN + column * STEP.0 + WIDTH / 2.0
}

fn top(row: usize) -> f32 {
    MARGIN + row as f32 * STEP.1
}

/// `task` is the id that the links of the nodes have. The source has no link, since it has no page.
pub fn graph(task: &str, nodes: &[Node]) -> Html {
    if nodes.is_empty() || nodes.len() > NODES_MAX {
        return html! {};
    }

    let layout = lay_out(nodes);
    let width = layout.width * STEP.0 - (STEP.0 - WIDTH) + 2.0 * MARGIN;
    let height = top(layout.rows.iter().copied().max().unwrap_or(0)) + HEIGHT + MARGIN;
    html! {
        div.scroll.graph role="region" aria-label="Graph" tabindex="0" {
            svg width=(width) height=(height) viewBox={ "0 0 " (width) " " (height) } {
                @for edge in &layout.edges { (draw_edge(edge, &layout, nodes[edge.0].sent)) }
                @for (at, node) in nodes.iter().enumerate() {
                    @let x = center(layout.columns[at]) - WIDTH / 2.0;
                    @let y = top(layout.rows[at]);
                    @if at == 0 { (draw(node, x, y)) } @else {
                        a href=(page(&["tasks", task, &node.name], &[])) { (draw(node, x, y)) }
                    }
                }
            }
        }
    }
}

fn draw(node: &Node, x: f32, y: f32) -> Html {
    html! {
        g.node.failing[node.errors > 0] {
            rect x=(x) y=(y) width=(WIDTH) height=(HEIGHT) rx="4" {}
            text x=(x + WIDTH / 2.0) y=(y + if node.errors > 0 { 15.0 } else { 23.0 }) { (short(&node.name, 20)) }
            @if node.errors > 0 { text.errors x=(x + WIDTH / 2.0) y=(y + 30.0) { (count(node.errors)) " errors" } }
        }
    }
}

fn draw_edge((parent, child, path): &(usize, usize, Vec<f32>), layout: &Layout, sent: u64) -> Html {
    let first = layout.rows[*parent];
    let columns =
        [layout.columns[*parent]].into_iter().chain(path.iter().copied()).chain([layout.columns[*child]]);
    let columns: Vec<f32> = columns.map(center).collect();
    let mut line = format!("M{} {}", columns[0], top(first) + HEIGHT);
    for (at, pair) in columns.windows(2).enumerate() {
        // Down through the row that it passes, then over to the next column.
        let from = top(first + at) + HEIGHT;
        let to = top(first + at + 1);
        let middle = f32::midpoint(from, to);
        line.push_str(&format!("V{from}C{} {middle} {} {middle} {} {to}", pair[0], pair[1], pair[1]));
    }

    let label = (
        f32::midpoint(columns[0], columns[1]) + 6.0,
        f32::midpoint(top(first) + HEIGHT, top(first + 1)) + 4.0,
    );
    html! {
        path.edge d=(line) {}
        text.sent x=(label.0) y=(label.1) { (count(sent)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(parents: &[&[usize]]) -> Vec<Node> {
        let node = |(at, parents): (usize, &&[usize])| Node {
            name: format!("n{at}"),
            parents: parents.to_vec(),
            sent: 1,
            errors: 0,
        };
        parents.iter().enumerate().map(node).collect()
    }

    #[test]
    fn a_chain_is_straight_and_branches_stand_beside_each_other() {
        let chain = lay_out(&nodes(&[&[], &[0], &[1]]));
        assert_eq!((chain.rows, chain.columns, chain.width), (vec![0, 1, 2], vec![0.0; 3], 1.0));
        // Two branches, one longer than the other, that a join brings together.
        let joined = lay_out(&nodes(&[&[], &[0], &[0], &[1], &[2, 3]]));
        assert_eq!(joined.rows, [0, 1, 1, 2, 3]);
        assert_eq!(joined.columns, [0.5, 0.0, 1.0, 0.0, 0.5]);
        let passing = joined.edges.iter().find(|(parent, child, _)| (*parent, *child) == (2, 4));
        assert_eq!(passing.map(|(_, _, path)| path.clone()), Some(vec![1.0]), "it does not cross a node");
    }

    #[test]
    fn no_two_nodes_have_one_place() {
        let parents: Vec<Vec<usize>> = (0..NODES_MAX)
            .map(|at| if at == 0 { vec![] } else { vec![at / 3, (at - 1).saturating_sub(at % 2)] })
            .collect();
        let parents: Vec<&[usize]> = parents.iter().map(Vec::as_slice).collect();
        let layout = lay_out(&nodes(&parents));
        for node in 0..NODES_MAX {
            for other in 0..node {
                let is_separate = (layout.columns[node] - layout.columns[other]).abs() >= 1.0;
                assert!(layout.rows[node] != layout.rows[other] || is_separate, "{other} and {node}");
            }
        }
    }
}
