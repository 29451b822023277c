//! The log of a group for openraft, on top of the segment log that all groups of the member share.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::Stream;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use parking_lot::Mutex;
use store::{Flushes, Log};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;

use super::error::Error;
use super::marks::Marks;
use super::recent::{Budget, Recent};
use super::record::{self, Parts};
use super::types::{Entry, LogId, Payload, Types, Vote, from_log_id, to_log_id};
use raft_log::EntryId;

/// With flushes of this length, a purge does not wait for the disk.
pub(super) const SLOW_FLUSH: Duration = Duration::from_millis(100);

/// Entries of one read for replication or for the machine, in bytes.
const READ_BYTES_MAX: usize = 2 << 20;
const READ_ENTRIES_MAX: u64 = 1024;
/// Records that are written to the log with one call, in bytes.
const WRITE_BYTES_MAX: usize = 16 << 20;

/// Wait between two attempts to write to a full disk.
const DISK_FULL_RETRY_DELAY: Duration = Duration::from_millis(500);

/// The flushes that an election may still need after a member has saved its vote: those of another voter and of the winner.
const ELECTION_FLUSHES: u32 = 3;

/// Failure state that all parts of a group share: a fatal error, or a stall for lack of disk space.
#[derive(Clone, Default)]
pub(crate) struct Fault {
    broken: Arc<OnceLock<String>>,
    stalled: Arc<Mutex<Option<String>>>,
    stopping: watch::Sender<bool>,
}

impl Fault {
    /// Records and logs an error that stops the group, and converts it for openraft.
    pub(crate) fn note(&self, group: u64, doing: &str, error: impl std::fmt::Display) -> io::Error {
        let text = format!("cannot {doing}: {error}");
        if self.broken.set(text.clone()).is_ok() {
            tracing::error!(
                group,
                "{text}; this member no longer takes part in the group until it is restarted: check the \
                 disk, then restart it"
            );
        }
        io::Error::other(text)
    }

    /// The error that broke the group.
    pub(crate) fn text(&self) -> Option<String> {
        self.broken.get().cloned()
    }

    /// The error that stalls the group until disk space is available.
    pub(crate) fn stalled(&self) -> Option<String> {
        self.stalled.lock().clone()
    }

    /// Ends all waiting for disk space, because the group stops.
    pub(crate) fn stop(&self) {
        self.stopping.send_replace(true);
    }

    /// Runs `work`, but cancels it if it is still pending when the group stops.
    pub(crate) async fn until_stopped<T>(&self, work: impl Future<Output = T>) -> io::Result<T> {
        let mut stopping = self.stopping.subscribe();
        tokio::select! {
            biased;
            done = work => Ok(done),
            _ = stopping.wait_for(|stop| *stop) => Err(io::Error::other("the group stops")),
        }
    }

    /// Repeats `attempt` while the disk is full, so that the group resumes without a restart when there is
    /// space again. Meanwhile the group does nothing else, so that others take over. Any other error breaks
    /// the group.
    pub(crate) async fn retry_while_disk_full<T, F>(
        &self,
        group: u64,
        doing: &str,
        mut attempt: impl FnMut() -> F,
    ) -> io::Result<T>
    where
        F: Future<Output = Result<T, Error>>,
    {
        loop {
            match attempt().await {
                Ok(done) => {
                    if self.stalled.lock().take().is_some() {
                        tracing::info!(group, "disk space is available again; the group resumes");
                    }
                    return Ok(done);
                }
                Err(Error::Log(raft_log::Error::Store(error @ store::Error::DiskFull { .. }))) => {
                    let text = format!("cannot {doing}: {error}");
                    if self.stalled.lock().replace(text.clone()).is_none() {
                        tracing::error!(group, "{text}; the group waits until there is space");
                    }
                    if self.until_stopped(tokio::time::sleep(DISK_FULL_RETRY_DELAY)).await.is_err() {
                        return Err(io::Error::other(text));
                    }
                }
                Err(error) => return Err(self.note(group, doing, error)),
            }
        }
    }
}

