//! `[[dns]]`: targets from DNS. Addresses (A, AAAA) come from the system's resolver, services (SRV) directly from the
//! name servers.

use super::{Discoverer, address};
use config::tables::Dns;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UdpSocket, lookup_host};
use tokio::sync::Mutex;
use tokio::time::timeout;

/// Timeout for one name server.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The type of SRV records.
const SRV: u16 = 33;

/// The flag of a response that did not fit into a datagram, in the third byte.
const TRUNCATED: u8 = 2;

/// The messages of glibc, musl and the BSDs for a name without addresses. The standard library reports no error code.
const NOT_FOUND: [&str; 4] = ["not known", "No address associated", "does not resolve", "no usable address"];

struct Names {
    section: Dns,
    /// The last successful result for each name.
    known: Mutex<BTreeMap<String, Vec<String>>>,
}

pub fn discoverer(section: &Dns) -> Discoverer {
    Discoverer::new(
        section.refresh_interval,
        Names { section: section.clone(), known: Mutex::default() },
        find,
    )
}

async fn find(names: Arc<Names>) -> Result<Vec<String>, String> {
    let section = &names.section;
    let look_up = |name: String| async move {
        match section.kind.to_uppercase().as_str() {
            "SRV" => {
                Resolver::parse(&files::read_text("/etc/resolv.conf", files::BYTES_MAX)?)
                    .services(&name)
                    .await
            }
            kind => addresses(&name, section.port, kind == "A").await,
        }
    };
    Ok(names.refresh(look_up).await)
}

impl Names {
    /// Looks up each name by itself. One whose lookup fails keeps its targets.
    async fn refresh<F>(&self, look_up: impl Fn(String) -> F) -> Vec<String>
    where
        F: Future<Output = io::Result<Vec<String>>>,
    {
        let mut known = self.known.lock().await;
        for name in &self.section.record_names {
            match look_up(name.clone()).await {
                Ok(found) => {
                    if found.is_empty() {
                        tracing::warn!(name, "a DNS name has no targets");
                    }
                    known.insert(name.clone(), found);
                }
                Err(error) => tracing::warn!(name, %error, "cannot look up a DNS name; its targets are kept"),
            }
        }

        known.values().flatten().cloned().collect()
    }
}

