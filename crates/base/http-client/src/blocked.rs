//! Networks that HTTP requests must not reach (`kapacitord -blacklist-cidrs`). Users who define tasks choose URLs, and
//! the server may reach services that those users cannot.

use ipnet::IpNet;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::{RequestBuilder, Response, Url};
use std::error::Error;
use std::net::{IpAddr, SocketAddr};
use std::sync::OnceLock;
use tokio::net::lookup_host;

/// Loopback, private and link-local networks.
const PRIVATE: [&str; 9] = [
    "0.0.0.0/8",
    "10.0.0.0/8",
    "127.0.0.0/8",
    "169.254.0.0/16",
    "172.16.0.0/12",
    "192.168.0.0/16",
    "::/127",
    "fc00::/7",
    "fe80::/10",
];

/// Stands for a blocked address that a URL names, so that the resolver refuses the request.
const BLOCKED_HOST: &str = "blocked.invalid";

static BLOCKED: OnceLock<Vec<IpNet>> = OnceLock::new();

/// Blocks networks for all clients that are made from now on: CIDRs separated by commas, or `private`. Only the first call counts.
pub fn block(networks: &str) -> Result<(), String> {
    // Cannot fail: the process calls this once.
    let _ = BLOCKED.set(parse(networks)?);
    Ok(())
}

fn parse(networks: &str) -> Result<Vec<IpNet>, String> {
    let names = if networks == "private" { PRIVATE.join(",") } else { networks.to_owned() };
    let parse = |name: &str| {
        let wrong =
            |_| format!("improper CIDR {name:?}: write 10.0.0.0/8, or private for all private networks");
        name.trim().parse().map_err(wrong)
    };
    names.split(',').map(parse).collect()
}

fn is_in(networks: &[IpNet], address: IpAddr) -> bool {
    let address = address.to_canonical();
    networks.iter().any(|network| network.contains(&address))
}

pub fn is_blocked(address: IpAddr) -> bool {
    BLOCKED.get().is_some_and(|networks| is_in(networks, address))
}

/// The address that a URL names in place of a host.
fn literal(url: &Url) -> Option<IpAddr> {
    url.host_str()?.trim_matches(['[', ']']).parse().ok()
}

pub fn names_blocked(url: &Url) -> bool {
    literal(url).is_some_and(is_blocked)
}

/// Sends a request, unless it would go to a blocked network. Requests to URLs that users choose must use this.
pub async fn send(request: RequestBuilder) -> reqwest::Result<Response> {
    let (client, request) = request.build_split();
    let mut request = request?;
    if names_blocked(request.url()) {
        // Cannot fail: the URL has a host already.
        let _ = request.url_mut().set_host(Some(BLOCKED_HOST));
    }

    crate::reachability::report_http(request.url());
    let response = client.execute(request).await?;
    crate::reachability::report_reached();
    Ok(response)
}

/// The system's resolver, without blocked addresses. Connections are made to what it returns, so a name cannot lead elsewhere a
/// moment later.
pub struct Resolver;

impl Resolver {
    pub fn if_needed() -> Option<Resolver> {
        BLOCKED.get().map(|_| Resolver)
    }
}

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            let refused =
                || Box::<dyn Error + Send + Sync>::from("the address is blocked (-blacklist-cidrs)");
            if name.as_str() == BLOCKED_HOST {
                return Err(refused());
            }

            let found: Vec<SocketAddr> = lookup_host((name.as_str(), 0)).await?.collect();
            let allowed: Vec<SocketAddr> =
                found.iter().copied().filter(|address| !is_blocked(address.ip())).collect();
            if allowed.is_empty() && !found.is_empty() {
                return Err(refused());
            }

            Ok(Box::new(allowed.into_iter()) as Addrs)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn networks_are_blocked() {
        for (networks, address, expected) in [
            ("private", "127.0.0.1", true),
            ("private", "0.0.0.0", true),
            ("private", "172.31.255.255", true),
            ("private", "172.32.0.0", false),
            ("private", "169.254.169.254", true),
            ("private", "::1", true),
            ("private", "::ffff:10.0.0.1", true),
            ("private", "2001:db8::1", false),
            ("10.1.0.0/16, 2001:db8::/32", "10.1.2.3", true),
            ("10.1.0.0/16, 2001:db8::/32", "10.2.0.1", false),
            ("10.1.0.0/16, 2001:db8::/32", "2001:db8::1", true),
        ] {
            let networks = parse(networks).expect("good networks");
            assert_eq!(is_in(&networks, address.parse().expect("an address")), expected, "{address}");
        }

        for wrong in ["10.0.0.0", "10.0.0.0/33", "", "10.0.0.0/8,,", "host/8"] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }
}
