//! The members, the shards, and the backlog.

use crate::text::{bytes, count, plural, short, shown, span};
use maud::{Html, html};

pub struct Cluster {
    /// The server is not configured for a cluster.
    pub is_standalone: bool,
    pub problems: Vec<Problem>,
    pub members: Vec<Member>,
    pub shards: Vec<Shard>,
    /// The queued bytes on this member, by queue.
    pub waiting: Vec<(&'static str, u64)>,
    /// Bytes of points and events above which writers are throttled.
    pub waiting_max: u64,
    pub handlers: Vec<Lane>,
}

/// What is wrong, and the remedy.
pub struct Problem {
    pub is_critical: bool,
    pub what: String,
    pub advice: String,
}

pub struct Member {
    pub name: String,
    pub status: &'static str,
    /// Nanoseconds since the status changed; `None` if that is not known.
    pub since: Option<i64>,
    /// In the control group: `leader`, `voter`, or nothing.
    pub role: &'static str,
    pub leads: u32,
    pub replicas: u32,
    /// The largest number of entries that it is behind in any Raft group.
    pub lag: u64,
    pub address: String,
    pub version: String,
    pub is_this: bool,
}

pub struct Shard {
    pub number: u32,
    /// Empty without one.
    pub leader: String,
    pub members: Vec<String>,
    /// Entries that are committed and not yet run.
    pub behind: u64,
    pub queue_bytes: u64,
    pub series: u64,
}

/// The queued deliveries of one handler.
pub struct Lane {
    pub receiver: String,
    pub queued: usize,
    /// Age of the oldest one, in nanoseconds.
    pub oldest: i64,
    pub error: String,
}

pub fn cluster(cluster: &Cluster) -> Html {
    let is_healthy = !cluster.problems.iter().any(|problem| problem.is_critical);
    html! {
        h1 { "Cluster" }
        p.summary role="status" {
            @if is_healthy { span.state.running { "healthy" } } @else { span.state.failed { "not healthy" } }
            " · " (plural(cluster.members.len(), "member"))
            @if cluster.is_standalone { ", not clustered" } @else { ", " (plural(cluster.shards.len(), "shard")) }
        }
        @for problem in &cluster.problems {
            div.problem.critical[problem.is_critical] {
                h2 { (shown(&problem.what)) }
                p { (shown(&problem.advice)) }
            }
        }
        @if !cluster.is_standalone { (members(cluster)) }
        (waiting(cluster))
        @if !cluster.is_standalone { (shards(&cluster.shards)) }
    }
}

fn members(cluster: &Cluster) -> Html {
    html! {
        h2 { "Members" }
        div.scroll role="region" aria-label="Members" tabindex="0" {
            table {
                thead { tr {
                    th { "Member" } th { "State" } th { "Control group" } th.number { "Leads" } th.number { "Replicas" }
                    th.number { "Behind" } th { "API" } th { "Version" }
                } }
                tbody { @for member in &cluster.members { tr {
                    th scope="row" { (shown(&member.name)) @if member.is_this { " (this member)" } }
                    td {
                        span class={ "state " (if member.status == "alive" { "running" } else { "failed" }) } { (member.status) }
                        @if let Some(since) = member.since { " " span.meta { (span(since)) } }
                    }
                    td { (member.role) }
                    td.number { (member.leads) }
                    td.number { (member.replicas) }
                    td.number { (count(member.lag)) }
                    td { (shown(&member.address)) }
                    td { (shown(&member.version)) }
                } } }
            }
        }
    }
}

fn waiting(cluster: &Cluster) -> Html {
    html! {
        h2 { "Backlog" }
        ul.plain {
            @for (what, waiting) in &cluster.waiting { li { (bytes(*waiting)) " of " (what) } }
            li.meta { "Writers are throttled above " (bytes(cluster.waiting_max)) "." }
        }
        @if cluster.handlers.is_empty() { p.empty { "No notifications are queued." } } @else {
            div.scroll role="region" aria-label="Queued notifications" tabindex="0" {
                table.stack {
                    thead { tr { th { "Receiver" } th.number { "Alerts" } th { "Oldest" } th { "Last failure" } } }
                    tbody { @for lane in &cluster.handlers { tr {
                        th scope="row" { (short(&lane.receiver, 200)) }
                        td.number data-label="Alerts" { (count(lane.queued as u64)) }
                        td data-label="Oldest" { (span(lane.oldest)) }
                        td.wide { span.error { (short(&lane.error, 300)) } }
                    } } }
                }
            }
        }
    }
}

fn shards(shards: &[Shard]) -> Html {
    html! {
        h2 { "Shards" }
        div.scroll role="region" aria-label="Shards" tabindex="0" {
            table {
                thead { tr {
                    th { "Shard" } th { "Leader" } th { "Replicas" } th.number { "Unprocessed entries" } th.number { "Queue" } th.number { "Series" }
                } }
                tbody { @for shard in shards { tr {
                    th scope="row" { (shard.number) }
                    td { @if shard.leader.is_empty() { span.state.failed { "none" } } @else { (shown(&shard.leader)) } }
                    td { (shown(&shard.members.join(", "))) }
                    td.number { (count(shard.behind)) }
                    td.number { (bytes(shard.queue_bytes)) }
                    td.number { (count(shard.series)) }
                } } }
            }
        }
    }
}
