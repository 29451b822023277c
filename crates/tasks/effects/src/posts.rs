//! The requests of `httpPost` nodes.

use crate::Effects;
use handler::http::{Post, PostResponse, post};
use pipeline::logfmt::pair;
use pipeline::node::{Call, Request};
use pipeline::nodes::http_post::{TIMEOUT, encode_response};
use pipeline::reasons::NodeError;
use std::time::Duration;

/// Kapacitor's log message for a failed POST.
pub const FAILED: &str = "failed to POST data";

impl Effects {
    pub(super) async fn post(&self, call: &Call) {
        let (status, failure) = self.try_post(call).await;
        if let Some((error, pairs)) = failure {
            self.report_error(call, error, pairs);
        }
        self.respond(call, true, encode_response(status, &[])).await;
    }

    /// Makes one attempt. Returns the response status (0 without a response) and, on failure, the error and its
    /// key-value pairs.
    pub async fn try_post(&self, call: &Call) -> (u16, Option<(NodeError, String)>) {
        let Request::Post { url, headers, basic, body, timeout, capture } = &call.request else {
            return (0, None);
        };
        if self.withholds(call) {
            return (200, None);
        }

        let limit = u64::try_from(if *timeout > 0 { *timeout } else { TIMEOUT }).unwrap_or_default();
        let mut headers = headers.clone();
        let identity = call.identity;
        let key = format!("{}-{}-{}", identity.shard, identity.index, identity.sequence);
        headers.push(("Idempotency-Key".into(), key));

        let request = Post {
            url,
            headers: &headers,
            basic: basic.as_ref(),
            body: body.clone(),
            timeout: Duration::from_nanos(limit),
            capture: *capture,
        };

        match post(&self.clients, request).await {
            Ok(PostResponse { status, .. }) if (200..300).contains(&status) => (status, None),
            Ok(PostResponse { status, body }) => {
                let why = if *capture {
                    String::from_utf8_lossy_owned(body)
                } else {
                    "unknown error, use .captureResponse() to capture the HTTP response".to_owned()
                };
                let mut pairs = String::new();
                pair(&mut pairs, "code", &status.to_string());
                (status, Some((NodeError::new("POST returned non 2xx status code", why), pairs)))
            }
            Err(why) => (0, Some((NodeError::new(FAILED, why), String::new()))),
        }
    }
}
