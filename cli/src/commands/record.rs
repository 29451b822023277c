//! `kapacitor record`: has the server write data to a file, for replays.

use api_types::{BatchRecording, QueryRecording, StreamRecording};

use super::{Command, jobs};
use crate::session::{Failure, Session};
use gofmt::flags::{self, Flag, Kind, ParsedFlags};

const TASK: Flag = Flag { name: "task", kind: Kind::Text, doc: "The task whose data is recorded" };
const NO_WAIT: Flag =
    Flag { name: "no-wait", kind: Kind::Switch, doc: "Return immediately, while the recording continues" };
const ID: Flag = Flag {
    name: "recording-id",
    kind: Kind::Text,
    doc: "An ID for the recording. By default the server generates one",
};
pub(super) const START: Flag =
    Flag { name: "start", kind: Kind::Text, doc: "Start of the time range, such as 2026-12-24T18:00:00Z" };
pub(super) const STOP: Flag =
    Flag { name: "stop", kind: Kind::Text, doc: "End of the time range. Defaults to now" };
pub(super) const PAST: Flag =
    Flag { name: "past", kind: Kind::Text, doc: "Length of the time range, ending now. Replaces -start" };
pub(super) const QUERY: Flag = Flag { name: "query", kind: Kind::Text, doc: "An InfluxQL query" };
pub(super) const CLUSTER: Flag = Flag {
    name: "cluster",
    kind: Kind::Text,
    doc: "The name of the InfluxDB to query, as in the configuration",
};

const DURATION: Flag =
    Flag { name: "duration", kind: Kind::Text, doc: "How long to record, such as 60s or 1h30m" };
const TYPE: Flag = Flag { name: "type", kind: Kind::Text, doc: "The type of the recording: stream or batch" };

const FLAGS: &[Flag] = &[TASK, DURATION, START, STOP, PAST, QUERY, TYPE, CLUSTER, NO_WAIT, ID];
const STREAM_FLAGS: &[Flag] = &[TASK, DURATION, PAST, NO_WAIT, ID];
const BATCH_FLAGS: &[Flag] = &[TASK, START, STOP, PAST, NO_WAIT, ID];
const QUERY_FLAGS: &[Flag] = &[QUERY, TYPE, CLUSTER, NO_WAIT, ID];

pub(super) const RECORD: Command = Command {
    name: "record",
    summary: "Record points or InfluxDB query results for replays.",
    usage: "Usage: kapacitor record (stream|batch|query) [options]

	Record data for replays, and print the ID of the recording.

	Record the points written for a stream task for one minute; the task need not be enabled:

		$ kapacitor record stream -task cpu_alert -duration 60s

	Record what a running task has received in the last ten minutes. Only points that the task reads are included:

		$ kapacitor record stream -task cpu_alert -past 10m

	Record what the queries of a batch task return for the last day:

		$ kapacitor record batch -task cpu_idle -past 24h

	Record the result of a query as points, or as the batches of a task with one query:

		$ kapacitor record query -type stream -query 'SELECT usage_idle FROM \"telegraf\".\"autogen\".\"cpu\"'

	Options of 'record stream':  -task -duration -past -no-wait -recording-id
	Options of 'record batch':   -task -start -stop -past -no-wait -recording-id
	Options of 'record query':   -query -type -cluster -no-wait -recording-id
",
    flags: FLAGS,
    run,
};

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let Some((kind, args)) = args.split_first() else {
        return Err(Failure::Arguments("Must specify one of 'stream', 'batch' or 'query'".to_owned()));
    };
    match kind.as_str() {
        "stream" => stream(session, &only_flags(STREAM_FLAGS, args)?),
        "batch" => batch(session, &only_flags(BATCH_FLAGS, args)?),
        "query" => query(session, &only_flags(QUERY_FLAGS, args)?),
        other => {
            let text =
                format!("Unknown record type {}, expected 'stream', 'batch' or 'query'", tick::quote(other));
            Err(Failure::Arguments(text))
        }
    }
}

fn stream(session: &mut Session<'_>, given: &ParsedFlags) -> Result<(), Failure> {
    let id = given.text("recording-id").to_owned();
    let task = needed(given, "task")?;
    let duration = given.text("duration");
    let past = given.text("past").to_owned();

    let stop = match (duration, past.as_str()) {
        ("", "") => return Err(Failure::Arguments("must set one of -duration or -past".to_owned())),
        (duration, "") => jobs::text(session.surroundings.now.checked_add(jobs::duration(duration)?))?,
        ("", past) => {
            jobs::duration(past)?;
            String::new()
        }
        _ => return Err(Failure::Arguments("cannot set both -duration and -past".to_owned())),
    };
    let request = StreamRecording { id, task, stop, past };
    jobs::run(session, "recordings/stream", &request, given.on("no-wait")).map(drop)
}

fn batch(session: &mut Session<'_>, given: &ParsedFlags) -> Result<(), Failure> {
    let id = given.text("recording-id").to_owned();
    let task = needed(given, "task")?;
    let (start, stop) = range(session, given)?;
    let request = BatchRecording { id, task, start, stop };
    jobs::run(session, "recordings/batch", &request, given.on("no-wait")).map(drop)
}

fn query(session: &mut Session<'_>, given: &ParsedFlags) -> Result<(), Failure> {
    let request = QueryRecording {
        id: given.text("recording-id").to_owned(),
        r#type: needed(given, "type")?,
        query: needed(given, "query")?,
        cluster: given.text("cluster").to_owned(),
    };
    jobs::run(session, "recordings/query", &request, given.on("no-wait")).map(drop)
}

/// Reads flags, and refuses anything after them.
pub(super) fn only_flags(flags: &[Flag], args: &[String]) -> Result<ParsedFlags, Failure> {
    let given = flags::parse(flags, args)?;
    match given.rest.first() {
        None => Ok(given),
        Some(other) => Err(Failure::Arguments(format!("unexpected argument {}", tick::quote(other)))),
    }
}

pub(super) fn needed(given: &ParsedFlags, name: &str) -> Result<String, Failure> {
    match given.text(name) {
        "" => Err(Failure::Arguments(format!("must provide -{name}"))),
        text => Ok(text.to_owned()),
    }
}

/// The start and the stop that `-start`, `-stop` and `-past` give. The stop may be empty.
pub(super) fn range(session: &Session<'_>, given: &ParsedFlags) -> Result<(String, String), Failure> {
    let start = match (given.text("start"), given.text("past")) {
        ("", "") => return Err(Failure::Arguments("must set one of -start or -past".to_owned())),
        ("", past) => jobs::text(session.surroundings.now.checked_sub(jobs::duration(past)?))?,
        (start, "") => start.to_owned(),
        _ => return Err(Failure::Arguments("cannot set both -start and -past".to_owned())),
    };
    Ok((start, given.text("stop").to_owned()))
}
