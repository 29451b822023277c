//! Merges the status reports of all members into one.

use crate::{ClusterStatus, GroupView, MemberStatus, Role, ShardView};
use std::collections::BTreeMap;

/// Merges this member's status with the responses of the others, keyed by UUID. `None` means that a member did not respond.
pub fn gathered(
    own: ClusterStatus,
    responses: impl IntoIterator<Item = (String, Option<ClusterStatus>)>,
) -> ClusterStatus {
    let mut merged = own;
    let mut shards: BTreeMap<u32, ShardView> =
        std::mem::take(&mut merged.shards).into_iter().map(|shard| (shard.shard, shard)).collect();
    prefix_fatal(&mut merged.control, &merged.member_name);
    for shard in shards.values_mut() {
        prefix_fatal(&mut shard.group, &merged.member_name);
    }

    for (id, response) in responses {
        record_response(&mut merged, &id, response.as_ref());
        let Some(mut response) = response else { continue };
        prefix_fatal(&mut response.control, &response.member_name);
        merged.control = better(std::mem::take(&mut merged.control), response.control);

        if response.epoch > merged.epoch {
            merged.epoch = response.epoch;
        }

        for mut shard in response.shards {
            prefix_fatal(&mut shard.group, &response.member_name);
            let known = shards.remove(&shard.shard);
            let best = known.map_or_else(|| shard.clone(), |known| better_shard(known, shard.clone()));
            shards.insert(shard.shard, best);
        }
    }

    merged.shards = shards.into_values().collect();
    merged.concluded()
}

/// Records a member's clock offset and self-reported details, or that it did not respond.
fn record_response(merged: &mut ClusterStatus, id: &str, response: Option<&ClusterStatus>) {
    let local_time_ms = merged.time_ms;
    let Some(member) = merged.members.iter_mut().find(|member| member.id == id) else { return };
    match response {
        Some(response) => {
            member.clock_ahead_ms = Some(response.time_ms.saturating_sub(local_time_ms));
            if let Some(reported) = response.members.iter().find(|member| member.this) {
                member.version.clone_from(&reported.version);
                member.influxdb.clone_from(&reported.influxdb);
                member.unusable_services.clone_from(&reported.unusable_services);
                member.alone.clone_from(&reported.alone);
            }
        }
        None if member.status == MemberStatus::Alive => {
            // It is unknown when it stopped responding.
            member.silent = true;
            member.since = 0;
        }
        None => {}
    }
}

/// Prefixes a group's fatal error with the name of the member, which the message lacks.
fn prefix_fatal(group: &mut GroupView, member: &str) {
    if let Some(text) = &mut group.fatal {
        *text = format!("{member}: {text}");
    }
}

/// Returns the more reliable of two views of a group, with the fatal errors of both.
fn better(current: GroupView, other: GroupView) -> GroupView {
    let (mut best, rest) = if rank(&other) > rank(&current) { (other, current) } else { (current, other) };
    best.fatal = match (best.fatal, rest.fatal) {
        (Some(first), Some(second)) => Some(format!("{first}; {second}")),
        (first, second) => first.or(second),
    };
    best
}

fn better_shard(current: ShardView, other: ShardView) -> ShardView {
    let (mut best, rest) =
        if rank(&other.group) > rank(&current.group) { (other, current) } else { (current, other) };
    best.group = better(best.group, rest.group);
    if best.wanted.is_empty() {
        best.wanted = rest.wanted;
        best.preferred_leader = rest.preferred_leader;
    }
    best
}

/// Ranks views of a group; the highest is the most reliable. The term comes first, so that a leader that was
/// cut off does not hide its successor. Then come the leader's own view, views that know a leader, and
/// members' views.
fn rank(group: &GroupView) -> (u64, bool, bool, bool, u64) {
    let member = group.role != Role::None;
    // A member outside the group has only second-hand knowledge of its leader.
    let term = if member { group.term } else { 0 };
    (term, group.role == Role::Leader, group.leader.is_some(), member, group.committed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{MemberView, State};

    fn group(term: u64, role: Role, leader: Option<&str>) -> GroupView {
        let voters = ["a", "b", "c"].map(str::to_owned).to_vec();
        GroupView { term, role, leader: leader.map(str::to_owned), voters, ..GroupView::default() }
    }

    fn report(by: &str, control: GroupView, shards: Vec<(u32, GroupView)>) -> ClusterStatus {
        let member = |id: &str| MemberView {
            id: id.to_owned(),
            name: format!("k-{id}"),
            status: MemberStatus::Alive,
            version: if id == by { format!("of {id}") } else { String::new() },
            this: id == by,
            ..MemberView::default()
        };

        let shards = shards.into_iter().map(|(shard, group)| ShardView {
            shard,
            group,
            queue_bytes: by.len() as u64,
            ..ShardView::default()
        });

        ClusterStatus {
            state: State::Initialized,
            member_id: by.to_owned(),
            member_name: format!("k-{by}"),
            members: ["a", "b", "c"].map(member).to_vec(),
            control,
            shards: shards.collect(),
            ..ClusterStatus::default()
        }
    }

    #[test]
    fn the_view_of_the_latest_leader_wins() {
        let own =
            report("a", group(3, Role::Follower, Some("b")), vec![(0, group(1, Role::Leader, Some("a")))]);
        let mut leading = group(3, Role::Leader, Some("b"));
        leading.lag.insert("a".to_owned(), 7);

        let mut b = report(
            "b",
            leading,
            vec![(0, group(2, Role::Leader, Some("b"))), (1, group(9, Role::Follower, None))],
        );
        b.time_ms = 5_000;

        let merged = gathered(own, [("b".to_owned(), Some(b)), ("c".to_owned(), None)]);
        assert_eq!(merged.control.lag["a"], 7);

        // The leader with the higher term wins: the other one was partitioned.
        assert_eq!(merged.shards[0].group.leader.as_deref(), Some("b"));
        assert_eq!(merged.shards.iter().map(|shard| shard.shard).collect::<Vec<_>>(), [0, 1]);

        let seen = |id: &str| merged.member(id).expect("a member").clone();
        assert_eq!((seen("b").clock_ahead_ms, seen("b").version.as_str()), (Some(5_000), "of b"));
        assert!(seen("c").silent && !seen("a").silent);
        assert_eq!((seen("a").leads, seen("b").leads, seen("a").replicas), (0, 1, 2));
    }

    #[test]
    fn outside_views_rank_lowest_and_failures_are_kept() {
        let outside = group(8, Role::None, Some("c"));
        let own = report("a", group(1, Role::Leader, Some("a")), vec![(0, outside)]);
        let mut broken = group(2, Role::Follower, None);
        broken.fatal = Some("the disk is full".to_owned());

        let b = report("b", group(1, Role::Follower, Some("a")), vec![(0, broken)]);
        let c =
            report("c", group(1, Role::Follower, Some("a")), vec![(0, group(2, Role::Leader, Some("c")))]);
        let merged = gathered(own, [("b".to_owned(), Some(b)), ("c".to_owned(), Some(c))]);
        let shard = &merged.shards[0].group;
        assert_eq!((shard.term, shard.leader.as_deref()), (2, Some("c")));
        assert_eq!(shard.fatal.as_deref(), Some("k-b: the disk is full"));
        assert!(!merged.healthy);
    }
}