/// An append that is not durable yet.
type Flush = (store::Position, IOFlushed<Types>);

/// The log of one group; clones are the same log.
#[derive(Clone)]
pub(crate) struct Entries {
    shared: Arc<SharedLog>,
}

struct SharedLog {
    log: Arc<Log>,
    marks: Marks,
    group: u64,
    fault: Fault,
    elections: AtomicU64,
    /// Appends that wait to be durable go here.
    flushes: mpsc::UnboundedSender<Flush>,
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    vote: Option<Vote>,
    /// When the election of `vote` should be over, if the other members' disks are as slow as this one.
    election_end: Option<Instant>,
    purged: Option<EntryId>,
    last: Option<EntryId>,
    committed: Option<EntryId>,
    /// Saves the commit mark in the background, and removes itself when that is up to date.
    mark_writer: Option<JoinHandle<()>>,
    /// Removes purged entries in the background.
    purger: Option<JoinHandle<io::Result<()>>>,
    written: Option<store::Position>,
    recent: Recent,
}

impl SharedLog {
    /// The mark is a lower bound. If it cannot be saved, some entries are applied later after a restart.
    fn write_commit_mark(&self, id: EntryId) {
        if let Err(error) = self.marks.save_committed(id) {
            tracing::warn!(group = self.group, %error, "cannot record the commit index");
        }
    }

    fn run_mark_writer(&self, mut id: EntryId) {
        loop {
            self.write_commit_mark(id);

            let mut inner = self.inner.lock();
            let Some(later) = inner.committed.filter(|committed| *committed != id) else {
                inner.mark_writer = None;
                return;
            };
            id = later;
        }
    }
}

impl Entries {
    /// Opens the log of a group. The log and its marks must agree (see `settle`). Must be called inside a runtime.
    pub(crate) fn open(log: Arc<Log>, marks: Marks, group: u64, fault: Fault) -> Result<Entries, Error> {
        let purged = marks.purged()?;
        let last = match log.last_index(group) {
            Some(index) => Some(id_at(&log, group, index)?),
            None => purged,
        };

        let committed = valid_commit_mark(&log, &marks, group)?;
        let inner = Inner { vote: marks.vote()?, purged, last, committed, ..Inner::default() };
        let (flushes, waiting) = mpsc::unbounded_channel();
        tokio::spawn(flush(Arc::clone(&log), group, fault.clone(), waiting));

        let elections = AtomicU64::new(0);
        let inner = Mutex::new(inner);
        Ok(Entries { shared: Arc::new(SharedLog { log, marks, group, fault, elections, flushes, inner }) })
    }

    /// The number of elections in the group since the start, as far as seen here.
    pub(crate) fn elections(&self) -> u64 {
        self.shared.elections.load(Ordering::Relaxed)
    }

    pub(crate) fn vote(&self) -> Option<Vote> {
        self.shared.inner.lock().vote
    }

    /// Whether the election that this member last voted in may still be waiting for disks.
    pub(crate) fn awaits_election(&self) -> bool {
        self.shared.inner.lock().election_end.is_some_and(|end| Instant::now() < end)
    }

    /// RocksDB queues every write behind a flush in progress. Waiting for it here would block the thread that serves all groups
    /// and responds to peers, so the mark is then saved in the background.
    fn save_commit_mark(&self, id: EntryId) {
        let mut inner = self.shared.inner.lock();
        if inner.mark_writer.is_some() {
            return;
        }

        if self.shared.marks.is_flushing() {
            let shared = Arc::clone(&self.shared);
            inner.mark_writer = Some(tokio::task::spawn_blocking(move || shared.run_mark_writer(id)));
        } else {
            drop(inner);
            self.shared.write_commit_mark(id);
        }
    }

