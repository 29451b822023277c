//! Dials members and starts gRPC on the connections.

use super::{Address, LinkOptions};
use crate::MemberId;
use crate::carrier::CarryError;
use crate::rpc::clear_text::{Peer, is_response_without_tls};
use crate::rpc::handshake::{Failure, introduce};
use crate::rpc::hello::{Reason, Refusal};
use crate::rpc::tls;
use crate::rpc::wire::{Pipe, Wire};
use crate::rpc::{CONNECTION_WINDOW, FRAME_BYTES_MAX, Identity, STREAM_WINDOW, Security};
use futures::FutureExt;
use futures::future::BoxFuture;
use http::Uri;
use hyper_util::rt::TokioIo;
use rustls_pki_types::ServerName;
use std::future::{Ready, pending, ready};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::{Instant, timeout_at};
use tokio_rustls::TlsConnector;
use tonic::transport::{Channel, Endpoint};
use tower::Service;

/// Largest metadata of a response, in bytes. It includes the escaped text of a refusal.
const METADATA_BYTES_MAX: u32 = 64 << 10;

pub struct Dialer {
    pub identity: Identity,
    pub security: Security,
    pub options: LinkOptions,
}

pub struct OpenChannel {
    pub channel: Channel,
    /// Becomes false when the connection ends.
    pub open: Arc<AtomicBool>,
}

#[derive(Clone, Debug)]
pub struct DialError {
    pub error: CarryError,
    /// The machine refused the connection, so another try costs little.
    pub is_refused: bool,
}

impl Dialer {
    /// Dials an address. If `to` is given, that member must be the one at that address.
    pub async fn dial(&self, address: &Address, to: Option<MemberId>) -> Result<OpenChannel, DialError> {
        let deadline = Instant::now() + self.options.connect_timeout;
        let dialed =
            timeout_at(deadline + 2 * self.options.connect_timeout, self.connect(address, to, deadline))
                .await;
        let timed_out = || Failure::Broken(io::ErrorKind::TimedOut.into());
        dialed.unwrap_or_else(|_| Err(timed_out())).map_err(|failure| explain(address, failure))
    }

    async fn connect(
        &self,
        address: &Address,
        to: Option<MemberId>,
        deadline: Instant,
    ) -> Result<OpenChannel, Failure> {
        let clear_text = self.security.clear_text();
        if let Some(peer) = to.map(Peer::Member).filter(|peer| clear_text.is_allowed(*peer)) {
            return self.connect_in_clear_text(address, to, deadline, peer).await;
        }

        match self.connect_with_tls(address, to, deadline).await {
            // Gossip reports the versions of members, but not that of a server of which only the address is known.
            Err(Failure::Broken(error))
                if to.is_none()
                    && is_response_without_tls(&error)
                    && clear_text.is_allowed(Peer::WithoutTls) =>
            {
                let deadline = Instant::now() + self.options.connect_timeout;
                self.connect_in_clear_text(address, to, deadline, Peer::WithoutTls).await
            }
            connected => connected,
        }
    }

    async fn connect_with_tls(
        &self,
        address: &Address,
        to: Option<MemberId>,
        deadline: Instant,
    ) -> Result<OpenChannel, Failure> {
        let stream = self.tcp(&address.rpc, deadline).await?;
        let name = if self.security.has_certificates() {
            ServerName::try_from(address.name.clone()).map_err(|_| {
                let why = format!("{:?} is not a valid certificate name", address.name);
                Failure::Refusing(Refusal::new(Reason::Certificate, why))
            })?
        } else {
            // The key of the secret has no name, and TLS refuses some host names that resolve.
            stream.peer_addr()?.ip().into()
        };

        let mut stream = TlsConnector::from(self.security.tls().client.clone()).connect(name, stream).await?;
        introduce(&mut stream, &self.identity, to, self.security.secret()).await?;
        self.start_http2(Pipe::Tls(Box::new(stream.into())), pending().boxed()).await
    }

