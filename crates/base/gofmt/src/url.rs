//! Percent-encoding as in Go's `net/url`. Escapes are written with upper-case digits.

use percent_encoding::{percent_decode_str, percent_encode_byte};
use std::borrow::Cow;

/// Escapes everything but the unreserved characters of RFC 3986. The result is valid in a path segment and in a query.
pub fn escape(text: &str) -> String {
    escape_except(text, "-._~")
}

/// `url.QueryEscape`: like [`escape`], but a space becomes `+`.
pub fn query_escape(text: &str) -> String {
    escape_except(text, "-._~ ").replace(' ', "+")
}

/// Escapes everything but ASCII letters, digits and the characters in `kept`.
pub fn escape_except(text: &str, kept: &str) -> String {
    escape_where(text, |_, c| !c.is_ascii_alphanumeric() && !kept.contains(c))
}

/// Escapes only the characters in `special`.
pub fn escape_only(text: &str, special: &str) -> String {
    escape_where(text, |_, c| special.contains(c))
}

/// Escapes the characters that `is_special` selects by byte offset and value.
pub fn escape_where(text: &str, is_special: impl Fn(usize, char) -> bool) -> String {
    let mut out = String::with_capacity(text.len());
    for (at, c) in text.char_indices() {
        if is_special(at, c) {
            out.extend(c.encode_utf8(&mut [0; 4]).bytes().map(percent_encode_byte));
        } else {
            out.push(c);
        }
    }
    out
}

/// `url.PathUnescape`, or with `plus` `url.QueryUnescape`, which reads `+` as a space. Returns `None` if an escape is
/// invalid. Bytes that are not UTF-8 become U+FFFD.
pub fn unescape(text: &str, plus: bool) -> Option<Cow<'_, str>> {
    has_valid_escapes(text).then(|| {
        if plus && text.contains('+') {
            Cow::Owned(unescape_lossy(&text.replace('+', " ")).into_owned())
        } else {
            unescape_lossy(text)
        }
    })
}

/// Decodes the valid escapes and keeps any other `%`. Bytes that are not UTF-8 become U+FFFD.
pub fn unescape_lossy(text: &str) -> Cow<'_, str> {
    percent_decode_str(text).decode_utf8_lossy()
}

/// Returns true if two hexadecimal digits follow every `%`.
pub fn has_valid_escapes(text: &str) -> bool {
    text.match_indices('%').all(|(at, _)| is_escape_at(text, at))
}

/// Returns true if `%` and two hexadecimal digits begin at the byte offset `at`.
pub fn is_escape_at(text: &str, at: usize) -> bool {
    matches!(text.as_bytes().get(at..at + 3), Some([b'%', high, low]) if high.is_ascii_hexdigit() && low.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escaping() {
        let text = "a1-._~ +/%é\n";
        assert_eq!(escape(text), "a1-._~%20%2B%2F%25%C3%A9%0A");
        assert_eq!(query_escape(text), "a1-._~+%2B%2F%25%C3%A9%0A");
        assert_eq!(escape_except(text, "/"), "a1%2D%2E%5F%7E%20%2B/%25%C3%A9%0A");
        assert_eq!(escape_only(text, "%/"), "a1-._~ +%2F%25é\n");
    }

    #[test]
    fn unescaping() {
        assert_eq!(unescape("%C2%b5+%2B", false).as_deref(), Some("µ++"));
        assert_eq!(unescape("%C2%b5+%2B", true).as_deref(), Some("µ +"));
        assert_eq!(unescape("%ff", false).as_deref(), Some("\u{fffd}"));
        for invalid in ["%", "%4", "%zz", "%+1", "%é", "%41%"] {
            assert_eq!(unescape(invalid, true), None, "{invalid}");
        }
        assert_eq!(unescape_lossy("%41%zz+%"), "A%zz+%");
    }
}
