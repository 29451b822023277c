//! Topics and their handlers: inhibition between two tasks, chains of topics, and aggregation across a restart.

use alert_types::HandlerSpec;
use serde_json::{Value, json};
use std::path::Path;
use std::time::Duration;
use test_engine::{Member, lines, until};

fn handler(id: &str, kind: &str, options: Value) -> HandlerSpec {
    HandlerSpec::new(id, kind, options.as_object().expect("an object").clone())
}

fn log_to(id: &str, path: &Path) -> HandlerSpec {
    handler(id, "log", json!({ "path": path }))
}

async fn define(member: &Member, topic: &str, spec: HandlerSpec) {
    member.engine.define_handler(topic, spec).await.expect("a valid handler");
}

/// The events of a log, as id, level, level before.
fn notified(path: &Path) -> Vec<(String, String, String)> {
    let text = |event: &Value, name: &str| event[name].as_str().unwrap_or_default().to_owned();
    let events = lines(path).into_iter().map(|line| serde_json::from_str(&line).expect("JSON"));
    events
        .map(|event: Value| (text(&event, "id"), text(&event, "level"), text(&event, "previousLevel")))
        .collect()
}

/// The counters of a task's alert.
async fn alert_counters(member: &Member, task: &str) -> [u64; 3] {
    use std::sync::atomic::Ordering::Relaxed;
    let view = member.engine.task(task).await.expect("a task");
    let running = view.running.clone().expect("it runs");
    let node = running.names.iter().position(|name| &**name == "alert2").expect("an alert");
    let counters = &view.stats(&running, node).counters;
    // Triggered, inhibited, critical.
    [0, 1, 5].map(|at| counters[at].load(Relaxed))
}

