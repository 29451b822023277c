//! The messages about membership and leadership, which are postcard unless they say otherwise.

use crate::version_5::Message;
use catalog::{Encoding, Task};
use cluster::MemberId;
use cluster::carrier::kind;
use limits::{Failure, permanent};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The effect of a command on the catalog, for its proposer.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct AppliedCommand {
    /// Index of the command in the control group's log.
    pub index: u64,
    /// The task as it is now, if the command was about one.
    pub task: Option<Task>,
    /// Positions of the command's events that other alerts inhibited.
    pub inhibited: Vec<u32>,
}

/// The response to a forwarded command.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ProposeResponse {
    /// The command was applied, or rejected by the catalog.
    Done(Result<AppliedCommand, String>),
    /// The receiver is not the leader. Carries a leader hint.
    NotLeader(Option<MemberId>),
    /// The command was not accepted; retry.
    Retry(String),
    /// Leadership was lost before the commit: it may or may not be applied.
    Unknown(String),
}

impl ProposeResponse {
    const MESSAGE: Message = Message::Response(kind::PROPOSE);

    /// The response can have a task, so it is encoded like that of a call.
    pub fn encode(&self, encoding: Encoding) -> bytes::Bytes {
        Self::MESSAGE.encode(self, encoding)
    }

    pub fn decode(bytes: &[u8]) -> Result<ProposeResponse, Failure> {
        Self::MESSAGE.decode(bytes)
    }
}

/// The response to a read index request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ReadIndex {
    /// The commit index.
    At(u64),
    /// The receiver is not the leader. Carries a leader hint.
    NotLeader(Option<MemberId>),
    /// Temporarily unavailable; retry.
    Retry(String),
}

/// A request to join a cluster, from the new member or from an operator.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Join {
    /// Asks the receiver's cluster to admit a member.
    TakeIn {
        member: catalog::Member,
        /// Number of shards in its data directory.
        shards: u32,
    },
    /// Asks the receiver to join another cluster.
    Ask {
        /// RPC address of a member of that cluster.
        address: String,
    },
    /// Asks the receiver not to bootstrap, and to wait only for this member. The response is a `Result<(), String>`.
    WaitFor(BootstrapCandidate),
    /// Asks whether the receiver has begun to bootstrap a cluster, or will because it has data. The response is a `bool`.
    Founds,
}

/// A member that is about to bootstrap a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BootstrapCandidate {
    pub id: MemberId,
    pub name: String,
    /// Distinguishes its attempts.
    pub attempt: u64,
}

/// The response to [`Join`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum JoinResponse {
    /// The member was admitted. For [`Join::Ask`], identifies the joining member.
    Welcome {
        cluster: String,
        /// The member's UUID.
        uuid: String,
    },
    /// There is no cluster here yet, or no leader at the moment.
    NotNow(String),
    /// Permanently rejected, with the reason.
    Refused(String),
    /// The cluster has this number of shards, and the member another. Only a member that supports version 6 gets this.
    OtherShardCount { shards: u32, why: String },
}

/// A request to the leader of a group.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Order {
    /// Transfer leadership.
    HandOver {
        /// `None` picks the most up-to-date follower.
        to: Option<MemberId>,
    },
    /// Replicate a full checkpoint, because a replica missed one.
    SaveWhole,
    /// Confirm that the caller is not in the group, so that it may delete its replica. Fails otherwise.
    LetGo,
}

/// The state that a change must reach before the caller continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SettleStage {
    /// The change applies to all points written from now on.
    InForce,
    /// All earlier entries are processed, and their events are published.
    Published,
    /// No delivery is in flight or unreported for a topic that it gave to another member.
    Released,
}

/// The first byte of every message.
const VERSION: u8 = 1;

/// Encodes a message, prefixed with [`VERSION`].
pub fn encode<T: Serialize>(value: &T) -> bytes::Bytes {
    postcard::serialize_with_flavor(value, vec![VERSION]).expect("plain values always encode").into()
}

pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Failure> {
    let plain = match bytes.split_first() {
        Some((&VERSION, plain)) => plain,
        Some((other, _)) => {
            return Err(permanent!(
                "a message of another member has version {other}, this member reads {VERSION}: upgrade all to one version"
            ));
        }
        None => return Err(permanent!("a message of another member is empty")),
    };

    postcard::from_bytes(plain)
        .map_err(|error| permanent!("cannot read a message of another member: {error}"))
}
