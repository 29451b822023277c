//! Decides which web pages may use the API. A browser sends a page's requests even to servers that only its
//! user can reach, so the server must check the `Origin` header.

use http::header::{CONTENT_TYPE, FORWARDED, HOST, ORIGIN, VIA};
use http::uri::Authority;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Uri};
use std::net::IpAddr;

pub const X_FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
const X_FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");

/// Types of bodies that a browser sends to another origin without a CORS preflight.
const SIMPLE_TYPES: [&str; 3] = ["application/x-www-form-urlencoded", "multipart/form-data", "text/plain"];

#[derive(Clone, Debug, Default)]
pub struct Origins {
    /// Origins from the configuration; `*` stands for all.
    pub allowed: Vec<String>,
    /// The names that the configuration gives this server.
    pub hosts: Vec<String>,
}

impl Origins {
    /// The value for [`Self::hosts`]. `external_url` may be empty.
    pub fn hosts(hostname: &str, external_url: &str) -> Vec<String> {
        let url = external_url.parse::<Uri>().ok();
        [hostname].into_iter().chain(url.as_ref().and_then(Uri::host)).map(str::to_owned).collect()
    }

    /// Pages of allowed origins may send any request and read the responses.
    pub fn allow(&self, origin: &HeaderValue) -> bool {
        let same = |allowed: &String| {
            allowed == "*" || allowed.trim_end_matches('/').as_bytes().eq_ignore_ascii_case(origin.as_bytes())
        };
        self.allowed.iter().any(same)
    }

    /// Whether a page at this address may make changes without a session.
    pub fn accepts_page(&self, url: &str) -> bool {
        let is_own = url.parse::<Uri>().is_ok_and(|url| url.host().is_some_and(|host| self.is_known(host)));
        is_own || HeaderValue::from_str(url.trim_end_matches('/')).is_ok_and(|origin| self.allow(&origin))
    }

    /// Whether the operator controls the name: it is an address, `localhost`, or in the configuration.
    pub(crate) fn is_own_name(&self, host: &str) -> bool {
        let mut allowed = self.allowed.iter().filter_map(|origin| origin.parse::<Uri>().ok());
        self.is_known(host)
            || allowed.any(|origin| origin.host().is_some_and(|name| name.eq_ignore_ascii_case(host)))
    }

    /// The reason to refuse a request, if there is one. Only browsers send `Origin`.
    pub fn refuse(&self, method: &Method, headers: &HeaderMap) -> Option<String> {
        if method.is_safe() {
            return None;
        }

        let origin = headers.get(ORIGIN)?;
        let by_proxy = || is_from_proxy(method, headers);
        if self.allow(origin) || self.is_own(origin, headers).unwrap_or_else(by_proxy) {
            return None;
        }
        Some(format!(
            "web pages of {:?} may not change anything here; if they should, add it to [http] allowed-origins",
            String::from_utf8_lossy(origin.as_bytes())
        ))
    }

    /// Judges a page that was loaded from the address that it sends to; `None` for other pages. Such a page
    /// is not trusted under a name that anybody can register: the name may have led elsewhere when the page
    /// was loaded (DNS rebinding). It can set any header without a preflight, also those of a proxy.
    fn is_own(&self, origin: &HeaderValue, headers: &HeaderMap) -> Option<bool> {
        match own_host(origin, headers) {
            Err(InvalidHeader) => Some(false),
            Ok(host) => host.map(|host| self.is_known(host.host())),
        }
    }

    fn is_known(&self, host: &str) -> bool {
        let address = host.trim_start_matches('[').trim_end_matches(']');
        let host = host.to_ascii_lowercase();
        address.parse::<IpAddr>().is_ok()
            || host == "localhost"
            || host.ends_with(".localhost")
            || self.hosts.iter().any(|own| own.eq_ignore_ascii_case(&host))
    }
}

/// True if a request comes from a page that was loaded from the address that it sends to, whatever name that has. This is
/// enough where a session is needed: its cookie belongs to the name, so a name that leads here for an attack has none.
pub fn is_same(headers: &HeaderMap) -> bool {
    headers.get(ORIGIN).is_some_and(|origin| matches!(own_host(origin, headers), Ok(Some(_))))
}

/// Whether the browser uses HTTPS, to this server or to a proxy in front of it.
pub fn is_secure(has_tls: bool, headers: &HeaderMap) -> bool {
    has_tls
        || headers
            .get(X_FORWARDED_PROTO)
            .is_some_and(|scheme| scheme.as_bytes().eq_ignore_ascii_case(b"https"))
}

/// The scheme and the host that the browser uses.
pub fn address(has_tls: bool, headers: &HeaderMap) -> String {
    let scheme = if is_secure(has_tls, headers) { "https" } else { "http" };
    format!("{scheme}://{}", headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default())
}

struct InvalidHeader;

