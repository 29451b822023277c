//! The signed JWT that a client exchanges for an access token (RFC 7523).

use super::Grant;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::rand::SystemRandom;
use ring::signature::{RSA_PKCS1_SHA256, RSA_PKCS1_SHA384, RSA_PKCS1_SHA512, RsaEncoding, RsaKeyPair};
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Map, Value, json};
use std::fmt::{self, Debug, Formatter};
use std::time::UNIX_EPOCH;

const LIFETIME_SECONDS: u64 = 3600;

#[derive(Clone)]
pub struct Assertion {
    /// An RSA key in PEM form.
    pub key: String,
    pub key_id: Option<String>,
    /// One of [`Self::ALGORITHMS`].
    pub algorithm: String,
    /// They replace those that follow from the grant.
    pub claims: Map<String, Value>,
}

impl Debug for Assertion {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.debug_struct("Assertion").field("key_id", &self.key_id).finish_non_exhaustive()
    }
}

impl Assertion {
    pub const GRANT_TYPE: &str = "urn:ietf:params:oauth:grant-type:jwt-bearer";
    pub const ALGORITHMS: [&str; 3] = ["RS256", "RS384", "RS512"];

    pub(super) fn sign(&self, grant: &Grant) -> Result<String, String> {
        let mut header = json!({ "alg": self.algorithm, "typ": "JWT" });
        if let Some(id) = &self.key_id {
            header["kid"] = id.as_str().into();
        }

        let now = UNIX_EPOCH.elapsed().unwrap_or_default();
        let mut claims = json!({
            "iss": grant.id, "sub": grant.id, "aud": grant.url,
            "iat": now.as_secs(), "exp": now.as_secs() + LIFETIME_SECONDS, "jti": now.as_nanos().to_string(),
        });

        if !grant.scopes.is_empty() {
            claims["scope"] = grant.scopes.join(" ").into();
        }

        for (name, value) in self.claims.iter() {
            claims[name] = value.clone();
        }

        let signed = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        let signature =
            self.signature(&signed).ok_or("client_certificate_key is not an RSA key in PEM form")?;
        Ok(format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature)))
    }

    fn signature(&self, text: &str) -> Option<Vec<u8>> {
        let key = match PrivateKeyDer::from_pem_slice(self.key.as_bytes()).ok()? {
            PrivateKeyDer::Pkcs1(key) => RsaKeyPair::from_der(key.secret_pkcs1_der()).ok()?,
            other => RsaKeyPair::from_pkcs8(other.secret_der()).ok()?,
        };

        let encoding: &'static dyn RsaEncoding = match self.algorithm.as_str() {
            "RS384" => &RSA_PKCS1_SHA384,
            "RS512" => &RSA_PKCS1_SHA512,
            _ => &RSA_PKCS1_SHA256,
        };

        let mut signature = vec![0; key.public().modulus_len()];
        key.sign(encoding, &SystemRandom::new(), text.as_bytes(), &mut signature).ok()?;
        Some(signature)
    }
}
