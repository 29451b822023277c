//! Rules about rejected peer traffic: mismatched secrets, clocks, clusters or versions.

use super::format::warning;
use crate::{ClusterStatus, Problem};
use std::collections::BTreeMap;

/// Advice for each rejection reason, matched by substring.
const HINTS: &[(&str, &str)] = &[
    (
        "key",
        "the sender has a different secret: compare [cluster] shared-secret (KAPACITOR_CLUSTER_SHARED_SECRET) on all members",
    ),
    (
        "secret",
        "the caller has a different secret: compare [cluster] shared-secret (KAPACITOR_CLUSTER_SHARED_SECRET) on all members",
    ),
    (
        "certificate",
        "compare the certificate authority, the names in the certificates and their expiry dates with the advertised host names ([rpc] ssl-ca, ssl-cert and ssl-key)",
    ),
    ("old", "clocks differ by minutes: synchronise them on all members (NTP, chrony)"),
    ("clock", "clocks differ by minutes: synchronise them on all members (NTP, chrony)"),
    ("time", "clocks differ by minutes: synchronise them on all members (NTP, chrony)"),
    (
        "twin",
        "two processes are the same member, usually because a data directory was copied: stop one, and start it with an empty data directory",
    ),
    (
        "replay",
        "packets are being replayed: look for a duplicating network or an intruder near the peer ports",
    ),
    (
        "cluster",
        "a member of another cluster uses an address of this one: compare [cluster] peers on all members, and look at kapacitorctl member list of both",
    ),
    ("version", "a member speaks another protocol: run compatible versions on all members"),
];

/// Advice for all other reasons.
const DEFAULT_HINT: &str = "something else sends to this port: close it to all but the members";

pub(super) fn gossip(status: &ClusterStatus, found: &mut Vec<Problem>) {
    if let Some(gossip) = &status.gossip {
        refused(status, "gossip packets", &gossip.rejected_lately, found);
    }
}

pub(super) fn rpc(status: &ClusterStatus, found: &mut Vec<Problem>) {
    if let Some(rpc) = &status.rpc {
        refused(status, "calls of members", &rpc.rejected_lately, found);
    }
}

fn refused(status: &ClusterStatus, what: &str, reasons: &BTreeMap<String, u64>, found: &mut Vec<Problem>) {
    for (reason, number) in reasons {
        let hint =
            HINTS.iter().find(|(part, _)| reason.contains(part)).map_or(DEFAULT_HINT, |(_, advice)| advice);
        found.push(warning(
            format!(
                "{} refused {number} {what} in the last minutes: {}",
                status.member_name,
                reason.replace(['_', '-'], " ")
            ),
            hint,
        ));
    }
}
