//! The proxy that `HTTP_PROXY` and its relatives name. As in Go, it never gets requests for loopback addresses, which would
//! lead to the proxy's own machine.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use gofmt::url::escape;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use reqwest::{ClientBuilder, Url};
use std::net::IpAddr;
use std::sync::LazyLock;

static ENVIRONMENT: LazyLock<Matcher> = LazyLock::new(Matcher::from_system);

/// Replaces reqwest's own use of the environment, which has no exception for loopback.
pub fn environment_proxy() -> reqwest::Proxy {
    reqwest::Proxy::custom(proxy_for)
}

/// Installs [`environment_proxy`] only if there is one, because reqwest then parses each request's URL several more times.
pub(crate) fn configure(builder: ClientBuilder) -> ClientBuilder {
    let variables = ["HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "https_proxy", "ALL_PROXY", "all_proxy"];
    if variables.iter().any(|name| std::env::var_os(name).is_some()) {
        builder.proxy(environment_proxy())
    } else {
        builder.no_proxy()
    }
}

/// The URL of the environment's proxy for a request, with its credentials.
pub(crate) fn proxy_for(url: &Url) -> Option<Url> {
    choose(&ENVIRONMENT, url)
}

fn choose(proxies: &Matcher, url: &Url) -> Option<Url> {
    if is_loopback(url.host_str()?) {
        return None;
    }

    let chosen = proxies.intercept(&url.as_str().parse().ok()?)?;
    let mut proxy = Url::parse(&chosen.uri().to_string()).ok()?;
    if let Some((user, password)) = login(&chosen) {
        proxy.set_username(&escape(&user)).ok()?;
        proxy.set_password(Some(&escape(&password))).ok()?;
    }
    Some(proxy)
}

fn is_loopback(host: &str) -> bool {
    match host.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(address) => address.to_canonical().is_loopback(),
        Err(_) => host.trim_end_matches('.') == "localhost",
    }
}

/// The user and the password. The matcher has those of an HTTP proxy only as a header.
fn login(proxy: &Intercept) -> Option<(String, String)> {
    if let Some((user, password)) = proxy.raw_auth() {
        return Some((user.to_owned(), password.to_owned()));
    }

    let encoded = proxy.basic_auth()?.as_bytes().strip_prefix(b"Basic ")?;
    let decoded = String::from_utf8(STANDARD.decode(encoded).ok()?).ok()?;
    let (user, password) = decoded.split_once(':')?;
    Some((user.to_owned(), password.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(proxy: &str, url: &str) -> Option<String> {
        let proxies = Matcher::builder().all(proxy).no("intern.example").build_lossy();
        choose(&proxies, &Url::parse(url).expect("a URL")).map(String::from)
    }

    #[test]
    fn loopback_and_listed_hosts_bypass_the_proxy() {
        let proxy = "http://proxy:3128/";
        for host in [
            "localhost",
            "LocalHost.",
            "127.0.0.1",
            "127.8.9.1",
            "[::1]",
            "[::ffff:127.0.0.1]",
            "intern.example",
        ] {
            assert_eq!(chosen(proxy, &format!("http://{host}:9092/")), None, "{host}");
        }
        for host in ["localhost.example", "127.0.0.1.example", "192.0.2.1"] {
            assert_eq!(chosen(proxy, &format!("https://{host}/")).as_deref(), Some(proxy), "{host}");
        }
    }

    #[test]
    fn a_proxy_keeps_its_credentials() {
        for proxy in ["http://me:a%40%3A%2541@proxy:3128/", "socks5h://me:a%40b@proxy:1080/"] {
            assert_eq!(chosen(proxy, "http://db.example/").as_deref(), Some(proxy));
        }
    }
}
