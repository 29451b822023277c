//! Connections that serve several requests: when they are closed, and what happens to a request that meets a closed one.

use crate::blocked::Target;
use crate::reachability::BoxError;
use crate::{SettingError, Tls, builder, finish, redirects};
use parking_lot::Mutex;
use reqwest::{Client, ClientBuilder, Request, Response};
use std::cell::Cell;
use std::pin::Pin;
use std::time::Duration;
use tokio::time::Instant;

/// VictoriaMetrics and many load balancers close an idle connection after 60 seconds, which is also the usual interval of
/// rules and scrapes.
const IDLE_TIMEOUT: Duration = Duration::from_secs(50);

/// How long a [`RenewingClient`] uses its connections.
const RENEWAL_INTERVAL: Duration = Duration::from_mins(1);

tokio::task_local! {
    /// Whether the current request has opened a connection. reqwest does not report which one it has used.
    static HAS_CONNECTED: Cell<bool>;
}

pub(crate) fn configure(builder: ClientBuilder) -> ClientBuilder {
    builder
        .pool_idle_timeout(IDLE_TIMEOUT)
        .pool_max_idle_per_host(100)
        .connector_layer(tower::util::MapFutureLayer::new(note_connection))
}

/// If an idle connection becomes available first, the request uses that one, and `connecting` finishes in another task.
fn note_connection<T, F>(connecting: F) -> Pin<Box<dyn Future<Output = Result<T, BoxError>> + Send>>
where
    T: Send + 'static,
    F: Future<Output = Result<T, BoxError>> + Send + 'static,
{
    Box::pin(async {
        let connection = connecting.await;
        let _ = HAS_CONNECTED.try_with(|has_connected| has_connected.set(true));
        connection
    })
}

/// Executes a request, and repeats it once if a reused connection breaks before the response. The server may have closed that
/// connection as the request was sent, but it may also have processed the request.
pub(crate) async fn execute_idempotent(client: &Client, request: Request) -> reqwest::Result<Response> {
    let copy = request.try_clone();
    let started = Instant::now();
    let attempt = async { (client.execute(request).await, HAS_CONNECTED.with(Cell::get)) };
    let (result, has_connected) = HAS_CONNECTED.scope(Cell::new(false), attempt).await;

    let has_broken =
        |error: &reqwest::Error| error.is_request() && !error.is_connect() && !error.is_timeout();
    let is_repeated = !has_connected && result.as_ref().is_err_and(has_broken);
    let Some(mut copy) = copy.filter(|_| is_repeated) else { return result };

    if let Some(timeout) = copy.timeout_mut() {
        *timeout = timeout.saturating_sub(started.elapsed());
    }
    client.execute(copy).await
}

/// A client that replaces its connections regularly, even busy ones. Only a new connection follows a name to another address,
/// or presents a renewed certificate.
pub struct RenewingClient {
    tls: rustls::ClientConfig,
    /// The client that has the current connections, and when it was made.
    current: Mutex<(Client, Instant)>,
}

impl RenewingClient {
    /// The error names the file that cannot be used.
    pub fn new(tls: &Tls) -> Result<RenewingClient, SettingError> {
        let tls = tls.config()?;
        Ok(RenewingClient { current: Mutex::new((unconnected(&tls)?, Instant::now())), tls })
    }

    /// The client for the next request. Requests in flight keep their connections.
    pub fn current(&self) -> Client {
        let (client, made) = &mut *self.current.lock();
        if made.elapsed() >= RENEWAL_INTERVAL
            && let Ok(new) = unconnected(&self.tls)
        {
            *client = new;
            *made = Instant::now();
        }
        client.clone()
    }
}

fn unconnected(tls: &rustls::ClientConfig) -> Result<Client, String> {
    finish(builder(tls.clone(), Target::Configured, redirects(Target::Configured)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{client, send, send_idempotent};
    use reqwest::Method;
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
    use test_support::http::{Response, Server};

    /// Closes the connection in place of a response to the requests with these numbers.
    fn dropping(numbers: &'static [usize]) -> Server {
        let count = AtomicUsize::new(0);
        Server::start(move |_| {
            let is_dropped = numbers.contains(&count.fetch_add(1, SeqCst));
            if is_dropped { Response::raw("").then_close() } else { Response::status(200) }
        })
    }

    #[tokio::test]
    async fn only_a_harmless_request_on_a_reused_connection_is_repeated_and_only_once() {
        for (method, is_idempotent, dropped, results, arrivals) in [
            (Method::GET, false, &[1][..], [true, true], 3),
            (Method::POST, true, &[1], [true, true], 3),
            (Method::POST, false, &[1], [true, false], 2),
            (Method::POST, true, &[0], [false, true], 2),
            (Method::POST, true, &[1, 2], [true, false], 3),
        ] {
            let server = dropping(dropped);
            let client = client(&Tls::default(), None).expect("a client");
            for expected in results {
                let request = client.request(method.clone(), server.url()).body("body");
                let response =
                    if is_idempotent { send_idempotent(request).await } else { send(request).await };
                assert_eq!(response.is_ok(), expected, "{method} {dropped:?}: {response:?}");
            }

            let bodies: Vec<_> = server.requests().iter().map(|request| request.text().to_owned()).collect();
            assert_eq!(bodies, vec!["body"; arrivals], "{method} {dropped:?}");
        }
    }

    /// Responds with a name of the connection: each has its own thread.
    fn naming_connections() -> Server {
        Server::start(|_| Response::new(200, &[], format!("{:?}", std::thread::current().id())))
    }

    #[tokio::test]
    async fn a_busy_connection_is_renewed() {
        let server = naming_connections();
        let client = RenewingClient::new(&Tls::default()).expect("a client");
        let connection = async || {
            let response = send(client.current().get(server.url())).await.expect("a response");
            response.text().await.expect("a body")
        };

        let first = connection().await;
        assert_eq!(connection().await, first);

        client.current.lock().1 -= RENEWAL_INTERVAL;
        assert_ne!(connection().await, first);
    }
}
