//! Distinguishes console paths from API paths, and turns errors into console pages.

use crate::reply::{Content, Reply};
use auth::oidc::CALLBACK;
use console_pages::login::Login;
use console_pages::{Frame, Html, Place};
use http::request::Parts;
use http::{Method, StatusCode};

/// Checks a script while somebody types.
pub const CHECK: &str = "/console/check";

/// Lists the completions at the cursor.
pub const COMPLETE: &str = "/console/complete";

pub const LOGIN: &str = "/console/login";
pub const LOGOUT: &str = "/console/logout";

/// True for requests that the editor makes while somebody types. They change nothing.
pub fn is_typing(path: &str) -> bool {
    [CHECK, COMPLETE].contains(&path)
}

pub fn is_page(path: &str) -> bool {
    path == "/" || path.strip_prefix("/console").is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Pages for people who are not logged in, and the files that these need.
pub fn is_open_page(path: &str) -> bool {
    ["/", LOGIN, LOGOUT, "/console/login/sso", CALLBACK].contains(&path)
        || path.starts_with("/console/assets/")
}

/// `address` if it is a console page, or else the first page: a login must not redirect to another site.
pub fn own_page(address: &str) -> &str {
    let below = address.strip_prefix(console_pages::url::ROOT);
    if below.is_some_and(|below| below.starts_with(['/', '?'])) { address } else { console_pages::url::ROOT }
}

/// A page that names no user.
pub fn anonymous(status: StatusCode, title: &str, content: &Html) -> Reply {
    let frame = Frame { title, place: Place::Other, user: None, is_live: false };
    Reply::new(status, Content::Page, console_pages::page(&frame, content))
}

pub fn login(status: StatusCode, login: &Login<'_>) -> Reply {
    anonymous(status, "Log in", &console_pages::login::form(login))
}

/// Redirects a user without a session to the login, and then back. A submitted form gets a page that explains how to send
/// it again.
pub fn log_in_first(parts: &Parts) -> Reply {
    let address = parts.uri.path_and_query().map_or("", |address| address.as_str());
    if parts.method == Method::POST && !is_typing(parts.uri.path()) {
        // With 401, the browser would ask for a password by itself.
        return anonymous(StatusCode::FORBIDDEN, "Logged out", &console_pages::login::logged_out());
    }
    let back = if parts.method == Method::GET { address } else { "" };
    Reply::see_other(&console_pages::url::page(&["login"], &[("back", back)]))
}

/// Renders an API error as a page. Other responses are unchanged.
pub fn readable(reply: Reply, user: Option<&str>) -> Reply {
    if reply.content != Content::Json || reply.status.is_success() {
        return reply;
    }
    let text = reply.error_text();
    let title = reply.status.canonical_reason().unwrap_or("Error");
    let frame = Frame { title, place: Place::Other, user, is_live: false };
    let body = console_pages::page(&frame, &console_pages::frame::failed(title, &text));
    Reply { content: Content::Page, body: body.into(), ..reply }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn which_paths_are_pages() {
        for (path, expected) in [
            ("/", (true, true)),
            ("/console", (true, false)),
            ("/console/tasks/a", (true, false)),
            ("/console/login", (true, true)),
            ("/console/loginx", (true, false)),
            ("/console/assets/1/a.css", (true, true)),
            ("/consoles", (false, false)),
            ("/kapacitor/v1/tasks", (false, false)),
        ] {
            assert_eq!((is_page(path), is_open_page(path)), expected, "{path}");
        }
    }
}