async fn addresses(name: &str, port: i64, is_v4: bool) -> io::Result<Vec<String>> {
    let port = u16::try_from(port).unwrap_or_default();
    match lookup_host((name, port)).await {
        Ok(found) => Ok(found
            .filter(|address| address.is_ipv4() == is_v4)
            .map(|address| address.to_string())
            .collect()),
        Err(error) if NOT_FOUND.iter().any(|text| error.to_string().contains(text)) => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// The settings of `resolv.conf`.
struct Resolver {
    servers: Vec<SocketAddr>,
    search: Vec<String>,
    /// A name with fewer dots is first tried in the search domains.
    ndots: usize,
}

impl Resolver {
    fn parse(text: &str) -> Resolver {
        let mut resolver = Resolver { servers: Vec::new(), search: Vec::new(), ndots: 1 };
        for line in text.lines() {
            let mut words = line.split(['#', ';']).next().unwrap_or_default().split_whitespace();
            match words.next() {
                Some("nameserver") => {
                    if let Some(ip) = words.next().and_then(|ip| ip.parse().ok()) {
                        resolver.servers.push(SocketAddr::new(ip, 53));
                    }
                }
                Some("search" | "domain") => resolver.search = words.map(str::to_owned).collect(),
                Some("options") => {
                    let ndots = words.find_map(|option| option.strip_prefix("ndots:")?.parse().ok());
                    resolver.ndots = ndots.unwrap_or(resolver.ndots);
                }
                _ => {}
            }
        }
        resolver
    }

    /// The fully qualified names to try, in order.
    fn candidates(&self, name: &str) -> Vec<String> {
        if name.ends_with('.') {
            return vec![name.to_owned()];
        }

        let mut names: Vec<String> = self.search.iter().map(|domain| format!("{name}.{domain}")).collect();
        let place = if name.matches('.').count() >= self.ndots { 0 } else { names.len() };
        names.insert(place, name.to_owned());
        names
    }

    /// The targets of the first candidate that has any. The list is empty only if no lookup failed.
    async fn services(&self, name: &str) -> io::Result<Vec<String>> {
        let mut outcome = Ok(Vec::new());
        for candidate in self.candidates(name) {
            match self.query_servers(&candidate).await {
                Ok(found) if found.is_empty() => {}
                Ok(found) => return Ok(found),
                Err(error) => outcome = Err(error),
            }
        }
        outcome
    }

    async fn query_servers(&self, name: &str) -> io::Result<Vec<String>> {
        let mut last = io::Error::other("/etc/resolv.conf names no server");
        for server in &self.servers {
            match query_server(*server, name).await {
                Ok(found) => return Ok(found),
                Err(error) => last = error,
            }
        }
        Err(last)
    }
}

async fn query_server(server: SocketAddr, name: &str) -> io::Result<Vec<String>> {
    let own: SocketAddr = if server.is_ipv4() { ([0, 0, 0, 0], 0).into() } else { ([0_u16; 8], 0).into() };
    let socket = UdpSocket::bind(own).await?;
    socket.connect(server).await?;

    // The system chose the port at random, which is all that protects a query over UDP.
    let id = socket.local_addr()?.port().to_be_bytes();
    let query = query(id, name);
    socket.send(&query).await?;

    let mut datagram = [0; 4096];
    let mut response = loop {
        let bytes = timeout(TIMEOUT, socket.recv(&mut datagram)).await??;
        if datagram[..bytes].starts_with(&id) {
            break datagram[..bytes].to_vec();
        }
    };

    if response.get(2).is_some_and(|flags| flags & TRUNCATED != 0) {
        response = timeout(TIMEOUT, query_over_tcp(server, &query)).await??;
    }
    read(&response).ok_or_else(|| io::Error::other("the response cannot be read"))?
}

async fn query_over_tcp(server: SocketAddr, query: &[u8]) -> io::Result<Vec<u8>> {
    let mut stream = TcpStream::connect(server).await?;
    let length = u16::try_from(query.len()).map_err(io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes()[..], query].concat()).await?;
    let mut response = vec![0; usize::from(stream.read_u16().await?)];
    stream.read_exact(&mut response).await?;
    Ok(response)
}

/// A query for the SRV records of a name. It allows responses of up to 4096 bytes.
fn query(id: [u8; 2], name: &str) -> Vec<u8> {
    let mut query = [&id[..], &[1, 0, 0, 1, 0, 0, 0, 0, 0, 1]].concat();
    for label in name.split('.').filter(|label| !label.is_empty()) {
        // DNS limits a label to 63 bytes.
        let label = &label.as_bytes()[..label.len().min(63)];
        query.push(label.len() as u8);
        query.extend_from_slice(label);
    }

    query.extend_from_slice(&[0, 0, SRV as u8, 0, 1]);
    query.extend_from_slice(&[0, 0, 41, 0x10, 0, 0, 0, 0, 0, 0, 0]);
    query
}

/// The targets in a response. `None` if it is malformed.
fn read(response: &[u8]) -> Option<io::Result<Vec<String>>> {
    let number = |at: usize| Some(u16::from_be_bytes([*response.get(at)?, *response.get(at + 1)?]));
    match response.get(3)? & 15 {
        0 => {}
        // There is no such name.
        3 => return Some(Ok(Vec::new())),
        code => return Some(Err(io::Error::other(format!("the name server returned error {code}")))),
    }

    let questions = number(4)?;
    let records = number(6)?;
    let mut at = 12;
    for _ in 0..questions {
        at = name(response, at)?.1 + 4;
    }

    let mut targets = Vec::new();
    for _ in 0..records {
        at = name(response, at)?.1;
        let kind = number(at)?;
        let length = number(at + 8)?;
        let data = at + 10;
        if kind == SRV {
            let (host, _) = name(response, data + 6)?;
            targets.push(address(&host, number(data + 4)?));
        }
        at = data + usize::from(length);
    }
    Some(Ok(targets))
}

/// Reads a name, following compression pointers. Returns it with the position after it.
fn name(response: &[u8], mut at: usize) -> Option<(String, usize)> {
    let mut labels = Vec::new();
    let mut end = None;

    // A name has at most 127 labels. The bound stops a cycle of pointers.
    for _ in 0..256 {
        match usize::from(*response.get(at)?) {
            0 => return Some((labels.join("."), end.unwrap_or(at + 1))),
            length if length >= 0xc0 => {
                end = end.or(Some(at + 2));
                at = (length & 0x3f) << 8 | usize::from(*response.get(at + 1)?);
            }
            length => {
                labels.push(String::from_utf8_lossy(response.get(at + 1..at + 1 + length)?).into_owned());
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
    const RESPONSE: &[u8] = b"\x12\x34\x81\x80\0\x01\0\x01\0\0\0\0\x05_http\x04_tcp\x01a\0\0\x21\0\x01\
        \xc0\x0c\0\x21\0\x01\0\0\0\x3c\0\x0e\0\0\0\x05\x23\x8c\x05web01\xc0\x17";

    #[test]
    fn responses_are_read() {
        assert_eq!(read(RESPONSE).expect("a response").expect("no error"), ["web01.a:9100"]);
        assert_eq!(&query([0x12, 0x34], "_http._tcp.a.")[12..29], &RESPONSE[12..29]);

        for end in 0..RESPONSE.len() {
            assert!(read(&RESPONSE[..end]).is_none(), "{end}");
        }

        let mut cycle = RESPONSE.to_vec();
        cycle.truncate(12);
        cycle.extend_from_slice(&[0xc0, 0x0c]);
        assert!(read(&cycle).is_none());

        let mut missing = RESPONSE.to_vec();
        missing[3] = 3;
        assert_eq!(read(&missing).expect("a response").expect("no error"), [""; 0]);

        missing[3] = 2;
        assert!(read(&missing).expect("a response").is_err());
    }

    #[test]
    fn name_servers() {
        let text = "# comment\nsearch a\nnameserver 10.0.0.2\nnameserver fd00::1\nnameserver x\n";
        assert_eq!(
            Resolver::parse(text).servers.iter().map(ToString::to_string).collect::<Vec<_>>(),
            ["10.0.0.2:53", "[fd00::1]:53"]
        );
    }

    #[test]
    fn search_domains() {
        for (options, name, expected) in [
            ("", "a", "a.x a.y a"),
            ("", "a.b", "a.b a.b.x a.b.y"),
            ("options edns0 ndots:5", "a.b", "a.b.x a.b.y a.b"),
            ("options ndots:5", "a.b.", "a.b."),
        ] {
            let resolver = Resolver::parse(&format!("domain old\nsearch x y # comment\n{options}"));
            assert_eq!(resolver.candidates(name).join(" "), expected);
        }
    }

    #[tokio::test]
    async fn each_name_is_looked_up_by_itself() {
        let section =
            Dns { record_names: ["failing", "gone", "moving"].map(str::to_owned).into(), ..Dns::default() };
        let names = Names { section, known: Mutex::default() };
        assert_eq!(names.refresh(|name| async { Ok(vec![name]) }).await, ["failing", "gone", "moving"]);

        let later = |name: String| async move {
            match &*name {
                "failing" => Err(io::Error::other("timed out")),
                "gone" => Ok(Vec::new()),
                _ => Ok(vec!["moved".to_owned()]),
            }
        };
        assert_eq!(names.refresh(later).await, ["failing", "moved"]);
    }

    /// A name server that knows only `_http._tcp.a`, whose records do not fit into a datagram.
    async fn name_server() -> SocketAddr {
        let (udp, tcp) = test_support::until_async("a port that is free for UDP and TCP", async || {
            let tcp = tokio::net::TcpListener::bind("127.0.0.1:0").await.ok()?;
            Some((UdpSocket::bind(tcp.local_addr().ok()?).await.ok()?, tcp))
        })
        .await;
        let server = udp.local_addr().expect("an address");

        tokio::spawn(async move {
            let mut query = [0; 512];
            while let Ok((_, client)) = udp.recv_from(&mut query).await {
                let flags =
                    if query[12..26] == RESPONSE[12..26] { [0x81 | TRUNCATED, 0x80] } else { [0x81, 0x83] };
                udp.send_to(&[&query[..2], &flags[..], &[0; 8]].concat(), client).await.expect("sent");
            }
        });

        tokio::spawn(async move {
            while let Ok((mut stream, _)) = tcp.accept().await {
                let mut query = vec![0; usize::from(stream.read_u16().await.expect("a length"))];
                stream.read_exact(&mut query).await.expect("a query");
                let framed = [&[0, RESPONSE.len() as u8], &query[..2], &RESPONSE[2..]].concat();
                stream.write_all(&framed).await.expect("sent");
            }
        });
        server
    }

    #[tokio::test]
    async fn a_truncated_response_is_requested_again_over_tcp() {
        let resolver =
            Resolver { servers: vec![name_server().await], search: vec!["a".to_owned()], ndots: 1 };
        assert_eq!(resolver.services("_http._tcp").await.expect("records"), ["web01.a:9100"]);
        assert_eq!(resolver.services("_other._tcp").await.expect("no such name"), [""; 0]);
    }
}
