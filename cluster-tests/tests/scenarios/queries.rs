//! Batch queries to a real InfluxDB across the death of leaders: each run is made, and counts once.

use cluster_tests::cluster::Cluster;
use cluster_tests::influxdb::InfluxDb;
use cluster_tests::run::{Run, SUDDEN, Stage};
use cluster_tests::tasks::QUERIES;
use cluster_tests::{Failure, Outcome, catalogs, oracle, wait};
use std::collections::BTreeMap;
use std::time::Duration;

/// Longest wait for further runs: a failover, and the runs that it held up.
const WAIT_MAX: Duration = Duration::from_secs(40);

/// Runs to wait for after each fault.
const RUNS: usize = 3;

/// Each member dies in turn, and so does the leader of the task's shard.
pub fn across_kills(stage: &Stage) -> Outcome {
    let influxdb = InfluxDb::start(&stage.directory)?;
    influxdb.write("telegraf", "m v=1")?;
    let mut plan = stage.plan(3);
    plan.config = "[[influxdb]]\n  name = \"default\"\n  urls = [\"http://127.0.0.1:8086\"]\n  disable-subscriptions = true\n".to_owned();

    let mut run = Run::with(stage, Cluster::prepare(plan))?;
    let mut task = QUERIES.request(&run.receiver.url());
    task["type"] = "batch".into();
    task["dbrps"] = serde_json::json!([{"db": "telegraf", "rp": "autogen"}]);
    oracle::define_one(&run.cluster, &task)?;
    catalogs::equal_tasks(&run.cluster)?;
    more_runs(&run)?;

    for who in run.cluster.running() {
        run.crash("kill -9 of a member", SUDDEN, |cluster| cluster.kill9(who))?;
        more_runs(&run)?;
        run.act("it returns", None, |cluster| {
            cluster.start_member(who)?;
            cluster.wait_until_formed()
        })?;
        more_runs(&run)?;
    }

    let runs = runs(&run);
    let seconds: Vec<i64> = runs.values().copied().collect();
    let first = seconds.iter().min().copied().unwrap_or(0);

    let last = seconds.iter().max().copied().unwrap_or(0);
    if last - first + 1 != seconds.len() as i64 {
        return Err(Failure::broken(format!(
            "one run a second from {first} to {last} should make as many events, but these came: {runs:?}"
        )));
    }

    run.step(&format!("{} runs, each once", seconds.len()));
    run.verify_unkeyed()
}

fn more_runs(run: &Run) -> Outcome {
    let wanted = runs(run).len() + RUNS;
    wait::until("further runs of the query", WAIT_MAX, || match runs(run).len() {
        count if count >= wanted => Ok(()),
        count => Err(format!("{count} of {wanted} came")),
    })
}

/// The second that each event is about, by the event's key.
fn runs(run: &Run) -> BTreeMap<String, i64> {
    let deliveries = run.receiver.deliveries().into_iter().filter(|delivery| delivery.task == QUERIES.id);
    let second = |event: &serde_json::Value| event["message"].as_str()?.parse().ok();
    deliveries.filter_map(|delivery| Some((delivery.key, second(&delivery.event)?))).collect()
}
