//! Replaces the functions with which runtimes wait for sockets and wake each other.
#![allow(
    unsafe_op_in_unsafe_fn,
    clippy::missing_safety_doc,
    reason = "the contracts are those of the C library"
)]

use crate::clock::now;
use crate::real;
use crate::scheduler::{Wait, block, is_simulated, with};
use libc::{c_int, c_uint, c_void, epoll_event};
use std::time::Duration;

#[unsafe(no_mangle)]
unsafe extern "C" fn eventfd(initial: c_uint, flags: c_int) -> c_int {
    let descriptor = real!(eventfd(initial, flags): unsafe extern "C" fn(c_uint, c_int) -> c_int);
    with(|scheduler| scheduler.readiness.add_waker(descriptor));
    descriptor
}

#[unsafe(no_mangle)]
unsafe extern "C" fn epoll_ctl(
    epoll: c_int,
    operation: c_int,
    descriptor: c_int,
    event: *mut epoll_event,
) -> c_int {
    type Control = unsafe extern "C" fn(c_int, c_int, c_int, *mut epoll_event) -> c_int;
    if let Some(event) = event.as_ref() {
        with(|scheduler| scheduler.readiness.register(epoll, descriptor, event.u64));
    }
    real!(epoll_ctl(epoll, operation, descriptor, event): Control)
}

#[unsafe(no_mangle)]
unsafe extern "C" fn epoll_wait(
    epoll: c_int,
    events: *mut epoll_event,
    capacity: c_int,
    millis: c_int,
) -> c_int {
    type EpollWait = unsafe extern "C" fn(c_int, *mut epoll_event, c_int, c_int) -> c_int;

    let wait = |millis| real!(epoll_wait(epoll, events, capacity, millis): EpollWait);
    if !is_simulated() {
        return wait(millis);
    }

    block(
        Wait::Readable(epoll),
        u64::try_from(millis).ok().map(|millis| now() + Duration::from_millis(millis)),
    );

    let count = if with(|scheduler| scheduler.readiness.is_quiet(epoll)) == Some(true) { 0 } else { wait(0) };
    if (0..capacity).contains(&count)
        && let Some(token) = with(|scheduler| scheduler.readiness.take_wake_up(epoll)).flatten()
    {
        events.add(count as usize).write(epoll_event { events: libc::EPOLLIN as u32, u64: token });
        return count + 1;
    }
    count
}

/// Sockets are written with `send` and `writev`.
#[unsafe(no_mangle)]
unsafe extern "C" fn write(descriptor: c_int, buffer: *const c_void, length: usize) -> isize {
    // The scheduler itself may be printing a panic.
    if descriptor != libc::STDERR_FILENO
        && with(|scheduler| scheduler.readiness.wake(descriptor)) == Some(true)
    {
        return length as isize;
    }
    real!(write(descriptor, buffer, length): unsafe extern "C" fn(c_int, *const c_void, usize) -> isize)
}

#[unsafe(no_mangle)]
unsafe extern "C" fn close(descriptor: c_int) -> c_int {
    with(|scheduler| scheduler.readiness.close(descriptor));
    real!(close(descriptor): unsafe extern "C" fn(c_int) -> c_int)
}
