//! Tells console paths from API paths, and turns errors into console pages.

use crate::reply::{Content, Reply};
use console::{Frame, Place};
use http::request::Parts;
use http::{HeaderName, Method, StatusCode};

/// Checks a script while somebody types.
pub const CHECK: &str = "/console/check";

/// Says what can stand at the cursor.
pub const COMPLETE: &str = "/console/complete";

pub const LOGIN: &str = "/console/login";
pub const LOGOUT: &str = "/console/logout";

/// Browsers say with it whether a link of another site led here.
const FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

/// True for requests that the editor makes while somebody types. They change nothing.
pub fn is_typing(path: &str) -> bool {
    [CHECK, COMPLETE].contains(&path)
}

pub fn is_page(path: &str) -> bool {
    path == "/" || path.strip_prefix("/console").is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Pages for people who are not logged in, and the files that these need.
pub fn is_open_page(path: &str) -> bool {
    ["/", LOGIN, LOGOUT].contains(&path) || path.starts_with("/console/assets/")
}

/// Leads somebody without a session to the login, and then back. A form is answered with a page that says how
/// to send it again.
pub fn log_in_first(parts: &Parts) -> Reply {
    let address = parts.uri.path_and_query().map_or("", |address| address.as_str());
    let came_from = parts.headers.get(FETCH_SITE).map(|site| site.as_bytes());
    if parts.method == Method::GET && came_from.is_some_and(|site| site == b"cross-site") {
        // The browser keeps the cookie back when a link in a mail or a chat leads here. It sends it when this page loads itself.
        let page = "<!DOCTYPE html><meta http-equiv=\"refresh\" content=\"0\"><title>Farad</title>";
        return Reply::new(StatusCode::OK, Content::Page, page);
    }
    if parts.method == Method::POST && !is_typing(parts.uri.path()) {
        let frame = Frame { title: "Logged out", place: Place::Other, user: None, is_live: false };
        // With 401, the browser would ask for a password by itself.
        let page = console::page(&frame, &console::login::logged_out());
        return Reply::new(StatusCode::FORBIDDEN, Content::Page, page);
    }
    let back = if parts.method == Method::GET { address } else { "" };
    Reply::see_other(&console::url::page(&["login"], &[("back", back)]))
}

/// An error of the API as a page for a user. Other answers stay as they are.
pub fn readable(reply: Reply, user: Option<&str>) -> Reply {
    if reply.content != Content::Json || reply.status.is_success() {
        return reply;
    }
    let text = reply.error_text();
    let title = reply.status.canonical_reason().unwrap_or("Error");
    let frame = Frame { title, place: Place::Other, user, is_live: false };
    let body = console::page(&frame, &console::frame::failed(title, &text));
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
