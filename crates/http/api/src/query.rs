//! The query of a request, read as Go's `net/url` does.

pub use gofmt::url::unescape;
use std::borrow::Cow;

/// The first value of a key; `None` when it is not there.
pub fn get<'a>(query: &'a str, key: &str) -> Option<Cow<'a, str>> {
    all(query, key).next()
}

/// All values of a key, in their order.
pub fn all<'a>(query: &'a str, key: &str) -> impl Iterator<Item = Cow<'a, str>> {
    pairs(query).filter_map(move |(name, value)| (name == key).then_some(value))
}

/// All keys with their values. Those that Go refuses are skipped: with a semicolon or an invalid escape.
pub fn pairs(query: &str) -> impl Iterator<Item = (Cow<'_, str>, Cow<'_, str>)> {
    let parts = query.split('&').filter(|part| !part.is_empty() && !part.contains(';'));
    let pairs = parts.map(|part| part.split_once('=').unwrap_or((part, "")));
    pairs.filter_map(|(key, value)| Some((unescape(key, true)?, unescape(value, true)?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values() {
        for (query, key, expected) in [
            ("db=a&rp=b", "rp", vec!["b"]),
            ("db=a&db=b&x=c", "db", vec!["a", "b"]),
            ("db", "db", vec![""]),
            ("d%62=%C2%B5+x", "db", vec!["µ x"]),
            ("db=%zz&db=1", "db", vec!["1"]),
            ("db=a;b&db=c", "db", vec!["c"]),
            ("&&db=a=b", "db", vec!["a=b"]),
            ("", "db", vec![]),
            ("db=%ff%", "db", vec![]),
            ("db=%ff", "db", vec!["\u{fffd}"]),
        ] {
            assert_eq!(all(query, key).collect::<Vec<_>>(), expected, "{query}");
        }
    }

    proptest::proptest! {
        #[test]
        fn any_text_is_read(text in ".*") {
            let _ = all(&text, "a").count();
            let _ = unescape(&text, false);
        }
    }
}
