//! The metadata that a member advertises.

use crate::carrier::MemberId;
use serde::{Deserialize, Serialize};

/// Longest string in an [`About`], in bytes: a DNS name and a port.
const TEXT_BYTES_MAX: usize = 263;

/// The description of itself that a member sends to the others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct About {
    pub id: MemberId,
    /// The member's host name, such as `kapacitor-1`.
    pub name: String,
    /// Host and port of its gossip.
    pub gossip: String,
    /// Host and port of its peer RPC.
    pub rpc: String,
    /// Address of its API.
    pub api: String,
    /// The id in its data directory.
    pub uuid: String,
    pub version: String,
    /// When its process started, in Unix milliseconds.
    pub started: i64,
}

impl About {
    fn strings(&self) -> [&str; 6] {
        [&self.name, &self.gossip, &self.rpc, &self.api, &self.uuid, &self.version]
    }

    /// True if no string is longer than allowed.
    pub(super) fn is_bounded(&self) -> bool {
        self.strings().iter().all(|text| text.len() <= TEXT_BYTES_MAX)
    }
}
