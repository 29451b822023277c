//! Gathers the members, the shards and the backlog.

use super::Page;
use api::Server;
use api::reply::Reply;
use console_pages::Place;
use console_pages::cluster::{Cluster, Lane, Member, Problem, Shard};
use engine::status::{ClusterStatus, MemberView, Severity, State};
use std::sync::Arc;

const LANES_MAX: usize = 100;

pub async fn cluster(server: &Arc<Server>) -> Result<Page, Reply> {
    let status = server.engine.cluster_status().await;
    let stats = server.engine.stats();
    let waiting = stats.waiting;
    let problem = |problem: &engine::status::Problem| Problem {
        is_critical: problem.severity == Severity::Critical,
        what: problem.what.clone(),
        advice: problem.advice.clone(),
    };

    let shard = |shard: &engine::status::ShardView| Shard {
        number: shard.shard,
        leader: shard.group.leader.as_ref().map_or_else(String::new, |id| status.name(id).to_owned()),
        members: shard.group.voters.iter().map(|id| status.name(id).to_owned()).collect(),
        behind: shard.behind,
        queue_bytes: shard.queue_bytes,
        series: shard.series,
    };

    let shown = Cluster {
        is_standalone: status.state == State::Standalone,
        problems: status.problems.iter().map(problem).collect(),
        members: status.members.iter().map(|view| member(&status, view)).collect(),
        shards: status.shards.iter().map(shard).collect(),
        waiting: vec![
            ("points queued for tasks", waiting.points as u64),
            ("alerts queued for topics", waiting.events as u64),
            ("notifications queued for handlers", waiting.deliveries as u64),
            ("loopback points queued for tasks", waiting.loopback as u64),
        ],
        waiting_max: stats.queue_bytes_max as u64,
        handlers: lanes(server),
    };
    Ok(Page::new(Place::Cluster, "Cluster", console_pages::cluster::cluster(&shown)).live())
}

fn member(status: &ClusterStatus, member: &MemberView) -> Member {
    let groups = status.shards.iter().map(|shard| &shard.group).chain([&status.control]);
    let role = if status.control.leader.as_ref() == Some(&member.id) {
        "leader"
    } else if member.voter {
        "voter"
    } else {
        ""
    };

    Member {
        name: status.name(&member.id).to_owned(),
        status: if member.silent { "no response" } else { member.status.name() },
        since: (member.since > 0).then(|| (status.time_ms / 1000 - member.since) * 1_000_000_000),
        role,
        leads: member.leads,
        replicas: member.replicas,
        lag: groups.filter_map(|group| group.lag.get(&member.id)).max().copied().unwrap_or(0),
        address: member.api_address.clone(),
        version: member.version.clone(),
        is_this: member.this,
    }
}

/// The notifications that are queued for handlers, on all members.
fn lanes(server: &Server) -> Vec<Lane> {
    let catalog = server.engine.catalog();
    let now = engine::clock::wall();
    let lanes = catalog.alerting().health(now).into_iter().filter_map(|((topic, handler), health)| {
        Some(Lane {
            receiver: insight::names::receiver(catalog.alerting(), topic, handler),
            queued: health.pending,
            oldest: now.saturating_sub(health.since?),
            error: health.retrying.unwrap_or_default().to_owned(),
        })
    });
    let mut lanes: Vec<Lane> = lanes.collect();
    lanes.sort_by_key(|lane| std::cmp::Reverse(lane.queued));
    lanes.truncate(LANES_MAX);
    lanes
}
