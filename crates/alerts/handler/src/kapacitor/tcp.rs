//! `tcp`: sends the event as JSON over a new connection.

use super::{HandlerKind, Method};
use crate::client::{AttemptFuture, BuildResult, Limits, ReceiverClient, Retry};
use crate::error::os_text;
use crate::options::{CheckedOptions, text};
use crate::{DeliveryError, Services};
use alert_types::Delivery;
use http_client::reachability::connect_tcp;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncWriteExt;

pub(super) static KIND: HandlerKind = HandlerKind {
    name: "tcp",
    config: "alert.TCPHandlerConfig",
    about: "Sends the event as JSON over a TCP connection.",
    method: Some(Method {
        name: "tcp",
        go: "TcpHandler",
        open: |a| Ok(vec![("address", a.one::<String>()?.into())]),
        ..Method::PLAIN
    }),
    options: &[text("address", &["address"], "Host and port.").address()],
    section: "",
    test: &[],
    build,
};

fn build(options: &CheckedOptions<'_>, _: &Services) -> BuildResult {
    Ok(Arc::new(Tcp { address: options.needed_text("address")? }))
}

struct Tcp {
    address: String,
}

impl ReceiverClient for Tcp {
    fn limits(&self) -> Limits {
        Limits { timeout: Duration::from_secs(10), concurrency_max: 4, attempts_max: None }
    }

    fn deliver<'a>(&'a self, delivery: &'a Delivery, _: &'a Retry) -> AttemptFuture<'a> {
        Box::pin(async move {
            let failed = |what: &'static str, error: &str| {
                DeliveryError::retryable(what, error).with("address", &self.address)
            };
            let mut stream = connect_tcp(&dialable(&self.address)).await.map_err(|error| {
                let error = format!("dial tcp {}: connect: {}", self.address, os_text(&error));
                failed("tcp handler failed to connect", &error)
            })?;
            let mut line = delivery.payload();

            // Kapacitor ends the event with two newlines, and receivers may count on it.
            line.extend_from_slice(b"\n\n");
            let written = async {
                stream.write_all(&line).await?;
                stream.shutdown().await
            };
            written.await.map_err(|error| failed("tcp handler failed to send", &os_text(&error)))
        })
    }
}

/// Go dials this host when the address names none (`:5678`).
fn dialable(address: &str) -> String {
    if address.starts_with(':') { format!("localhost{address}") } else { address.to_owned() }
}
