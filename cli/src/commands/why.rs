//! `kapacitor why`: where a host stopped on its way through a task.

use super::{Command, JSON};
use crate::client::BASE;
use crate::go;
use crate::session::{Failure, Session};
use api_types::{Step, Why, past_time};
use gofmt::flags::{self, Flag, Kind};
use jiff::Timestamp;
use jiff::tz::TimeZone;

pub(super) const WHY: Command = Command {
    name: "why",
    summary: "Explain why an alert did not fire, or reached nobody.",
    usage: "Usage: kapacitor why <task ID> [matcher]... [options]

	Follow one host through a task, and name the first place where it stopped: no points, a filter, a missing field, the
	threshold, the pending period, a silence, or a receiver. Each matcher selects by a tag:

		$ kapacitor why telegraf-cpu host=db1
		$ kapacitor why telegraf-disk host=db1 path=/var -at 03:12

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

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let given = flags::parse_anywhere(FLAGS, args)?;
    let zone = &session.surroundings.zone;
    let Some((task, matchers)) = given.rest.split_first().filter(|(task, _)| !task.contains('=')) else {
        return Err(Failure::Arguments("Must specify a task ID".to_owned()));
    };

    let at = given.all("at").last().map(|text| past_time(text, &Timestamp::now().to_zoned(zone.clone())));
    let at = at.transpose().map_err(Failure::Arguments)?.map(|at| at.to_string()).unwrap_or_default();
    let mut query = vec![("task", task.as_str()), ("at", &at)];
    query.extend(matchers.iter().map(|matcher| ("match", matcher.as_str())));

    let path = format!("{BASE}/alerts/why");
    if session.json {
        let why = session.client.json(&path, &query)?;
        return session.print(&why);
    }

    let why: Why = session.client.get(&path, &query)?;
    let tags: String = why.group.iter().map(|(name, value)| format!(" {name}={value}")).collect();
    writeln!(session.out, "{}{tags} at {}", why.task, go::rfc822_in(&why.at, zone))?;
    for step in &why.steps {
        let mark = if step.stop.is_some() { "STOP" } else { "ok" };
        writeln!(session.out, "  {mark:<6}{:<11}{}", step.stage, local_text(step, zone))?;
    }

    for note in &why.notes {
        writeln!(session.out, "{note}")?;
    }
    Ok(writeln!(session.out, "The records reach back to {}.", go::rfc822_in(&why.since, zone))?)
}

fn local_text(step: &Step, zone: &TimeZone) -> String {
    let local = |(before, time, after)| format!("{before}{}{after}", go::rfc822_in(time, zone));
    step.split().map_or_else(|| step.text.clone(), local)
}
