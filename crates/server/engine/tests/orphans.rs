//! Alerts end with their sources, and reminders have current values.

use engine::TaskChange;
use model::Level;
use serde_json::json;
use std::assert_matches;
use std::path::Path;
use std::time::Duration;
use test_engine::receivers::handler;
use test_engine::{Member, lines, until};
use test_support::http::{Response, Server};

async fn open(dir: &Path) -> Member {
    Member::open_with(dir, |options| options.orphan_grace = Duration::from_secs(1)).await
}

fn script(topic: &str) -> String {
    format!(
        "stream|from().groupBy('host')|alert().crit(lambda: \"v\" > 80).stateChangesOnly().topic('{topic}')"
    )
}

/// The messages of a topic's alerts at one level.
fn messages(member: &Member, topic: &str, level: Level) -> Vec<String> {
    let catalog = member.engine.catalog();
    let states = catalog.topic(topic).into_iter().flat_map(|topic| topic.events(level));
    states.filter(|state| state.level == level).map(|state| state.message.clone()).collect()
}

async fn expect_recovery(member: &Member, topic: &str, reason: &str) {
    until(topic, || !messages(member, topic, Level::Ok).is_empty()).await;
    let messages = messages(member, topic, Level::Ok);
    assert!(messages[0].ends_with(reason), "{messages:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_edits_that_remove_the_source_resolve_an_alert() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path()).await;
    let edits = [
        ("threshold", "80", "81", None),
        ("renumbered", "|alert", "|default().field('x', 1)|alert", None),
        ("pending", "|alert()", "|alert().id('new').for(1h)", None),
        ("excluded", "|alert", ".where(lambda: \"host\" != 'a')|alert", Some("the task's filter")),
        ("id", "|alert()", "|alert().id('new')", Some("this alert ID")),
        ("moved", "moved", "other", Some("another topic")),
    ];

    let publish = handler("p", "publish", json!({ "topics": ["copy"] }));
    member.engine.define_handler("renumbered", publish).await.expect("a valid handler");
    for task in edits.iter().map(|edit| edit.0).chain(["disabled", "deleted"]) {
        member.define(task, &script(task)).await;
    }

    member.write("m,host=a v=95 1\n").await;
    member.delivered().await;
    let disable = TaskChange { status: Some(catalog::Status::Disabled), ..TaskChange::default() };
    member.engine.update_task("disabled", disable).await.expect("it exists");

    for (task, old, new, _) in edits {
        let change = TaskChange { script: Some(script(task).replace(old, new)), ..TaskChange::default() };
        member.engine.update_task(task, change).await.expect("a valid script");
        member.engine.reload_task(task, false).await.expect("it starts");
    }

    // This timer starts last.
    member.engine.delete_task("deleted").await.expect("it exists");
    expect_recovery(&member, "deleted", "its task was deleted").await;
    for (topic, reason) in
        edits.iter().map(|edit| (edit.0, edit.3)).chain([("disabled", None), ("copy", None)])
    {
        match reason {
            Some(reason) => expect_recovery(&member, topic, reason).await,
            None => assert_eq!(messages(&member, topic, Level::Critical).len(), 1, "{topic}"),
        }
    }
    member.stop().await;
}

/// Keeps writing `line` until the alert of the host `gone` has expired in all topics, in which only the host `stays` may still fire.
async fn expect_expiry(member: &Member, line: &str, topics: &[&str]) {
    let keep_writing = async {
        loop {
            member.write(line).await;
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };

    let recoveries = async {
        for topic in topics {
            expect_recovery(member, topic, "gone is OK, resolved: its group expired without new points")
                .await;
        }
    };
    tokio::select! { () = keep_writing => {}, () = recoveries => {} }

    for topic in topics {
        let firing = messages(member, topic, Level::Critical);
        assert_matches!(&firing[..], [message] if message.ends_with("stays is CRITICAL"),
            "{topic}: {firing:?}");
    }
}

fn expiring(topic: &str) -> String {
    script(topic).replace("|alert", ".groupTTL(5s)|alert") + ".resolveOnExpiry()"
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_series_that_disappears_while_its_task_is_disabled_still_expires() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path()).await;
    let publish = handler("p", "publish", json!({ "topics": ["copy"] }));
    member.engine.define_handler("expiring", publish).await.expect("a valid handler");

    // No later point reaches the alert nodes of the tasks with this filter.
    let filtered = expiring("filtered").replace("|alert", "|where(lambda: \"v\" == 95)|alert");
    let regrouped = filtered.replace("'host'", "*").replace("|alert", "|groupBy('host')|alert");
    let tasks = [
        ("plain", expiring("plain").replace(".resolveOnExpiry()", "")),
        ("expiring", expiring("expiring")),
        ("filtered", filtered.clone()),
        ("tagged", filtered.replace("filtered", "tagged") + ".id('{{ index .Tags \"dc\" }}/{{ .Group }}')"),
        ("regrouped", regrouped.replace("filtered", "regrouped")),
    ];

    for (task, script) in &tasks {
        member.define(task, script).await;
    }

    member.write("m,dc=a,host=gone v=95\nm,dc=a,host=stays v=95\n").await;
    member.delivered().await;
    for status in [catalog::Status::Disabled, catalog::Status::Enabled] {
        for (task, _) in &tasks {
            let change = TaskChange { status: Some(status), ..TaskChange::default() };
            member.engine.update_task(task, change).await.expect("it exists");
        }
    }

    expect_expiry(
        &member,
        "m,dc=a,host=stays v=96\n",
        &["expiring", "copy", "filtered", "regrouped", "tagged"],
    )
    .await;

    assert_eq!(messages(&member, "plain", Level::Critical).len(), 2);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_series_that_disappears_before_an_edit_still_expires() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path()).await;
    let edits = [
        ("ttl", "(5s)", "(6s)"),
        ("grouping", "'host')", "'host', 'dc')"),
        ("nodes", "|alert", "|default().field('x', 1)|alert"),
    ];

    let script = |task| expiring(task) + ".id('{{ index .Tags \"host\" }}')";
    for (task, ..) in edits {
        member.define(task, &script(task)).await;
    }

    member.write("m,dc=a,host=gone v=95\nm,dc=a,host=stays v=95\n").await;
    member.delivered().await;
    for (task, old, new) in edits {
        let change = TaskChange { script: Some(script(task).replace(old, new)), ..TaskChange::default() };
        member.engine.update_task(task, change).await.expect("a valid script");
        member.engine.reload_task(task, false).await.expect("it starts");
    }

    expect_expiry(&member, "m,dc=a,host=stays v=95\n", &edits.map(|edit| edit.0)).await;
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_summary_ends_with_its_aggregate() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path()).await;
    let define = async |topic: &str, by: &str| {
        let options = json!({ "by": [by], "interval": "10ms", "topic": topic });
        member
            .engine
            .define_handler("t", handler(topic, "aggregate", options))
            .await
            .expect("a valid handler");
    };

    let topics = ["kept", "regrouped", "deleted"];
    for topic in topics {
        define(topic, "dc").await;
    }

    member.define("t", &script("t")).await;
    member.write("m,dc=eu,host=a v=95 1\n").await;
    let is_firing = |topic: &str| messages(&member, topic, Level::Critical).len() == 1;
    until("the summaries", || topics.into_iter().all(is_firing)).await;

    for topic in &topics[1..] {
        member.engine.delete_handler("t", topic).await.expect("it exists");
    }

    define("regrouped", "host").await;
    for topic in &topics[1..] {
        expect_recovery(&member, topic, "its aggregate was changed or deleted").await;
    }

    assert!(is_firing("kept"));
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reminder_has_the_latest_value() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(&dir.path().join("data")).await;
    let file = dir.path().join("events");
    let log = handler("h", "log", json!({ "path": file, "repeat-interval": "1s" }));
    member.engine.define_handler("t", log).await.expect("a valid handler");
    member.define("t", &(script("t") + ".message('at {{ .Fields.v }}')")).await;
    member.write("m,host=a v=86 1\nm,host=a v=94 2\n").await;
    until("a current reminder", || lines(&file).iter().any(|line| line.contains("at 94"))).await;
    assert_eq!(messages(&member, "t", Level::Critical), ["at 86"]);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_task_that_replaces_another_continues_its_alert() {
    for (has_topic, has_handler) in [(true, false), (true, true), (false, true)] {
        let dir = tempfile::tempdir().expect("a directory");
        let member = open(&dir.path().join("data")).await;
        let file = dir.path().join("events");

        let mut rule = if has_topic { script("t") } else { script("t").replace(".topic('t')", "") };
        if has_handler {
            rule += &format!(".log('{}')", file.display());
        } else {
            member
                .engine
                .define_handler("t", handler("h", "log", json!({ "path": file })))
                .await
                .expect("a valid handler");
        }

        let has_firing = |task: &str| member.engine.catalog().alerting().topics.has_firing(task);
        member.define("old", &rule).await;
        member.write("m,host=a v=95 1\n").await;
        member.delivered().await;

        let disable = TaskChange { status: Some(catalog::Status::Disabled), ..TaskChange::default() };
        member.engine.update_task("old", disable).await.expect("it exists");
        member.define("new", &rule).await;
        member.write("m,host=a v=95 2\n").await;
        until("the new task's alert", || has_firing("new")).await;
        member.engine.delete_task("old").await.expect("it exists");
        until("the end of the old task's alert", || !has_firing("old")).await;

        let recoveries = || lines(&file).iter().filter(|line| line.contains("is OK")).count();
        member.delivered().await;
        assert_eq!(recoveries(), 0, "{rule}");

        member.write("m,host=a v=1 3\n").await;
        until("the recovery", || recoveries() == 1).await;
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_alert_with_its_own_handler_moves_to_a_new_topic() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path()).await;
    let rule = |topic| script(topic) + ".log('/dev/null')";
    let escalate = handler("e", "escalate", json!({ "after": "10ms", "topic": "escalated" }));
    member.engine.define_handler("old", escalate).await.expect("a valid handler");
    member.define("t", &rule("old")).await;
    member.write("m,host=a v=95 1\n").await;
    until("the escalation", || messages(&member, "escalated", Level::Critical).len() == 1).await;

    let change = TaskChange { script: Some(rule("new")), ..TaskChange::default() };
    member.engine.update_task("t", change).await.expect("a valid script");
    member.engine.reload_task("t", false).await.expect("it starts");
    member.write("m,host=a v=95 2\n").await;
    until("the alert in the new topic", || messages(&member, "new", Level::Critical).len() == 1).await;
    expect_recovery(&member, "escalated", "another topic").await;
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_whose_handler_is_deleted_ends_after_its_original() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path()).await;
    let publish = handler("p", "publish", json!({ "topics": ["copy"] }));
    member.engine.define_handler("t", publish).await.expect("a valid handler");
    member.define("t", &script("t")).await;
    member.write("m,host=a v=95 1\nm,host=b v=95 1\n").await;
    until("the copies", || messages(&member, "copy", Level::Critical).len() == 2).await;
    member.engine.delete_handler("t", "p").await.expect("it exists");

    for (host, firing) in [("a", 1), ("b", 0)] {
        member.write(&format!("m,host={host} v=1 2\n")).await;
        until("its recovery", || messages(&member, "copy", Level::Ok).len() >= 2 - firing).await;
        assert_eq!(messages(&member, "copy", Level::Critical).len(), firing);
    }

    expect_recovery(&member, "copy", "no longer forwards it").await;
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_routed_reminder_has_the_latest_value() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = open(dir.path()).await;
    let webhook = Server::start(|_| Response::status(200));
    let tree = json!({
        "route": {"receiver": "ops", "group_wait": "0s", "group_interval": "1s", "repeat_interval": "1s"},
        "receivers": [{"name": "ops", "webhook_configs": [{"url": webhook.url()}]}],
    });
    member.engine.set_routes(tree, false).await.expect("a valid tree");
    member.engine.define_handler("t", handler("h", "route", json!({}))).await.expect("a valid handler");
    member.define("t", &(script("t") + ".message('at {{ .Fields.v }}')")).await;
    member.write("m,host=a v=86 1\nm,host=a v=94 2\n").await;
    until("a current reminder", || webhook.requests().iter().any(|request| request.text().contains("at 94")))
        .await;
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_task_that_is_recreated_in_time_sends_no_recovery() {
    let dir = tempfile::tempdir().expect("a directory");
    let data = dir.path().join("data");
    let file = dir.path().join("events");
    let rule = format!("{}.log('{}')", script("t"), file.display());
    let member = Member::open(&data).await;
    member.define("deleted", &script("deleted")).await;
    member.define("t", &rule).await;
    member.write("m,host=a v=95 1\n").await;
    member.delivered().await;
    member.engine.delete_task("t").await.expect("it exists");
    member.define("t", &rule).await;
    member.write("m,host=a v=95 2\n").await;
    member.delivered().await;
    member.engine.delete_task("deleted").await.expect("it exists");
    member.stop().await;

    // With a short grace period, which ends for both tasks together.
    let member = open(&data).await;
    expect_recovery(&member, "deleted", "its task was deleted").await;
    member.delivered().await;
    assert_eq!((lines(&file).len(), messages(&member, "t", Level::Critical).len()), (1, 1));
    member.stop().await;
}
