//! `[[dns]]`: targets from DNS. Addresses (A, AAAA) are asked of the system, services (SRV) of the name servers.

use super::{Discoverer, address};
use config::tables::Dns;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{UdpSocket, lookup_host};
use tokio::time::timeout;

/// Time for one name server to answer.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The type of SRV records.
const SRV: u16 = 33;

pub fn discoverer(table: &Dns) -> Discoverer {
    Discoverer::new(table.refresh_interval, table.clone(), find)
}

async fn find(table: Arc<Dns>) -> Result<Vec<String>, String> {
    let mut targets = Vec::new();
    for name in &table.record_names {
        let found = match table.kind.to_uppercase().as_str() {
            "SRV" => services(name).await,
            kind => addresses(name, table.port, kind == "A").await,
        };
        targets.extend(found.map_err(|error| format!("cannot look up {name}: {error}"))?);
    }
    Ok(targets)
}

async fn addresses(name: &str, port: i64, is_v4: bool) -> io::Result<Vec<String>> {
    let port = u16::try_from(port).unwrap_or_default();
    let found = lookup_host((name, port)).await?.filter(|address| address.is_ipv4() == is_v4);
    Ok(found.map(|address| address.to_string()).collect())
}

async fn services(name: &str) -> io::Result<Vec<String>> {
    let mut last = io::Error::other("/etc/resolv.conf names no server");
    for server in servers(&std::fs::read_to_string("/etc/resolv.conf")?) {
        match ask(server, name).await {
            Ok(found) => return Ok(found),
            Err(error) => last = error,
        }
    }
    Err(last)
}

fn servers(configuration: &str) -> Vec<SocketAddr> {
    let server =
        |line: &str| Some(SocketAddr::new(line.strip_prefix("nameserver")?.trim().parse().ok()?, 53));
    configuration.lines().filter_map(server).collect()
}

async fn ask(server: SocketAddr, name: &str) -> io::Result<Vec<String>> {
    let own: SocketAddr = if server.is_ipv4() { ([0, 0, 0, 0], 0).into() } else { ([0_u16; 8], 0).into() };
    let socket = UdpSocket::bind(own).await?;
    socket.connect(server).await?;
    // The system chose the port at random, which is all that protects a query over UDP.
    let id = socket.local_addr()?.port().to_be_bytes();
    socket.send(&query(id, name)).await?;
    let mut answer = [0; 4096];
    loop {
        let bytes = timeout(TIMEOUT, socket.recv(&mut answer)).await??;
        if answer[..bytes].starts_with(&id) {
            return read(&answer[..bytes]).ok_or_else(|| io::Error::other("the response cannot be read"))?;
        }
    }
}

/// A question for the SRV records of a name. Answers may have up to 4096 bytes.
fn query(id: [u8; 2], name: &str) -> Vec<u8> {
    let mut query = [&id[..], &[1, 0, 0, 1, 0, 0, 0, 0, 0, 1]].concat();
    for label in name.split('.').filter(|label| !label.is_empty()) {
        // Longer ones do not exist, and the server says so.
        let label = &label.as_bytes()[..label.len().min(63)];
        query.push(label.len() as u8);
        query.extend_from_slice(label);
    }
    query.extend_from_slice(&[0, 0, SRV as u8, 0, 1]);
    query.extend_from_slice(&[0, 0, 41, 0x10, 0, 0, 0, 0, 0, 0, 0]);
    query
}

/// The targets in an answer. `None` if it is no answer.
fn read(answer: &[u8]) -> Option<io::Result<Vec<String>>> {
    let number = |at: usize| Some(u16::from_be_bytes([*answer.get(at)?, *answer.get(at + 1)?]));
    match answer.get(3)? & 15 {
        0 => {}
        3 => return Some(Err(io::Error::other("there is no such name"))),
        code => return Some(Err(io::Error::other(format!("the name server returned error {code}")))),
    }
    let (questions, records) = (number(4)?, number(6)?);
    let mut at = 12;
    for _ in 0..questions {
        at = name(answer, at)?.1 + 4;
    }
    let mut targets = Vec::new();
    for _ in 0..records {
        at = name(answer, at)?.1;
        let (kind, length) = (number(at)?, number(at + 8)?);
        let data = at + 10;
        if kind == SRV {
            let (host, _) = name(answer, data + 6)?;
            targets.push(address(&host, number(data + 4)?));
        }
        at = data + usize::from(length);
    }
    Some(Ok(targets))
}

/// Reads a name, parts of which may stand elsewhere. Returns it with the place behind it.
fn name(answer: &[u8], mut at: usize) -> Option<(String, usize)> {
    let (mut labels, mut end) = (Vec::new(), None);
    // A name has at most 127 labels. More are a circle.
    for _ in 0..256 {
        match usize::from(*answer.get(at)?) {
            0 => return Some((labels.join("."), end.unwrap_or(at + 1))),
            length if length >= 0xc0 => {
                end = end.or(Some(at + 2));
                at = (length & 0x3f) << 8 | usize::from(*answer.get(at + 1)?);
            }
            length => {
                labels.push(String::from_utf8_lossy(answer.get(at + 1..at + 1 + length)?).into_owned());
                at += 1 + length;
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `_http._tcp.a. SRV 0 5 9100 web01.a.`, with the name compressed.
    const ANSWER: &[u8] = b"\x12\x34\x81\x80\0\x01\0\x01\0\0\0\0\x05_http\x04_tcp\x01a\0\0\x21\0\x01\
        \xc0\x0c\0\x21\0\x01\0\0\0\x3c\0\x0e\0\0\0\x05\x23\x8c\x05web01\xc0\x17";

    #[test]
    fn answers_are_read() {
        assert_eq!(read(ANSWER).expect("an answer").expect("no error"), ["web01.a:9100"]);
        assert_eq!(&query([0x12, 0x34], "_http._tcp.a.")[12..29], &ANSWER[12..29]);
        for end in 0..ANSWER.len() {
            assert!(read(&ANSWER[..end]).is_none(), "{end}");
        }
        let mut circle = ANSWER.to_vec();
        circle.truncate(12);
        circle.extend_from_slice(&[0xc0, 0x0c]);
        assert!(read(&circle).is_none());
        let mut missing = ANSWER.to_vec();
        missing[3] = 3;
        assert!(read(&missing).expect("an answer").is_err());
    }

    #[test]
    fn name_servers() {
        let text = "# comment\nsearch a\nnameserver 10.0.0.2\nnameserver fd00::1\nnameserver x\n";
        assert_eq!(
            servers(text).iter().map(ToString::to_string).collect::<Vec<_>>(),
            ["10.0.0.2:53", "[fd00::1]:53"]
        );
    }
}
