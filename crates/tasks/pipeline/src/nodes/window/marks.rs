//! Barriers in windows by time. A barrier that reaches the emission time triggers the batch, as a point
//! would. Barriers are not passed on.

use crate::edge::{Batch, Flow, Mark, Message};
use crate::node::{Cx, Node};
use crate::state::States;
use model::{Origin, Time};

/// The origin of points in a window that was started by a barrier. Kapacitor names the batches of a window
/// after the message that started it.
pub fn origin() -> Origin {
    Origin { db: "".into(), rp: "".into(), name: "barrier".into() }
}

/// Handles marks. `barrier` returns the batches that a barrier triggers. The batches of a group are sent
/// before the mark that ends it.
pub fn apply<N: Node>(
    node: &N,
    cx: &mut Cx<'_>,
    states: &mut States<N::State>,
    marks: Vec<Mark>,
    mut barrier: impl FnMut(&mut Cx<'_>, &mut States<N::State>, u32, Time) -> Vec<Batch>,
) -> Vec<Flow> {
    let mut batches = Vec::new();
    let mut deletions = Vec::new();
    for mark in marks {
        match mark {
            Mark::Barrier { group, time } => {
                cx.seen.add_all([group]);
                batches.extend(barrier(cx, states, group, time));
            }
            Mark::Delete { .. } => {
                node.forget_marked(cx, states, &[mark]);
                deletions.push(mark);
            }
        }
    }

    let mut flows = Vec::new();
    if !batches.is_empty() {
        flows.push(Flow::Data(Message::Batches(batches)));
    }
    if !deletions.is_empty() {
        flows.push(Flow::Marks(deletions));
    }
    flows
}
