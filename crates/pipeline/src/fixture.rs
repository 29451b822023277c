//! What the tests of several modules share: [`node`] runs one node without a pipeline, [`reference`] compares
//! it with a model, and [`script`] runs points through a whole task.

pub mod node;
pub mod reference;
pub mod script;

use crate::compile::compile;
use crate::{Server, Task};
use std::collections::BTreeMap;
use std::sync::Arc;
use tick::{Mode, TaskType};

/// A stream task for one shard that reads `db.rp`.
pub fn task(script: &str) -> Arc<Task> {
    named_task("t", script, 1)
}

/// A stream task for `shards` shards that reads `db.rp`.
pub fn named_task(id: &str, script: &str, shards: usize) -> Arc<Task> {
    let program = tick::parse(script).expect("a script");
    let compiled = compile(&program, TaskType::Stream, &BTreeMap::new(), Mode::Task).expect("it compiles");
    let dbrps = vec![("db".into(), "rp".into())];
    Arc::new(Task::build(id.into(), dbrps, compiled.graph, &Server::default(), shards).expect("it builds"))
}
