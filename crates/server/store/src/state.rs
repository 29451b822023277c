//! Small or keyed state in RocksDB: the catalog, alert state, checkpoints, and the votes and purge marks of
//! Raft groups.

mod batch;
mod damage;
mod options;
mod simulated;

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use rocksdb::checkpoint::Checkpoint;
use rocksdb::{
    ColumnFamily, DB, DBRawIterator, ErrorKind, FlushOptions, ReadOptions, WriteBatch, WriteOptions,
};

use self::batch::Change;
pub use self::batch::{Batch, Family};
pub use self::simulated::SimulatedFaults;
use crate::error::{Error, Result};
use crate::files;
use crate::flushes::Flushes;

/// An open RocksDB. Usable from any number of threads; dropping it closes the files.
pub struct State {
    path: PathBuf,
    /// `None` only while the database is reopened, and after a failure of that until an attempt succeeds.
    db: Mutex<Option<Arc<DB>>>,
    /// Set when a write met a full disk. RocksDB refuses all writes from then on until it is reopened.
    full: AtomicBool,
    /// RocksDB's first report of a damaged file.
    damage: Mutex<Option<String>>,
    flushes: Flushes,
    simulated: SimulatedFaults,
}

/// Free bytes below which reopening RocksDB would only fail again.
const FREE_MIN: u64 = 8 << 20;

/// Free bytes that other writers are unlikely to use up during a flush.
const UNLOGGED_FREE_MIN: u64 = 256 << 20;

impl State {
    /// Opens the state in the directory `dir`, creating it when missing.
    ///
    /// # Errors
    /// [`Error::Locked`] when another process has it open, [`Error::Corrupt`] when its files are
    /// damaged, [`Error::DiskFull`], or [`Error::State`] with RocksDB's message.
    pub fn open(dir: impl AsRef<Path>) -> Result<State> {
        let path = dir.as_ref().to_owned();
        files::create_own_dir(&path)?;
        let db = Mutex::new(Some(Arc::new(open_db(&path, false)?)));
        let simulated = SimulatedFaults::new(&path);
        Ok(State {
            path,
            db,
            full: AtomicBool::new(false),
            damage: Mutex::default(),
            flushes: Flushes::default(),
            simulated,
        })
    }

    /// Returns the database, and reopens it first if an earlier attempt failed.
    fn db(&self) -> Result<Arc<DB>> {
        let mut db = self.db.lock();
        match &*db {
            Some(db) => Ok(Arc::clone(db)),
            None => Ok(Arc::clone(db.insert(Arc::new(open_db(&self.path, self.damage().is_some())?)))),
        }
    }

    /// Reopens the database once there is space for `needed` bytes, since RocksDB does not recover from a
    /// full disk by itself.
    fn recover(&self, needed: u64) -> Result<()> {
        let full = || Error::DiskFull { path: self.path.clone(), needed };
        let free = files::free_bytes(&self.path)?;
        if free < FREE_MIN.max(needed.saturating_mul(2)) {
            return Err(full());
        }

        let mut db = self.db.lock();
        if !self.full.load(Ordering::SeqCst) {
            return Ok(());
        }

        if let Some(open) = db.take() {
            // Another thread still reads from it. The next write tries again.
            if let Err(used) = Arc::try_unwrap(open).map(drop) {
                *db = Some(used);
                return Err(full());
            }
        }

        *db = Some(Arc::new(open_db(&self.path, self.damage().is_some())?));
        self.full.store(false, Ordering::SeqCst);
        tracing::info!(path = %self.path.display(), "disk space is available again; the state accepts writes");
        Ok(())
    }

    /// Writes all of the batch or nothing. With `durable` the call blocks until the batch is flushed to disk.
    /// Otherwise the batch survives the death of the process but not a power cut.
    ///
    /// # Errors
    /// [`Error::DiskFull`] (the first write after space has returned succeeds), [`Error::Corrupt`],
    /// or [`Error::State`].
    pub fn write(&self, batch: &Batch, durable: bool) -> Result<()> {
        self.write_once(batch, durable, true)
    }

