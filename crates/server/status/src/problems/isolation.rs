//! A rule about members that are or were isolated.

use super::format::{count, critical, informational, span};
use crate::{ClusterStatus, IsolationView, MemberStatus, Problem, Subject};

/// How long a past isolation is still reported.
const REPORT_SECONDS: i64 = 3600;

pub(super) fn isolated(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let now = status.time_ms / 1000;
    for member in &status.members {
        let Some(IsolationView { since, until, points, differing }) = &member.alone else { continue };
        let name = status.name(&member.id);
        let is_rejoining =
            status.control.leader.is_some() && member.status == MemberStatus::Alive && !member.silent;

        match until {
            None if is_rejoining => found.push(critical(
                Subject::NoQuorum,
                format!("{name} has been isolated for {}: it is rejoining", span(now - since)),
                "wait until it has backfilled the points that it has accepted. If that takes minutes, check its log and its CPU",
            )),
            None => found.push(critical(
                Subject::NoQuorum,
                format!("{name} has been isolated for {}: it continues without quorum", span(now - since)),
                "repair the network or restart the other members: it will backfill the points that it has accepted. Until then its notifications are based on its own points, and no task can be changed. If they will never come back: kapacitorctl recover",
            )),
            Some(until) if now - until < REPORT_SECONDS => found.push(informational(
                format!(
                    "{name} was isolated for {} and backfilled {}; {} differed from what it had reported",
                    span(until - since),
                    count(*points as usize, "point"),
                    count(*differing as usize, "alert")
                ),
                "the cluster has counted them, and receivers were notified",
            )),
            Some(_) => {}
        }
    }
}
