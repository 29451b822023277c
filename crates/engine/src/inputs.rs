//! Ports of the configuration on which data comes in that is not written to the API: `[[udp]]`, `[[graphite]]`,
//! `[collectd]`, `[opentsdb]`. Their points go the way of all writes.

mod tcp;

use crate::connection_limit::ConnectionLimit;
use crate::engine::Engine;
use crate::udp::{self, Place, Port, UdpSettings};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::mpsc;

/// Least time between two warnings about one input. Anybody may send whatever they want.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// Turns a datagram or a line into line protocol. Returns what the sender is to be answered, if anything, or what is wrong.
pub type Decode = Arc<dyn Fn(&[u8], &mut Vec<u8>) -> Result<Option<&'static str>, String> + Send + Sync>;

/// A connection, with TLS or without.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// A connection on which HTTP is spoken, and the address of the client.
pub type HttpConnection = (Box<dyn Stream>, SocketAddr);

/// Opens TLS on a connection.
pub type OpenTls = Arc<dyn Fn(TcpStream) -> BoxFuture<'static, io::Result<Box<dyn Stream>>> + Send + Sync>;

/// A port to listen on.
#[derive(Clone)]
pub struct Source {
    /// The table of the configuration.
    pub kind: &'static str,
    /// `HOST:PORT`, or `:PORT` for all addresses of the machine.
    pub address: String,
    pub place: Place,
    pub decode: Decode,
}

/// What has come in by one way.
#[derive(Default)]
pub struct Counts {
    pub(crate) points: AtomicU64,
    /// Datagrams that found no room.
    pub(crate) overflowed: AtomicU64,
    /// Datagrams and lines that cannot be read.
    pub(crate) unreadable: AtomicU64,
    /// Datagrams that could not be written.
    pub(crate) unwritten: AtomicU64,
    /// Answers of scraped targets that found no memory.
    without_memory: AtomicU64,
    warned: Mutex<Option<Instant>>,
}

impl Counts {
    /// Returns true when the next warning may be logged.
    pub(crate) fn may_warn(&self) -> bool {
        let mut warned = self.warned.lock();
        let is_due = warned.is_none_or(|warned| warned.elapsed() >= WARNING_INTERVAL);
        if is_due {
            *warned = Some(Instant::now());
        }
        is_due
    }

