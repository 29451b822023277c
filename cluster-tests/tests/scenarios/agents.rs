//! The agent of a user-defined function across the death of leaders: it continues where its output ends, on another member.

use cluster_tests::cluster::Cluster;
use cluster_tests::run::{Run, SUDDEN, Stage};
use cluster_tests::tasks::NUMBERED;
use cluster_tests::{Failure, Outcome, catalogs, oracle, wait};
use serde_json::Value;
use std::time::Duration;

const AGENT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../crates/tasks/udf/tests/agent.py");

/// Points that are written before and after each fault.
const POINTS: u64 = 40;

/// Longest wait for points: a failover, and a new agent.
const WAIT_MAX: Duration = Duration::from_secs(40);

/// Each member dies in turn, and so does the one with the agent.
pub fn across_kills(stage: &Stage) -> Outcome {
    let mut plan = stage.plan(3);
    plan.config.push_str(&format!(
        "[udf.functions.number]\n  prog = \"python3\"\n  args = [\"-B\", {AGENT:?}, \"number\"]\n  timeout = \"20s\"\n"
    ));

    let mut run = Run::with(stage, Cluster::prepare(plan))?;
    oracle::define_one(&run.cluster, &NUMBERED.request(""))?;
    catalogs::equal_tasks(&run.cluster)?;

    let mut written = write(&run, 0)?;
    for who in run.cluster.running() {
        run.crash("kill -9 of a member", SUDDEN, |cluster| cluster.kill9(who))?;
        written = write(&run, written)?;
        run.act("it returns", None, |cluster| {
            cluster.start_member(who)?;
            cluster.wait_until_formed()
        })?;
        written = write(&run, written)?;
    }

    wait::until("all points to come back from the agent", WAIT_MAX, || match last(&run)? {
        (number, _) if number >= written => Ok(()),
        (number, _) => Err(format!("{number} of {written} have")),
    })?;

    let (number, count) = last(&run).map_err(Failure::broken)?;
    if (number, count) != (written, written) {
        return Err(Failure::broken(format!(
            "{written} points were written, the agent has counted {number}, and {count} came back"
        )));
    }

    run.step(&format!("{count} points came back, each once"));
    run.verify_unkeyed()
}

/// Writes further points. Returns the number of all.
fn write(run: &Run, before: u64) -> Outcome<u64> {
    for number in before..before + POINTS {
        let line = format!("numbered,host=h{number} v=1i {}\n", (number + 1) * 1_000_000_000);
        wait::until("a write to be accepted", WAIT_MAX, || run.write(&format!("numbered-{number}"), &line))?;
    }
    Ok(before + POINTS)
}

/// The number that the agent gave to the last point, and how many have come back.
fn last(run: &Run) -> Result<(u64, u64), String> {
    let member = run.cluster.running_members().next().ok_or("no member runs")?;
    let response = member.request("GET", &format!("/kapacitor/v1/tasks/{}/n", NUMBERED.id), "")?;
    let shown: Value = serde_json::from_str(&response.body).map_err(|error| error.to_string())?;
    let row = &shown["series"][0];
    let value = |name: &str| {
        let at = row["columns"].as_array()?.iter().position(|column| column == name)?;
        row["values"][0][at].as_u64()
    };
    Ok((value("number").unwrap_or_default(), value("state_count").unwrap_or_default()))
}
