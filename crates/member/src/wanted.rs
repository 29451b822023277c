//! The tasks that should run.

use parking_lot::Mutex;
use pipeline::task::Task;
use shard::definition::Run;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::watch;

/// The tasks that should run, by id.
pub type Wanted = BTreeMap<String, (Run, Arc<Task>)>;

#[derive(Default)]
pub struct Runs {
    pub known: Mutex<Known>,
    /// The catalog's index up to which the router knows the tasks.
    pub routed: watch::Sender<u64>,
}

#[derive(Default)]
pub struct Known {
    /// The catalog's index.
    pub index: u64,
    /// Revisions of all runs, including tasks that fail to build here. Each revision identifies one command.
    pub revisions: Vec<u64>,
    pub wanted: Arc<Wanted>,
}

impl Runs {
    /// The tasks that should run, and the catalog index that they reflect.
    pub fn wanted(&self) -> (u64, Arc<Wanted>) {
        let known = self.known.lock();
        (known.index, known.wanted.clone())
    }
}
