//! The system's allocator, with a count of the allocated bytes. The count covers the whole process, so a test
//! that installs it with `#[global_allocator]` needs a separate binary.

use std::alloc::{GlobalAlloc, Layout, System};
use std::sync::atomic::{AtomicIsize, Ordering::Relaxed};
use tokio::sync::{Mutex, MutexGuard};

static LIVE: AtomicIsize = AtomicIsize::new(0);
static PEAK: AtomicIsize = AtomicIsize::new(0);
static TOTAL: AtomicIsize = AtomicIsize::new(0);

/// The allocator.
pub struct CountingAllocator;

/// Keeps the other tests of the binary, which must also call this, from running while the guard lives.
pub async fn exclusive() -> MutexGuard<'static, ()> {
    static RUNNING: Mutex<()> = Mutex::const_new(());
    RUNNING.lock().await
}

/// Bytes that are allocated now.
pub fn live() -> isize {
    LIVE.load(Relaxed)
}

/// Bytes that were ever allocated, freed ones included. It measures work without a clock.
pub fn total() -> isize {
    TOTAL.load(Relaxed)
}

/// Starts a new peak, and returns the bytes that are allocated now.
pub fn reset_peak() -> isize {
    let live = live();
    PEAK.store(live, Relaxed);
    live
}

/// Most bytes that were allocated at the same time since [`reset_peak`].
pub fn peak() -> isize {
    PEAK.load(Relaxed)
}

// SAFETY: every call goes to the system's allocator unchanged.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let live = LIVE.fetch_add(layout.size() as isize, Relaxed) + layout.size() as isize;
        PEAK.fetch_max(live, Relaxed);
        TOTAL.fetch_add(layout.size() as isize, Relaxed);
        // SAFETY: the caller keeps the contract of `alloc`.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        LIVE.fetch_sub(layout.size() as isize, Relaxed);
        // SAFETY: the caller keeps the contract of `dealloc`.
        unsafe { System.dealloc(pointer, layout) }
    }
}
