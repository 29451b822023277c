//! Rules about Raft groups: leaders, quorum, replicas and lag.

use super::format::{are, count, critical, informational, is_available, list, shard_list, span, warning};
use crate::{ClusterStatus, GroupView, Problem, ShardView, State, Subject};
use std::collections::BTreeMap;

/// Warning threshold for a follower's lag, in entries.
const LAG_MAX: u64 = 10_000;

/// Warning threshold for the entries queued for the pipelines.
const BEHIND_MAX: u64 = 10_000;

/// Warning threshold for the age of a checkpoint, in seconds.
const CHECKPOINT_AGE_MAX: u64 = 900;

/// Names of the unavailable voters.
pub(super) fn missing<'s>(status: &'s ClusterStatus, group: &'s GroupView) -> Vec<&'s str> {
    let gone = |id: &&String| !status.members.iter().any(|member| member.id == **id && is_available(member));
    group.voters.iter().filter(gone).map(|id| status.name(id)).collect()
}

/// The number of additional voters that the group needs for quorum.
fn needed(group: &GroupView, missing: usize) -> usize {
    (group.quorum() + missing).saturating_sub(group.voters.len())
}

/// True if any group has lost quorum.
pub(super) fn lacks_quorum(status: &ClusterStatus) -> bool {
    let shards = status.shards.iter().map(|shard| &shard.group);
    let mut leaderless = shards.chain([&status.control]).filter(|group| group.leader.is_none());
    leaderless.any(|group| !group.voters.is_empty() && needed(group, missing(status, group).len()) > 0)
}

/// The advice for missing voters.
fn restart_advice(needed: usize, missing: &[&str]) -> String {
    let whom = if needed == missing.len() {
        format!("start {} again", list(missing, "and"))
    } else {
        format!("start {needed} of {} again", list(missing, "and"))
    };
    format!("{whom}, with the data directory that it had; removing members does not help without a quorum")
}

pub(super) fn control_without_leader(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let control = &status.control;
    if status.state != State::Initialized || control.leader.is_some() {
        return;
    }

    let missing = missing(status, control);
    let voters = control.voters.len();
    let consequence = if any_isolated(status) {
        "until then no task can be changed"
    } else {
        "until then no task can be changed, and alerts wait"
    };

    let needed = needed(control, missing.len());
    if needed > 0 {
        let available = voters - missing.len();
        found.push(critical(
            Subject::NoQuorum,
            format!(
                "the control group has no leader: {available} of {voters} voters {} available, {} {} needed; missing: {}",
                are(available),
                control.quorum(),
                are(control.quorum()),
                list(&missing, "and")
            ),
            format!("{}; {consequence}", restart_advice(needed, &missing)),
        ));
    } else {
        let addresses: Vec<&str> = control
            .voters
            .iter()
            .filter_map(|id| status.member(id))
            .map(|member| member.rpc_address.as_str())
            .collect();

        found.push(critical(
            Subject::NoQuorum,
            "the control group has no leader, although enough voters are up: an election is under way, or they cannot reach each other",
            format!(
                "wait a few seconds and check again; if it persists, check that the voters reach each other at {}; {consequence}",
                list(&addresses, "and")
            ),
        ));
    }
}

/// True if any member is isolated.
fn any_isolated(status: &ClusterStatus) -> bool {
    status.members.iter().any(|member| member.alone.as_ref().is_some_and(|alone| alone.until.is_none()))
}

pub(super) fn lost_shards(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let lost: Vec<u32> = status.details.lost_shards.iter().copied().collect();
    if !lost.is_empty() {
        let problem = critical(
            Subject::ShardsUnavailable,
            format!(
                "{} {} lost: too many replicas were on members that were replaced or removed; writes to {} fail",
                shard_list(&lost),
                are(lost.len()),
                them(lost.len())
            ),
            recovery_command(lost),
        );
        found.push(problem);
    }
}

fn recovery_command(shards: impl IntoIterator<Item = u32>) -> String {
    shards.into_iter().fold("kapacitorctl shard recover".to_owned(), |text, shard| format!("{text} {shard}"))
}

pub(super) fn shards_without_leader(status: &ClusterStatus, found: &mut Vec<Problem>) {
    if any_isolated(status) {
        return;
    }

    // Shards that lack the same members are reported together.
    let mut causes: BTreeMap<(usize, Vec<&str>), Vec<&ShardView>> = BTreeMap::new();
    let is_lost = |shard: &ShardView| status.details.lost_shards.contains(&shard.shard);
    for shard in status.shards.iter().filter(|shard| shard.group.leader.is_none() && !is_lost(shard)) {
        let missing = missing(status, &shard.group);
        let needed = if shard.group.voters.is_empty() { 0 } else { needed(&shard.group, missing.len()) };
        let key = if needed == 0 { (0, Vec::new()) } else { (needed, missing) };
        causes.entry(key).or_default().push(shard);
    }

    for ((needed, missing), shards) in causes {
        let what = format!("{} without a leader: points for {} wait", numbered(&shards), them(shards.len()));
        let problem = if needed == 0 {
            let advice = "an election is under way or the shards are being set up: wait a few seconds and check again (kapacitorctl shards); if it persists, check the logs of their members";
            critical(Subject::ShardsUnavailable, what, advice)
        } else {
            let missed = list(&missing, "and");
            // A removed member stays a voter until the shard has quorum, but cannot return.
            let is_member =
                |name: &&str| status.members.iter().any(|member| status.name(&member.id) == *name);
            let members = Vec::from_iter(missing.iter().copied().filter(is_member));
            let mut advice = restart_advice(needed, if members.len() < needed { &missing } else { &members });

            if status.control.leader.is_some() {
                let command = recovery_command(shards.iter().map(|shard| shard.shard));
                advice += &format!("; if their data is lost: {command}");
            }
            critical(
                Subject::ShardsUnavailable,
                format!("{what}; too many of their members are missing: {missed}"),
                advice,
            )
        };
        found.push(problem);
    }
}

