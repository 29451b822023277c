//! Binds TCP ports, those of other parts of the server as well.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr};
use tokio::net::TcpListener;

/// Connections that may wait to be accepted, as when a fleet of agents reconnects. The kernel lowers it to `net.core.somaxconn`.
const BACKLOG: i32 = 4096;

/// Binds an address. `:9091` means all interfaces, IPv6 and IPv4 if the machine has both.
pub async fn listen(address: &str) -> io::Result<TcpListener> {
    let listener = bind(address).await?;
    socket2::SockRef::from(&listener).listen(BACKLOG)?;
    Ok(listener)
}

async fn bind(address: &str) -> io::Result<TcpListener> {
    let Some(port) = address.strip_prefix(':') else { return TcpListener::bind(address).await };
    let port: u16 = port.parse().map_err(|_| {
        io::Error::new(io::ErrorKind::InvalidInput, "the port is not a number from 0 to 65535")
    })?;

    match TcpListener::bind((Ipv6Addr::UNSPECIFIED, port)).await {
        // The machine may have no IPv6.
        Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
            TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await
        }
        bound => bound,
    }
}
