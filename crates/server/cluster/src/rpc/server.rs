//! The peer port: accepts connections of other members and passes their requests to a [`Receiver`].

mod accept;
mod gate;
mod service;
mod stats;

pub use stats::ServerStats;

use super::{
    CONNECTION_WINDOW, Error, FRAME_BYTES_MAX, Identity, MESSAGE_BYTES_MAX, Names, STREAM_WINDOW, Security,
};
use crate::{Receiver, listen};
use accept::Acceptor;
use gate::Gate;
use parking_lot::Mutex;
use proto::peer::peer_server::PeerServer;
use service::Service;
use stats::Counters;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio_stream::wrappers::ReceiverStream;
use tonic::service::interceptor::InterceptedService;

/// Concurrent requests on one connection.
const REQUESTS_MAX: u32 = 1024;

/// Largest metadata of a request, in bytes.
const METADATA_BYTES_MAX: u32 = 16 << 10;

/// Connections past their handshake that wait to be served.
const ADMITTED_MAX: usize = 64;

#[derive(Clone, Debug)]
pub struct ServerOptions {
    /// Address to listen on: `:9091` for all interfaces, `host:9091` for one.
    pub bind: String,
    /// Names of members, which their certificates must hold.
    pub names: Names,
    /// Time for a connection to complete TLS and the handshake.
    pub handshake_limit: Duration,
    /// Interval of HTTP/2 pings on a silent connection.
    pub keepalive_interval: Duration,
    /// Time for the response to a ping.
    pub keepalive_timeout: Duration,
    /// Time that requests may continue after [`Server::stop`].
    pub grace: Duration,
}

impl ServerOptions {
    pub fn new(bind: impl Into<String>, names: Names) -> ServerOptions {
        ServerOptions {
            bind: bind.into(),
            names,
            handshake_limit: Duration::from_secs(3),
            keepalive_interval: Duration::from_secs(2),
            keepalive_timeout: Duration::from_secs(3),
            grace: Duration::from_secs(1),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Serving,
    /// Nothing new is accepted.
    Stopping,
    /// All connections are closed.
    Cut,
}

/// Waits until the server has reached the phase. Also returns when the server was dropped.
async fn reached(phases: &mut watch::Receiver<Phase>, phase: Phase) {
    let _ = phases.wait_for(|now| *now >= phase).await;
}

/// A running peer port. Dropping it closes all connections immediately.
#[derive(Debug)]
pub struct Server {
    address: SocketAddr,
    counters: Arc<Counters>,
    phase: watch::Sender<Phase>,
    running: Mutex<Option<JoinHandle<()>>>,
    grace: Duration,
}

impl Server {
    /// Listens, and serves from then on. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// [`Error::Bind`] if the address cannot be bound.
    pub async fn start(
        options: ServerOptions,
        identity: Identity,
        security: Security,
        receiver: Arc<dyn Receiver>,
    ) -> Result<Server, Error> {
        let bound = listen(&options.bind).await.and_then(|listener| Ok((listener.local_addr()?, listener)));
        let (address, listener) = bound.map_err(|why| Error::Bind { address: options.bind.clone(), why })?;
        let counters = Arc::new(Counters::default());
        let (phase, phases) = watch::channel(Phase::Serving);
        let (admitted, incoming) = mpsc::channel(ADMITTED_MAX);

        let gate = Gate {
            names: options.names.clone(),
            cluster: identity.cluster.clone(),
            counters: counters.clone(),
        };

        let grace = options.grace;
        let serving = serve(options.clone(), gate, receiver, ReceiverStream::new(incoming), phases.clone());
        let acceptor = Acceptor::new(options, identity, security, counters.clone(), phases);
        let accepting = acceptor.run(listener, admitted);
        let running = tokio::spawn(async move {
            // Accepting ends with the phase `Stopping`, serving with the last connection.
            tokio::join!(accepting, serving);
        });
        Ok(Server { address, counters, phase, running: Mutex::new(Some(running)), grace })
    }

    /// The bound address, with the actual port if 0 was configured.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    pub fn stats(&self) -> ServerStats {
        self.counters.read()
    }

    /// Accepts nothing new, lets running requests finish within the configured time, and closes the remaining
    /// connections. Streams last until then.
    pub async fn stop(&self) {
        self.phase.send_replace(Phase::Stopping);
        let running = self.running.lock().take();
        let Some(mut running) = running else { return };
        if tokio::time::timeout(self.grace, &mut running).await.is_err() {
            self.phase.send_replace(Phase::Cut);
            // The server's task cannot panic, and nobody else aborts it.
            let _ = running.await;
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.phase.send_replace(Phase::Cut);
    }
}

/// Runs HTTP/2 on the admitted connections.
async fn serve(
    options: ServerOptions,
    gate: Gate,
    receiver: Arc<dyn Receiver>,
    incoming: ReceiverStream<io::Result<accept::AdmittedWire>>,
    mut phases: watch::Receiver<Phase>,
) {
    let service = Service { receiver, counters: gate.counters.clone() };
    let service = PeerServer::new(service)
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX);
    let service = InterceptedService::new(service, gate);
    let stopped = async move { reached(&mut phases, Phase::Stopping).await };

    let served = tonic::transport::Server::builder()
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .max_frame_size(FRAME_BYTES_MAX)
        .max_concurrent_streams(REQUESTS_MAX)
        .http2_max_header_list_size(METADATA_BYTES_MAX)
        .http2_keepalive_interval(Some(options.keepalive_interval))
        .http2_keepalive_timeout(Some(options.keepalive_timeout))
        .serve_with_incoming_shutdown(service, incoming, stopped)
        .await;

    if let Err(error) = served {
        tracing::error!(%error, "the peer port ended");
    }
}
