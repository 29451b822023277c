//! Validates ID tokens (OpenID Connect Core, section 3.1.3.7).

use super::signatures;
use jsonwebtoken::errors::{Error, ErrorKind};
use jsonwebtoken::jwk::{Jwk, PublicKeyUse};
use jsonwebtoken::{DecodingKey, Validation};
use serde::Deserialize;
use serde_json::Value;

/// The provider's key set. Keys are parsed one by one, so that one of an unknown kind does not spoil the others.
#[derive(Deserialize)]
pub struct Keys {
    keys: Vec<Value>,
}

pub struct ExpectedClaims<'a> {
    pub issuer: &'a str,
    pub client_id: &'a str,
    pub nonce: &'a str,
}

/// The claims of a current token that the provider issued for this client and this sign-on.
pub fn verify(token: &str, keys: &Keys, expected: &ExpectedClaims<'_>) -> Result<Value, String> {
    signatures::install();
    let header = jsonwebtoken::decode_header(token).map_err(|_| "it is malformed or unsigned")?;
    let mut validation = Validation::new(header.alg);
    validation.set_issuer(&[expected.issuer]);
    validation.set_audience(&[expected.client_id]);
    validation.set_required_spec_claims(&["exp", "iss", "aud", "sub"]);
    validation.validate_nbf = true;

    let keys = keys.keys.iter().filter_map(|key| Jwk::deserialize(key).ok());
    let candidates = keys
        .filter(|key| header.kid.is_none() || key.common.key_id == header.kid)
        .filter(|key| matches!(key.common.public_key_use, None | Some(PublicKeyUse::Signature)))
        .filter_map(|key| DecodingKey::from_jwk(&key).ok());
    let is_other_key =
        |error: &Error| matches!(error.kind(), ErrorKind::InvalidSignature | ErrorKind::InvalidAlgorithm);
    let decoded = candidates
        .map(|key| jsonwebtoken::decode::<Value>(token, &key, &validation))
        .find(|decoded| !decoded.as_ref().is_err_and(is_other_key))
        .ok_or("it is not signed with a key of the provider")?;
    let claims = decoded.map_err(|error| explain(&error))?.claims;

    if claims.get("azp").is_some_and(|party| party.as_str() != Some(expected.client_id)) {
        return Err("it is for another client".to_owned());
    }
    if claims["nonce"].as_str() != Some(expected.nonce) {
        return Err("it is for another sign-on".to_owned());
    }
    Ok(claims)
}

fn explain(error: &Error) -> String {
    match error.kind() {
        ErrorKind::ExpiredSignature => "it has expired".to_owned(),
        ErrorKind::ImmatureSignature => "it is not valid yet".to_owned(),
        ErrorKind::InvalidIssuer => "it is from another issuer".to_owned(),
        ErrorKind::InvalidAudience => "it is for another client".to_owned(),
        ErrorKind::MissingRequiredClaim(claim) => format!("it lacks the claim {claim}"),
        _ => error.to_string(),
    }
}
