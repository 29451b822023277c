//! Tokens and pagination, which the APIs of all clouds have.

use super::{add, json};
use reqwest::header::CONTENT_TYPE;
use reqwest::{Client, RequestBuilder, Url};
use serde::Deserialize;

/// Maximum number of pages in a response.
const PAGES_MAX: usize = 1000;

#[derive(Deserialize)]
struct Token {
    access_token: String,
}

/// Rejects a section that lacks a required setting.
pub fn require(section: &str, settings: &[(&str, &str)]) -> Result<(), String> {
    match settings.iter().find(|(_, value)| value.is_empty()) {
        Some((name, _)) => Err(format!("{name} of the [[{section}]] table must be set")),
        None => Ok(()),
    }
}

/// Reads all pages. `read` returns the addresses on a page and the name of the next one, which is empty after the last.
pub async fn pages<T: AsRef<str>, F>(first: String, read: impl Fn(String) -> F) -> Result<Vec<T>, String>
where
    F: Future<Output = Result<(Vec<T>, String), String>>,
{
    let mut all = Vec::new();
    let mut page = first;
    for _ in 0..PAGES_MAX {
        let (addresses, next) = read(page).await?;
        add(&mut all, addresses)?;
        if next.is_empty() {
            return Ok(all);
        }
        page = next;
    }

    Err(format!("the response has more than {PAGES_MAX} pages"))
}

/// The token in the response of an OAuth service.
pub async fn token(request: RequestBuilder) -> Result<String, String> {
    json(request).await.map(|Token { access_token }| access_token)
}

/// Posts a form with credentials to an OAuth service, which gives a token for them.
pub async fn token_for(client: &Client, url: &str, form: &[(&str, &str)]) -> Result<String, String> {
    let url = Url::parse(url).map_err(|error| format!("{url:?} is not a URL: {error}"))?;
    let mut encoded = url.clone();
    encoded.query_pairs_mut().clear().extend_pairs(form);
    let body = encoded.query().unwrap_or_default().to_owned();
    token(client.post(url).header(CONTENT_TYPE, "application/x-www-form-urlencoded").body(body)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn endless_pagination_is_rejected() {
        let read = |_| async { Ok((vec!["a".to_owned()], "next".to_owned())) };
        let error = pages(String::new(), read).await.expect_err("endless pagination");
        assert_eq!(error, "the response has more than 1000 pages");
    }
}
