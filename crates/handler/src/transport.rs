//! What applies to every request of a web handler: its connection, credentials and timeout.

use crate::http::Clients;
use crate::oauth::{Grant, Tokens};
use crate::web::FAILED;
use crate::{DeliveryError, Error};
use http_client::Connection;
use reqwest::Client;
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

impl TransportSettings {
    /// The credentials in its headers.
    pub fn secrets(&self) -> impl Iterator<Item = String> {
        let credentials = self.headers.iter().filter(|(name, _)| name.eq_ignore_ascii_case("Authorization"));
        credentials.filter_map(|(_, value)| Some(value.rsplit(' ').next()?.to_owned()))
    }

    pub fn open(self, clients: &Clients) -> Result<Transport, Error> {
        let tokens =
            self.oauth.map(|(grant, issuer)| clients.with(&issuer).map(|client| Tokens::new(grant, client)));
        let (client, tokens) = (clients.with(&self.connection)?, tokens.transpose()?);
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
            let token = tokens.get().await.map_err(|why| DeliveryError::retryable(FAILED, why))?;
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