    async fn connect_in_clear_text(
        &self,
        address: &Address,
        to: Option<MemberId>,
        deadline: Instant,
        peer: Peer,
    ) -> Result<OpenChannel, Failure> {
        let mut stream = self.tcp(&address.rpc, deadline).await?;
        introduce(&mut stream, &self.identity, to, self.security.secret()).await?;
        self.start_http2(Pipe::Plain(stream), self.security.clear_text().revoked(peer)).await
    }

    /// Connects to the first address that accepts the connection.
    async fn tcp(&self, address: &str, deadline: Instant) -> io::Result<TcpStream> {
        let found: Vec<SocketAddr> = tokio::net::lookup_host(address).await?.collect();
        let local = self.options.local_ip;
        let has_local_family =
            |found: &SocketAddr| local.is_none_or(|local| local.is_ipv4() == found.is_ipv4());
        let found: Vec<SocketAddr> = found.into_iter().filter(has_local_family).collect();

        let mut error = io::Error::new(io::ErrorKind::NotFound, "the name has no address");
        for (tried, remote) in found.iter().enumerate() {
            // An address that does not respond must leave time for the others.
            let now = Instant::now();
            let share = deadline.saturating_duration_since(now) / (found.len() - tried) as u32;
            match timeout_at(now + share, self.tcp_to(*remote)).await {
                Ok(Ok(stream)) => return Ok(stream),
                Ok(Err(why)) => error = why,
                Err(_) => error = io::ErrorKind::TimedOut.into(),
            }
        }
        Err(error)
    }

    async fn tcp_to(&self, remote: SocketAddr) -> io::Result<TcpStream> {
        let socket = if remote.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
        if let Some(local) = self.options.local_ip {
            socket.bind(SocketAddr::new(local, 0))?;
        }
        let stream = socket.connect(remote).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    /// Begins HTTP/2. The connection ends when `cut` resolves.
    async fn start_http2(&self, pipe: Pipe, cut: BoxFuture<'static, ()>) -> Result<OpenChannel, Failure> {
        let open = Arc::new(AtomicBool::new(true));
        let wire = Wire::new(pipe, OpenGuard(open.clone()), cut);
        let channel = Endpoint::from_static("http://peer")
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .max_frame_size(FRAME_BYTES_MAX)
            .http2_max_header_list_size(METADATA_BYTES_MAX)
            .http2_keep_alive_interval(self.options.keepalive_interval)
            .keep_alive_timeout(self.options.keepalive_timeout)
            .keep_alive_while_idle(true)
            .connect_with_connector(OneShotConnector(Some(wire)))
            .await
            .map_err(io::Error::other)?;
        Ok(OpenChannel { channel, open })
    }
}

fn explain(address: &Address, failure: Failure) -> DialError {
    let member = format!("{} ({})", address.name, address.rpc);
    let unreachable = |why| CarryError::Unreachable { member: member.clone(), why };
    let denied = |why| CarryError::Denied { member: member.clone(), why };
    let mut is_refused = false;

    let error = match failure {
        Failure::Broken(error) if let Some(refusal) = tls::refusal(&error) => denied(refusal.text),
        Failure::Broken(error) => {
            is_refused = error.kind() == io::ErrorKind::ConnectionRefused;
            unreachable(error.to_string())
        }
        Failure::Refused(refusal) | Failure::Refusing(refusal) => match refusal.reason {
            Reason::Secret | Reason::Certificate | Reason::Version => denied(refusal.text),
            Reason::Target | Reason::Other => unreachable(refusal.text),
        },
    };
    DialError { error, is_refused }
}

/// Clears the flag when the connection ends.
struct OpenGuard(Arc<AtomicBool>);

impl Drop for OpenGuard {
    fn drop(&mut self) {
        self.0.store(false, Relaxed);
    }
}

/// Hands an existing connection to tonic, which would otherwise dial by itself. It works only once, because
/// `Target` decides when to dial again.
struct OneShotConnector(Option<Wire<OpenGuard>>);

impl Service<Uri> for OneShotConnector {
    type Response = TokioIo<Wire<OpenGuard>>;
    type Error = io::Error;
    type Future = Ready<io::Result<TokioIo<Wire<OpenGuard>>>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let wire = self.0.take().map(TokioIo::new);
        ready(wire.ok_or_else(|| io::Error::new(io::ErrorKind::NotConnected, "the connection has ended")))
    }
}
