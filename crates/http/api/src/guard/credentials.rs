//! The credentials in a request.

use crate::query;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use engine::SUBSCRIBER;
use http::header::AUTHORIZATION;
use http::request::Parts;

#[derive(Debug, PartialEq, Eq)]
pub enum Credentials {
    Password {
        name: String,
        password: String,
    },
    Bearer(String),
    /// A token of InfluxDB's.
    Subscription(String),
}

/// The `Authorization` header takes precedence over the parameters `u` and `p`.
pub fn of(parts: &Parts) -> Result<Credentials, String> {
    let header = parts.headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok());
    if let Some(credentials) = header.and_then(in_header) {
        return Ok(credentials);
    }

    let query = parts.uri.query().unwrap_or_default();
    let param = |key| query::get(query, key).filter(|value| !value.is_empty());
    let (Some(name), Some(password)) = (param("u"), param("p")) else {
        return Err("unable to parse authentication credentials".to_owned());
    };
    Ok(Credentials::Password { name: name.into_owned(), password: password.into_owned() })
}

fn in_header(header: &str) -> Option<Credentials> {
    let (scheme, value) = header.split_once(' ')?;
    let pair = match scheme {
        // Clients of InfluxDB 3 send their token with this scheme. A JWT has no colon.
        "Bearer" if value.contains(':') => value.to_owned(),
        "Bearer" if !value.contains(' ') => return Some(Credentials::Bearer(value.to_owned())),
        // Clients of InfluxDB 2 have one field for user and password.
        "Token" => value.to_owned(),
        scheme if scheme.eq_ignore_ascii_case("basic") => {
            String::from_utf8(BASE64_STANDARD.decode(value).ok()?).ok()?
        }
        _ => return None,
    };
    let (name, password) = pair.split_once(':')?;
    Some(match name {
        SUBSCRIBER => Credentials::Subscription(password.to_owned()),
        name => Credentials::Password { name: name.to_owned(), password: password.to_owned() },
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::Request;

    #[test]
    fn places() {
        let password = |name: &str, password: &str| {
            Some(Credentials::Password { name: name.into(), password: password.into() })
        };
        for (header, query, expected) in [
            ("Basic YW5uOmE6Yg==", "", password("ann", "a:b")),
            ("basic YW5uOmE6Yg==", "u=bob&p=x", password("ann", "a:b")),
            ("Basic rubbish", "u=bob&p=%26", password("bob", "&")),
            ("Token ann:x", "", password("ann", "x")),
            ("Bearer ann:x y", "", password("ann", "x y")),
            ("Bearer a.b.c", "", Some(Credentials::Bearer("a.b.c".into()))),
            ("Basic fnN1YnNjcmliZXI6MDE=", "", Some(Credentials::Subscription("01".into()))),
            ("", "u=bob", None),
            ("Bearer", "", None),
            ("", "", None),
        ] {
            let request = Request::get(format!("/write?{query}")).header(AUTHORIZATION, header).body(());
            let (parts, ()) = request.expect("a request").into_parts();
            assert_eq!(of(&parts).ok(), expected, "{header} {query}");
        }
    }
}
