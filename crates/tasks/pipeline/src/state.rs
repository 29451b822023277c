//! The state of a node: one plain value per group, usually in a vector. Saving, loading and dropping state
//! is done here, so that no node can forget it.

use crate::memory::Meter;
use lambda::Binding;
use model::Time;
use serde::{Serialize, de::DeserializeOwned};
use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};

/// Number of groups in one chunk of saved state. Small enough that one changed group does not
/// rewrite much, large enough that keys and calls cost little.
pub const CHUNK: usize = 64;

/// Why saved state cannot be read.
pub type LoadError = Box<dyn std::error::Error>;

/// States that take more bytes on disk are not copied to be measured.
const COPIED_MAX: usize = 1 << 20;

/// With more groups, a few points would need only a small part of what is prefetched.
const PREFETCHED_GROUPS_MAX: usize = 8;

/// The state of one group. `Default` is the state of a new group.
pub trait GroupState: Default + Send + Serialize + DeserializeOwned + 'static {}
impl<T: Default + Send + Serialize + DeserializeOwned + 'static> GroupState for T {}

/// Key of a node's [`States::due`] among its chunks.
pub(crate) const DUE: u32 = u32::MAX;

/// True if `count` groups with numbers up to `last` fill a vector well enough. Tasks share group numbers, so one with a narrow
/// filter may have few groups with high numbers.
pub(crate) fn is_dense(count: usize, last: u32) -> bool {
    (last as usize) < CHUNK.max(8 * count)
}

/// The states of one node in one shard.
#[derive(Debug)]
pub struct States<S> {
    values: Vec<S>,
    /// One word per chunk: the groups that [`Self::get`] was called for since the last save. A
    /// chunk has as many groups as a word has bits.
    touched: Vec<u64>,
    /// One word per chunk: the groups that have a state.
    used: Vec<u64>,
    /// One bit per chunk: changed since the last save.
    dirty: Vec<u64>,
    /// The states in chunks beyond `values`, while they are too few to extend it.
    sparse: BTreeMap<u32, S>,
    /// The chunks beyond `values` that changed since the last save.
    sparse_dirty: BTreeSet<u32>,
    /// The number of groups that have a state.
    count: usize,
    due: Time,
    /// `None` if the next save must write `due` in any case.
    due_saved: Option<Time>,
    /// What each lambda of the node has cached about the shard's series. Not saved.
    bindings: Vec<Binding>,
    /// See [`crate::node::Node::IS_EXTENSIBLE`].
    is_extensible: bool,
}

impl<S> Default for States<S> {
    fn default() -> States<S> {
        States {
            values: Vec::new(),
            touched: Vec::new(),
            used: Vec::new(),
            dirty: Vec::new(),
            sparse: BTreeMap::new(),
            sparse_dirty: BTreeSet::new(),
            count: 0,
            due: Time::MAX,
            due_saved: Some(Time::MAX),
            bindings: Vec::new(),
            is_extensible: false,
        }
    }
}

impl<S> States<S> {
    pub(crate) fn new(is_extensible: bool) -> States<S> {
        States { is_extensible, ..States::default() }
    }

    pub(crate) fn take_binding(&mut self, slot: usize) -> Binding {
        self.bindings.get_mut(slot).map_or_default(std::mem::take)
    }

    pub(crate) fn clear_bindings(&mut self) {
        self.bindings.clear();
    }

    pub(crate) fn put_binding(&mut self, slot: usize, binding: Binding) {
        if self.bindings.len() <= slot {
            self.bindings.reserve_exact(slot + 1 - self.bindings.len());
            self.bindings.resize_with(slot + 1, Binding::default);
        }
        self.bindings[slot] = binding;
    }
}

impl<S: GroupState> States<S> {
    /// Marks the state as changed, and creates it if there is none.
    #[inline]
    pub fn get(&mut self, group: u32) -> &mut S {
        let at = group as usize;
        // Checked before it is written. Otherwise each row would wait for the one before.
        let touched = self.touched.get(at / CHUNK).is_some_and(|word| word >> (at % CHUNK) & 1 == 1);
        if touched { &mut self.values[at] } else { self.touch(group) }
    }