/// Groups that a fatal Raft error has stopped.
pub(super) fn stopped(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let shards = status.shards.iter().map(|shard| (format!("shard {}", shard.shard), &shard.group));
    for (name, group) in [("the control group".to_owned(), &status.control)].into_iter().chain(shards) {
        if let Some(text) = &group.fatal {
            found.push(critical(
                Subject::GroupStopped,
                format!("{name} has stopped on {text}"),
                "check the log of that member, fix the cause (usually its disk), and restart it",
            ));
        }
    }
}

pub(super) fn even(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let voters = status.control.voters.len();
    if voters > 2 && voters.is_multiple_of(2) {
        found.push(warning(
            format!("{voters} voters tolerate no more failures than {}", voters - 1),
            "add a member (kapacitorctl member add HOST:9091) or remove one (kapacitorctl member remove ID)",
        ));
    }
}

/// A new shard starts on one member. Until it is replicated, losing that member loses the shard.
pub(super) fn is_unreplicated(status: &ClusterStatus, shard: &ShardView) -> bool {
    let voters = shard.group.voters.len();
    (1..3).contains(&voters) && voters < status.members.len().min(status.replication_factor as usize)
}

/// Shards whose replicas do not match the placement.
pub(super) fn moving(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let elsewhere = |shard: &&ShardView| {
        if is_unreplicated(status, shard) || status.details.lost_shards.contains(&shard.shard) {
            return false;
        }
        let group = &shard.group;
        let short = shard.wanted.iter().any(|id| !group.voters.contains(id));
        let extra = group.voters.iter().any(|id| !shard.wanted.contains(id));
        !shard.wanted.is_empty() && !group.voters.is_empty() && (short || extra)
    };
    let moving: Vec<&ShardView> = status.shards.iter().filter(elsewhere).collect();

    if !moving.is_empty() {
        found.push(informational(
            format!("replicas of {} are being moved", numbered(&moving)),
            "members copy them; watch with kapacitorctl shards, and leave the members running until it is done",
        ));
    }
}

/// Followers that lag by many entries. Unavailable members are reported by other rules.
pub(super) fn lagging(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let control = ("the control group".to_owned(), &status.control);
    let shards = status.shards.iter().map(|shard| (format!("shard {}", shard.shard), &shard.group));
    let mut worst: BTreeMap<&str, (u64, String, usize)> = BTreeMap::new();
    for (name, group) in [control].into_iter().chain(shards) {
        for (id, &lag) in group.lag.iter().filter(|(_, lag)| **lag > LAG_MAX) {
            let (worst_lag, worst_group, groups) = worst.entry(id).or_insert((0, String::new(), 0));
            *groups += 1;
            if lag > *worst_lag {
                *worst_lag = lag;
                worst_group.clone_from(&name);
            }
        }
    }

    for (id, (lag, name, groups)) in worst {
        if !status.member(id).is_some_and(is_available) {
            continue;
        }

        found.push(warning(
            format!(
                "{} lags behind in {}, most in {name}: {lag} entries",
                status.name(id),
                count(groups, "group")
            ),
            "it is catching up after a restart or a pause; if the number grows, its disk or network is too slow: check its farad_log_sync_seconds_max and farad_raft_lag_entries",
        ));
    }
}

pub(super) fn behind(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let slow: Vec<&ShardView> = status.shards.iter().filter(|shard| shard.behind > BEHIND_MAX).collect();
    if let Some(worst) = slow.iter().max_by_key(|shard| shard.behind) {
        found.push(warning(
            format!(
                "tasks cannot keep up on {}; worst: shard {} with {} unprocessed entries",
                numbered(&slow),
                worst.shard,
                worst.behind
            ),
            "look for the slow task with kapacitor stats general and kapacitor show TASK; writers are throttled when the queues are full",
        ));
    }
}

pub(super) fn old_checkpoints(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let old = |shard: &&ShardView| {
        shard.checkpoint_age_seconds > CHECKPOINT_AGE_MAX && shard.checkpoint_index < shard.group.committed
    };
    let old: Vec<&ShardView> = status.shards.iter().filter(old).collect();
    if let Some(worst) = old.iter().max_by_key(|shard| shard.checkpoint_age_seconds) {
        let age = span(i64::try_from(worst.checkpoint_age_seconds).unwrap_or(i64::MAX));
        found.push(warning(
            format!("checkpoints of {} are old; oldest: {age} on shard {}", numbered(&old), worst.shard),
            "a new leader must replay all entries since then before it responds: look for errors about checkpoints in the logs of their leaders",
        ));
    }
}

pub(super) fn numbered(shards: &[&ShardView]) -> String {
    shard_list(&shards.iter().map(|shard| shard.shard).collect::<Vec<_>>())
}

fn them(number: usize) -> &'static str {
    if number == 1 { "it" } else { "them" }
}
