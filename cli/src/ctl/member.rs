//! `kapacitorctl member`: lists, adds and removes members, and checks whether one can be stopped.

use super::session::{BASE, Failure, Session};
use super::shapes::{Cluster, Member};
use super::text::{columns, count, row, span};
use super::{Arguments, Command};
use crate::client::{Cause, ClientError, decode, escape};
use api_types::NewMember;
use gofmt::flags::{Flag, Kind};
use reqwest::StatusCode;
use serde_json::{Value, json};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// The wait between two polls of a joining member starts at the first and doubles up to the second.
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(50);
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(1);

pub(super) const LIST: Command = Command {
    name: "member list",
    arguments: "",
    summary: "List the members of the cluster.",
    more: "
	Statuses: alive; down (not responding); left (shut down gracefully); joining.
",
    flags: &[],
    run: list,
};

pub(super) const ADD: Command = Command {
    name: "member add",
    arguments: "[-no-wait] ADDRESS",
    summary: "Add a member to the cluster.",
    more: "
	ADDRESS is the host:port of the new member's RPC listener, usually port 9091. Run this
	against a member of the cluster. The new one must be running with [cluster] enabled and the
	same shared secret, on an empty data directory.

	It receives the cluster's id and state, and then shard replicas in the background.
	The command waits until the member is alive.

		$ kapacitorctl -url http://kapacitor-1:9092 member add kapacitor-4:9091
",
    flags: &[Flag { name: "no-wait", kind: Kind::Switch, doc: "Do not wait until the member is alive." }],
    run: add,
};

pub(super) const REMOVE: Command = Command {
    name: "member remove",
    arguments: "ID",
    summary: "Remove a member permanently.",
    more: "
	ID is the member's id or name as member list shows it. Run this against another member.

	Its leadership and replicas move to other members. A member that was removed while it was
	down cannot rejoin when it comes back; to use the machine again, empty its data directory and
	add it as a new member. To restart a member, or to stop it for a while, do not remove it.
",
    flags: &[],
    run: remove,
};

pub(super) const CAN_STOP: Command = Command {
    name: "member can-stop",
    arguments: "ID",
    summary: "Check whether a member can be stopped now.",
    more: "
	ID is the member's id or name. The answer is yes if the cluster keeps its quorum and every shard
	without the member, even if its data never returns. Ask before each restart or replacement.

	Exit code: 0 yes; 2 no, with the reasons; 1 unknown member, or the cluster could not be asked.
",
    flags: &[],
    run: can_stop,
};

fn can_stop(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    let id = given.only("the id or name of the member")?;
    let value: Value = session.client.get(&format!("{BASE}/members/{}/can-stop", escape(id)), &[])?;
    let check: status::StopCheck = decode(value.clone())?;
    if session.json {
        session.print(&value)?;
    } else if check.can_stop {
        writeln!(session.out, "Yes: {} can be stopped.", check.member)?;
    } else {
        writeln!(session.out, "No: {} cannot be stopped now.", check.member)?;
        for reason in &check.reasons {
            writeln!(session.out, "  {reason}")?;
        }
    }

    if check.can_stop { Ok(()) } else { Err(Failure::Unhealthy) }
}

fn list(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    given.nothing()?;
    let (value, cluster) = session.cluster()?;
    if session.json {
        return session.print(&json!({
            "state": value["state"],
            "cluster-id": value["cluster-id"],
            "member-id": value["member-id"],
            "members": value["members"],
        }));
    }

    Ok(session.out.write_all(listed(&cluster).as_bytes())?)
}

/// The list as Kapacitor Enterprise shows it.
fn listed(cluster: &Cluster) -> String {
    let mut rows =
        vec![row(["Member ID", "Gossip Address", "RPC Address", "API Address", "Roles", "Status"])];
    for member in &cluster.members {
        let dash = |text: &str| if text.is_empty() { "-".to_owned() } else { text.to_owned() };
        rows.push(vec![
            member.id.clone(),
            dash(&member.gossip_address),
            dash(&member.rpc_address),
            dash(&member.api_address),
            dash(&member.roles.join(",")),
            member.status.clone(),
        ]);
    }

    format!("{}\n{}", head(cluster), columns(&rows))
}

/// The three lines above the members.
pub(super) fn head(cluster: &Cluster) -> String {
    format!(
        "State: {}\nCluster ID: {}\nLocal Member ID: {}\n",
        cluster.state, cluster.cluster_id, cluster.member_id
    )
}

