//! How requests reach a store: its connections, headers and credentials.

use bytes::Bytes;
use http_client::{SettingError, Tls, root_cause};
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};
use reqwest::{Client, Response, Url};
use std::collections::BTreeMap;

/// The keys of a `[[prometheus]]` section that apply to each request.
#[derive(Clone, Debug, Default)]
pub struct ClientSettings {
    pub headers: BTreeMap<String, String>,
    /// User and password.
    pub basic: Option<(String, String)>,
    pub token: Option<String>,
    pub tls: Tls,
}

pub(super) struct StoreClient {
    headers: HeaderMap,
    basic: Option<(String, String)>,
    token: Option<String>,
    client: Client,
}

impl StoreClient {
    pub(super) fn new(settings: ClientSettings) -> Result<StoreClient, SettingError> {
        Ok(StoreClient {
            headers: header_map(&settings.headers)?,
            basic: settings.basic,
            token: settings.token,
            client: http_client::client(&settings.tls, None)?,
        })
    }

    /// Returns the response, whatever its status. The error is for the user.
    pub(super) async fn post(
        &self,
        url: &Url,
        headers: &[(&'static str, &'static str)],
        body: Bytes,
    ) -> Result<Response, String> {
        let mut request = self.client.post(url.clone()).headers(self.headers.clone());
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        if let Some(token) = &self.token {
            request = request.bearer_auth(token);
        } else if let Some((user, password)) = &self.basic {
            request = request.basic_auth(user, Some(password));
        }

        let response = http_client::send(request.body(body)).await;
        response.map_err(|error| format!("cannot reach the store: {}", root_cause(&error)))
    }
}

/// Errors do not quote the values, which may be secrets.
fn header_map(headers: &BTreeMap<String, String>) -> Result<HeaderMap, String> {
    let header = |(name, value): (&String, &String)| match (
        HeaderName::try_from(name),
        HeaderValue::try_from(value),
    ) {
        (Ok(name), Ok(value)) => Ok((name, value)),
        _ => Err(format!("headers: {name:?} has a character that HTTP does not allow")),
    };
    headers.iter().map(header).collect()
}
