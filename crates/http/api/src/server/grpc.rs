//! Serves the port of `[opentelemetry]`: gRPC, which is HTTP/2.

use super::{ACCEPT_RETRY, dispatch, shutdown_requested};
use crate::reply::Reply;
use crate::routes;
use crate::state::Server;
use axum::Router;
use http::{Request, StatusCode};
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use limits::ConnectionLimit;
use limits::fair_queue::CLIENT;
use limits::fair_queue::network;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

const CONNECTIONS_MAX: u32 = 1024;

/// Concurrent calls on one connection.
const CALLS_MAX: u32 = 100;

/// Bytes that a client may send on a connection before they are read.
const WINDOW_BYTES: u32 = 256 << 10;

/// The interval of pings, which detect clients that have vanished.
const PING_INTERVAL: Duration = Duration::from_mins(1);

/// Time for a connection that is closed to finish calls that have just begun.
const CLOSE_MAX: Duration = Duration::from_secs(1);

/// Serves calls until `stopped` is true and the running ones have finished.
pub async fn serve(listener: TcpListener, server: Arc<Server>, mut stopped: watch::Receiver<bool>) {
    let router = routes::grpc_router(server.clone());
    let connections = Arc::new(ConnectionLimit::new(CONNECTIONS_MAX as usize));
    let on_stop = stopped.clone();

    let mut running = JoinSet::new();
    loop {
        tokio::select! {
            () = shutdown_requested(&mut stopped) => break,
            accepted = listener.accept() => match accepted {
                Ok((stream, peer)) => {
                    let connections = connections.clone();
                    let connection = Connection { stream, peer, server: server.clone(), router: router.clone() };
                    let stopped = on_stop.clone();
                    running.spawn(async move {
                        match connections.admit().await {
                            Some(_permit) => connection.run(&connections, stopped).await,
                            None => tracing::warn!(%peer, "refused a gRPC connection: there are {CONNECTIONS_MAX} busy ones"),
                        }
                    });
                }
                Err(error) => {
                    tracing::error!(%error, "cannot accept a gRPC connection; retrying");
                    tokio::time::sleep(ACCEPT_RETRY).await;
                }
            },
            Some(_) = running.join_next() => {}
        }
    }

    while running.join_next().await.is_some() {}
}

struct Connection {
    stream: TcpStream,
    peer: SocketAddr,
    server: Arc<Server>,
    router: Router,
}

impl Connection {
    async fn run(self, connections: &ConnectionLimit, mut stopped: watch::Receiver<bool>) {
        let Connection { stream, peer, server, router } = self;
        let idle_max = server.settings.timeouts.idle;
        let calls = Calls::default();
        let begun = calls.clone();

        let service = service_fn(move |request: Request<Incoming>| {
            let server = server.clone();
            let router = router.clone();
            let call = begun.begin();
            let mut header_memory = server.clients.header_memory.reserve_half();
            let bytes = request.headers().iter().map(|(name, value)| name.as_str().len() + value.len()).sum();
            let refusal = (!header_memory.grow(bytes)).then(|| {
                let text = "too many concurrent calls: there is no memory for their metadata; try again";
                Reply::error(StatusCode::SERVICE_UNAVAILABLE, text).retry_after(1)
            });

            async move {
                let handled = dispatch::handle(server, router, request, peer, refusal);
                let response = CLIENT.scope(network(peer.ip()), handled).await;
                drop((call, header_memory));
                Ok::<_, Infallible>(response)
            }
        });

        let connection = http2::Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .initial_connection_window_size(WINDOW_BYTES)
            .initial_stream_window_size(WINDOW_BYTES)
            .max_concurrent_streams(CALLS_MAX)
            .keep_alive_interval(PING_INTERVAL)
            .serve_connection(TokioIo::new(stream), service);
        let mut connection = pin!(connection);

        let ended = tokio::select! {
            ended = &mut connection => ended,
            () = shutdown_requested(&mut stopped) => {
                connection.as_mut().graceful_shutdown();
                connection.await
            }
            () = calls.idle(connections, idle_max) => {
                tracing::debug!(%peer, "closing an idle gRPC connection");
                connection.as_mut().graceful_shutdown();
                // A connection whose client never sent anything would not finish its shutdown.
                timeout(CLOSE_MAX, connection).await.unwrap_or(Ok(()))
            }
        };

        if let Err(error) = ended {
            tracing::debug!(%peer, %error, "a gRPC connection ended");
        }
    }
}

/// The number of calls that run on a connection.
#[derive(Clone, Default)]
struct Calls(Arc<watch::Sender<usize>>);

/// A call that runs until this is dropped.
struct CallGuard(Calls);

impl Calls {
    fn begin(&self) -> CallGuard {
        self.0.send_modify(|calls| *calls += 1);
        CallGuard(self.clone())
    }

    /// Returns when there has been no call for too long, or when another connection needs the slot.
    async fn idle(&self, connections: &ConnectionLimit, idle_max: Duration) {
        let mut calls = self.0.subscribe();
        loop {
            let is_idle = *calls.borrow_and_update() == 0;
            // Also sees calls that have ended again. The sender lives as long as `self`.
            let changed = calls.changed();
            if !is_idle {
                let _ = changed.await;
            } else if !matches!(connections.idle(timeout(idle_max, changed)).await, Some(Ok(_))) {
                return;
            }
        }
    }
}

impl Drop for CallGuard {
    fn drop(&mut self) {
        self.0.0.send_modify(|calls| *calls -= 1);
    }
}