    /// Does not mark the state as changed. For a group without a state, the result is `None` or the default.
    pub fn peek(&self, group: u32) -> Option<&S> {
        self.values.get(group as usize).or_else(|| self.sparse.get(&group))
    }

    /// For a change that need not be saved by itself. The group must have a state.
    #[inline]
    pub(crate) fn peek_mut(&mut self, group: u32) -> Option<&mut S> {
        self.values.get_mut(group as usize).or_else(|| self.sparse.get_mut(&group))
    }

    /// The number of groups that have a state.
    pub(crate) fn count(&self) -> usize {
        self.count
    }

    /// The states of all groups that have one, by group.
    pub fn iter(&self) -> impl Iterator<Item = (u32, &S)> {
        let all = self.values.iter().enumerate();
        let dense = all.filter(|(at, _)| self.is_used(*at as u32)).map(|(at, state)| (at as u32, state));
        dense.chain(self.sparse.iter().map(|(group, state)| (*group, state)))
    }

    /// The groups that have a state, in ascending order.
    pub fn used(&self) -> Vec<u32> {
        self.iter().map(|(group, _)| group).collect()
    }

    pub fn forget(&mut self, group: u32) {
        let at = group as usize;
        if !self.is_used(group) {
            return;
        }

        self.count -= 1;
        if self.sparse.remove(&group).is_some() {
            self.sparse_dirty.insert(group / CHUNK as u32);
        } else {
            self.values[at] = S::default();
            let bit = !(1 << (at % CHUNK));
            self.used[at / CHUNK] &= bit;
            self.touched[at / CHUNK] &= bit;
            self.dirty[at / CHUNK / 64] |= 1 << (at / CHUNK % 64);
        }
    }

    /// Time of the next [`crate::node::Node::tick`]. `Time::MAX` means never.
    pub fn due(&self) -> Time {
        self.due
    }

    pub fn set_due(&mut self, due: Time) {
        self.due = due;
    }

    /// Moves the next tick to `due`, unless it comes earlier.
    pub fn wake_by(&mut self, due: Time) {
        self.due = self.due.min(due);
    }

    #[cold]
    fn touch(&mut self, group: u32) -> &mut S {
        let at = group as usize;
        let chunk = group as usize / CHUNK;
        if !self.is_used(group) {
            self.count += 1;
            self.grow_if_dense(group);
        }

        if at >= self.values.len() {
            self.sparse_dirty.insert(chunk as u32);
            return self.sparse.entry(group).or_default();
        }

        self.touched[chunk] |= 1 << (at % CHUNK);
        self.used[chunk] |= 1 << (at % CHUNK);
        self.dirty[chunk / 64] |= 1 << (chunk % 64);
        &mut self.values[at]
    }

    /// Extends `values` to a new group if that is worthwhile, or if it has a part of the group's chunk.
    fn grow_if_dense(&mut self, group: u32) {
        let last = self.sparse.last_key_value().map_or(group, |(last, _)| group.max(*last));
        let end = if is_dense(self.count, last) { last } else { group };
        let is_wanted = is_dense(self.count, last) || (group as usize / CHUNK) < self.used.len();
        if !is_wanted || (end as usize) < self.values.len() {
            return;
        }

        self.grow(end as usize);
        let beyond = self.sparse.split_off(&((self.used.len() * CHUNK) as u32));
        for (group, state) in std::mem::replace(&mut self.sparse, beyond) {
            self.values[group as usize] = state;
            self.used[group as usize / CHUNK] |= 1 << (group as usize % CHUNK);
        }

        let beyond = self.sparse_dirty.split_off(&(self.used.len() as u32));
        for chunk in std::mem::replace(&mut self.sparse_dirty, beyond) {
            self.dirty[chunk as usize / 64] |= 1 << (chunk % 64);
        }
    }

