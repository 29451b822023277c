//! The keys and values of the alert history. From cluster version 4 on, consecutive changes share one value, which compresses
//! well. Earlier versions have up to three rows for each change.

use crate::key::Key;
use crate::{Catalog, Error, codec};
use alert_types::notes::Notes;
use alert_types::{Cause, Change, LostDelivery};
use std::collections::BTreeSet;
use std::ops::Range;

const BLOCKS_VERSION: u32 = 4;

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

impl Key {
    pub(super) fn is_history(&self) -> bool {
        matches!(self, Key::History(_) | Key::Notes(_) | Key::Change(_) | Key::Lost(_) | Key::Cause(_))
    }
}

impl Catalog {
    /// The first call after the version has risen replaces all rows with blocks.
    pub(super) fn take_changed_history(&mut self) -> Vec<Key> {
        let [changes, losses, causes] = self.alerting.history.take_changed().map(Vec::into_iter);
        let uses_rows = self.version() < BLOCKS_VERSION;
        let had_rows = std::mem::replace(&mut self.has_history_rows, uses_rows);
        if !uses_rows && !had_rows {
            let notes = blocks(self.alerting.history.take_changed_notes().into_iter()).map(Key::Notes);
            return blocks(changes.chain(losses).chain(causes)).map(Key::History).chain(notes).collect();
        }

        let converted = if uses_rows { Vec::new() } else { self.history_keys() };
        changes
            .map(Key::Change)
            .chain(losses.map(Key::Lost))
            .chain(causes.map(Key::Cause))
            .chain(converted)
            .collect()
    }

    /// Those of the other layout have no value.
    pub(super) fn history_keys(&self) -> Vec<Key> {
        let history = &self.alerting.history;
        let numbers = || history.iter().map(|(number, _)| number);
        let rows = numbers().flat_map(|number| [Key::Change(number), Key::Cause(number)]);
        rows.chain(history.with_losses().map(|(number, ..)| Key::Lost(number)))
            .chain(blocks(numbers()).flat_map(|block| [Key::History(block), Key::Notes(block)]))
            .collect()
    }

    pub(super) fn history_value(&self, key: &Key) -> Option<Vec<u8>> {
        let history = &self.alerting.history;
        let uses_rows = self.version() < BLOCKS_VERSION;
        match *key {
            Key::History(block) if !uses_rows => {
                let change = |number| {
                    let cause = history.cause(number).map(|cause| (cause, cause.is_acknowledged));
                    Some((number, history.get(number)?, cause, history.lost(number)))
                };
                super::filled(&Vec::from_iter(numbers_of(block).filter_map(change)))
            }
            Key::Notes(block) => {
                let notes = numbers_of(block).filter_map(|number| Some((number, history.notes(number)?)));
                super::filled(&Vec::from_iter(notes))
            }
            Key::Change(number) if uses_rows => history.get(number).map(codec::encode),
            Key::Lost(number) if uses_rows => super::filled(history.lost(number)),
            Key::Cause(number) if uses_rows => history.cause(number).map(codec::encode),
            _ => None,
        }
    }

    pub(super) fn load_history(&mut self, key: &Key, value: &[u8]) -> Result<(), Error> {
        self.has_history_rows |= !matches!(key, Key::History(_) | Key::Notes(_));
        let history = &mut self.alerting.history;
        match *key {
            Key::Change(number) => history.put(number, codec::decode("a change of an alert", value)?),
            Key::Lost(number) => history.put_lost(number, codec::decode("lost deliveries", value)?),
            Key::Cause(number) => history.put_cause(number, codec::decode("the cause of a change", value)?),
            Key::Notes(_) => {
                for (number, notes) in codec::decode::<NotesBlock>("notes of alerts", value)? {
                    history.put_notes(number, notes);
                }
            }
            _ => {
                for (number, change, cause, lost) in codec::decode::<Block>("changes of alerts", value)? {
                    history.put(number, change);
                    if let Some((cause, is_acknowledged)) = cause {
                        history.put_cause(number, Cause { is_acknowledged, ..cause });
                    }
                    if !lost.is_empty() {
                        history.put_lost(number, lost);
                    }
                }
            }
        }
        Ok(())
    }
}
