//! Requests to the provider, limited in time and size. Redirects are not followed, because requests carry secrets.

use futures::future::BoxFuture;
use http_client::{SettingError, Tls, root_cause};
use oauth2::url::Url;
use oauth2::{AsyncHttpClient, HttpRequest, HttpResponse};
use reqwest::RequestBuilder;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_BYTES_MAX: usize = 1 << 20;

pub struct Transport(reqwest::Client);

#[derive(Debug, thiserror::Error)]
#[error("cannot reach the provider: {0}")]
pub struct TransportError(String);

impl Transport {
    pub fn new(ca: &str) -> Result<Transport, SettingError> {
        http_client::client_without_redirects(&Tls { ca: ca.to_owned(), ..Tls::default() }).map(Transport)
    }

    pub async fn get<T: DeserializeOwned>(&self, url: &Url, bearer: Option<&str>) -> Result<T, String> {
        let mut request = self.0.get(url.clone());
        if let Some(token) = bearer {
            request = request.bearer_auth(token);
        }

        let response = send(request).await.map_err(|error| error.to_string())?;
        if !response.status().is_success() {
            return Err(format!("the provider returned {} for {}", response.status(), url.path()));
        }

        serde_json::from_slice(response.body())
            .map_err(|error| format!("the provider's response for {} is invalid: {error}", url.path()))
    }
}

impl<'c> AsyncHttpClient<'c> for Transport {
    type Error = TransportError;
    type Future = BoxFuture<'static, Result<HttpResponse, TransportError>>;

    fn call(&'c self, request: HttpRequest) -> Self::Future {
        let (parts, body) = request.into_parts();
        let request = self.0.request(parts.method, parts.uri.to_string()).headers(parts.headers).body(body);
        Box::pin(async { Ok(send(request).await?.map(without_lifetime)) })
    }
}

/// The lifetime of the access token is not needed, and Entra's first endpoint sends it as a string, which the parser refuses.
fn without_lifetime(body: Vec<u8>) -> Vec<u8> {
    let Ok(Value::Object(mut members)) = serde_json::from_slice(&body) else { return body };
    members.shift_remove("expires_in");
    Value::from(members).to_string().into_bytes()
}

async fn send(request: RequestBuilder) -> Result<HttpResponse, TransportError> {
    let received = http_client::send(request.timeout(TIMEOUT)).await;
    let received = received.map_err(|error| TransportError(root_cause(&error)))?;
    let mut response = HttpResponse::default();
    *response.status_mut() = received.status();
    *response.headers_mut() = received.headers().clone();
    *response.body_mut() = http_client::body(received, RESPONSE_BYTES_MAX).await.map_err(TransportError)?;
    Ok(response)
}
