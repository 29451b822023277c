//! Stops on SIGINT and SIGTERM. In a container this program is process 1, which a signal without a
//! handler does not end.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

static STOP: AtomicBool = AtomicBool::new(false);

/// How often a pause checks whether it should end.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// From now on the signals set a flag instead of ending the process.
pub fn on_signals() {
    for signal in [libc::SIGINT, libc::SIGTERM] {
        // SAFETY: the handler only stores to an atomic, which is allowed in a signal handler.
        unsafe { libc::signal(signal, on_signal as *const () as libc::sighandler_t) };
    }
}

extern "C" fn on_signal(_: libc::c_int) {
    STOP.store(true, Ordering::Relaxed);
}

/// A signal came.
pub fn is_requested() -> bool {
    STOP.load(Ordering::Relaxed)
}

/// Waits until `end`, or until a signal comes.
pub fn pause_until(end: Instant) {
    while !is_requested() {
        match end.checked_duration_since(Instant::now()) {
            Some(left) if !left.is_zero() => std::thread::sleep(left.min(POLL_INTERVAL)),
            _ => return,
        }
    }
}
