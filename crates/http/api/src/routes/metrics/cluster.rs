//! Cluster metrics from this member's local state, so that a scrape contacts no other member.

use super::text::{Kind, Text};
use engine::status::{ClusterStatus, GroupView, MemberStatus, Role, ShardView, State};
use std::collections::BTreeMap;

pub fn write(text: &mut Text, status: &ClusterStatus) {
    if status.state == State::Standalone {
        return;
    }
    members(text, status);
    groups(text, status);
    shards(text, &status.shards);
    traffic(text, status);
}

fn members(text: &mut Text, status: &ClusterStatus) {
    text.family("farad_cluster_members", Kind::Gauge, "Members by status, as this one sees them.");
    for wanted in MemberStatus::ALL {
        let number = status.members.iter().filter(|member| member.status == wanted).count();
        text.sample(&[("status", wanted.name())], number as f64);
    }
    let help = "Version of the placement of the shards.";
    text.single("farad_cluster_epoch", Kind::Gauge, help, status.epoch as f64);
}

/// A group that has stopped has no role left, but must still be shown.
fn is_in(group: &GroupView) -> bool {
    group.role != Role::None || group.fatal.is_some()
}

/// The groups that this member is in, with their names.
fn own_groups(status: &ClusterStatus) -> Vec<(String, &GroupView)> {
    let control = ("control".to_owned(), &status.control);
    let shards = status.shards.iter().map(|shard| (format!("shard-{}", shard.shard), &shard.group));
    [control].into_iter().chain(shards).filter(|(_, group)| is_in(group)).collect()
}

fn groups(text: &mut Text, status: &ClusterStatus) {
    type Getter = fn(&GroupView) -> f64;

    let families: [(&str, Kind, &str, Getter); 7] = [
        ("farad_raft_current_term", Kind::Gauge, "Current Raft term.", |group| group.term as f64),
        ("farad_raft_log_last_index", Kind::Gauge, "Index of the last log entry.", |group| {
            group.last_index as f64
        }),
        ("farad_raft_log_commit_index", Kind::Gauge, "Index of the last committed entry.", |group| {
            group.committed as f64
        }),
        ("farad_raft_log_applied_index", Kind::Gauge, "Index of the last applied entry.", |group| {
            group.applied as f64
        }),
        ("farad_raft_leader", Kind::Gauge, "1 if this member leads the Raft group.", |group| {
            f64::from(u8::from(group.role == Role::Leader))
        }),
        ("farad_raft_elections_total", Kind::Counter, "Elections that this member has seen.", |group| {
            group.elections as f64
        }),
        ("farad_raft_stopped", Kind::Gauge, "1 if the Raft group has stopped on this member.", |group| {
            f64::from(u8::from(group.fatal.is_some()))
        }),
    ];

    let groups = own_groups(status);
    for (name, kind, help, value_of) in families {
        text.family(name, kind, help);
        for (group, view) in &groups {
            text.sample(&[("group", group)], value_of(view));
        }
    }

    let this = status.members.iter().find(|member| member.this);
    let is_isolated =
        this.and_then(|member| member.alone.as_ref()).is_some_and(|alone| alone.until.is_none());
    text.family("farad_alone", Kind::Gauge, "1 if this member is isolated and continues without quorum.");
    text.sample(&[], f64::from(u8::from(is_isolated)));

    let help = "Entries that a follower is behind, reported by the leader.";
    text.family("farad_raft_lag_entries", Kind::Gauge, help);
    for (group, view) in &groups {
        for (member, lag) in &view.lag {
            text.sample(&[("group", group), ("member", status.name(member))], *lag as f64);
        }
    }
}

fn shards(text: &mut Text, shards: &[ShardView]) {
    type Getter = fn(&ShardView) -> f64;

    let families: [(&str, &str, Getter); 5] = [
        ("farad_shard_queue_bytes", "Bytes queued for the shard's tasks.", |shard| shard.queue_bytes as f64),
        ("farad_shard_log_bytes", "The shard's even share of the member's log.", |shard| {
            shard.log_bytes as f64
        }),
        ("farad_shard_behind_entries", "Entries committed but not yet processed.", |shard| {
            shard.behind as f64
        }),
        ("farad_shard_checkpoint_index", "Log index of the last checkpoint.", |shard| {
            shard.checkpoint_index as f64
        }),
        (
            "farad_shard_checkpoint_age_seconds",
            "Age of the last checkpoint, not counting the time before the first change.",
            |shard| shard.checkpoint_age_seconds as f64,
        ),
    ];

    for (name, help, value_of) in families {
        text.family(name, Kind::Gauge, help);
        for shard in shards.iter().filter(|shard| is_in(&shard.group)) {
            text.sample(&[("shard", &shard.shard.to_string())], value_of(shard));
        }
    }
}

