//! What the tests of several modules share: [`node`] runs one node without a pipeline, [`reference`] compares
//! it with a model, and [`script`] runs points through a whole task.

pub mod node;
pub mod reference;
pub mod script;

use crate::checkpoint::{Error, Sink, Source, Visitor};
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

/// The keys and values of checkpoints.
pub struct Store(pub BTreeMap<Vec<u8>, Vec<u8>>);

impl Sink for Store {
    fn put(&mut self, key: Vec<u8>, value: Vec<u8>) {
        self.0.insert(key, value);
    }

    fn delete_prefix(&mut self, prefix: Vec<u8>) {
        self.0.retain(|key, _| !key.starts_with(&prefix));
    }
}

impl Source for Store {
    fn scan(&self, prefix: &[u8], visit: Visitor<'_>) -> Result<(), Error> {
        let below = self.0.iter().filter(|(key, _)| key.starts_with(prefix));
        below.into_iter().try_for_each(|(key, value)| visit(key, value))
    }
}
