//! Keeps a state with a damaged file usable, and gets rid of that file.

use super::{Family, State, open_db, translate};
use crate::error::{Error, Result};
use crate::files;
use rocksdb::DB;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long other threads may take to finish their reads.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
const CLOSE_POLL_INTERVAL: Duration = Duration::from_millis(5);

impl State {
    /// The corruption that a read or a compaction has reported, if any.
    pub fn damage(&self) -> Option<String> {
        self.damage.lock().clone()
    }

    /// Reads a whole family, which checks its blocks.
    ///
    /// # Errors
    /// As [`State::scan`].
    pub fn verify(&self, family: Family) -> Result<()> {
        self.scan(family, b"", |_, _| ())
    }

    /// Empties the family that has the damage, and keeps a copy of the state in `aside`, in place of an earlier one. Deleting its
    /// keys would leave the file.
    ///
    /// # Errors
    /// As [`State::write`].
    pub fn discard(&self, family: Family, aside: &Path) -> Result<()> {
        crate::data_dir::remove_dir(aside)?;
        if let Some(parent) = aside.parent() {
            files::create_own_dir(parent)?;
        }

        // Stops the compactions, and clears the error of one that has failed.
        self.reopen(|_| Ok(()))?;
        self.copy_to(aside)?;
        self.reopen(|db| {
            db.drop_cf(family.name())?;
            *self.damage.lock() = None;
            Ok(())
        })
    }

    pub(super) fn failed(&self, operation: &'static str, needed: u64, error: rocksdb::Error) -> Error {
        let error = translate(operation, &self.path, needed, error);
        if let Error::Corrupt { reason, .. } = &error {
            self.damage.lock().get_or_insert_with(|| reason.clone());
        }
        error
    }

    /// Closes the database after a last, exclusive `change`, and opens it with all families.
    pub(super) fn reopen(
        &self,
        change: impl FnOnce(&mut DB) -> std::result::Result<(), rocksdb::Error>,
    ) -> Result<()> {
        let mut slot = self.db.lock();
        let started = Instant::now();
        while slot.as_ref().is_some_and(|db| Arc::strong_count(db) > 1) && started.elapsed() < CLOSE_TIMEOUT {
            std::thread::sleep(CLOSE_POLL_INTERVAL);
        }

        let in_use =
            || Error::State { operation: "reopen", path: self.path.clone(), message: "it is in use".into() };
        let db = slot.as_mut().and_then(Arc::get_mut).ok_or_else(in_use)?;
        change(db).map_err(|error| self.failed("repair", 0, error))?;

        *slot = None;
        *slot = Some(Arc::new(open_db(&self.path, self.damage().is_some())?));
        Ok(())
    }
}
