//! Node numbers, edges and their order in DOT are those of Kapacitor. `numbering.tsv` has scripts
//! with the nodes and edges that Kapacitor 1.5.7 shows for each, in order.

use pipeline::graph::{DotView, GraphStats};

struct NoStats;

impl GraphStats for NoStats {
    fn throughput(&self) -> String {
        "0.00 points/s".into()
    }

    fn node(&self, _node: usize) -> Vec<(&'static str, String)> {
        Vec::new()
    }

    fn edge(&self, _parent: usize, _child: usize) -> u64 {
        0
    }
}

/// Nodes and edges of a DOT, in its order.
fn walk(dot: &str) -> String {
    let named = dot.lines().skip(2).filter_map(|line| line.split_once(" [")).map(|(name, _)| name);
    named.map(|name| name.replace(" -> ", ">")).collect::<Vec<_>>().join(" ")
}

#[test]
fn graphs_are_kapacitors() {
    let mut wrong = Vec::new();
    let lines = include_str!("numbering.tsv").lines();
    for (script, expected) in lines.map(|line| line.split_once('\t').expect("a script and a walk")) {
        let script = script.replace("\\n", "\n");
        let graph = pipeline_cases::server::compile(&script)
            .unwrap_or_else(|error| panic!("{script}: {error}"))
            .graph;
        let got = walk(&graph.running_dot("T", &NoStats, DotView::Attributes));
        if got != expected {
            wrong.push(format!("{script}\n- {expected}\n+ {got}"));
        }
    }

    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