    fn write_once(&self, batch: &Batch, durable: bool, may_reopen: bool) -> Result<()> {
        let bytes = batch.bytes() as u64;
        if self.simulated.is_full.load(Ordering::Relaxed) {
            return Err(Error::DiskFull { path: self.path.clone(), needed: bytes });
        }
        if self.full.load(Ordering::SeqCst) {
            self.recover(bytes)?;
        }

        let skips_log = durable && self.may_skip_log(bytes);
        let db = self.db()?;

        // Growing would take up to three times as much, and a checkpoint is large. The extra capacity is for
        // keys and lengths.
        let mut writes = WriteBatch::with_capacity_bytes((bytes + bytes / 8 + 256) as usize);
        for (family, change) in batch.changes() {
            let handle = self.handle(&db, *family)?;
            match change {
                Change::Put(key, value) => writes.put_cf(handle, key, value),
                Change::Delete(key) => writes.delete_cf(handle, key),
                Change::DeletePrefix(prefix) => {
                    self.delete_prefix_in(&db, &mut writes, *family, prefix)?;
                }
            }
        }

        let write = || {
            if durable {
                self.simulated.flushing();
            }
            if skips_log { write_tables(&db, writes) } else { write_logged(&db, writes, durable) }
        };

        // A large batch takes long on a healthy disk too.
        let is_tracked = durable && bytes < options::UNLOGGED_BYTES_MIN;
        let written = if is_tracked { self.flushes.track(write) } else { write() };
        let written = written.map_err(|error| self.failed("write to", bytes, error));
        drop(db);
        match written {
            Err(Error::DiskFull { .. }) => self.full.store(true, Ordering::SeqCst),
            // A compaction has met the damage, and nothing was written.
            Err(Error::Corrupt { .. }) if may_reopen => {
                self.reopen(|_| Ok(()))?;
                return self.write_once(batch, durable, false);
            }
            _ => {}
        }

        written?;
        self.simulated.written_bytes.fetch_add(bytes, Ordering::Relaxed);
        if durable {
            self.simulated.flushed();
        }
        Ok(())
    }

    /// Whether a batch is large, and its flush can neither wait for compactions nor fill the disk. After a failed flush, it
    /// would be readable without being durable.
    fn may_skip_log(&self, bytes: u64) -> bool {
        let files = |family| self.property(Some(family), "rocksdb.num-files-at-level0");
        bytes >= options::UNLOGGED_BYTES_MIN
            && Family::ALL.into_iter().all(|family| files(family) < options::SORTED_RUNS as u64)
            && files::free_bytes(&self.path).is_ok_and(|free| free >= UNLOGGED_FREE_MIN + 2 * bytes)
    }

    /// Whether the last write failed for lack of disk space.
    pub fn is_full(&self) -> bool {
        self.full.load(Ordering::SeqCst) || self.simulated.is_full.load(Ordering::Relaxed)
    }

    /// The value of a key.
    ///
    /// # Errors
    /// [`Error::Corrupt`] or [`Error::State`].
    pub fn get(&self, family: Family, key: &[u8]) -> Result<Option<Vec<u8>>> {
        let db = self.db()?;
        db.get_cf(self.handle(&db, family)?, key).map_err(|error| self.failed("read", 0, error))
    }

    /// Calls `visit` with every key that starts with `prefix` and its value, in the order of the keys,
    /// as they are when the scan starts.
    ///
    /// # Errors
    /// [`Error::Corrupt`] or [`Error::State`].
    pub fn scan(&self, family: Family, prefix: &[u8], mut visit: impl FnMut(&[u8], &[u8])) -> Result<()> {
        self.scan_from(family, prefix, prefix, |key, value| {
            visit(key, value);
            ControlFlow::Continue(())
        })
    }

