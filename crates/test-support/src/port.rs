//! Ports for servers that a test starts later, or more than once.

use std::net::TcpListener;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

/// A port of 127.0.0.1 that nobody uses. It is outside the range from which the system takes ports, so no listener on
/// port 0 and no connection gets it before the test does.
pub fn free_port() -> u16 {
    static TRIED: AtomicU32 = AtomicU32::new(0);
    let first = std::process::id().wrapping_mul(97);
    loop {
        let offset = first.wrapping_add(TRIED.fetch_add(1, Relaxed)) % 20_000;
        let port = u16::try_from(10_000 + offset).expect("less than 30000");
        if TcpListener::bind(("127.0.0.1", port)).is_ok() {
            return port;
        }
    }
}
