//! The state of a node: one plain value per group, in a vector. Saving, loading and dropping state
//! is done here, so that no node can forget it.

use crate::memory::Meter;
use lambda::Binding;
use model::Time;
use postcard::ser_flavors::Size;
use serde::{Serialize, de::DeserializeOwned};
use std::any::Any;

/// Number of groups in one chunk of saved state. Small enough that one changed group does not
/// rewrite much, large enough that keys and calls cost little.
pub const CHUNK: usize = 64;

/// States that take more bytes on disk are not copied to be measured.
const COPIED_MAX: usize = 1 << 20;

/// The state of one group. `Default` is the state of a new group.
pub trait GroupState: Default + Send + Serialize + DeserializeOwned + 'static {}
impl<T: Default + Send + Serialize + DeserializeOwned + 'static> GroupState for T {}

/// Key of a node's [`States::due`] among its chunks.
const DUE: u32 = u32::MAX;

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
    due: Time,
    /// `None` if the next save must write `due` in any case.
    due_saved: Option<Time>,
    /// What each lambda of the node has cached about the shard's series. Not saved.
    bindings: Vec<Binding>,
}

impl<S> Default for States<S> {
    fn default() -> States<S> {
        States {
            values: Vec::new(),
            touched: Vec::new(),
            used: Vec::new(),
            dirty: Vec::new(),
            due: Time::MAX,
            due_saved: Some(Time::MAX),
            bindings: Vec::new(),
        }
    }
}

impl<S> States<S> {
    pub(crate) fn take_binding(&mut self, slot: usize) -> Binding {
        self.bindings.get_mut(slot).map(std::mem::take).unwrap_or_default()
    }

    pub(crate) fn put_binding(&mut self, slot: usize, binding: Binding) {
        if self.bindings.len() <= slot {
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
        if !touched {
            self.touch(at);
        }
        &mut self.values[at]
    }

    /// Does not mark the state as changed.
    pub fn peek(&self, group: u32) -> Option<&S> {
        self.values.get(group as usize)
    }

    /// The states of all groups that have one, by group.
    pub fn iter(&self) -> impl Iterator<Item = (u32, &S)> {
        let all = self.values.iter().enumerate();
        all.filter(|(at, _)| self.is_used(*at as u32)).map(|(at, state)| (at as u32, state))
    }

    /// The groups that have a state, in ascending order.
    pub fn used(&self) -> Vec<u32> {
        self.iter().map(|(group, _)| group).collect()
    }

    pub fn forget(&mut self, group: u32) {
        let at = group as usize;
        if self.is_used(group) {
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
    fn touch(&mut self, at: usize) {
        if at >= self.values.len() {
            self.grow(at);
        }
        let (chunk, bit) = (at / CHUNK, 1 << (at % CHUNK));
        self.touched[chunk] |= bit;
        self.used[chunk] |= bit;
        self.dirty[chunk / 64] |= 1 << (chunk % 64);
    }

    fn grow(&mut self, at: usize) {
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

    /// Makes the next save write everything, because the states have a new place in the checkpoint.
    fn save_all(&mut self);

    /// Loads a chunk from [`Self::save`]. An error means that the bytes are not this node's state.
    /// They are damaged, or from another version of Farad.
    fn load(&mut self, chunk: u32, bytes: &[u8]) -> Result<(), postcard::Error>;

    /// Bytes of all states, without the spare room in their buffers.
    fn bytes(&self, meter: Meter) -> usize;

    fn is_used(&self, group: u32) -> bool;

    fn due(&self) -> Time;
}

impl<S: GroupState> AnyStates for States<S> {
    fn save(&mut self, put: &mut dyn FnMut(u32, Vec<u8>)) {
        if self.due_saved != Some(self.due) {
            self.due_saved = Some(self.due);
            put(DUE, postcard::to_allocvec(&self.due).expect("plain values always encode"));
        }
        for word in 0..self.dirty.len() {
            let mut bits = std::mem::take(&mut self.dirty[word]);
            while bits != 0 {
                let chunk = word * 64 + bits.trailing_zeros() as usize;
                bits &= bits - 1;
                self.touched[chunk] = 0;
                let end = ((chunk + 1) * CHUNK).min(self.values.len());
                let saved = (self.used[chunk], &self.values[chunk * CHUNK..end]);
                put(chunk as u32, postcard::to_allocvec(&saved).expect("plain values always encode"));
            }
        }
    }

    fn save_all(&mut self) {
        self.due_saved = None;
        for chunk in 0..self.used.len() {
            self.dirty[chunk / 64] |= 1 << (chunk % 64);
        }
    }

    fn load(&mut self, chunk: u32, bytes: &[u8]) -> Result<(), postcard::Error> {
        if chunk == DUE {
            self.due = postcard::from_bytes(bytes)?;
            self.due_saved = Some(self.due);
            return Ok(());
        }
        let (used, values): (u64, Vec<S>) = postcard::from_bytes(bytes)?;
        let start = chunk as usize * CHUNK;
        if values.len() > CHUNK {
            return Err(postcard::Error::DeserializeBadEncoding);
        }
        if let Some(last) = values.len().checked_sub(1) {
            if start + last >= self.values.len() {
                self.grow(start + last);
            }
            for (offset, value) in values.into_iter().enumerate() {
                self.values[start + offset] = value;
            }
            self.used[chunk as usize] = used;
        }
        Ok(())
    }

    fn bytes(&self, meter: Meter) -> usize {
        // A copy shows how much the buffers of a state take. Its saved bytes are far fewer.
        let buffers = |(_, state): (u32, &S)| {
            let bytes =
                postcard::serialize_with_flavor(state, Size::default()).expect("plain values always encode");
            if bytes > COPIED_MAX {
                // Almost all of it is values, in buffers with room for up to twice as many.
                return 2 * bytes;
            }
            let saved = postcard::to_allocvec(state).expect("plain values always encode");
            let before = meter();
            let copy: Result<S, _> = postcard::from_bytes(&saved);
            let taken = meter() - before;
            drop(copy);
            taken.max(0) as usize
        };
        self.values.capacity() * size_of::<S>() + self.iter().map(buffers).sum::<usize>()
    }

    fn is_used(&self, group: u32) -> bool {
        let word = self.used.get(group as usize / CHUNK);
        word.is_some_and(|word| word >> (group as usize % CHUNK) & 1 == 1)
    }

    fn due(&self) -> Time {
        self.due
    }
}
