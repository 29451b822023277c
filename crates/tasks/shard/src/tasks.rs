//! The tasks that this member has built. Router, shards and statistics share them.

use crate::definition::{Definition, DefinitionError, Run};
use parking_lot::Mutex;
use pipeline::Server;
use pipeline::memory::Meter;
use pipeline::task::Task;
use std::collections::BTreeMap;
use std::sync::Arc;

pub struct Tasks {
    /// The facts that templates may name. The id of the cluster is not known at the start.
    server: Box<dyn Fn() -> Server + Send + Sync>,
    shards: u32,
    /// Measures the memory of what is built.
    meter: Meter,
    /// By encoded run.
    built: Mutex<BTreeMap<Vec<u8>, Arc<Task>>>,
    /// The task that is about to be started, with its definition.
    prepared: Mutex<Option<(Definition, Arc<Task>)>>,
}

impl Tasks {
    pub fn new(shards: u32, server: impl Fn() -> Server + Send + Sync + 'static) -> Tasks {
        let built = Mutex::default();
        let prepared = Mutex::default();
        Tasks { server: Box::new(server), shards, meter: || 0, built, prepared }
    }

    /// The facts about this server that tasks are built with.
    pub fn server(&self) -> Server {
        (self.server)()
    }

    pub fn with_meter(self, meter: Meter) -> Tasks {
        Tasks { meter, ..self }
    }

    /// Builds a task that is about to start. [`Self::build`] reuses the result for its run.
    pub fn prepare(&self, definition: &Definition) -> Result<Arc<Task>, DefinitionError> {
        let task = self.build_measured(definition)?;
        *self.prepared.lock() = Some((definition.clone(), task.clone()));
        Ok(task)
    }

    fn build_measured(&self, definition: &Definition) -> Result<Arc<Task>, DefinitionError> {
        let before = (self.meter)();
        let mut task = definition.build(&(self.server)(), self.shards)?;
        if let Some(task) = Arc::get_mut(&mut task) {
            task.bytes = usize::try_from((self.meter)() - before).unwrap_or_default();
        }
        Ok(task)
    }

    /// Builds a task for a single private shard. `task_master` is the prefix of its anonymous topics.
    pub fn build_unsharded(
        &self,
        definition: &Definition,
        task_master: &str,
    ) -> Result<Arc<Task>, DefinitionError> {
        definition.build(&Server { task_master: task_master.to_owned(), ..(self.server)() }, 1)
    }

    /// The task of an encoded [`Run`], built now if it is new.
    pub fn build(&self, run: &[u8]) -> Result<Arc<Task>, String> {
        if let Some(task) = self.built.lock().get(run) {
            return Ok(task.clone());
        }

        let definition = Definition::decode(&Run::decode(run)?.definition)?;
        let prepared = self.prepared.lock().take_if(|(prepared, _)| *prepared == definition);
        let built = match prepared {
            Some((_, task)) => task,
            None => {
                self.build_measured(&definition).map_err(|error| format!("{}: {error}", definition.id))?
            }
        };

        // Another thread may have been faster. All must share one task.
        Ok(self.built.lock().entry(run.to_vec()).or_insert(built).clone())
    }

    /// Like [`Self::build`], but logs the error.
    pub fn build_or_log(&self, run: &[u8]) -> Option<Arc<Task>> {
        let built = self.build(run);
        built
            .inspect_err(|error| {
                tracing::error!(
                    error,
                    "a task does not build on this member; are all members of one version?"
                );
            })
            .ok()
    }

    /// Forgets the tasks of runs that have ended. If more than `count` remain, because a log was replayed, only the `wanted`
    /// ones stay.
    pub fn forget(&self, ended: &[Arc<Run>], count: usize, wanted: impl Fn(&Arc<Task>) -> bool) {
        let mut built = self.built.lock();
        for run in ended {
            built.remove(&run.encode());
        }
        if built.len() > count {
            built.retain(|_, task| wanted(task));
        }
    }
}
