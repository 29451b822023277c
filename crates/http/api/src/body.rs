//! Reads request bodies piece by piece, bounded in size and in time.

use crate::reply::Reply;
use axum::body::Body;
use bytes::Bytes;
use http::header::EXPECT;
use http::{HeaderMap, StatusCode};
use http_body_util::BodyExt;
use limits::budget::NoRoom;
use std::time::Duration;
use tokio::time::timeout;

/// Limits on the rest of a refused body, which is still read: most clients send everything before they look
/// at the answer.
const DRAIN_BYTES_MAX: usize = 64 << 20;
const DRAIN_TIME_MAX: Duration = Duration::from_secs(3);

#[derive(Debug, PartialEq, Eq)]
pub enum Unreadable {
    /// Nothing arrived for this long.
    Silent(Duration),
    /// The connection ended before the body did, or the body is not valid HTTP.
    Broken,
}

impl Unreadable {
    pub fn answer(&self) -> (StatusCode, String) {
        match self {
            Unreadable::Silent(waited) => {
                let text = format!("the body did not arrive: nothing was received for {waited:?}");
                (StatusCode::REQUEST_TIMEOUT, text)
            }
            Unreadable::Broken => (StatusCode::BAD_REQUEST, "unexpected EOF".to_owned()),
        }
    }
}

/// The next piece of a body; `None` at its end. The client may pause for up to `limit`.
pub async fn next(body: &mut Body, limit: Duration) -> Result<Option<Bytes>, Unreadable> {
    loop {
        match timeout(limit, body.frame()).await {
            Err(_) => return Err(Unreadable::Silent(limit)),
            Ok(None) => return Ok(None),
            Ok(Some(Err(_))) => return Err(Unreadable::Broken),
            Ok(Some(Ok(frame))) => {
                // Trailers say nothing that we need.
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

    // A client that takes longer gets the answer, and its connection is closed.
    let _ = timeout(DRAIN_TIME_MAX, read).await;
}

/// Does the same for a request that is refused by its head. Most clients send everything before they look at the answer.
pub async fn drain_unasked(headers: &HeaderMap, body: &mut Body) {
    if !headers.contains_key(EXPECT) {
        drain(body).await;
    }
}

/// The answer to a body for which there is no memory. `error` makes it of a status and a text.
pub fn without_memory(no_room: NoRoom, error: fn(StatusCode, &str) -> Reply) -> Reply {
    let text = no_room.to_string();
    match no_room {
        NoRoom::Now => error(StatusCode::SERVICE_UNAVAILABLE, &text).retry_after(1),
        NoRoom::Ever { .. } => error(StatusCode::PAYLOAD_TOO_LARGE, &text),
    }
}

pub fn too_large(text: &str) -> Reply {
    Reply::error(StatusCode::PAYLOAD_TOO_LARGE, text)
}
