//! `[opentsdb]`: `put` lines, and HTTP on the same port.

use super::append;
use crate::options;
use config::Config;
use listeners::Listeners;
use listeners::{HttpConnection, OpenTls, Source};
use std::sync::Arc;
use tokio::sync::mpsc;

/// InfluxDB's response to `version`, which collectors request before they send data.
const VERSION: &str = "InfluxDB TSDB proxy";

pub fn open(
    config: &Config,
    listeners: &Listeners,
    http: mpsc::Sender<HttpConnection>,
) -> Result<(), String> {
    let section = &config.opentsdb;
    if !section.enabled {
        return Ok(());
    }

    let source = Source {
        kind: "opentsdb",
        address: section.bind_address.clone(),
        place: (section.database.clone(), section.retention_policy.clone()),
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
