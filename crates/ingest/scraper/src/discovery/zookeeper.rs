//! Targets from ZooKeeper, for `[[nerve]]` and `[[serverset]]`: nodes below some paths, each of which describes one.

use super::Discoverer;
use std::io::{Error, ErrorKind, Result};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// Kapacitor watches for changes; polling is enough.
const INTERVAL: Duration = Duration::from_secs(30);

/// Most nodes that are read.
const NODES_MAX: usize = 100_000;

/// Limit for all responses of one refresh together.
const RESPONSES_BYTES_MAX: usize = 16 << 20;

/// The port of a server that is given without one.
const PORT: u16 = 2181;

// Operations and an error of the protocol.
const GET_DATA: i32 = 4;
const GET_CHILDREN: i32 = 8;
const CLOSE_SESSION: i32 = -11;
const NO_NODE: i32 = -101;

/// Returns the address that the data of a node describe, if they do.
type Parse = fn(&[u8]) -> Option<String>;

struct Tree {
    servers: Vec<String>,
    paths: Vec<String>,
    timeout: Duration,
    parse: Parse,
}

pub fn discoverer(
    servers: &[String],
    paths: &[String],
    timeout: Duration,
    parse: Parse,
) -> std::result::Result<Discoverer, String> {
    if servers.is_empty() || paths.is_empty() {
        return Err("servers and paths must be set".to_owned());
    }
    let tree = Tree { servers: servers.to_vec(), paths: paths.to_vec(), timeout, parse };
    Ok(Discoverer::new(INTERVAL, tree, find))
}

/// Tries each server until one accepts the session.
async fn find(tree: Arc<Tree>) -> std::result::Result<Vec<String>, String> {
    let mut last = String::new();
    for server in &tree.servers {
        match in_time(tree.timeout, Session::open(server, tree.timeout)).await {
            Ok(session) => {
                let found = tree.read(session).await;
                return found.map_err(|error| format!("cannot read ZooKeeper at {server}: {error}"));
            }
            Err(error) => last = format!("cannot reach ZooKeeper at {server}: {error}"),
        }
    }
    Err(last)
}

async fn in_time<T>(limit: Duration, work: impl Future<Output = Result<T>>) -> Result<T> {
    timeout(limit, work)
        .await
        .unwrap_or_else(|_| Err(Error::new(ErrorKind::TimedOut, format!("no response within {limit:?}"))))
}

impl Tree {
    async fn read(&self, mut session: Session) -> Result<Vec<String>> {
        let mut targets = Vec::new();
        let mut nodes = self.paths.clone();
        let mut at = 0;
        while let Some(path) = nodes.get(at).cloned() {
            at += 1;
            let Some((data, children)) = in_time(self.timeout, session.node(&path)).await? else {
                // Only the configured paths must exist. Other nodes may be deleted after their parent was read.
                if at <= self.paths.len() {
                    return Err(Error::other(format!("{path} does not exist")));
                }
                continue;
            };
            targets.extend((self.parse)(text(&mut &*data).unwrap_or_default()));

            let parent = path.trim_end_matches('/');
            let mut children = children.get(4..).unwrap_or_default();
            while let Some(child) = text(&mut children) {
                session.charge(parent.len() + child.len())?;
                nodes.push(format!("{parent}/{}", String::from_utf8_lossy(child)));
                if nodes.len() > NODES_MAX {
                    return Err(Error::other(format!(
                        "it has more than {NODES_MAX} nodes below {:?}",
                        self.paths
                    )));
                }
            }
        }

        // Otherwise the server keeps the session for a while, and complains about it.
        let _ = in_time(self.timeout, session.close()).await;
        Ok(targets)
    }
}

/// A session with a server, which only reads.
struct Session {
    stream: TcpStream,
    /// Number of the last request.
    number: i32,
    /// The remainder of [`RESPONSES_BYTES_MAX`].
    bytes_left: usize,
}

impl Session {
    async fn open(server: &str, timeout: Duration) -> Result<Session> {
        let has_port = server.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
        let stream = if has_port {
            TcpStream::connect(server).await?
        } else {
            TcpStream::connect((server, PORT)).await?
        };
        let mut session = Session { stream, number: 0, bytes_left: RESPONSES_BYTES_MAX };
        let timeout = i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX);

