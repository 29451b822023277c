//! Rules about a cluster that tolerates fewer failures than its size allows.

use super::format::{count, critical, list};
use super::groups::{is_unreplicated, missing, numbered};
use crate::{ClusterStatus, GroupView, MemberStatus, Problem, ShardView, State, Subject};

const WAIT: &str = "leave all members running until kapacitorctl status reports no problems";

/// The failures that a group with a leader tolerates, if they are fewer than with `size` voters.
fn reduced(status: &ClusterStatus, group: &GroupView, shard: Option<u32>, size: usize) -> Option<usize> {
    let members = status.members.iter().filter(|member| member.status != MemberStatus::Joining).count();
    let tolerated = status.working_voters(group, shard).count().saturating_sub(group.quorum());
    (group.leader.is_some() && tolerated < size.min(members).saturating_sub(1) / 2).then_some(tolerated)
}

pub(super) fn control(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let control = &status.control;
    let Some(tolerated) = reduced(status, control, None, catalog::CONTROL_VOTERS_MAX) else { return };
    let tolerance = match tolerated {
        0 => "cannot tolerate another failure".to_owned(),
        _ => format!("tolerates only {}", count(tolerated, "more failure")),
    };
    let mut stopped = missing(status, control);

    // A voter that is no longer a member is being replaced.
    stopped.retain(|name| status.member(name).is_some());
    let advice = if stopped.is_empty() {
        WAIT.to_owned()
    } else {
        format!(
            "start {} again, or replace what is lost: kapacitorctl member add HOST:9091, then kapacitorctl member remove ID",
            list(&stopped, "and")
        )
    };

    let working = status.working_voters(control, None).count();
    let voters = control.voters.len();
    let state = if status.details.disk_failures.is_empty() { "are up" } else { "can write" };
    found.push(critical(
        Subject::RedundancyReduced,
        format!("the control group {tolerance}: {working} of {voters} voters {state}"),
        advice,
    ));
}

pub(super) fn shards(status: &ClusterStatus, found: &mut Vec<Problem>) {
    if status.state == State::Initialized && status.shards.is_empty() {
        found.push(critical(
            Subject::ShardsUnavailable,
            "the cluster is new, and has no shards yet",
            "wait a few seconds and check again",
        ));
    }

    // A missing member usually affects all groups, and is reported once.
    let is_reported = status.control.leader.is_none()
        || reduced(status, &status.control, None, catalog::CONTROL_VOTERS_MAX).is_some();
    let tolerated = |shard: &ShardView| {
        if is_unreplicated(status, shard) {
            Some(0)
        } else if is_reported {
            None
        } else {
            reduced(status, &shard.group, Some(shard.shard), status.replication_factor as usize)
        }
    };
    let affected: Vec<&ShardView> = status.shards.iter().filter(|shard| tolerated(shard).is_some()).collect();
    let Some(least) = affected.iter().filter_map(|shard| tolerated(shard)).min() else { return };
    let loss = if least == 0 { "a member".to_owned() } else { count(least + 1, "member") };
    let what = format!(
        "{} would not survive the loss of {loss}: replicas are missing or being copied",
        numbered(&affected)
    );
    found.push(critical(Subject::RedundancyReduced, what, WAIT));
}
