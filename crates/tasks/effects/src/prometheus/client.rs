//! How requests reach a store: its connections, headers and credentials.

#[cfg(test)]
mod tests;

use aws::{Post, Role, Signer};
use bytes::Bytes;
use http_client::oauth::{Grant, Tokens};
use http_client::{RenewingClient, Secret, SettingError, Tls, basic, root_cause};
use parking_lot::Mutex;
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use reqwest::{Response, StatusCode, Url};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A store that refuses every token must not cause a request to the issuer for each query.
const TOKEN_REPLACEMENT_INTERVAL: Duration = Duration::from_secs(30);

/// The keys of a `[[prometheus]]` section that apply to each request.
#[derive(Clone, Debug, Default)]
pub struct ClientSettings {
    pub headers: BTreeMap<String, String>,
    pub credentials: Credentials,
    pub tls: Tls,
}

#[derive(Clone, Debug, Default)]
pub enum Credentials {
    #[default]
    None,
    Basic {
        user: String,
        password: Secret,
    },
    Token(Secret),
    OAuth {
        grant: Box<Grant>,
        issuer_tls: Tls,
    },
    SigV4 {
        account: aws::Settings,
        role: Option<Role>,
        service: String,
    },
}

/// [`Credentials`], with the temporary ones that they have obtained.
enum Authenticator {
    None,
    Basic {
        user: String,
        password: Secret,
    },
    Token(Secret),
    OAuth {
        tokens: Box<Tokens>,
        /// When a refusal last caused a token to be discarded.
        discarded: Mutex<Option<Instant>>,
    },
    SigV4 {
        signer: Box<Signer>,
        service: String,
    },
}

type AuthHeaders = Vec<(&'static str, String)>;

impl Authenticator {
    fn new(credentials: Credentials) -> Result<Authenticator, SettingError> {
        Ok(match credentials {
            Credentials::None => Authenticator::None,
            Credentials::Basic { user, password } => Authenticator::Basic { user, password },
            Credentials::Token(token) => Authenticator::Token(token),
            Credentials::OAuth { grant, issuer_tls } => {
                let client = http_client::client_for_receivers(&issuer_tls.into())?;
                Authenticator::OAuth {
                    tokens: Box::new(Tokens::new(*grant, client)),
                    discarded: Mutex::default(),
                }
            }
            Credentials::SigV4 { account, role, service } => {
                let signer = Signer::new(account, Box::new(|name| std::env::var(name).ok()))?;
                Authenticator::SigV4 { signer: Box::new(signer.with_role(role)), service }
            }
        })
    }

    /// The requests for temporary credentials are boxed, because every query would otherwise have to move their large futures.
    async fn headers(&self, post: Post<'_>) -> Result<AuthHeaders, String> {
        let authorization = match self {
            Authenticator::None => return Ok(Vec::new()),
            Authenticator::SigV4 { signer, service } => return Box::pin(signer.sign(service, post)).await,
            Authenticator::Basic { user, password } => basic(user, &password.current()),
            Authenticator::Token(token) => format!("Bearer {}", token.current()),
            Authenticator::OAuth { tokens, .. } => format!("Bearer {}", Box::pin(tokens.get()).await?),
        };
        Ok(vec![("authorization", authorization)])
    }

    /// Handles a 401: the issuer may have revoked a token before its expiry.
    async fn discard_token(&self) {
        let Authenticator::OAuth { tokens, discarded } = self else { return };
        {
            let mut discarded = discarded.lock();
            if discarded.is_some_and(|time| time.elapsed() < TOKEN_REPLACEMENT_INTERVAL) {
                return;
            }
            *discarded = Some(Instant::now());
        }
        tokens.forget().await;
    }
}

pub(super) struct StoreClient {
    headers: HeaderMap,
    authenticator: Authenticator,
    client: RenewingClient,
}

impl StoreClient {
    pub(super) fn new(settings: ClientSettings) -> Result<StoreClient, SettingError> {
        Ok(StoreClient {
            headers: header_map(&settings.headers)?,
            authenticator: Authenticator::new(settings.credentials)?,
            client: RenewingClient::new(&settings.tls)?,
        })
    }

    /// Returns the response, whatever its status. The error is for the user. The request is repeated if the store has closed an
    /// idle connection, or has refused credentials that have a successor. Neither a query nor a sample does harm twice.
    pub(super) async fn post(
        &self,
        url: &Url,
        headers: &[(&'static str, &'static str)],
        body: Bytes,
    ) -> Result<Response, String> {
        let content_type = headers.iter().find(|(name, _)| CONTENT_TYPE == *name);
        let post = Post { url, content_type: content_type.map_or("", |(_, value)| value), body: &body };

        let credentials = self.credentials(post).await?;
        let response = self.send(url, headers, &credentials, body.clone()).await?;
        if response.status() != StatusCode::UNAUTHORIZED {
            return Ok(response);
        }

        self.authenticator.discard_token().await;
        let successor = self.credentials(post).await?;
        if successor == credentials { Ok(response) } else { self.send(url, headers, &successor, body).await }
    }

    async fn credentials(&self, post: Post<'_>) -> Result<AuthHeaders, String> {
        let headers = self.authenticator.headers(post).await;
        headers.map_err(|why| format!("cannot get the credentials for the store: {why}"))
    }

    async fn send(
        &self,
        url: &Url,
        own: &[(&'static str, &'static str)],
        credentials: &AuthHeaders,
        body: Bytes,
    ) -> Result<Response, String> {
        let mut headers = self.headers.clone();
        let credentials = credentials.iter().map(|(name, value)| (*name, value.as_str()));
        for (name, value) in credentials.chain(own.iter().copied()) {
            let (name, value) = header(name, value)?;
            headers.insert(name, value);
        }

        let request = self.client.current().post(url.clone()).headers(headers).body(body);
        let response = http_client::send_idempotent(request).await;
        response.map_err(|error| format!("cannot reach the store: {}", root_cause(&error)))
    }
}

fn header_map(headers: &BTreeMap<String, String>) -> Result<HeaderMap, String> {
    headers.iter().map(|(name, value)| header(name, value)).collect()
}

/// The error does not quote the value, which may be a secret.
fn header(name: &str, value: &str) -> Result<(HeaderName, HeaderValue), String> {
    match (HeaderName::try_from(name), HeaderValue::try_from(value)) {
        (Ok(name), Ok(value)) => Ok((name, value)),
        _ => Err(format!("headers: {name:?} has a character that HTTP does not allow")),
    }
}