        // Version, last change that was seen, time-out, number and password of the session, and whether a server without
        // a majority will do.
        let request = [&[0; 12][..], &timeout.to_be_bytes(), &[0; 8], &with_length(&[0; 16]), &[0]].concat();
        session.stream.write_all(&with_length(&request)).await?;
        session.receive().await?;
        Ok(session)
    }

    /// Ends the session, and waits until the server closes the connection.
    async fn close(mut self) -> Result<()> {
        self.send(&[(CLOSE_SESSION, &[])]).await?;
        tokio::io::copy(&mut self.stream, &mut tokio::io::sink()).await.map(drop)
    }

    /// Sends operations with their arguments.
    async fn send(&mut self, requests: &[(i32, &[u8])]) -> Result<()> {
        let mut bytes = Vec::new();
        for (operation, arguments) in requests {
            self.number += 1;
            let request = [&self.number.to_be_bytes()[..], &operation.to_be_bytes(), arguments].concat();
            bytes.extend(with_length(&request));
        }
        self.stream.write_all(&bytes).await
    }

    /// The data of a node and the names of its children, still encoded. `None` if there is no such node.
    async fn node(&mut self, path: &str) -> Result<Option<(Vec<u8>, Vec<u8>)>> {
        // The last byte disables the watch.
        let path = [&with_length(path.as_bytes())[..], &[0]].concat();
        self.send(&[(GET_DATA, &path), (GET_CHILDREN, &path)]).await?;
        let data = self.response().await?;
        let children = self.response().await?;
        Ok(data.zip(children))
    }

    /// The body of the next response; `None` if there is no such node.
    async fn response(&mut self) -> Result<Option<Vec<u8>>> {
        let mut response = self.receive().await?;
        // The header has the number of the request, that of the last change, and the error code.
        let Some((header, _)) = response.split_first_chunk::<16>() else {
            return Err(Error::other("it returned an unexpected response"));
        };

        match i32::from_be_bytes([header[12], header[13], header[14], header[15]]) {
            0 => Ok(Some(response.split_off(16))),
            NO_NODE => Ok(None),
            code => Err(Error::other(format!("it returned error {code}"))),
        }
    }

    async fn receive(&mut self) -> Result<Vec<u8>> {
        let length = usize::try_from(self.stream.read_i32().await?).unwrap_or(usize::MAX);
        self.charge(length)?;
        let mut bytes = vec![0; length];
        self.stream.read_exact(&mut bytes).await?;
        Ok(bytes)
    }

    fn charge(&mut self, bytes: usize) -> Result<()> {
        let too_long = || Error::other(format!("it returned more than {RESPONSES_BYTES_MAX} bytes"));
        self.bytes_left = self.bytes_left.checked_sub(bytes).ok_or_else(too_long)?;
        Ok(())
    }
}

/// Prefixes bytes with their length.
fn with_length(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as i32).to_be_bytes(), bytes].concat()
}

