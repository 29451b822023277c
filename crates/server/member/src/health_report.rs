//! A member's report on its own health, which its peers fetch.

use cluster::MemberId;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Report {
    /// The shards that it leads and commits points for.
    pub accepting: Vec<u32>,
    /// The member's replicas of these shards are closed, stopped or damaged, or have not caught up since it
    /// started. Or its catalog is not up to date.
    pub catching_up: Vec<u32>,
    /// The member does not apply the control group's log, or its catalog is not up to date.
    #[serde(default)]
    pub lacks_control_log: bool,
    /// The member's replicas of these shards have no log, and do not vote until a leader has filled them.
    pub empty: Vec<u32>,
    pub disk_failure: Option<String>,
    /// The member runs its shards in isolation, and so leads none for the cluster.
    pub isolated: bool,
    /// The peers that it reaches only through a relay, with that relay.
    pub relays: Vec<(MemberId, MemberId)>,
}

impl Report {
    pub fn is_fit_to_lead(&self) -> bool {
        !self.isolated && self.disk_failure.is_none()
    }

    /// The definition of a working replica, of a shard or else of the control group.
    pub fn works(&self, shard: Option<u32>) -> bool {
        self.is_fit_to_lead() && shard.is_none_or(|shard| self.is_up_to_date(shard))
    }

    pub fn applies_control_log(&self) -> bool {
        !self.lacks_control_log
    }

    pub fn is_up_to_date(&self, shard: u32) -> bool {
        !self.catching_up.contains(&shard)
    }
}
