//! Addresses that must not be reached. Users who define tasks choose URLs, and the server may reach services that those users
//! cannot. No HTTP request reaches the networks of `kapacitord -blacklist-cidrs`, and no receiver is [link-local](link_local).

use crate::link_local::{self, host_of};
use ipnet::IpNet;
use reqwest::Url;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use std::io;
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

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("the address is blocked (-blacklist-cidrs)")]
    Blocked,
    #[error("the address is link-local: to permit it, add it to the key allow in [farad]")]
    LinkLocal,
}

impl Refusal {
    /// Stands for a refused address that a URL names, so that the resolver refuses the request.
    pub(crate) fn host(self) -> &'static str {
        match self {
            Refusal::Blocked => "blocked.invalid",
            Refusal::LinkLocal => "link-local.invalid",
        }
    }
}

/// Whom a client connects to.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// A server that the operator has chosen, or that a cloud provides.
    Configured,
    /// The receiver of a script or a handler.
    Receiver,
}

impl Target {
    /// Checks an HTTP server at `host`, which is or resolves to `address`.
    pub fn check(self, host: &str, address: IpAddr) -> Result<(), Refusal> {
        if BLOCKED.get().is_some_and(|networks| is_in(networks, address)) {
            return Err(Refusal::Blocked);
        }
        if self == Target::Receiver { check_receiver(host, address) } else { Ok(()) }
    }

    /// Checks the address that a URL has in place of a name. The resolver does not see those.
    pub fn check_url(self, url: &Url) -> Result<(), Refusal> {
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        host.parse().map_or(Ok(()), |address| self.check(host, address))
    }
}

fn check_receiver(host: &str, address: IpAddr) -> Result<(), Refusal> {
    if link_local::is_refused(host, address) { Err(Refusal::LinkLocal) } else { Ok(()) }
}

/// Fails if a receiver's URL or `host:port` has a link-local address in place of a name. Names are not resolved.
pub fn check_link_local(address: &str) -> Result<(), Refusal> {
    let host = host_of(address).unwrap_or_default();
    host.parse().map_or(Ok(()), |address| check_receiver(&host, address))
}

/// Resolves the `host:port` of a receiver that does not use HTTP, and leaves out link-local addresses.
pub async fn resolve_receiver(address: &str) -> io::Result<Vec<SocketAddr>> {
    resolve(address, check_receiver).await
}

/// Resolves `host:port` to the addresses that pass a check. Connections are made to the result, so a name cannot lead
/// elsewhere a moment later.
pub(crate) async fn resolve(
    address: &str,
    check: impl Fn(&str, IpAddr) -> Result<(), Refusal>,
) -> io::Result<Vec<SocketAddr>> {
    let found = lookup_host(address).await?.collect();
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
    permitted(found, |address| check(host, address)).map_err(io::Error::other)
}

/// Fails if the check refuses all addresses.
fn permitted(
    mut addresses: Vec<SocketAddr>,
    check: impl Fn(IpAddr) -> Result<(), Refusal>,
) -> Result<Vec<SocketAddr>, Refusal> {
    let refusal = addresses.iter().find_map(|address| check(address.ip()).err());
    addresses.retain(|address| check(address.ip()).is_ok());
    match refusal {
        Some(refusal) if addresses.is_empty() => Err(refusal),
        _ => Ok(addresses),
    }
}

/// The system's resolver, without the addresses that are refused.
pub struct Resolver(Target);

impl Resolver {
    pub fn if_needed(target: Target) -> Option<Resolver> {
        (target == Target::Receiver || BLOCKED.get().is_some()).then_some(Resolver(target))
    }
}

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        let target = self.0;
        Box::pin(async move {
            let mut refusals = [Refusal::Blocked, Refusal::LinkLocal].into_iter();
            if let Some(refusal) = refusals.find(|refusal| refusal.host() == name.as_str()) {
                return Err(refusal.into());
            }

            let address = format!("{}:0", name.as_str());
            let found = resolve(&address, move |host, address| target.check(host, address)).await?;
            Ok(Box::new(found.into_iter()) as Addrs)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Redirects and proxies get the same check.
    #[test]
    fn only_receivers_cannot_have_link_local_urls() {
        for host in [
            "169.254.169.254",
            "2852039166",
            "0xa9.0xfe.0xa9.0xfe",
            "[::ffff:169.254.169.254]",
            "[fe80::1]",
            "[fd00:ec2::254]",
        ] {
            let url = Url::parse(&format!("http://{host}/latest")).expect("a URL");
            assert_eq!(Target::Receiver.check_url(&url), Err(Refusal::LinkLocal), "{host}");
            assert_eq!(Target::Configured.check_url(&url), Ok(()), "{host}");
            assert_eq!(check_link_local(&format!("{host}:80")), Err(Refusal::LinkLocal), "{host}");
        }
        assert_eq!(check_link_local("http://10.0.0.1/169.254.169.254"), Ok(()));
        assert!(Refusal::LinkLocal.to_string().contains("allow in [farad]"));
    }

    #[test]
    fn a_name_does_not_lead_to_a_link_local_address() {
        let [link_local, private]: [SocketAddr; 2] =
            ["169.254.169.254:80", "10.0.0.1:80"].map(|address| address.parse().expect("an address"));
        let check = |address| Target::Receiver.check("some.name", address);
        assert_eq!(permitted(vec![link_local], check), Err(Refusal::LinkLocal));
        assert_eq!(permitted(vec![link_local, private], check), Ok(vec![private]));
    }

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
