//! Reads request bodies piece by piece, bounded in size and in time.

use crate::reply::Reply;
use axum::body::Body;
use bytes::Bytes;
use http::header::EXPECT;
use http::{HeaderMap, StatusCode};
use http_body_util::BodyExt;
use limits::budget::BudgetError;
use std::time::Duration;
use tokio::time::timeout;

/// Limits on draining a refused body. Most clients send the whole body before they read the response.
const DRAIN_BYTES_MAX: usize = 64 << 20;
const DRAIN_TIME_MAX: Duration = Duration::from_secs(3);

#[derive(Debug, PartialEq, Eq)]
pub enum BodyError {
    /// Nothing arrived for this long.
    Silent(Duration),
    /// The connection ended before the body did, or the body is not valid HTTP.
    Broken,
}

impl BodyError {
    pub fn status_and_message(&self) -> (StatusCode, String) {
        match self {
            BodyError::Silent(waited) => {
                let text = format!("the body did not arrive: nothing was received for {waited:?}");
                (StatusCode::REQUEST_TIMEOUT, text)
            }
            BodyError::Broken => (StatusCode::BAD_REQUEST, "unexpected EOF".to_owned()),
        }
    }
}

/// The next piece of a body; `None` at its end. The client may pause for up to `limit`.
pub async fn next(body: &mut Body, limit: Duration) -> Result<Option<Bytes>, BodyError> {
    loop {
        match timeout(limit, body.frame()).await {
            Err(_) => return Err(BodyError::Silent(limit)),
            Ok(None) => return Ok(None),
            Ok(Some(Err(_))) => return Err(BodyError::Broken),
            Ok(Some(Ok(frame))) => {
                // Trailers are ignored.
                if let Ok(data) = frame.into_data() {
                    return Ok(Some(data));
                }
            }
        }
    }
}

/// Reads and discards the rest of a body, up to `DRAIN_BYTES_MAX` and `DRAIN_TIME_MAX`.
pub async fn drain(body: &mut Body) {
    let read = async {
        let mut bytes = 0;
        while let Ok(Some(chunk)) = next(body, DRAIN_TIME_MAX).await {
            bytes += chunk.len();
            if bytes > DRAIN_BYTES_MAX {
                return;
            }
        }
    };

    // A slower client still gets the response, and then its connection is closed.
    let _ = timeout(DRAIN_TIME_MAX, read).await;
}

/// Drains the body of a request that was refused for its headers, unless the client waits for `100 Continue`.
pub async fn drain_refused(headers: &HeaderMap, body: &mut Body) {
    if !headers.contains_key(EXPECT) {
        drain(body).await;
    }
}

/// The response to a body for which there is no memory. `error` builds it from a status and a message.
pub fn without_memory(shortage: BudgetError, error: fn(StatusCode, &str) -> Reply) -> Reply {
    let text = shortage.to_string();
    match shortage {
        BudgetError::Exhausted => error(StatusCode::SERVICE_UNAVAILABLE, &text).retry_after(1),
        BudgetError::TooLarge { .. } => error(StatusCode::PAYLOAD_TOO_LARGE, &text),
    }
}

pub fn too_large(text: &str) -> Reply {
    Reply::error(StatusCode::PAYLOAD_TOO_LARGE, text)
}
