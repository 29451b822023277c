//! Whether a member accepts writes, whether it can be stopped, and how a lost shard is recovered.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The disk failure that a member reports when its disk hangs. Members compare this text.
pub const FLUSHES_HANG: &str = "flushes do not complete";

/// A member's ability to accept writes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Health {
    /// Why it accepts no write at all.
    pub failures: Vec<String>,
    /// Why some writes may fail or wait.
    pub warnings: Vec<String>,
}

/// Further inputs of the rules in [`crate::problems`]. Members are named by their UUID.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Details {
    /// Names the members that must start before a cluster with data of an old release runs its tasks.
    pub awaited_upgrade: Option<String>,
    /// Shards that cannot regain quorum, because too many of their voters are no longer members.
    pub lost_shards: BTreeSet<u32>,
    /// The members that have lost their duties, because they made no progress.
    pub stalled: BTreeSet<String>,
    /// The error of each member that cannot write to its disk.
    pub disk_failures: BTreeMap<String, String>,
    /// For each member that has reported, the shards whose replicas would not work there. `None` is the control group.
    pub failing_replicas: BTreeMap<String, BTreeSet<Option<u32>>>,
    /// The names of the members that run with an empty data directory, and have not been admitted yet.
    pub returned_empty: BTreeSet<String>,
    /// For each name that several running members have, their RPC addresses.
    pub namesakes: BTreeMap<String, Vec<String>>,
    /// The members that still run while they are being removed.
    pub leaving: BTreeSet<String>,
    /// For each pair of members without a direct link, in sorted order, their relay.
    pub relays: BTreeMap<(String, String), String>,
}

/// Whether stopping a member now keeps quorum and every shard, even if its data never returns.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct StopCheck {
    /// The member's name.
    pub member: String,
    pub can_stop: bool,
    /// Why not.
    pub reasons: Vec<String>,
}

/// The plan for recovering a shard that has lost its quorum.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct ShardRecovery {
    pub shard: u32,
    /// The name of the member that restarts the shard.
    pub member: String,
    pub source: RecoverySource,
    /// The data that the recovery loses, as a sentence.
    pub loses: String,
    /// The names of the shard's voters that are down. They are removed from the cluster permanently.
    pub removes: Vec<String>,
    /// False if this is only the plan.
    pub recovered: bool,
}

/// The best remaining replica of a shard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RecoverySource {
    /// The replica lacks at most the last entries.
    Voter,
    /// The replica had not caught up.
    Partial,
    #[default]
    Empty,
}
