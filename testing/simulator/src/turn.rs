//! Passes the right to run from one simulated thread to the next. Where the processor allows it, that needs no system call.
//! Otherwise each thread waits on a real futex. The schedule is the same.

#[cfg(target_arch = "x86_64")]
mod fiber;

use crate::threads::real_syscall;
use libc::{c_int, c_long};
use std::sync::atomic::{AtomicU32, Ordering::AcqRel, Ordering::Release};

#[derive(Default)]
pub struct Turn {
    is_given: AtomicU32,
    #[cfg(target_arch = "x86_64")]
    fiber: fiber::Fiber,
}

impl Turn {
    pub fn new() -> &'static Turn {
        Box::leak(Box::default())
    }

    /// Suspends a new thread until its first turn.
    pub fn enter(&'static self) {
        #[cfg(target_arch = "x86_64")]
        if fiber::is_supported() {
            return self.fiber.enter();
        }
        self.take();
    }

    /// Resumes `next`, and suspends the calling thread until its next turn.
    pub fn pass_to(&'static self, next: &'static Turn) {
        #[cfg(target_arch = "x86_64")]
        if fiber::is_supported() {
            return self.fiber.pass_to(&next.fiber);
        }
        next.give();
        self.take();
    }

    /// Resumes `next`. The calling thread continues outside of the simulation.
    pub fn leave_to(&'static self, next: &'static Turn) {
        #[cfg(target_arch = "x86_64")]
        if fiber::is_supported() {
            return self.fiber.leave_to(&next.fiber);
        }
        next.give();
    }

    fn give(&self) {
        self.is_given.store(1, Release);
        self.futex(libc::FUTEX_WAKE, 1);
    }

    fn take(&self) {
        while self.is_given.swap(0, AcqRel) == 0 {
            self.futex(libc::FUTEX_WAIT, 0);
        }
    }

    fn futex(&self, operation: c_int, value: c_long) {
        let operation = (operation | libc::FUTEX_PRIVATE_FLAG).into();
        // SAFETY: the address is that of a live atomic.
        unsafe {
            real_syscall(libc::SYS_futex, [self.is_given.as_ptr() as c_long, operation, value, 0, 0, 0])
        };
    }
}
