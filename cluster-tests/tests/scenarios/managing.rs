//! Alerts that are silenced, acknowledged, grouped and escalated while members die: each message is sent once.

use crate::holding::{came, handle};
use cluster_tests::run::{Run, SUDDEN, Stage};
use cluster_tests::tasks::LOAD;
use cluster_tests::{Failure, Outcome, catalogs, oracle, wait};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Duration;

/// Longest wait for messages: the times below, and a failover.
pub const WAIT_MAX: Duration = Duration::from_secs(40);

const SILENCED: &str = "h1";
const ACKNOWLEDGED: &str = "h2";
pub const HOSTS: [&str; 4] = ["h0", SILENCED, ACKNOWLEDGED, "h3"];

/// All hosts are busy. One is silenced, another is acknowledged, and two members die, one after the other.
pub fn across_kills(stage: &Stage) -> Outcome {
    let mut run = Run::start(stage, 3)?;
    // Ends the writes of all scenarios. Here other points count.
    run.set_targets(Vec::new());
    let url = run.receiver.url();
    oracle::define_one(&run.cluster, &LOAD.request(&url))?;
    for topic in ["load", "groups", "boss"] {
        let options = json!({"url": format!("{url}/{topic}")});
        handle(&run, topic, &json!({"id": "notify", "kind": "post", "options": options}))?;
    }
    call_api(
        &run,
        "POST",
        "silences",
        &json!({"id": "s", "matchers": [format!("host={SILENCED}")], "duration": "1h"}),
    )?;
    catalogs::equal(&run.cluster)?;
    write(&run, 1)?;
    wait_for_notifications(&run, "load", &["h0", ACKNOWLEDGED, "h3"])?;
    call_api(&run, "POST", "acknowledge", &json!({"matchers": [format!("host={ACKNOWLEDGED}")]}))?;

    let aggregate = json!({"id": "load", "by": ["dc"], "wait": "1s", "interval": "3s", "topic": "groups"});
    handle(&run, "load", &json!({"id": "group", "kind": "aggregate", "options": aggregate}))?;
    let escalate = json!({"after": "2s", "topic": "boss"});
    handle(&run, "load", &json!({"id": "escalate", "kind": "escalate", "options": escalate}))?;
    write(&run, 2)?;
    let who = run.cluster.control_leader()?;
    run.crash("kill -9 of the control group's leader", SUDDEN, |cluster| cluster.kill9(who))?;
    wait_for_notifications(&run, "load", &["h0", "h0", ACKNOWLEDGED, "h3", "h3"])?;
    wait_for_notifications(&run, "boss", &["h0", "h3"])?;
    run.act("the member returns, and the silence ends", None, |cluster| cluster.start_member(who))?;
    run.cluster.wait_until_formed()?;
    call_api(&run, "DELETE", "silences/s", &Value::Null)?;
    wait_for_notifications(&run, "load", &["h0", "h0", SILENCED, ACKNOWLEDGED, "h3", "h3"])?;
    let who = run.topic_owner("load")?;
    run.crash("kill -9 of the member that sent the notification", SUDDEN, |cluster| cluster.kill9(who))?;
    wait_for_notifications(&run, "boss", &["h0", SILENCED, "h3"])?;
    grouped(&run)?;
    wait_for_notifications(&run, "load", &["h0", "h0", SILENCED, ACKNOWLEDGED, "h3", "h3"])
}

/// Writes a point of each host.
pub fn write(run: &Run, second: u32) -> Outcome {
    let points = HOSTS.map(|host| format!("load,dc=eu,host={host} v=1 {second}000000000\n")).concat();
    wait::until("the points to be accepted", WAIT_MAX, || run.write(&format!("busy-{second}"), &points))
}

/// Sends a request about alerts to a member.
fn call_api(run: &Run, method: &str, path: &str, body: &Value) -> Outcome {
    wait::until(path, WAIT_MAX, || {
        let member = run.cluster.running_members().next().ok_or("no member runs")?;
        let response = member.request(method, &format!("/kapacitor/v1/alerts/{path}"), &body.to_string())?;
        if (200..300).contains(&response.status) {
            Ok(())
        } else {
            Err(format!("{} {}", response.status, response.body))
        }
    })
}

/// Waits until a topic's handler was notified of these hosts, each as often as it is named.
fn wait_for_notifications(run: &Run, topic: &str, hosts: &[&str]) -> Outcome {
    wait::until(&format!("{hosts:?} in {topic}"), WAIT_MAX, || {
        let events = came(run, topic);
        let mut found: Vec<&str> = events.iter().filter_map(|event| event["id"].as_str()).collect();
        found.sort_unstable();
        if found == hosts { Ok(()) } else { Err(format!("{found:?} came")) }
    })
}

/// Waits until the messages of the group name all hosts. None may come twice.
fn grouped(run: &Run) -> Outcome {
    let messages = wait::until("all hosts in messages of their group", WAIT_MAX, || {
        let messages: Vec<String> = came(run, "groups").iter().map(Value::to_string).collect();
        let missing = HOSTS.iter().find(|host| !messages.iter().any(|text| text.contains(*host)));
        missing.map_or(Ok(()), |host| Err(format!("{host} is missing in {messages:?}")))?;
        Ok(messages)
    })?;
    let different: BTreeSet<&String> = messages.iter().collect();

    match messages.len() - different.len() {
        0 => run.step(&format!("{} messages of a group came, each once", messages.len())),
        _ => return Err(Failure::broken(format!("a message came twice: {messages:?}"))),
    }
    Ok(())
}
