//! Access tokens from OAuth's client credentials flow, or in exchange for a signed assertion.

mod assertion;

pub use assertion::Assertion;

use crate::{FORM, Secret, beginning, chain, error_message, form, send_idempotent_to_receiver};
use reqwest::header::CONTENT_TYPE;
use reqwest::{Client, StatusCode};
use serde_json::Value;
use std::time::{Duration, Instant};

/// The lifetime of tokens for which the issuer names none.
const LIFETIME: Duration = Duration::from_mins(5);
const LIFETIME_MAX: Duration = Duration::from_hours(24);
const TIMEOUT: Duration = Duration::from_secs(10);
/// OAuth sets no limit, and JWTs with many claims are long.
const RESPONSE_BYTES_MAX: usize = 1 << 20;

/// The default for how long before its expiry a token is renewed.
pub const MARGIN: Duration = Duration::from_mins(1);

/// How to request a token.
#[derive(Clone, Debug, Default)]
pub struct Grant {
    /// The configuration key of `url`, for errors.
    pub setting: &'static str,
    pub url: String,
    pub id: String,
    pub secret: Secret,
    pub scopes: Vec<String>,
    pub parameters: Vec<(String, String)>,
    /// Send ID and secret in the form, without trying basic authentication first.
    pub in_form: bool,
    /// A token is renewed this long before it expires.
    pub margin: Duration,
    /// Replaces the secret.
    pub assertion: Option<Assertion>,
}

pub struct Tokens {
    client: Client,
    grant: Grant,
    /// The last token, and when the next is due.
    last: tokio::sync::Mutex<Option<(String, Instant)>>,
}

impl Tokens {
    /// `client` is a [client for receivers](crate::client_for_receivers).
    pub fn new(grant: Grant, client: Client) -> Tokens {
        Tokens { client, grant, last: tokio::sync::Mutex::default() }
    }

    pub async fn forget(&self) {
        self.last.lock().await.take();
    }

    pub async fn get(&self) -> Result<String, String> {
        let grant = &self.grant;
        let mut last = self.last.lock().await;
        if let Some((token, due)) = &*last
            && *due > Instant::now()
        {
            return Ok(token.clone());
        }

        let secret = grant.secret.current();
        let (status, body) = match self.request(&secret, grant.in_form).await? {
            (status, _) if status.is_client_error() && !grant.in_form && grant.assertion.is_none() => {
                self.request(&secret, true).await?
            }
            response => response,
        };
        let json: Value = serde_json::from_slice(&body).unwrap_or_default();

        let token = if status.is_success() { json["access_token"].as_str() } else { None };
        let Some(token) = token else {
            // The body of a successful response may contain a token in another form.
            let why = match (status.is_success(), secret.as_str()) {
                (true, _) => "the response is not JSON with an access_token".to_owned(),
                (false, "") => error_message(&json, &body),
                (false, secret) => error_message(&json, &body).replace(secret, "(hidden)"),
            };
            return Err(format!("no token from {}: {status}: {why}", grant.setting));
        };

        let seconds = json["expires_in"].as_u64().or_else(|| json["expires_in"].as_str()?.parse().ok());
        let lifetime = seconds.map_or(LIFETIME, Duration::from_secs).min(LIFETIME_MAX);
        *last = Some((token.to_owned(), Instant::now() + lifetime.saturating_sub(grant.margin)));
        Ok(token.to_owned())
    }

    async fn request(&self, secret: &str, in_form: bool) -> Result<(StatusCode, Vec<u8>), String> {
        let grant = &self.grant;
        let scope = self.grant.scopes.join(" ");
        let assertion = grant.assertion.as_ref().map(|assertion| assertion.sign(grant)).transpose()?;
        let mut pairs = match &assertion {
            Some(signed) => vec![("grant_type", Assertion::GRANT_TYPE), ("assertion", signed)],
            None => vec![("grant_type", "client_credentials")],
        };

        if !scope.is_empty() {
            pairs.push(("scope", &scope));
        }

        pairs.extend(grant.parameters.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        let mut request = self.client.post(&grant.url).header(CONTENT_TYPE, FORM).timeout(TIMEOUT);
        if in_form {
            pairs.extend([("client_id", grant.id.as_str()), ("client_secret", secret)]);
        } else if assertion.is_none() {
            request = request.basic_auth(&grant.id, Some(secret));
        }

        let response = send_idempotent_to_receiver(request.body(form(&pairs))).await;
        let response = response.map_err(|error| chain(&error.without_url()))?;
        Ok((response.status(), beginning(response, RESPONSE_BYTES_MAX).await))
    }
}
