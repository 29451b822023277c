//! A rule about who reaches the API, which asks for no password.

use super::format::{list, warning};
use crate::{ClusterStatus, Problem};
use std::collections::BTreeMap;

/// The harm that people can do to the server's machine with a kind of handler or node.
const ABILITIES: &[(&str, &str)] =
    &[("exec", "run programs"), ("log", "write files"), ("sideload", "read files")];

/// That whoever reaches the API of `servers` can use these kinds, and what to do about it.
pub fn open_api(servers: &str, kinds: &[String]) -> Problem {
    let able = ABILITIES.iter().filter(|(kind, _)| kinds.iter().any(|open| open == kind));
    let able: Vec<&str> = able.map(|(_, ability)| *ability).collect();
    warning(
        format!(
            "anyone who can reach the API of {servers} can {} there: authentication is disabled",
            list(&able, "and")
        ),
        format!(
            "restrict access to it: [http] bind-address = \"127.0.0.1:9092\", a firewall, or in a container a port published on 127.0.0.1; or start with -disable-handlers {}",
            kinds.join(",")
        ),
    )
}

pub(super) fn open(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let mut servers: BTreeMap<&[String], Vec<&str>> = BTreeMap::new();
    for member in status.members.iter().filter(|member| !member.exposed_handlers.is_empty()) {
        servers.entry(&member.exposed_handlers).or_default().push(status.name(&member.id));
    }
    found.extend(servers.iter().map(|(kinds, names)| open_api(&list(names, "and"), kinds)));
}