    /// Saves the commit mark of a group that has stopped. No deferred write follows, so the mark can then be deleted.
    pub(crate) async fn save_committed_now(&self) -> Result<(), Error> {
        // A failed purge was logged, and leaves only entries that the next one removes.
        let _ = self.finish_purge().await;

        let mark_writer = self.shared.inner.lock().mark_writer.take();
        if let Some(mark_writer) = mark_writer {
            // If it was cancelled, the write below replaces it.
            let _ = mark_writer.await;
        }

        let committed = self.shared.inner.lock().committed;
        committed.map_or(Ok(()), |id| self.shared.marks.save_committed(id))
    }

    async fn remove_entries(self, upto: EntryId) -> io::Result<()> {
        self.blocking("purge the log", move |shared| {
            shared.marks.save_purged(upto)?;
            shared.log.purge(shared.group, upto.index)?;
            Ok(())
        })
        .await
    }

    /// Waits for a purge in the background, whose mark must not overwrite a later one.
    async fn finish_purge(&self) -> io::Result<()> {
        let purger = self.shared.inner.lock().purger.take();
        match purger {
            Some(purger) => purger.await?,
            None => Ok(()),
        }
    }

    pub(super) fn fault(&self, doing: &str, error: impl std::fmt::Display) -> io::Error {
        self.shared.fault.note(self.shared.group, doing, error)
    }

    /// Runs work that waits for the disk on a thread that may block, and repeats it while the disk is full.
    async fn blocking(
        &self,
        doing: &'static str,
        work: impl Fn(&SharedLog) -> Result<(), Error> + Clone + Send + 'static,
    ) -> io::Result<()> {
        let attempt = || {
            let shared = Arc::clone(&self.shared);
            let work = work.clone();
            let done = tokio::task::spawn_blocking(move || work(&shared));
            async {
                let failed = |error: tokio::task::JoinError| Error::Refused(error.to_string());
                done.await.map_err(failed).flatten()
            }
        };
        self.shared.fault.retry_while_disk_full(self.shared.group, doing, attempt).await
    }

    /// The entries of `range`, without the bytes of their proposals. See [`super::prefetch`].
    async fn read_outlines(&self, range: Range<u64>) -> io::Result<Vec<Entry>> {
        let mut outlines = Vec::new();
        let mut next = range.start;
        while next < range.end {
            if !outlines.is_empty() {
                // Heartbeats share this thread.
                tokio::task::yield_now().await;
            }

            let mut piece = self.read_piece(next..range.end)?;
            let Some(last) = piece.last() else { break };
            next = last.log_id.index() + 1;

            for entry in &mut piece {
                if let Payload::Normal(data) = &mut entry.payload {
                    data.0.bytes = Bytes::new();
                }
            }
            outlines.append(&mut piece);
        }
        Ok(outlines)
    }

    /// Reads as much of the start of `range` as one read may.
    pub(super) fn read_piece(&self, range: Range<u64>) -> io::Result<Vec<Entry>> {
        let end = range.end.min(range.start.saturating_add(READ_ENTRIES_MAX));
        self.read(range.start, end, READ_BYTES_MAX)
    }

    /// Reads entries from `start` to `end` (exclusive): at least one, and more up to `bytes_max`. Returns
    /// none if `start` is no longer or not yet in the log.
    fn read(&self, start: u64, end: u64, bytes_max: usize) -> io::Result<Vec<Entry>> {
        let recent = self.shared.inner.lock().recent.read(start, end, bytes_max);
        if let Some(entries) = recent {
            return Ok(entries);
        }

        let mut budget = Budget::new(bytes_max);
        let mut entries = Vec::new();
        for record in self.shared.log.read(self.shared.group, start..end) {
            let record = match record {
                Ok(record) => record,
                // The entries were purged meanwhile. openraft concludes that from their absence at the start.
                Err(store::Error::Purged { .. }) if entries.is_empty() => return Ok(entries),
                Err(error) => return Err(self.fault("read the log", error)),
            };
            let index = record.index;

            if !budget.admit(record.bytes.len()) {
                break;
            }

            let entry = record::read(record);
            entries.push(entry.map_err(|torn| self.fault(&format!("read entry {index} of the log"), torn))?);
        }
        Ok(entries)
    }

