//! Buckets of InfluxDB 2.x, which belong to organisations.

use crate::cluster::Request;
use crate::{Cluster, Error};
use bytes::Bytes;
use reqwest::Method;
use reqwest::header::CONTENT_TYPE;
use serde_json::{Value, json};

/// The rest of a longer response is not read.
const RESPONSE_BYTES_MAX: usize = 64 << 10;

/// The organisation has a name or an ID.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Bucket<'a> {
    pub name: &'a str,
    pub org: &'a str,
    pub org_id: &'a str,
}

impl Cluster {
    /// Writes points, which are lines compressed with gzip, with times in nanoseconds.
    pub async fn write_bucket(&self, to: Bucket<'_>, lines: Bytes) -> Result<(), Error> {
        let parameters = [("bucket", to.name), ("org", to.org), ("orgID", to.org_id), ("precision", "ns")];
        self.post_lines("/api/v2/write", &parameters, lines).await
    }

    /// Creates a bucket that keeps its points for ever.
    pub async fn create_bucket(&self, bucket: Bucket<'_>) -> Result<(), Error> {
        let org_id = match bucket.org_id {
            "" => self.org_id(bucket.org).await?,
            given => given.to_owned(),
        };
        let body = json!({"orgID": org_id, "name": bucket.name, "retentionRules": []});
        let headers = [(CONTENT_TYPE, "application/json")];
        let request = Request::post("/api/v2/buckets", &[]);
        self.send(&Request { headers: &headers, body: body.to_string().into(), ..request }).await.map(drop)
    }

    async fn org_id(&self, name: &str) -> Result<String, Error> {
        let parameters = [("org", name)];
        let request = Request { method: Method::GET, ..Request::post("/api/v2/orgs", &parameters) };
        let response = http_client::beginning(self.send(&request).await?, RESPONSE_BYTES_MAX).await;
        let response: Value = serde_json::from_slice(&response).unwrap_or_default();
        let id = response["orgs"][0]["id"].as_str().map(str::to_owned);
        id.ok_or_else(|| Error::InvalidResponse(format!("it names no organisation {name:?}")))
    }
}
