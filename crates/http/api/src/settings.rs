//! The settings of the API, from the configuration.

use crate::clients::ClientLimits;
use crate::load_dir::LoadDir;
use crate::logs::LogStreams;
use crate::origin::Origins;
use auth::AuthSettings;
use std::sync::Arc;
use std::time::Duration;

/// The version of Kapacitor whose API this server speaks.
pub const KAPACITOR_VERSION: &str = "1.8.2";

#[derive(Clone, Debug)]
pub struct Settings {
    /// Farad's version.
    pub version: String,
    /// Each request is logged.
    pub log_enabled: bool,
    /// Each write is logged with its size.
    pub write_tracing: bool,
    /// Longest body in bytes, before and after decompression; 0 for no limit.
    pub max_body_bytes: u64,
    /// The valid lines of a write count even if others are invalid.
    pub partial_writes: bool,
    /// The total memory of large responses, in bytes.
    pub response_bytes_max: u64,
    pub client_limits: ClientLimits,
    pub timeouts: Timeouts,
    pub origins: Origins,
    pub prefix: crate::prefix::Prefix,
    pub auth: AuthSettings,
    /// Database and retention policy for the port of `[opentsdb]`.
    pub opentsdb: (String, String),
    /// Database and retention policy of metrics from OpenTelemetry whose sender names none.
    pub opentelemetry: (String, String),
    /// Reloaded on request.
    pub load_dir: Option<Arc<LoadDir>>,
    /// `None` to write no statistics.
    pub own_stats: Option<OwnStats>,
    /// Names of this member, for the statistics.
    pub server: pipeline::Server,
}

/// The section `[stats]`.
#[derive(Clone, Debug)]
pub struct OwnStats {
    pub interval: Duration,
    pub database: String,
    pub retention_policy: String,
}

/// How long the server waits for clients, and how often it checks on them.
#[derive(Clone, Copy, Debug)]
pub struct Timeouts {
    /// Time for a client to send the headers of a request.
    pub request_headers: Duration,
    /// Longest pause of a client in the middle of a request body.
    pub request_body: Duration,
    /// Longest time that a client may leave a response unread.
    pub unread_response: Duration,
    /// Longest wait of a connection for its next request.
    pub idle: Duration,
    /// Longest wait of a request for the memory of its response.
    pub response_memory: Duration,
    /// Interval at which each connection is checked for progress.
    pub check_interval: Duration,
    /// Shortest interval between two updates of an open console page.
    pub page_refresh: Duration,
}

impl Default for Timeouts {
    fn default() -> Timeouts {
        Timeouts {
            request_headers: Duration::from_secs(30),
            request_body: Duration::from_mins(1),
            unread_response: Duration::from_mins(1),
            // The client must close first, or a request can meet the close. Prometheus waits five minutes.
            idle: Duration::from_mins(6),
            response_memory: Duration::from_secs(10),
            check_interval: Duration::from_secs(5),
            page_refresh: Duration::from_secs(2),
        }
    }
}

/// The server's log.
pub trait Log: Send + Sync {
    /// Sets the level by its name, in any case. Returns false when there is no such level.
    fn set_level(&self, level: &str) -> bool;

    fn streams(&self) -> &Arc<LogStreams>;
}