    /// Appends entries to the log.
    async fn write(&self, entries: Vec<Entry>) -> io::Result<Option<store::Position>> {
        let parts: Vec<Parts> = entries.iter().map(record::parts).collect();
        let mut written = None;
        let mut rest = parts.as_slice();
        while !rest.is_empty() {
            let mut budget = Budget::new(WRITE_BYTES_MAX);
            let count = rest.iter().take_while(|parts| budget.admit(parts.body.len())).count();
            let (now, later) = rest.split_at(count);

            let attempt = || std::future::ready(self.write_call(now));
            let fault = &self.shared.fault;
            let group = self.shared.group;
            written = Some(fault.retry_while_disk_full(group, "append to the log", attempt).await?);
            rest = later;
        }

        let mut inner = self.shared.inner.lock();
        inner.last = entries.last().map(|entry| from_log_id(entry.log_id)).or(inner.last);
        inner.written = written.or(inner.written);
        for entry in entries {
            inner.recent.push(entry);
        }
        Ok(written)
    }

    fn write_call(&self, parts: &[Parts]) -> Result<store::Position, Error> {
        let pieces: Vec<[&[u8]; 2]> =
            parts.iter().map(|entry| [entry.header.as_slice(), entry.body.as_ref()]).collect();
        let records: Vec<store::Record<'_>> = parts
            .iter()
            .zip(&pieces)
            .map(|(parts, pieces)| store::Record {
                group: self.shared.group,
                index: parts.index,
                kind: parts.kind,
                parts: pieces,
            })
            .collect();
        Ok(self.shared.log.append(&records)?)
    }
}

/// Reports appends as durable, in the order in which they were written.
async fn flush(log: Arc<Log>, group: u64, fault: Fault, mut waiting: mpsc::UnboundedReceiver<Flush>) {
    while let Some((position, done)) = waiting.recv().await {
        let result = log.durable(position).await;
        done.io_completed(result.map_err(|error| fault.note(group, "flush the log", error)));
    }
}

/// The commit mark, if the log has that entry. Others can commit an entry before it is flushed here, so after a power failure
/// the log may end before the mark, or have another entry in its place, which must not be applied.
fn valid_commit_mark(log: &Log, marks: &Marks, group: u64) -> Result<Option<EntryId>, Error> {
    let bounds = log.bounds(group);
    let (Some(mark), Some(first), Some(last)) = (marks.committed()?, bounds.first, bounds.last) else {
        return Ok(None);
    };

    let is_valid = (first..=last).contains(&mark.index) && id_at(log, group, mark.index)? == mark;
    Ok(is_valid.then_some(mark))
}

/// Reads the id of the entry at `index`, which must be in the log.
pub(crate) fn id_at(log: &Log, group: u64, index: u64) -> Result<EntryId, Error> {
    let torn = |why: String| Error::torn("an entry of the log", why);
    match log.read(group, index..index.saturating_add(1)).next() {
        Some(record) => raft_log::record::read_id(record?).map_err(|error| torn(error.to_string())),
        None => Err(torn(format!("entry {index} of group {group} is not there"))),
    }
}

fn half_open(range: &impl RangeBounds<u64>) -> Range<u64> {
    let start = match range.start_bound() {
        Bound::Included(start) => *start,
        Bound::Excluded(before) => before.saturating_add(1),
        Bound::Unbounded => 0,
    };

    let end = match range.end_bound() {
        Bound::Included(last) => last.saturating_add(1),
        Bound::Excluded(end) => *end,
        Bound::Unbounded => u64::MAX,
    };
    start..end
}

impl RaftLogReader<Types> for Entries {
    async fn try_get_log_entries<R>(&mut self, range: R) -> io::Result<Vec<Entry>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        let bounds = self.shared.log.bounds(self.shared.group);
        let (Some(first), Some(last)) = (bounds.first, bounds.last) else {
            return Ok(Vec::new());
        };

        let Range { start, end } = half_open(&range);
        let mut next = start.max(first);
        let end = end.min(last.saturating_add(1));

