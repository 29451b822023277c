//! The keys and values of the alert history. Consecutive changes share one value, which compresses well.

use crate::key::Key;
use crate::records::{StoredChange, StoredNotes};
use crate::{Catalog, Error, codec};
use std::collections::BTreeSet;
use std::ops::Range;

/// Part of the format.
const BLOCK_CHANGES: u64 = 16;

fn blocks(numbers: impl Iterator<Item = u64>) -> impl Iterator<Item = u64> {
    BTreeSet::from_iter(numbers.map(|number| number / BLOCK_CHANGES)).into_iter()
}

fn numbers_of(block: u64) -> Range<u64> {
    block * BLOCK_CHANGES..(block + 1) * BLOCK_CHANGES
}

impl Catalog {
    pub(super) fn take_changed_history(&mut self) -> Vec<Key> {
        let history = &mut self.alerting.history;
        let changes = blocks(history.take_changed().into_iter().flatten()).map(Key::History);
        let notes = blocks(history.take_changed_notes().into_iter()).map(Key::Notes);
        changes.chain(notes).collect()
    }

    pub(super) fn history_keys(&self) -> Vec<Key> {
        let numbers = self.alerting.history.iter().map(|(number, _)| number);
        blocks(numbers).flat_map(|block| [Key::History(block), Key::Notes(block)]).collect()
    }

    pub(super) fn changes_in(&self, block: u64) -> Option<Vec<u8>> {
        let history = &self.alerting.history;
        let change = |number| {
            let change = history.get(number)?.clone();
            let cause = history.cause(number).cloned();
            Some(StoredChange { number, change, cause, lost: history.lost(number).to_vec() })
        };
        self.encode_block(numbers_of(block).filter_map(change).collect())
    }

    pub(super) fn notes_in(&self, block: u64) -> Option<Vec<u8>> {
        let notes =
            |number| Some(StoredNotes { number, notes: self.alerting.history.notes(number)?.clone() });
        self.encode_block(numbers_of(block).filter_map(notes).collect())
    }

    fn encode_block<T: serde::Serialize>(&self, items: Vec<T>) -> Option<Vec<u8>> {
        (!items.is_empty()).then(|| codec::encode_per_alert(&items, self.encoding()))
    }

    pub(super) fn load_changes(&mut self, block: &[u8]) -> Result<(), Error> {
        let history = &mut self.alerting.history;
        for StoredChange { number, change, cause, lost } in
            codec::decode::<Vec<_>>("changes of alerts", block)?
        {
            history.put(number, change);
            if let Some(cause) = cause {
                history.put_cause(number, cause);
            }
            if !lost.is_empty() {
                history.put_lost(number, lost);
            }
        }
        Ok(())
    }

    pub(super) fn load_notes(&mut self, block: &[u8]) -> Result<(), Error> {
        for StoredNotes { number, notes } in codec::decode::<Vec<_>>("notes of alerts", block)? {
            self.alerting.history.put_notes(number, notes);
        }
        Ok(())
    }
}
