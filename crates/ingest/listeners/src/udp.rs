//! UDP inputs: the configured ports, and those to which InfluxDB sends the points of subscriptions. Each database and
//! retention policy has its own port, because datagrams name neither.

use crate::Decode;
use crate::Place;
use effects::clusters::{Clusters, UdpSettings};
use engine::Engine;
use engine::inputs::Counts;
use limits::MemoryBudget;
use limits::budget::{Reservation, write_bytes};
use line::Precision;
use member::error::WriteError;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, ToSocketAddrs, UdpSocket};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::AbortHandle;

const DATAGRAM_BYTES_MAX: usize = 1 << 16;

/// Maximum datagrams per write.
const BATCH_DATAGRAMS_MAX: usize = 1000;

/// Delay after a receive error.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The subscription ports, by InfluxDB and [`Place`].
#[derive(Default)]
pub struct Ports {
    /// The InfluxDB settings for which the ports were opened.
    settings: Mutex<Weak<Clusters>>,
    open: Mutex<BTreeMap<(String, Place), Port>>,
}

/// An open port. Dropping it closes it.
pub(crate) struct Port {
    pub number: u16,
    pub counts: Arc<Counts>,
    pub receiving: AbortHandle,
}

/// Counters of a port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PortView {
    pub influxdb: String,
    pub database: String,
    pub retention_policy: String,
    pub port: u16,
    pub points: u64,
    /// Lost datagrams by reason.
    pub lost: [(&'static str, u64); 6],
}

impl Drop for Port {
    fn drop(&mut self) {
        self.receiving.abort();
    }
}

impl Ports {
    /// True if a port is open for an InfluxDB.
    pub fn any(&self, influxdb: &str) -> bool {
        self.open.lock().keys().any(|(name, _)| name == influxdb)
    }

    /// Opens a port for each [`Place`] and closes the InfluxDB's other ports. `before` returns the port that InfluxDB already
    /// knows, which is reused if free. Returns the ports in the order of `places`, `None` on failure.
    pub fn open(
        &self,
        engine: &Arc<Engine>,
        influxdb: &str,
        settings: &UdpSettings,
        places: &[Place],
        before: impl Fn(&Place) -> Option<u16>,
    ) -> Vec<Option<u16>> {
        let mut open = self.open.lock();
        open.retain(|(name, place), _| name != influxdb || places.contains(place));
        let number = |place: &Place| {
            let key = (influxdb.to_owned(), place.clone());
            if let Some(port) = open.get(&key) {
                return Some(port.number);
            }

            let bound = bind(settings, before(place).unwrap_or_default()).or_else(|_| bind(settings, 0));
            match bound.and_then(|socket| Ok((socket.local_addr()?.port(), socket))) {
                Ok((number, socket)) => {
                    let port = Port::open(engine, settings, place, (number, socket), None);
                    open.insert(key, port);
                    Some(number)
                }
                Err(error) => {
                    let bind = &settings.bind;
                    tracing::error!(influxdb, bind, %error, "cannot open a UDP port for a subscription: check udp-bind");
                    None
                }
            }
        };
        places.iter().map(number).collect()
    }

    /// Closes all ports if the settings have changed. InfluxDB keeps sending to their numbers, which are then reused.
    pub fn close_outdated(&self, current: &Arc<Clusters>) {
        let mut settings = self.settings.lock();
        let previous = std::mem::replace(&mut *settings, Arc::downgrade(current));
        if !previous.ptr_eq(&settings) {
            self.open.lock().clear();
        }
    }

    pub fn views(&self) -> Vec<PortView> {
        let view = |((influxdb, (database, retention_policy)), port): (&(String, Place), &Port)| PortView {
            influxdb: influxdb.clone(),
            database: database.clone(),
            retention_policy: retention_policy.clone(),
            port: port.number,
            points: port.counts.points.load(Relaxed),
            lost: port.counts.lost(dropped_by_system(port.number)),
        };
        self.open.lock().iter().map(view).collect()
    }
}

impl Port {
    /// Receives datagrams of line protocol, or of a format that `decode` converts to it.
    pub fn open(
        engine: &Arc<Engine>,
        settings: &UdpSettings,
        place: &Place,
        (number, socket): (u16, UdpSocket),
        decode: Option<Decode>,
    ) -> Port {
        let (sender, datagrams) = mpsc::channel(settings.datagrams_max.max(1));
        let counts: Arc<Counts> = Arc::default();
        let memory = engine.options().incoming_memory.clone();
        let queue = Queue { sender, counts: counts.clone(), memory, decode };
        let writer = Writer { engine: Arc::downgrade(engine), place: place.clone(), counts: counts.clone() };
        engine.runtime.spawn(writer.run(datagrams));
        Port { number, counts, receiving: engine.runtime.spawn(receive(socket, queue)).abort_handle() }
    }
}

pub(crate) fn bind(settings: &UdpSettings, port: u16) -> io::Result<UdpSocket> {
    let socket = match settings.bind.trim_matches(['[', ']']) {
        "" => UdpSocket::bind((Ipv6Addr::UNSPECIFIED, port))
            // A machine without IPv6.
            .or_else(|_| UdpSocket::bind((Ipv4Addr::UNSPECIFIED, port)))?,
        host => UdpSocket::bind((host, port).to_socket_addrs()?.collect::<Vec<_>>().as_slice())?,
    };

    if settings.read_buffer > 0 {
        socket2::SockRef::from(&socket).set_recv_buffer_size(settings.read_buffer)?;
    }

    socket.set_nonblocking(true)?;
    Ok(socket)
}

/// Datagrams that the kernel has dropped because the receive buffer was full.
pub(crate) fn dropped_by_system(port: u16) -> u64 {
    let suffix = format!(":{port:04X}");
    let tables =
        ["/proc/net/udp", "/proc/net/udp6"].map(|path| std::fs::read_to_string(path).unwrap_or_default());
    let lines = tables.iter().flat_map(|table| table.lines());
    let dropped = lines.filter_map(|line| {
        let is_ours = line.split_whitespace().nth(1)?.ends_with(&suffix);
        is_ours.then(|| line.split_whitespace().next_back()?.parse::<u64>().ok())?
    });
    dropped.sum()
}

/// Line protocol queued for writing.
struct Datagram {
    text: Vec<u8>,
    _memory: Reservation,
}

struct Queue {
    sender: mpsc::Sender<Datagram>,
    counts: Arc<Counts>,
    memory: Arc<MemoryBudget>,
    decode: Option<Decode>,
}

/// Drains the socket as fast as possible: the kernel silently drops what exceeds its buffer.
async fn receive(socket: UdpSocket, queue: Queue) {
    let Ok(socket) = tokio::net::UdpSocket::from_std(socket) else { return };
    let mut buffer = vec![0; DATAGRAM_BYTES_MAX];
    loop {
        match socket.recv(&mut buffer).await {
            Ok(bytes) => queue.accept(&buffer[..bytes]),
            Err(error) => {
                tracing::warn!(%error, "cannot receive from a UDP port; retrying");
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
    }
}

impl Queue {
    fn accept(&self, datagram: &[u8]) {
        let Some(decode) = &self.decode else { return self.push(datagram.to_vec()) };
        let mut lines = Vec::new();
        if let Err(error) = decode(datagram, &mut lines) {
            self.counts.unreadable.fetch_add(1, Relaxed);
            if self.counts.may_warn() {
                tracing::warn!(%error, "a datagram cannot be read");
            }
        }

        if !lines.is_empty() {
            self.push(lines);
        }
    }

    fn push(&self, text: Vec<u8>) {
        let mut memory = self.memory.reserve_half();
        if !memory.grow(write_bytes(&text))
            || self.sender.try_send(Datagram { text, _memory: memory }).is_err()
        {
            self.counts.overflowed.fetch_add(1, Relaxed);
        }
    }
}

struct Writer {
    engine: Weak<Engine>,
    place: Place,
    counts: Arc<Counts>,
}

impl Writer {
    async fn run(self, mut datagrams: mpsc::Receiver<Datagram>) {
        let mut batch = Vec::new();
        while datagrams.recv_many(&mut batch, BATCH_DATAGRAMS_MAX).await > 0 {
            let Some(engine) = self.engine.upgrade() else { return };
            // Retry individually, so that one invalid datagram does not lose the others.
            if self.write(&engine, &batch, batch.len() == 1).await.is_err() {
                for datagram in &batch {
                    let _ = self.write(&engine, std::slice::from_ref(datagram), true).await;
                }
            }
            batch.clear();
        }
    }

    /// Fails if the batch is rejected as a whole, unless this is the last attempt.
    async fn write(&self, engine: &Engine, datagrams: &[Datagram], is_last: bool) -> Result<(), ()> {
        match self.try_write(engine, datagrams).await {
            Ok(points) => {
                self.counts.points.fetch_add(points, Relaxed);
            }
            Err(WriteError::Line(_) | WriteError::Log(_)) if !is_last => return Err(()),
            Err(error) => {
                let counter = match error {
                    WriteError::Line(_) => &self.counts.unreadable,
                    _ => &self.counts.unwritten,
                };
                counter.fetch_add(datagrams.len() as u64, Relaxed);
                if self.counts.may_warn() {
                    let (database, retention_policy) = &self.place;
                    tracing::warn!(database, retention_policy, %error, "datagrams are lost");
                }
            }
        }
        Ok(())
    }

    async fn try_write(&self, engine: &Engine, datagrams: &[Datagram]) -> Result<u64, WriteError> {
        engine.ready().await?;
        let mut write = engine.write(&self.place.0, &self.place.1, Precision::Nano);
        write.skip_slow_flush();
        for datagram in datagrams {
            write.feed(&datagram.text);
            write.feed(b"\n");
        }
        Ok(write.finish().await?.summary.points)
    }
}
