//! Task definitions, and the runs that logs and checkpoints name them by.

use crate::transcode::{Result, transcode};
use model::Name;
use pipeline::nodes::deadman;
use shard::definition::Run;
use std::collections::BTreeMap;

/// Begins a run. A single server stored a definition in its place.
const RUN: &[u8] = b"\xff\xffRUN";

/// The revision of all runs of a single server. Later starts get higher ones, since defining a task takes an index.
const SINGLE_SERVER_REVISION: u64 = 1;

/// The tasks that run in a shard, by id.
pub type RunningTasks = BTreeMap<Name, Run>;

/// Converts runs.
pub struct Runs {
    clustered: bool,
    /// The revisions of the catalog's runs, by converted definition.
    revisions: BTreeMap<Vec<u8>, u64>,
}

/// Returns the task's id and its converted definition.
pub fn definition(old: &[u8]) -> Result<(Name, Vec<u8>)> {
    let mut id = Name::from("");
    let new = transcode(old, |t| {
        id = t.copy_value()?;
        t.copy::<(Vec<(Name, Name)>, String, BTreeMap<String, catalog::Var>, deadman::Settings)>()?;
        // The time zone and memory limit of whoever runs the task, and no user-defined functions.
        t.put(("", None::<u64>, BTreeMap::<String, ()>::new()))
    })?;
    Ok((id, new))
}

impl Runs {
    pub fn new(clustered: bool) -> Runs {
        Runs { clustered, revisions: BTreeMap::new() }
    }

    pub fn note_catalog_run(&mut self, revision: u64, definition: Vec<u8>) {
        self.revisions.insert(definition, revision);
    }

    /// Converts what a shard stores of a task. Returns the task's id too.
    pub fn convert(&self, old: &[u8]) -> Result<(Name, Run)> {
        let (revision, old) = match old.strip_prefix(RUN) {
            Some(run) => {
                postcard::from_bytes::<(u64, &[u8])>(run).map(|(revision, old)| (Some(revision), old))?
            }
            None => (None, old),
        };
        let (id, definition) = definition(old)?;

        // A task from before its server bootstrapped a cluster is the catalog's run with the same definition.
        let adopted = || self.revisions.get(&definition).copied().unwrap_or_default();
        let revision = if self.clustered { revision.unwrap_or_else(adopted) } else { SINGLE_SERVER_REVISION };
        Ok((id, Run { revision, since: revision, definition }))
    }
}
