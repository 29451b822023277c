//! `kapacitor replay-live`: the same as a recording and its replay, without a recording that stays.

use serde_json::json;

use super::Command;
use super::record::{CLUSTER, PAST, QUERY, START, STOP, add_range, needed, only_flags};
use super::replay::{EXECUTE, ID, NO_WAIT, REAL_CLOCK, REC_TIME, TASK, replay};
use crate::flags::Flag;
use crate::session::{Failure, Session};

const FLAGS: &[Flag] = &[TASK, START, STOP, PAST, QUERY, CLUSTER, REAL_CLOCK, REC_TIME, NO_WAIT, ID, EXECUTE];
const OF_BATCH: &[Flag] = &[TASK, START, STOP, PAST, REAL_CLOCK, REC_TIME, NO_WAIT, ID, EXECUTE];
const OF_QUERY: &[Flag] = &[TASK, QUERY, CLUSTER, REAL_CLOCK, REC_TIME, NO_WAIT, ID, EXECUTE];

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
        "batch" => OF_BATCH,
        "query" => OF_QUERY,
        other => {
            let text =
                format!("Unknown replay-live type {}, expected 'batch' or 'query'", tick::quote(other));
            return Err(Failure::Arguments(text));
        }
    };
    let given = only_flags(flags, args)?;
    let mut body = json!({
        "id": given.text("replay-id"),
        "task": needed(&given, "task")?,
        "recording-time": given.on("rec-time"),
        "clock": if given.on("real-clock") { "real" } else { "fast" },
        "execute": given.on("execute"),
    });
    if kind == "batch" {
        add_range(session, &mut body, &given)?;
    } else {
        body["query"] = json!(needed(&given, "query")?);
        body["cluster"] = json!(given.text("cluster"));
    }
    replay(session, &format!("replays/{kind}"), &body, given.on("no-wait"))
}
