//! Requests to one of several equal servers.

use crate::Failure;
use reqwest::RequestBuilder;
use reqwest::header::HeaderMap;
use serde_json::Value;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(5);

const BODY_BYTES_MAX: usize = 16 << 20;

/// Bytes of a text that are shown as the reason of a failure.
const REASON_BYTES_MAX: usize = 300;

/// Asks the server that answered last. When it is silent, the next one is asked.
pub struct Servers {
    urls: Vec<String>,
    current: AtomicUsize,
}

pub struct Answer {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: Vec<u8>,
}

impl Servers {
    pub fn new(urls: &[String]) -> Servers {
        let urls = urls.iter().map(|url| url.trim_end_matches('/').to_owned()).collect();
        Servers { urls, current: AtomicUsize::default() }
    }

    #[cfg(test)]
    pub fn urls(&self) -> &[String] {
        &self.urls
    }

    /// Sends the request that is made for the URL of a server.
    pub async fn send(&self, request: impl Fn(&str) -> RequestBuilder) -> Result<Answer, Failure> {
        let mut failure = Failure::Lasting("no server is configured".to_owned());
        for _ in &self.urls {
            let at = self.current.load(Relaxed) % self.urls.len();
            match send(request(&self.urls[at])).await {
                Err(why) => failure = Failure::Passing(format!("{}: {why}", self.urls[at])),
                answer => return answer.map_err(Failure::Passing),
            }
            self.current.store(at + 1, Relaxed);
        }
        Err(failure)
    }
}

pub async fn send(request: RequestBuilder) -> Result<Answer, String> {
    let answer =
        http_client::send(request.timeout(TIMEOUT)).await.map_err(|error| http_client::root_cause(&error))?;
    let (status, headers) = (answer.status().as_u16(), answer.headers().clone());
    Ok(Answer { status, headers, body: http_client::body(answer, BODY_BYTES_MAX).await? })
}

impl Answer {
    /// The JSON of a good answer. The servers tell in `message` what is wrong.
    pub fn json(&self) -> Result<Value, Failure> {
        let json = serde_json::from_slice::<Value>(&self.body);
        if (200..300).contains(&self.status) {
            // Older versions of Docker confirm an update without a word.
            let json = if self.body.is_empty() { Ok(Value::Null) } else { json };
            return json.map_err(|error| Failure::Lasting(format!("the response is not JSON: {error}")));
        }
        let text = String::from_utf8_lossy(&self.body);
        let message = json.as_ref().ok().and_then(|json| json["message"].as_str()).unwrap_or(text.trim());
        Err(self.failure(message))
    }

    pub fn failure(&self, message: &str) -> Failure {
        let end = message.floor_char_boundary(REASON_BYTES_MAX);
        let why = format!("{} {}", self.status, &message[..end]);
        match self.status {
            409 | 429 | 500.. => Failure::Passing(why),
            _ => Failure::Lasting(why),
        }
    }
}
