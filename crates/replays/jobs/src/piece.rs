//! Reads the points that a task has received from a shard's log, on its leader. Entries that a checkpoint already covers stay
//! readable while their segments are on disk.

use crate::points::in_order;
use catalog::Selector;
use cluster::raft::{Content, read_committed};
use limits::{Failure, transient};
use member::host::Host;
use model::codec::Decoder;
use model::{Entry, Name, Time};
use parking_lot::Mutex;
use pipeline::lines;
use pipeline::task::Task;
use serde::{Deserialize, Serialize};
use shard::directory::Directory;
use shard::entry::{Body, Chain, Header, clock_of, group, kind};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Size limit for the lines in a piece. The last line may exceed it.
const LINES_BYTES_MAX: usize = 1 << 20;

/// Bytes of log that are read for a piece.
const READ_BYTES_MAX: usize = 32 << 20;

/// Points, and the running task that has received them.
pub type TaskSelector<T = Name> = (Selector, T);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PieceRequest {
    /// The first selector that matches a measurement applies.
    pub received: Vec<TaskSelector>,
    pub shard: u32,
    /// Points whose entry has an earlier clock are skipped.
    pub since: Time,
    /// `None` starts at the beginning of the log.
    pub from: Option<Cursor>,
}

/// The next point to read.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Cursor {
    index: u64,
    /// One past the last entry. Later entries arrived after the first request.
    end: u64,
    /// Ordinal within the entry.
    ordinal: u32,
    /// The last accepted proposal. `None` if the previous entry was not read.
    chain: Option<Chain>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Piece {
    /// In the order of the log.
    pub points: Vec<PastPoint>,
    /// `None` at the end of the log.
    pub next: Option<Cursor>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PastPoint {
    clock: Time,
    /// Line number within the write.
    ordinal: u32,
    pub db: Name,
    pub rp: Name,
    pub line: Vec<u8>,
}

impl PastPoint {
    /// A key that sorts the points of all shards in arrival order.
    pub fn place(&self) -> (Time, u32) {
        (self.clock, self.ordinal)
    }
}

/// Reads the next points that tasks have received in a shard that this member leads.
pub fn read(host: &Host, request: &PieceRequest) -> Result<Piece, Failure> {
    let PieceRequest { received, shard, since, from } = request;
    let received = received.iter().map(|(selector, task)| {
        let task = host.router.task(task).ok_or_else(|| transient!("task {task} is not running"))?;
        Ok((selector.clone(), task))
    });
    let received = received.collect::<Result<_, Failure>>()?;

    let led = host.replica(*shard).and_then(|replica| {
        // Read first, so that no entry before it is newer than the directory.
        let end = replica.feed.committed() + 1;
        let series = replica.intake.with(|open| {
            (
                open.sequencer.directory.clone(),
                open.sequencer.numbered_since(),
                open.sequencer.taken().clone(),
            )
        })?;
        Some((series, end))
    });

    let ((directory, numbered_since, taken), end) =
        led.ok_or_else(|| transient!("this member does not lead the shard"))?;
    let place = (*shard, host.options.shards);

    // The series of earlier entries have been freed.
    let since = numbered_since.max(*since);
    let mut reader = PieceReader { received, place, since, directory, taken, points: Vec::new(), bytes: 0 };
    let mut cursor = from.unwrap_or(Cursor { index: 0, end, ordinal: 0, chain: None });
    let mut decoder = Decoder::new();
    let mut read = 0;

    for record in host.recovery.log.read_purged(group(*shard), cursor.index..cursor.end) {
        let record = match record {
            Ok(record) => record,
            // The entry was just purged. The next piece starts after it.
            Err(store::Error::Purged { .. }) => return Ok(reader.piece(Some(cursor))),
            Err(error) => return Err(Failure::transient(error)),
        };

        if record.index != cursor.index {
            cursor = Cursor { index: record.index, ordinal: 0, chain: None, ..cursor };
        }

        read += record.bytes.len();
        let mut chain = cursor.chain;
        if let Some(entry) = reader.decode(record, &mut chain, &mut decoder)
            && let Some(ordinal) = reader.take(&entry, cursor.ordinal)
        {
            return Ok(reader.piece(Some(Cursor { ordinal, ..cursor })));
        }

        cursor = Cursor { index: cursor.index + 1, ordinal: 0, chain, ..cursor };
        if read >= READ_BYTES_MAX {
            return Ok(reader.piece(Some(cursor)));
        }
    }
    Ok(reader.piece(None))
}

/// A piece that is being read.
struct PieceReader {
    received: Vec<TaskSelector<Arc<Task>>>,
    /// The shard, and the number of shards.
    place: (u32, u32),
    since: Time,
    directory: Arc<Mutex<Directory>>,
    taken: shard::taken::LastWrites,
    points: Vec<PastPoint>,
    /// Bytes of their lines.
    bytes: usize,
}

impl PieceReader {
    fn piece(self, next: Option<Cursor>) -> Piece {
        Piece { points: self.points, next }
    }

    /// Decodes an entry with points. Returns `None` for other entries, old ones, and those that no task received.
    fn decode(
        &self,
        record: store::Entry,
        chain: &mut Option<Chain>,
        decoder: &mut Decoder,
    ) -> Option<Entry> {
        let Content::Proposal(proposal) = read_committed(record).ok()?.content else { return None };
        if proposal.kind != kind::POINTS {
            return None;
        }

        let link = Header::read(&proposal.bytes)?.chain;
        let follows = match chain {
            Some(chain) => chain.advance(link),
            None => chain.replace(link).is_none(),
        };

        if !follows || clock_of(&proposal) < self.since {
            return None;
        }

        let known = self.directory.lock().len();
        let mut entry = decoder.decode_logged(Body::of(&proposal.bytes).points, known).ok()?;

        // A retry that was merged with other writes is in the log again.
        let mut names = BTreeSet::new();
        for write in std::mem::take(&mut entry.named) {
            let is_in_earlier_entry =
                self.taken.clock_of(write.name).is_some_and(|first| first < entry.clock);
            if is_in_earlier_entry || !names.insert(write.name) {
                entry.remove_lines(&write.ordinals);
            }
        }
        Some(entry)
    }

    /// Collects the entry's points that their task received in this shard, starting at ordinal `from`. Returns the ordinal to
    /// resume at if the piece is full.
    fn take(&mut self, entry: &Entry, from: u32) -> Option<u32> {
        let (shard, shards) = self.place;
        for (ordinal, run, row) in in_order(&entry.runs) {
            let run = &entry.runs[run];
            if ordinal < from {
                continue;
            }

            let received = self.received.iter().find(|(selector, _)| selector.selects(&run.origin));
            let Some((_, task)) = received else { continue };
            let tags = self.directory.lock().table().get(run.series[row]).tags.clone();

            // The same point may have been routed to other shards for other tasks.
            if task.placement.shard(&tags, shards) != shard {
                continue;
            }
            if self.bytes >= LINES_BYTES_MAX {
                return Some(ordinal);
            }

            let fields = run.fields.iter().filter_map(|(name, column)| Some((name, column.get(row)?)));
            let mut line = Vec::new();
            if lines::put(&mut line, &run.origin.name, &tags, fields, run.times[row]).is_ok() {
                // The newline.
                line.pop();
                self.bytes += line.len();
                let db = run.origin.db.clone();
                let rp = run.origin.rp.clone();
                self.points.push(PastPoint { clock: entry.clock, ordinal, db, rp, line });
            }
        }
        None
    }
}
