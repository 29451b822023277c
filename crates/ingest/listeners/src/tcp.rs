//! Line-based inputs over TCP.

use crate::{HttpConnection, OpenTls, Source, Stream};
use engine::Engine;
use engine::inputs::Counts;
use futures::FutureExt;
use limits::{ConnectionLimit, MemoryBudget};
use line::Precision;
use member::error::WriteError;
use socket2::{SockRef, TcpKeepalive};
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::sleep;

/// Maximum connections per input.
pub const CONNECTIONS_MAX: usize = 1024;

/// Bytes that are read, and written to the engine, at a time.
const READ_BYTES: usize = 64 << 10;

const LINE_BYTES_MAX: usize = 64 << 10;

/// An incomplete line up to this length does not count against the memory budget.
const UNCOUNTED_LINE_BYTES: usize = 4 << 10;

/// Memory per line until its point is written, excluding its names.
const LINE_MEMORY: usize = 128;

/// Delay before a failed write or accept is retried.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Detects senders that disappear without closing the connection.
const KEEPALIVE: TcpKeepalive =
    TcpKeepalive::new().with_time(Duration::from_mins(1)).with_interval(Duration::from_secs(15));

/// A line-based input.
pub struct Lines {
    pub engine: Weak<Engine>,
    pub source: Source,
    pub counts: Arc<Counts>,
    pub http: Option<mpsc::Sender<HttpConnection>>,
    pub tls: Option<OpenTls>,
    pub connections: ConnectionLimit,
    pub memory: Arc<MemoryBudget>,
}

pub fn bind(host: &str, port: u16) -> io::Result<std::net::TcpListener> {
    let listener = match host.trim_matches(['[', ']']) {
        "" => std::net::TcpListener::bind((Ipv6Addr::UNSPECIFIED, port)).or_else(|error| {
            match error.kind() {
                io::ErrorKind::AddrInUse => Err(error),
                // A machine without IPv6.
                _ => std::net::TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)),
            }
        })?,
        host => std::net::TcpListener::bind((host, port))?,
    };
    listener.set_nonblocking(true)?;
    Ok(listener)
}

pub async fn accept(listener: std::net::TcpListener, lines: Arc<Lines>) {
    let Ok(listener) = TcpListener::from_std(listener) else { return };
    loop {
        match listener.accept().await {
            Ok((stream, peer)) => {
                let lines = lines.clone();
                tokio::spawn(async move {
                    match lines.connections.admit().await {
                        Some(_permit) => lines.open(stream, peer).await,
                        None => lines
                            .warn(&format!("refused {peer}: there are {CONNECTIONS_MAX} busy connections")),
                    }
                });
            }
            Err(error) => {
                lines.warn(&format!("cannot accept a connection: {error}"));
                sleep(RETRY_DELAY).await;
            }
        }
    }
}

impl Lines {
    fn warn(&self, what: &str) {
        if self.counts.may_warn() {
            tracing::warn!(input = self.source.kind, address = self.source.address, "{what}");
        }
    }

    /// Counts and logs an unreadable line.
    fn count_unreadable(&self, why: &str) {
        self.counts.unreadable.fetch_add(1, Relaxed);
        self.warn(why);
    }

    async fn open(&self, stream: TcpStream, peer: SocketAddr) {
        // Best effort: without keepalive, a dead connection only lingers until the limit is reached.
        let _ = SockRef::from(&stream).set_tcp_keepalive(&KEEPALIVE);
        let _ = stream.set_nodelay(true);
        let opened = match &self.tls {
            Some(open) => open(stream).await,
            None => Ok(Box::new(stream) as Box<dyn Stream>),
        };
        let mut stream = match opened {
            Ok(stream) => BufReader::new(stream),
            Err(error) => return self.warn(&format!("refused {peer}, which does not speak TLS: {error}")),
        };

        if let Some(http) = &self.http {
            // HTTP methods are upper case, telnet commands are not.
            let is_method = |bytes: &[u8]| bytes.first().is_some_and(u8::is_ascii_uppercase);
            let Some(first) = self.connections.idle(stream.fill_buf()).await else {
                return self.warn_evicted();
            };

            if first.is_ok_and(is_method) {
                // The receiver is only dropped at shutdown.
                let _ = http.send((Box::new(stream), peer)).await;
                return;
            }
        }

        self.serve(stream).await;
    }

