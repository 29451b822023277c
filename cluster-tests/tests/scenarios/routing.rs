//! Members die during a pending period and during `group_wait`. The routed receiver gets each notification once.

use crate::holding::{handle, write};
use cluster_tests::run::{Run, SUDDEN, Stage};
use cluster_tests::tasks::QUEUES;
use cluster_tests::{Failure, Outcome, catalogs, oracle, wait};
use serde_json::{Value, json};
use std::time::Duration;

/// Longest wait: a failover and `group_wait`.
const WAIT_MAX: Duration = Duration::from_secs(40);

const HOSTS: [&str; 6] = ["h0", "h1", "h2", "h3", "h4", "h5"];

pub fn across_kills(stage: &Stage) -> Outcome {
    let mut run = Run::start(stage, 3)?;
    oracle::define_one(&run.cluster, &QUEUES.request(&run.receiver.url()))?;
    handle(&run, QUEUES.id, &json!({"id": "tree", "kind": "route"}))?;
    let tree = json!({"config": {
        "route": {"receiver": "ops", "group_by": ["alertname"], "group_wait": "10s", "group_interval": "3s"},
        "receivers": [{"name": "ops", "webhook_configs": [{"url": format!("{}/routed", run.receiver.url())}]}],
    }});
    let applied = run.cluster.member(0)?.request("PUT", "/kapacitor/v1/alerts/routes", &tree.to_string());
    if !applied.as_ref().is_ok_and(|response| response.status == 200) {
        return Err(Failure::broken(format!(
            "the tree is refused: {:?}",
            applied.map(|response| response.body)
        )));
    }
    catalogs::equal_tasks(&run.cluster)?;

    write(&run, "queue", &HOSTS, 1)?;
    until_listed(&run, "pending", "alerts")?;
    let who = run.cluster.shard_leader()?;
    run.crash("kill -9 of a shard leader during the pending period", SUDDEN, |cluster| cluster.kill9(who))?;
    run.wait_for_writes(40)?;
    run.act("it returns", None, |cluster| cluster.start_member(who))?;
    run.cluster.wait_until_formed()?;
    until_listed(&run, "pending", "alerts")?;

    // This point fires only if the clock has continued.
    write(&run, "queue", &HOSTS, 61)?;
    until_listed(&run, "topics/queues/events", "events")?;
    let who = run.cluster.control_leader()?;
    run.crash("kill -9 of the control leader during group_wait", SUDDEN, |cluster| cluster.kill9(who))?;
    until_notified(&run, &[("firing", HOSTS.len())])?;
    run.act("it returns", None, |cluster| cluster.start_member(who))?;
    run.cluster.wait_until_formed()?;
    // One host, because the recoveries of several shards could fall into two notifications.
    write(&run, "queue", &HOSTS[..1], 99)?;
    until_notified(&run, &[("firing", HOSTS.len()), ("firing", HOSTS.len() - 1)])?;
    run.verify_unkeyed()
}

/// Waits until a list below `/alerts` has an entry for each host.
fn until_listed(run: &Run, path: &str, list: &str) -> Outcome {
    wait::until(&format!("all hosts to be in {path}"), WAIT_MAX, || {
        let member = run.cluster.running_members().next().ok_or("no member runs")?;
        let found = member.json(&format!("/kapacitor/v1/alerts/{path}"))?;
        if found[list].as_array().map(Vec::len) == Some(HOSTS.len()) {
            Ok(())
        } else {
            Err(found.to_string())
        }
    })
}

/// `expected` has the status and the number of firing alerts of every request so far.
fn until_notified(run: &Run, expected: &[(&str, usize)]) -> Outcome {
    wait::until("the notifications", WAIT_MAX, || {
        let all = run.receiver.deliveries();
        let firing = |body: &Value| {
            body["alerts"]
                .as_array()
                .into_iter()
                .flatten()
                .filter(|alert| alert["status"] == "firing")
                .count()
        };
        let bodies = all.iter().filter(|delivery| delivery.task == "routed").map(|delivery| &delivery.event);
        let got: Vec<_> =
            bodies.map(|body| (body["status"].as_str().unwrap_or_default(), firing(body))).collect();
        if got == expected { Ok(()) } else { Err(format!("{got:?} came")) }
    })
}