        let mut entries = Vec::new();
        while next < end {
            let more = self.read(next, end, usize::MAX)?;
            let Some(last) = more.last() else { break };
            next = last.log_id.index() + 1;
            entries.extend(more);
        }
        Ok(entries)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.read(start, end, READ_BYTES_MAX)
    }

    /// openraft calls this only for the entries to apply.
    async fn entries_stream<R>(&mut self, range: R) -> impl Stream<Item = io::Result<Entry>> + Send
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        let items = match self.read_outlines(half_open(&range)).await {
            Ok(outlines) => outlines.into_iter().map(Ok).collect(),
            Err(error) => vec![Err(error)],
        };
        futures::stream::iter(items)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.vote())
    }
}

impl RaftLogStorage<Types> for Entries {
    type LogReader = Entries;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let inner = self.shared.inner.lock();
        Ok(LogState {
            last_purged_log_id: inner.purged.map(to_log_id),
            last_log_id: inner.last.map(to_log_id),
        })
    }

    async fn get_log_reader(&mut self) -> Entries {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let begun = Instant::now();

        // Once a vote is durable, openraft assumes that all earlier appends are durable too.
        let written = self.shared.inner.lock().written;
        if let Some(written) = written {
            let durable = self.shared.log.durable(written).await;
            durable.map_err(|error| self.fault("flush the log", error))?;
        }

        let vote = *vote;
        self.blocking("save a vote", move |shared| shared.marks.save_vote(&vote)).await?;

        let election_time = (begun.elapsed() * ELECTION_FLUSHES).min(Flushes::HUNG_AFTER);
        let mut inner = self.shared.inner.lock();
        inner.election_end = Some(Instant::now() + election_time);
        let before = inner.vote.replace(vote);
        if before.is_none_or(|before| before.leader_id.term < vote.leader_id.term) {
            self.shared.elections.fetch_add(1, Ordering::Relaxed);
        }
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        let Some(id) = committed.map(from_log_id) else {
            return Ok(());
        };
        self.shared.inner.lock().committed = Some(id);
        self.save_commit_mark(id);
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.shared.inner.lock().committed.map(to_log_id))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + Send,
        I::IntoIter: Send,
    {
        let Some(position) = self.write(entries.into_iter().collect()).await? else {
            callback.io_completed(Ok(()));
            return Ok(());
        };

        // The task ends only with the last sender, so this cannot fail while we are here.
        let queued = self.shared.flushes.send((position, callback));
        queued.map_err(|_| self.fault("flush the log", "the flush task has stopped"))
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        let last = last.map(from_log_id);
        let purged = {
            let mut inner = self.shared.inner.lock();
            inner.recent.truncate_after(last.map(|id| id.index));
            inner.purged
        };

        let log = &self.shared.log;
        let group = self.shared.group;
        let attempt = || {
            let done = match last.or(purged) {
                Some(id) => log.truncate_after(group, id.index),
                None => log.forget(group),
            };
            std::future::ready(done.map_err(Error::from))
        };
        let written = self.shared.fault.retry_while_disk_full(group, "cut the log", attempt).await?;

        let mut inner = self.shared.inner.lock();
        inner.last = inner.last.min(last.or(purged));
        inner.written = Some(written);
        Ok(())
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        let id = from_log_id(upto);
        self.finish_purge().await?;

        // openraft handles no heartbeat while it waits here, so a slow flush of the mark would cost the leader its lease. After a
        // snapshot, the next append needs the purge.
        let keeps_entries = self.shared.inner.lock().last.is_some_and(|last| id.index < last.index);
        let removal = self.clone().remove_entries(id);
        if keeps_entries && self.shared.log.flushes().latest() >= SLOW_FLUSH {
            self.shared.inner.lock().purger = Some(tokio::spawn(removal));
        } else {
            removal.await?;
        }

        let mut inner = self.shared.inner.lock();
        inner.purged = inner.purged.max(Some(id));
        inner.last = inner.last.max(Some(id));
        inner.recent.purge(id.index);
        Ok(())
    }
}
