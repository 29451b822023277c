//! Rules about members that are unavailable, still joining, or inconsistent with the others.

use super::format::{count, critical, is_available, list, shard_list, span, warning};
use super::groups::lacks_quorum;
use crate::{ClusterStatus, FLUSHES_HANG, MemberStatus, MemberView, Problem, Severity, State, Subject};
use std::collections::BTreeMap;

/// Seconds that a member may take to join.
const JOINING_SECONDS_MAX: i64 = 120;

/// Tolerated clock skew. It exceeds the response time of a slow member.
const CLOCK_SKEW_MS_MAX: i64 = 5_000;

/// Running members with the same name. An existing cluster keeps working, and admits only one of them.
pub(super) fn namesakes(status: &ClusterStatus, found: &mut Vec<Problem>) {
    for (name, addresses) in &status.details.namesakes {
        let what = format!("the members at {} have the same name, {name}", list(addresses, "and"));
        let advice =
            "give each its own hostname (KAPACITOR_HOSTNAME), and restart those that you have renamed";
        found.push(if status.state == State::Uninitialized {
            critical(Subject::NoQuorum, what, advice)
        } else {
            warning(what, advice)
        });
    }
}

pub(super) fn uninitialized(status: &ClusterStatus, found: &mut Vec<Problem>) {
    if status.state != State::Uninitialized {
        return;
    }

    let others = status.members.iter().filter(|member| !member.this && is_available(member)).count();
    let rpc = status.members.iter().find(|member| member.this).map(|member| member.rpc_address.as_str());
    found.push(critical(
        Subject::NoQuorum,
        format!("{} belongs to no cluster yet; it sees {}", status.member_name, count(others, "other member")),
        format!(
            "start the members in [cluster] peers (all, or bootstrap-expect of them if that is a majority), or add it through a member of the cluster: kapacitorctl -url http://MEMBER:9092 member add {}",
            rpc.filter(|address| !address.is_empty()).unwrap_or("HOST:9091")
        ),
    ));
}

pub(super) fn awaited_upgrade(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let advice =
        "start them with this release, or remove those that will not return: kapacitorctl member remove NAME";
    if let Some(what) = &status.details.awaited_upgrade {
        found.push(critical(Subject::NoQuorum, what, advice));
    }
}

/// A member that is down is critical; one that shut down gracefully is a warning.
pub(super) fn missing(status: &ClusterStatus, found: &mut Vec<Problem>) {
    // A removal needs quorum.
    let removable = !lacks_quorum(status);
    for member in &status.members {
        let since = age(status, member).map_or_default(|age| format!(" for {}", span(age)));
        let holds = held(member);
        let mut advice = "start it again with its data directory".to_owned();
        if removable {
            advice += &format!("; if it will never come back: kapacitorctl member remove {}", member.id);
        }

        let name = status.name(&member.id);
        if status.details.returned_empty.contains(name) {
            advice = "it has returned with an empty data directory, and joins once there is quorum; if most members have lost their data, see kapacitorctl help recover".to_owned();
        }

        let subject = Subject::MemberDown(name.to_owned());
        let problem = match member.status {
            MemberStatus::Down => critical(subject, format!("{name} has been down{since}{holds}"), advice),
            MemberStatus::Left if status.details.leaving.contains(&member.id) => {
                let advice =
                    format!("keep it running until this completes: kapacitorctl member remove {}", member.id);
                warning(format!("{name} is being removed{holds}"), advice).about(subject)
            }
            MemberStatus::Left => {
                warning(format!("{name} has been stopped{since}{holds}"), advice).about(subject)
            }
            MemberStatus::Alive | MemberStatus::Joining => continue,
        };
        found.push(problem);
    }
}

/// Names the vote and the replicas that the cluster lacks without the member.
fn held(member: &MemberView) -> String {
    match (member.voter, member.replicas) {
        (_, 0) => String::new(),
        (false, replicas) => format!("; it holds {}", count(replicas as usize, "replica")),
        (true, replicas) => {
            format!("; it votes in the control group and holds {}", count(replicas as usize, "replica"))
        }
    }
}

pub(super) fn silent(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let silent: Vec<&MemberView> = status.members.iter().filter(|member| member.silent).collect();
    if silent.is_empty() {
        return;
    }

    let names: Vec<&str> = silent.iter().map(|member| status.name(&member.id)).collect();
    let addresses: Vec<&str> = silent.iter().map(|member| member.rpc_address.as_str()).collect();
    found.push(critical(
        Subject::MembersStalled(names.iter().copied().map(str::to_owned).collect()),
        format!(
            "{} did not respond to {}, although {} alive",
            list(&names, "and"),
            status.member_name,
            if names.len() == 1 { "it counts as" } else { "they count as" }
        ),
        format!(
            "check that {} can be reached from {} (TCP, firewall, certificates), and check the logs of both",
            list(&addresses, "and"),
            status.member_name
        ),
    ));
}

