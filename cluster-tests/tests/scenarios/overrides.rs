//! The configuration is changed over the API while a member is away.

use crate::holding::{came, handle};
use crate::managing::{HOSTS, WAIT_MAX, write};
use cluster_tests::run::{Run, SUDDEN, Stage};
use cluster_tests::tasks::LOAD;
use cluster_tests::{Outcome, oracle, wait};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Alerts go where the configuration says, whichever member sends them.
pub fn across_a_kill(stage: &Stage) -> Outcome {
    let mut run = Run::start(stage, 3)?;
    // Ends the writes of all scenarios. Here other points count.
    run.set_targets(Vec::new());
    let url = run.receiver.url();
    oracle::define_one(&run.cluster, &LOAD.request(&url))?;
    change(&run, "httppost", &json!({"add": {"endpoint": "pager", "url": format!("{url}/first")}}))?;
    handle(&run, "load", &json!({"id": "notify", "kind": "post", "options": {"endpoint": "pager"}}))?;
    write(&run, 1)?;
    wait_for_notifications(&run, "first")?;

    let who = run.topic_owner("first")?;
    run.crash("kill -9 of the member that sends notifications", SUDDEN, |cluster| cluster.kill9(who))?;
    change(&run, "httppost/pager", &json!({"set": {"url": format!("{url}/second")}}))?;
    write(&run, 2)?;
    wait_for_notifications(&run, "second")?;

    run.act("it returns", None, |cluster| cluster.start_member(who))?;
    let mut second = 2;
    wait::until("the member that was away to notify the new receiver", WAIT_MAX, || {
        second += 1;
        write(&run, second).map_err(|failure| failure.to_string())?;
        match run.receiver.last_sender("second") {
            Some(sender) if sender == who => Ok(()),
            sender => Err(format!("{sender:?} is the sender")),
        }
    })?;
    wait_for_notifications(&run, "first")
}

fn change(run: &Run, path: &str, change: &Value) -> Outcome {
    wait::until(path, WAIT_MAX, || {
        let member = run.cluster.running_members().next().ok_or("no member runs")?;
        let response =
            member.request("POST", &format!("/kapacitor/v1/config/{path}"), &change.to_string())?;
        if response.status == 204 { Ok(()) } else { Err(format!("{} {}", response.status, response.body)) }
    })
}

/// Waits until a receiver was notified of all hosts. The successor of a killed member may repeat notifications.
fn wait_for_notifications(run: &Run, receiver: &str) -> Outcome {
    wait::until(&format!("{HOSTS:?} in {receiver}"), WAIT_MAX, || {
        let events = came(run, receiver);
        let found: BTreeSet<&str> = events.iter().filter_map(|event| event["id"].as_str()).collect();
        if found == HOSTS.into() { Ok(()) } else { Err(format!("{found:?} came")) }
    })
}
