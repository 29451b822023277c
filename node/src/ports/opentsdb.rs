//! `[opentsdb]`: `put` lines, and HTTP on the same port.

use super::append;
use crate::options;
use config::Config;
use listeners::Listeners;
use listeners::{HttpConnection, OpenTls, Source};
use std::sync::Arc;
use tokio::sync::mpsc;

/// What InfluxDB answers. Collectors ask before they send.
const VERSION: &str = "InfluxDB TSDB proxy";

pub fn open(
    config: &Config,
    listeners: &Listeners,
    http: mpsc::Sender<HttpConnection>,
) -> Result<(), String> {
    let table = &config.opentsdb;
    if !table.enabled {
        return Ok(());
    }

    let source = Source {
        kind: "opentsdb",
        address: table.bind_address.clone(),
        place: (table.database.clone(), table.retention_policy.clone()),
        decode: Arc::new(|line, lines| {
            if line == b"version" {
                return Ok(Some(VERSION));
            }
            let line = String::from_utf8_lossy(line);
            append(lines, |lines| inputs::opentsdb::put(&line, lines)).map(|()| None)
        }),
    };

    let tls = options::opentsdb_tls(config)?
        .map(|tls| -> OpenTls { Arc::new(move |stream| Box::pin(api::open_tls(tls.clone(), stream))) });
    Ok(listeners.listen_tcp(&source, Some(http), tls)?)
}
