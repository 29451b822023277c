//! Detects the version of InfluxDB.

use crate::cluster::Request;
use crate::{Cluster, Error};
use reqwest::Method;
use serde_json::Value;
use std::fmt;

/// The rest of a longer response is not read.
const RESPONSE_BYTES_MAX: usize = 64 << 10;

/// The version that InfluxDB reports: `1.8.10`, `v2.7.1`, `3.4.0`. Empty if it reports none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Version(pub String);

impl Version {
    /// The first number; `None` if there is none.
    pub fn major(&self) -> Option<u32> {
        self.0.trim_start_matches('v').split('.').next()?.parse().ok()
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Cluster {
    /// Checks that InfluxDB responds, and returns its version.
    pub async fn ping(&self) -> Result<Version, Error> {
        let ping = Request { method: Method::GET, ..Request::post("/ping", &[]) };
        let response = self.send(&ping).await?;
        if let Some(version) = response.headers().get("x-influxdb-version") {
            return Ok(Version(String::from_utf8_lossy(version.as_bytes()).into_owned()));
        }

        // InfluxDB Cloud responds without the header.
        let response = self.send(&Request { path: "/health", ..ping }).await?;
        let health = http_client::beginning(response, RESPONSE_BYTES_MAX).await;
        let health: Value = serde_json::from_slice(&health).unwrap_or_default();
        Ok(Version(health["version"].as_str().unwrap_or_default().to_owned()))
    }
}
