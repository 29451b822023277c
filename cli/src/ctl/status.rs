//! `kapacitorctl status`: the cluster's health on one screen, with advice for each problem.

use super::member::head;
use super::session::{Failure, Session};
use super::shapes::{Cluster, ClusterVersion, Member, MemberVersion, moves};
use super::text::{bytes, columns, count, row, span};
use super::{Arguments, Command};
use std::fmt::Write;

pub(super) const STATUS: Command = Command {
    name: "status",
    arguments: "",
    summary: "Show cluster health, and what to do about any problems.",
    more: "
	Exit codes: 0 healthy (warnings do not count), 1 the cluster could not be reached, 2 not healthy.

	Any member can be queried: it collects the status of the others. Lag is the number of entries that the member is missing
	in the group in which it is furthest behind.
",
    flags: &[],
    run,
};

fn run(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    given.nothing()?;
    let (value, cluster) = session.cluster()?;
    if session.json {
        session.print(&value)?;
    } else {
        session.out.write_all(screen(&cluster).as_bytes())?;
    }
    session.out.flush()?;
    if cluster.healthy { Ok(()) } else { Err(Failure::Unhealthy) }
}

/// Writing to a String cannot fail, here and below.
fn screen(cluster: &Cluster) -> String {
    let mode = if cluster.trial { "Mode: TRIAL, nothing is sent\n" } else { "" };
    let mut text =
        format!("Healthy: {}\n{mode}{}\n", if cluster.healthy { "yes" } else { "no" }, head(cluster));
    let _ = write!(text, "{}", members(cluster));
    if cluster.state == "standalone" {
        text.push_str("\nThis server is not clustered: [cluster] enabled is false.\n");
    } else {
        let _ = write!(text, "\n{}\n{}\n", control(cluster), shards(cluster));
        text.extend(shard_shortage(cluster));
    }

    if let Some(version) = &cluster.cluster_version {
        let _ = writeln!(text, "{}", cluster_version(version));
    }

    for problem in &cluster.problems {
        let word = problem.severity.to_uppercase();
        let _ = write!(text, "\n{word}: {}\n    {}\n", problem.what, problem.advice);
    }
    text
}

/// Not one of the problems: those raise alerts, and such a cluster works. During an outage the count would lack members.
fn shard_shortage(cluster: &Cluster) -> Option<String> {
    let is_worker =
        |member: &&Member| member.status == "alive" && !member.roles.iter().any(|role| role == "witness");
    let members = cluster.members.iter().filter(is_worker).count();
    let shards = cluster.shards.len();
    (cluster.healthy && (1..members).contains(&shards)).then(|| format!(
"Only {shards} of {members} members can run tasks. To use all, restore a backup into a new cluster with [cluster] shards = {members}.\n"))
}

fn cluster_version(version: &ClusterVersion) -> String {
    let next = version.members.iter().map(|member| member.supported).fold(version.supported, u32::max);
    let mut text = format!("Cluster version: {}", version.current);
    if next > version.current {
        let obstacle = |member: &MemberVersion| match member {
            MemberVersion { name, supported, .. } if *supported < next => {
                Some(format!("{name} to be upgraded (supports {supported})"))
            }
            MemberVersion { name, reachable, .. } => (!reachable).then(|| format!("{name} to return")),
        };
        let obstacles: Vec<String> = version.members.iter().filter_map(obstacle).collect();

        let _ = if obstacles.is_empty() {
            write!(text, ", rising to {next}")
        } else {
            write!(text, "; version {next} waits for {}", obstacles.join(", "))
        };
    }
    text
}

fn members(cluster: &Cluster) -> String {
    let mut rows = vec![row([
        "Member",
        "Status",
        "For",
        "Control",
        "Leads",
        "Replicas",
        "Lag",
        "API Address",
        "Version",
    ])];
    rows.extend(cluster.members.iter().map(|member| line(cluster, member)));
    columns(&rows)
}

fn line(cluster: &Cluster, member: &Member) -> Vec<String> {
    let age = (cluster.time_ms / 1000).saturating_sub(member.since);
    let role = if cluster.control.leader.as_ref() == Some(&member.id) {
        "leader"
    } else if member.voter {
        "voter"
    } else if cluster.control.learners.contains(&member.id) {
        "learner"
    } else {
        "-"
    };

    let groups = cluster.shards.iter().map(|shard| &shard.group).chain([&cluster.control]);
    let lag = groups.filter_map(|group| group.lag.get(&member.id)).max();
    vec![
        cluster.name(&member.id).to_owned(),
        if member.silent { "no answer".to_owned() } else { member.status.clone() },
        if member.since > 0 { span(age) } else { "-".to_owned() },
        role.to_owned(),
        member.leads.to_string(),
        member.replicas.to_string(),
        lag.map_or("-".to_owned(), u64::to_string),
        if member.api_address.is_empty() { "-".to_owned() } else { member.api_address.clone() },
        if member.version.is_empty() { "-".to_owned() } else { member.version.clone() },
    ]
}

fn control(cluster: &Cluster) -> String {
    let group = &cluster.control;
    let leader = match &group.leader {
        Some(id) => format!("led by {}", cluster.name(id)),
        None => "no leader".to_owned(),
    };

    format!(
        "Control group: {leader}, term {}, {}, {} committed of {}, {} applied",
        group.term,
        count(group.voters.len(), "voter"),
        group.committed,
        group.last_index,
        group.applied
    )
}

fn shards(cluster: &Cluster) -> String {
    let shards = &cluster.shards;
    let led = shards.iter().filter(|shard| shard.group.leader.is_some()).count();
    let moving = shards.iter().filter(|shard| !moves(shard).is_empty()).count();
    let queued = shards.iter().fold(0, |sum: u64, shard| sum.saturating_add(shard.queue_bytes));
    let behind = shards.iter().fold(0, |sum: u64, shard| sum.saturating_add(shard.behind));

    format!(
        "Shards: {led} of {} with a leader, {} each, {moving} moving, {} queued, {behind} entries to run, epoch {}",
        shards.len(),
        count(cluster.replication_factor as usize, "replica"),
        bytes(queued),
        cluster.epoch
    )
}
