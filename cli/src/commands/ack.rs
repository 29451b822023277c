//! `kapacitor ack`: somebody takes care of an alert.

use super::Command;
use crate::flags::{self, Flag, Kind, Parsed};
use crate::session::{Failure, Session};
use serde_json::{Value, json};

pub(super) const ACK: Command = Command {
    name: "ack",
    summary: "Acknowledge alerts, so that they are not repeated.",
    usage: "Usage: kapacitor ack [options] [alert ID]...

	Mark an alert as being handled. Its handlers are notified again when its level changes.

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
    for mut request in requests(session, &given)? {
        request["undo"] = json!(given.on("undo"));
        for alert in session.client.acknowledge(&request)?.alerts {
            writeln!(session.out, "{done}: {} {}", alert.level, alert.id)?;
        }
    }
    Ok(())
}

/// One request for each ID that was given, or one for all alerts that `-match` selects.
pub(super) fn requests(session: &Session<'_>, given: &Parsed) -> Result<Vec<Value>, Failure> {
    let matchers: Vec<String> = given.all("match").map(str::to_owned).collect();
    let quote = |id: &String| format!("id=\"{}\"", id.replace('\\', r"\\").replace('"', r#"\""#));
    let mut alerts: Vec<Vec<String>> = given.rest.iter().map(|id| vec![quote(id)]).collect();
    if alerts.is_empty() && !matchers.is_empty() {
        alerts.push(Vec::new());
    }
    if alerts.is_empty() {
        return Err(Failure::Arguments("Must specify at least one alert ID, or -match".to_owned()));
    }
    let author = Some(given.text("author")).filter(|author| !author.is_empty());
    let author = author.map_or_else(|| session.author(), str::to_owned);
    let request = |id: Vec<String>| {
        let matchers = [id, matchers.clone()].concat();
        json!({"matchers": matchers, "author": author, "comment": given.text("comment")})
    };
    Ok(alerts.into_iter().map(request).collect())
}
