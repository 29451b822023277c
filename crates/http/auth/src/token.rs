//! Bearer tokens: JSON Web Tokens that are signed with the shared secret.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use ring::hmac;
use serde_json::Value;

/// Returns the user that a token names. It must be signed and still valid. `now` is in seconds. The errors are
/// Kapacitor's, and those of the library that it uses.
pub fn user_of(token: &str, secret: &str, now: i64) -> Result<String, String> {
    if secret.is_empty() {
        return Err("bearer tokens are disabled: [http] shared-secret is not set".to_owned());
    }

    let claims = verified(token, secret).map_err(|error| format!("invalid token: {error}"))?;
    let now = now as f64;
    match claims["exp"].as_f64() {
        Some(end) if end > 0.0 && now > end => return Err("invalid token: Token is expired".to_owned()),
        Some(end) if end > 0.0 => {}
        _ => return Err("token expiration required".to_owned()),
    }

    if !claims["nbf"].is_null() && claims["nbf"].as_f64().is_none_or(|begin| now < begin) {
        return Err("invalid token: Token is not valid yet".to_owned());
    }

    match claims["username"].as_str() {
        None => Err("username in token must be a string".to_owned()),
        Some("") => Err("token must contain a username".to_owned()),
        Some(name) => Ok(name.to_owned()),
    }
}

/// The claims of a token with a valid signature.
fn verified(token: &str, secret: &str) -> Result<Value, String> {
    let parts: Vec<&str> = token.split('.').collect();
    let [header, claims, signature] = parts[..] else {
        return Err("token contains an invalid number of segments".to_owned());
    };

    let malformed = || "token is malformed".to_owned();
    let decode = |part: &str| BASE64_URL_SAFE_NO_PAD.decode(part).map_err(|_| malformed());
    let json = |part: &str| serde_json::from_slice::<Value>(&decode(part)?).map_err(|_| malformed());
    let header = json(header)?;

    let algorithm = match header["alg"].as_str() {
        Some("HS256") => hmac::HMAC_SHA256,
        Some("HS384") => hmac::HMAC_SHA384,
        Some("HS512") => hmac::HMAC_SHA512,
        other => return Err(format!("unexpected signing method: {}", other.unwrap_or_default())),
    };

    let signed = &token[..token.len() - signature.len() - 1];
    hmac::verify(&hmac::Key::new(algorithm, secret.as_bytes()), signed.as_bytes(), &decode(signature)?)
        .map_err(|_| "signature is invalid".to_owned())?;
    json(claims)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Signs claims with HS256, whichever algorithm the header names.
    fn signed(header: &str, claims: &str, secret: &str) -> String {
        let encode = |text: &[u8]| BASE64_URL_SAFE_NO_PAD.encode(text);
        let text = format!("{}.{}", encode(header.as_bytes()), encode(claims.as_bytes()));
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()), text.as_bytes());
        format!("{text}.{}", encode(tag.as_ref()))
    }

    #[test]
    fn only_signed_and_valid_tokens() {
        let hs256 = r#"{"alg":"HS256","typ":"JWT"}"#;
        let good = r#"{"username":"ann","exp":100}"#;
        for (header, claims, secret, expected) in [
            (hs256, good, "s", Ok("ann")),
            (hs256, good, "t", Err("invalid token: signature is invalid")),
            (r#"{"alg":"HS512"}"#, good, "s", Err("invalid token: signature is invalid")),
            (r#"{"alg":"none"}"#, good, "s", Err("invalid token: unexpected signing method: none")),
            (hs256, r#"{"username":"ann","exp":49}"#, "s", Err("invalid token: Token is expired")),
            (hs256, r#"{"username":"ann","exp":"100"}"#, "s", Err("token expiration required")),
            (hs256, r#"{"username":"ann"}"#, "s", Err("token expiration required")),
            (
                hs256,
                r#"{"username":"ann","exp":100,"nbf":60}"#,
                "s",
                Err("invalid token: Token is not valid yet"),
            ),
            (
                hs256,
                r#"{"username":"ann","exp":100,"nbf":"x"}"#,
                "s",
                Err("invalid token: Token is not valid yet"),
            ),
            (hs256, r#"{"exp":100}"#, "s", Err("username in token must be a string")),
            (hs256, r#"{"username":"","exp":100}"#, "s", Err("token must contain a username")),
        ] {
            let found = user_of(&signed(header, claims, secret), "s", 50);
            assert_eq!(found.as_deref().map_err(|error| &**error), expected, "{header} {claims} {secret}");
        }

        // The example of jwt.io.
        let foreign = "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.eyJzdWIiOiIxMjM0NTY3ODkwIiwibmFtZSI6IkpvaG4gRG9lIiwiaWF0IjoxNTE2MjM5MDIyfQ.SflKxwRJSMeKKF2QT4fwpMeJf36POk6yJV_adQssw5c";
        assert_eq!(user_of(foreign, "your-256-bit-secret", 0), Err("token expiration required".to_owned()));
        assert!(
            user_of(&signed(hs256, good, ""), "", 50).is_err_and(|error| error.contains("shared-secret"))
        );
        assert!(user_of("a.b", "s", 50).is_err_and(|error| error.ends_with("number of segments")));
    }
}
