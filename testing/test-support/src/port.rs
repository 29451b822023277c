//! Ports for servers that a test starts later, or more than once, and ports on which nobody listens.

use std::net::TcpListener;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

/// Returns an unused loopback port that no other test gets while this process runs.
///
/// It is below the ephemeral range, so no listener on port 0 and no outgoing connection takes it first.
pub fn free_port() -> u16 {
    // Processes start at different ports, so that a port that was just released is rarely reused.
    let start = std::process::id().wrapping_mul(97) as usize % 20_000;
    let mut ports = (10_000..30_000).cycle().skip(start).take(20_000);
    ports.find(|port| reserve(*port) && TcpListener::bind(("127.0.0.1", *port)).is_ok()).expect("a free port")
}

/// An abstract socket serves as a lock between processes. The kernel releases it when the process ends.
fn reserve(port: u16) -> bool {
    let name = SocketAddr::from_abstract_name(format!("farad-test-port-{port}")).expect("a short name");
    UnixDatagram::bind_addr(&name).map(std::mem::forget).is_ok()
}
