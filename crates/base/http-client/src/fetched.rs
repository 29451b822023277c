//! Short requests to the control APIs of other systems, whose responses are read whole.

use limits::Failure;
use reqwest::RequestBuilder;
use reqwest::header::HeaderMap;
use serde_json::Value;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(5);

const BODY_BYTES_MAX: usize = 16 << 20;

/// How much of a response is quoted in an error.
const REASON_BYTES_MAX: usize = 300;

pub struct FetchedResponse {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: Vec<u8>,
}

pub async fn fetch(request: RequestBuilder) -> Result<FetchedResponse, String> {
    let response = crate::send(request.timeout(TIMEOUT)).await.map_err(|error| crate::root_cause(&error))?;
    let status = response.status().as_u16();
    let headers = response.headers().clone();
    Ok(FetchedResponse { status, headers, body: crate::body(response, BODY_BYTES_MAX).await? })
}

impl FetchedResponse {
    /// The JSON of a successful response. Servers give the cause of an error in `message`.
    pub fn json(&self) -> Result<Value, Failure> {
        let json = serde_json::from_slice::<Value>(&self.body);
        if (200..300).contains(&self.status) {
            // Older versions of Docker confirm an update with an empty body.
            let json = if self.body.is_empty() { Ok(Value::Null) } else { json };
            return json.map_err(|error| Failure::Permanent(format!("the response is not JSON: {error}")));
        }
        let text = String::from_utf8_lossy(&self.body);
        let message = json.as_ref().ok().and_then(|json| json["message"].as_str()).unwrap_or(text.trim());
        Err(self.failure(message))
    }

    pub fn failure(&self, message: &str) -> Failure {
        let end = message.floor_char_boundary(REASON_BYTES_MAX);
        let why = format!("{} {}", self.status, &message[..end]);
        match self.status {
            409 | 429 | 500.. => Failure::Transient(why),
            _ => Failure::Permanent(why),
        }
    }
}
