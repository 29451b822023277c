//! Receives points outside the HTTP API: on the ports of `[[udp]]`, `[[graphite]]`, `[collectd]` and `[opentsdb]`, and through
//! InfluxDB subscriptions.

mod addresses;
#[cfg(test)]
mod golden;
mod ownership;
pub mod subscriptions;
mod tcp;
mod udp;

pub use udp::PortView;

use engine::inputs::{Counts, InputView};
use engine::{Engine, UdpSettings};
use futures::future::BoxFuture;
use limits::{ConnectionLimit, Failure};
use parking_lot::Mutex;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use udp::Port;

/// A database and one of its retention policies.
pub type Place = (String, String);

/// Converts a datagram or a line to line protocol. Returns the response for the sender, if any, or why it cannot be read.
pub type Decode = Arc<dyn Fn(&[u8], &mut Vec<u8>) -> Result<Option<&'static str>, Failure> + Send + Sync>;

/// A connection, with or without TLS.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// An HTTP connection and the client's address.
pub type HttpConnection = (Box<dyn Stream>, SocketAddr);

/// Performs the TLS handshake.
pub type OpenTls = Arc<dyn Fn(TcpStream) -> BoxFuture<'static, io::Result<Box<dyn Stream>>> + Send + Sync>;

/// A port to listen on.
#[derive(Clone)]
pub struct Source {
    /// The name of the configuration section.
    pub kind: &'static str,
    /// `HOST:PORT`, or `:PORT` for all addresses of the machine.
    pub address: String,
    pub place: Place,
    pub decode: Decode,
}

/// The open ports of a server. Dropping it closes them.
pub struct Listeners {
    engine: Arc<Engine>,
    inputs: Mutex<Vec<Input>>,
    subscription_ports: udp::Ports,
    addresses: addresses::Addresses,
    /// An operator has had the subscriptions dropped.
    is_unsubscribed: std::sync::atomic::AtomicBool,
}

struct Input {
    kind: &'static str,
    protocol: &'static str,
    address: String,
    port: Port,
}

impl Listeners {
    /// Starts maintaining the configured InfluxDB subscriptions.
    pub fn start(engine: &Arc<Engine>) -> Arc<Listeners> {
        let listeners = Arc::new(Listeners {
            engine: engine.clone(),
            inputs: Mutex::default(),
            is_unsubscribed: false.into(),
            subscription_ports: udp::Ports::default(),
            addresses: addresses::Addresses::default(),
        });
        addresses::serve(&listeners);
        subscriptions::start(&listeners);
        listeners
    }

    /// Receives datagrams. `settings.bind` is ignored.
    pub fn listen_udp(&self, source: &Source, settings: &UdpSettings) -> Result<(), Failure> {
        let bound = port_of(&source.address).and_then(|(host, number)| {
            let settings = UdpSettings { bind: host.to_owned(), ..settings.clone() };
            udp::bind(&settings, number).map(|socket| (number, socket))
        });
        let socket = bound.map_err(|error| cannot_listen(source, &error))?;
        let port = Port::open(&self.engine, settings, &source.place, socket, Some(source.decode.clone()));
        self.add_input(source, "udp", port);
        Ok(())
    }

    /// Receives lines over TCP. HTTP connections are passed to `http`.
    pub fn listen_tcp(
        &self,
        source: &Source,
        http: Option<mpsc::Sender<HttpConnection>>,
        tls: Option<OpenTls>,
    ) -> Result<(), Failure> {
        let listener = port_of(&source.address).and_then(|(host, number)| tcp::bind(host, number));
        let listener = listener.map_err(|error| cannot_listen(source, &error))?;
        let counts: Arc<Counts> = Arc::default();
        let lines = tcp::Lines {
            engine: Arc::downgrade(&self.engine),
            source: source.clone(),
            counts: counts.clone(),
            http,
            tls,
            connections: ConnectionLimit::new(tcp::CONNECTIONS_MAX),
            memory: self.engine.options().incoming_memory.clone(),
        };
        let receiving = self.engine.runtime.spawn(tcp::accept(listener, Arc::new(lines))).abort_handle();
        self.add_input(source, "tcp", Port { number: 0, counts, receiving });
        Ok(())
    }

    fn add_input(&self, source: &Source, protocol: &'static str, port: Port) {
        let address = source.address.clone();
        let (database, retention_policy) = &source.place;
        tracing::info!(input = source.kind, protocol, address, database, retention_policy, "listening");
        let input = Input { kind: source.kind, protocol, address, port };
        self.inputs.lock().push(input);
    }

    /// The counters of the configured ports, then those of API routes and scrapers.
    pub fn inputs(&self) -> Vec<InputView> {
        let view = |input: &Input| {
            let dropped = if input.protocol == "udp" { udp::dropped_by_system(input.port.number) } else { 0 };
            input.port.counts.view(input.kind, input.protocol, &input.address, dropped)
        };
        self.inputs.lock().iter().map(view).chain(self.engine.inputs.views()).collect()
    }

    /// The counters of the UDP ports of subscriptions.
    pub fn udp_ports(&self) -> Vec<PortView> {
        self.subscription_ports.views()
    }
}

/// The host and the port of an address.
fn port_of(address: &str) -> io::Result<(&str, u16)> {
    let parts = address.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
    parts.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, "it is not HOST:PORT"))
}

fn cannot_listen(source: &Source, error: &io::Error) -> Failure {
    let Source { kind, address, .. } = source;
    let why = format!("cannot listen on {address}: {error}; set bind-address of [{kind}], or disable it");
    Failure::new(error.kind() == io::ErrorKind::AddrInUse, why)
}
