//! Passwords in the URLs of the configuration. The API shows `xxxxx` instead, and accepts such URLs in updates.

use serde_json::Value;

/// Stands for a password, as in Go's `URL.Redacted`.
const REDACTED: &str = "xxxxx";

/// The password of `scheme://user:password@host`.
fn password(url: &str) -> Option<&str> {
    let (_, rest) = url.split_once("://")?;
    let authority = rest.split(['/', '?']).next()?;
    let (user, _) = authority.rsplit_once('@')?;
    user.split_once(':').map(|(_, password)| password).filter(|password| !password.is_empty())
}

/// Replaces the URL's password, if it has one.
pub(crate) fn redacted(url: &str) -> String {
    match password(url) {
        Some(password) => url.replace(&format!(":{password}@"), &format!(":{REDACTED}@")),
        None => url.to_owned(),
    }
}

/// Restores the password of each URL that is the redacted form of a URL in `present`.
pub(crate) fn restore(given: &mut Value, mut present: Value) -> Result<(), String> {
    let present = strings(&mut present);
    for url in strings(given) {
        if let Some(present) = present.iter().find(|present| redacted(present) == *url) {
            url.clone_from(present);
        } else if password(url) == Some(REDACTED) {
            return Err(format!(
                "{REDACTED} in {url} is a redacted password from a response: specify the password itself"
            ));
        }
    }
    Ok(())
}

/// All strings in a value.
pub(crate) fn strings(value: &mut Value) -> Vec<&mut String> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(items) => items.iter_mut().flat_map(strings).collect(),
        Value::Object(entries) => entries.values_mut().flat_map(strings).collect(),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_passwords_of_urls_are_redacted() {
        for (url, expected) in [
            ("http://ann:wort@db:8086/x", "http://ann:xxxxx@db:8086/x"),
            ("tcp://:w:o@r%40t@db", "tcp://:xxxxx@db"),
            ("http://ann:wort#1@db", "http://ann:xxxxx@db"),
            ("http://ann@db:8086", "http://ann@db:8086"),
            ("http://ann:@db", "http://ann:@db"),
            ("http://db:8086/a:b@c", "http://db:8086/a:b@c"),
            ("http://db:8086?to=a:b@c", "http://db:8086?to=a:b@c"),
            ("ann:wort@db", "ann:wort@db"),
            ("", ""),
        ] {
            assert_eq!(redacted(url), expected);
        }
    }
}