/// Consumes length-prefixed bytes. A negative length means none.
fn text<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (length, after) = rest.split_first_chunk()?;
    let (text, after) = after.split_at_checked(i32::from_be_bytes(*length).max(0) as usize)?;
    *rest = after;
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::super::{Wanted, find};
    use super::{CLOSE_SESSION, GET_CHILDREN, GET_DATA, NO_NODE, with_length};
    use config::Config;
    use config::tables::{Nerve, Serverset};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};

    /// Paths with their data. A node without data is deleted before it is read.
    const NODES: [(&str, Option<&str>); 8] = [
        ("/nerve", Some("")),
        ("/nerve/web", Some("")),
        ("/nerve/web/1", Some(r#"{"host": "10.0.0.1", "port": 8080, "name": "web01"}"#)),
        ("/nerve/web/2", None),
        ("/nerve/web/3", Some(r#"{"host": "fd00::3", "port": 8080}"#)),
        ("/sets", Some("no JSON")),
        (
            "/sets/member_0",
            Some(
                r#"{"serviceEndpoint": {"host": "10.0.1.1", "port": 31001}, "status": "ALIVE", "shard": 3,
                    "additionalEndpoints": {"http-admin": {"host": "10.0.1.1", "port": 31002}}}"#,
            ),
        ),
        ("/sets/member_1", Some("{}")),
    ];

    /// A node whose data are announced with 2 GB.
    const ENDLESS: &str = "/endless";

    /// Length of the name of a node whose hundred children have paths of 20 MB together.
    const LONG: usize = 200_000;

    /// Speaks as much of ZooKeeper's protocol as it takes to read [`NODES`].
    async fn serve() -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("an address").to_string();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(converse(stream));
            }
        });
        address
    }

    async fn converse(mut stream: TcpStream) -> std::io::Result<()> {
        receive(&mut stream).await?;
        // Version, time-out, number and password of the session, and whether it can only read.
        let session =
            [&[0; 4][..], &10_000_i32.to_be_bytes(), &[1; 8], &with_length(&[7; 16]), &[0]].concat();
        stream.write_all(&with_length(&session)).await?;

        loop {
            let request = receive(&mut stream).await?;
            let operation = i32::from_be_bytes(request[4..8].try_into().expect("four bytes"));
            if operation == CLOSE_SESSION {
                return Ok(());
            }

            // The path is between its length and the watch flag.
            let path = String::from_utf8_lossy(&request[12..request.len() - 1]).into_owned();
            if path == ENDLESS {
                stream.write_i32(i32::MAX).await?;
                continue;
            }

            let known = NODES.iter().find(|(known, _)| *known == path).and_then(|(_, data)| *data);
            let data = if path.len() > LONG { Some("") } else { known };
            let (error, response) = match (operation, data) {
                (GET_DATA, Some(data)) => (0, [with_length(data.as_bytes()), vec![0; 68]].concat()),
                (GET_CHILDREN, Some(_)) => (0, children(&path)),
                _ => (NO_NODE, Vec::new()),
            };
            let response = [&request[..4], &[0; 8], &i32::to_be_bytes(error), &response].concat();
            stream.write_all(&with_length(&response)).await?;
        }
    }

    async fn receive(stream: &mut TcpStream) -> std::io::Result<Vec<u8>> {
        let mut request = vec![0; stream.read_i32().await? as usize];
        stream.read_exact(&mut request).await?;
        Ok(request)
    }

    fn children(path: &str) -> Vec<u8> {
        let child = |(known, _): &(&'static str, _)| known.strip_prefix(path)?.strip_prefix('/');
        let mut names: Vec<&str> =
            NODES.iter().filter_map(child).filter(|name| !name.contains('/')).collect();
        if path.len() > LONG {
            names = vec!["a"; 100];
        }
        let names = names.iter().map(|name| with_length(name.as_bytes()));
        [vec![(names.len() as i32).to_be_bytes().to_vec()], names.collect()].concat().concat()
    }

    #[tokio::test]
    async fn trees() {
        // Nobody listens at the first.
        let servers = vec!["127.0.0.1:1".to_owned(), serve().await];
        let nerve = |id: &str, path: &str| Nerve {
            enabled: true,
            id: id.into(),
            servers: servers.clone(),
            paths: vec![path.into()],
            ..Nerve::default()
        };

        let serverset = Serverset {
            enabled: true,
            id: "s".into(),
            servers: servers.clone(),
            paths: vec!["/sets".into()],
            ..Serverset::default()
        };

        let config = Config {
            nerve: vec![
                nerve("n", "/nerve"),
                nerve("gone", "/gone"),
                nerve("endless", ENDLESS),
                nerve("wide", &format!("/{}", "x".repeat(LONG))),
            ],
            serverset: vec![serverset],
            ..Config::default()
        };

        for (service, id, expected) in [
            ("nerve", "n", &["10.0.0.1:8080", "[fd00::3]:8080"][..]),
            ("serverset", "s", &["10.0.1.1:31001"]),
        ] {
            let discoverer = find(&config, service, id, Wanted::default()).expect("a discoverer");
            let found = (discoverer.find)().await.expect("targets");
            let found: Vec<String> = found.into_iter().map(|target| target.address).collect();
            assert_eq!(found, expected);
        }

        for (id, expected) in [
            ("gone", "/gone does not exist"),
            ("endless", "it returned more than 16777216 bytes"),
            ("wide", "it returned more than 16777216 bytes"),
        ] {
            let discoverer = find(&config, "nerve", id, Wanted::default()).expect("a discoverer");
            let error = (discoverer.find)().await.expect_err("a bad response");
            assert!(error.ends_with(expected), "{error}");
        }
    }
}
