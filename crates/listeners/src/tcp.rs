//! Lines over TCP.

use crate::{HttpConnection, OpenTls, Source, Stream};
use engine::Engine;
use engine::inputs::Counts;
use futures::FutureExt;
use limits::ConnectionLimit;
use limits::MemoryBudget;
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

/// Most connections of an input.
pub const CONNECTIONS_MAX: usize = 1024;

/// Bytes that are read, and written to the engine, at a time.
const READ_BYTES: usize = 64 << 10;

const LINE_BYTES_MAX: usize = 64 << 10;

/// Length of an unfinished line that does not count as memory.
const LINE_BYTES_FREE: usize = 4 << 10;

/// Memory that a line takes until its point is written, beside its names.
const LINE_MEMORY: usize = 128;

/// Wait before a failed write or accept is tried again.
const RETRY: Duration = Duration::from_secs(1);

/// Finds senders that are gone without a word.
const KEEPALIVE: TcpKeepalive =
    TcpKeepalive::new().with_time(Duration::from_secs(60)).with_interval(Duration::from_secs(15));

/// An input that takes lines.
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
                        Some(_place) => lines.open(stream, peer).await,
                        None => lines
                            .warn(&format!("refused {peer}: there are {CONNECTIONS_MAX} busy connections")),
                    }
                });
            }
            Err(error) => {
                lines.warn(&format!("cannot accept a connection: {error}"));
                sleep(RETRY).await;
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

    /// Counts a line that cannot be taken.
    fn lose(&self, why: &str) {
        self.counts.unreadable.fetch_add(1, Relaxed);
        self.warn(why);
    }

    async fn open(&self, stream: TcpStream, peer: SocketAddr) {
        // Without it a dead connection stays until the limit is reached; that is no reason to refuse a sender.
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
            // Methods of HTTP are written in capitals, commands of telnet are not.
            let is_method = |bytes: &[u8]| bytes.first().is_some_and(u8::is_ascii_uppercase);
            let Some(first) = self.connections.idle(stream.fill_buf()).await else { return self.replaced() };
            if first.is_ok_and(is_method) {
                // When the API is gone, the server stops.
                let _ = http.send((Box::new(stream), peer)).await;
                return;
            }
        }
        self.serve(stream).await;
    }

    async fn serve(&self, mut stream: BufReader<Box<dyn Stream>>) {
        let (mut input, mut memory) = (Vec::new(), self.memory.reserve_half());
        loop {
            let Some(read) = self.connections.idle(read(&mut stream, &mut input)).await else {
                return self.replaced();
            };
            let is_end = match read {
                Ok(0) if input.is_empty() => return,
                Ok(bytes) => bytes == 0,
                Err(_) if input.is_empty() => return,
                Err(error) => {
                    return self.lose(&format!("a connection ended in the middle of a line: {error}"));
                }
            };
            // The last line may lack its end. The rest of any other follows.
            let whole = match input.iter().rposition(|byte| *byte == b'\n') {
                _ if is_end => input.len(),
                end => end.map_or(0, |end| end + 1),
            };
            let lines = input[..whole].split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
            memory.release();
            memory.wait(lines.clone().count() * LINE_MEMORY + 2 * whole).await;
            let (mut points, mut is_gone) = (Vec::new(), false);
            for line in lines.filter(|line| !line.is_empty()) {
                let answer = (self.source.decode)(line, &mut points).unwrap_or_else(|error| {
                    self.lose(&error);
                    None
                });
                if let Some(answer) = answer {
                    is_gone |= stream.write_all(answer.as_bytes()).await.is_err();
                }
            }
            if (!points.is_empty() && !self.write(&points).await) || is_end || is_gone {
                return;
            }
            memory.release();
            input.drain(..whole);
            if input.len() > LINE_BYTES_MAX {
                return self
                    .lose(&format!("closed a connection: a line is longer than {LINE_BYTES_MAX} bytes"));
            }
            if input.len() > LINE_BYTES_FREE && !memory.grow(input.capacity()) {
                return self.lose("closed a connection: there is no memory for a long line");
            }
            if input.is_empty() {
                input = Vec::new();
            }
        }
    }

    /// Says that a connection ended for another one.
    fn replaced(&self) {
        self.warn(&format!("closed the connection that was idle longest: there are {CONNECTIONS_MAX}"));
    }

    /// Writes points until they are taken; the sender waits meanwhile. Returns false when the server stops.
    async fn write(&self, points: &[u8]) -> bool {
        // A write that was not confirmed may have been taken.
        let name = uuid::Uuid::new_v4().to_string();
        loop {
            let Some(engine) = self.engine.upgrade() else { return false };
            match self.try_write(&engine, &name, points).await {
                Ok(points) => {
                    self.counts.points.fetch_add(points, Relaxed);
                    return true;
                }
                Err(WriteError::Stopping) => return false,
                Err(error @ (WriteError::Line(_) | WriteError::Log(store::Error::TooLarge { .. }))) => {
                    self.counts.unwritten.fetch_add(1, Relaxed);
                    self.warn(&format!("points are lost: {error}"));
                    return true;
                }
                Err(error) => self.warn(&format!("cannot write; retrying: {error}")),
            }
            drop(engine);
            sleep(RETRY).await;
        }
    }

    async fn try_write(&self, engine: &Engine, name: &str, points: &[u8]) -> Result<u64, WriteError> {
        engine.ready().await?;
        let mut write = engine.write(&self.source.place.0, &self.source.place.1, Precision::Nano);
        write.name(name);
        write.feed(points);
        Ok(write.finish().await?.points)
    }
}

/// Waits for something to read, and appends what has come. Returns the number of bytes; 0 at the end.
async fn read(stream: &mut BufReader<Box<dyn Stream>>, input: &mut Vec<u8>) -> io::Result<usize> {
    let mut taken = 0;
    let mut come = stream.fill_buf().await?;
    while !come.is_empty() {
        let bytes = come.len();
        input.extend_from_slice(come);
        stream.consume(bytes);
        taken += bytes;
        // The buffer is small, because most connections are idle.
        come = match stream.fill_buf().now_or_never() {
            Some(Ok(more)) if taken < READ_BYTES => more,
            _ => break,
        };
    }
    Ok(taken)
}
