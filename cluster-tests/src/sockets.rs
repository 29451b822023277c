//! Finds the process at the other end of a connection in `/proc`. So the receiver learns which member
//! delivers, whatever address that member calls from.

use std::net::{IpAddr, SocketAddr};

/// The kernel returns its table in pages, and omits rows if sockets close between two of them.
const READS_MAX: usize = 5;

/// The first of these processes that holds a socket with this local address.
pub fn owner(local: SocketAddr, processes: &[u32]) -> Option<u32> {
    (0..READS_MAX).find_map(|_| {
        let table = std::fs::read_to_string("/proc/net/tcp").ok()?;
        inodes(&table, local).into_iter().find_map(|inode| {
            let socket = format!("socket:[{inode}]");
            processes.iter().copied().find(|process| holds(*process, &socket))
        })
    })
}

fn holds(process: u32, socket: &str) -> bool {
    let Ok(files) = std::fs::read_dir(format!("/proc/{process}/fd")) else { return false };
    files.flatten().any(|file| std::fs::read_link(file.path()).is_ok_and(|to| to.as_os_str() == socket))
}

/// The inodes of the sockets with this local address, in a table of the kernel's. Connections to different peers can share
/// one, also with connections that have closed.
fn inodes(table: &str, local: SocketAddr) -> Vec<&str> {
    let IpAddr::V4(ip) = local.ip() else { return Vec::new() };
    let wanted = format!("{:08X}:{:04X}", u32::from_le_bytes(ip.octets()), local.port());
    let rows = table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    rows.filter(|columns| columns.get(1) == Some(&&*wanted))
        .filter_map(|columns| columns.get(9).copied())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn the_kernels_table_is_read() {
        let table = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n   0: 0B00007F:2384 0C00007F:0050 06 00000000:00000000 03:00000000 00000000     0        0 0 3 0\n   1: 0B00007F:2384 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 4711 1 0 100\n";
        let address = |text: &str| text.parse().expect("an address");
        assert_eq!(inodes(table, address("127.0.0.11:9092")), ["0", "4711"]);
        assert!(inodes(table, address("127.0.0.12:9092")).is_empty());
    }

    #[test]
    fn our_own_connection_is_ours() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let stream = TcpStream::connect(listener.local_addr().expect("an address")).expect("connected");
        let local = stream.local_addr().expect("an address");
        assert_eq!(owner(local, &[std::process::id()]), Some(std::process::id()));
        assert_eq!(owner(local, &[]), None);
    }
}
