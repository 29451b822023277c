//! The catalog in RocksDB, which is a checkpoint of a log of commands. In a cluster that is the control group's log. A single
//! server keeps the commands since the checkpoint beside it.

use crate::catalog_lock::CatalogLock;
use crate::error::Error;
use catalog::{Catalog, Command, Encoding, codec};
use cluster::raft::Position;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use store::{Batch, Family, Format, State};

/// Interval between checkpoints of alert traffic. Other changes are saved immediately.
pub const SAVE_INTERVAL: Duration = Duration::from_secs(5);

/// The number of changed alerts that causes an early save. A checkpoint locks the catalog, and needs about 2
/// KB of memory for each.
pub const UNSAVED_ALERTS_MAX: usize = 1 << 14;

/// Key of the checkpoint's position in the control group's log.
const POSITION: &[u8] = b"position/control";

/// Precedes the index in the keys of a single server's commands.
const COMMANDS: &[u8] = b"command/";

pub struct CatalogStore {
    state: Arc<State>,
    format: Format,
    /// Locked during a write, and before the catalog.
    writer: Mutex<Writer>,
    positions: Mutex<Positions>,
}

#[derive(Default)]
struct Writer {
    /// The checkpoint that remains after a failed write.
    unwritten: Option<Checkpoint>,
    /// The indexes of the commands that the next checkpoint deletes.
    logged: Vec<u64>,
    /// The data directory is known to have at least this format.
    format: u32,
    /// The store has the records of an outdated version, which the next checkpoint replaces.
    has_old_records: bool,
}

/// The changes of the catalog up to a position.
struct Checkpoint {
    changes: Batch,
    position: Option<Position>,
    version: u32,
}

/// In the control group's log. A single server has none.
#[derive(Clone)]
pub struct Positions {
    /// Changes only while the catalog is locked.
    pub applied: Option<Position>,
    pub saved: Option<Position>,
}

/// The keys and values of a stored catalog.
pub type Records = Vec<(Vec<u8>, Vec<u8>)>;

/// Loads the checkpoint. A single server's later commands are applied, and saved unless the catalog awaits its conversion.
pub fn load_catalog(state: &State) -> Result<Catalog, Error> {
    let mut catalog = convert::load(&read_all(state, Family::Control, b"")?)?;
    let mut batch = Batch::new();
    for (key, command) in read_all(state, Family::Raft, COMMANDS)? {
        let index = key.last_chunk().map_or(0, |index| u64::from_be_bytes(*index));
        // A command that is rejected now was also rejected the first time.
        let _ = catalog.apply(index, &convert::decode_command(&command)?);
        batch.delete(Family::Raft, key);
    }

    if !batch.is_empty() && !catalog.awaits_conversion() {
        batch.append(changes(&mut catalog));
        catalog.forget_changes();
        state.write(&batch, true)?;
    }
    Ok(catalog)
}

/// Confirms the conversion of a catalog that no other member shares, if it awaits that. The batch replaces the old records.
pub fn confirm_conversion(catalog: &mut Catalog) -> Batch {
    let mut batch = Batch::new();
    if catalog.awaits_conversion() {
        catalog.confirm_conversion();
        batch.delete_prefix(Family::Control, b"");
        batch.delete_prefix(Family::Raft, COMMANDS);
        batch.append(changes(catalog));
    }
    batch
}

fn read_all(state: &State, family: Family, prefix: &[u8]) -> store::Result<Records> {
    let mut pairs = Vec::new();
    state.scan(family, prefix, |key, value| pairs.push((key.to_vec(), value.to_vec())))?;
    Ok(pairs)
}

/// Drains the catalog's unsaved changes into a batch.
pub fn changes(catalog: &mut Catalog) -> Batch {
    batch_of(catalog.take_changes())
}

fn batch_of(changes: Vec<catalog::Change>) -> Batch {
    let mut batch = Batch::new();
    for (key, value) in changes {
        match value {
            Some(value) => batch.put(Family::Control, key, codec::compress(value)),
            None => batch.delete(Family::Control, key),
        }
    }
    batch
}

pub(crate) fn has_position(state: &State) -> store::Result<bool> {
    Ok(state.get(Family::Raft, POSITION)?.is_some())
}

fn command_key(index: u64) -> Vec<u8> {
    [COMMANDS, &index.to_be_bytes()].concat()
}

impl CatalogStore {
    /// `catalog` is the one that was loaded from `state`.
    pub fn open(state: Arc<State>, format: Format, catalog: &Catalog) -> Result<CatalogStore, Error> {
        let saved = state.get(Family::Raft, POSITION)?.map(|bytes| Position::decode(&bytes));
        let saved = saved.transpose().map_err(Error::cluster)?;
        let positions = Mutex::new(Positions { applied: saved.clone(), saved });
        let writer = Mutex::new(Writer { has_old_records: catalog.awaits_conversion(), ..Writer::default() });
        Ok(CatalogStore { state, format, writer, positions })
    }