    /// Numbers of lost datagrams and points, by reason. `port` is the number of a UDP port.
    pub(crate) fn lost(&self, port: Option<u16>) -> [(&'static str, u64); 5] {
        [
            ("buffer of the system full", port.map_or(0, udp::dropped_by_system)),
            ("udp-buffer full", self.overflowed.load(Relaxed)),
            ("unreadable", self.unreadable.load(Relaxed)),
            ("not written", self.unwritten.load(Relaxed)),
            ("no memory", self.without_memory.load(Relaxed)),
        ]
    }

    fn view(
        &self,
        kind: &'static str,
        protocol: &'static str,
        address: &str,
        port: Option<u16>,
    ) -> InputView {
        let (points, lost) = (self.points.load(Relaxed), self.lost(port));
        InputView { kind, protocol, address: address.to_owned(), points, lost }
    }
}

/// An input as the API shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InputView {
    pub kind: &'static str,
    /// `udp`, `tcp` or `http`.
    pub protocol: &'static str,
    /// Empty for a route of the API.
    pub address: String,
    pub points: u64,
    /// Lost datagrams, lines, values or answers by reason.
    pub lost: [(&'static str, u64); 5],
}

#[derive(Default)]
pub struct Inputs {
    ports: Mutex<Vec<Input>>,
    /// Other formats that are written to the API.
    routes: Mutex<BTreeMap<&'static str, Arc<Counts>>>,
}

struct Input {
    kind: &'static str,
    protocol: &'static str,
    address: String,
    port: Port,
}

impl Engine {
    /// Takes datagrams. `settings.bind` is ignored.
    pub fn listen_udp(&self, source: &Source, settings: &UdpSettings) -> Result<(), String> {
        let bound = port_of(&source.address).and_then(|(host, number)| {
            let settings = UdpSettings { bind: host.to_owned(), ..settings.clone() };
            udp::bind(&settings, number).map(|socket| (number, socket))
        });
        let socket = bound.map_err(|error| cannot_listen(source, &error))?;
        let port = Port::open(self, settings, &source.place, socket, Some(source.decode.clone()));
        self.add_input(source, "udp", port);
        Ok(())
    }

    /// Takes lines over TCP. Connections on which HTTP is spoken go to `http`.
    pub fn listen_tcp(
        &self,
        source: &Source,
        http: Option<mpsc::Sender<HttpConnection>>,
        tls: Option<OpenTls>,
    ) -> Result<(), String> {
        let listener = port_of(&source.address).and_then(|(host, number)| tcp::bind(host, number));
        let listener = listener.map_err(|error| cannot_listen(source, &error))?;
        let counts: Arc<Counts> = Arc::default();
        let lines = tcp::Lines {
            engine: self.weak.clone(),
            source: source.clone(),
            counts: counts.clone(),
            http,
            tls,
            connections: ConnectionLimit::new(tcp::CONNECTIONS_MAX),
            memory: self.options().incoming_memory.clone(),
        };
        let receiving = self.runtime.spawn(tcp::accept(listener, Arc::new(lines))).abort_handle();
        self.add_input(source, "tcp", Port { number: 0, counts, receiving });
        Ok(())
    }

    fn add_input(&self, source: &Source, protocol: &'static str, port: Port) {
        let (address, (database, retention_policy)) = (source.address.clone(), &source.place);
        tracing::info!(input = source.kind, protocol, address, database, retention_policy, "listening");
        let input = Input { kind: source.kind, protocol, address, port };
        self.host.inputs.ports.lock().push(input);
    }

    /// Counts what was written to the API in another format than line protocol.
    pub fn count_input(&self, kind: &'static str, points: u64, unreadable: u64) {
        let counts = self.input_counts(kind);
        counts.points.fetch_add(points, Relaxed);
        counts.unreadable.fetch_add(unreadable, Relaxed);
    }

    /// Counts values that were written to the API and cannot be taken. The log has an example now and then.
    pub fn lose_input(&self, kind: &'static str, values: u64, why: &str) {
        let counts = self.input_counts(kind);
        counts.unreadable.fetch_add(values, Relaxed);
        if !why.is_empty() && counts.may_warn() {
            tracing::warn!(input = kind, "rejected: {why}");
        }
    }

    /// Counts an answer that could not be read for lack of memory.
    pub fn count_input_without_memory(&self, kind: &'static str) {
        self.input_counts(kind).without_memory.fetch_add(1, Relaxed);
    }

    fn input_counts(&self, kind: &'static str) -> Arc<Counts> {
        self.host.inputs.routes.lock().entry(kind).or_default().clone()
    }

    pub fn inputs(&self) -> Vec<InputView> {
        let Inputs { ports, routes, .. } = &self.host.inputs;
        let (ports, routes) = (ports.lock(), routes.lock());
        let of_port = |input: &Input| {
            let number = (input.protocol == "udp").then_some(input.port.number);
            input.port.counts.view(input.kind, input.protocol, &input.address, number)
        };
        let of_route = |(kind, counts): (&&'static str, &Arc<Counts>)| counts.view(kind, "http", "", None);
        ports.iter().map(of_port).chain(routes.iter().map(of_route)).collect()
    }
}

/// The host and the port of an address.
fn port_of(address: &str) -> io::Result<(&str, u16)> {
    let parts = address.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
    parts.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, "it is not HOST:PORT"))
}

fn cannot_listen(source: &Source, error: &io::Error) -> String {
    let Source { kind, address, .. } = source;
    format!("cannot listen on {address}: {error}; set bind-address of [{kind}], or disable it")
}
