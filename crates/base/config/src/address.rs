//! The addresses that secrets are sent to: which host an address names, and how much of a secret URL is shown.

use std::collections::BTreeSet;

/// Replaces a secret in strings and maps.
pub(crate) const HIDDEN: &str = "(hidden)";

/// The hosts that some addresses name. A host includes the scheme and the port, if its address has them.
///
/// The comparison is textual, and errs on the safe side: two spellings of one host may differ, but two hosts are never equal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hosts(BTreeSet<String>);

impl Hosts {
    /// Adds the host of a URL or of `host:port`. An empty address names none.
    pub fn add(&mut self, address: &str) {
        if !address.is_empty() {
            self.0.insert(host(address));
        }
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// A host that a template chooses is the whole URL, so these strings must not be displayed.
    pub fn iter(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    pub fn includes(&self, others: &Hosts) -> bool {
        self.0.is_superset(&others.0)
    }

    /// Whether a secret that the API has stored for these hosts may go to `new`. A secret that was stored before any address
    /// goes to the first one. It must therefore never lose all of its hosts, or two changes could move it anywhere.
    pub fn may_become(&self, new: &Hosts) -> bool {
        self.is_empty() || (!new.is_empty() && self.includes(new))
    }
}

impl<A: AsRef<str>> FromIterator<A> for Hosts {
    fn from_iter<I: IntoIterator<Item = A>>(addresses: I) -> Hosts {
        let mut hosts = Hosts::default();
        for address in addresses {
            hosts.add(address.as_ref());
        }
        hosts
    }
}

fn host(address: &str) -> String {
    let (scheme, rest) = split_scheme(address);
    // URL parsers read a backslash as a slash.
    let authority = rest.split(['/', '\\', '?', '#']).next().unwrap_or_default();
    let is_template = scheme.contains("{{") || authority.contains("{{");
    if scheme.is_empty() || authority.trim().is_empty() || is_template {
        return address.to_owned();
    }

    let host = authority.rsplit('@').next().unwrap_or_default().to_ascii_lowercase();
    let scheme = scheme.to_ascii_lowercase();
    let default_port = match scheme.as_str() {
        "http://" => ":80",
        "https://" => ":443",
        _ => "",
    };
    format!("{scheme}{}", host.trim_suffix(default_port))
}

/// The scheme with its `://`, which is empty if the address has none, and the rest.
fn split_scheme(address: &str) -> (&str, &str) {
    match address.find("://") {
        Some(at) if !address[..at].contains(['/', '?']) => address.split_at(at + "://".len()),
        _ => ("", address),
    }
}

/// A URL with only its scheme and host. The token of a webhook may be in any other part. The URL may be a template.
pub fn shown_url(url: &str) -> String {
    let (scheme, rest) = split_scheme(url);
    let authority = rest.split(['/', '?']).next().unwrap_or_default();
    let (login, rest) = match authority.rfind('@') {
        Some(at) => (format!("{HIDDEN}@"), &rest[at + 1..]),
        None => (String::new(), rest),
    };

    let (host, path) = rest.split_at(rest.find(['/', '\\', '?', '#']).unwrap_or(rest.len()));
    match path {
        "" | "/" => format!("{scheme}{login}{host}{path}"),
        _ => format!("{scheme}{login}{host}/{HIDDEN}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_compared_by_their_hosts() {
        for (stored, other, is_same) in [
            ("https://good/a", "HTTPS://me:pw@Good:443/b?c", true),
            ("https://good/a", "https://good/{{ .ID }}", true),
            ("https://good/a", "http://good/a", false),
            ("https://good/a", "https://good:8443/a", false),
            ("https://good/a", "https://good.other/a", false),
            ("https://good/a", "https://good@other/a", false),
            ("https://good/a", "https://other\\@good/a", false),
            ("https://good/a", "https://other#@good/a", false),
            ("https://good/a", "https://other?@good/a", false),
            ("https://good/a", "https://{{ .Tags.host }}@good/a", false),
            ("https://{{ .Tags.host }}/a", "https://{{ .Tags.host }}/b", false),
            ("https:///good", "https:///other", false),
            ("https:/good", "https:/other", false),
            ("good:25", "good:25", true),
            ("good:25", "other:25", false),
        ] {
            assert_eq!(Hosts::from_iter([stored]) == Hosts::from_iter([other]), is_same, "{other}");
        }
    }

    #[test]
    fn only_scheme_and_host_are_shown() {
        for (url, expected) in [
            ("https://hooks.example/services/T0/B0/s3cret", "https://hooks.example/(hidden)"),
            ("http://a:80?token=s3cret", "http://a:80/(hidden)"),
            ("http://a#s3cret", "http://a/(hidden)"),
            ("http://me:s3cret#1@a/", "http://(hidden)@a/"),
            ("http://s3cret@a/b@c", "http://(hidden)@a/(hidden)"),
            ("http://{{ .Tags.host }}/s3cret", "http://{{ .Tags.host }}/(hidden)"),
            ("a/s3cret?next=http://b", "a/(hidden)"),
            ("http://a:80", "http://a:80"),
            ("{{ .ID }}", "{{ .ID }}"),
            ("", ""),
        ] {
            assert_eq!(shown_url(url), expected);
            assert_eq!(shown_url(expected), expected);
        }
    }
}
