//! Transport of bytes between members: gRPC in production, a simulated network in tests. The bytes are opaque
//! here.

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::BoxStream;

pub use raft_log::MemberId;

/// `kind` selects the handler at the receiver, `group` the Raft group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Topic {
    /// One of the numbers in [`kind`].
    pub kind: u32,
    /// 0 for the control group, `s + 1` for shard `s`. Also 0 if no group is meant.
    pub group: u64,
}

impl Topic {
    pub const PING: Topic = Topic { kind: kind::PING, group: 0 };
}

/// Kinds of message. The numbers are part of the wire format and must never be reused.
pub mod kind {
    /// Raft: a stream of AppendEntries.
    pub const APPEND: u32 = 1;
    /// Raft: asks for a vote.
    pub const VOTE: u32 = 2;
    /// Raft: asks whether a vote would be given.
    pub const PRE_VOTE: u32 = 3;
    /// Raft: uploads a snapshot.
    pub const SNAPSHOT: u32 = 4;
    /// Raft: hands over leadership.
    pub const TRANSFER: u32 = 5;
    /// Points for a shard's leader, as a stream with acknowledgements.
    pub const INGEST: u32 = 16;
    /// A command for the control group's leader.
    pub const PROPOSE: u32 = 17;
    /// Asks the control group's leader for its read index.
    pub const READ_INDEX: u32 = 18;
    /// Waits until a member has caught up with the control group.
    pub const SETTLE: u32 = 19;
    /// A member asks to join the cluster, or is invited to.
    pub const JOIN: u32 = 20;
    /// In cluster version 5, the envelope of the calls from [`TASK_STATS`] to [`SAVE_SHARDS`].
    pub const GATHER: u32 = 21;
    /// An order to the leader of a group, such as to hand leadership over.
    pub const ORDER: u32 = 22;
    /// An order to the member that has the file of a recording.
    pub const RECORDING: u32 = 23;
    /// An empty request. Any response, even the refusal of an older build, shows that the member runs.
    pub const PING: u32 = 24;
    /// A request in an envelope, to or from a relay.
    pub const RELAY: u32 = 25;
    /// Asks which shards a member accepts points for, and whether it is fit to lead.
    pub const HEALTH: u32 = 26;
    /// Asks what a member has of a shard's log.
    pub const REPLICA: u32 = 27;
    /// Makes a member the only voter of a lost shard.
    pub const FORCE_VOTER: u32 = 28;
    /// Asks for the address at which an InfluxDB reaches a member.
    pub const SUBSCRIPTION_ADDRESS: u32 = 29;
    /// Asks for a member's warnings about series and groups.
    pub const CARDINALITY: u32 = 30;
    /// Asks for the recent values of an alert.
    pub const TRACE: u32 = 31;
    /// Asks what the latest points of firing alerts would report.
    pub const LATEST: u32 = 32;
    /// Asks a member to make an attempt of a delivery.
    pub const DELIVER: u32 = 33;
    /// Fetches that attempt from the member that has asked.
    pub const TAKE_ATTEMPT: u32 = 34;
    /// Announces a receiver's `Retry-After`.
    pub const PAUSE: u32 = 35;
    /// Announces that points are being backfilled.
    pub const BACKFILLING: u32 = 36;
    /// Renewals of received alerts.
    pub const RENEW: u32 = 37;
    /// Makes the leaders of shards forget groups.
    pub const FORGET: u32 = 38;
    /// Asks for the side effects that a trial has withheld.
    pub const WITHHELD: u32 = 39;
    /// Makes a member drop its InfluxDB subscriptions.
    pub const UNSUBSCRIBE: u32 = 40;
    /// Asks which alerts still have a group.
    pub const LIVE: u32 = 41;
    /// Asks for the last day of a task's groups.
    pub const SUMMARY: u32 = 42;
    /// Asks for the latest results of scrapes.
    pub const TARGETS: u32 = 43;
    /// Announces writes that their clients may retry.
    pub const ANNOUNCE_WRITES: u32 = 44;
    /// Asks for the original of a retried write.
    pub const CLAIM_WRITE: u32 = 45;
    /// Asks for a member's time.
    pub const TIME: u32 = 46;
    /// Asks which tasks have had points with some tags.
    pub const WATCHERS: u32 = 47;
    /// Asks for the status of rule groups.
    pub const RULE_GROUPS: u32 = 48;
    /// Asks for the failed scrapes that remote write has reported.
    pub const FAILED_SCRAPES: u32 = 49;
    /// Asks which rows of a table select a series.
    pub const ROW_USE: u32 = 50;
    /// For how long a member has had quorum.
    pub const QUORUM_TIME: u32 = 51;
    /// Asks how long a member's latest flush has taken.
    pub const FLUSH_TIME: u32 = 52;
    /// Makes a request to a store of rule groups for a member that cannot reach it.
    pub const ASK_STORE: u32 = 53;
    /// Asks from which checkpoint a member has converted its catalog.
    pub const CONVERTED_INDEX: u32 = 54;
    /// Asks whether a member has points from an isolation that the cluster lacks.
    pub const POINTS_TO_BACKFILL: u32 = 55;
    /// Asks for the statistics of tasks.
    pub const TASK_STATS: u32 = 56;
    /// Asks for the rows of an `httpOut` node.
    pub const ENDPOINT: u32 = 57;
    /// Asks for the size of those rows.
    pub const ENDPOINT_BYTES: u32 = 58;
    /// Asks for a member's view of the cluster.
    pub const STATUS: u32 = 59;
    /// Makes a member reread the sources of `sideload` nodes.
    pub const RELOAD_SOURCES: u32 = 60;
    /// Asks for a member's user-defined functions.
    pub const FUNCTIONS: u32 = 61;
    /// Asks which tasks of a shard have crashed a member.
    pub const CRASHES: u32 = 62;
    /// Makes a member open the UDP ports of subscriptions.
    pub const OPEN_PORTS: u32 = 63;
    /// Makes a member update its InfluxDB subscriptions.
    pub const SUBSCRIBE: u32 = 64;
    /// Asks whether a member accepts overrides of the configuration.
    pub const TRY_OVERRIDES: u32 = 65;
    /// Asks for the recent throughput of tasks.
    pub const TRENDS: u32 = 66;
    /// Asks for the latest results of a node.
    pub const RECENT: u32 = 67;
    /// Asks which measurements were written to a member.
    pub const ARRIVALS: u32 = 68;
    /// Searches a member's recent log lines.
    pub const LOG: u32 = 69;
    /// Makes a member checkpoint the shards that it leads.
    pub const SAVE_SHARDS: u32 = 70;
}

