//! `kapacitorctl recover` and `shard recover`: continue after the cluster or a shard has lost its quorum permanently.

use super::session::{BASE, Failure, Session};
use super::{Arguments, Command};
use api_types::LostShard;
use gofmt::flags::{Flag, Kind};
use serde_json::{Value, json};
use status::{RecoverySource, ShardRecovery};

const YES: Flag = Flag { name: "yes", kind: Kind::Switch, doc: "Confirm the recovery." };

pub(super) const RECOVER: Command = Command {
    name: "recover",
    arguments: "[-yes]",
    summary: "Bootstrap a new cluster from the only remaining member.",
    more: "
	Use this only if quorum is permanently lost: restart the other members instead if at all
	possible. Run it against the remaining member, which continues without quorum. Without -yes it reports what
	may be lost.

	That member's data becomes the initial state of a new cluster: tasks, silences, alerts and the
	points that it accepted. The server restarts automatically. Others may join with empty data directories;
	former members must not come back with their data.

		$ kapacitorctl -url http://kapacitor-3:9092 recover -yes
",
    flags: &[YES],
    run,
};

pub(super) const SHARD: Command = Command {
    name: "shard recover",
    arguments: "[-yes] SHARD...",
    summary: "Restart lost shards from their best remaining replicas.",
    more: "
	Use this when most replicas of a shard are gone permanently; kapacitorctl status names such shards.
	Without -yes it only reports what would be lost.

	Each shard restarts from the most complete replica on a running member, or empty if there is none, and is
	then replicated again. Its voters that are down are removed from the cluster: if they can return with
	their data, start them instead.

		$ kapacitorctl shard recover -yes 1 4
",
    flags: &[YES],
    run: recover_shards,
};

fn recover_shards(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    let number = |text: &String| {
        text.parse::<u32>().map_err(|_| Failure::Usage(format!("{text} is not a shard number")))
    };
    let shards = given.rest.iter().map(number).collect::<Result<std::collections::BTreeSet<_>, _>>()?;
    if shards.is_empty() {
        return Err(Failure::Usage("the number of the shard is missing".to_owned()));
    }

    let confirm = given.flags.on("yes");
    let mut responses = Vec::new();
    for shard in shards {
        let request = LostShard { shard: Some(shard), confirm };
        let response = session.client.post(&format!("{BASE}/shards/recover"), &request)?;
        if !session.json {
            session.out.write_all(describe(&crate::client::decode(response.clone())?).as_bytes())?;
        }
        responses.push(response);
    }

    if session.json {
        return session.print(&json!({"shards": Value::Array(responses)}));
    }

    let next =
        if confirm { "Check with: kapacitorctl status" } else { "To proceed, run this again with -yes." };
    Ok(writeln!(session.out, "{next}")?)
}

fn describe(plan: &ShardRecovery) -> String {
    let ShardRecovery { shard, member, loses, .. } = plan;
    let source = match plan.source {
        RecoverySource::Voter => "from the replica",
        RecoverySource::Partial => "from the incomplete replica",
        RecoverySource::Empty => "empty",
    };

    let verb = if plan.recovered { "has restarted" } else { "would restart" };
    let mut text = format!("Shard {shard} {verb} {source} on {member}.\n  Lost: {loses}.\n");
    if !plan.removes.is_empty() {
        text += &format!("  Removed from the cluster permanently: {}.\n", plan.removes.join(", "));
    }
    text
}

fn run(session: &mut Session<'_>, given: &Arguments) -> Result<(), Failure> {
    given.nothing()?;
    if !given.flags.on("yes") {
        let (_, cluster) = session.cluster()?;
        if cluster.control.leader.is_some() {
            writeln!(session.out, "This member has quorum at the moment, so the recovery would be refused.")?;
        }
        return Ok(session.out.write_all(
            b"Proceed only if the other members are permanently stopped: any that still run would form a second cluster.\nPermanently lost: what the cluster committed just before the other members failed, their recordings,\nand points that only they have. To proceed, run this again with -yes.\n",
        )?);
    }

    session.progress("Bootstrapping a new cluster...");
    session.client.post(&format!("{BASE}/recover"), &json!({}))?;
    Ok(session.out.write_all(
        b"The member is restarting as the first member of a new cluster. Check with: kapacitorctl status\n",
    )?)
}
