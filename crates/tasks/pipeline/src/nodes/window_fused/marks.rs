//! Barriers in a fused pair. The window's node passes them through. The function's node handles them as the
//! window would, and emits what the function would make of the batches.

use super::{CompletedWindows, FusedState, FusedWindow, PassThrough};
use crate::edge::{Flow, Mark};
use crate::node::{Cx, Node};
use crate::nodes::window::marks::origin;
use crate::state::States;

/// Handles marks for the window, which only counts its groups.
pub fn pass_through(
    node: &PassThrough,
    cx: &mut Cx<'_>,
    states: &mut States<()>,
    marks: Vec<Mark>,
) -> Vec<Flow> {
    for mark in &marks {
        match *mark {
            Mark::Barrier { group, .. } => cx.seen.add_all([group]),
            Mark::Delete { .. } => node.forget_marked(cx, states, std::slice::from_ref(mark)),
        }
    }
    vec![Flow::Marks(marks)]
}

impl FusedWindow {
    /// Handles marks for the function. The points of a group are sent before the mark that ends it.
    pub fn take_marks(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<FusedState>,
        marks: Vec<Mark>,
    ) -> Vec<Flow> {
        let mut done = CompletedWindows::default();
        let mut deletions = Vec::new();
        for mark in marks {
            match mark {
                Mark::Barrier { group, time } => {
                    let held = states.get(group);
                    if held.name.is_none() {
                        self.start(held, origin().name, time);
                    }
                    if time >= held.next_emit {
                        self.complete(cx, held, group, 0, time, &mut done);
                    }
                }
                Mark::Delete { group } => deletions.push((group, mark)),
            }
        }

        self.count(cx, &mut done);
        // Not earlier, because `count` adds the groups of completed windows to the groups seen.
        for (_, mark) in &deletions {
            self.forget_marked(cx, states, std::slice::from_ref(mark));
        }

        let mut flows = Vec::new();
        let points = done.points.into_message();
        if points.count() > 0 {
            flows.push(points.into());
        }
        if !deletions.is_empty() {
            flows.push(Flow::Marks(deletions.into_iter().map(|(_, mark)| mark).collect()));
        }
        flows
    }
}
