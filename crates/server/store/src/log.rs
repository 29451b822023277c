//! The segment log: one per member, shared by the logs of all its groups.
//!
//! Every record belongs to a group and has the index after the group's last one. Records are appended to
//! preallocated files, usually of 64 MiB, which are recycled when no group needs them; `log/format.rs`
//! describes the format. An append returns once the bytes are in the kernel, so they survive the death of the
//! process. Their flush begins immediately, or after the one in progress, and [`Log::durable`] waits for it.
//!
//! * After a crash, all records of an append call are there or none. They are contiguous.
//! * Callers do not hand their records to another thread: the caller that holds the writer also writes what
//!   the others have queued.
//! * A full disk fails the call and leaves the log as it was. Appends succeed again when space returns.
//! * Purges, truncations and removals of groups are records too, so their order is never in doubt.
//! * Segments are freed oldest first, so an idle group can pin many.

mod call;
mod disk;
mod format;
#[cfg(test)]
mod golden;
mod index;
mod read;
mod recover;
mod scan;
mod segment;
mod stats;
mod supply;
mod sync;
mod writer;

#[cfg(test)]
mod fault_tests;

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};

pub use self::index::Bounds;
pub use self::read::{Entry, Reader};
pub use self::recover::{Recovery, TornTail};
pub use self::stats::LogStats;

use self::call::{Call, Queue, STAGE_MAX};
use self::disk::Disk;
use self::format::{CALL_MAX, Op};
use self::supply::Supply;
use self::sync::Syncer;
use self::writer::{LogContext, Writer};
use crate::error::{Error, Result};
use crate::flushes::Flushes;

#[derive(Debug, Clone, Copy)]
pub struct Options {
    /// In bytes, clamped to the range from 4 KiB to 1 GiB.
    pub segment_bytes: u64,
    /// The newest segments are retained up to this many bytes, even if all their entries are purged. They never
    /// take more than an eighth of the free disk.
    pub purged_bytes_max: u64,
}

impl Default for Options {
    fn default() -> Self {
        Options { segment_bytes: 64 << 20, purged_bytes_max: 0 }
    }
}

#[derive(Debug, Clone, Copy)]
pub struct Record<'a> {
    pub group: u64,
    /// One more than the group's last index. An empty group may start at any index that is not purged.
    pub index: u64,
    /// A byte for the caller's own use.
    pub kind: u8,
    /// The payload, in pieces that are written one after the other.
    pub parts: &'a [&'a [u8]],
}

/// A place in the log, ordered as the log is written. Not stable across reopening.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position(u64);

impl Position {
    fn new(segment: u32, offset: u64) -> Position {
        Position(u64::from(segment) << 32 | offset)
    }

    fn segment(self) -> u32 {
        (self.0 >> 32) as u32
    }

    fn offset(self) -> u32 {
        self.0 as u32
    }
}

/// An open log. Dropping it flushes what is written and stops its threads.
pub struct Log {
    context: Arc<LogContext>,
    writer: Arc<Mutex<Writer>>,
    queue: Queue,
    threads: Vec<(Thread, JoinHandle<()>)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Thread {
    Sync,
    Supply,
}

impl Log {
    /// Opens the log in the directory `dir`, creating it when missing, and reports what was recovered. The caller
    /// must make sure that no other process has it open (see [`crate::DataDir`]).
    ///
    /// # Errors
    /// [`Error::Corrupt`] when flushed bytes do not read back, [`Error::Version`] for files of
    /// another version, [`Error::Io`] and [`Error::DiskFull`] from the operating system.
    pub fn open(dir: impl AsRef<Path>, options: Options) -> Result<(Log, Recovery)> {
        Log::open_on(dir.as_ref(), options, Disk::default())
    }

    fn open_on(dir: &Path, options: Options, disk: Disk) -> Result<(Log, Recovery)> {
        let segment_bytes = options.segment_bytes.clamp(4096, CALL_MAX);
        let recovered = recover::recover(dir, segment_bytes, &disk)?;
        if let Some(torn) = &recovered.recovery.torn {
            tracing::warn!(path = %torn.path.display(), offset = torn.offset, "truncated a torn tail");
        }

        let position = Position::new(recovered.active.number, recovered.offset);
        let context = Arc::new(LogContext {
            dir: dir.to_owned(),
            disk,
            segment_bytes,
            purged_bytes_max: options.purged_bytes_max,
            index: Mutex::new(recovered.index),
            syncer: Syncer::new(Arc::clone(&recovered.active), position),
            supply: Supply::default(),
            counters: Default::default(),
        });
        let writer = Writer::new(Arc::clone(&context), recovered.active, recovered.offset, recovered.size);
        let writer = Arc::new(Mutex::new(writer));
        let mut log = Log { context, writer, queue: Queue::default(), threads: Vec::new() };

        log.start_threads()?;
        log.release(log.writer.lock().active(), position, log.purged_bytes());
        Ok((log, recovered.recovery))
    }

