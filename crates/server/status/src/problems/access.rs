//! A rule about APIs that are exposed without authentication.

use super::format::{list, warning};
use crate::{ClusterStatus, Problem};
use std::collections::BTreeMap;

/// What each kind of handler or node lets a client do on the server's machine.
const ABILITIES: &[(&str, &str)] =
    &[("exec", "run programs"), ("log", "write files"), ("sideload", "read files")];

/// The warning that any client of the API of `servers` can use these kinds.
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
