//! The writes to one shard that are not sent yet.

use crate::error::WriteError;
use model::column::Data;
use model::{Entry, SourceRun, Time, Value};
use parking_lot::Mutex;
use shard::directory::Directory;
use std::collections::VecDeque;
use std::sync::Arc;
use tokio::sync::{Notify, oneshot};

/// Points, and bytes of texts, below which a write cannot be too large.
const LARGE: (usize, usize) = (10_000, 1 << 20);

/// Sends to one shard.
pub struct Sender {
    pub shard: u32,
    /// This start of this member.
    pub sender: u64,
    pub directory: Arc<Mutex<Directory>>,
    waiting: Mutex<Waiting>,
    wake: Notify,
}

#[derive(Default)]
struct Waiting {
    last: u64,
    writes: VecDeque<Write>,
}

/// A write that is not committed yet, with this member's series numbers.
pub struct Write {
    /// Its place in what this member sends, for acknowledgements.
    pub number: u64,
    /// Sender and number by which the shard takes it once.
    pub identity: (u64, u64),
    pub entry: Entry,
    /// Series that must be known to whoever takes it.
    pub series: u32,
    pub done: oneshot::Sender<Result<(), WriteError>>,
}

impl Write {
    /// Nobody waits for it any more.
    pub fn is_abandoned(&self) -> bool {
        self.done.is_closed()
    }
}

impl Sender {
    /// Of this start of the member, to a shard whose series it numbers by `directory`.
    pub fn new(shard: u32, sender: u64, directory: Arc<Mutex<Directory>>) -> Sender {
        Sender { shard, sender, directory, waiting: Mutex::default(), wake: Notify::new() }
    }

    /// Sends runs. Resolves when the shard has them, or when nobody can say so in time. Of writes with
    /// one `identity` (sender and number) the shard takes the first, whatever member it comes through.
    pub fn send(
        &self,
        clock: Time,
        runs: Vec<SourceRun>,
        identity: Option<(u64, u64)>,
    ) -> oneshot::Receiver<Result<(), WriteError>> {
        let (done, wait) = oneshot::channel();
        let series = self.directory.lock().len();
        let entry = Entry { clock, first_series: 0, new_series: Vec::new(), runs };
        if let Some(error) = too_large(&entry) {
            // Who waits for it is the caller.
            let _ = done.send(Err(error));
            return wait;
        }
        let mut waiting = self.waiting.lock();
        // While nobody takes writes, those whose clients were told so must not pile up.
        while waiting.writes.front().is_some_and(Write::is_abandoned) {
            waiting.writes.pop_front();
        }
        waiting.last += 1;
        let number = waiting.last;
        let identity = identity.unwrap_or((self.sender, number));
        waiting.writes.push_back(Write { number, identity, entry, series, done });
        drop(waiting);
        self.wake.notify_one();
        wait
    }

    /// Waits until there is something to send.
    pub async fn arrived(&self) {
        loop {
            let notified = self.wake.notified();
            if !self.waiting.lock().writes.is_empty() {
                return;
            }
            notified.await;
        }
    }

    pub fn next(&self) -> Option<Write> {
        let mut waiting = self.waiting.lock();
        while let Some(write) = waiting.writes.pop_front() {
            // Never sent, and its client was told so.
            if !write.is_abandoned() {
                return Some(write);
            }
        }
        None
    }
}

/// No group takes an entry above a size, so none is sent.
fn too_large(entry: &Entry) -> Option<WriteError> {
    let columns = entry.runs.iter().flat_map(|run| &run.fields);
    let texts = columns.map(|(_, column)| match &column.data {
        Data::Str(texts) => texts.parts().0.len(),
        Data::Mixed(values) => values.iter().map(text_bytes).sum(),
        _ => 0,
    });
    if entry.points() < LARGE.0 && texts.sum::<usize>() < LARGE.1 {
        return None;
    }
    let mut encoded = Vec::new();
    model::codec::encode(entry, &mut encoded);
    WriteError::too_large(encoded.len())
}

fn text_bytes(value: &Value) -> usize {
    if let Value::Str(text) = value { text.len() } else { 0 }
}
