//! Replaces the functions that create, block and wake threads. All locks, channels and parkers of Rust end in a futex.
#![allow(
    unsafe_op_in_unsafe_fn,
    clippy::missing_safety_doc,
    reason = "the contracts are those of the C library"
)]

use crate::clock::{duration, getrandom, now};
use crate::real;
use crate::scheduler::{self, Wait, block, is_simulated, with};
use crate::turn::Turn;
use libc::{c_int, c_long, c_void, pthread_attr_t, pthread_t};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

type Routine = extern "C" fn(*mut c_void) -> *mut c_void;

pub unsafe fn real_syscall(number: c_long, [a, b, c, d, e, f]: [c_long; 6]) -> c_long {
    real!(syscall(number, a, b, c, d, e, f): unsafe extern "C" fn(c_long, ...) -> c_long)
}

unsafe fn fail(code: c_int) -> c_long {
    *libc::__errno_location() = code;
    -1
}

/// Variadic in C. Linux passes integer arguments in the same way to both kinds of function.
#[unsafe(no_mangle)]
unsafe extern "C" fn syscall(
    number: c_long,
    a: c_long,
    b: c_long,
    c: c_long,
    d: c_long,
    e: c_long,
    f: c_long,
) -> c_long {
    match number {
        libc::SYS_futex if is_simulated() => futex(a as _, b as c_int, c as u32, d as _),
        libc::SYS_getrandom if is_simulated() => getrandom(a as _, b as usize, 0) as c_long,
        _ => real_syscall(number, [a, b, c, d, e, f]),
    }
}

unsafe fn futex(
    word: *const AtomicU32,
    operation: c_int,
    value: u32,
    timeout: *const libc::timespec,
) -> c_long {
    let timeout = || timeout.as_ref().map(duration);
    let deadline = match operation & !libc::FUTEX_PRIVATE_FLAG {
        libc::FUTEX_WAKE => return scheduler::wake(word as usize, value as usize) as c_long,
        libc::FUTEX_WAIT => timeout().map(|timeout| now().saturating_add(timeout)),
        libc::FUTEX_WAIT_BITSET => timeout().map(crate::clock::from_monotonic),
        other => panic!("the futex operation {other} is not simulated"),
    };

    if (*word).load(Relaxed) != value {
        return fail(libc::EAGAIN);
    }
    if block(Wait::Futex(word as usize), deadline) { 0 } else { fail(libc::ETIMEDOUT) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn sched_yield() -> c_int {
    if !is_simulated() {
        return real!(sched_yield(): unsafe extern "C" fn() -> c_int);
    }
    block(Wait::Nothing, None);
    0
}

/// Its destructor runs after those of Rust's thread-local variables, which may take locks.
static EXIT_KEY: LazyLock<libc::pthread_key_t> = LazyLock::new(|| {
    extern "C" fn exit(_: *mut c_void) {
        scheduler::exit();
    }
    let mut key = 0;
    // SAFETY: both pointers are valid.
    assert_eq!(unsafe { libc::pthread_key_create(&raw mut key, Some(exit)) }, 0);
    key
});

/// Threads that the C++ library starts, those of RocksDB, stay real. They only flush and compact.
unsafe fn is_in_executable(routine: Routine) -> bool {
    let object = |address: *const c_void| {
        let mut info: libc::Dl_info = std::mem::zeroed();
        libc::dladdr(address, &raw mut info);
        info.dli_fbase
    };
    object(routine as _) == object(sched_yield as _)
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_create(
    handle: *mut pthread_t,
    attributes: *const pthread_attr_t,
    routine: Routine,
    argument: *mut c_void,
) -> c_int {
    type Body = Box<dyn FnOnce() -> *mut c_void>;
    type Create = unsafe extern "C" fn(*mut pthread_t, *const pthread_attr_t, Routine, *mut c_void) -> c_int;
    extern "C" fn run(body: *mut c_void) -> *mut c_void {
        // SAFETY: it is the box from below, and this is its only use.
        unsafe { Box::from_raw(body.cast::<Body>())() }
    }

    let create = |routine, argument| real!(pthread_create(handle, attributes, routine, argument): Create);
    if !is_simulated() || !is_in_executable(routine) {
        return create(routine, argument);
    }

    let turn = Turn::new();
    let key = *EXIT_KEY;
    let admit = scheduler::admission(turn);
    let body: Body = Box::new(move || {
        admit();
        libc::pthread_setspecific(key, std::ptr::dangling());
        routine(argument)
    });
    let error = create(run, Box::into_raw(Box::new(body)).cast());

    if error == 0 {
        with(|scheduler| scheduler.add(*handle, turn));
    }
    error
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_join(handle: pthread_t, result: *mut *mut c_void) -> c_int {
    if with(|scheduler| scheduler.is_alive(handle)) == Some(true) {
        block(Wait::Exit(handle), None);
    }
    real!(pthread_join(handle, result): unsafe extern "C" fn(pthread_t, *mut *mut c_void) -> c_int)
}
