//! Group commit: one thread flushes whatever has been written, and the writes that arrive meanwhile share its next flush.

use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use tokio::sync::watch;

use super::Position;
use super::disk::Disk;
use super::segment::Segment;
use super::stats::Counters;
use crate::error::{Error, Result};

/// Idle time before the durable position is written into the log.
const IDLE_NOTE_DELAY: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Default)]
struct Progress {
    durable: u64,
    failed: Option<Error>,
}

/// The state shared by writers, waiters and the flushing thread.
pub(crate) struct Syncer {
    state: Mutex<State>,
    wake: Condvar,
    written: AtomicU64,
    durable: AtomicU64,
    progress: watch::Sender<Progress>,
    progressed: Condvar,
    /// The durable position when the power went off.
    power_off: OnceLock<Position>,
}

struct State {
    /// Segments that may have unflushed bytes, ascending; the last one is written to.
    open: Vec<Arc<Segment>>,
    failed: Option<Error>,
    stop: bool,
}

enum Step {
    Flush(Vec<Arc<Segment>>, u64),
    Note,
    Stop,
}

impl Syncer {
    /// Everything up to `position` counts as flushed.
    pub(crate) fn new(active: Arc<Segment>, position: Position) -> Syncer {
        let durable = position.0;
        let state = State { open: vec![active], failed: None, stop: false };
        Syncer {
            state: Mutex::new(state),
            wake: Condvar::new(),
            written: durable.into(),
            durable: durable.into(),
            progress: watch::Sender::new(Progress { durable, failed: None }),
            progressed: Condvar::new(),
            power_off: OnceLock::new(),
        }
    }

    pub(crate) fn durable(&self) -> Position {
        Position(self.durable.load(SeqCst))
    }

    /// The kernel has everything up to here.
    pub(crate) fn written(&self) -> Position {
        Position(self.written.load(SeqCst))
    }

    /// The offset up to which `segment` is flushed, and all segments before it; or 0.
    pub(crate) fn durable_in(&self, segment: u32) -> u32 {
        let durable = self.durable();
        if durable.segment() == segment { durable.offset() } else { 0 }
    }

    /// Returns the failure that stopped the log, if any.
    pub(crate) fn check(&self) -> Result<()> {
        match &self.progress.borrow().failed {
            Some(error) => Err(error.clone()),
            None => Ok(()),
        }
    }

    /// Writes go to this segment from now on.
    pub(crate) fn opened(&self, segment: Arc<Segment>) {
        self.state.lock().open.push(segment);
    }

    /// Records that the kernel has everything up to `position`.
    pub(crate) fn wrote(&self, position: Position) {
        self.written.store(position.0, SeqCst);
        // Without the lock, the thread could miss this between its check of `written` and its wait.
        let _state = self.state.lock();
        self.wake.notify_one();
    }

    /// A position from before the log was reopened may lie beyond its end, which no flush would ever reach.
    fn reachable(&self, position: Position) -> Position {
        position.min(self.written())
    }

    pub(crate) fn wait(&self, position: Position) -> impl Future<Output = Result<()>> + Send + use<> {
        let position = self.reachable(position);
        let mut progress = self.progress.subscribe();

        async move {
            let reached = |p: &Progress| p.durable >= position.0 || p.failed.is_some();
            match progress.wait_for(reached).await {
                Ok(p) if p.durable >= position.0 => Ok(()),
                Ok(p) => Err(p.failed.clone().unwrap_or(Error::Closed)),
                Err(_) => Err(Error::Closed),
            }
        }
    }

    pub(crate) fn wait_blocking(&self, position: Position) -> Result<()> {
        let position = self.reachable(position);
        if self.durable() >= position {
            return Ok(());
        }

        let mut state = self.state.lock();
        while self.durable() < position {
            if let Some(error) = &state.failed {
                return Err(error.clone());
            }
            self.progressed.wait(&mut state);
        }
        Ok(())
    }

    /// From now on nothing becomes durable.
    pub(crate) fn power_off(&self) {
        let mut state = self.state.lock();
        let _ = self.power_off.set(self.durable());
        state.failed = Some(Error::Closed);
        self.progress.send_modify(|p| p.failed = Some(Error::Closed));
        self.progressed.notify_all();
    }

    /// The end of the data that survives a simulated power failure, if there was one.
    pub(crate) fn surviving_end(&self) -> Option<Position> {
        self.power_off.get().copied()
    }

    /// Lets the thread flush what is left and end.
    pub(crate) fn stop(&self) {
        self.state.lock().stop = true;
        self.wake.notify_one();
    }

    /// The body of the flushing thread. `flushed` is called after each flush, also a failed one;
    /// `note` writes the durable position into the log.
    pub(crate) fn run(&self, disk: &Disk, counters: &Counters, flushed: impl Fn(), note: impl Fn()) {
        let mut noted = self.durable.load(SeqCst);
        loop {
            match self.next_step(noted) {
                Step::Flush(segments, target) => {
                    let started = Instant::now();
                    let result = flush(disk, &segments);
                    counters.synced(started.elapsed());
                    let is_healthy = self.publish(target, result);
                    flushed();
                    if !is_healthy {
                        return;
                    }
                }
                Step::Note => {
                    note();
                    noted = self.durable.load(SeqCst);
                }
                Step::Stop => {
                    if noted < self.durable.load(SeqCst) {
                        note();
                    }
                    return;
                }
            }
        }
    }

    fn next_step(&self, noted: u64) -> Step {
        let mut state = self.state.lock();
        let mut idle_since = None;
        loop {
            let written = self.written.load(SeqCst);
            let durable = self.durable.load(SeqCst);
            if written > durable {
                let number = Position(written).segment();
                let segments = state.open.iter().filter(|s| s.number <= number).cloned().collect();
                return Step::Flush(segments, written);
            } else if state.stop {
                return Step::Stop;
            } else if noted < durable {
                let since = *idle_since.get_or_insert_with(Instant::now);
                if since.elapsed() >= IDLE_NOTE_DELAY {
                    return Step::Note;
                }
                let _ = self.wake.wait_until(&mut state, since + IDLE_NOTE_DELAY);
            } else {
                self.wake.wait(&mut state);
            }
        }
    }

    fn publish(&self, target: u64, result: Result<()>) -> bool {
        let mut state = self.state.lock();
        match result {
            // A flush that completes after a simulated power failure does not count.
            Ok(()) if state.failed.is_some() => {}
            Ok(()) => {
                self.durable.store(target, SeqCst);
                let number = Position(target).segment();
                state.open.retain(|segment| segment.number >= number);
                self.progress.send_modify(|p| p.durable = target);
            }
            Err(error) => {
                tracing::error!(%error, "the log no longer accepts writes");
                state.failed = Some(error.clone());
                self.progress.send_modify(|p| p.failed = Some(error));
            }
        }

        self.progressed.notify_all();
        state.failed.is_none()
    }
}

fn flush(disk: &Disk, segments: &[Arc<Segment>]) -> Result<()> {
    for segment in segments {
        disk.sync(&segment.file)
            .map_err(|source| Error::SyncFailed { path: segment.path.clone(), source: Arc::new(source) })?;
    }
    Ok(())
}
