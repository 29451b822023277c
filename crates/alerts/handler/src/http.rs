//! Shared by HTTP handlers: clients, named endpoints, and the errors that responses stand for.

use crate::{BuildError, DeliveryError, FailureCause};
use http_client::{Connection, Tls, beginning, retry_after};
use parking_lot::Mutex;
use reqwest::{Client, Response, StatusCode, header};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

pub(crate) use http_client::chain;

/// Bytes of a response that are kept.
pub(crate) const RESPONSE_BYTES_MAX: usize = 4 << 10;

/// A receiver of `post` that the configuration names (`[[httppost]]`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Endpoint {
    /// May be a template over the event.
    pub url: String,
    pub headers: BTreeMap<String, String>,
    /// Basic authentication is used when both user and password are set.
    pub username: String,
    pub password: String,
    /// A template of the body, in place of the event's JSON.
    pub alert_template: Option<String>,
}

pub type Endpoints = BTreeMap<String, Endpoint>;

/// The HTTP clients, one for each kind of connection, made when they are first needed. All handlers share them and
/// with them the connections.
#[derive(Clone, Debug, Default)]
pub struct Clients(Arc<Mutex<Vec<(Connection, Client)>>>);

impl Clients {
    /// The client that verifies certificates, or the one that accepts any.
    pub fn get(&self, skip_verification: bool) -> Result<Client, BuildError> {
        self.with(&Tls { insecure_skip_verify: skip_verification, ..Tls::default() }.into())
    }

    pub fn with(&self, connection: &Connection) -> Result<Client, BuildError> {
        let mut clients = self.0.lock();
        if let Some((_, client)) = clients.iter().find(|(known, _)| known == connection) {
            return Ok(client.clone());
        }
        let client = http_client::client_for_receivers(connection).map_err(BuildError::Invalid)?;
        clients.push((connection.clone(), client.clone()));
        Ok(client)
    }
}

/// The error of a request that got no response. The next attempt may get one.
pub fn no_response(error: reqwest::Error) -> DeliveryError {
    // An invalid URL stays invalid.
    let retryable = !error.is_builder();
    let cause = cause_of(&error);
    DeliveryError {
        retryable,
        cause,
        ..DeliveryError::retryable("failed to POST alert data", without_secrets(error))
    }
}

pub(crate) fn cause_of(error: &reqwest::Error) -> FailureCause {
    if error.is_builder() || error.is_connect() { FailureCause::Other } else { FailureCause::NoResponse }
}

/// An error of a request, with the host in place of the URL, which may hold a secret.
fn without_secrets(error: reqwest::Error) -> String {
    let host = error.url().and_then(|url| url.host_str().map(str::to_owned));
    let why = chain(&error.without_url());
    host.map_or(why.clone(), |host| format!("{host}: {why}"))
}

/// The error for a status other than 2xx. 408, 429 and 5xx may be retried; all others are refusals.
pub(crate) fn rejected(status: StatusCode, what: &'static str, body: String) -> DeliveryError {
    let (retryable, cause) = match status.as_u16() {
        400 | 413 | 422 => (false, FailureCause::Content),
        504 => (true, FailureCause::NoResponse),
        429 => (true, FailureCause::RateLimit),
        code => (code == 408 || status.is_server_error(), FailureCause::Other),
    };
    DeliveryError { retryable, cause, ..DeliveryError::permanent(what, body).with("code", status.as_u16()) }
}

/// 2xx is success.
pub async fn check(response: Response, show_body: bool) -> Result<(), DeliveryError> {
    let status = response.status();
    if status.is_success() {
        return Ok(());
    }

    let wait = retry_after(&response);
    let body = if show_body {
        String::from_utf8_lossy(&beginning(response, RESPONSE_BYTES_MAX).await).into_owned()
    } else {
        "unknown error, use .captureResponse() to capture the HTTP response".to_owned()
    };
    let error = rejected(status, "POST returned non 2xx status code", body);
    Err(DeliveryError { retry_after: if error.retryable { wait } else { None }, ..error })
}

/// A POST that is not a notification.
#[derive(Clone, Debug)]
pub struct Post<'a> {
    pub url: &'a str,
    /// If a name is there twice, the last one counts.
    pub headers: &'a [(String, String)],
    /// User and password.
    pub basic: Option<&'a (String, String)>,
    pub body: Vec<u8>,
    /// Includes the response.
    pub timeout: Duration,
    /// Return the body of a response that is not 2xx.
    pub capture: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PostResponse {
    pub status: u16,
    /// The beginning of the body, if it was captured.
    pub body: Vec<u8>,
}

/// Fails only if there is no response. The request may arrive twice, so `post` should have an idempotency key.
pub async fn post(clients: &Clients, post: Post<'_>) -> Result<PostResponse, String> {
    let client = clients.get(false).map_err(|error| error.to_string())?;
    let mut headers = header::HeaderMap::new();
    for (name, value) in post.headers {
        let wrong = || format!("invalid header {name:?}: check its name and value");
        let name = header::HeaderName::from_bytes(name.as_bytes()).map_err(|_| wrong())?;
        headers.insert(name, header::HeaderValue::from_bytes(value.as_bytes()).map_err(|_| wrong())?);
    }

    let mut request = client.post(post.url).timeout(post.timeout);
    if let Some((user, password)) = post.basic {
        request = request.basic_auth(user, Some(password));
    }

    let response = http_client::send_idempotent_to_receiver(request.headers(headers).body(post.body))
        .await
        .map_err(without_secrets)?;
    let status = response.status();
    let wanted = post.capture && !status.is_success();
    let body = if wanted { beginning(response, RESPONSE_BYTES_MAX).await } else { Vec::new() };
    Ok(PostResponse { status: status.as_u16(), body })
}

/// Returns the body whatever the status, as Kapacitor does. Fails when it has more than `bytes_max` bytes.
pub async fn get(
    clients: &Clients,
    url: &str,
    basic: Option<&(String, String)>,
    timeout: Duration,
    bytes_max: usize,
) -> Result<Vec<u8>, String> {
    let mut request = clients.get(false).map_err(|error| error.to_string())?.get(url).timeout(timeout);
    if let Some((user, password)) = basic {
        request = request.basic_auth(user, Some(password));
    }
    http_client::body(http_client::send_to_receiver(request).await.map_err(without_secrets)?, bytes_max).await
}