    /// A chunk beyond `values`, in the same encoding.
    fn encode_sparse(&self, chunk: u32) -> Vec<u8> {
        let first = chunk * CHUNK as u32;
        let unused = S::default();
        let mut used = 0u64;
        let mut values = Vec::new();
        for (group, state) in self.sparse.range(first..first + CHUNK as u32) {
            used |= 1 << (group - first);
            values.resize((group - first) as usize, &unused);
            values.push(state);
        }

        self.encode(used, &values)
    }

    /// `used` has a bit for each of the values that is the state of a group.
    fn encode(&self, used: u64, values: &[&S]) -> Vec<u8> {
        if self.is_extensible {
            stored::encode_compact(&(used, values))
        } else {
            postcard::to_vec(&(used, values)).expect("plain values always encode")
        }
    }

    fn grow(&mut self, at: usize) {
        if self.values.is_empty() {
            // Many tasks have a single group in a shard.
            self.values.reserve_exact(at + 1);
        }
        self.values.resize_with(at + 1, S::default);
        self.touched.resize(at / CHUNK + 1, 0);
        self.used.resize(at / CHUNK + 1, 0);
        self.dirty.resize(at / CHUNK / 64 + 1, 0);
    }
}

/// [`States`] of any type.
pub trait AnyStates: Any + Send {
    /// Hands each chunk that changed since the last save to `put(chunk, bytes)`.
    fn save(&mut self, put: &mut dyn FnMut(u32, Vec<u8>));

    /// Prepares the states for another node or shard: the next save writes everything, because they have a new place in the
    /// checkpoint, and the caches of the old node's lambdas are dropped.
    fn transfer(&mut self);

    /// Loads a chunk from [`Self::save`]. An error means that the bytes are not this node's state.
    /// They are damaged, or from another version of Farad.
    fn load(&mut self, chunk: u32, bytes: &[u8]) -> Result<(), LoadError>;

    /// Bytes of all states, without the spare capacity of their buffers.
    fn bytes(&self, meter: Meter) -> usize;

    fn is_used(&self, group: u32) -> bool;

    fn due(&self) -> Time;

    /// Asks the processor for what the node reads first.
    fn prefetch(&self);

    /// Cancels the next tick, also in the next save.
    fn cancel_tick(&mut self);
}

impl<S: GroupState> AnyStates for States<S> {
    fn prefetch(&self) {
        model::prefetch(&*self.bindings);

        if self.values.len() <= PREFETCHED_GROUPS_MAX {
            model::prefetch(&*self.values);
            model::prefetch(&*self.touched);
        }
    }

    fn save(&mut self, put: &mut dyn FnMut(u32, Vec<u8>)) {
        if self.due_saved != Some(self.due) {
            self.due_saved = Some(self.due);
            put(DUE, postcard::to_vec(&self.due).expect("plain values always encode"));
        }

        for word in 0..self.dirty.len() {
            let mut bits = std::mem::take(&mut self.dirty[word]);
            while bits != 0 {
                let chunk = word * 64 + bits.trailing_zeros() as usize;
                bits &= bits - 1;
                self.touched[chunk] = 0;
                // Groups that have ended take no space at the end of a chunk.
                let end = (chunk + 1) * CHUNK - self.used[chunk].leading_zeros() as usize;
                let values: Vec<&S> = self.values[chunk * CHUNK..end].iter().collect();
                put(chunk as u32, self.encode(self.used[chunk], &values));
            }
        }

        for chunk in std::mem::take(&mut self.sparse_dirty) {
            put(chunk, self.encode_sparse(chunk));
        }
    }

    fn transfer(&mut self) {
        self.clear_bindings();
        self.due_saved = None;
        self.sparse_dirty.extend(self.sparse.keys().map(|group| group / CHUNK as u32));
        for chunk in 0..self.used.len() {
            self.dirty[chunk / 64] |= 1 << (chunk % 64);
        }
    }

