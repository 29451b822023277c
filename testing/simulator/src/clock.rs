//! Replaces the functions for time and randomness.
#![allow(
    unsafe_op_in_unsafe_fn,
    clippy::missing_safety_doc,
    reason = "the contracts are those of the C library"
)]

use crate::real;
use crate::scheduler::{Wait, block, is_simulated, with};
use libc::{c_int, c_uint, c_void, clockid_t, timespec};
use std::time::Duration;

/// The wall clock at the start. It must lie in the past, because RocksDB's real threads wait for times that it reads.
const WALL_START: Duration = Duration::from_secs(1_750_000_000);

/// The monotonic clock at the start, from which code may subtract.
const MONOTONIC_START: Duration = Duration::from_secs(1_000);

/// Virtual time since the start.
pub fn now() -> Duration {
    with(|scheduler| scheduler.now).unwrap_or_default()
}

pub fn duration(time: &timespec) -> Duration {
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

pub fn from_monotonic(time: Duration) -> Duration {
    time.saturating_sub(MONOTONIC_START)
}

#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: clockid_t, time: *mut timespec) -> c_int {
    if !is_simulated() {
        return real!(clock_gettime(clock, time): unsafe extern "C" fn(clockid_t, *mut timespec) -> c_int);
    }
    let is_wall = matches!(clock, libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE);
    let now = now() + if is_wall { WALL_START } else { MONOTONIC_START };
    *time = timespec { tv_sec: now.as_secs() as _, tv_nsec: now.subsec_nanos().into() };
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn clock_nanosleep(
    clock: clockid_t,
    flags: c_int,
    time: *const timespec,
    left: *mut timespec,
) -> c_int {
    type Sleep = unsafe extern "C" fn(clockid_t, c_int, *const timespec, *mut timespec) -> c_int;

    if !is_simulated() {
        return real!(clock_nanosleep(clock, flags, time, left): Sleep);
    }

    let time = duration(&*time);
    block(
        Wait::Deadline,
        Some(if flags == libc::TIMER_ABSTIME { from_monotonic(time) } else { now() + time }),
    );
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn nanosleep(time: *const timespec, left: *mut timespec) -> c_int {
    if !is_simulated() {
        return real!(nanosleep(time, left): unsafe extern "C" fn(*const timespec, *mut timespec) -> c_int);
    }
    clock_nanosleep(libc::CLOCK_MONOTONIC, 0, time, left)
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn getrandom(buffer: *mut c_void, length: usize, flags: c_uint) -> isize {
    let filled = with(|scheduler| {
        for index in 0..length {
            buffer.cast::<u8>().add(index).write(scheduler.entropy.next_u64() as u8);
        }
        length as isize
    });
    filled.unwrap_or_else(
        || real!(getrandom(buffer, length, flags): unsafe extern "C" fn(*mut c_void, usize, c_uint) -> isize),
    )
}
