//! Authentication of requests.

use crate::Error;
use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use reqwest::header::HeaderValue;
use ring::hmac;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// How long a signed token is valid. The clocks of both machines may differ by as much.
const VALID: Duration = Duration::from_mins(10);

#[derive(Clone, Default, PartialEq, Eq)]
pub enum Credentials {
    #[default]
    None,
    Password {
        username: String,
        password: String,
    },
    /// The API token of InfluxDB 2.x and 3.x.
    Token(String),
    /// Each request is signed with the secret that InfluxDB 1.x knows as `shared-secret`.
    SharedSecret {
        username: String,
        secret: String,
    },
}

impl Credentials {
    /// The value of the header `Authorization` for a request that is sent now.
    pub(crate) fn header(&self) -> Result<Option<HeaderValue>, Error> {
        let value = match self {
            Credentials::None => return Ok(None),
            Credentials::Password { username, password } => {
                format!("Basic {}", BASE64_STANDARD.encode(format!("{username}:{password}")))
            }
            Credentials::Token(token) => format!("Token {token}"),
            Credentials::SharedSecret { username, secret } => {
                let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
                format!("Bearer {}", signed(username, secret, (now + VALID).as_secs()))
            }
        };

        let mut value = HeaderValue::try_from(value).map_err(|_| {
            Error::Settings(
                "the token of InfluxDB holds characters that no token has, such as a line break".into(),
            )
        })?;
        value.set_sensitive(true);
        Ok(Some(value))
    }
}

/// A JSON Web Token that expires at `expiry`, in seconds since the Unix epoch.
fn signed(username: &str, secret: &str, expiry: u64) -> String {
    let claims = serde_json::json!({ "exp": expiry, "username": username });
    let text = [r#"{"alg":"HS512","typ":"JWT"}"#, &claims.to_string()]
        .map(|part| BASE64_URL_SAFE_NO_PAD.encode(part))
        .join(".");
    let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA512, secret.as_bytes()), text.as_bytes());
    format!("{text}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_are_signed() {
        // Made with Python's hmac and hashlib.sha512.
        let expected = "eyJhbGciOiJIUzUxMiIsInR5cCI6IkpXVCJ9.eyJleHAiOjE3MDAwMDAwMDAsInVzZXJuYW1lIjoiYm9iIn0.\
                        5GcaKdfEdwJ2nPjhEqbhaInQQ5lR2DWFf-ZRwUybq2iQ2wgSBNstQEt6KK7mHjujQSE2nsG_qTcL1bDMtRI1lg";
        assert_eq!(signed("bob", "secret", 1_700_000_000), expected);
    }
}
