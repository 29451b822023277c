//! Requests to one of several equal servers.

use http_client::{FetchedResponse, fetch};
use limits::Failure;
use reqwest::RequestBuilder;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Uses the server that responded last, and fails over to the next one.
pub struct Servers {
    urls: Vec<String>,
    current: AtomicUsize,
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
    pub async fn send(&self, request: impl Fn(&str) -> RequestBuilder) -> Result<FetchedResponse, Failure> {
        let mut failure = Failure::Permanent("no server is configured".to_owned());
        for _ in &self.urls {
            let at = self.current.load(Relaxed) % self.urls.len();
            match fetch(request(&self.urls[at])).await {
                Err(why) => failure = Failure::Transient(format!("{}: {why}", self.urls[at])),
                response => return response.map_err(Failure::Transient),
            }
            self.current.store(at + 1, Relaxed);
        }
        Err(failure)
    }
}
