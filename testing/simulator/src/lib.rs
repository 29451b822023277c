//! Runs unmodified multi-threaded code deterministically and in virtual time. Only for tests, and only on Linux.
//!
//! A test binary that links this crate gets its own versions of the C library's functions for threads, futexes, clocks,
//! randomness and sockets. They pass through to the real ones, except on the threads of a simulation. Those run one at a
//! time, in an order that is drawn from a seed, and the clock jumps forward whenever all of them wait.
//!
//! Each simulation runs in a new process, because global and thread-local state would otherwise differ between runs.

mod clock;
mod epoll;
mod process;
mod readiness;
mod scheduler;
mod sockets;
mod threads;
mod turn;

pub use process::{Outcome, Test};
pub use scheduler::{in_group, pause_group, set_offline};

/// Calls the C library's version of a function that this crate replaces.
macro_rules! real {
    ($name:ident($($argument:expr),*): $signature:ty) => {{
        use std::sync::atomic::{AtomicPtr, Ordering::Relaxed};
        static FOUND: AtomicPtr<libc::c_void> = AtomicPtr::new(std::ptr::null_mut());
        if FOUND.load(Relaxed).is_null() {
            FOUND.store(libc::dlsym(libc::RTLD_NEXT, concat!(stringify!($name), "\0").as_ptr().cast()), Relaxed);
        }
        std::mem::transmute::<*mut libc::c_void, $signature>(FOUND.load(Relaxed))($($argument),*)
    }};
}
use real;
