//! Accepts connections up to a limit. When the server stops, running requests are finished first.

mod connection;
mod dispatch;
mod grpc;
mod pulse;
mod repoll;

use crate::listen::Listener;
use crate::own_stats;
use crate::route::Route;
use crate::settings::{Log, Settings};
use crate::state::{Backend, Server};
use axum::Router;
use connection::Incoming;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc, watch};

const CONNECTIONS_MAX: u32 = 8192;

/// Wait after the operating system refused a connection (no file descriptors, as a rule).
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

const HEALTH_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The response to a connection above the limit.
const FULL: &[u8] = b"HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nRetry-After: 1\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: 28\r\n\r\ntoo many connections at once";

/// The response to a connection above the limit for its address.
const CLIENT_FULL: &[u8] = b"HTTP/1.1 429 Too Many Requests\r\nConnection: close\r\nRetry-After: 1\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: 94\r\n\r\ntoo many connections from your address: close some, or raise [http] max-connections-per-client";

/// The response when there is no memory for a request's headers.
const HEADERS_FULL: &[u8] = b"HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nRetry-After: 1\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: 79\r\n\r\ntoo many requests with long headers at once: try again, or send shorter headers";

/// Serves requests until `stopped` is true and the running ones have finished. `pages` are the routes of the console.
pub async fn serve(
    Listener { api, tls, mut opentsdb, opentelemetry }: Listener,
    backend: Backend,
    pages: Vec<Route>,
    settings: Settings,
    log: Arc<dyn Log>,
    mut stopped: watch::Receiver<bool>,
) {
    let server = Arc::new(Server::new(backend, settings, log, tls.is_some()));
    if server.engine.is_clustered() {
        server.log.streams().share(&server.engine, &server.settings.server.hostname);
    }

    let router = crate::routes::router(server.clone(), pages);
    let opentsdb_router = crate::routes::opentsdb_router(server.clone());
    let health_task = tokio::spawn(watch_health(server.clone()));
    let own_stats = server.settings.own_stats.clone();
    let stats_task =
        own_stats.map(|settings| tokio::spawn(own_stats::write_regularly(server.clone(), settings)));
    let logins = server.settings.auth.required.then(|| {
        let server = server.clone();
        tokio::spawn(async move { server.auth.prepare_logins().await })
    });

    let serving_grpc =
        opentelemetry.map(|listener| tokio::spawn(grpc::serve(listener, server.clone(), stopped.clone())));
    let connection_permits = Arc::new(Semaphore::new(CONNECTIONS_MAX as usize));
    let on_stop = stopped.clone();

    let begin = |incoming: Incoming, peer: SocketAddr, router: &Router| {
        let Some(client) = server.clients.connect(peer.ip()) else { return incoming.refuse(CLIENT_FULL) };
        let Ok(permit) = connection_permits.clone().try_acquire_owned() else { return incoming.refuse(FULL) };
        let run = connection::run(incoming, (client, peer), server.clone(), router.clone(), on_stop.clone());
        tokio::spawn(async move {
            run.await;
            drop(permit);
        });
    };

    loop {
        tokio::select! {
            () = shutdown_requested(&mut stopped) => break,
            (stream, peer) = next_of(&mut opentsdb) => begin(Incoming::Open(stream), peer, &opentsdb_router),
            accepted = api.accept() => match accepted {
                Ok((stream, peer)) => begin(Incoming::New(stream, tls.clone()), peer, &router),
                Err(error) => {
                    tracing::error!(%error, "cannot accept a connection; retrying");
                    tokio::time::sleep(ACCEPT_RETRY).await;
                }
            },
        }
    }

    drop(api);
    server.log.streams().stop();
    server.live_pages.stop();

    // All permits are back when the last connection has ended. The semaphore is never closed.
    let _ = connection_permits.acquire_many(CONNECTIONS_MAX).await;
    if let Some(serving) = serving_grpc {
        let _ = serving.await;
    }

    health_task.abort();
    if let Some(login_task) = logins {
        login_task.abort();
    }
    if let Some(stats_task) = stats_task {
        stats_task.abort();
    }
}

/// The next connection that another port hands over; never returns if there is none.
async fn next_of<T>(connections: &mut Option<mpsc::Receiver<T>>) -> T {
    if let Some(connections) = connections
        && let Some(connection) = connections.recv().await
    {
        return connection;
    }
    std::future::pending().await
}

/// Returns when the server has to stop, or when the sender is gone.
async fn shutdown_requested(stopped: &mut watch::Receiver<bool>) {
    let _ = stopped.wait_for(|stopped| *stopped).await;
}

async fn watch_health(server: Arc<Server>) {
    loop {
        server.engine.note_progress();
        server.health.record_control_failures(server.engine.stats().control_failures);
        tokio::time::sleep(HEALTH_CHECK_INTERVAL).await;
    }
}