fn script(measurement: &str, category: &str, inhibits: &str) -> String {
    format!(
        "stream|from().measurement('{measurement}').groupBy('host')|alert().id('{category} {{{{ index .Tags \"host\" }}}}')\
         .category('{category}').inhibit('{inhibits}', 'host').crit(lambda: \"v\" > 10).topic('t')"
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn alerts_of_two_tasks_inhibit_each_other() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("events");
    let data = dir.path().join("data");
    let member = Member::open(&data).await;
    define(&member, "t", log_to("h", &file)).await;
    member.define("hosts", &script("m", "host", "svc")).await;
    member.define("services", &script("n", "svc", "host")).await;

    let write = async |member: &Member, line: &str| {
        member.write(line).await;
        member.delivered().await;
    };
    write(&member, "m,host=a v=20 1\n").await;
    write(&member, "n,host=a v=20 2\nn,host=b v=20 2\n").await;
    write(&member, "m,host=b v=20 3\n").await;

    // The inhibition survives a crash and the replay of the log.
    member.crash().await;
    let member = Member::open(&data).await;
    write(&member, "n,host=a v=21 4\n").await;
    assert_eq!(alert_counters(&member, "services").await[1], 1, "it is still held back");

    write(&member, "m,host=a v=1 5\n").await;
    let critical = |id: &str, before: &str| (id.to_owned(), "CRITICAL".to_owned(), before.to_owned());
    let expected = [critical("host a", "OK"), critical("svc b", "OK")];
    assert_eq!(notified(&file)[..2], expected);

    // The tasks now inhibit each other, so only stopping one ends an inhibition.
    let held = notified(&file).len();
    write(&member, "n,host=a v=22 6\n").await;

    let change =
        engine::TaskChange { status: Some(catalog::Status::Disabled), ..engine::TaskChange::default() };
    member.engine.update_task("services", change).await.expect("it is there");
    assert!(member.engine.catalog().inhibitors().of_task("services").next().is_none());

    write(&member, "m,host=a v=23 7\n").await;
    let last = notified(&file).last().cloned().expect("events");
    assert_eq!((last.0.as_str(), last.1.as_str()), ("host a", "CRITICAL"));
    assert!(notified(&file).len() > held);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_inhibited_alert_is_not_counted_as_triggered() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    member.define("t", &script("m", "own", "own")).await;
    for time in 1..=3 {
        member.write(&format!("m,host=a v=20 {time}\n")).await;
    }

    member.engine.settle().await;
    assert_eq!(alert_counters(&member, "t").await, [0, 3, 0]);

    member.write("m,host=a v=1 4\n").await;
    member.engine.settle().await;
    assert_eq!(
        alert_counters(&member, "t").await,
        [1, 3, 0],
        "the recovery ends the inhibition before it is checked"
    );
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_go_through_chains_of_topics() {
    let dir = tempfile::tempdir().expect("a directory");
    let first = dir.path().join("first");
    let last = dir.path().join("last");
    let data = dir.path().join("data");
    let member = Member::open(&data).await;
    define(&member, "a", handler("p", "publish", json!({"topics": ["b"]}))).await;
    define(&member, "a", log_to("h", &first)).await;

    let worse = HandlerSpec {
        matching: "changed() AND level() > WARNING".into(),
        ..handler("p", "publish", json!({"topics": ["c", "a"]}))
    };
    define(&member, "b", worse).await;
    define(&member, "c", log_to("h", &last)).await;

    let alert = "stream|from().measurement('m')|alert().id('e').warn(lambda: \"v\" > 10).crit(lambda: \"v\" > 20).topic('a')";
    member.define("t", alert).await;
    for (time, v) in [(1, 15), (2, 25), (3, 26), (4, 1)] {
        member.write(&format!("m v={v} {time}\n")).await;
    }

    member.delivered().await;
    assert_eq!(notified(&first).len(), 4, "each once, though the topics publish in a circle");

    let only = ("e".to_owned(), "CRITICAL".to_owned(), "OK".to_owned());
    assert_eq!(notified(&last), [only], "what matches, with the level before in that topic");

    // Queued deliveries follow a handler to its new destination.
    let nowhere = dir.path().join("no/where");
    member.engine.replace_handler("c", "h", log_to("h", &nowhere)).await.expect("valid");
    for (time, v) in [(5, 25), (6, 1)] {
        member.write(&format!("m v={v} {time}\n")).await;
    }

    member.engine.settle().await;
    until("an attempt", || member.engine.catalog().deliveries().any(|delivery| delivery.attempts > 0)).await;
    member.engine.replace_handler("c", "h", log_to("h", &last)).await.expect("valid");
    member.delivered().await;
    assert_eq!(notified(&last).len(), 2);

    member.engine.delete_handler("c", "h").await.expect("never refused");
    member.write("m v=25 7\n").await;
    member.delivered().await;
    assert_eq!(notified(&last).len(), 2);

    let refused = member.engine.define_handler("c", handler("x", "log", json!({"paht": "/x"}))).await;
    let text = refused.expect_err("no such option").to_string();
    assert!(text.ends_with("* '' has invalid keys: paht"), "{text}");
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_are_aggregated_across_a_restart() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("events");
    let data = dir.path().join("data");
    let member = Member::open(&data).await;
    let long = Duration::from_hours(1).as_nanos() as u64;
    define(&member, "a", handler("g", "aggregate", json!({"id": "agg", "interval": long, "topic": "sum"})))
        .await;
    define(&member, "sum", log_to("h", &file)).await;
    member.define("t", "stream|from().measurement('m').groupBy('h')|alert().id('{{ index .Tags \"h\" }}').message('m {{ .ID }}').crit(lambda: \"v\" > 10).topic('a')").await;
    member.write("m,h=a v=11 1\nm,h=b v=12 2\n").await;
    member.engine.settle().await;
    member.crash().await;

    let member = Member::open(&data).await;
    member.write("m,h=a v=1 3\n").await;
    member.delivered().await;
    assert_eq!(member.engine.catalog().alerting().outbox.windows.len(), 1, "they wait");
    assert!(lines(&file).is_empty());

    // A shorter interval expires immediately.
    let short = handler("g", "aggregate", json!({"id": "agg", "interval": "1ms", "topic": "sum"}));
    member.engine.replace_handler("a", "g", short).await.expect("valid");
    until("the event", || lines(&file).len() == 1).await;

    let event: Value = serde_json::from_str(&lines(&file)[0]).expect("JSON");
    assert_eq!(event["message"], "CRITICAL: 1 firing (b), 1 recovered (a)");

    let mut details: Vec<&str> = event["details"].as_str().expect("a text").lines().collect();
    details.sort_unstable();
    assert_eq!(details, ["m a", "m a", "m b"]);
    assert_eq!((&event["level"], &event["recoverable"]), (&json!("CRITICAL"), &json!(false)));
    assert_eq!(event["data"]["series"].as_array().map(Vec::len), Some(3));

    member.delivered().await;
    assert_eq!(member.engine.catalog().alerting().outbox.windows.len(), 0);
    member.stop().await;
}

/// Stops a task and starts it again, as `kapacitor reload` does.
async fn reload(member: &Member, task: &str) {
    for status in [catalog::Status::Disabled, catalog::Status::Enabled] {
        let change = engine::TaskChange { status: Some(status), ..engine::TaskChange::default() };
        member.engine.update_task(task, change).await.expect("it is there");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failure_after_an_unsent_recovery_is_notified() {
    let dir = tempfile::tempdir().expect("a directory");
    let own = dir.path().join("own");
    let file = dir.path().join("topic");
    let data = dir.path().join("data");
    let member = Member::open(&data).await;
    define(&member, "t", log_to("h", &file)).await;

    let alert = |measurement: &str, more: &str| {
        format!(
            "stream|from().measurement('{measurement}')|alert().id('{measurement}').crit(lambda: \"v\" > 10).topic('t'){more}"
        )
    };
    member.define("host", &alert("host", ".inhibit('svc')")).await;
    member.define("service", &alert("service", ".category('svc').stateChangesOnly()")).await;

    let quiet = format!(".noRecoveries().stateChangesOnly().log('{}')", own.display());
    member.define("quiet", &alert("quiet", &quiet)).await;
    let write = async |line: &str| {
        member.write(line).await;
        member.delivered().await;
    };
    write("quiet v=20 1\nservice v=20 1\n").await;
    write("host v=20 2\n").await;
    write("quiet v=1 3\nservice v=1 3\n").await;
    write("host v=1 4\n").await;
    reload(&member, "quiet").await;
    reload(&member, "service").await;
    write("quiet v=20 5\nservice v=20 5\n").await;

    let critical = |id: &str| (id.to_owned(), "CRITICAL".to_owned(), "OK".to_owned());
    assert_eq!(notified(&own), [critical("quiet"), critical("quiet")]);

    let of_id = |id: &str| notified(&file).into_iter().filter(|event| event.0 == id).collect::<Vec<_>>();
    assert_eq!(of_id("quiet"), [critical("quiet"), critical("quiet")]);

    // An inhibitor does not hold back the recovery of a failure that the receiver knows.
    let recovery = ("service".to_owned(), "OK".to_owned(), "CRITICAL".to_owned());
    assert_eq!(of_id("service"), [critical("service"), recovery, critical("service")]);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn definitions_have_a_limit() {
    let dir = tempfile::tempdir().expect("a directory");
    // 8 kB for handlers, and as much for tasks.
    let member =
        Member::open_with(dir.path(), |options| options.memory = limits::MemoryPlan::new(8 << 15)).await;
    let long = |id: &str, bytes| handler(id, "exec", json!({"prog": "true", "args": ["x".repeat(bytes)]}));
    define(&member, "t", long("a", 5000)).await;
    let refused = member.engine.define_handler("u", long("b", 5000)).await.expect_err("too much").to_string();
    assert!(refused.contains("the longest is a of topic t with 50"), "{refused}");
    assert!(member.engine.replace_handler("t", "a", long("a", 9000)).await.is_err());
    member.engine.replace_handler("t", "a", long("a", 1000)).await.expect("it is shorter");
    define(&member, "u", long("b", 5000)).await;

    let script = |bytes| format!("// {}\nstream|from()|log()", "x".repeat(bytes));
    member.define("one", &script(5000)).await;
    let refused = member.try_define("two", &script(5000)).await.expect_err("too much").to_string();
    assert!(refused.contains("the scripts of all tasks") && refused.contains("is one with 50"), "{refused}");
    let vars = [("v", 5000), ("v", 10)].map(|(name, bytes)| {
        let value = json!("x".repeat(bytes));
        let var = catalog::Var { kind: catalog::VarKind::String, value, description: String::new() };
        engine::TaskChange { vars: Some([(name.to_owned(), var)].into()), ..engine::TaskChange::default() }
    });
    let [long, short] = vars;
    let refused = member.engine.update_task("one", long).await.expect_err("variables count").to_string();
    assert!(refused.contains("the scripts of all tasks"), "{refused}");
    member.engine.update_task("one", short).await.expect("it is within the limit");
    member.engine.delete_task("one").await.expect("it is there");
    member.define("two", &script(5000)).await;

    let flux = |bytes| {
        let flux = format!("option task = {{name: \"f\", every: 1h}}\n// {}", "x".repeat(bytes));
        jobs::NewFluxTask { flux, ..jobs::NewFluxTask::default() }
    };
    member.jobs.create_flux_task(flux(5000)).await.expect("it is within the limit");
    let refused = member.jobs.create_flux_task(flux(5000)).await.expect_err("too much").to_string();
    assert!(refused.contains("all Flux tasks") && refused.contains("is f with 50"), "{refused}");
    member.stop().await;
}
