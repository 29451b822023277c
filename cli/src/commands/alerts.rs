//! `kapacitor alerts`: the alerts of all topics, with who silenced or acknowledged them.

mod explain;
mod pending;
mod timeline;

use api_types::{Alert, Suppressed};

use super::list::widest;
use super::{Command, JSON};
use crate::client::BASE;
use crate::go;
use crate::session::{Failure, Session};
use gofmt::flags::{self, Flag, Kind, ParsedFlags};

pub(super) const ALERTS: Command = Command {
    name: "alerts",
    summary: "Find alerts, and see who silenced or acknowledged them.",
    usage: "Usage: kapacitor alerts [options] [matcher]...

	List the alerts that are not OK, most severe first. Each matcher selects by a tag, or by a label such as task:

		$ kapacitor alerts
		$ kapacitor alerts host=db1 'level!=INFO'
		$ kapacitor alerts 'topic=~main:.*' 'id=cpu db1'

	List the alert history, most recent first:

		$ kapacitor alerts -history -last 1d host=db1

	Show what each receiver of an alert last got, what is pending, and why anything is held back:

		$ kapacitor alerts -explain 'cpu db1'

	Show what happened each time an alert fired, and who was notified:

		$ kapacitor alerts -timeline 'cpu db1'
",
    flags: FLAGS,
    run,
};

const FLAGS: &[Flag] = &[
    Flag {
        name: "level",
        kind: Kind::Text,
        doc: "The lowest level to list: OK, INFO (default), WARNING or CRITICAL.",
    },
    Flag { name: "limit", kind: Kind::Text, doc: "How many alerts to list (default 100)." },
    Flag {
        name: "explain",
        kind: Kind::Text,
        doc: "Show the notifications of the alert with this ID instead.",
    },
    Flag {
        name: "timeline",
        kind: Kind::Text,
        doc: "Show the occurrences of the alert with this ID instead.",
    },
    Flag {
        name: "pending",
        kind: Kind::Switch,
        doc: "List the alerts that are in their pending periods instead.",
    },
    Flag { name: "history", kind: Kind::Switch, doc: "List level changes instead." },
    Flag {
        name: "last",
        kind: Kind::Text,
        doc: "With -history, only changes within this period, such as 2h or 1d.",
    },
    Flag {
        name: "start",
        kind: Kind::Text,
        doc: "With -history, only changes since this time, such as 2026-12-24T18:00:00Z.",
    },
    Flag { name: "stop", kind: Kind::Text, doc: "With -history, only changes before this time." },
    JSON,
];

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let given = flags::parse_anywhere(FLAGS, args)?;
    if let Some(id) = alert_id(&given, "explain")? {
        return explain::run(session, id);
    }
    if let Some(id) = alert_id(&given, "timeline")? {
        return timeline::run(session, id, &given);
    }

    if given.on("pending") {
        return pending::run(session, &given);
    }
    if given.on("history") {
        return history(session, &given);
    }

    let mut query = vec![("min-level", given.text("level")), ("limit", given.text("limit"))];
    query.retain(|(_, value)| !value.is_empty());
    query.extend(given.rest.iter().map(|matcher| ("match", matcher.as_str())));
    if session.json {
        let found = session.client.json(&format!("{BASE}/alerts"), &query)?;
        return session.print(&found);
    }

    query.push(("current", "true"));
    let found = session.client.alerts(&query)?;
    let id = 1 + widest(2, found.alerts.iter().map(|alert| alert.id.as_str()));
    let duration = 1 + widest(8, found.alerts.iter().map(|alert| alert.duration.as_str()));
    let out = &mut session.out;
    let zone = &session.surroundings.zone;

    writeln!(
        out,
        "{:<id$}{:<9}{:<23}{:<duration$}{:<13}Message",
        "ID", "Level", "Date", "Duration", "State"
    )?;

    for alert in &found.alerts {
        let date = go::rfc822_in(&alert.time, zone);
        writeln!(
            out,
            "{:<id$}{:<9}{date:<23}{:<duration$}{:<13}{}",
            alert.id,
            alert.level,
            alert.duration,
            state(alert),
            alert.current_message.as_ref().unwrap_or(&alert.message)
        )?;

        for note in notes(alert) {
            writeln!(out, "  {note}")?;
        }
    }

    if found.total > found.alerts.len() {
        writeln!(out, "{} more: add a matcher, or raise -limit", found.total - found.alerts.len())?;
    }
    Ok(())
}