/// The host that a request is for, if its page comes from there.
fn own_host(origin: &HeaderValue, headers: &HeaderMap) -> Result<Option<Authority>, InvalidHeader> {
    let origin = origin.to_str().ok().and_then(|origin| origin.parse::<Uri>().ok()).ok_or(InvalidHeader)?;
    let host =
        headers.get(HOST).and_then(|host| Authority::try_from(host.as_bytes()).ok()).ok_or(InvalidHeader)?;
    let usual = if origin.scheme_str() == Some("https") { 443 } else { 80 };
    let same = origin.host().is_some_and(|name| name.eq_ignore_ascii_case(host.host()))
        && origin.port_u16().unwrap_or(usual) == host.port_u16().unwrap_or(usual);
    Ok(same.then_some(host))
}

/// Recognises requests that a proxy such as Chronograf passes on for its own page. To another origin, a
/// browser sends the headers of a proxy or such a body only after a preflight, which fails for pages that are
/// not listed.
fn is_from_proxy(method: &Method, headers: &HeaderMap) -> bool {
    let kind = headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    let kind = kind.split(';').next().unwrap_or_default().trim();
    let is_simple = kind.is_empty() || SIMPLE_TYPES.iter().any(|simple| simple.eq_ignore_ascii_case(kind));
    has_proxy_header(headers) && (*method != Method::POST || !is_simple)
}

pub(crate) fn has_proxy_header(headers: &HeaderMap) -> bool {
    [X_FORWARDED_FOR, FORWARDED, VIA].iter().any(|name| headers.contains_key(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    const JSON: (&str, &str) = ("content-type", "application/json;charset=utf-8");
    const PROXY: (&str, &str) = ("x-forwarded-for", "10.0.0.1");

    #[test]
    fn changes_by_pages() {
        let origins = Origins {
            allowed: vec!["https://dash.example".to_owned(), "http://lan:8080/".to_owned()],
            hosts: Origins::hosts("k-1", "https://farad.example/"),
        };

        for (host, origin, more, allowed) in [
            ("localhost:9092", "https://evil.example", vec![], false),
            ("localhost:9092", "null", vec![], false),
            ("localhost:9092", "http://localhost:8080", vec![], false),
            ("localhost:9092", "https://evil.example", vec![JSON], false),
            ("localhost:9092", "https://dash.example", vec![], true),
            ("localhost:9092", "https://Dash.Example", vec![], true),
            ("localhost:9092", "https://dash.example.evil.example", vec![], false),
            ("localhost:9092", "http://lan:8080", vec![], true),
            // Pages from the same address: a proxy serves them beside the API.
            ("localhost:9092", "http://localhost:9092", vec![], true),
            ("10.0.0.7", "http://10.0.0.7", vec![], true),
            ("10.0.0.7:443", "https://10.0.0.7", vec![], true),
            ("[::1]:9092", "http://[::1]:9092", vec![], true),
            ("K-1:9092", "http://k-1:9092", vec![], true),
            ("farad.example", "https://farad.example", vec![], true),
            ("a.localhost:9092", "http://a.localhost:9092", vec![], true),
            // A name that its owner can lead anywhere.
            ("evil.example:9092", "http://evil.example:9092", vec![], false),
            ("evil.example:9092", "http://evil.example:9092", vec![JSON], false),
            ("evil.example:9092", "http://evil.example:9092", vec![JSON, PROXY], false),
            ("evil.example", "http://evil.example", vec![JSON, PROXY], false),
            ("e%vil.example", "http://e%vil.example", vec![JSON, PROXY], false),
            // Chronograf passes on the headers of its user's browser.
            ("kapacitor:9092", "http://chronograf:8888", vec![JSON, PROXY], true),
            ("kapacitor:9092", "https://evil.example", vec![PROXY], false),
            ("kapacitor:9092", "https://evil.example", vec![PROXY, ("content-type", "Text/Plain; x")], false),
            ("", "https://evil.example", vec![], false),
        ] {
            let mut headers = HeaderMap::new();
            for (name, value) in more.iter().copied().chain([("host", host), ("origin", origin)]) {
                headers.insert(HeaderName::from_static(name), HeaderValue::from_static(value));
            }
            let refusal = origins.refuse(&Method::POST, &headers);
            assert_eq!(refusal.is_none(), allowed, "{host} {origin} {more:?}: {refusal:?}");
            assert_eq!(origins.refuse(&Method::GET, &headers), None, "reading is up to the browser");
        }

        let mut headers = HeaderMap::new();
        headers.insert(HOST, HeaderValue::from_static("evil.example"));
        assert_eq!(origins.refuse(&Method::POST, &headers), None, "no browser");

        headers.insert(ORIGIN, HeaderValue::from_static("https://evil.example"));
        assert!(origins.refuse(&Method::DELETE, &headers).is_some());

        let all = Origins { allowed: vec!["*".to_owned()], ..Origins::default() };
        assert_eq!(all.refuse(&Method::POST, &headers), None);
    }
}
