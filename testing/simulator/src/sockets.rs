//! Replaces the functions for TCP. A connection becomes a pair of Unix sockets, which deliver immediately and have no timers.
//! An address is only a port number, and it is private to the process.
#![allow(
    unsafe_op_in_unsafe_fn,
    clippy::missing_safety_doc,
    reason = "the contracts are those of the C library"
)]

use crate::real;
use crate::scheduler::{Wait, block, is_offline, is_simulated, with};
use libc::{c_int, c_void, sockaddr, sockaddr_in, sockaddr_un, socklen_t};

type UseAddress = unsafe extern "C" fn(c_int, *const sockaddr, socklen_t) -> c_int;
type GetAddress = unsafe extern "C" fn(c_int, *mut sockaddr, *mut socklen_t) -> c_int;

/// The offset of the port in the name of a Unix socket: after the zero byte of an abstract name, and the
/// process id.
const PORT_OFFSET: usize = 5;

/// Calls `action` with the Unix address for the port of an IP address. Port 0 gets a new number.
unsafe fn with_unix(
    address: *const sockaddr,
    action: impl FnOnce(*const sockaddr, socklen_t) -> c_int,
) -> c_int {
    let port = match u16::from_be(address.cast::<sockaddr_in>().read_unaligned().sin_port) {
        0 => with(|scheduler| {
            scheduler.last_port += 1;
            scheduler.last_port
        }),
        port => Some(port),
    };

    let name =
        [&[0][..], &std::process::id().to_be_bytes(), &port.unwrap_or_default().to_be_bytes()].concat();
    let mut unix = sockaddr_un { sun_family: libc::AF_UNIX as _, sun_path: [0; 108] };
    for (to, byte) in unix.sun_path.iter_mut().zip(name) {
        *to = byte as _;
    }

    action((&raw const unix).cast(), size_of::<sockaddr_un>() as socklen_t)
}

/// Writes the loopback address for the Unix address that `get` returns.
unsafe fn as_loopback(
    address: *mut sockaddr,
    length: *mut socklen_t,
    get: impl FnOnce(*mut sockaddr, *mut socklen_t) -> c_int,
) -> c_int {
    if !is_simulated() || address.is_null() {
        return get(address, length);
    }

    let mut unix = std::mem::zeroed::<sockaddr_un>();
    let mut size = size_of::<sockaddr_un>() as socklen_t;
    let result = get((&raw mut unix).cast(), &raw mut size);
    address.cast::<sockaddr_in>().write_unaligned(sockaddr_in {
        sin_family: libc::AF_INET as _,
        sin_port: u16::from_ne_bytes([PORT_OFFSET, PORT_OFFSET + 1].map(|at| unix.sun_path[at] as u8)),
        sin_addr: libc::in_addr { s_addr: libc::INADDR_LOOPBACK.to_be() },
        sin_zero: [0; 8],
    });

    *length = size_of::<sockaddr_in>() as socklen_t;
    result
}

unsafe fn unreachable() -> c_int {
    *libc::__errno_location() = libc::ENETUNREACH;
    -1
}

/// Every function that can make the other end readable or writable must call this.
fn note_traffic() {
    with(|scheduler| scheduler.readiness.invalidate());
}

/// Lets other threads run until a blocking socket can be read.
unsafe fn await_input(socket: c_int) {
    if is_simulated() && libc::fcntl(socket, libc::F_GETFL) & libc::O_NONBLOCK == 0 {
        block(Wait::Readable(socket), None);
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn socket(domain: c_int, kind: c_int, protocol: c_int) -> c_int {
    let (domain, protocol) = if is_simulated() { (libc::AF_UNIX, 0) } else { (domain, protocol) };
    real!(socket(domain, kind, protocol): unsafe extern "C" fn(c_int, c_int, c_int) -> c_int)
}

#[unsafe(no_mangle)]
unsafe extern "C" fn bind(socket: c_int, address: *const sockaddr, length: socklen_t) -> c_int {
    let bind = |address, length| real!(bind(socket, address, length): UseAddress);
    if is_simulated() { with_unix(address, bind) } else { bind(address, length) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn connect(socket: c_int, address: *const sockaddr, length: socklen_t) -> c_int {
    if is_offline() {
        return unreachable();
    }
    note_traffic();
    let connect = |address, length| real!(connect(socket, address, length): UseAddress);
    if is_simulated() { with_unix(address, connect) } else { connect(address, length) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getsockname(socket: c_int, address: *mut sockaddr, length: *mut socklen_t) -> c_int {
    as_loopback(address, length, |address, length| real!(getsockname(socket, address, length): GetAddress))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getpeername(socket: c_int, address: *mut sockaddr, length: *mut socklen_t) -> c_int {
    as_loopback(address, length, |address, length| real!(getpeername(socket, address, length): GetAddress))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn accept4(
    socket: c_int,
    address: *mut sockaddr,
    length: *mut socklen_t,
    flags: c_int,
) -> c_int {
    type Accept = unsafe extern "C" fn(c_int, *mut sockaddr, *mut socklen_t, c_int) -> c_int;
    await_input(socket);
    as_loopback(address, length, |address, length| real!(accept4(socket, address, length, flags): Accept))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn recv(socket: c_int, buffer: *mut c_void, length: usize, flags: c_int) -> isize {
    await_input(socket);
    note_traffic();
    real!(recv(socket, buffer, length, flags): unsafe extern "C" fn(c_int, *mut c_void, usize, c_int) -> isize)
}

#[unsafe(no_mangle)]
unsafe extern "C" fn setsockopt(
    socket: c_int,
    level: c_int,
    name: c_int,
    value: *const c_void,
    length: socklen_t,
) -> c_int {
    type Set = unsafe extern "C" fn(c_int, c_int, c_int, *const c_void, socklen_t) -> c_int;
    if is_simulated() { 0 } else { real!(setsockopt(socket, level, name, value, length): Set) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn send(socket: c_int, buffer: *const c_void, length: usize, flags: c_int) -> isize {
    note_traffic();
    real!(send(socket, buffer, length, flags): unsafe extern "C" fn(c_int, *const c_void, usize, c_int) -> isize)
}

#[unsafe(no_mangle)]
unsafe extern "C" fn shutdown(socket: c_int, how: c_int) -> c_int {
    note_traffic();
    real!(shutdown(socket, how): unsafe extern "C" fn(c_int, c_int) -> c_int)
}

/// HTTP clients send their requests with this.
#[unsafe(no_mangle)]
unsafe extern "C" fn writev(file: c_int, buffers: *const libc::iovec, count: c_int) -> isize {
    let mut status = std::mem::zeroed::<libc::stat>();
    if is_offline()
        && libc::fstat(file, &raw mut status) == 0
        && status.st_mode & libc::S_IFMT == libc::S_IFSOCK
    {
        return unreachable() as isize;
    }
    note_traffic();
    real!(writev(file, buffers, count): unsafe extern "C" fn(c_int, *const libc::iovec, c_int) -> isize)
}
