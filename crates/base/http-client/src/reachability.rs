//! Finds out whether an operation failed because it could not reach a server, whatever protocol it uses.

use crate::blocked::{Target, resolve, resolve_receiver};
use reqwest::Url;
use std::cell::Cell;
use std::error::Error;
use std::io;
use std::pin::Pin;
use std::time::Duration;
use tokio::net::TcpStream;

/// A server that accepts no connection and acknowledges no data for this long counts as unreachable.
pub const TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) type BoxError = Box<dyn Error + Send + Sync>;

struct Observer {
    connect_timeout: Option<Duration>,
    unreachable: Cell<Option<String>>,
}

tokio::task_local! {
    static OBSERVER: Observer;
}

/// Runs an operation, and also returns the last `host:port` that it could not reach.
pub async fn observe<T>(
    connect_timeout: Option<Duration>,
    operation: impl Future<Output = T>,
) -> (T, Option<String>) {
    let observed = async { (operation.await, OBSERVER.with(|observer| observer.unreachable.take())) };
    OBSERVER.scope(Observer { connect_timeout, unreachable: Cell::default() }, observed).await
}

/// Has no effect outside of [`observe`].
pub fn report_unreachable(address: &str) {
    let _ = OBSERVER.try_with(|observer| observer.unreachable.set(Some(address.to_owned())));
}

pub(crate) fn report_reached() {
    let _ = OBSERVER.try_with(|observer| observer.unreachable.take());
}

/// Awaits a connection to `address` within the observer's timeout, and reports a failure.
pub async fn connect<T, E>(
    address: &str,
    connecting: impl Future<Output = Result<T, E>>,
) -> io::Result<Result<T, E>> {
    // Reported in advance, because the caller's own timeout may cancel this.
    report_unreachable(address);
    let result = within_timeout(connecting).await;
    if matches!(result, Ok(Ok(_))) {
        report_reached();
    }
    result
}

/// Connects to a receiver, unless it is link-local.
pub async fn connect_tcp(address: &str) -> io::Result<TcpStream> {
    connect(address, async { TcpStream::connect(&*resolve_receiver(address).await?).await }).await?
}

/// Opens a connection and closes it without sending anything.
pub async fn is_reachable(address: &str) -> bool {
    let connecting = async {
        let addresses = resolve(address, |host, address| Target::Receiver.check(host, address)).await?;
        TcpStream::connect(&*addresses).await
    };
    matches!(tokio::time::timeout(TIMEOUT, connecting).await, Ok(Ok(_)))
}

async fn within_timeout<T>(connecting: impl Future<Output = T>) -> io::Result<T> {
    match OBSERVER.try_with(|observer| observer.connect_timeout) {
        Ok(Some(timeout)) => Ok(tokio::time::timeout(timeout, connecting).await?),
        _ => Ok(connecting.await),
    }
}

/// Applies the observer's timeout to a connection of an HTTP client.
pub(crate) fn limit_http<T, F>(connecting: F) -> Pin<Box<dyn Future<Output = Result<T, BoxError>> + Send>>
where
    T: Send + 'static,
    F: Future<Output = Result<T, BoxError>> + Send + 'static,
{
    Box::pin(async { within_timeout(connecting).await? })
}

/// Reports the server or the proxy of a request that has no response yet.
pub(crate) fn report_http(url: &Url) {
    let is_observed = OBSERVER.try_with(|_| ()).is_ok();
    if !is_observed {
        return;
    }

    let proxy = crate::proxy::proxy_for(url);
    let url = proxy.as_ref().unwrap_or(url);
    if let (Some(host), Some(port)) = (url.host_str(), url.port_or_known_default()) {
        report_unreachable(&format!("{host}:{port}"));
    }
}
