//! The allocator, and its counters of the memory that a thread takes.

use std::cell::Cell;
use std::ffi::CStr;
use std::ptr::null_mut;

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Freed memory goes back to the system within a second, so that the process does not keep what a burst
/// needed. Getting it again costs little.
// SAFETY: the allocator reads a C string under this name before `main`; nothing else has the name.
// The first word of a slice is the pointer that it wants.
#[unsafe(export_name = "_rjem_malloc_conf")]
pub static MALLOC_CONF: &[u8] = b"dirty_decay_ms:1000,muzzy_decay_ms:0\0";

/// Bytes that a thread has allocated, and that it has freed. The allocator keeps both up to date for as
/// long as the thread lives.
type Counters = (*const u64, *const u64);

thread_local!(static COUNTERS: Cell<Option<Counters>> = const { Cell::new(None) });

/// Bytes that the calling thread has allocated, less those that it has freed.
pub fn net_allocated() -> i64 {
    let (allocated, freed) = COUNTERS.get().unwrap_or_else(|| {
        let counters = (counter(c"thread.allocatedp"), counter(c"thread.deallocatedp"));
        COUNTERS.set(Some(counters));
        counters
    });
    // SAFETY: both point to counters of this thread, which nobody else writes.
    unsafe { (*allocated).wrapping_sub(*freed).cast_signed() }
}

/// Returns the freed memory of all threads to the system immediately, instead of within a second.
pub fn release() {
    // SAFETY: the name stands for all arenas, and the call has no input or output.
    unsafe {
        tikv_jemalloc_sys::mallctl(c"arena.4096.purge".as_ptr(), null_mut(), null_mut(), null_mut(), 0);
    }
}

fn counter(name: &CStr) -> *const u64 {
    static ZERO: u64 = 0;
    let mut found: *const u64 = &raw const ZERO;
    let mut size = size_of::<*const u64>();
    // SAFETY: `found` has the size of the pointer that the allocator writes. It writes nothing for an unknown name.
    unsafe {
        tikv_jemalloc_sys::mallctl(name.as_ptr(), (&raw mut found).cast(), &raw mut size, null_mut(), 0)
    };
    found
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_allocator_counts_by_thread() {
        let before = super::net_allocated();
        let held = vec![1u8; 10 << 20];
        let with = super::net_allocated() - before;
        drop(std::thread::spawn(|| vec![1u8; 50 << 20]).join());
        drop(held);
        let after = super::net_allocated() - before;
        assert!((10 << 20..11 << 20).contains(&with), "{with}");
        // This thread freed what the other one had allocated.
        assert!((-(51 << 20)..-(49 << 20)).contains(&after), "{after}");
    }
}
