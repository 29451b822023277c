//! Escapes the values in URLs and MQTT topics, so that data cannot redirect a request or make it invalid.

use gofmt::url::{escape_where, is_escape_at};

use crate::marked::{MarkedText, Origin};

impl MarkedText {
    /// The text as a URL. In values, `/` and existing `%XX` escapes stay. A value at the very beginning supplies the
    /// URL itself and is not changed.
    pub fn to_url(&self) -> String {
        let mut url = String::new();
        let mut scanned = 0;
        let mut slashes = 0;
        let mut in_query = false;
        for (origin, text) in self.parts() {
            slashes += url[scanned..].matches('/').count();
            in_query |= url[scanned..].contains(['?', '#']);
            scanned = url.len();
            if origin == Origin::Author || url.is_empty() {
                url.push_str(text);
                continue;
            }

            // URL parsers resolve `%2E%2E` too, so dots cannot be encoded.
            let text = if in_query { text.to_owned() } else { without_dot_segments(text) };
            if origin == Origin::UrlEncoded {
                url.push_str(&text);
                continue;
            }

            let in_host = slashes <= 2 && !in_query;
            url.push_str(&escape_where(&text, |at, c| match c {
                '?' | '#' | '+' | '\\' | ' ' => true,
                '&' | ';' => in_query,
                '@' => in_host,
                '%' => !is_escape_at(&text, at),
                c => c.is_ascii_control(),
            }));
        }
        url
    }

    /// The text as an MQTT topic. MQTT has no escapes, so `_` replaces wildcards and characters that brokers reject.
    pub fn to_mqtt_topic(&self) -> String {
        let is_noncharacter =
            |c: char| matches!(c, '\u{fdd0}'..='\u{fdef}') || u32::from(c) & 0xfffe == 0xfffe;
        let is_unsafe = |c: char| matches!(c, '+' | '#' | '?') || c.is_control() || is_noncharacter(c);
        let parts = self.parts().into_iter().map(|(origin, text)| match origin {
            Origin::Author => text.to_owned(),
            _ => without_dot_segments(text).replace(is_unsafe, "_"),
        });
        parts.collect()
    }
}

/// Replaces the segments `.` and `..` by underscores, also where dots or slashes are percent-encoded.
fn without_dot_segments(path: &str) -> String {
    fn replace(text: &str, separators: &[&str]) -> String {
        if let [separator, others @ ..] = separators {
            let segments: Vec<String> = text.split(separator).map(|part| replace(part, others)).collect();
            return segments.join(separator);
        }
        match text.to_ascii_lowercase().replace("%2e", ".").as_str() {
            "." => "_".to_owned(),
            ".." => "__".to_owned(),
            _ => text.to_owned(),
        }
    }

    replace(path, &["/", "%2F", "%2f"])
}
