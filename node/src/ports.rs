//! Opens the ports on which data comes in beside the API. Each input has a file.

mod collectd;
mod graphite;
mod opentsdb;
mod udp;

use config::Config;
use files::SettingError;
use inputs::{Error, Lines};
use limits::Failure;
use listeners::{HttpConnection, Listeners};
use tokio::sync::mpsc;

/// HTTP connections of OpenTSDB that wait for the API.
const CONNECTIONS_WAITING_MAX: usize = 64;

/// Longest line protocol that a datagram or a line may become.
const LINES_BYTES_MAX: usize = 16 << 20;

/// Opens all enabled ports. Returns the HTTP connections that arrive on the OpenTSDB port, which the API must serve.
pub fn open(config: &Config, listeners: &Listeners) -> Result<mpsc::Receiver<HttpConnection>, String> {
    let (http, connections) = mpsc::channel(CONNECTIONS_WAITING_MAX);
    udp::open(config, listeners)?;
    graphite::open(config, listeners)?;
    collectd::open(config, listeners)?;
    opentsdb::open(config, listeners, http)?;
    Ok(connections)
}

/// Returns the errors of [`open`] that do not depend on a port being free.
pub fn check(config: &Config) -> Result<(), SettingError> {
    for (index, section) in config.graphite.iter().enumerate().filter(|(_, section)| section.enabled) {
        graphite::templates(index, section)?;
    }

    if config.collectd.enabled {
        collectd::reader(&config.collectd)?;
    }
    if config.opentsdb.enabled {
        crate::options::opentsdb_tls(config)?;
    }
    Ok(())
}

/// Appends what a parser makes of one datagram or line.
fn append(out: &mut Vec<u8>, parse: impl FnOnce(&mut Lines<'_>) -> Result<(), Error>) -> Result<(), Failure> {
    let mut sink = |chunk: &[u8]| out.extend_from_slice(chunk);
    let mut lines = Lines::new(LINES_BYTES_MAX, &mut sink);
    let parsed = parse(&mut lines);
    lines.finish();
    parsed.map_err(Failure::permanent)
}

/// A number of the configuration that cannot be negative.
fn size(value: i64) -> usize {
    usize::try_from(value).unwrap_or_default()
}
