//! `kapacitor silence`: suppresses notifications temporarily.

use super::ack::author;
use super::list::widest;
use super::{Command, JSON};
use crate::client::BASE;
use crate::go;
use crate::session::{Failure, Session};
use api_types::NewSilence;
use gofmt::flags::{self, Flag, Kind};
use serde_json::json;

pub(super) const SILENCE: Command = Command {
    name: "silence",
    summary: "Silence alerts temporarily, or list or end silences.",
    usage: "Usage: kapacitor silence [options] [matcher]...
       kapacitor silence list
       kapacitor silence end [ID]...

	While a silence is active, handlers are not notified of the alerts that it matches. Their topics are still
	updated. Notifications that are still relevant are sent when the silence expires.

	A matcher selects by a tag, or by task, topic, id, level, alertname or severity; all of them must match:

		$ kapacitor silence -for 2h -comment 'new disk' host=db1
		$ kapacitor silence -for 30m 'topic=~main:.*' 'level!=CRITICAL'

	A maintenance window, each week from Sunday 02:00 to 04:00 UTC:

		$ kapacitor silence -start 2026-12-27T02:00:00Z -for 2h -every 1w dc=eu
",
    flags: FLAGS,
    run,
};

const FLAGS: &[Flag] = &[
    Flag { name: "for", kind: Kind::Text, doc: "Duration of the silence, such as 90m or 2h (default 1h)." },
    Flag { name: "start", kind: Kind::Text, doc: "Start time, such as 2026-12-24T18:00:00Z (default now)." },
    Flag { name: "end", kind: Kind::Text, doc: "End time, instead of -for." },
    Flag { name: "every", kind: Kind::Text, doc: "Repeat the silence at this interval, such as 1d or 1w." },
    Flag { name: "until", kind: Kind::Text, doc: "Stop repeating at this time." },
    Flag {
        name: "time-zone",
        kind: Kind::Text,
        doc: "With -every, keep the local time of this zone, such as Europe/Berlin (default UTC).",
    },
    Flag { name: "comment", kind: Kind::Text, doc: "Why." },
    Flag { name: "author", kind: Kind::Text, doc: "Who creates the silence (default your user name)." },
    Flag {
        name: "id",
        kind: Kind::Text,
        doc: "The ID of the silence. An existing silence with this ID is replaced.",
    },
    JSON,
];

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    match args.split_first() {
        Some((word, [])) if word == "list" => return list(session),
        Some((word, ids)) if word == "end" => return end(session, ids),
        _ => {}
    }

    let given = flags::parse_anywhere(FLAGS, args)?;
    if given.rest.is_empty() {
        return Err(Failure::Arguments("Must specify at least one matcher, such as host=db1".to_owned()));
    }

    let text = |flag: &str| given.text(flag).to_owned();
    let has_end = !given.text("for").is_empty() || !given.text("end").is_empty();
    let created = session.client.put_silence(&NewSilence {
        id: text("id"),
        matchers: given.rest.clone(),
        start: text("start"),
        end: text("end"),
        duration: if has_end { text("for") } else { "1h".to_owned() },
        every: text("every"),
        until: text("until"),
        time_zone: text("time-zone"),
        author: author(session, &given),
        comment: text("comment"),
    })?;

    if session.json {
        return session.print(&json!(created));
    }

    let zone = &session.surroundings.zone;
    let start = go::rfc822_in(&created.start, zone);
    let end = go::rfc822_in(&created.end, zone);
    let when =
        if created.state == "active" { format!("until {end}") } else { format!("from {start} to {end}") };
    let again =
        if created.every.is_empty() { String::new() } else { format!(", again every {}", created.every) };

    writeln!(
        session.out,
        "silence {} {when}{again}; alerts that match now: {}",
        created.id,
        created.alerts.unwrap_or(0)
    )?;
    Ok(())
}

fn list(session: &mut Session<'_>) -> Result<(), Failure> {
    if session.json {
        let silences = session.client.json(&format!("{BASE}/alerts/silences"), &[])?;
        return session.print(&silences);
    }

    let silences = session.client.silences()?.silences;
    let id = 1 + widest(2, silences.iter().map(|silence| silence.id.as_str()));
    let author = 1 + widest(6, silences.iter().map(|silence| silence.author.as_str()));
    let every = 1 + widest(5, silences.iter().map(|silence| silence.every.as_str()));
    let out = &mut session.out;
    let zone = &session.surroundings.zone;

    writeln!(
        out,
        "{:<id$}{:<8}{:<21}{:<21}{:<every$}{:<author$}Matchers",
        "ID", "State", "Start", "End", "Every", "Author"
    )?;

    for silence in &silences {
        let start = go::rfc822_in(&silence.start, zone);
        let end = go::rfc822_in(&silence.end, zone);
        write!(out, "{:<id$}{:<8}{start:<21}{end:<21}{:<every$}", silence.id, silence.state, silence.every)?;
        writeln!(out, "{:<author$}{}", silence.author, silence.matchers.join(" "))?;
        if !silence.comment.is_empty() {
            writeln!(out, "  {}", silence.comment)?;
        }
    }
    Ok(())
}

fn end(session: &mut Session<'_>, ids: &[String]) -> Result<(), Failure> {
    if ids.is_empty() {
        return Err(Failure::Arguments("Must specify at least one silence ID".to_owned()));
    }
    for id in ids {
        // Read it first, so that an unknown ID is reported as an error.
        session.client.silence(id)?;
        session.client.end_silence(id)?;
    }
    Ok(())
}
