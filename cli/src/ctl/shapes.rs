//! The cluster status as the client reads it. The types of `status` accept missing and unknown fields, but not unknown
//! enumeration values, which a newer server may send. Such fields are strings here.

use crate::client::{ClientError, decode};
use serde::Deserialize;
use serde_json::Value;
use status::{GroupView, MemberView, ShardView};

/// `GET /cluster`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Cluster {
    pub state: String,
    pub cluster_id: String,
    pub member_id: String,
    pub time_ms: i64,
    pub healthy: bool,
    pub problems: Vec<Problem>,
    pub members: Vec<Member>,
    pub control: GroupView,
    pub shards: Vec<ShardView>,
    pub epoch: u64,
    pub replication_factor: u32,
    pub cluster_version: Option<ClusterVersion>,
    pub trial: bool,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ClusterVersion {
    pub current: u32,
    pub supported: u32,
    pub members: Vec<MemberVersion>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct MemberVersion {
    pub name: String,
    pub supported: u32,
    pub reachable: bool,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Problem {
    pub severity: String,
    pub what: String,
    pub advice: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Member {
    /// Takes the place of the view's own status, which is not read.
    pub status: String,
    #[serde(flatten)]
    view: MemberView,
}

impl std::ops::Deref for Member {
    type Target = MemberView;

    fn deref(&self) -> &MemberView {
        &self.view
    }
}

impl Cluster {
    /// Ignores the Raft roles, which the client does not show.
    pub fn read(mut status: Value) -> Result<Cluster, ClientError> {
        let shards = 0..status["shards"].as_array().map_or(0, Vec::len);
        for path in shards.map(|at| format!("/shards/{at}/group")).chain(["/control".into()]) {
            if let Some(Value::Object(group)) = status.pointer_mut(&path) {
                group.remove("role");
            }
        }
        decode(status)
    }

    /// Name of a member; its id when it has none.
    pub fn name<'c>(&'c self, id: &'c str) -> &'c str {
        let member = self.members.iter().find(|member| member.id == id && !member.name.is_empty());
        member.map_or(id, |member| &member.name)
    }

    /// Names of several, with commas; a dash for none.
    pub fn names(&self, ids: &[String]) -> String {
        let names: Vec<&str> = ids.iter().map(|id| self.name(id)).collect();
        if names.is_empty() { "-".to_owned() } else { names.join(",") }
    }

    /// Name of a leader; a dash for none.
    pub fn leader<'c>(&'c self, group: &'c GroupView) -> &'c str {
        group.leader.as_deref().map_or("-", |id| self.name(id))
    }
}

/// The members that gain (`+`) or lose (`-`) a replica of a shard.
pub fn moves(shard: &ShardView) -> Vec<(char, &String)> {
    let wanted = &shard.wanted;
    let voters = &shard.group.voters;
    let gain = wanted.iter().filter(|id| !voters.contains(id)).map(|id| ('+', id));
    let lose = voters.iter().filter(|id| !wanted.is_empty() && !wanted.contains(id)).map(|id| ('-', id));
    gain.chain(lose).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_status_of_a_newer_server_is_read() {
        let group = json!({"role": "observer", "term": 7, "new": 1});
        let cluster = Cluster::read(json!({
            "state": "migrating",
            "problems": [{"severity": "notice"}],
            "members": [{"id": "m", "status": "draining", "leads": 2, "new": 1}],
            "control": group,
            "shards": [{"group": group}],
        }));
        let cluster = cluster.unwrap();
        assert_eq!((&*cluster.state, &*cluster.problems[0].severity), ("migrating", "notice"));
        assert_eq!((&*cluster.members[0].status, cluster.members[0].leads), ("draining", 2));
        assert_eq!((cluster.control.term, cluster.shards[0].group.term), (7, 7));
    }
}
