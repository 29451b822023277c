//! Link-local addresses, where clouds serve the credentials of a machine. Scripts and handlers must not reach them, unless the
//! configuration file permits it.

use hyper_util::client::proxy::matcher::Matcher;
use ipnet::IpNet;
use reqwest::Url;
use std::net::IpAddr;
use std::sync::{LazyLock, OnceLock};

static NETWORKS: LazyLock<[IpNet; 6]> = LazyLock::new(|| {
    [
        "169.254.0.0/16",
        "fe80::/10",
        // The first network again, as IPv4-compatible and NAT64 addresses.
        "::169.254.0.0/112",
        "64:ff9b::169.254.0.0/112",
        // The metadata services of AWS and Google Cloud have unique local IPv6 addresses.
        "fd00:ec2::/64",
        "fd20:ce::254/128",
    ]
    .map(|network| network.parse().expect("a valid network"))
});

static ALLOWED_NETWORKS: OnceLock<Vec<IpNet>> = OnceLock::new();

/// Names and addresses, as [`host_of`] returns them.
static CONFIGURED_HOSTS: OnceLock<Vec<String>> = OnceLock::new();

/// Whether an address is link-local, or that of a cloud's metadata service.
pub fn is_link_local(address: IpAddr) -> bool {
    let address = address.to_canonical();
    NETWORKS.iter().any(|network| network.contains(&address))
}

/// Lets scripts and handlers reach these link-local networks. Only the first call counts.
pub fn allow_link_local(networks: Vec<IpNet>) {
    // Cannot fail: the process calls this once.
    let _ = ALLOWED_NETWORKS.set(networks);
}

/// Lets scripts and handlers reach the hosts of these addresses, whatever they resolve to. Only the first call counts.
pub fn allow_configured_hosts(addresses: &[String]) {
    // The name of a proxy is resolved like that of a receiver.
    let proxies = Matcher::from_system();
    let proxies = ["http://receiver.invalid/", "https://receiver.invalid/"]
        .into_iter()
        .filter_map(|url| url.parse().ok().and_then(|uri| proxies.intercept(&uri)))
        .map(|proxy| proxy.uri().to_string());
    let hosts = addresses.iter().cloned().chain(proxies).filter_map(|address| host_of(&address));

    // Cannot fail: the process calls this once.
    let _ = CONFIGURED_HOSTS.set(hosts.collect());
}

/// Whether a receiver at `host`, which is or resolves to `address`, must not be reached.
pub(crate) fn is_refused(host: &str, address: IpAddr) -> bool {
    let networks = ALLOWED_NETWORKS.get().map_or_default(Vec::as_slice);
    let hosts = CONFIGURED_HOSTS.get().map_or_default(Vec::as_slice);
    Exceptions { networks, hosts }.refuses(host, address)
}

struct Exceptions<'a> {
    networks: &'a [IpNet],
    hosts: &'a [String],
}

impl Exceptions<'_> {
    fn refuses(&self, host: &str, address: IpAddr) -> bool {
        let address = address.to_canonical();
        is_link_local(address)
            && !self.networks.iter().any(|network| network.contains(&address))
            && !self.hosts.iter().any(|configured| configured.eq_ignore_ascii_case(host))
    }
}

/// The host of a URL, of `host:port` or of a bare host, without brackets. An IP address has its usual spelling.
pub(crate) fn host_of(address: &str) -> Option<String> {
    if let Ok(address) = address.parse::<IpAddr>() {
        return Some(address.to_string());
    }
    let url =
        if address.contains("://") { Url::parse(address) } else { Url::parse(&format!("http://{address}")) };
    Some(url.ok()?.host_str()?.trim_matches(['[', ']']).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(address: &str) -> IpAddr {
        address.parse().expect("an address")
    }

    #[test]
    fn link_local_addresses_are_refused_in_every_form() {
        for (address, expected) in [
            ("169.254.169.254", true),
            ("169.254.0.1", true),
            ("::ffff:169.254.169.254", true),
            ("::169.254.169.254", true),
            ("64:ff9b::a9fe:a9fe", true),
            ("fe80::1", true),
            ("febf::1", true),
            ("fd00:ec2::254", true),
            ("fd00:ec2::23", true),
            ("fd20:ce::254", true),
            ("169.255.0.1", false),
            ("127.0.0.1", false),
            ("10.0.0.1", false),
            ("::1", false),
            ("fd00::254", false),
        ] {
            assert_eq!(is_refused("some.name", ip(address)), expected, "{address}");
        }
    }

    #[test]
    fn allowed_networks_are_exceptions() {
        for (network, address, expected) in [
            ("169.254.1.0/24", "169.254.1.2", false),
            ("169.254.1.0/24", "::ffff:169.254.1.2", false),
            ("169.254.1.0/24", "169.254.169.254", true),
            ("169.254.1.2/32", "169.254.1.3", true),
            ("fd00:ec2::254/128", "fd00:ec2::254", false),
        ] {
            let networks: [IpNet; 1] = [network.parse().expect("a network")];
            let exceptions = Exceptions { networks: &networks, hosts: &[] };
            assert_eq!(exceptions.refuses(address, ip(address)), expected, "{network}: {address}");
        }
    }

    #[test]
    fn the_hosts_of_the_configuration_file_are_exceptions() {
        let configured = ["http://Host.Containers.Internal:8080", "169.254.1.3:25", "fe80::1"];
        let hosts: Vec<String> = configured.into_iter().filter_map(host_of).collect();
        let exceptions = Exceptions { networks: &[], hosts: &hosts };
        for (host, address, expected) in [
            ("host.containers.internal", "169.254.1.2", false),
            ("169.254.1.3", "169.254.1.3", false),
            ("fe80::1", "fe80::1", false),
            ("other.name", "169.254.1.2", true),
        ] {
            assert_eq!(exceptions.refuses(host, ip(address)), expected, "{host}");
        }
    }
}
