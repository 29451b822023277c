//! Reads and sets the console's cookies.

use http::header::COOKIE;
use http::request::Parts;

pub(super) const SESSION: &str = "farad-session";

pub fn get<'p>(parts: &'p Parts, name: &str) -> Option<&'p str> {
    let headers = parts.headers.get_all(COOKIE).iter().filter_map(|header| header.to_str().ok());
    let mut cookies =
        headers.flat_map(|header| header.split(';')).filter_map(|cookie| cookie.trim().split_once('='));
    cookies.find(|(other, _)| *other == name).map(|(_, value)| value)
}

/// A `Set-Cookie` value. With `Lax`, browsers send it when a notification's link or a provider's redirect leads here, but
/// not with another site's forms.
pub fn set(name: &str, value: &str, path: &str, is_secure: bool) -> String {
    let secure = if is_secure { "; Secure" } else { "" };
    format!("{name}={value}; Path={path}; HttpOnly; SameSite=Lax{secure}")
}

pub fn set_session(token: &str, is_secure: bool) -> String {
    set(SESSION, token, console_pages::url::ROOT, is_secure)
}

pub fn delete_session() -> String {
    format!("{}; Max-Age=0", set_session("", false))
}
