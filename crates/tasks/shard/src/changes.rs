//! The changes that a checkpoint makes in the store.

use crate::saved::prefix;
use pipeline::checkpoint::Sink;
use serde::{Deserialize, Serialize};
use store::{Batch, Family};

/// Keys are relative to the shard's prefix.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Change {
    Put(Vec<u8>, #[serde(with = "serde_bytes")] Vec<u8>),
    DeletePrefix(Vec<u8>),
    /// Continues the preceding value, which was split.
    Append(#[serde(with = "serde_bytes")] Vec<u8>),
}

/// Changes in their order.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Changes(pub Vec<Change>);

impl Change {
    /// Bytes of key and value.
    pub fn bytes(&self) -> usize {
        match self {
            Change::Put(key, value) => key.len() + value.len(),
            Change::DeletePrefix(bytes) | Change::Append(bytes) => bytes.len(),
        }
    }

    /// Cuts a value that has more than `max` bytes into pieces.
    pub fn cut(self, max: usize) -> Vec<Change> {
        match self {
            Change::Put(key, value) if value.len() > max => {
                let mut pieces = value.chunks(max).map(<[u8]>::to_vec);
                let mut changes = vec![Change::Put(key, pieces.next().unwrap_or_default())];
                changes.extend(pieces.map(Change::Append));
                changes
            }
            change => vec![change],
        }
    }
}

impl Changes {
    pub fn set(&mut self, key: &[u8], value: Vec<u8>) {
        self.put(key.to_vec(), value);
    }

    pub fn into_batch(self, shard: u32) -> Batch {
        let mut batch = Batch::new();
        let prefix = prefix(shard);
        let mut changes = self.0.into_iter().peekable();
        while let Some(change) = changes.next() {
            match change {
                Change::Put(key, mut value) => {
                    while let Some(Change::Append(more)) =
                        changes.next_if(|next| matches!(next, Change::Append(_)))
                    {
                        value.extend(more);
                    }
                    batch.put(Family::Checkpoints, [prefix.as_slice(), &key].concat(), value);
                }
                // Already consumed together with the preceding `Put`.
                Change::Append(_) => {}
                Change::DeletePrefix(below) => {
                    batch.delete_prefix(Family::Checkpoints, [prefix.as_slice(), &below].concat());
                }
            }
        }
        batch
    }
}

impl Sink for Changes {
    fn put(&mut self, key: Vec<u8>, mut value: Vec<u8>) {
        // Many values are held until the checkpoint is saved, so spare capacity adds up.
        value.shrink_to_fit();
        self.0.push(Change::Put(key, value));
    }

    fn delete_prefix(&mut self, prefix: Vec<u8>) {
        self.0.push(Change::DeletePrefix(prefix));
    }
}
