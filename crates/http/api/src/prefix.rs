//! The path below which a reverse proxy serves this server. Routes and pages know nothing of it: it is removed from requests
//! and added to responses here.

use crate::reply::{Content, Reply};
use http::header::{LOCATION, SET_COOKIE};
use http::{HeaderValue, Uri};

/// The attributes in which pages have addresses that browsers follow.
const ATTRIBUTES: [&str; 6] = ["href", "src", "action", "formaction", "data-check", "data-complete"];

/// Empty, or a path that begins with a slash and does not end with one.
#[derive(Clone, Debug, Default)]
pub struct Prefix(String);

impl Prefix {
    /// `external_url` may be empty. Its path must need no escaping in a page.
    pub fn of(external_url: &str) -> Prefix {
        let url = external_url.parse::<Uri>().unwrap_or_default();
        Prefix(url.path().trim_end_matches('/').to_owned())
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }

    /// The URI without the prefix, if the proxy has left it there. The prefix `/kapacitor` is ambiguous, so a path that
    /// is already a route stays unchanged.
    pub(crate) fn removed(&self, uri: &Uri, is_route: impl Fn(&str) -> bool) -> Option<Uri> {
        if self.0.is_empty() {
            return None;
        }

        let rest = uri.path().strip_prefix(&self.0)?;
        if (!rest.is_empty() && !rest.starts_with('/')) || is_route(uri.path()) {
            return None;
        }
        let query = uri.query().map_or_default(|query| format!("?{query}"));
        format!("/{}{query}", rest.trim_start_matches('/')).parse().ok()
    }

    pub(crate) fn added_to_reply(&self, mut reply: Reply) -> Reply {
        if self.0.is_empty() {
            return reply;
        }

        for (name, value) in &mut reply.headers {
            let changed = match value.to_str() {
                Ok(path) if *name == LOCATION && path.starts_with('/') => format!("{}{path}", self.0),
                Ok(cookie) if *name == SET_COOKIE => {
                    cookie.replace("; Path=/", &format!("; Path={}/", self.0))
                }
                _ => continue,
            };
            *value = HeaderValue::try_from(changed).unwrap_or_else(|_| value.clone());
        }

        if reply.content == Content::Page {
            reply.body = self.added_to_page(String::from_utf8_lossy(&reply.body).into_owned()).into();
        }
        reply
    }

    /// Users' text is left alone, because its quotes are escaped.
    pub fn added_to_page(&self, mut page: String) -> String {
        if self.0.is_empty() {
            return page;
        }

        for name in ATTRIBUTES {
            page = page.replace(&format!(" {name}=\"/console"), &format!(" {name}=\"{}/console", self.0));
        }
        page
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_is_removed_once_and_only_as_a_whole() {
        let prefix = Prefix::of("https://ops.example/kapacitor/");
        for (uri, expected) in [
            ("/kapacitor", Some("/")),
            ("/kapacitor/console?q=a", Some("/console?q=a")),
            ("/kapacitor/kapacitor/v1/tasks", Some("/kapacitor/v1/tasks")),
            ("/kapacitor/v1/tasks", None),
            ("/kapacitors/console", None),
            ("/console", None),
        ] {
            let removed = prefix.removed(&Uri::from_static(uri), |path| path == "/kapacitor/v1/tasks");
            assert_eq!(removed.map(|uri| uri.to_string()).as_deref(), expected, "{uri}");
        }
    }
}