    /// As [`State::scan`], but starts at the key `from` and ends when `visit` breaks.
    ///
    /// # Errors
    /// As [`State::scan`].
    pub fn scan_from(
        &self,
        family: Family,
        prefix: &[u8],
        from: &[u8],
        mut visit: impl FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<()> {
        let mut options = ReadOptions::default();
        if let Some(end) = batch::end_of(prefix) {
            options.set_iterate_upper_bound(end);
        }

        let db = self.db()?;
        let mut cursor: DBRawIterator<'_> = db.raw_iterator_cf_opt(self.handle(&db, family)?, options);
        cursor.seek(from.max(prefix));
        while let Some((key, value)) = cursor.item() {
            if visit(key, value).is_break() {
                return Ok(());
            }
            cursor.next();
        }

        cursor.status().map_err(|error| self.failed("read", 0, error))
    }

    /// Deletes every key that starts with `prefix`.
    ///
    /// # Errors
    /// As [`State::write`].
    pub fn delete_prefix(&self, family: Family, prefix: &[u8], durable: bool) -> Result<()> {
        let mut batch = Batch::new();
        batch.delete_prefix(family, prefix);
        self.write(&batch, durable)
    }

    /// Blocks until everything written so far is flushed to disk.
    ///
    /// # Errors
    /// As [`State::write`].
    pub fn flush(&self) -> Result<()> {
        self.flushes.track(|| {
            self.simulated.flushing();
            self.db()?.flush_wal(true).map_err(|error| translate("flush", &self.path, 0, error))
        })?;
        self.simulated.flushed();
        Ok(())
    }

    /// Makes a copy as of now in the directory `to`, which must not exist. On the same file system it takes
    /// next to no time and space.
    ///
    /// # Errors
    /// As [`State::write`].
    pub fn copy_to(&self, to: &Path) -> Result<()> {
        let db = self.db()?;
        let copied = Checkpoint::new(&db).and_then(|checkpoint| checkpoint.create_checkpoint(to));
        copied.map_err(|error| translate("copy", &self.path, 0, error))
    }

    pub fn flushes(&self) -> &Flushes {
        &self.flushes
    }

    /// Faults for simulations to inject.
    pub fn simulated(&self) -> &SimulatedFaults {
        &self.simulated
    }

    /// Bytes that RocksDB holds in memory: memtables, cached blocks and table readers.
    pub fn memory_bytes(&self) -> u64 {
        let mut bytes = self.property(None, "rocksdb.block-cache-usage");
        for family in Family::ALL {
            for name in ["rocksdb.cur-size-all-mem-tables", "rocksdb.estimate-table-readers-mem"] {
                bytes += self.property(Some(family), name);
            }
        }
        bytes
    }

    fn property(&self, family: Option<Family>, name: &str) -> u64 {
        // A statistic that cannot be read is left out rather than reported as a failure.
        let Ok(db) = self.db() else { return 0 };
        let handle = self.handle(&db, family.unwrap_or(Family::Control));
        let value = handle.ok().and_then(|cf| db.property_int_value_cf(cf, name).ok());
        value.flatten().unwrap_or(0)
    }

    fn delete_prefix_in(
        &self,
        db: &DB,
        writes: &mut WriteBatch,
        family: Family,
        prefix: &[u8],
    ) -> Result<()> {
        let handle = self.handle(db, family)?;
        match batch::end_of(prefix) {
            Some(end) => writes.delete_range_cf(handle, prefix, end.as_slice()),
            // There is no first key after a prefix of nothing but 0xff bytes, nor after the empty one, to end
            // a range with. So the keys are deleted one by one.
            None => self.scan(family, prefix, |key, _| writes.delete_cf(handle, key))?,
        }
        Ok(())
    }

    fn handle<'a>(&self, db: &'a DB, family: Family) -> Result<&'a ColumnFamily> {
        db.cf_handle(family.name()).ok_or_else(|| Error::State {
            operation: "find a column family of",
            path: self.path.clone(),
            message: format!("there is no {:?}", family.name()),
        })
    }
}

impl Drop for State {
    fn drop(&mut self) {
        // RocksDB writes until it is closed.
        drop(self.db.get_mut().take());
        self.simulated.cut_unflushed();
    }
}

fn write_logged(db: &DB, writes: WriteBatch, durable: bool) -> std::result::Result<(), rocksdb::Error> {
    let mut options = WriteOptions::default();
    options.set_sync(durable);
    db.write_opt(writes, &options)
}

/// Makes a batch and all earlier ones durable by flushing the memtables.
fn write_tables(db: &DB, writes: WriteBatch) -> std::result::Result<(), rocksdb::Error> {
    let mut options = WriteOptions::default();
    options.disable_wal(true);
    db.write_opt(writes, &options)?;
    let families: Vec<_> = Family::ALL.iter().filter_map(|family| db.cf_handle(family.name())).collect();
    db.flush_cfs_opt(&families, &FlushOptions::default())
}

fn open_db(path: &Path, is_damaged: bool) -> Result<DB> {
    let families = Family::ALL.map(|family| {
        let mut options = options::family(family);
        // A compaction that meets a damaged block makes RocksDB refuse all writes.
        options.set_disable_auto_compactions(is_damaged);
        (family.name(), options)
    });
    DB::open_cf_with_opts(&options::database(), path, families)
        .map_err(|error| translate("open", path, 0, error))
}

