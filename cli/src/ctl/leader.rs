//! `kapacitorctl leader`: transfers leadership.

use super::session::{BASE, Failure, Session};
use super::shapes::Cluster;
use super::text::count;
use super::{Arguments, Command};
use api_types::Transfer;
use gofmt::flags::{Flag, Kind};
use serde_json::{Value, json};

pub(super) const TRANSFER: Command = Command {
    name: "leader transfer",
    arguments: "[-from MEMBER] [-to MEMBER] [control|shard-N|shards|all]",
    summary: "Transfer the leadership of Raft groups to other members.",
    more: "
	Members are identified by id or name. No data is lost: writes pause briefly.

	The control group to any other member, and to a specific one:

		$ kapacitorctl leader transfer control
		$ kapacitorctl leader transfer -to kapacitor-2 control

	One shard; all shards back to their preferred leaders:

		$ kapacitorctl leader transfer -to kapacitor-3 shard-7
		$ kapacitorctl leader transfer shards

	Everything that a member leads, for example before maintenance (a member that
	shuts down gracefully does this automatically):

		$ kapacitorctl leader transfer -from kapacitor-1 all
",
    flags: &[
        Flag { name: "from", kind: Kind::Text, doc: "Only groups that this member leads." },
        Flag { name: "to", kind: Kind::Text, doc: "The new leader. Defaults to the most suitable member." },
    ],
    run,
};

fn run(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    let from = given.flags.text("from");
    let to = given.flags.text("to");
    let group = match given.rest.as_slice() {
        [] if !from.is_empty() => "all",
        _ => given.only("the group (control, shard-N, shards or all)")?,
    };
    let request = Transfer { group: group.to_owned(), from: from.to_owned(), to: to.to_owned() };

    session.progress(&format!("Transferring leadership of {}...", described(group)));
    session.client.post(&format!("{BASE}/leader"), &request)?;
    let (value, cluster) = session.cluster()?;
    if session.json {
        let shards = value["shards"].as_array().into_iter().flatten();
        let leaders: Vec<Value> = shards
            .map(|shard| json!({"shard": shard["shard"], "leader": shard["group"]["leader"]}))
            .collect();
        return session.print(&json!({"control": value["control"]["leader"], "shards": leaders}));
    }

    Ok(session.out.write_all(leaders(&cluster).as_bytes())?)
}

fn described(group: &str) -> String {
    match group {
        "control" => "the control group".to_owned(),
        "shards" => "shards".to_owned(),
        "all" => "all groups".to_owned(),
        other => other.to_owned(),
    }
}

/// The number of groups that each member leads now.
fn leaders(cluster: &Cluster) -> String {
    let mut text = String::new();
    for member in &cluster.members {
        let led =
            cluster.shards.iter().filter(|shard| shard.group.leader.as_ref() == Some(&member.id)).count();
        let control =
            if cluster.control.leader.as_ref() == Some(&member.id) { "the control group and " } else { "" };
        text.push_str(&format!("{} leads {control}{}\n", cluster.name(&member.id), count(led, "shard")));
    }
    text
}
