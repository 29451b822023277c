//! Ctrl-C and SIGTERM: the runner first ends the scenario and cleans up.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

static RECEIVED: AtomicBool = AtomicBool::new(false);

pub fn received() -> bool {
    RECEIVED.load(Relaxed)
}

pub fn watch() {
    let handler = note as extern "C" fn(libc::c_int) as libc::sighandler_t;
    for signal in [libc::SIGINT, libc::SIGTERM] {
        // SAFETY: the handler only stores to an atomic, which is allowed in a signal handler.
        unsafe { libc::signal(signal, handler) };
    }
}

extern "C" fn note(_: libc::c_int) {
    RECEIVED.store(true, Relaxed);
}
