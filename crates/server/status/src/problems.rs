//! Rules that find problems in the status of a cluster, and advise operators how to solve them.

pub mod capacity;
pub mod format;
mod groups;
mod influxdb;
mod isolation;
mod members;
pub mod rules;
pub mod services;
mod tolerance;
pub mod traffic;

#[cfg(test)]
mod tests;

use crate::{ClusterStatus, Problem, Severity, ShardView, State};

/// A rule: adds the problems that it finds.
type Rule = fn(&ClusterStatus, &mut Vec<Problem>);

/// All rules, in the order in which problems of equal severity are shown.
const RULES: &[Rule] = &[
    members::namesakes,
    members::uninitialized,
    members::awaited_upgrade,
    isolation::isolated,
    groups::control_without_leader,
    groups::lost_shards,
    groups::shards_without_leader,
    groups::stopped,
    tolerance::shards,
    members::missing,
    members::silent,
    members::disks,
    members::stalled,
    members::replicas,
    tolerance::control,
    members::relays,
    members::joining,
    members::too_few,
    groups::even,
    groups::moving,
    groups::lagging,
    groups::behind,
    groups::old_checkpoints,
    members::clocks,
    members::versions,
    traffic::gossip,
    traffic::rpc,
    influxdb::waiting,
    services::services,
];

impl ClusterStatus {
    /// Fills in the derived fields: each member's replica and leader counts, the problems, and overall health.
    pub fn concluded(mut self) -> ClusterStatus {
        for member in &mut self.members {
            let keeps = |shard: &&ShardView| shard.group.voters.contains(&member.id);
            let leads = |shard: &&ShardView| shard.group.leader.as_ref() == Some(&member.id);
            member.replicas = self.shards.iter().filter(keeps).count() as u32;
            member.leads = self.shards.iter().filter(leads).count() as u32;
            member.voter = self.control.voters.contains(&member.id);
        }

        self.problems = problems(&self);
        self.healthy = self.problems.iter().all(|problem| problem.severity != Severity::Critical);
        self
    }
}

/// Finds the problems, most severe first. Only the disk, InfluxDB and alert service rules apply to a standalone server.
pub fn problems(status: &ClusterStatus) -> Vec<Problem> {
    let mut found = Vec::new();
    if status.state == State::Standalone {
        members::disks(status, &mut found);
        influxdb::waiting(status, &mut found);
        services::services(status, &mut found);
        return found;
    }

    for rule in RULES {
        rule(status, &mut found);
    }

    found.sort_by_key(|problem| problem.severity);
    found
}
