//! Rules about rejected peer traffic: mismatched secrets, clocks, clusters or versions.

use super::format::warning;
use crate::{ClusterStatus, Problem};
use std::collections::BTreeMap;

/// Why a member rejected traffic. Gossip and RPC have separate keys in the status, even for the same cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    // Gossip packets.
    WrongKey,
    WrongCluster,
    Malformed,
    OtherVersion,
    TooOld,
    Twin,

    // RPC calls.
    Secret,
    Certificate,
    Cluster,
    Version,
    Other,
}

impl Rejection {
    const ALL: [Self; 11] = [
        Self::WrongKey,
        Self::WrongCluster,
        Self::Malformed,
        Self::OtherVersion,
        Self::TooOld,
        Self::Twin,
        Self::Secret,
        Self::Certificate,
        Self::Cluster,
        Self::Version,
        Self::Other,
    ];

    /// The key of its counter in the status.
    pub fn key(self) -> &'static str {
        match self {
            Self::WrongKey => "wrong_key",
            Self::WrongCluster => "wrong_cluster",
            Self::Malformed => "malformed",
            Self::OtherVersion => "other_version",
            Self::TooOld => "too_old",
            Self::Twin => "twin",
            Self::Secret => "secret",
            Self::Certificate => "certificate",
            Self::Cluster => "cluster",
            Self::Version => "version",
            Self::Other => "other",
        }
    }

    /// A newer member may report a key that this version does not know.
    fn from_key(key: &str) -> Self {
        Self::ALL.into_iter().find(|rejection| rejection.key() == key).unwrap_or(Self::Other)
    }

    fn hint(self) -> &'static str {
        match self {
            Self::WrongKey => {
                "the sender has a different secret: compare [cluster] shared-secret (KAPACITOR_CLUSTER_SHARED_SECRET) on all members"
            }
            Self::WrongCluster | Self::Cluster => {
                "a member of another cluster uses an address of this one: compare [cluster] peers on all members, and look at kapacitorctl member list of both"
            }
            Self::Malformed | Self::Other => {
                "something else sends to this port: close it to all but the members"
            }
            Self::OtherVersion | Self::Version => {
                "a member speaks another protocol: run compatible versions on all members"
            }
            Self::TooOld => "clocks differ by minutes: synchronise them on all members (NTP, chrony)",
            Self::Twin => {
                "two members have the same name, gossip address or data directory: give each its own hostname and [cluster] advertise-address, and empty a directory that was copied"
            }
            Self::Secret => {
                "the caller has a different secret: compare [cluster] shared-secret (KAPACITOR_CLUSTER_SHARED_SECRET) on all members"
            }
            Self::Certificate => {
                "compare the certificate authority, the names in the certificates and their expiry dates with the advertised host names ([rpc] ssl-ca, ssl-cert and ssl-key)"
            }
        }
    }
}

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
        let hint = Rejection::from_key(reason).hint();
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
