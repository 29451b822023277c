//! Makes the next segment before it is needed and removes obsolete ones, on a dedicated thread: creating and
//! unlinking 64 MB takes milliseconds that no writer should wait for.

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::{fs, io};

use parking_lot::{Condvar, Mutex};

use super::Position;
use super::disk::Disk;
use super::segment::{self, Segment};
use super::stats::Counters;
use super::sync::Syncer;
use crate::error::{Error, Result};

/// Freed segments that are kept for reuse. Writing over one is three times cheaper than writing a
/// new file, because its pages and extents exist.
const SPARES_MAX: usize = 2;

#[derive(Default)]
pub(crate) struct Supply {
    state: Mutex<State>,
    wake: Condvar,
    segment_ready: Condvar,
}

#[derive(Default)]
struct State {
    wanted: Option<u32>,
    /// The thread is making the wanted segment right now.
    making: bool,
    made: Option<Result<Segment>>,
    freed: Vec<(u32, Position)>,
    spares: Vec<PathBuf>,
    stop: bool,
}

enum Job {
    Make(u32, Option<PathBuf>),
    Free(Vec<u32>),
    Stop,
}

impl Supply {
    /// Asks for segment `number`, unless it is ready or on its way.
    pub(crate) fn request(&self, number: u32) {
        let mut state = self.state.lock();
        if state.made.is_none() && state.wanted.is_none() {
            state.wanted = Some(number);
            self.wake.notify_one();
        }
    }

    /// Returns segment `number`, waiting for it when it is not ready. If making it has failed
    /// before, it is tried again first.
    pub(crate) fn take(&self, number: u32) -> Result<Segment> {
        let mut state = self.state.lock();
        if let Some(Err(_)) = state.made {
            state.made = None;
        }

        loop {
            if let Some(made) = state.made.take() {
                return made;
            }
            if state.stop {
                return Err(Error::Closed);
            }

            if state.wanted.is_none() {
                state.wanted = Some(number);
                self.wake.notify_one();
            }
            self.segment_ready.wait(&mut state);
        }
    }

    /// Gives back a segment that could not be used yet.
    pub(crate) fn put_back(&self, segment: Segment) {
        self.state.lock().made = Some(Ok(segment));
    }

    /// Removes segments once `position` is flushed, where the record ends that made them obsolete.
    /// The flushing thread calls [`Supply::wake_after_flush`] then.
    pub(crate) fn free(&self, numbers: Vec<u32>, position: Position) {
        let mut state = self.state.lock();
        state.freed.extend(numbers.into_iter().map(|number| (number, position)));
        self.wake.notify_one();
    }

    /// Wakes the thread after a flush, for which freed segments may be waiting.
    pub(crate) fn wake_after_flush(&self) {
        let state = self.state.lock();
        if !state.freed.is_empty() {
            self.wake.notify_one();
        }
    }

    /// Lets the thread finish what it does and end.
    pub(crate) fn stop(&self) {
        self.state.lock().stop = true;
        self.wake.notify_one();
        self.segment_ready.notify_all();
    }

    /// The body of the thread.
    pub(crate) fn run(&self, dir: &Path, size: u64, disk: &Disk, syncer: &Syncer, counters: &Counters) {
        loop {
            match self.next_job(syncer) {
                Job::Make(number, spare) => {
                    let recycled = spare.is_some();
                    let made = Segment::create(dir, number, size, disk, spare);
                    if recycled && made.is_ok() {
                        counters.recycled.fetch_add(1, Relaxed);
                    }

                    let mut state = self.state.lock();
                    state.made = Some(made);
                    state.wanted = None;
                    state.making = false;
                    self.segment_ready.notify_all();
                }
                Job::Free(freed) => {
                    if let Err(error) = self.remove(dir, size, &freed, counters) {
                        tracing::warn!(%error, "segments that nobody needs stay until a restart");
                    }
                }
                Job::Stop => return,
            }
        }
    }

    fn next_job(&self, syncer: &Syncer) -> Job {
        let mut state = self.state.lock();
        loop {
            if let Some(number) = state.wanted
                && !state.making
            {
                state.making = true;
                let spare = state.spares.pop();
                return Job::Make(number, spare);
            }

            // Waiting for the flush here would keep a writer waiting for its next segment.
            let durable = syncer.durable();
            let flushed = state.freed.extract_if(.., |(_, position)| *position <= durable);
            let flushed: Vec<_> = flushed.map(|(number, _)| number).collect();
            if !flushed.is_empty() {
                return Job::Free(flushed);
            }
            if state.stop && (state.freed.is_empty() || syncer.check().is_err()) {
                return Job::Stop;
            }

            self.wake.wait(&mut state);
        }
    }

    fn remove(&self, dir: &Path, size: u64, freed: &[u32], counters: &Counters) -> Result<()> {
        for number in freed {
            let path = segment::path_of(dir, *number);
            let failed = |source| Error::io("remove", &path, 0, source);
            let keeps_spare = self.state.lock().spares.len() < SPARES_MAX;
            if keeps_spare && is_whole(&path, size).map_err(failed)? {
                let spare = segment::spare_path(dir, *number);
                fs::rename(&path, &spare).map_err(failed)?;
                self.state.lock().spares.push(spare);
            } else {
                fs::remove_file(&path).map_err(failed)?;
            }

            counters.freed.fetch_add(1, Relaxed);
            // One by one, so that a power cut never leaves an older segment without a newer one.
            crate::files::sync_dir(dir)?;
        }
        Ok(())
    }
}

/// Only a file of exactly the usual size can take the place of a new one.
fn is_whole(path: &Path, size: u64) -> io::Result<bool> {
    Ok(fs::metadata(path)?.len() == size)
}