    pub fn positions(&self) -> Positions {
        self.positions.lock().clone()
    }

    pub fn set_applied(&self, position: Position) {
        self.positions.lock().applied = Some(position);
    }

    /// Logs the commands of a single server before they are applied. Blocks until they are durable.
    pub fn log(&self, commands: &[(u64, Command)], encoding: Encoding) -> store::Result<()> {
        let mut batch = Batch::new();
        for (index, command) in commands {
            batch.put(Family::Raft, command_key(*index), codec::compress(command.encode(encoding)));
        }
        let mut writer = self.writer.lock();
        self.state.write(&batch, true)?;
        writer.logged.extend(commands.iter().map(|(index, _)| index));
        Ok(())
    }

    /// Makes a checkpoint if anything has changed. Blocks until it is durable.
    pub fn save(&self, catalog: &CatalogLock) -> store::Result<()> {
        let mut writer = self.writer.lock();
        // While writes fail, further changes stay in the catalog, which has each key only once.
        self.write(&mut writer)?;
        writer.unwritten = self.take_checkpoint(catalog, &mut writer);
        self.write(&mut writer)
    }

    /// The stored records and their position, while they are those of an outdated version. Another member converts them itself.
    pub(crate) fn old_checkpoint(&self) -> store::Result<Option<(Records, Position)>> {
        let writer = self.writer.lock();
        if !writer.has_old_records {
            return Ok(None);
        }
        Ok(Some((read_all(&self.state, Family::Control, b"")?, self.positions().saved.unwrap_or_default())))
    }

    /// Stores another member's [`Self::old_checkpoint`] as it is, so that the release that wrote it can still read it.
    pub(crate) fn install_old_checkpoint(&self, records: &Records, position: &Position) -> store::Result<()> {
        let mut batch = Batch::new();
        batch.delete_prefix(Family::Control, b"");
        for (key, value) in records {
            batch.put(Family::Control, key.clone(), value.clone());
        }
        batch.put(Family::Raft, POSITION, position.encode());

        let mut writer = self.writer.lock();
        self.state.write(&batch, true)?;
        writer.has_old_records = true;
        self.positions.lock().saved = Some(position.clone());
        Ok(())
    }

    fn take_checkpoint(&self, catalog: &CatalogLock, writer: &mut Writer) -> Option<Checkpoint> {
        let mut catalog = catalog.write();
        // The catalog is still new while an old checkpoint is being installed.
        if catalog.awaits_conversion() || (writer.has_old_records && catalog.is_new()) {
            // The old checkpoint and its log stay untouched until the members agree on the converted catalog.
            return None;
        }

        let changed = catalog.take_changes();
        let Positions { applied, saved } = self.positions();
        let index = catalog.applied();
        let version = catalog.version();
        drop(catalog);

        let mut changes = Batch::new();
        if writer.has_old_records {
            changes.delete_prefix(Family::Control, b"");
        }
        changes.append(batch_of(changed));
        for command in writer.logged.extract_if(.., |command| *command <= index) {
            changes.delete(Family::Raft, command_key(command));
        }

        if let Some(position) = applied.as_ref()
            && applied != saved
        {
            changes.put(Family::Raft, POSITION, position.encode());
        }
        (!changes.is_empty()).then_some(Checkpoint { changes, position: applied, version })
    }

    fn write(&self, writer: &mut Writer) -> store::Result<()> {
        let Some(checkpoint) = &writer.unwritten else { return Ok(()) };
        if writer.format < checkpoint.version {
            // Older builds must refuse the directory from here on.
            self.format.raise(checkpoint.version)?;
            writer.format = checkpoint.version;
        }

        self.state.write(&checkpoint.changes, true)?;
        self.positions.lock().saved = checkpoint.position.clone();
        writer.unwritten = None;
        writer.has_old_records = false;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::Ordering::Relaxed;

    #[test]
    fn failed_checkpoints_do_not_pile_up() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = store::DataDir::open(dir.path()).unwrap();
        let state = Arc::new(State::open(data_dir.state_dir()).unwrap());
        let store = CatalogStore::open(state.clone(), data_dir.format(), &Catalog::new()).unwrap();
        let catalog = CatalogLock::new(Catalog::new());
        state.simulated().is_full.store(true, Relaxed);

        for index in 1..=100 {
            catalog.write().apply(index, &Command::DeleteTask { id: "t".into() }).unwrap();
            store.save(&catalog).unwrap_err();
        }

        let first = store.writer.lock().unwritten.as_ref().unwrap().changes.bytes() as u64;
        state.simulated().is_full.store(false, Relaxed);
        store.save(&catalog).unwrap();

        let written = state.simulated().written_bytes.load(Relaxed);
        assert!((first + 1..=2 * first).contains(&written), "{written} bytes, of which {first} failed");
        assert_eq!(load_catalog(&state).unwrap().applied(), 100);
    }
}
