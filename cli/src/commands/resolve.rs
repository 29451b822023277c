//! `kapacitor resolve`: ends alerts that no task will end.

use super::Command;
use super::ack::{author, selections};
use crate::session::{Failure, Session};
use api_types::Resolution;
use gofmt::flags::{self, Flag, Kind};

pub(super) const RESOLVE: Command = Command {
    name: "resolve",
    summary: "Resolve alerts manually.",
    usage: "Usage: kapacitor resolve [options] [alert ID]...

	Resolve an alert that cannot recover by itself, as when its host is gone or its task is disabled. Its handlers
	receive an OK event.

		$ kapacitor resolve 'cpu db1'
		$ kapacitor resolve -comment 'db1 is switched off' -match host=db1

	If the task's condition is still true, the alert fires again with the next point, and so does that of a deadman. To retire
	a host, stop its agent and add -forget:

		$ kapacitor resolve -forget -match host=db1
",
    flags: FLAGS,
    run,
};

const FLAGS: &[Flag] = &[
    Flag {
        name: "match",
        kind: Kind::Many,
        doc: "A matcher, as for kapacitor alerts. All of them must match.",
    },
    Flag { name: "comment", kind: Kind::Text, doc: "A comment, which is included in the notification." },
    Flag { name: "author", kind: Kind::Text, doc: "Who resolves the alert (default your user name)." },
    Flag {
        name: "forget",
        kind: Kind::Switch,
        doc: "Forget the groups of these alerts, and all groups with the tags of -match, until they report again.",
    },
];

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let given = flags::parse_anywhere(FLAGS, args)?;
    for matchers in selections(&given)? {
        let author = author(session, &given);
        let comment = given.text("comment").to_owned();
        let request = Resolution { matchers, author, comment, forget: given.on("forget"), undo: false };
        let resolved = session.client.resolve(&request)?.alerts;
        if resolved.is_empty() {
            writeln!(
                session.err,
                "no alert matches; only tasks that group by all of these tags can have forgotten a group"
            )?;
        }

        for alert in resolved {
            writeln!(session.out, "resolved: {} {}", alert.level, alert.id)?;
        }
    }
    Ok(())
}