    async fn serve(&self, mut stream: BufReader<Box<dyn Stream>>) {
        let mut input = Vec::new();
        let mut memory = self.memory.reserve_half();
        loop {
            let Some(read) = self.connections.idle(read(&mut stream, &mut input)).await else {
                return self.warn_evicted();
            };
            let is_end = match read {
                Ok(0) if input.is_empty() => return,
                Ok(bytes) => bytes == 0,
                Err(_) if input.is_empty() => return,
                Err(error) => {
                    return self
                        .count_unreadable(&format!("a connection ended in the middle of a line: {error}"));
                }
            };

            // Only the last line of the stream may lack a newline. Other partial lines wait for more data.
            let whole = match input.iter().rposition(|byte| *byte == b'\n') {
                _ if is_end => input.len(),
                end => end.map_or(0, |end| end + 1),
            };
            let lines = input[..whole].split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);

            memory.release();
            memory.wait(lines.clone().count() * LINE_MEMORY + 2 * whole).await;
            let mut points = Vec::new();
            let mut is_disconnected = false;
            for line in lines.filter(|line| !line.is_empty()) {
                match (self.source.decode)(line, &mut points) {
                    Ok(Some(response)) => {
                        is_disconnected |= stream.write_all(response.as_bytes()).await.is_err()
                    }
                    Ok(None) => {}
                    Err(error) => self.count_unreadable(&error.to_string()),
                }
            }

            let is_stopping = !points.is_empty() && !self.write(&points).await;
            if is_stopping || is_end || is_disconnected {
                return;
            }

            memory.release();
            input.drain(..whole);
            if input.len() > LINE_BYTES_MAX {
                return self.count_unreadable(&format!(
                    "closed a connection: a line is longer than {LINE_BYTES_MAX} bytes"
                ));
            }

            if input.len() > UNCOUNTED_LINE_BYTES && !memory.grow(input.capacity()) {
                return self.count_unreadable("closed a connection: there is no memory for a long line");
            }
            if input.is_empty() {
                input = Vec::new();
            }
        }
    }

    /// Logs that a connection was evicted for a new one.
    fn warn_evicted(&self) {
        self.warn(&format!("closed the connection that was idle longest: there are {CONNECTIONS_MAX}"));
    }

    /// Retries the write until it is accepted, blocking the sender. Returns false when the server is stopping.
    async fn write(&self, points: &[u8]) -> bool {
        // The name deduplicates retries: an unconfirmed write may have been accepted.
        let name = uuid::Uuid::new_v4().to_string();
        loop {
            let Some(engine) = self.engine.upgrade() else { return false };
            match self.try_write(&engine, &name, points).await {
                Ok(points) => {
                    self.counts.points.fetch_add(points, Relaxed);
                    return true;
                }
                Err(WriteError::Stopping) => return false,
                Err(error) if !error.is_transient() => {
                    self.counts.unwritten.fetch_add(1, Relaxed);
                    self.warn(&format!("points are lost: {error}"));
                    return true;
                }
                Err(error) => self.warn(&format!("cannot write; retrying: {error}")),
            }

            drop(engine);
            sleep(RETRY_DELAY).await;
        }
    }

    async fn try_write(&self, engine: &Engine, name: &str, points: &[u8]) -> Result<u64, WriteError> {
        engine.ready().await?;
        let mut write = engine.write(&self.source.place.0, &self.source.place.1, Precision::Nano);
        write.name(name);
        write.skip_slow_flush();
        write.feed(points);
        Ok(write.finish().await?.summary.points)
    }
}

/// Waits for data and appends what is available. Returns the number of bytes, or 0 at the end of the stream.
async fn read(stream: &mut BufReader<Box<dyn Stream>>, input: &mut Vec<u8>) -> io::Result<usize> {
    let mut total = 0;
    let mut available = stream.fill_buf().await?;
    while !available.is_empty() {
        let bytes = available.len();
        input.extend_from_slice(available);
        stream.consume(bytes);
        total += bytes;
        // The buffer is small, because most connections are idle.
        available = match stream.fill_buf().now_or_never() {
            Some(Ok(more)) if total < READ_BYTES => more,
            _ => break,
        };
    }
    Ok(total)
}
