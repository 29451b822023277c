//! The catalog in RocksDB, which is a checkpoint of a log of commands. In a cluster that is the control group's log. A single
//! server keeps the commands since the checkpoint beside it.

use crate::error::Error;
use catalog::{Catalog, Command, codec};
use cluster::raft::Position;
use parking_lot::{Mutex, RwLock};
use std::sync::Arc;
use std::time::Duration;
use store::{Batch, Family, Format, State};

/// Interval between checkpoints of alert traffic. Other changes are saved immediately.
pub const SAVE_INTERVAL: Duration = Duration::from_secs(5);

/// So many changed alerts are saved early. A checkpoint locks the catalog, and needs about 2 KB of memory for each.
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
    /// Changes that were taken from the catalog. They remain after a failed write.
    unwritten: Batch,
    /// The indexes of the commands that the next checkpoint deletes.
    logged: Vec<u64>,
    /// The data directory is known to have at least this format.
    format: u32,
}

/// In the control group's log. A single server has none.
#[derive(Clone)]
pub struct Positions {
    /// Changes only while the catalog is locked.
    pub applied: Option<Position>,
    pub saved: Option<Position>,
}

/// Loads the checkpoint. A single server's later commands are applied and saved.
pub fn load_catalog(state: &State) -> Result<Catalog, Error> {
    let mut catalog = frozen::load(read_all(state, Family::Control, b"")?)?;
    let mut batch = Batch::new();
    for (key, command) in read_all(state, Family::Raft, COMMANDS)? {
        let index = key.last_chunk().map_or(0, |index| u64::from_be_bytes(*index));
        // A command that is rejected now was also rejected the first time.
        let _ = frozen::apply(&mut catalog, index, &Command::decode(&command)?);
        batch.delete(Family::Raft, key);
    }
    if !batch.is_empty() {
        batch.append(changes(&mut catalog));
        catalog.forget_changes();
        state.write(&batch, true)?;
    }
    Ok(catalog)
}

fn read_all(state: &State, family: Family, prefix: &[u8]) -> store::Result<Vec<(Vec<u8>, Vec<u8>)>> {
    let mut pairs = Vec::new();
    state.scan(family, prefix, |key, value| pairs.push((key.to_vec(), value.to_vec())))?;
    Ok(pairs)
}

/// Drains the catalog's unsaved changes into a batch.
pub fn changes(catalog: &mut Catalog) -> Batch {
    batch_of(catalog.take_changes(), encoding(catalog))
}

fn batch_of(changes: Vec<catalog::Change>, encoding: fn(Vec<u8>) -> Vec<u8>) -> Batch {
    let mut batch = Batch::new();
    for (key, value) in changes {
        match value {
            Some(value) => batch.put(Family::Control, key, encoding(value)),
            None => batch.delete(Family::Control, key),
        }
    }
    batch
}

/// Converts an encoded record or command into its shortest form that all members can read.
pub(crate) fn encoding(catalog: &Catalog) -> fn(Vec<u8>) -> Vec<u8> {
    if frozen::is_active(catalog) { std::convert::identity } else { codec::compress }
}

pub(crate) fn has_position(state: &State) -> store::Result<bool> {
    Ok(state.get(Family::Raft, POSITION)?.is_some())
}

fn command_key(index: u64) -> Vec<u8> {
    [COMMANDS, &index.to_be_bytes()].concat()
}

impl CatalogStore {
    pub fn open(state: Arc<State>, format: Format) -> Result<CatalogStore, Error> {
        let saved = state.get(Family::Raft, POSITION)?.map(|bytes| Position::decode(&bytes));
        let saved = saved.transpose().map_err(Error::cluster)?;
        let positions = Mutex::new(Positions { applied: saved.clone(), saved });
        Ok(CatalogStore { state, format, writer: Mutex::default(), positions })
    }

    pub fn positions(&self) -> Positions {
        self.positions.lock().clone()
    }

    pub fn set_applied(&self, position: Position) {
        self.positions.lock().applied = Some(position);
    }

    /// Logs the commands of a single server before they are applied. Blocks until they are durable.
    pub fn log(&self, commands: &[(u64, Command)]) -> store::Result<()> {
        let mut batch = Batch::new();
        for (index, command) in commands {
            batch.put(Family::Raft, command_key(*index), codec::compress(command.encode()));
        }
        let mut writer = self.writer.lock();
        self.state.write(&batch, true)?;
        writer.logged.extend(commands.iter().map(|(index, _)| index));
        Ok(())
    }

    /// Makes a checkpoint if anything has changed. Blocks until it is durable.
    pub fn save(&self, catalog: &RwLock<Catalog>) -> store::Result<()> {
        let mut writer = self.writer.lock();
        let Writer { unwritten, logged, format } = &mut *writer;
        let mut catalog = catalog.write();
        let (changes, encoding) = (catalog.take_changes(), encoding(&catalog));
        for index in logged.extract_if(.., |index| *index <= catalog.applied()) {
            unwritten.delete(Family::Raft, command_key(index));
        }
        let (Positions { applied, saved }, version) = (self.positions(), catalog.version());
        drop(catalog);
        unwritten.append(batch_of(changes, encoding));
        if let Some(position) = applied.as_ref().filter(|_| applied != saved) {
            unwritten.put(Family::Raft, POSITION, position.encode());
        }
        if unwritten.is_empty() {
            return Ok(());
        }
        if *format < version {
            // Older builds must refuse the directory from here on.
            self.format.raise(version)?;
            *format = version;
        }
        self.state.write(unwritten, true)?;
        *unwritten = Batch::new();
        self.positions.lock().saved = applied;
        Ok(())
    }
}
