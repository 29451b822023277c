//! `kapacitor why`: where a host stopped on its way through a task.

use super::{Command, JSON};
use crate::client::{BASE, ClientError};
use crate::go;
use crate::session::{Failure, Session};
use api_types::{Step, Why, WhyAll, past_time};
use gofmt::flags::{self, Flag, Kind};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use reqwest::StatusCode;
use std::io::{self, Write};

pub(super) const WHY: Command = Command {
    name: "why",
    summary: "Explain why an alert did not fire, or reached nobody.",
    usage: "Usage: kapacitor why [task ID] [matcher]... [options]

	Follow one host through a task, and name the first place where it stopped: no points, a filter, a missing field, the
	threshold, the pending period, a silence, or a receiver. Each matcher selects by a tag:

		$ kapacitor why telegraf-cpu host=db1
		$ kapacitor why telegraf-disk host=db1 path=/var -at 03:12

	Without a task, follow it through all rules that watch it:

		$ kapacitor why host=db1

	The server keeps a summary of the last 24 hours. The answer covers the hour of -at and the hour before it.
",
    flags: FLAGS,
    run,
};

const FLAGS: &[Flag] = &[
    Flag {
        name: "at",
        kind: Kind::Text,
        doc: "A local time such as 03:12, how long ago such as 8h, or a time such as 2026-12-24T18:00:00Z (default now).",
    },
    JSON,
];

/// Adds what the user may have meant to the error for an unknown task.
fn with_hint(session: &Session<'_>, task: &str, error: ClientError) -> Failure {
    let is_unknown = matches!(error, ClientError::Refused { status: StatusCode::NOT_FOUND, .. });
    match Failure::from(error) {
        Failure::Failed(message) if is_unknown => {
            let tasks = session.client.tasks("", &["status"]).unwrap_or_default();
            let hint = match tick::did_you_mean(task, tasks.iter().map(|task| &*task.id)) {
                Some(nearest) => format!("did you mean {nearest}?"),
                None => format!("to ask about a host, write host={task}"),
            };
            Failure::Failed(format!("{message}; {hint}"))
        }
        other => other,
    }
}

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let given = flags::parse_anywhere(FLAGS, args)?;
    let zone = &session.surroundings.zone;
    let (task, matchers) = match given.rest.split_first() {
        None => {
            return Err(Failure::Arguments(
                "Must specify a task ID, or a matcher such as host=db1".to_owned(),
            ));
        }
        Some((first, _)) if first.contains(['=', '!']) => (None, &given.rest[..]),
        Some((task, matchers)) => (Some(task.as_str()), matchers),
    };

    let at =
        given.all("at").last().map(|text| past_time(text, &Timestamp::now().to_zoned_datetime(zone.clone())));
    let at = at.transpose().map_err(Failure::Arguments)?.map_or_default(|at| at.to_string());
    let mut query = Vec::from_iter(task.map(|task| ("task", task)));
    query.push(("at", &at));
    query.extend(matchers.iter().map(|matcher| ("match", matcher.as_str())));

    let path = if task.is_some() { format!("{BASE}/alerts/why") } else { format!("{BASE}/alerts/why/all") };
    if session.json {
        let why = session.client.json(&path, &query)?;
        return session.print(&why);
    }

    if let Some(task) = task {
        let why: Why = session.client.get(&path, &query).map_err(|error| with_hint(session, task, error))?;
        return Ok(print(&mut session.out, &why, zone)?);
    }

    let all: WhyAll = session.client.get(&path, &query)?;
    for why in &all.rules {
        print(&mut session.out, why, zone)?;
        writeln!(session.out)?;
    }
    for note in &all.notes {
        writeln!(session.out, "{note}")?;
    }
    Ok(())
}

fn print(out: &mut dyn Write, why: &Why, zone: &TimeZone) -> io::Result<()> {
    let tags: String = why.group.iter().map(|(name, value)| format!(" {name}={value}")).collect();
    writeln!(out, "{}{tags} at {}", why.task, go::rfc822_in(&why.at, zone))?;
    for step in &why.steps {
        let mark = if step.stop.is_some() { "STOP" } else { "ok" };
        writeln!(out, "  {mark:<6}{:<11}{}", step.stage, local_text(step, zone))?;
    }

    for note in &why.notes {
        writeln!(out, "{note}")?;
    }
    writeln!(out, "The records reach back to {}.", go::rfc822_in(&why.since, zone))
}

fn local_text(step: &Step, zone: &TimeZone) -> String {
    let local = |(before, time, after)| format!("{before}{}{after}", go::rfc822_in(time, zone));
    step.split().map_or_else(|| step.text.clone(), local)
}
