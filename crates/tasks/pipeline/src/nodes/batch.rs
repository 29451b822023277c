//! `batch`: the source of a batch task. It has no operator: each query below it runs on its own schedule.

use crate::edge::EdgeKind;
use crate::node::{AnyNode, Build, Definition, Kind};

/// Not in the list, because `batch` is a name and not a chain method.
pub static KIND: Kind = Kind {
    name: "batch",
    stem: "batch",
    go: "BatchNode",
    wants: None,
    provides: Some(EdgeKind::Batch),
    joins: false,
    grouped: false,
    create: |_| Ok(Box::new(Batch)),
    properties: &[],
    counters: &[],
};

#[derive(Debug)]
pub struct Batch;

impl Definition for Batch {
    fn is_stateful(&self) -> bool {
        false
    }

    fn build(&self, _cx: &Build<'_>) -> Result<Box<dyn AnyNode>, String> {
        Err("the source of a batch task does nothing itself".into())
    }
}
