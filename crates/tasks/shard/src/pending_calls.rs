//! Calls whose responses return as log entries. Until then they are part of the checkpoint, so that the shard's next
//! leader repeats them.

use crate::changes::Changes;
use crate::saved::SavedShard;
use pipeline::Shard;
use pipeline::checkpoint::{Error, Sink, Source};
use pipeline::node::Call;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// First byte of their keys in the checkpoint.
const PREFIX: &[u8] = b"a";

/// Index and sequence of a call's identity.
type Id = (u64, u32);

#[derive(Default)]
pub struct PendingCalls {
    calls: BTreeMap<Id, Arc<Call>>,
    /// The calls in the last checkpoint.
    saved: BTreeSet<Id>,
}

fn key((index, sequence): Id) -> Vec<u8> {
    [PREFIX, &index.to_be_bytes(), &sequence.to_be_bytes()].concat()
}

impl PendingCalls {
    pub fn add(&mut self, call: Arc<Call>) {
        self.calls.insert((call.identity.index, call.identity.sequence), call);
    }

    /// Whether there is a call with the same index and sequence.
    pub fn has(&self, call: &Call) -> bool {
        self.calls.contains_key(&(call.identity.index, call.identity.sequence))
    }

    pub fn remove(&mut self, call: Id) {
        self.calls.remove(&call);
    }

    /// In the order in which they were made.
    pub fn calls(&self) -> impl Iterator<Item = &Arc<Call>> {
        self.calls.values()
    }

    /// `shard` has the state of the same checkpoint.
    pub fn load(&mut self, saved: &SavedShard<'_>, shard: &Shard) -> Result<(), Error> {
        saved.scan(PREFIX, &mut |_, bytes| {
            let mut call: Call =
                postcard::from_bytes(bytes).map_err(|error| Error::Store(error.to_string()))?;
            shard.complete_call(&mut call);
            self.add(Arc::new(call));
            Ok(())
        })?;
        self.saved = self.calls.keys().copied().collect();
        Ok(())
    }

    pub fn save(&mut self, changes: &mut Changes) {
        for id in self.saved.iter().filter(|id| !self.calls.contains_key(id)) {
            changes.delete_prefix(key(*id));
        }
        for (id, call) in self.calls.iter().filter(|(id, _)| !self.saved.contains(id)) {
            changes.put(key(*id), postcard::to_vec(&**call).expect("plain values always encode"));
        }
        self.saved = self.calls.keys().copied().collect();
    }
}
