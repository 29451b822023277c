//! The settings that all requests of a web handler share: connection, credentials and timeout.

use crate::error::FAILED;
use crate::http::Clients;
use crate::{BuildError, DeliveryError};
use http_client::oauth::{Grant, Tokens};
use http_client::{Connection, Proxy, basic};
use reqwest::{Client, Url};
use std::time::Duration;

#[derive(Default)]
pub(crate) struct TransportSettings {
    pub connection: Connection,
    pub headers: Vec<(String, String)>,
    /// With the connection to its issuer.
    pub oauth: Option<(Grant, Connection)>,
    pub timeout: Option<Duration>,
}

pub(crate) struct Transport {
    pub client: Client,
    pub timeout: Option<Duration>,
    headers: Vec<(String, String)>,
    tokens: Option<Tokens>,
}

/// The values of `Authorization` and `Proxy-Authorization`, without their schemes.
pub(crate) fn credentials(headers: &[(String, String)]) -> impl Iterator<Item = String> {
    let found = headers.iter().filter(|(name, _)| name.to_ascii_lowercase().ends_with("authorization"));
    found.filter_map(|(_, value)| Some(value.rsplit(' ').next()?.to_owned()))
}

impl TransportSettings {
    /// The transport's own credentials, and those for the proxy.
    pub fn secrets(&self) -> impl Iterator<Item = String> {
        let mut headers = self.headers.clone();
        if let Proxy::Url { url, headers: for_proxy, .. } = &self.connection.proxy {
            let login = Url::parse(url).ok().and_then(|url| Some(basic(url.username(), url.password()?)));
            headers.extend(login.map(|value| ("Proxy-Authorization".to_owned(), value)));
            headers.extend_from_slice(for_proxy);
        }
        credentials(&headers).collect::<Vec<_>>().into_iter()
    }

    pub fn open(self, clients: &Clients) -> Result<Transport, BuildError> {
        let tokens =
            self.oauth.map(|(grant, issuer)| clients.with(&issuer).map(|client| Tokens::new(grant, client)));
        let client = clients.with(&self.connection)?;
        let tokens = tokens.transpose()?;
        Ok(Transport { client, timeout: self.timeout, headers: self.headers, tokens })
    }
}

impl Transport {
    /// The headers of a request, which take precedence, with those of the transport.
    pub async fn headers(
        &self,
        mut own: Vec<(String, String)>,
    ) -> Result<Vec<(String, String)>, DeliveryError> {
        let mut shared = self.headers.clone();
        if let Some(tokens) = &self.tokens {
            let token = tokens.get().await.map_err(|why| DeliveryError::retryable(FAILED, why).at_login())?;
            shared.push(("Authorization".to_owned(), format!("Bearer {token}")));
        }
        shared.retain(|(name, _)| own.iter().all(|(other, _)| !other.eq_ignore_ascii_case(name)));
        own.append(&mut shared);
        Ok(own)
    }

    /// After a 401: the issuer may have revoked the token before its end.
    pub async fn forget_token(&self) {
        if let Some(tokens) = &self.tokens {
            tokens.forget().await;
        }
    }
}
