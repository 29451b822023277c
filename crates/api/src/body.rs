//! Reads request bodies piece by piece, bounded in size and in time.

pub mod cpu;

use crate::call::Call;
use crate::reply::Reply;
use axum::body::Body;
use bytes::Bytes;
use engine::incoming::NoRoom;
use http::header::{CONTENT_LENGTH, EXPECT};
use http::{HeaderMap, StatusCode};
use http_body_util::BodyExt;
use serde::de::Deserialize;
use serde_json::Value;
use std::time::Duration;
use tokio::time::timeout;

pub const INVALID_JSON: &str = "invalid JSON: ";

const JSON_BYTES_MAX: usize = 16 << 20;

/// Limits the values in a JSON body, because each takes many times the memory of its text.
const JSON_VALUES_MAX: usize = 200_000;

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

/// The `Content-Length` header.
pub fn announced(call: &Call) -> Option<u64> {
    call.header(CONTENT_LENGTH).parse().ok()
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

/// Reads a JSON body. As in Go, anything after the first value is ignored. `Ok(Err(_))` means that the body
/// is not valid JSON.
pub async fn json(call: &mut Call) -> Result<Result<Value, serde_json::Error>, Reply> {
    let bytes = bytes(call).await?;
    Ok(Value::deserialize(&mut serde_json::Deserializer::from_slice(&bytes)))
}

/// Does the same, and responds to invalid JSON with the position and the cause.
pub async fn valid_json(call: &mut Call) -> Result<Value, Reply> {
    let bytes = bytes(call).await?;
    Value::deserialize(&mut serde_json::Deserializer::from_slice(&bytes))
        .map_err(|error| invalid_json(&files::json::explain(&bytes, &error).to_string()))
}

/// Kapacitor responds with only the first two words.
pub fn invalid_json(cause: &str) -> Reply {
    Reply::bad_request(&format!("{INVALID_JSON}{cause}"))
}

/// Reads a body as UTF-8, bounded in its length and in its number of JSON values.
pub async fn bytes(call: &mut Call) -> Result<Vec<u8>, Reply> {
    let text = files::decode(&whole(call, JSON_BYTES_MAX).await?);
    let bytes =
        text.map_err(|error| Reply::bad_request(&format!("cannot read the body: {error}")))?.into_bytes();
    if values(&bytes) > JSON_VALUES_MAX {
        return Err(too_large(&format!("the body has more than {JSON_VALUES_MAX} JSON values")));
    }
    Ok(bytes)
}

/// The longest body that is read as a whole, at most `max`.
pub fn length_max(call: &Call, max: usize) -> usize {
    match usize::try_from(call.server.settings.max_body_bytes) {
        Ok(set) if set > 0 => set.min(max),
        _ => max,
    }
}

/// Reads a body of up to `max` bytes.
pub async fn whole(call: &mut Call, max: usize) -> Result<Vec<u8>, Reply> {
    let max = length_max(call, max);
    let mut bytes = Vec::new();
    loop {
        match next(&mut call.body, call.server.settings.timeouts.request_body).await {
            Ok(Some(chunk)) if !call.memory.grow(chunk.len()) => {
                let no_room = call.memory.no_room(chunk.len());
                call.memory.release();
                if let NoRoom::Ever { .. } = no_room {
                    drain(&mut call.body).await;
                }
                return Err(without_memory(no_room, Reply::error).closing());
            }
            Ok(Some(chunk)) if bytes.len() + chunk.len() <= max => bytes.extend_from_slice(&chunk),
            Ok(Some(_)) => {
                drain(&mut call.body).await;
                return Err(too_large(&format!("the body is longer than {max} bytes")).closing());
            }
            Ok(None) => return Ok(bytes),
            Err(unreadable) => {
                let (status, text) = unreadable.answer();
                return Err(Reply::error(status, &text).closing());
            }
        }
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

/// The approximate number of values in a JSON text.
fn values(text: &[u8]) -> usize {
    let (mut values, mut quoted) = (0, false);
    let mut bytes = text.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => quoted = !quoted,
            b'\\' if quoted => drop(bytes.next()),
            b',' | b'[' | b'{' if !quoted => values += 1,
            _ => {}
        }
    }
    values
}

#[cfg(test)]
mod tests {
    use super::values;

    #[test]
    fn values_are_counted_outside_of_texts() {
        for (text, expected) in [
            ("", 0),
            ("[1,2,[3]]", 4),
            (r#"{"a":"1,2,[3]","b":"\",\\"}"#, 2),
            (r#"{"script":"from().groupBy('a', 'b')"}"#, 1),
            (r#""\"#, 0),
        ] {
            assert_eq!(values(text.as_bytes()), expected, "{text}");
        }
    }
}
