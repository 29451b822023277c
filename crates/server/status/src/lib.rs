//! The status of a cluster as operators see it: plain data that the engine gathers, and that the API and
//! `kapacitorctl` show. Members are named by their UUID in text form, as in the data directory.

pub mod gather;
mod health;
pub mod problems;
mod version;

pub use health::{Details, FLUSHES_HANG, Health, RecoverySource, ShardRecovery, StopCheck};
pub use version::{ClusterVersion, MemberVersion};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// Minimum length of an abbreviated UUID.
const ABBREVIATED_MIN: usize = 4;

/// The cluster as one member sees it, or as all its members together do.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct ClusterStatus {
    pub state: State,
    /// UUID of the cluster; empty when there is none yet.
    pub cluster_id: String,
    /// UUID of the reporting member.
    pub member_id: String,
    pub member_name: String,
    /// The clock of the reporting member's machine, in milliseconds since the Unix epoch.
    pub time_ms: i64,
    /// True if no problem is critical.
    pub healthy: bool,
    /// Sorted by severity, the worst first.
    pub problems: Vec<Problem>,
    /// All members, also those that are down.
    pub members: Vec<MemberView>,
    /// The control group.
    pub control: GroupView,
    /// The shards, by number.
    pub shards: Vec<ShardView>,
    /// Version of the placement of the shards.
    pub epoch: u64,
    /// Replicas that each shard should have.
    pub replication_factor: u32,
    /// Gossip of the reporting member; `None` when it does not gossip.
    pub gossip: Option<GossipView>,
    /// Peer traffic of the reporting member; `None` when it opens no peer port.
    pub rpc: Option<RpcView>,
    /// Not serialized, because the encoding of this type between members is released. Clients see the resulting problems.
    #[serde(skip)]
    pub details: Details,
}

/// The reporting member's progress towards a cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum State {
    /// The member is not configured for a cluster.
    #[default]
    Standalone,
    /// The member has neither joined nor bootstrapped a cluster yet.
    Uninitialized,
    /// The member belongs to a cluster.
    Initialized,
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            State::Standalone => "standalone",
            State::Uninitialized => "uninitialized",
            State::Initialized => "initialized",
        })
    }
}

/// Something that is wrong, and what to do about it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Problem {
    pub severity: Severity,
    /// One sentence without a full stop.
    pub what: String,
    /// The remedy, with the command to run.
    pub advice: String,
    /// Not serialized, because the encoding of this type between members is released.
    #[serde(skip)]
    pub subject: Option<Subject>,
    /// The problem has ended or ends by itself, so nobody needs to act. Not serialized either.
    #[serde(skip)]
    pub is_informational: bool,
}

impl Problem {
    /// Private, so that [`problems::format::critical`] can require a subject.
    fn new(severity: Severity, what: impl Into<String>, advice: impl Into<String>) -> Problem {
        Problem { severity, what: what.into(), advice: advice.into(), subject: None, is_informational: false }
    }

    pub(crate) fn about(self, subject: Subject) -> Problem {
        Problem { subject: Some(subject), ..self }
    }
}

/// The stable identity of a problem that the built-in topic reports. A problem's text changes while the problem
/// persists. Every critical problem has one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    /// The member with this name is down or stopped.
    MemberDown(String),
    /// The member with this name cannot write to its disk.
    DiskFailure(String),
    /// The member with this name is up, but some of its replicas do not work.
    ReplicasFailing(String),
    /// Shards are lost or have no leader.
    ShardsUnavailable,
    /// The members with these names count as alive, but do not respond or make no progress.
    MembersStalled(Vec<String>),
    /// An error has stopped a Raft group on a member.
    GroupStopped,
    /// Groups tolerate fewer failures than the number of members allows.
    RedundancyReduced,
    /// The settings of the service with this name keep it from sending.
    ServiceUnusable(String),
    /// The notifications of a receiver keep failing.
    ReceiverFailing,
    /// The store of rule groups with this name keeps failing.
    StoreFailing(String),
    /// Prometheus rules keep failing, and their stores are not to blame.
    RulesFailing,
    /// Doubts about the results of Prometheus rules hold alerts.
    RulesHolding,
    /// A member is not part of a working cluster.
    NoQuorum,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Severity {
    /// Something does not work, or will fail with the next loss although it should survive it.
    Critical,
    /// Everything works as configured, but an operator should know.
    Warning,
}

