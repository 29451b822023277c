//! Writes of line protocol.

use crate::cluster::Request;
use crate::error::shorten;
use crate::{Cluster, Error};
use bytes::Bytes;
use flate2::read::GzDecoder;
use reqwest::header::{CONTENT_ENCODING, CONTENT_TYPE};
use serde_json::Value;
use std::io::Read;

/// Bytes that are read of a response body that should be empty.
const REASON_BYTES_MAX: usize = 4 << 10;

/// The destination of a write. Empty strings select InfluxDB's defaults.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Write<'a> {
    pub database: &'a str,
    pub retention_policy: &'a str,
    /// `any`, `one`, `quorum` or `all` nodes of an InfluxDB Enterprise must have the points.
    pub consistency: &'a str,
    /// Unit of the times in the lines: `ns`, `ms` or `s`. Only InfluxDB 1.x knows others.
    pub precision: &'a str,
}

impl Cluster {
    /// Writes points, which are lines compressed with gzip. They may arrive twice, which changes nothing in InfluxDB.
    pub async fn write(&self, to: Write<'_>, lines: Bytes) -> Result<(), Error> {
        let parameters = [
            ("db", to.database),
            ("rp", to.retention_policy),
            ("consistency", to.consistency),
            ("precision", to.precision),
        ];
        self.post_lines("/write", &parameters, lines).await
    }

    pub(crate) async fn post_lines(
        &self,
        path: &'static str,
        parameters: &[(&str, &str)],
        lines: Bytes,
    ) -> Result<(), Error> {
        let plain = [(CONTENT_TYPE, "text/plain; charset=utf-8"), (CONTENT_ENCODING, "gzip")];
        let (headers, body) =
            if self.gzip { (&plain[..], lines) } else { (&plain[..1], plain_text(&lines)?) };
        let request = Request { headers, body, ..Request::post(path, parameters) };
        let response = self.send(&request).await?;
        let text = http_client::beginning(response, REASON_BYTES_MAX).await;

        if text.trim_ascii().is_empty()
            || serde_json::from_slice::<Value>(&text).is_ok_and(|response| response["error"].is_null())
        {
            return Ok(());
        }

        // InfluxDB confirms a write with an empty body, so this is from something else, such as a proxy.
        let text = shorten(&String::from_utf8_lossy(&text));
        Err(Error::InvalidResponse(format!("an unexpected response instead of a confirmation: {text}")))
    }
}

fn plain_text(lines: &[u8]) -> Result<Bytes, Error> {
    let mut text = Vec::new();
    let read = GzDecoder::new(lines).read_to_end(&mut text);
    read.map(|_| text.into())
        .map_err(|error| Error::Settings(format!("the points cannot be read: {error}").into()))
}