#[derive(Clone, Debug, thiserror::Error)]
pub enum CarryError {
    /// The member cannot be reached: try again later, or ask another.
    #[error("cannot reach {member}: {why}")]
    Unreachable { member: String, why: String },
    /// The member has another secret, certificate or cluster id. Trying again does not help.
    #[error("{member} rejected the connection: {why}")]
    Denied { member: String, why: String },
    /// The member was reached and refuses the request.
    #[error("{0}")]
    Refused(String),
    #[error("{member} did not respond within {limit:?}")]
    Timeout { member: String, limit: std::time::Duration },
}

impl CarryError {
    /// True if no response arrived, not even a refusal.
    pub fn is_silence(&self) -> bool {
        matches!(self, CarryError::Unreachable { .. } | CarryError::Timeout { .. })
    }
}

/// Frames in order. The stream ends after the first error.
pub type Frames = BoxStream<'static, Result<Bytes, CarryError>>;

/// Sends to other members.
pub trait Carrier: Send + Sync + 'static {
    /// Sends a request and waits for the response, no longer than `limit`.
    fn call(
        &self,
        to: MemberId,
        topic: Topic,
        body: Bytes,
        limit: std::time::Duration,
    ) -> BoxFuture<'static, Result<Bytes, CarryError>>;

    /// Opens a stream in both directions. Resolves when the receiver has accepted it. The caller may produce
    /// the first frame of `sent` only after that, so accepting must not wait for it.
    fn stream(
        &self,
        to: MemberId,
        topic: Topic,
        sent: BoxStream<'static, Bytes>,
    ) -> BoxFuture<'static, Result<Frames, CarryError>>;

    /// Sends many frames and waits for one response. Frames are at most 1 MiB. It uses a dedicated connection, so
    /// that a large upload does not hold up anything else.
    fn upload(
        &self,
        to: MemberId,
        topic: Topic,
        sent: BoxStream<'static, Bytes>,
    ) -> BoxFuture<'static, Result<Bytes, CarryError>>;
}

/// Handles requests from other members. An error goes back as [`CarryError::Refused`].
pub trait Receiver: Send + Sync + 'static {
    fn call(&self, from: MemberId, topic: Topic, body: Bytes) -> BoxFuture<'static, Result<Bytes, String>>;

    /// Accepts a stream, and returns the frames to send back.
    fn stream(
        &self,
        from: MemberId,
        topic: Topic,
        received: Frames,
    ) -> BoxFuture<'static, Result<BoxStream<'static, Bytes>, String>>;

    fn upload(
        &self,
        from: MemberId,
        topic: Topic,
        received: Frames,
    ) -> BoxFuture<'static, Result<Bytes, String>>;
}
