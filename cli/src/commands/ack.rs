//! `kapacitor ack`: acknowledges alerts.

use super::Command;
use super::switch::print_warnings;
use crate::client::decode;
use crate::session::{Failure, Session};
use api_types::{Acknowledgement, Alert};
use gofmt::flags::{self, Flag, Kind, ParsedFlags};

pub(super) const ACK: Command = Command {
    name: "ack",
    summary: "Acknowledge alerts, so that they are not repeated.",
    usage: "Usage: kapacitor ack [options] [alert ID]...

	Mark an alert as being handled. It pages again when its level rises. Handlers get each change of level.

		$ kapacitor ack 'cpu db1'
		$ kapacitor ack -comment 'new disk is on its way' -match host=db1 -match level=CRITICAL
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
    Flag { name: "comment", kind: Kind::Text, doc: "A comment on what is being done." },
    Flag { name: "author", kind: Kind::Text, doc: "Who acknowledges the alert (default your user name)." },
    Flag { name: "undo", kind: Kind::Switch, doc: "Remove the acknowledgement." },
];

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let given = flags::parse_anywhere(FLAGS, args)?;
    let done = if given.on("undo") { "not acknowledged any more" } else { "acknowledged" };
    for matchers in selections(&given)? {
        let author = author(session, &given);
        let comment = given.text("comment").to_owned();
        let request = Acknowledgement { matchers, author, comment, undo: given.on("undo") };
        let response = session.client.acknowledge(&request)?;

        for alert in decode::<Vec<Alert>>(response.alerts.into())? {
            writeln!(session.out, "{done}: {} {}", alert.level, alert.id)?;
        }
        print_warnings(session, "ack", &response.warnings)?;
    }
    Ok(())
}

/// The matchers for each ID that was given, or once for all alerts that `-match` selects.
pub(super) fn selections(given: &ParsedFlags) -> Result<Vec<Vec<String>>, Failure> {
    let matchers: Vec<String> = given.all("match").map(str::to_owned).collect();
    let quote = |id: &String| format!("id=\"{}\"", id.replace('\\', r"\\").replace('"', r#"\""#));
    if !given.rest.is_empty() {
        return Ok(given.rest.iter().map(|id| [vec![quote(id)], matchers.clone()].concat()).collect());
    }
    if matchers.is_empty() {
        return Err(Failure::Arguments("Must specify at least one alert ID, or -match".to_owned()));
    }
    Ok(vec![matchers])
}

/// The value of `-author`, or the user.
pub(super) fn author(session: &Session<'_>, given: &ParsedFlags) -> String {
    let author = Some(given.text("author")).filter(|author| !author.is_empty());
    author.map_or_else(|| session.author(), str::to_owned)
}
