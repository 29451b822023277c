//! `kapacitor replay-live`: the same as a recording and its replay, without a recording that stays.

use api_types::{BatchReplay, QueryReplay};

use super::Command;
use super::record::{CLUSTER, PAST, QUERY, START, STOP, needed, only_flags, range};
use super::replay::{EXECUTE, ID, NO_WAIT, REAL_CLOCK, REC_TIME, TASK, clock, replay};
use crate::session::{Failure, Session};
use gofmt::flags::Flag;

const FLAGS: &[Flag] = &[TASK, START, STOP, PAST, QUERY, CLUSTER, REAL_CLOCK, REC_TIME, NO_WAIT, ID, EXECUTE];
const BATCH_FLAGS: &[Flag] = &[TASK, START, STOP, PAST, REAL_CLOCK, REC_TIME, NO_WAIT, ID, EXECUTE];
const QUERY_FLAGS: &[Flag] = &[TASK, QUERY, CLUSTER, REAL_CLOCK, REC_TIME, NO_WAIT, ID, EXECUTE];

pub(super) const REPLAY_LIVE: Command = Command {
    name: "replay-live",
    summary: "Run a task over data from InfluxDB.",
    usage: "Usage: kapacitor replay-live (batch|query) [options]

	Run a task over data from InfluxDB, and print the ID of the replay. See 'kapacitor help replay' for what the
	task sends.

	What the queries of a batch task return for the last day:

		$ kapacitor replay-live batch -task cpu_idle -past 24h

	The result of a query:

		$ kapacitor replay-live query -task cpu_alert -query 'SELECT usage_idle FROM \"telegraf\".\"autogen\".\"cpu\"'

	Options of 'replay-live batch':  -task -start -stop -past -real-clock -rec-time -no-wait -replay-id -execute
	Options of 'replay-live query':  -task -query -cluster -real-clock -rec-time -no-wait -replay-id -execute
",
    flags: FLAGS,
    run,
};

fn run(session: &mut Session<'_>, args: &[String]) -> Result<(), Failure> {
    let Some((kind, args)) = args.split_first() else {
        return Err(Failure::Arguments("Must specify one of 'batch' or 'query'".to_owned()));
    };
    let flags = match kind.as_str() {
        "batch" => BATCH_FLAGS,
        "query" => QUERY_FLAGS,
        other => {
            let text =
                format!("Unknown replay-live type {}, expected 'batch' or 'query'", tick::quote(other));
            return Err(Failure::Arguments(text));
        }
    };

    let given = only_flags(flags, args)?;
    let id = given.text("replay-id").to_owned();
    let task = needed(&given, "task")?;
    let recording_time = given.on("rec-time");
    let clock = clock(&given);
    let execute = given.on("execute");

    if kind == "batch" {
        let (start, stop) = range(session, &given)?;
        let request = BatchReplay { id, task, start, stop, recording_time, clock, execute };
        replay(session, "replays/batch", &request, given.on("no-wait"))
    } else {
        let query = needed(&given, "query")?;
        let cluster = given.text("cluster").to_owned();
        let request = QueryReplay { id, task, query, cluster, recording_time, clock, execute };
        replay(session, "replays/query", &request, given.on("no-wait"))
    }
}