    fn load(&mut self, chunk: u32, bytes: &[u8]) -> Result<(), LoadError> {
        if chunk == DUE {
            self.due = postcard::from_bytes(bytes)?;
            self.due_saved = Some(self.due);
            return Ok(());
        }

        let (used, values): (u64, Vec<S>) =
            if self.is_extensible { stored::decode(bytes)? } else { postcard::from_bytes(bytes)? };
        if values.len() > CHUNK {
            return Err("a chunk has too many states".into());
        }

        for (offset, value) in (0..).zip(values).filter(|(offset, _)| used >> offset & 1 == 1) {
            *self.get(chunk * CHUNK as u32 + offset) = value;
        }

        // The chunk is saved as it is.
        self.sparse_dirty.remove(&chunk);
        if let Some(touched) = self.touched.get_mut(chunk as usize) {
            *touched = 0;
            self.dirty[chunk as usize / 64] &= !(1 << (chunk % 64));
        }
        Ok(())
    }

    fn bytes(&self, meter: Meter) -> usize {
        // A copy shows how much the buffers of a state take. Its saved bytes are far fewer.
        let buffers = |(_, state): (u32, &S)| {
            let bytes = postcard::serialized_size(state).expect("plain values always encode");
            if bytes > COPIED_MAX {
                // Almost all of it is values, in buffers with capacity for up to twice as many.
                return 2 * bytes;
            }

            let saved = postcard::to_vec(state).expect("plain values always encode");
            let before = meter();
            let copy: Result<S, _> = postcard::from_bytes(&saved);
            let taken = meter() - before;
            drop(copy);
            taken.max(0) as usize
        };

        (self.values.capacity() + self.sparse.len()) * size_of::<S>()
            + self.iter().map(buffers).sum::<usize>()
    }

    fn is_used(&self, group: u32) -> bool {
        match self.used.get(group as usize / CHUNK) {
            Some(word) => word >> (group as usize % CHUNK) & 1 == 1,
            None => self.sparse.contains_key(&group),
        }
    }

    fn due(&self) -> Time {
        self.due
    }

    fn cancel_tick(&mut self) {
        self.due = Time::MAX;
        self.due_saved = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use test_support::chance::Chance;

    fn contents(states: &States<u64>) -> BTreeMap<u32, u64> {
        states.iter().map(|(group, state)| (group, *state)).collect()
    }

    #[test]
    fn few_groups_with_high_numbers_take_little_memory() {
        let mut states = States::<u64>::default();
        for group in [3, 500_000, 1_000_000] {
            *states.get(group) = 1;
        }
        assert!(states.values.len() <= CHUNK && states.used.len() == 1);
        assert_eq!(states.used(), [3, 500_000, 1_000_000]);
    }

    #[test]
    fn states_equal_a_map_through_saves_and_loads_whatever_their_density() {
        for seed in 0..100 {
            let chance = Chance::new(seed);
            let end = [50, 300, 2000, 100_000][seed as usize % 4];
            let mut states = States::<u64>::default();
            let mut expected = BTreeMap::new();
            let mut disk = BTreeMap::new();
            for _ in 0..600 {
                let known = expected.keys().nth(chance.below(expected.len() as u64 + 1) as usize).copied();
                let group = known.filter(|_| chance.one_in(3)).unwrap_or(chance.below(end) as u32);
                if chance.one_in(4) {
                    states.forget(group);
                    expected.remove(&group);
                } else {
                    *states.get(group) += 1;
                    *expected.entry(group).or_default() += 1;
                }

                assert_eq!(states.is_used(group), expected.contains_key(&group));
                assert_eq!(states.peek(group).unwrap_or(&0), expected.get(&group).unwrap_or(&0));

                if chance.one_in(30) {
                    if chance.one_in(5) {
                        disk.clear();
                        states.transfer();
                    }

                    states.save(&mut |chunk, bytes| drop(disk.insert(chunk, bytes)));
                    let mut loaded = States::default();
                    for (chunk, bytes) in disk.iter() {
                        loaded.load(*chunk, bytes).expect("it loads");
                    }

                    loaded.save(&mut |chunk, _| panic!("chunk {chunk} has not changed"));
                    assert_eq!((contents(&states), contents(&loaded)), (expected.clone(), expected.clone()));
                    states = if chance.one_in(2) { loaded } else { states };
                }
            }
        }
    }
}