fn traffic(text: &mut Text, status: &ClusterStatus) {
    if let Some(gossip) = &status.gossip {
        text.family("farad_gossip_packets_total", Kind::Counter, "Gossip packets received and sent.");
        text.sample(&[("direction", "in")], gossip.packets_in as f64);
        text.sample(&[("direction", "out")], gossip.packets_out as f64);
        text.family("farad_gossip_bytes_total", Kind::Counter, "Gossip bytes received and sent.");
        text.sample(&[("direction", "in")], gossip.bytes_in as f64);
        text.sample(&[("direction", "out")], gossip.bytes_out as f64);
        reasons(text, "farad_gossip_rejected_total", "Gossip packets rejected.", &gossip.rejected);

        let help = "Gossip probes without a response.";
        text.single("farad_gossip_probes_failed_total", Kind::Counter, help, gossip.probes_failed as f64);
        let help = "Failed DNS lookups of member names.";
        text.single(
            "farad_gossip_resolve_failures_total",
            Kind::Counter,
            help,
            gossip.resolve_failures as f64,
        );
    }

    if let Some(rpc) = &status.rpc {
        reasons(
            text,
            "farad_rpc_rejected_total",
            "RPC calls from other members that were rejected.",
            &rpc.rejected,
        );
    }
}

fn reasons(text: &mut Text, name: &'static str, help: &str, rejected: &BTreeMap<String, u64>) {
    text.family(name, Kind::Counter, help);
    for (reason, number) in rejected {
        text.sample(&[("reason", reason)], *number as f64);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use engine::status::{GossipView, MemberView, RpcView};

    #[test]
    fn lines() {
        let group = |role| GroupView {
            term: 7,
            role,
            last_index: 12,
            committed: 11,
            applied: 10,
            elections: 2,
            lag: BTreeMap::from([("id-b".to_owned(), 5)]),
            ..GroupView::default()
        };

        let member = |id: &str, status| MemberView {
            id: id.to_owned(),
            name: id.replace("id", "k"),
            status,
            ..MemberView::default()
        };

        let shard = |shard, role| ShardView {
            shard,
            group: group(role),
            queue_bytes: 100,
            checkpoint_age_seconds: 3,
            ..ShardView::default()
        };
        let mut stopped = shard(2, Role::None);
        stopped.group.fatal = Some("the disk is full".to_owned());

        let rejected = BTreeMap::from([("wrong_key".to_owned(), 4)]);
        let status = ClusterStatus {
            state: State::Initialized,
            members: vec![member("id-a", MemberStatus::Alive), member("id-b", MemberStatus::Down)],
            control: group(Role::Leader),
            shards: vec![shard(0, Role::Follower), shard(1, Role::None), stopped],
            gossip: Some(GossipView { packets_in: 9, rejected: rejected.clone(), ..GossipView::default() }),
            rpc: Some(RpcView { rejected, ..RpcView::default() }),
            ..ClusterStatus::default()
        };

        let mut text = Text::default();
        write(&mut text, &status);
        let text = text.finish();
        for line in [
            "farad_cluster_members{status=\"alive\"} 1",
            "farad_cluster_members{status=\"left\"} 0",
            "farad_raft_current_term{group=\"control\"} 7",
            "farad_raft_log_last_index{group=\"shard-0\"} 12",
            "farad_raft_log_commit_index{group=\"shard-0\"} 11",
            "farad_raft_log_applied_index{group=\"shard-0\"} 10",
            "farad_raft_leader{group=\"control\"} 1",
            "farad_raft_leader{group=\"shard-0\"} 0",
            "farad_raft_elections_total{group=\"control\"} 2",
            "farad_raft_stopped{group=\"control\"} 0",
            "farad_raft_stopped{group=\"shard-2\"} 1",
            "farad_raft_lag_entries{group=\"control\",member=\"k-b\"} 5",
            "farad_shard_queue_bytes{shard=\"0\"} 100",
            "farad_shard_checkpoint_age_seconds{shard=\"0\"} 3",
            "farad_gossip_packets_total{direction=\"in\"} 9",
            "farad_gossip_rejected_total{reason=\"wrong_key\"} 4",
            "farad_rpc_rejected_total{reason=\"wrong_key\"} 4",
        ] {
            assert!(text.lines().any(|found| found == line), "no {line} in\n{text}");
        }

        assert!(!text.contains("shard-1") && !text.contains("shard=\"1\""), "{text}");
        let mut standalone = Text::default();
        write(&mut standalone, &ClusterStatus::default());
        assert_eq!(standalone.finish(), "");
    }
}