/// Sorts RocksDB's errors by what an operator has to do.
fn translate(operation: &'static str, path: &Path, needed: u64, error: rocksdb::Error) -> Error {
    let kind = error.kind();
    let message = error.into_string();
    let path = path.to_owned();

    let lower = message.to_lowercase();
    if lower.contains("no space") || lower.contains("quota exceeded") {
        return Error::DiskFull { path, needed };
    }
    if lower.contains("lock file") || lower.contains("lock hold by") {
        return Error::Locked { path, pid: None };
    }
    if kind == ErrorKind::Corruption {
        return Error::Corrupt { path, offset: 0, reason: message };
    }

    Error::State { operation, path, message }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    fn put(state: &State, key: &str) -> Result<()> {
        let mut batch = Batch::new();
        batch.put(Family::Control, key, "value");
        state.write(&batch, false)
    }

    #[test]
    fn after_a_full_disk_the_next_write_reopens_the_state() {
        let dir = tempfile::tempdir().unwrap();
        let state = State::open(dir.path()).unwrap();
        put(&state, "before").unwrap();
        state.full.store(true, Ordering::SeqCst);

        let mut refused = None;
        let during = |_: &[u8], _: &[u8]| refused = Some(put(&state, "during"));
        state.scan(Family::Control, b"", during).unwrap();

        // A reader holds the old database open; the write is refused and not deadlocked.
        assert_matches!(refused, Some(Err(Error::DiskFull { .. })));

        put(&state, "after").unwrap();
        assert!(!state.full.load(Ordering::SeqCst));

        let mut keys = Vec::new();
        state.scan(Family::Control, b"", |key, _| keys.push(key.to_vec())).unwrap();
        assert_eq!(keys, [b"after".to_vec(), b"before".to_vec()]);
    }

    #[test]
    fn the_catalog_opens_with_either_style_of_compaction() {
        let dir = tempfile::tempdir().unwrap();
        // Releases up to 08c927d9 use leveled compaction, as the checkpoints do.
        let styles = [Family::Checkpoints, Family::Control, Family::Checkpoints];
        for (round, style) in (0u8..).zip(styles) {
            let families = Family::ALL.map(|family| (family.name(), options::family(style)));
            let db = DB::open_cf_with_opts(&options::database(), dir.path(), families).unwrap();
            let control = db.cf_handle(Family::Control.name()).unwrap();
            for key in 0..20u8 {
                assert_eq!(
                    db.get_cf(control, [key]).unwrap(),
                    round.checked_sub(1).map(|before| vec![before])
                );
                db.put_cf(control, [key], [round]).unwrap();
                db.flush_cf(control).unwrap();
                if key == 5 {
                    db.compact_range_cf(control, None::<&[u8]>, None::<&[u8]>);
                }
            }
        }
    }

    #[test]
    fn a_state_from_before_a_family_was_added_gets_it() {
        let dir = tempfile::tempdir().unwrap();
        let old = [Family::Control, Family::Checkpoints]
            .map(|family| (family.name(), options::family(Family::Control)));
        drop(DB::open_cf_with_opts(&options::database(), dir.path(), old).unwrap());
        let state = State::open(dir.path()).unwrap();
        let mut batch = Batch::new();
        batch.put(Family::Raft, "key", "value");
        state.write(&batch, true).unwrap();
        assert_eq!(state.get(Family::Raft, b"key").unwrap().as_deref(), Some(&b"value"[..]));
    }

    #[test]
    fn a_large_batch_is_written_once_and_survives_a_crash() {
        let dir = tempfile::tempdir().unwrap();
        let running = dir.path().join("running");
        let crashed = dir.path().join("crashed");
        let state = State::open(&running).unwrap();
        put(&state, "replaced").unwrap();
        put(&state, "earlier").unwrap();

        let mut batch = Batch::new();
        batch.put(Family::Checkpoints, "large", vec![7; options::UNLOGGED_BYTES_MIN as usize]);
        batch.put(Family::Control, "replaced", "new");
        batch.put(Family::Raft, "position", "new");
        state.write(&batch, true).unwrap();
        put(&state, "later").unwrap();

        // Closing the state would flush it.
        std::fs::create_dir(&crashed).unwrap();
        let copy = |file: std::fs::DirEntry| std::fs::copy(file.path(), crashed.join(file.file_name())).ok();
        let bytes: u64 = std::fs::read_dir(&running).unwrap().flatten().filter_map(copy).sum();
        assert!(bytes < batch.bytes() as u64 / 4, "{bytes}");

        let state = State::open(&crashed).unwrap();
        let get = |family, key: &str| state.get(family, key.as_bytes()).unwrap().unwrap();
        assert_eq!(get(Family::Checkpoints, "large").len() as u64, options::UNLOGGED_BYTES_MIN);
        assert_eq!([get(Family::Control, "replaced"), get(Family::Raft, "position")], [b"new"; 2]);
        assert_eq!([get(Family::Control, "earlier"), get(Family::Control, "later")], [b"value"; 2]);
    }

    #[test]
    fn a_copy_is_independent() {
        let dir = tempfile::tempdir().unwrap();
        let state = State::open(dir.path().join("one")).unwrap();
        put(&state, "both").unwrap();
        state.copy_to(&dir.path().join("other")).unwrap();
        put(&state, "later").unwrap();
        let copy = State::open(dir.path().join("other")).unwrap();
        assert_eq!(copy.get(Family::Control, b"both").unwrap().as_deref(), Some(&b"value"[..]));
        assert_eq!(copy.get(Family::Control, b"later").unwrap(), None);
        assert!(state.copy_to(&dir.path().join("other")).is_err());
    }

    #[test]
    fn a_failed_reopen_is_retried_on_the_next_use() {
        let dir = tempfile::tempdir().unwrap();
        let state = State::open(dir.path()).unwrap();
        put(&state, "kept").unwrap();
        state.db.lock().take();
        assert_eq!(state.get(Family::Control, b"kept").unwrap().as_deref(), Some(&b"value"[..]));
    }
}
