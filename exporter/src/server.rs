//! The HTTP server. Each connection has one request and limits of time. When there are too many, idle ones are closed first.

use crate::cache::Cache;
use crate::prometheus;
use crate::push::Counters;
use crate::settings::Names;
use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use socket2::SockRef;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::AbortHandle;
use tokio::time::{sleep, timeout};

const CONNECTIONS_MAX: usize = 256;

/// Connections that may wait to be accepted. With the default of 128, a burst delays other clients by a second or more.
const BACKLOG: i32 = 1024;

/// Timeout for the request headers.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout for a request and its response.
const CONNECTION_TIMEOUT: Duration = Duration::from_mins(1);

/// Wait after the operating system refused a connection.
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

const INDEX: &str = "docker-stats-exporter: the metrics are at /metrics\n";

pub struct Server {
    pub cache: Arc<Cache>,
    pub refresh_interval: Duration,
    pub names: Names,
    pub pushed: Arc<Counters>,
}

struct Connection {
    task: AbortHandle,
    has_request: Arc<AtomicBool>,
}

/// Binds `:8081` for all interfaces (IPv4 too where the machine has both), `host:8081` for one.
pub async fn bind(address: &str) -> Result<TcpListener, String> {
    let bound = match address.strip_prefix(':').map(str::parse) {
        Some(Ok(port)) => match TcpListener::bind((Ipv6Addr::UNSPECIFIED, port)).await {
            // A machine without IPv6.
            Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
                TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await
            }
            bound => bound,
        },
        _ => TcpListener::bind(address).await,
    };

    let listening = bound.and_then(|listener| SockRef::from(&listener).listen(BACKLOG).map(|()| listener));
    listening.map_err(|error| {
        format!("cannot listen on {address}: {error}; set LISTEN_ADDRESS to :PORT or HOST:PORT")
    })
}

/// Serves requests until the process ends.
pub async fn serve(listener: TcpListener, server: Server) {
    let router = Router::new()
        .route("/", get(INDEX))
        .route("/health", get("ok\n"))
        .route("/metrics", get(metrics))
        .with_state(Arc::new(server));

    let mut connections: Vec<Connection> = Vec::new();
    loop {
        match listener.accept().await {
            Ok((stream, _)) => {
                connections.retain(|connection| !connection.task.is_finished());
                if connections.len() >= CONNECTIONS_MAX {
                    // The oldest without a request, or else the oldest of all.
                    let idle =
                        connections.iter().position(|connection| !connection.has_request.load(Relaxed));
                    connections.remove(idle.unwrap_or(0)).task.abort();
                }

                let has_request: Arc<AtomicBool> = Arc::default();
                let task = tokio::spawn(handle_connection(stream, router.clone(), has_request.clone()))
                    .abort_handle();
                connections.push(Connection { task, has_request });
            }
            Err(error) => {
                tracing::error!(%error, "cannot accept a connection; retrying");
                sleep(ACCEPT_RETRY).await;
            }
        }
    }
}

async fn handle_connection(stream: TcpStream, router: Router, has_request: Arc<AtomicBool>) {
    let router = TowerToHyperService::new(router);
    let service = service_fn(|request| {
        has_request.store(true, Relaxed);
        router.call(request)
    });

    let connection = http1::Builder::new()
        .keep_alive(false)
        .timer(TokioTimer::new())
        .header_read_timeout(REQUEST_TIMEOUT)
        .serve_connection(TokioIo::new(stream), service);

    if let Ok(Err(error)) = timeout(CONNECTION_TIMEOUT, connection).await {
        tracing::debug!(%error, "a connection ended");
    }
}

async fn metrics(State(server): State<Arc<Server>>) -> Response {
    let text = match server.cache.get(server.refresh_interval).await {
        Ok(snapshot) => {
            // Thousands of containers take a while.
            let write = move || {
                let text = || prometheus::text(&snapshot, server.names, &server.pushed).into();
                snapshot.text.get_or_init(text).clone()
            };
            tokio::task::spawn_blocking(write).await.map_err(|error| error.to_string())
        }
        Err(why) => Err(why),
    };

    match text {
        Ok(text) => {
            ([(header::CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response()
        }
        Err(why) => (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n")).into_response(),
    }
}
