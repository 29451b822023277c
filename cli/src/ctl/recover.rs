//! `kapacitorctl recover`: goes on without a majority for good.

use super::session::{BASE, Failure, Session};
use super::text::count;
use super::{Command, Given};
use crate::flags::{Flag, Kind};
use serde_json::json;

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
    flags: &[Flag { name: "yes", kind: Kind::Switch, doc: "Confirm the recovery." }],
    run,
};

fn run(session: &mut Session<'_>, given: &Given) -> Result<(), Failure> {
    given.nothing()?;
    if !given.flags.on("yes") {
        let (_, cluster) = session.cluster()?;
        let others = cluster.members.len().saturating_sub(1);
        let text = format!(
            "Proceed only if the other members are permanently stopped: any that still run would form a second cluster.\nPermanently lost: what {} committed just before the other members failed, their recordings,\nand points that only they have. To proceed, run this again with -yes.\n",
            count(others + 1, "member")
        );
        return Ok(session.out.write_all(text.as_bytes())?);
    }
    session.progress("Bootstrapping a new cluster...");
    session.client.order(&format!("{BASE}/recover"), &json!({}))?;
    Ok(session.out.write_all(
        b"The member is restarting as the first member of a new cluster. Check with: kapacitorctl status\n",
    )?)
}
