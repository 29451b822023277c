//! The parts of scripts that tests reach.

use super::test::line_of;
use crate::{PreparedTask, Script};
use model::Level;
use pipeline::nodes::alert::Alert;
use std::any::Any;
use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};
use std::sync::atomic::Ordering::Relaxed;

/// By the path of the script.
#[derive(Debug, Default)]
pub struct Coverage(BTreeMap<String, Parts>);

/// Nodes, and the ways that points can take at conditions. Each with its line and whether a test got there.
#[derive(Debug, Default)]
struct Parts {
    nodes: BTreeMap<(usize, String), bool>,
    branches: BTreeMap<(usize, String), bool>,
}

impl Coverage {
    pub(super) fn add(&mut self, script: &Script, prepared: &PreparedTask) {
        let task = &prepared.task;
        let parts = self.0.entry(script.path.clone()).or_default();
        for (at, node) in task.graph.nodes.iter().enumerate() {
            // The inner nodes of a deadman, and the probes, have no place in the script.
            let Some(line) = line_of(&script.text, task, at) else { continue };
            let name = &task.names[at];
            let stats = task.stats(at);
            let works = stats.collected.get() + stats.emitted.get() > 0;
            *parts.nodes.entry((line, format!("{name} gets no points"))).or_default() |= works;

            let mut branch =
                |text: String, taken: bool| *parts.branches.entry((line, text)).or_default() |= taken;
            if node.kind.name == "where" {
                let points = |node| prepared.summaries.get(&node).map_or(0, |summary| summary.lock().points);
                let received = points(node.parents[0]);
                let passed = points(at);
                branch(format!("{name} passes no point"), passed > 0);
                branch(format!("{name} drops no point"), passed < received);
            }

            let definition: &dyn Any = &*node.definition;
            if let Some(alert) = definition.downcast_ref::<Alert>() {
                for level in [Level::Ok].into_iter().chain(alert.rules().map(|(level, _)| level)) {
                    let count = stats.counters[2 + level as usize].load(Relaxed);
                    let never =
                        if level == Level::Ok { "recovers".to_owned() } else { format!("becomes {level}") };
                    branch(format!("{name} never {never}"), count > 0);
                }
            }
        }
    }
}

impl Display for Coverage {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for (path, Parts { nodes, branches }) in &self.0 {
            let reached = |parts: &BTreeMap<_, bool>| parts.values().filter(|reached| **reached).count();
            writeln!(
                f,
                "Coverage of {path}: {} of {} nodes, {} of {} branches",
                reached(nodes),
                nodes.len(),
                reached(branches),
                branches.len()
            )?;

            let mut missing: Vec<_> =
                nodes.iter().chain(branches).filter(|(_, reached)| !**reached).collect();
            missing.sort();
            for ((line, what), _) in missing {
                writeln!(f, "  line {line}: {what}")?;
            }
        }
        Ok(())
    }
}