/// A disk failure is critical on a single server, where no other member takes over.
pub(super) fn disks(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let severity = if status.state == State::Standalone { Severity::Critical } else { Severity::Warning };
    for (id, error) in &status.details.disk_failures {
        let name = status.name(id);
        let what = format!("{name} cannot write to its disk: {error}");
        let problem = if error == FLUSHES_HANG {
            warning(what, "check its disk or volume; it resumes by itself")
                .about(Subject::MembersStalled(vec![name.to_owned()]))
        } else {
            warning(what, "free space in its data directory; it resumes by itself")
                .about(Subject::DiskFailure(name.to_owned()))
        };
        found.push(Problem { severity, ..problem });
    }
}

/// Stalled members, unless they have reported a disk failure as the cause.
pub(super) fn stalled(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let details = &status.details;
    for member in status.members.iter().filter(|member| details.stalled.contains(&member.id)) {
        if member.status != MemberStatus::Alive || details.disk_failures.contains_key(&member.id) {
            continue;
        }

        let name = status.name(&member.id);
        let problem = warning(
            format!("{name} is stalled: other members have its duties"),
            "check its /health, its disk and its log; it gets them back once it makes progress",
        );
        found.push(problem.about(Subject::MembersStalled(vec![name.to_owned()])));
    }
}

/// Replicas that do not work although their member does.
pub(super) fn replicas(status: &ClusterStatus, found: &mut Vec<Problem>) {
    if status.control.leader.is_none() {
        return;
    }

    for member in status.members.iter().filter(|member| is_available(member)) {
        let Some(failing) = status.details.failing_replicas.get(&member.id) else { continue };
        let is_control_failing = failing.contains(&None);
        if is_control_failing {
            continue;
        }

        let needed = status
            .shards
            .iter()
            .filter(|view| view.group.leader.is_some() && view.group.voters.contains(&member.id));
        let shards: Vec<u32> =
            needed.map(|view| view.shard).filter(|shard| failing.contains(&Some(*shard))).collect();

        if !shards.is_empty() {
            let name = status.name(&member.id);
            let problem = warning(
                format!("{name} has no working replica of {}", shard_list(&shards)),
                "leave all members running while it catches up; if this persists, see its log",
            );
            found.push(problem.about(Subject::ReplicasFailing(name.to_owned())));
        }
    }
}

pub(super) fn relays(status: &ClusterStatus, found: &mut Vec<Problem>) {
    for ((first, second), via) in &status.details.relays {
        let first = status.name(first);
        let second = status.name(second);
        let via = status.name(via);
        found.push(warning(
            format!("the link between {first} and {second} is down: {via} relays their traffic"),
            format!("check the network and the firewalls between their peer ports, and keep {via} running"),
        ));
    }
}

pub(super) fn joining(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let joining = status.members.iter().filter(|member| member.status == MemberStatus::Joining);
    for member in joining {
        let Some(age) = age(status, member).filter(|age| *age > JOINING_SECONDS_MAX) else { continue };
        found.push(warning(
            format!("{} has been joining for {}", status.name(&member.id), span(age)),
            format!(
                "its log says why it has not been admitted; to retry: kapacitorctl member add {}; if it was removed on purpose, stop it",
                member.rpc_address
            ),
        ));
    }
}

/// Too few members to tolerate a failure.
pub(super) fn too_few(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let members = status.members.iter().filter(|member| member.status != MemberStatus::Joining).count();
    let advice = "add members until there are three: kapacitorctl member add HOST:9091";
    if status.state == State::Initialized && members == 1 {
        found.push(warning("a cluster of one member cannot tolerate any failure", advice));
    } else if status.state == State::Initialized && members == 2 {
        found.push(warning(
            "two members need each other for quorum: when one fails, the other continues without quorum",
            format!("{advice}; a small one with [cluster] roles = [\"witness\"] is enough"),
        ));
    }
}

pub(super) fn clocks(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let skewed: Vec<String> = status
        .members
        .iter()
        .filter_map(|member| {
            let ahead = member.clock_ahead_ms?;
            if ahead.unsigned_abs() <= CLOCK_SKEW_MS_MAX.unsigned_abs() {
                return None;
            }
            let direction = if ahead > 0 { "ahead" } else { "behind" };
            let span = span(i64::try_from(ahead.unsigned_abs() / 1000).unwrap_or(i64::MAX));
            Some(format!("{} by {span} {direction}", status.name(&member.id)))
        })
        .collect();

    if !skewed.is_empty() {
        found.push(warning(
            format!("clocks differ from that of {}: {}", status.member_name, list(&skewed, "and")),
            "synchronise the clocks of all members (NTP, chrony): members use the time that most of their machines agree on, so another wrong clock can shift timers and silences",
        ));
    }
}

pub(super) fn versions(status: &ClusterStatus, found: &mut Vec<Problem>) {
    let mut versions: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for member in status.members.iter().filter(|member| !member.version.is_empty()) {
        versions.entry(&member.version).or_default().push(status.name(&member.id));
    }

    if versions.len() > 1 {
        let shown: Vec<String> =
            versions.iter().map(|(version, names)| format!("{version} on {}", list(names, "and"))).collect();
        found.push(warning(
            format!("members run different versions: {}", shown.join("; ")),
            "finish the upgrade: restart the members with the older version one after the other",
        ));
    }
}

/// Seconds since the member's status last changed, if known.
fn age(status: &ClusterStatus, member: &MemberView) -> Option<i64> {
    (member.since > 0).then(|| (status.time_ms / 1000).saturating_sub(member.since).max(0))
}