    fn start_threads(&mut self) -> Result<()> {
        let context = Arc::clone(&self.context);
        let writer = Arc::clone(&self.writer);
        let sync = move || {
            // Must not wait for the writer, which may itself be waiting for this thread through the supply.
            let note = || {
                if let Some(mut writer) = writer.try_lock() {
                    writer.note_durable();
                }
            };
            let flushed = || context.supply.wake_after_flush();
            context.syncer.run(&context.disk, &context.counters, flushed, note);
        };

        let context = Arc::clone(&self.context);
        let supply = move || {
            let LogContext { dir, disk, segment_bytes, syncer, counters, .. } = &*context;
            context.supply.run(dir, *segment_bytes, disk, syncer, counters);
        };
        self.start(Thread::Sync, "log-sync", sync)?;
        self.start(Thread::Supply, "log-supply", supply)
    }

    fn start(&mut self, thread: Thread, name: &str, body: impl FnOnce() + Send + 'static) -> Result<()> {
        let handle = std::thread::Builder::new()
            .name(name.to_owned())
            .spawn(body)
            .map_err(|source| Error::io("start the thread of", &self.context.dir, 0, source))?;
        self.threads.push((thread, handle));
        Ok(())
    }

    /// Appends the records in order. After a crash all of them are there, or none. On return the bytes are in
    /// the kernel. [`Log::durable`] takes the returned position.
    ///
    /// # Errors
    /// [`Error::OutOfOrder`], [`Error::TooLarge`] and [`Error::DiskFull`] leave the log as it was;
    /// after [`Error::SyncFailed`] nothing more is accepted until the member is restarted.
    pub fn append(&self, records: &[Record<'_>]) -> Result<Position> {
        let appended = self.append_all(records);
        if matches!(appended, Err(Error::DiskFull { .. })) {
            // Free the retained segments that hold only purged entries, so that the next call can succeed.
            self.release(self.writer.lock().active(), self.context.syncer.written(), 0);
        }
        appended
    }

    fn append_all(&self, records: &[Record<'_>]) -> Result<Position> {
        self.context.syncer.check()?;
        if records.is_empty() {
            return Ok(self.context.syncer.written());
        }

        let call = Call::new(records)?;
        if let Some(mut writer) = self.writer.try_lock() {
            return self.write_with(&mut writer, call);
        }
        if call.size > STAGE_MAX {
            return self.write_with(&mut self.writer.lock(), call);
        }

        // The writer is busy. Queue a copy, so that the next holder of the lock writes all queued calls together.
        let slot = self.queue.stage(&call);
        let mut writer = self.writer.lock();
        if slot.lock().is_none() {
            self.write_queued(&mut writer);
        }

        let result = slot.lock().take();
        result.unwrap_or(Err(Error::Closed))
    }

    /// Writes the queued calls, then this one.
    fn write_with(&self, writer: &mut MutexGuard<'_, Writer>, call: Call<'_>) -> Result<Position> {
        self.write_queued(writer);
        let mut outcome = Err(Error::Closed);
        writer.write(std::slice::from_ref(&call), |_, result| outcome = result);
        outcome
    }

    fn write_queued(&self, writer: &mut MutexGuard<'_, Writer>) {
        let staged = self.queue.take();
        if staged.is_empty() {
            return;
        }
        let payloads: Vec<_> = staged.iter().map(|staged| staged.payloads()).collect();
        let calls: Vec<_> =
            staged.iter().zip(&payloads).map(|(staged, payloads)| staged.call(payloads)).collect();
        writer.write(&calls, |number, result| staged[number].complete(result));
    }

    fn change(&self, op: Op, group: u64, index: u64) -> Result<Position> {
        self.context.syncer.check()?;
        let mut writer = self.writer.lock();
        self.write_queued(&mut writer);
        let position = writer.change(op, group, index)?;
        self.release(writer.active(), position, self.purged_bytes());
        Ok(position)
    }

    /// How many bytes of segments with only purged entries may be retained.
    fn purged_bytes(&self) -> u64 {
        let free = crate::files::free_bytes(&self.context.dir).unwrap_or(0);
        self.context.purged_bytes_max.min(free / 8)
    }

    fn release(&self, active: u32, position: Position, purged_bytes_max: u64) {
        let freed = self.context.index.lock().release(active, purged_bytes_max);
        if !freed.is_empty() {
            self.context.supply.free(freed, position);
        }
    }

    /// Purges the group's entries up to and including `index`, which may lie beyond the last one. Segments that
    /// no group needs any more are removed in the background. Nothing happens when `index` is purged already.
    ///
    /// # Errors
    /// As [`Log::append`].
    pub fn purge(&self, group: u64, index: u64) -> Result<Position> {
        if self.bounds(group).purged.is_some_and(|purged| purged >= index) {
            return Ok(self.context.syncer.written());
        }
        self.change(Op::Purge, group, index)
    }

    /// Forgets the group's entries after `index`; the next one to append is `index + 1`.
    ///
    /// # Errors
    /// As [`Log::append`].
    pub fn truncate_after(&self, group: u64, index: u64) -> Result<Position> {
        if self.bounds(group).last.is_none_or(|last| last <= index) {
            return Ok(self.context.syncer.written());
        }
        self.change(Op::Truncate, group, index)
    }

    /// Forgets the group and its purge mark, as if it had never been written.
    ///
    /// # Errors
    /// As [`Log::append`].
    pub fn forget(&self, group: u64) -> Result<Position> {
        if self.bounds(group) == Bounds::default() {
            return Ok(self.context.syncer.written());
        }
        self.change(Op::Forget, group, 0)
    }

    /// Completes once everything up to `position` is flushed to disk. The future does not borrow the log.
    ///
    /// # Errors
    /// [`Error::SyncFailed`], or [`Error::Closed`] when the log is dropped first.
    pub fn durable(&self, position: Position) -> impl Future<Output = Result<()>> + Send + use<> {
        self.context.syncer.wait(position)
    }

    /// Blocks until everything up to `position` is flushed to disk. Not for async workers.
    ///
    /// # Errors
    /// As [`Log::durable`].
    pub fn wait_durable(&self, position: Position) -> Result<()> {
        self.context.syncer.wait_blocking(position)
    }

    pub fn durable_position(&self) -> Position {
        self.context.syncer.durable()
    }

    /// Reads the group's entries with indexes in `range`, as they are when the reader gets to them. The first
    /// item is [`Error::Purged`] when the start of the range has been purged.
    pub fn read(&self, group: u64, range: Range<u64>) -> Reader {
        Reader::new(Arc::clone(&self.context), group, range, false)
    }

    /// Like [`Log::read`], but includes the purged entries that are still on disk. The first item may
    /// be [`Error::Purged`] when the entries are removed at that moment; a new reader begins after them.
    pub fn read_purged(&self, group: u64, range: Range<u64>) -> Reader {
        Reader::new(Arc::clone(&self.context), group, range, true)
    }

    pub fn first_index(&self, group: u64) -> Option<u64> {
        self.bounds(group).first
    }

    /// The group's last entry that keeps a segment from being freed, not counting the two newest segments.
    pub fn pinning_index(&self, group: u64) -> Option<u64> {
        self.context.index.lock().pinning_index(group)
    }

    pub fn last_index(&self, group: u64) -> Option<u64> {
        self.bounds(group).last
    }

    /// Purge mark, first and last index of the group at one moment.
    pub fn bounds(&self, group: u64) -> Bounds {
        self.context.index.lock().bounds(group)
    }

    /// All groups, ascending.
    pub fn groups(&self) -> Vec<u64> {
        let mut groups: Vec<_> = self.context.index.lock().all().map(|(group, _)| group).collect();
        groups.sort_unstable();
        groups
    }

    pub fn stats(&self) -> LogStats {
        let written = self.context.syncer.written();
        let durable = self.context.syncer.durable();
        let pending_bytes = if written.segment() == durable.segment() {
            u64::from(written.offset().saturating_sub(durable.offset()))
        } else {
            u64::from(written.offset())
        };

        let index = self.context.index.lock();
        LogStats {
            segments: index.segments.len() as u64,
            segment_bytes: index.segments.values().map(|facts| facts.bytes).sum(),
            pending_bytes,
            ..self.context.counters.read()
        }
    }

    pub fn flushes(&self) -> &Flushes {
        &self.context.disk.flushes
    }

    /// Simulates a power failure: what is not flushed by now is gone once the log is dropped. Until then every
    /// append fails.
    pub fn power_off(&self) {
        self.context.syncer.power_off();
    }

    /// Simulates a slow disk: each flush takes `delay` longer from now on.
    pub fn slow_down(&self, delay: Duration) {
        self.context.disk.faults.sync_delay.store(delay.as_micros() as u64, SeqCst);
    }

    /// Simulates a full disk: no new segment can be allocated.
    pub fn set_disk_full(&self, is_full: bool) {
        self.context.disk.faults.no_allocation.store(is_full, SeqCst);
    }

    /// Simulates bad sectors: the next `count` reads fail.
    pub fn fail_reads(&self, count: u32) {
        self.context.disk.faults.bad_reads.store(count, SeqCst);
    }

    fn join(&mut self, which: Thread) {
        let (stopped, kept) = self.threads.drain(..).partition(|(thread, _)| *thread == which);
        self.threads = kept;
        let stopped: Vec<(Thread, JoinHandle<()>)> = stopped;
        for (_, handle) in stopped {
            if handle.join().is_err() {
                tracing::error!("a log thread panicked");
            }
        }
    }
}

impl Drop for Log {
    fn drop(&mut self) {
        // The supply waits for flushes, so it goes first.
        self.context.supply.stop();
        self.join(Thread::Supply);
        self.context.syncer.stop();
        self.join(Thread::Sync);

        if let Some(end) = self.context.syncer.surviving_end()
            && let Err(error) = segment::cut_after(&self.context.dir, end.segment(), end.offset().into())
        {
            tracing::error!(%error, "the simulated power failure did not remove what it should");
        }
    }
}