/// The value of a flag that takes an alert's ID.
fn alert_id<'a>(given: &'a ParsedFlags, flag: &'static str) -> Result<Option<&'a str>, Failure> {
    let Some(id) = given.all(flag).last() else { return Ok(None) };
    if given.on("history") || !given.rest.is_empty() {
        let text =
            format!("-{flag} takes one alert ID, and neither matchers nor -history. Quote an ID with spaces");
        return Err(Failure::Arguments(text));
    }
    Ok(Some(id))
}

fn history(session: &mut Session<'_>, given: &ParsedFlags) -> Result<(), Failure> {
    let mut query = ["limit", "last", "start", "stop"].map(|name| (name, given.text(name))).to_vec();
    query.retain(|(_, value)| !value.is_empty());
    query.extend(given.rest.iter().map(|matcher| ("match", matcher.as_str())));
    if session.json {
        let found = session.client.json(&format!("{BASE}/alerts/history"), &query)?;
        return session.print(&found);
    }

    let found = session.client.alert_history(&query)?;
    let id = 1 + widest(2, found.changes.iter().map(|change| change.id.as_str()));
    let out = &mut session.out;
    let zone = &session.surroundings.zone;
    writeln!(out, "{:<23}{:<id$}{:<9}{:<9}Message", "Date", "ID", "Before", "Level")?;

    for change in &found.changes {
        let date = go::rfc822_in(&change.time, zone);
        write!(out, "{date:<23}{:<id$}{:<9}", change.id, change.previous_level)?;
        let kept_by = match change.silence.as_str() {
            _ if change.inhibited => " (inhibited)".to_owned(),
            "" => String::new(),
            silence => format!(" (silence {silence})"),
        };
        writeln!(out, "{:<9}{}{kept_by}", change.level, change.message)?;

        for suppressed in &change.suppressed {
            writeln!(out, "  {}", not_sent(suppressed))?;
        }
    }

    if found.total > found.changes.len() {
        writeln!(out, "{} more: add a matcher, or raise -limit", found.total - found.changes.len())?;
    }
    Ok(())
}

fn state(alert: &Alert) -> &'static str {
    if !alert.silences.is_empty() {
        "silenced"
    } else if alert.acknowledged.is_some() {
        "acknowledged"
    } else if alert.inhibited {
        "inhibited"
    } else if alert.muted {
        "muted"
    } else if alert.no_receiver {
        "no-receiver"
    } else {
        ""
    }
}

/// Describes who acknowledged the alert, and which deliveries were suppressed and why.
fn notes(alert: &Alert) -> Vec<String> {
    let ack =
        alert.acknowledged.iter().map(|ack| format!("acknowledged{}", reason(&ack.author, &ack.comment)));
    ack.chain(alert.suppressed.iter().map(not_sent)).collect()
}

fn not_sent(suppressed: &Suppressed) -> String {
    let handlers = suppressed.handlers.iter().map(|(handler, count)| format!("{count} to {handler}"));
    let handlers = handlers.collect::<Vec<_>>().join(", ");
    let why = match (suppressed.silence.as_str(), suppressed.error.as_deref().unwrap_or("")) {
        ("", "") => suppressed.reason.clone(),
        ("", error) => format!("{}: {error}", suppressed.reason),
        (silence, _) => {
            format!("silence {silence}{}", reason(text(&suppressed.author), text(&suppressed.comment)))
        }
    };
    format!("not sent by {}: {handlers} ({why})", suppressed.topic)
}

/// Empty for a field that is missing or null.
fn text(field: &Option<Option<String>>) -> &str {
    field.as_ref().and_then(Option::as_deref).unwrap_or("")
}

/// ` by AUTHOR: COMMENT`, as far as they are known.
fn reason(author: &str, comment: &str) -> String {
    let author = if author.is_empty() { String::new() } else { format!(" by {author}") };
    if comment.is_empty() { author } else { format!("{author}: {comment}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_state_names_the_first_reason_why_nobody_is_notified() {
        let mut alert = Alert::default();
        assert_eq!(state(&alert), "");

        alert.no_receiver = true;
        assert_eq!(state(&alert), "no-receiver");

        alert.muted = true;
        assert_eq!(state(&alert), "muted");

        alert.inhibited = true;
        assert_eq!(state(&alert), "inhibited");
    }
}
