//! `kapacitor noisy`: the rules and alerts that notify most.

use super::list::widest;
use super::{Command, JSON};
use crate::client::BASE;
use crate::go;
use crate::session::{Failure, Session};
use api_types::{Noise, NoiseReport};
use gofmt::flags::{self, Flag, Kind};
use std::io::{self, Write};

pub(super) const NOISY: Command = Command {
    name: "noisy",
    summary: "Rank rules and alerts by their notifications and flapping.",
    usage: "Usage: kapacitor noisy [options] [matcher]...

	Rank rules and alerts by their notifications:

		$ kapacitor noisy -last 1d
		$ kapacitor noisy -by flapping task=telegraf-cpu

	Notified  The notifications that receivers got, including reminders.
	Fired     How often an alert began to fire.
	Flapping  Firings that began within 30 minutes of a recovery.
	Brief     The share of firings that ended within 10 minutes, unacknowledged.
	+5m ...   The notifications that a pending period longer by so much would have saved.
",
    flags: FLAGS,
    run,
};

const FLAGS: &[Flag] = &[
    Flag { name: "last", kind: Kind::Text, doc: "The period until now, such as 12h or 1d (default 1w)." },
    Flag { name: "start", kind: Kind::Text, doc: "The start of the period, such as 2026-12-24T18:00:00Z." },
    Flag { name: "stop", kind: Kind::Text, doc: "The end of the period (default now)." },
    Flag { name: "by", kind: Kind::Text, doc: "What to rank by (notifications|flapping|brief)." },
    Flag { name: "limit", kind: Kind::Text, doc: "How many rules and alerts to list (default 10)." },
    JSON,
];

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let given = flags::parse_anywhere(FLAGS, args)?;
    let mut query = ["last", "start", "stop", "by"].map(|name| (name, given.text(name))).to_vec();
    query.push(("limit", given.all("limit").last().unwrap_or("10")));
    query.extend(given.rest.iter().map(|matcher| ("match", matcher.as_str())));

    let path = format!("{BASE}/alerts/noisy");
    if session.json {
        let report = session.client.json(&path, &query)?;
        return session.print(&report);
    }

    let report: NoiseReport = session.client.get(&path, &query)?;
    let [start, stop] =
        [&report.start, &report.stop].map(|time| go::rfc822_in(time, &session.surroundings.zone));
    if report.rules.is_empty() {
        return Ok(writeln!(session.out, "No alert changed its level from {start} to {stop}.")?);
    }

    writeln!(session.out, "From {start} to {stop}")?;
    table(session.out, "Rule", &report.rules)?;
    table(session.out, "Alert", &report.alerts)?;
    for note in &report.notes {
        writeln!(session.err, "{note}")?;
    }
    Ok(())
}

fn table(out: &mut dyn Write, heading: &str, rows: &[Noise]) -> io::Result<()> {
    let names: Vec<String> = rows.iter().map(Noise::title).collect();
    let width = widest(heading.len(), names.iter().map(String::as_str));
    write!(out, "\n{heading:<width$}  Notified  Fired  Flapping  Brief")?;
    for saving in rows.iter().take(1).flat_map(|row| &row.savings) {
        write!(out, "{:>7}", format!("+{}", saving.longer_by))?;
    }

    for (row, name) in rows.iter().zip(&names) {
        let Noise { notifications, firings, flapping, .. } = row;
        write!(
            out,
            "\n{:<width$}{notifications:>10}{firings:>7}{flapping:>10}{:>6}%",
            name,
            row.brief_percent()
        )?;
        for saving in &row.savings {
            write!(out, "{:>7}", saving.notifications)?;
        }
    }
    writeln!(out)
}
