//! The keys and values of the alert history. Consecutive changes share one value, which compresses well.

use crate::key::Key;
use crate::{Catalog, Error, codec};
use alert_types::notes::Notes;
use alert_types::{Cause, Change, LostDelivery};
use std::collections::BTreeSet;
use std::ops::Range;

/// Part of the format.
const BLOCK_CHANGES: u64 = 16;

/// Each change with its number. A cause is followed by its `is_acknowledged`.
pub(crate) type Block = Vec<(u64, Change, Option<(Cause, bool)>, Vec<LostDelivery>)>;

/// Each with the number of its change. They are stored apart from the changes, which are larger and rewritten less often.
pub(crate) type NotesBlock = Vec<(u64, Notes)>;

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
            let cause = history.cause(number).map(|cause| (cause, cause.is_acknowledged));
            Some((number, history.get(number)?, cause, history.lost(number)))
        };
        super::filled(&Vec::from_iter(numbers_of(block).filter_map(change)))
    }

    pub(super) fn notes_in(&self, block: u64) -> Option<Vec<u8>> {
        let notes =
            numbers_of(block).filter_map(|number| Some((number, self.alerting.history.notes(number)?)));
        super::filled(&Vec::from_iter(notes))
    }

    pub(super) fn load_changes(&mut self, block: &[u8]) -> Result<(), Error> {
        let history = &mut self.alerting.history;
        for (number, change, cause, lost) in codec::decode::<Block>("changes of alerts", block)? {
            history.put(number, change);
            if let Some((cause, is_acknowledged)) = cause {
                history.put_cause(number, Cause { is_acknowledged, ..cause });
            }
            if !lost.is_empty() {
                history.put_lost(number, lost);
            }
        }
        Ok(())
    }

    pub(super) fn load_notes(&mut self, block: &[u8]) -> Result<(), Error> {
        for (number, notes) in codec::decode::<NotesBlock>("notes of alerts", block)? {
            self.alerting.history.put_notes(number, notes);
        }
        Ok(())
    }
}