/// One member.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct MemberView {
    /// UUID.
    pub id: String,
    /// Host name.
    pub name: String,
    /// host:port of its gossip.
    pub gossip_address: String,
    /// host:port of its RPC.
    pub rpc_address: String,
    /// host:port of its API.
    pub api_address: String,
    /// `worker`, unless the configuration says otherwise.
    pub roles: Vec<String>,
    pub status: MemberStatus,
    /// Time of the last change of `status`, in seconds since the Unix epoch; 0 when unknown.
    pub since: i64,
    /// Version of its program.
    pub version: String,
    /// The member votes in the control group.
    pub voter: bool,
    /// Shards of which it keeps a replica.
    pub replicas: u32,
    /// Shards that it leads.
    pub leads: u32,
    /// The member counts as alive, but did not respond to the reporting member.
    pub silent: bool,
    /// Milliseconds by which its clock is ahead of the reporting member's clock.
    pub clock_ahead_ms: Option<i64>,
    /// Always empty. The field keeps its place in the messages of cluster version 5.
    pub exposed_handlers: Vec<String>,
    /// The InfluxDBs of its configuration.
    pub influxdb: Vec<InfluxView>,
    /// The services that it cannot send alerts through.
    pub unusable_services: Vec<ServiceView>,
    /// The member's last period without quorum.
    pub alone: Option<IsolationView>,
    /// Whether this is the reporting member.
    pub this: bool,
}

impl MemberView {
    pub fn is_witness(&self) -> bool {
        self.roles.iter().any(|role| role == catalog::WITNESS)
    }
}

/// A period in which a member was isolated and continued without quorum.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct IsolationView {
    /// When it began, in seconds since the Unix epoch.
    pub since: i64,
    /// When it finished backfilling its points. `None` until then.
    pub until: Option<i64>,
    /// Points that it backfilled.
    pub points: u64,
    /// Alerts whose level after the rejoin differed from the one that it had sent to receivers.
    pub differing: u64,
}

/// A service that a member cannot send alerts through, because of its own configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct ServiceView {
    /// The service's section in the configuration, or the kind of its handlers if there is none.
    pub name: String,
    pub why: String,
    /// The service is disabled, so no alerts are queued for it.
    pub off: bool,
    /// Up to 100 handlers that need it, as `TOPIC/HANDLER`.
    pub handlers: Vec<String>,
}

/// An InfluxDB as a member sees it. Counts begin with the member's process.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct InfluxView {
    /// The name of its `[[influxdb]]` section.
    pub name: String,
    /// True if it responded to the last request. `None` before the first one.
    pub answers: Option<bool>,
    /// Time of the last change of `answers`, in seconds since the Unix epoch.
    pub since: i64,
    /// Points that tasks have written and that it has not accepted yet. They are in the log.
    pub points_waiting: u64,
    /// Bytes of these points, compressed.
    pub bytes_waiting: u64,
    /// Longest time for which a write has been tried.
    pub waiting_seconds: u64,
    pub points_written: u64,
    /// Points that it refused, or that were dropped from a full queue while it was unreachable.
    pub points_dropped: u64,
    pub queries_failed: u64,
    /// Subscriptions that the member keeps there.
    pub subscriptions: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum MemberStatus {
    Alive,
    /// The member does not respond.
    #[default]
    Down,
    /// The member was shut down gracefully.
    Left,
    /// The cluster is admitting it.
    Joining,
}

impl MemberStatus {
    pub const ALL: [MemberStatus; 4] =
        [MemberStatus::Alive, MemberStatus::Down, MemberStatus::Left, MemberStatus::Joining];

    pub fn name(self) -> &'static str {
        match self {
            MemberStatus::Alive => "alive",
            MemberStatus::Down => "down",
            MemberStatus::Left => "left",
            MemberStatus::Joining => "joining",
        }
    }
}

/// The role of a member in a Raft group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// The member is not in the group.
    #[default]
    None,
    /// The member receives the log, but does not vote.
    Learner,
    Follower,
    Candidate,
    Leader,
}

