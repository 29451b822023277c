//! Messages between the engines of members, apart from Raft and points. They are the bodies of calls, encoded
//! with postcard.

use catalog::Task;
use cluster::MemberId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The effect of a command on the catalog, for its proposer.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Applied {
    /// Index of the command in the control group's log.
    pub index: u64,
    /// The task as it is now, if the command was about one.
    pub task: Option<Task>,
    /// Positions of the command's events that other alerts inhibited.
    pub inhibited: Vec<u32>,
}

/// The answer to a forwarded command.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Proposed {
    /// It was applied, or rejected by the catalog.
    Done(Result<Applied, String>),
    /// Another member leads, maybe this one.
    NotLeader(Option<MemberId>),
    /// It was not taken; try again.
    Retry(String),
    /// Leadership was lost before it was committed: it may be applied or not.
    Unknown(String),
}

/// The answer to a question for the read index.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ReadIndex {
    /// All that is committed up to here.
    At(u64),
    /// Another member leads, maybe this one.
    NotLeader(Option<MemberId>),
    /// It cannot be said now; try again.
    Retry(String),
}

/// A request to join a cluster, from the new member or from an operator.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Join {
    /// Asks the receiver's cluster to take a member in.
    TakeIn {
        member: catalog::Member,
        /// Shards that its data directory has.
        shards: u32,
    },
    /// Asks the receiver to join another cluster.
    Ask {
        /// RPC address of a member of that cluster.
        address: String,
    },
    /// Asks the receiver to found no cluster, and to wait for no other founder. The answer is a `Result<(), String>`.
    WaitFor(Founder),
    /// Asks whether the receiver is about to found a cluster, or has founded one. The answer is a `bool`.
    Founds,
}

/// A member that is about to found a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Founder {
    pub id: MemberId,
    pub name: String,
    /// A number for each time that it asks.
    pub attempt: u64,
}

/// The answer to [`Join`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Joined {
    /// It belongs to this cluster now; or, for [`Join::Ask`], this is the member that will ask.
    Welcome {
        /// The cluster's id.
        cluster: String,
        /// The id of the member, as text.
        uuid: String,
    },
    /// There is no cluster here yet, or no leader at the moment.
    NotNow(String),
    /// Never, and why.
    Refused(String),
}

/// An order to the leader of a group.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Order {
    /// Hand leadership over.
    HandOver {
        /// To whom; to the best follower when nobody is named.
        to: Option<MemberId>,
    },
    /// Send the whole checkpoint of a shard through its group: a replica missed one.
    SaveWhole,
    /// Confirm that the asking member does not belong to the group, so that it may delete its copy. Anything else is an
    /// error.
    LetGo,
}

/// The state that a change must have reached for the caller to go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Settled {
    /// Points that are written from now on meet it.
    InForce,
    /// All that came before it is run, and the events are in their topics.
    Published,
    /// No delivery is in flight or unreported for a topic that it gave to another member. Needs cluster version 3.
    Released,
}

/// The first byte of every message.
pub(crate) const VERSION: u8 = 1;

/// As bytes.
pub fn encode<T: Serialize>(value: &T) -> bytes::Bytes {
    postcard::to_extend(value, vec![VERSION]).expect("plain values always encode").into()
}

/// From [`encode`].
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    decode_after(bytes, 0)
}

/// Skips so many bytes after the version.
pub(crate) fn decode_after<T: DeserializeOwned>(bytes: &[u8], skipped: usize) -> Result<T, String> {
    let plain = match bytes.split_first() {
        Some((&VERSION, plain)) => plain.get(skipped..).unwrap_or_default(),
        Some((other, _)) => {
            return Err(format!(
                "a message of another member has version {other}, this member reads {VERSION}: upgrade all to one version"
            ));
        }
        None => return Err("a message of another member is empty".to_owned()),
    };
    postcard::from_bytes(plain).map_err(|error| format!("cannot read a message of another member: {error}"))
}
