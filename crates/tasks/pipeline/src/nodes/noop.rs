//! A node that passes everything on. If a node has no children but `|stats()` taps it, the compiler gives it
//! this child, so that its output has somewhere to go. No script can name the node, but it takes a number.

use crate::edge::Message;
use crate::node::{AnyNode, Build, Cx, Definition, Kind, Node};
use crate::state::States;

/// Not in the list, because no chain method makes it.
pub static KIND: Kind = Kind {
    name: "noop",
    stem: "noop",
    go: "NoOpNode",
    wants: None,
    provides: None,
    joins: false,
    grouped: false,
    create: |_| Ok(Box::new(Noop { refused: None })),
    properties: &[],
    counters: &[],
};

#[derive(Debug)]
pub struct Noop {
    /// The error if the parent cannot have children.
    pub refused: Option<String>,
}

impl Definition for Noop {
    fn is_stateful(&self) -> bool {
        false
    }

    fn is_transparent(&self) -> bool {
        true
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        match &self.refused {
            Some(why) => Err(why.clone()),
            None => Ok(Box::new(Operator)),
        }
    }
}

struct Operator;

impl Node for Operator {
    type State = ();

    fn feed(&self, _cx: &mut Cx<'_>, _states: &mut States<()>, inputs: &mut [Message]) -> Message {
        std::mem::take(&mut inputs[0])
    }
}
