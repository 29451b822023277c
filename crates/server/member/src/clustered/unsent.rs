//! The queue of unsent writes to one shard.

use crate::error::WriteError;
use model::column::Data;
use model::{Entry, Value};
use parking_lot::Mutex;
use shard::directory::SharedDirectory;
use shard::entry::WriteId;
use std::collections::VecDeque;
use tokio::sync::{Notify, oneshot};

/// A write below both of these limits cannot be too large, and need not be encoded to find out.
const LARGE_POINTS: usize = 10_000;
const LARGE_STRING_BYTES: usize = 1 << 20;

pub struct Sender {
    pub shard: u32,
    /// Identifies this process; changes with each restart.
    pub sender: u64,
    queue: Mutex<Queue>,
    wake: Notify,
}

#[derive(Default)]
struct Queue {
    last: u64,
    writes: VecDeque<Write>,
}

/// An uncommitted write.
pub struct Write {
    /// Sequence number for acknowledgements.
    pub number: u64,
    /// Sender and number, by which the shard deduplicates.
    pub identity: WriteId,
    /// The leader may hold it briefly, to [merge](crate::merge) it with the writes of other members.
    pub may_merge: bool,
    pub entry: Entry,
    /// Numbers the series of the entry.
    pub directory: SharedDirectory,
    pub done: oneshot::Sender<Result<(), WriteError>>,
}

impl Write {
    /// Whether the client has stopped waiting.
    pub fn is_abandoned(&self) -> bool {
        self.done.is_closed()
    }
}

impl Sender {
    pub fn new(shard: u32, sender: u64) -> Sender {
        Sender { shard, sender, queue: Mutex::default(), wake: Notify::new() }
    }

    /// Queues a write. The receiver resolves once it is committed or rejected. The shard accepts only the first write with a
    /// given `identity` (sender and number), whichever member forwards it.
    pub fn send(
        &self,
        directory: SharedDirectory,
        entry: Entry,
        identity: Option<WriteId>,
        may_merge: bool,
    ) -> oneshot::Receiver<Result<(), WriteError>> {
        let (done, wait) = oneshot::channel();
        let entry = Entry { first_series: 0, new_series: Vec::new(), ..entry };
        if let Some(error) = too_large(&entry) {
            // Cannot fail: the receiver is still held here.
            let _ = done.send(Err(error));
            return wait;
        }

        let mut queue = self.queue.lock();
        // Timed-out writes must not accumulate while there is no leader.
        while queue.writes.front().is_some_and(Write::is_abandoned) {
            queue.writes.pop_front();
        }

        queue.last += 1;
        let number = queue.last;
        let identity = identity.unwrap_or((self.sender, number));
        queue.writes.push_back(Write { number, identity, may_merge, entry, directory, done });
        drop(queue);
        self.wake.notify_one();
        wait
    }

    /// Waits until there is something to send.
    pub async fn wait_for_write(&self) {
        loop {
            let notified = self.wake.notified();
            if !self.queue.lock().writes.is_empty() {
                return;
            }
            notified.await;
        }
    }

    pub fn next(&self) -> Option<Write> {
        let mut queue = self.queue.lock();
        while let Some(write) = queue.writes.pop_front() {
            // Skip unsent writes whose clients have timed out.
            if !write.is_abandoned() {
                return Some(write);
            }
        }
        None
    }
}

/// Raft rejects oversized entries, so they are not sent.
fn too_large(entry: &Entry) -> Option<WriteError> {
    let columns = entry.runs.iter().flat_map(|run| &run.fields);
    let string_bytes = columns.map(|(_, column)| match &column.data {
        Data::Str(strings) => strings.parts().0.len(),
        Data::Mixed(values) => values.iter().map(text_bytes).sum(),
        _ => 0,
    });

    if entry.points() < LARGE_POINTS && string_bytes.sum::<usize>() < LARGE_STRING_BYTES {
        return None;
    }

    let mut encoded = Vec::new();
    model::codec::encode(entry, &mut encoded);
    WriteError::too_large(encoded.len())
}

fn text_bytes(value: &Value) -> usize {
    if let Value::Str(text) = value { text.len() } else { 0 }
}
