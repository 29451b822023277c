//! Converts format 1 to format 2. The segment log, Raft's marks, points and most of the catalog are the same in both.
//!
//! * [`control`]: commands and catalog values.
//! * [`runs`]: task definitions and runs. A single server kept its runs only in the shards.
//! * [`checkpoint`] and [`nodes`]: the saved state of shards.
//! * [`log`]: entries. A single server wrote them without Raft's header.
//!
//! Entries keep their indexes and terms, and their conversion gives the same result on every member. So each member of a
//! cluster migrates by itself.

mod checkpoint;
mod control;
mod log;
mod nodes;
mod runs;

use crate::Cause;
use cluster::MemberId;
use pipeline::Server;
use runs::Runs;
use std::ops::ControlFlow;
use std::path::Path;
use store::{Batch, DataDir, Family, Log, State};

/// In the family of checkpoints: the number of shards.
const SHARDS: &[u8] = b"shards";

/// In Raft's family: the catalog's position in its log. Only members of a cluster have it.
const CONTROL_POSITION: &[u8] = b"position/control";

/// Bytes that are written to the store together.
const BATCH_BYTES: usize = 4 << 20;

/// The log and the state of a data directory.
struct Stores {
    log: Log,
    state: State,
}

struct Migration<'a> {
    old: Stores,
    new: Stores,
    me: MemberId,
    server: &'a Server,
    shards: u32,
    clustered: bool,
    runs: Runs,
}

impl Stores {
    fn open(dir: &Path) -> Result<Stores, Cause> {
        let (log, _) = Log::open(dir.join("log"), store::Options::default())?;
        Ok(Stores { log, state: State::open(dir.join("state"))? })
    }
}

/// Writes the converted log and state into `staging`, durably.
pub(crate) fn convert(
    data_dir: &DataDir,
    staging: &Path,
    me: MemberId,
    server: &Server,
) -> Result<(), Cause> {
    let old = Stores::open(data_dir.path())?;
    let shards = match old.state.get(Family::Checkpoints, SHARDS)?.map(<[u8; 4]>::try_from) {
        Some(Ok(bytes)) => u32::from_be_bytes(bytes),
        Some(Err(_)) => return Err(Cause::unreadable("the number of shards", "it is damaged")),
        // The first start ended before it stored anything.
        None => 0,
    };
    let clustered =
        old.state.get(Family::Raft, CONTROL_POSITION)?.is_some() || old.log.last_index(0).is_some();
    let new = Stores::open(staging)?;
    let mut migration = Migration { old, new, me, server, shards, clustered, runs: Runs::new(clustered) };

    migration.convert_catalog()?;
    migration.convert_values(Family::Raft, b"", |_, value| Ok(Some(value.to_vec())))?;
    migration.convert_values(Family::Checkpoints, SHARDS, |_, value| Ok(Some(value.to_vec())))?;
    migration.convert_control_log()?;
    for shard in 0..shards {
        // Every shard of a single server has the same tasks at the end of its log.
        let mut running = migration.convert_checkpoint(shard)?;
        migration.convert_shard_log(shard, &mut running)?;
        if shard == 0 && !clustered {
            migration.add_runs(&running)?;
        }
    }
    migration.check_catalog()?;

    let Stores { log, state } = &migration.new;
    log.append(&[]).and_then(|end| log.wait_durable(end))?;
    Ok(state.flush()?)
}

impl Migration<'_> {
    /// Copies the values under a prefix through `convert`, which gets the rest of each key. `None` drops a value.
    fn convert_values(
        &self,
        family: Family,
        prefix: &[u8],
        mut convert: impl FnMut(&[u8], &[u8]) -> Result<Option<Vec<u8>>, Cause>,
    ) -> Result<(), Cause> {
        let mut batch = Batch::new();
        let mut copy = |key: &[u8], value: &[u8]| -> Result<(), Cause> {
            if let Some(value) = convert(&key[prefix.len()..], value)? {
                batch.put(family, key, value);
            }
            if batch.bytes() >= BATCH_BYTES {
                self.new.state.write(&std::mem::take(&mut batch), false)?;
            }
            Ok(())
        };

        let mut result = Ok(());
        self.old.state.scan_from(family, prefix, prefix, |key, value| {
            result = copy(key, value);
            if result.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        result?;
        Ok(self.new.state.write(&batch, false)?)
    }

    fn put(&self, family: Family, key: Vec<u8>, value: Vec<u8>) -> Result<(), Cause> {
        let mut batch = Batch::new();
        batch.put(family, key, value);
        Ok(self.new.state.write(&batch, false)?)
    }
}
