//! Serves one connection until it ends or is cut.

use super::pulse::{MeteredStream, Pulse, Watch};
use super::repoll::Repoll;
use super::{HEADERS_FULL, dispatch, shutdown_requested};
use crate::clients::Client;
use crate::clients::header_memory::HeaderMemory;
use crate::socket::Socket;
use crate::state::Server;
use crate::tls::{self, HANDSHAKE_MAX, Tls};
use http::HeaderValue;
use http::header::CONNECTION;
use http_body_util::BodyExt;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use limits::fair_queue::CLIENT;
use limits::fair_queue::network;
use listeners::Stream;
use socket2::{SockRef, TcpKeepalive};
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval_at, timeout};

const HEADER_BYTES_MAX: usize = 64 << 10;

/// Bytes that are read ahead on one connection.
const BUFFER_MAX: usize = 256 << 10;

/// Detects clients that vanish while they wait, for example for the next line of the log.
const KEEPALIVE: TcpKeepalive =
    TcpKeepalive::new().with_time(Duration::from_mins(1)).with_interval(Duration::from_secs(15));

/// Limits the kernel's buffer of unsent bytes. Otherwise a client that stops reading is noticed only after megabytes.
const UNSENT_MAX: u32 = 16 << 10;

/// The timeout for sending the response to a refused connection.
const REFUSAL_MAX: Duration = Duration::from_secs(1);

/// A connection before its first request.
pub enum Incoming {
    /// On the port of the API, where TLS may be spoken.
    New(TcpStream, Option<Arc<Tls>>),
    /// Another port has opened it.
    Open(Box<dyn Stream>),
}

impl Incoming {
    /// Sends a response, and closes the connection.
    pub fn refuse(self, response: &'static [u8]) {
        let mut stream: Box<dyn Stream> = match self {
            Incoming::New(stream, _) => Box::new(stream),
            Incoming::Open(stream) => stream,
        };
        tokio::spawn(async move {
            let _ = timeout(REFUSAL_MAX, stream.write_all(response)).await;
        });
    }

    fn socket(&self) -> Option<Socket> {
        match self {
            Incoming::New(stream, _) => Some(Socket::of(stream)),
            Incoming::Open(_) => None,
        }
    }

    /// Counts what goes over the wire. `None` if the client does not speak TLS where it must.
    async fn open(
        self,
        pulse: Arc<Pulse>,
        header_memory: HeaderMemory,
    ) -> io::Result<Option<Box<dyn Stream>>> {
        let (mut stream, tls) = match self {
            Incoming::New(stream, tls) => (stream, tls),
            Incoming::Open(stream) => {
                return Ok(Some(Box::new(MeteredStream::new(stream, pulse, header_memory))));
            }
        };
        stream.set_nodelay(true)?;
        SockRef::from(&stream).set_tcp_keepalive(&KEEPALIVE)?;
        SockRef::from(&stream).set_tcp_notsent_lowat(UNSENT_MAX)?;

        let Some(tls) = tls else {
            return Ok(Some(Box::new(MeteredStream::new(stream, pulse, header_memory))));
        };
        if tls::refuse_plain(&mut stream).await? {
            return Ok(None);
        }
        Ok(Some(Box::new(tls::accept(&tls, MeteredStream::new(stream, pulse, header_memory)).await?)))
    }
}

pub async fn run(
    incoming: Incoming,
    (client, peer): (Arc<Client>, SocketAddr),
    server: Arc<Server>,
    router: axum::Router,
    mut stopped: watch::Receiver<bool>,
) {
    let socket = incoming.socket();
    let pulse = Arc::new(Pulse::default());
    let header_memory = server.clients.header_memory(&client);
    let opened = tokio::select! {
        () = shutdown_requested(&mut stopped) => return,
        opened = timeout(HANDSHAKE_MAX, incoming.open(pulse.clone(), header_memory.clone())) => opened,
    };

    let io = match opened {
        Ok(Ok(Some(io))) => TokioIo::new(io),
        Ok(Ok(None)) => return,
        Ok(Err(error)) => return tracing::debug!(%peer, %error, "a connection ended before it began"),
        Err(_) => return tracing::debug!(%peer, "a TLS handshake took too long"),
    };

    let request_pulse = pulse.clone();
    let shared = server.shared.clone();
    let writes = engine::Connection::default();
    let service = service_fn(move |mut request: http::Request<_>| {
        request.extensions_mut().insert(writes.clone());
        if let Some(socket) = socket {
            request.extensions_mut().insert(socket);
        }

        let server = server.clone();
        let router = router.clone();
        let running = (request_pulse.request(), header_memory.begin());
        let refusal = server.clients.refuse(&client);

        async move {
            let handled = dispatch::handle(server, router, request, peer, refusal);
            let mut response = CLIENT.scope(network(peer.ip()), handled).await;
            if !running.1.may_stay_open() {
                response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
            }

            // The request counts as running until its response is written, which may be an endless stream.
            let until_written = move |error| {
                let _ = &running;
                error
            };
            Ok::<_, Infallible>(response.map(|body| body.map_err(until_written)))
        }
    });

    let mut builder = http1::Builder::new();
    builder
        .header_read_timeout(None)
        .max_buf_size(BUFFER_MAX)
        .max_header_size(HEADER_BYTES_MAX)
        // As Go writes them. Some clients compare names with their case.
        .title_case_headers(true);

    let mut connection = Repoll::new(builder.serve_connection(io, service));
    let timeouts = shared.settings.timeouts;
    let mut watch = Watch::new(timeouts, Instant::now());
    let mut ticks =
        interval_at(tokio::time::Instant::now() + timeouts.check_interval, timeouts.check_interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

    let mut stopping = false;
    loop {
        tokio::select! {
            biased;
            ended = &mut connection => {
                if let Err(error) = ended {
                    tracing::debug!(%peer, %error, "a connection ended");
                }
                break;
            }
            () = shutdown_requested(&mut stopped), if !stopping => {
                stopping = true;
                std::pin::Pin::new(connection.get_mut()).graceful_shutdown();
            }
            _ = ticks.tick() => {
                let now = Instant::now();
                let why = watch.check(&pulse, now).or_else(|| {
                    let blocks_others = shared.response_memory.is_scarce() && watch.is_unread(now);
                    blocks_others.then_some("the client is not reading its response, and other requests need the memory")
                });
                if let Some(why) = why {
                    tracing::debug!(%peer, why, "closed a connection");
                    return;
                }
            }
        }
    }

    if pulse.is_refused() {
        shared.clients.headers_refused.fetch_add(1, Relaxed);
        let stream = connection.into_inner().into_parts().io.into_inner();
        let _ = timeout(REFUSAL_MAX, refuse_headers(stream)).await;
    }
}

/// Sends the refusal, then drains the request: closing with unread data resets the connection and can lose the response.
async fn refuse_headers(mut stream: Box<dyn Stream>) -> io::Result<()> {
    stream.write_all(HEADERS_FULL).await?;
    stream.shutdown().await?;
    tokio::io::copy(&mut stream, &mut tokio::io::sink()).await.map(drop)
}
