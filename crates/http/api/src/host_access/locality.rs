//! Decides whether the client of a request is local.

use crate::origin::{Origins, has_proxy_header};
use auth::AuthSettings;
use http::HeaderMap;
use http::header::HOST;
use http::request::Parts;
use http::uri::Authority;
use std::net::IpAddr;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Locality {
    /// Authentication is enabled, so the user's permissions decide.
    Authenticated,
    Local,
    Remote(RemoteReason),
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RemoteReason {
    #[error("this request comes from {0}")]
    Address(IpAddr),
    #[error("this request came through a proxy")]
    Proxy,
    /// A remote client can make a task or a handler send any request to the server's own address.
    #[error("this request was sent by a Farad server")]
    Server,
    /// A web page can reach loopback under a name of its own (DNS rebinding).
    #[error("this request names the host {0:?}, which is not the server's hostname")]
    UnknownHost(String),
}

impl Locality {
    /// `peer` is the address of the connection, never one from a header.
    pub fn of(request: &Parts, peer: IpAddr, auth: &AuthSettings, origins: &Origins) -> Locality {
        if auth.required {
            return Locality::Authenticated;
        }
        if !auth.allowed.is_local(peer) {
            return Locality::Remote(RemoteReason::Address(peer.to_canonical()));
        }
        if is_forwarded(&request.headers) {
            return Locality::Remote(RemoteReason::Proxy);
        }
        if request.headers.contains_key(http_client::OUTBOUND) {
            return Locality::Remote(RemoteReason::Server);
        }

        let host = host(request).unwrap_or_default();
        if !origins.is_own_name(&host) {
            return Locality::Remote(RemoteReason::UnknownHost(host));
        }
        Locality::Local
    }

    pub fn is_remote(&self) -> bool {
        matches!(self, Locality::Remote(_))
    }
}

fn is_forwarded(headers: &HeaderMap) -> bool {
    has_proxy_header(headers)
        || headers.keys().any(|name| name.as_str().starts_with("x-forwarded-") || name == "x-real-ip")
}

/// The host that a request names, without its port.
fn host(request: &Parts) -> Option<String> {
    match request.headers.get(HOST) {
        Some(header) => Some(Authority::try_from(header.as_bytes()).ok()?.host().to_owned()),
        None => request.uri.host().map(str::to_owned),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use auth::AllowList;

    fn locality(peer: &str, headers: &[(&str, &str)], required: bool) -> Locality {
        let allowed = AllowList::new(&["10.1.0.0/16".to_owned()]).unwrap();
        let auth = AuthSettings { required, allowed, ..AuthSettings::default() };
        let origins =
            Origins { allowed: vec!["http://lan:9092".to_owned()], hosts: Origins::hosts("k-1", "") };
        let request = headers
            .iter()
            .fold(http::Request::builder(), |request, (name, value)| request.header(*name, *value));
        let (parts, ()) = request.body(()).unwrap().into_parts();
        Locality::of(&parts, peer.parse().unwrap(), &auth, &origins)
    }

    #[test]
    fn a_local_client_has_a_local_address_and_a_known_host() {
        for host in ["localhost:9092", "127.0.0.1", "[::1]:9092", "K-1:9092", "lan:9092"] {
            assert_eq!(locality("127.0.0.1", &[("host", host)], false), Locality::Local, "{host}");
            assert_eq!(locality("10.1.0.9", &[("host", host)], false), Locality::Local, "{host}");
            let remote = Locality::Remote(RemoteReason::Address([10, 2, 0, 9].into()));
            assert_eq!(locality("::ffff:10.2.0.9", &[("host", host)], false), remote, "{host}");
        }

        let unknown = |host: &str| Locality::Remote(RemoteReason::UnknownHost(host.to_owned()));
        assert_eq!(locality("::1", &[("host", "other.example:9092")], false), unknown("other.example"));
        assert_eq!(locality("::1", &[], false), unknown(""));
    }

    #[test]
    fn a_proxy_is_not_local_whomever_it_names() {
        for name in
            ["x-forwarded-for", "x-forwarded-proto", "x-forwarded-host", "x-real-ip", "forwarded", "via"]
        {
            for peer in ["127.0.0.1", "10.1.0.9"] {
                let found = locality(peer, &[("host", "localhost"), (name, "127.0.0.1")], false);
                assert_eq!(found, Locality::Remote(RemoteReason::Proxy), "{peer} {name}");
            }
        }
    }

    #[test]
    fn the_requests_of_a_server_are_not_local() {
        let found = locality("127.0.0.1", &[("host", "localhost"), ("x-farad-outbound", "1")], false);
        assert_eq!(found, Locality::Remote(RemoteReason::Server));
    }

    #[test]
    fn with_authentication_the_address_does_not_matter() {
        assert_eq!(locality("10.2.0.9", &[("via", "proxy")], true), Locality::Authenticated);
    }
}
