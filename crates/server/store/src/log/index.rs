//! The place of each entry of each group, in memory: eight bytes an entry.

use std::collections::{BTreeMap, VecDeque};

use hashbrown::HashMap;

use crate::error::{Error, Result};

/// The start of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Slot {
    pub segment: u32,
    pub offset: u32,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct SegmentFacts {
    pub salt: u64,
    /// Bytes that the file takes on disk.
    pub bytes: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Bounds {
    /// Everything up to and including this index was purged.
    pub purged: Option<u64>,
    pub first: Option<u64>,
    pub last: Option<u64>,
}

#[derive(Debug, Default)]
struct Group {
    purged: Option<u64>,
    /// The index of the front slot.
    first: u64,
    slots: VecDeque<Slot>,
    /// The purged entries before `first` that are still on disk.
    past: VecDeque<Slot>,
}

#[derive(Debug, Default)]
pub(crate) struct Index {
    groups: HashMap<u64, Group>,
    pub segments: BTreeMap<u32, SegmentFacts>,
}

/// A group with a capacity of more than this many slots shrinks when it uses less than a quarter of them.
const SLOTS_KEPT: usize = 1024;

impl Group {
    fn end(&self) -> u64 {
        self.first + self.slots.len() as u64
    }

    fn bounds(&self) -> Bounds {
        let held = !self.slots.is_empty();
        Bounds { purged: self.purged, first: held.then_some(self.first), last: held.then(|| self.end() - 1) }
    }

    /// The oldest index that is on disk, purged or not.
    fn oldest(&self) -> u64 {
        self.first - self.past.len() as u64
    }
}

fn shrink(slots: &mut VecDeque<Slot>) {
    if slots.capacity() > SLOTS_KEPT && slots.len() < slots.capacity() / 4 {
        slots.shrink_to(slots.len() * 2);
    }
}

impl Index {
    /// Checks that `index` may be appended to `group`. `end` is the end of the group when more of
    /// its records are on their way to the disk.
    pub(crate) fn check(&self, group: u64, index: u64, end: Option<u64>) -> Result<()> {
        let known = self.groups.get(&group);
        let end = end.or(known.filter(|group| !group.slots.is_empty()).map(Group::end));
        let expected = match end {
            // The very last number is never used, so that "one past the end" always exists.
            _ if index == u64::MAX => end.unwrap_or(0),
            Some(end) if index == end => return Ok(()),
            Some(end) => end,
            // A group without entries may start anywhere above what was purged.
            None => match known.and_then(|group| group.purged) {
                Some(purged) if index <= purged => purged.saturating_add(1),
                _ => return Ok(()),
            },
        };
        Err(Error::OutOfOrder { group, index, expected })
    }

    /// Adds an entry that [`Index::check`] allowed.
    pub(crate) fn push(&mut self, group: u64, index: u64, slot: Slot) {
        let group = self.groups.entry(group).or_default();
        if group.slots.is_empty() {
            if index != group.first {
                // The entries before the gap may never have been committed.
                group.past.clear();
            }
            group.first = index;
        }
        group.slots.push_back(slot);
    }

    /// Drops the entries up to and including `index`, and remembers the mark.
    pub(crate) fn purge(&mut self, group: u64, index: u64) {
        let group = self.groups.entry(group).or_default();
        if group.purged.is_some_and(|purged| purged >= index) {
            return;
        }

        group.purged = Some(index);
        if !group.slots.is_empty() && index >= group.first {
            let count = (index - group.first).saturating_add(1).min(group.slots.len() as u64);
            group.past.extend(group.slots.drain(..count as usize));
            group.first += count;
        }

        shrink(&mut group.slots);
    }

    /// Drops the entries after `index`.
    pub(crate) fn truncate(&mut self, group: u64, index: u64) {
        if let Some(group) = self.groups.get_mut(&group) {
            let keep = index.saturating_add(1).saturating_sub(group.first).min(group.slots.len() as u64);
            group.slots.truncate(keep as usize);
            shrink(&mut group.slots);
        }
    }

    pub(crate) fn forget(&mut self, group: u64) {
        self.groups.remove(&group);
    }

    pub(crate) fn bounds(&self, group: u64) -> Bounds {
        self.groups.get(&group).map_or_default(Group::bounds)
    }

    /// All groups with their bounds, in no particular order.
    pub(crate) fn all(&self) -> impl Iterator<Item = (u64, Bounds)> + '_ {
        self.groups.iter().map(|(id, group)| (*id, group.bounds()))
    }

    /// All purge marks, sorted by group.
    pub(crate) fn marks(&self) -> Vec<(u64, u64)> {
        let marks = self.groups.iter().filter_map(|(id, group)| Some((*id, group.purged?)));
        let mut marks: Vec<_> = marks.collect();
        marks.sort_unstable();
        marks
    }

    /// Removes and returns the segments that no group needs: all before the first needed one and
    /// before the newest that take `purged_bytes_max` bytes together. `active` always stays.
    pub(crate) fn release(&mut self, active: u32, purged_bytes_max: u64) -> Vec<u32> {
        let oldest = self.groups.values().filter_map(|group| Some(group.slots.front()?.segment));
        let needed = oldest.min().unwrap_or(active);
        let mut bytes = 0;
        let newest = self.segments.range(..=active).rev().take_while(|(_, facts)| {
            bytes += facts.bytes;
            bytes <= purged_bytes_max
        });
        let past = newest.last().map_or(active, |(segment, _)| *segment);

        for group in self.groups.values_mut() {
            let gone = group.past.partition_point(|slot| slot.segment < past);
            group.past.drain(..gone);
            shrink(&mut group.past);
        }

        let kept = self.segments.split_off(&needed.min(past));
        let freed = std::mem::replace(&mut self.segments, kept);
        freed.into_keys().collect()
    }

    /// See [`super::Log::pinning_index`].
    pub(crate) fn pinning_index(&self, id: u64) -> Option<u64> {
        let group = self.groups.get(&id)?;
        let recent = *self.segments.keys().nth_back(1)?;
        let old = group.slots.partition_point(|slot| slot.segment < recent) as u64;
        Some(group.first + old.checked_sub(1)?)
    }

    /// Appends up to `count` slots of the group to `slots`, from `from` on or from its first index
    /// when it starts later. Returns the index of the first of them.
    ///
    /// # Errors
    /// [`Error::Purged`] when `from` was purged.
    pub(crate) fn slots(&self, id: u64, from: u64, count: usize, slots: &mut VecDeque<Slot>) -> Result<u64> {
        let Some(group) = self.groups.get(&id) else {
            return Ok(from);
        };
        if group.purged.is_some_and(|purged| from <= purged) {
            let purged = group.purged.unwrap_or(0).saturating_add(1);
            let first = if group.slots.is_empty() { purged } else { group.first };
            return Err(Error::Purged { group: id, index: from, first });
        }

        if group.slots.is_empty() {
            return Ok(from);
        }

        let from = from.max(group.first);
        let skip = (from - group.first).min(group.slots.len() as u64) as usize;
        let end = skip.saturating_add(count).min(group.slots.len());
        slots.extend(group.slots.range(skip..end));
        Ok(from)
    }

    /// Like [`Index::slots`], but includes purged entries. Starts at the oldest one on disk when `from` is older.
    pub(crate) fn slots_on_disk(&self, id: u64, from: u64, count: usize, slots: &mut VecDeque<Slot>) -> u64 {
        let Some(group) = self.groups.get(&id) else {
            return from;
        };
        let from = from.max(group.oldest());
        let skip = usize::try_from(from - group.oldest()).unwrap_or(usize::MAX);
        slots.extend(group.past.iter().chain(&group.slots).skip(skip).take(count));
        from
    }

    pub(crate) fn holds(&self, group: u64, index: u64) -> bool {
        self.groups.get(&group).is_some_and(|group| index >= group.first && index < group.end())
    }

    /// The entry is there, purged or not.
    pub(crate) fn has_on_disk(&self, group: u64, index: u64) -> bool {
        self.groups.get(&group).is_some_and(|group| index >= group.oldest() && index < group.end())
    }
}
