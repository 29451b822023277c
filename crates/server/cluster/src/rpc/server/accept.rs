//! Accepts connections and authenticates them. Only authenticated connections reach gRPC.

use super::gate::{Caller, certified};
use super::stats::{Counters, RejectReason};
use super::{Phase, ServerOptions, reached};
use crate::MemberId;
use crate::rpc::clear_text::Peer;
use crate::rpc::handshake::{Failure, Guest, admit, refuse};
use crate::rpc::hello::{Reason, Refusal};
use crate::rpc::tls;
use crate::rpc::wire::{Pipe, Wire};
use crate::rpc::{Identity, Names, Security};
use futures::FutureExt;
use futures::future::{BoxFuture, select};
use rustls_pki_types::CertificateDer;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tonic::transport::server::Connected;

/// Concurrent connections. A cluster of three hundred members has fewer.
const CONNECTIONS_MAX: usize = 1024;

/// Concurrent handshakes.
const HANDSHAKES_MAX: usize = 256;

/// Wait after the operating system refused a connection, usually for lack of file descriptors.
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

/// First byte of a TLS connection.
const TLS_HANDSHAKE: u8 = 22;

pub type AdmittedWire = Wire<Admission>;

#[derive(Clone)]
pub struct Acceptor(Arc<Inner>);

struct Inner {
    me: MemberId,
    names: Names,
    security: Security,
    counters: Arc<Counters>,
    phases: watch::Receiver<Phase>,
    handshake_limit: Duration,
    handshakes: Arc<Semaphore>,
    connections: Arc<Semaphore>,
}

impl Acceptor {
    pub fn new(
        options: ServerOptions,
        identity: Identity,
        security: Security,
        counters: Arc<Counters>,
        phases: watch::Receiver<Phase>,
    ) -> Acceptor {
        Acceptor(Arc::new(Inner {
            me: identity.me,
            names: options.names,
            security,
            counters,
            phases,
            handshake_limit: options.handshake_limit,
            handshakes: Arc::new(Semaphore::new(HANDSHAKES_MAX)),
            connections: Arc::new(Semaphore::new(CONNECTIONS_MAX)),
        }))
    }

    /// Runs until the server stops.
    pub async fn run(self, listener: TcpListener, admitted: mpsc::Sender<io::Result<AdmittedWire>>) {
        let mut phases = self.0.phases.clone();
        loop {
            tokio::select! {
                () = reached(&mut phases, Phase::Stopping) => return,
                accepted = listener.accept() => match accepted {
                    Ok((stream, from)) => self.begin(stream, from, &admitted),
                    Err(error) => {
                        tracing::error!(%error, "cannot accept a peer connection; retrying");
                        tokio::time::sleep(ACCEPT_RETRY).await;
                    }
                },
            }
        }
    }

    /// Begins a handshake, or drops the connection if there are too many.
    fn begin(&self, stream: TcpStream, from: SocketAddr, admitted: &mpsc::Sender<io::Result<AdmittedWire>>) {
        let permits =
            (self.0.handshakes.clone().try_acquire_owned(), self.0.connections.clone().try_acquire_owned());
        let (Ok(handshake), Ok(connection)) = permits else {
            self.0.counters.reject(RejectReason::Other, &from, "too many concurrent connections");
            return;
        };
        let acceptor = self.clone();
        let admitted = admitted.clone();

        tokio::spawn(async move {
            let wire = acceptor.0.wire(stream, from).await;
            drop(handshake);
            if let Some((pipe, caller)) = wire {
                let guard = Admission::new(caller, &acceptor.0, connection);
                let cut = acceptor.0.cut(&pipe);
                // Fails if the server has stopped meanwhile.
                let _ = admitted.send(Ok(Wire::new(pipe, guard, cut))).await;
            }
        });
    }
}

/// A failed handshake, and the stream to send a refusal on.
struct Rejection {
    failure: Failure,
    pipe: Option<Pipe>,
}

impl From<io::Error> for Rejection {
    fn from(error: io::Error) -> Rejection {
        Rejection { failure: Failure::Broken(error), pipe: None }
    }
}

impl Inner {
    /// Authenticates a connection. A refusal is counted first and sent afterwards.
    async fn wire(&self, stream: TcpStream, from: SocketAddr) -> Option<(Pipe, Caller)> {
        let rejection = match timeout(self.handshake_limit, self.handshake(stream, from)).await {
            Ok(Ok(wire)) => return Some(wire),
            Ok(Err(rejection)) => rejection,
            Err(_) => {
                self.counters.reject(RejectReason::Other, &from, "the handshake timed out");
                return None;
            }
        };
        self.count(&from, &rejection.failure);

        if let Rejection { failure: Failure::Refusing(refusal), pipe: Some(mut pipe) } = rejection {
            // A peer that does not read gets no more time.
            let _ = timeout(self.handshake_limit, refuse(&mut pipe, &refusal)).await;
        }
        None
    }

