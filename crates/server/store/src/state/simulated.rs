//! Faults of the disk below RocksDB, for simulations: slow flushes and power failures.

use std::fs::{self, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::Mutex;

pub struct SimulatedFaults {
    dir: PathBuf,
    /// Microseconds that a flush takes longer.
    flush_delay: AtomicU64,
    /// Every write fails for lack of space.
    pub is_full: AtomicBool,
    /// The size of all keys and values that were written.
    pub written_bytes: AtomicU64,
    power: Mutex<Power>,
}

/// The newest write-ahead log, and its length when it was last flushed.
type FlushedLog = Option<(PathBuf, u64)>;

#[derive(Default)]
enum Power {
    #[default]
    Reliable,
    MayFail(FlushedLog),
    Off(FlushedLog),
}

impl SimulatedFaults {
    pub(super) fn new(dir: &Path) -> SimulatedFaults {
        SimulatedFaults {
            dir: dir.to_owned(),
            flush_delay: AtomicU64::new(0),
            is_full: false.into(),
            written_bytes: AtomicU64::new(0),
            power: Mutex::default(),
        }
    }

    /// Makes each flush take `delay` longer from now on.
    pub fn slow_down(&self, delay: Duration) {
        self.flush_delay.store(delay.as_micros() as u64, Relaxed);
    }

    /// Starts to track flushes. [`SimulatedFaults::power_off`] loses nothing without it.
    pub fn expect_power_failure(&self) {
        *self.power.lock() = Power::MayFail(newest_log(&self.dir).ok());
    }

    /// Simulates a power failure: what is not flushed by now is gone once the state is dropped.
    pub fn power_off(&self) {
        let mut power = self.power.lock();
        if let Power::MayFail(flushed) = &mut *power {
            *power = Power::Off(flushed.take());
        }
    }

    pub(super) fn flushing(&self) {
        std::thread::sleep(Duration::from_micros(self.flush_delay.load(Relaxed)));
    }

    pub(super) fn flushed(&self) {
        if let Power::MayFail(flushed) = &mut *self.power.lock() {
            *flushed = newest_log(&self.dir).ok();
        }
    }

    /// Removes the data that a power failure would have lost. RocksDB must be closed.
    pub(super) fn cut_unflushed(&self) {
        let Power::Off(Some((path, length))) = &*self.power.lock() else { return };
        // RocksDB flushes a log by itself when it begins another one.
        let is_newest = newest_log(&self.dir).is_ok_and(|(newest, _)| newest == *path);
        if is_newest && let Err(error) = cut(path, *length) {
            tracing::error!(%error, "the simulated power failure did not remove what it should");
        }
    }
}

fn cut(path: &Path, length: u64) -> io::Result<()> {
    OpenOptions::new().write(true).open(path)?.set_len(length)
}

fn newest_log(dir: &Path) -> io::Result<(PathBuf, u64)> {
    let paths = fs::read_dir(dir)?.flatten().map(|entry| entry.path());
    let newest = paths.filter(|path| path.extension().is_some_and(|end| end == "log")).max();
    let newest = newest.ok_or(io::ErrorKind::NotFound)?;
    let length = fs::metadata(&newest)?.len();
    Ok((newest, length))
}
