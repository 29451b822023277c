//! Single sign-on through a reverse proxy that authenticates users and names them in a header.

use super::groups::{Groups, is_valid_name};
use catalog::User;
use http::{HeaderMap, HeaderName};
use ipnet::IpNet;
use std::net::IpAddr;

#[derive(Clone, Debug)]
pub struct TrustedProxy {
    networks: Vec<IpNet>,
    user_header: HeaderName,
    groups_header: Option<HeaderName>,
}

impl TrustedProxy {
    /// `None` if nothing is configured. The error names the configuration key.
    pub fn new(addresses: &[String], user_header: &str, groups_header: &str) -> Result<Option<Self>, String> {
        if addresses.is_empty() && user_header.is_empty() && groups_header.is_empty() {
            return Ok(None);
        }
        if addresses.is_empty() || user_header.is_empty() {
            return Err("auth.proxy-addresses and auth.proxy-user-header must be set together".to_owned());
        }

        let network = |text: &String| {
            text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)).map_err(|_| {
                format!(
                    "auth.proxy-addresses: {text:?} is not an IP address or a network such as 10.0.0.0/24"
                )
            })
        };

        let header = |key: &str, name: &str| {
            HeaderName::try_from(name).map_err(|_| format!("auth.{key}: {name:?} is not a header name"))
        };
        let groups_header = Some(groups_header).filter(|name| !name.is_empty());

        Ok(Some(TrustedProxy {
            networks: addresses.iter().map(network).collect::<Result<_, _>>()?,
            user_header: header("proxy-user-header", user_header)?,
            groups_header: groups_header.map(|name| header("proxy-groups-header", name)).transpose()?,
        }))
    }

    /// The user that a request names, if any. `peer` is the address of the connection, never one from a header.
    pub fn user(&self, headers: &HeaderMap, peer: IpAddr, groups: &Groups) -> Result<Option<User>, String> {
        let header = &self.user_header;
        let mut names = headers.get_all(header).iter().filter(|name| !name.is_empty());
        let Some(name) = names.next() else { return Ok(None) };

        let peer = peer.to_canonical();
        if !self.networks.iter().any(|network| network.contains(&peer)) {
            return Err(format!(
                "{peer} may not send the header {header}: it is not in [auth] proxy-addresses"
            ));
        }

        // A proxy that appends to the client's headers instead of replacing them would let the client choose.
        let mut lists = self.groups_header.iter().flat_map(|header| headers.get_all(header));
        let list = lists.next().and_then(|list| str::from_utf8(list.as_bytes()).ok()).unwrap_or_default();
        if names.next().is_some() || lists.next().is_some() {
            return Err("the proxy must send its user and groups headers only once".to_owned());
        }

        let name = str::from_utf8(name.as_bytes()).ok().filter(|name| is_valid_name(name));
        let name = name.ok_or_else(|| format!("the header {header} does not contain a valid user name"))?;
        let member_of: Vec<String> = list.split(',').map(|group| group.trim().to_owned()).collect();
        Ok(Some(groups.user(name, &member_of)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incomplete_or_invalid_settings_are_refused() {
        for (addresses, user, groups, expected) in [
            ("", "X-User", "", "must be set together"),
            ("10.0.0.1", "", "X-Groups", "must be set together"),
            ("proxy.example", "X-User", "", "auth.proxy-addresses: \"proxy.example\""),
            ("10.0.0.0/24", "X-User", "X Groups", "auth.proxy-groups-header"),
        ] {
            let addresses: Vec<String> = addresses.split_whitespace().map(str::to_owned).collect();
            let error = TrustedProxy::new(&addresses, user, groups).expect_err(expected);
            assert!(error.contains(expected), "{error}");
        }
    }
}