    async fn handshake(&self, stream: TcpStream, from: SocketAddr) -> Result<(Pipe, Caller), Rejection> {
        stream.set_nodelay(true)?;
        let (mut pipe, certificate) = self.secure(stream).await?;
        let is_clear_text = matches!(pipe, Pipe::Plain(_));
        let check = |guest: &Guest| match &certificate {
            Some(certificate) => self.check(guest, certificate),
            None if is_clear_text => self.security.clear_text().admit(),
            None => Ok(()),
        };

        match admit(&mut pipe, self.me, self.security.secret(), check).await {
            Ok(guest) => Ok((pipe, Caller::new(guest, from, certificate))),
            Err(failure) => Err(Rejection { failure, pipe: Some(pipe) }),
        }
    }

    /// Sets up TLS if the caller begins it. There is a certificate if the members are configured with them.
    async fn secure(&self, stream: TcpStream) -> Result<(Pipe, Option<CertificateDer<'static>>), Rejection> {
        let refused = |why: &str, pipe| {
            let failure = Failure::Refusing(Refusal::new(Reason::Certificate, why));
            Rejection { failure, pipe: Some(pipe) }
        };

        let mut first = [0];
        if stream.peek(&mut first).await? == 1 && first != [TLS_HANDSHAKE] {
            if self.security.has_certificates() {
                return Err(refused(
                    "it requires TLS: set [rpc] tls-enabled here as well",
                    Pipe::Plain(stream),
                ));
            }
            return Ok((Pipe::Plain(stream), None));
        }

        let stream = TlsAcceptor::from(self.security.tls().server.clone()).accept(stream).await?;
        if !self.security.has_certificates() {
            return Ok((Pipe::Tls(Box::new(stream.into())), None));
        }

        let shown = stream.get_ref().1.peer_certificates().and_then(|chain| chain.first());
        let certificate = shown.map(|certificate| certificate.clone().into_owned());

        let pipe = Pipe::Tls(Box::new(stream.into()));
        match certificate {
            Some(certificate) => Ok((pipe, Some(certificate))),
            None => Err(refused("it requires a certificate: set [rpc] ssl-cert", pipe)),
        }
    }

    /// Resolves when an admitted connection must end.
    fn cut(&self, pipe: &Pipe) -> BoxFuture<'static, ()> {
        let mut phases = self.phases.clone();
        let stopped = async move { reached(&mut phases, Phase::Cut).await }.boxed();
        match pipe {
            Pipe::Tls(_) => stopped,
            Pipe::Plain(_) => {
                select(stopped, self.security.clear_text().revoked(Peer::WithoutTls)).map(drop).boxed()
            }
        }
    }

    /// Checks that a certificate is for the peer's name: the name that the members know, or the one that the
    /// peer claims if they do not know it yet.
    fn check(&self, guest: &Guest, certificate: &CertificateDer<'_>) -> Result<(), Refusal> {
        let name = self.names.of(guest.from).unwrap_or_else(|| guest.name.clone());
        certified(certificate, &name).map_err(|why| Refusal::new(Reason::Certificate, why))
    }

    /// Counts a failed handshake if we refused the peer. Members also give up by themselves, when this one
    /// responds too slowly or when they find another member at a known address. That does not count.
    fn count(&self, from: &SocketAddr, failure: &Failure) {
        let (rejected, why) = match failure {
            Failure::Broken(error) if let Some(refusal) = tls::refusal(error) => {
                (rejected(refusal.reason), refusal.text)
            }
            Failure::Broken(error) if has_hung_up(error) => return,
            Failure::Refusing(refusal) if refusal.reason == Reason::Target => return,
            Failure::Broken(error) => (RejectReason::Other, error.to_string()),
            // The dialer refuses us, and only it knows why.
            Failure::Refused(refusal) => (RejectReason::Other, refusal.text.clone()),
            Failure::Refusing(refusal) => (rejected(refusal.reason), refusal.text.clone()),
        };
        self.counters.reject(rejected, from, &why);
    }
}

fn has_hung_up(error: &io::Error) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, NotConnected, UnexpectedEof};
    matches!(error.kind(), BrokenPipe | ConnectionAborted | ConnectionReset | NotConnected | UnexpectedEof)
}

fn rejected(reason: Reason) -> RejectReason {
    match reason {
        Reason::Secret => RejectReason::Secret,
        Reason::Certificate => RejectReason::Certificate,
        Reason::Version => RejectReason::Version,
        Reason::Target | Reason::Other => RejectReason::Other,
    }
}

/// Lives as long as an admitted connection.
pub struct Admission {
    caller: Caller,
    counters: Arc<Counters>,
    _place: OwnedSemaphorePermit,
}

impl Admission {
    fn new(caller: Caller, server: &Inner, place: OwnedSemaphorePermit) -> Admission {
        server.counters.connections.fetch_add(1, Relaxed);
        server.counters.admitted.fetch_add(1, Relaxed);
        Admission { caller, counters: server.counters.clone(), _place: place }
    }
}

impl Drop for Admission {
    fn drop(&mut self) {
        self.counters.connections.fetch_sub(1, Relaxed);
    }
}

impl Connected for AdmittedWire {
    type ConnectInfo = Caller;

    fn connect_info(&self) -> Caller {
        self.guard.caller.clone()
    }
}