/// A Raft group as one of its members sees it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct GroupView {
    /// Raft's term.
    pub term: u64,
    /// UUID of the leader.
    pub leader: Option<String>,
    /// Role of the reporting member.
    pub role: Role,
    /// UUIDs of the voters.
    pub voters: Vec<String>,
    /// UUIDs of the members that receive the log but do not vote.
    pub learners: Vec<String>,
    /// Index of the last entry.
    pub last_index: u64,
    /// Index up to which entries are committed.
    pub committed: u64,
    /// Index up to which entries are applied.
    pub applied: u64,
    /// Elections since the reporting member started.
    pub elections: u64,
    /// The error that permanently stopped the group on a member.
    pub fatal: Option<String>,
    /// Entries that each follower still misses, by UUID. Only the leader knows.
    pub lag: BTreeMap<String, u64>,
}

/// One shard.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct ShardView {
    /// The shard's number, from 0.
    pub shard: u32,
    /// The shard's Raft group.
    pub group: GroupView,
    /// UUIDs of the members that should keep a replica.
    pub wanted: Vec<String>,
    /// UUID of the member that should lead it.
    pub preferred_leader: String,
    /// Bytes of entries that wait for its pipelines.
    pub queue_bytes: u64,
    /// Bytes of its log.
    pub log_bytes: u64,
    /// Index up to which its checkpoint reaches.
    pub checkpoint_index: u64,
    /// Age of its checkpoint in seconds.
    pub checkpoint_age_seconds: u64,
    /// Series that tasks read.
    pub series: u64,
    /// Entries that are committed and not yet run by its leader.
    pub behind: u64,
}

/// Gossip since the member started.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct GossipView {
    /// Packets received.
    pub packets_in: u64,
    /// Packets sent.
    pub packets_out: u64,
    /// Bytes received.
    pub bytes_in: u64,
    /// Bytes sent.
    pub bytes_out: u64,
    /// Packets refused, by reason.
    pub rejected: BTreeMap<String, u64>,
    /// The packets that were refused in the last minutes.
    pub rejected_lately: BTreeMap<String, u64>,
    /// Probes that got no response.
    pub probes_failed: u64,
    /// Names that could not be resolved.
    pub resolve_failures: u64,
}

/// Peer traffic since the member started.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct RpcView {
    /// Calls and streams refused, by reason.
    pub rejected: BTreeMap<String, u64>,
    /// The calls and streams that were refused in the last minutes.
    pub rejected_lately: BTreeMap<String, u64>,
}

/// Why a cluster operation failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClusterError {
    /// The server is configured as standalone.
    #[error("this server is not clustered: set [cluster] enabled = true and a shared-secret, and restart it")]
    NotClustered,
    #[error("no member has the id or name {0:?}: kapacitorctl status shows all")]
    NoMember(String),
    #[error("{0}")]
    Invalid(String),
    /// The cluster cannot do this now. The message names the missing members.
    #[error("{0}")]
    Unavailable(String),
}

impl ClusterStatus {
    /// The member with this UUID or name, or the only one whose UUID has this prefix.
    pub fn member(&self, text: &str) -> Option<&MemberView> {
        let named = |member: &&MemberView| member.id == text || member.name == text;
        self.members.iter().find(named).or_else(|| {
            let mut matching = self.members.iter().filter(|member| member.id.starts_with(text));
            let first = matching.next()?;
            (text.len() >= ABBREVIATED_MIN && matching.next().is_none()).then_some(first)
        })
    }

    /// The voters of a shard's group, or else of the control group, that are up and whose replicas work.
    pub fn working_voters<'s>(
        &'s self,
        group: &'s GroupView,
        shard: Option<u32>,
    ) -> impl Iterator<Item = &'s String> {
        group.voters.iter().filter(move |id| {
            let is_up =
                self.members.iter().any(|member| member.id == **id && problems::format::is_available(member));
            is_up && !self.details.failing_replicas.get(*id).is_some_and(|failing| failing.contains(&shard))
        })
    }

    /// The name of a member, or its UUID if it has none.
    pub fn name<'s>(&'s self, id: &'s str) -> &'s str {
        let member = self.members.iter().find(|member| member.id == id && !member.name.is_empty());
        member.map_or(id, |member| &member.name)
    }
}

impl GroupView {
    /// The number of voters that a decision needs.
    pub fn quorum(&self) -> usize {
        self.voters.len() / 2 + 1
    }
}