fn add(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    let address = given.only("the address of the new member's RPC, like kapacitor-4:9091,")?;
    if !address.contains(':') {
        return Err(Failure::Failed(format!("the port is missing in {address}: write {address}:9091")));
    }

    let begun = Instant::now();
    let server = session.client.server();
    session.progress(&format!("Asking {server} to add {address}..."));

    let mut response = request_join(session, address)?;
    let mut member: Member = decode(response.clone())?;
    session.progress(&format!(
        "{} is member {}. It is catching up with the cluster; then shards move to it in the background.",
        shown(&member),
        member.id
    ));

    if !given.flags.on("no-wait") && member.status != "alive" {
        (response, member) = wait(session, member, begun)?;
    }
    if session.json {
        return session.print(&response);
    }

    writeln!(session.out, "Added member {} ({}): {}", member.id, shown(&member), member.status)?;
    if member.status == "alive" {
        session.progress("Watch the shards move with kapacitorctl status.");
    }
    Ok(())
}

/// A server without data may first have to restart, to leave its own cluster or to change its number of shards.
fn request_join(session: &mut Session<'_>, address: &str) -> Result<Value, Failure> {
    let mut restarted: Option<Instant> = None;
    loop {
        let request = NewMember { address: address.to_owned() };
        let response = session.client.post(&format!("{BASE}/members"), &request);
        let Err(ClientError::Refused { status: StatusCode::SERVICE_UNAVAILABLE, cause, .. }) = &response
        else {
            return Ok(response?);
        };

        match restarted {
            None if *cause == Cause::MemberRestarting => {
                session.progress(&format!("{address} restarts in order to join; waiting..."));
                restarted = Some(Instant::now());
            }
            // The new member is unreachable while it restarts, so any 503 is retried until the timeout.
            Some(since) if since.elapsed() < session.timeout => {}
            _ => return Ok(response?),
        }
        sleep(POLL_INTERVAL_MAX);
    }
}

/// Waits until a member is alive, and reports its status meanwhile.
fn wait(session: &mut Session<'_>, mut member: Member, begun: Instant) -> Result<(Value, Member), Failure> {
    let mut backoff = limits::Backoff::new(POLL_INTERVAL_MIN, POLL_INTERVAL_MAX);
    session.progress(&format!("{} is {}; waiting...", shown(&member), member.status));
    loop {
        sleep(backoff.fail());
        let (value, cluster) = session.cluster()?;
        let found = cluster.members.iter().position(|found| found.id == member.id);
        if let Some(at) = found {
            let now = &cluster.members[at];
            if now.status != member.status {
                let waited = span(i64::try_from(begun.elapsed().as_secs()).unwrap_or(i64::MAX));
                session.progress(&format!("{} is {} ({waited})", shown(now), now.status));
            }
            member = now.clone();
            if member.status == "alive" {
                return Ok((value["members"][at].clone(), member));
            }
        }

        if begun.elapsed() > session.timeout {
            return Err(Failure::Failed(format!(
                "{} is not alive after {:?}, and is still joining: check its log and kapacitorctl member list; wait longer with -timeout",
                shown(&member),
                session.timeout
            )));
        }
    }
}

fn shown(member: &Member) -> &str {
    [&member.name, &member.rpc_address].into_iter().find(|text| !text.is_empty()).unwrap_or(&member.id)
}

fn remove(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    let id = given.only("the id or name of the member")?;
    let (_, cluster) = session.cluster()?;
    let known = cluster.members.iter().find(|known| known.id == id || known.name == id);
    match known {
        Some(member) => session.progress(&format!(
            "Removing {} ({}): others take over {} that it leads and {} that it holds...",
            shown(member),
            member.status,
            count(member.leads as usize, "shard"),
            count(member.replicas as usize, "replica"),
        )),
        // The server may still know it as an abbreviated id.
        None => session.progress(&format!("Removing {id}...")),
    }

    let id = known.map_or(id, |member| &member.id);
    let stranded = cluster.shards.iter().filter(|view| {
        view.group.leader.is_none() && view.group.voters.iter().any(|voter| voter.starts_with(id))
    });
    let stranded: Vec<String> = stranded.map(|view| view.shard.to_string()).collect();
    if !stranded.is_empty() {
        session.progress(&format!("warning: it votes in {} without quorum, and its replicas can no longer restore that. Start the other voters, or run: kapacitorctl shard recover {}", count(stranded.len(), "shard"), stranded.join(" ")));
    }

    session.client.delete(&format!("{BASE}/members/{}", escape(id)))?;
    if session.json {
        return session.print(&json!({"removed": id}));
    }

    let name = known.map_or_default(|member| format!(" ({})", shown(member)));
    Ok(writeln!(session.out, "Removed member {id}{name}")?)
}
