//! Binds the address of the API.

use crate::tls::Tls;
use listeners::HttpConnection;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::sync::mpsc;

/// A bound address, to be served.
#[derive(Debug)]
pub struct Listener {
    pub(crate) api: TcpListener,
    /// `None` to speak HTTP.
    pub(crate) tls: Option<Arc<Tls>>,
    /// HTTP connections to the port of `[opentsdb]`.
    pub(crate) opentsdb: Option<mpsc::Receiver<HttpConnection>>,
    /// The port of `[opentelemetry]`.
    pub(crate) opentelemetry: Option<TcpListener>,
}

impl Listener {
    /// The bound address. After a bind to port 0 it has the assigned port.
    pub fn address(&self) -> io::Result<SocketAddr> {
        self.api.local_addr()
    }

    /// Speaks HTTPS.
    pub fn with_tls(self, tls: Option<Arc<Tls>>) -> Listener {
        Listener { tls, ..self }
    }

    /// Serves the route of OpenTSDB, and no other, on these connections.
    pub fn with_opentsdb(self, connections: mpsc::Receiver<HttpConnection>) -> Listener {
        Listener { opentsdb: Some(connections), ..self }
    }

    /// Serves OpenTelemetry over gRPC, and nothing else, at the address of another listener.
    pub fn with_opentelemetry(self, other: Listener) -> Listener {
        Listener { opentelemetry: Some(other.api), ..self }
    }
}

/// Binds an address: `:9092` for all interfaces (IPv4 too where the machine has both), `host:9092` for one. `section` is
/// the configuration section that sets the address, for the error message.
pub async fn bind(address: &str, section: &str) -> io::Result<Listener> {
    let listener = |api| Listener { api, tls: None, opentsdb: None, opentelemetry: None };
    let explained = |error: io::Error| io::Error::new(error.kind(), explain(address, section, &error));
    cluster::listen(address).await.map(listener).map_err(explained)
}

fn explain(address: &str, section: &str, error: &io::Error) -> String {
    let advice = match error.kind() {
        io::ErrorKind::AddrInUse => "another process listens there: stop it, or",
        io::ErrorKind::PermissionDenied => "ports below 1024 need privileges:",
        io::ErrorKind::AddrNotAvailable => "the machine has no such address:",
        _ => "it must be :PORT or HOST:PORT:",
    };
    format!("cannot listen on {address}: {error}; {advice} set [{section}] bind-address")
}
