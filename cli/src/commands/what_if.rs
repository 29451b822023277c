//! `kapacitor what-if`: compares the alerts of two versions of a script.

use std::path::PathBuf;

use jiff::tz::TimeZone;
use jiff::{SpanRound, Timestamp, Unit};
use offline::{Data, Past, what_if};
use serde_json::{Value, json};
use timeline::{AlertComparison, Difference, Episode, compare, svg};

use super::record::{PAST, START, STOP};
use super::run::{CONFIG, DBRP, PRECISION, SIDELOAD, VARS, failure, precision, script, setup};
use super::{Command, JSON, jobs};
use crate::printable::{Lines, escape};
use crate::session::{Failure, Session};
use gofmt::flags::{self, Flag, Kind, ParsedFlags};

const INFLUXDB: Flag = Flag {
    name: "influxdb",
    kind: Kind::Text,
    doc: "Read the data from this InfluxDB, such as http://user:password@host:8086. Requires -past, or -start and -stop.",
};
const SVG: Flag =
    Flag { name: "svg", kind: Kind::Text, doc: "Also write a timeline chart of the alerts to this file." };

pub(super) const WHAT_IF: Command = Command {
    name: "what-if",
    summary: "Compare the alerts of two versions of a script.",
    usage: "Usage: kapacitor what-if [options] <old script> <new script> [file]...

	Run two versions of a script over the same data, without a server, and show which alerts appear, disappear, move or
	change level.

	Over recordings or line protocol files, which may be compressed:

		$ kapacitor what-if cpu.tick cpu_new.tick yesterday.srpl

	Over the last day of data in InfluxDB:

		$ kapacitor what-if cpu.tick cpu_new.tick -influxdb http://localhost:8086 -past 24h -svg cpu.svg
",
    flags: &[INFLUXDB, PAST, START, STOP, SVG, DBRP, VARS, PRECISION, CONFIG, SIDELOAD, JSON],
    run,
};

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let given = flags::parse_anywhere(WHAT_IF.flags, args)?;
    let [old, new, files @ ..] = given.rest.as_slice() else {
        return Err(Failure::Arguments("Must specify the old and the new script.".to_owned()));
    };

    let data = match (given.text("influxdb"), files) {
        ("", []) => {
            return Err(Failure::Arguments(
                "Must specify files with data, or an InfluxDB with -influxdb.".to_owned(),
            ));
        }
        ("", files) => Data::Files(files.iter().map(PathBuf::from).collect(), precision(&given)?),
        (url, []) => Data::Past(past(session, url, &given)?),
        _ => return Err(Failure::Arguments("cannot use both files and -influxdb".to_owned())),
    };

    let zone = session.surroundings.zone.clone();
    let old_script = script(session, old, &given)?;
    let new_script = script(session, new, &given)?;
    let timelines = what_if(&old_script, &new_script, &data, &setup(session, &given));
    let ([before, after], doubt) = timelines.map_err(|error| failure(session, error))?;
    if let Some(doubt) = doubt {
        writeln!(session.err, "{}", escape(&doubt, Lines::One))?;
    }

    let compared = compare(&before, &after);
    let chart_path = given.text("svg");
    if !chart_path.is_empty() {
        std::fs::write(chart_path, svg(&compared, [old, new], &zone))
            .map_err(|error| Failure::Failed(format!("cannot write {chart_path}: {error}")))?;
    }

    if session.json {
        return session.print(&compared.iter().map(in_json).collect());
    }

    print(session, &compared, &zone)?;
    let left_out = before.left_out + after.left_out;
    if left_out > 0 {
        writeln!(session.err, "{left_out} level changes are omitted: choose a shorter time range")?;
    }
    Ok(())
}

fn past(session: &Session<'_>, url: &str, given: &ParsedFlags) -> Result<Past, Failure> {
    let now = session.surroundings.now;
    let time = |name: &str| {
        let text = given.text(name);
        text.parse::<Timestamp>().map_err(|_| {
            Failure::Arguments(format!("invalid -{name} {}: write 2026-12-24T18:00:00Z", tick::quote(text)))
        })
    };

    let start = match (given.text("start"), given.text("past")) {
        ("", "") => return Err(Failure::Arguments("must set one of -start or -past".to_owned())),
        ("", past) => now
            .checked_sub(jobs::duration(past)?)
            .map_err(|_| Failure::Arguments("the duration is too long".to_owned()))?,
        (_, "") => time("start")?,
        _ => return Err(Failure::Arguments("cannot set both -start and -past".to_owned())),
    };

    let stop = if given.text("stop").is_empty() { now } else { time("stop")? };
    let nanos = |time: Timestamp| i64::try_from(time.as_nanosecond()).unwrap_or_default();
    Ok(Past { url: url.to_owned(), start: nanos(start), stop: nanos(stop) })
}

fn print(session: &mut Session<'_>, compared: &[AlertComparison], zone: &TimeZone) -> Result<(), Failure> {
    let differing: Vec<&AlertComparison> =
        compared.iter().filter(|alert| alert.difference != Difference::Same).collect();
    let same = compared.len() - differing.len();
    if differing.is_empty() {
        return Ok(writeln!(session.out, "No difference. Alerts: {same}")?);
    }

    let shown = |episode: &Option<Episode>| {
        episode.as_ref().map_or("–".to_owned(), |episode| in_text(episode, zone))
    };
    let head = ["Change", "Old", "New", "Alert"].map(str::to_owned);
    let rows = differing.iter().map(|alert| {
        [
            alert.difference.name().to_owned(),
            shown(&alert.old),
            shown(&alert.new),
            escape(&alert.id, Lines::One),
        ]
    });
    let rows: Vec<[String; 4]> = std::iter::once(head).chain(rows).collect();

    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or_default();
    let change = width(0);
    let old = width(1);
    let new = width(2);
    for row in &rows {
        writeln!(session.out, "{:<change$}  {:<old$}  {:<new$}  {}", row[0], row[1], row[2], row[3])?;
    }
    Ok(writeln!(session.out, "Alerts that differ: {}, that are the same: {same}", differing.len())?)
}

fn timestamp(time: i64) -> Timestamp {
    Timestamp::from_nanosecond(time.into()).unwrap_or_default()
}

/// `CRITICAL 2026-12-24 18:00:00 for 5m`.
fn in_text(episode: &Episode, zone: &TimeZone) -> String {
    let from = timestamp(episode.from).to_zoned_datetime(zone.clone()).strftime("%Y-%m-%d %H:%M:%S");
    let length = match episode.to {
        None => "to the end".to_owned(),
        Some(to) => {
            let length = timestamp(episode.from)
                .until(timestamp(to))
                .and_then(|length| length.round(SpanRound::new().largest(Unit::Hour).smallest(Unit::Second)));
            length.map_or_else(|_| String::new(), |length| format!("for {length:#}"))
        }
    };
    format!("{} {from} {length}", episode.level_text())
}

fn in_json(compared: &AlertComparison) -> Value {
    let episode = |episode: &Option<Episode>| {
        episode.as_ref().map(|episode| {
            json!({
                "level": episode.level().name(),
                "from": timestamp(episode.from).to_string(),
                "to": episode.to.map(|to| timestamp(to).to_string()),
            })
        })
    };
    let old = episode(&compared.old);
    let new = episode(&compared.new);
    json!({"id": compared.id, "change": compared.difference.name(), "old": old, "new": new})
}
