//! Common mistakes in scripts and receivers. Those that depend on the past or on a table are in [`super::past`].

use super::SECOND;
use engine::NewTask;
use serde_json::json;
use test_engine::receivers::handler;
use test_engine::{Member, with_influxdb};
use test_support::http::{Response, Server};
use test_support::until_async;

const CPU: &str = "stream|from().measurement('cpu')";
const BY_HOST: &str = "stream|from().measurement('cpu').groupBy('host')";
const HIGH: &str = r#"|alert().crit(lambda: "usage" > 90.0).stateChangesOnly()"#;

struct Mistake {
    task: &'static str,
    script: String,
    host: &'static str,
    /// A part of the answer's steps or notes.
    answer: &'static str,
}

fn mistake(task: &'static str, script: String, host: &'static str, answer: &'static str) -> Mistake {
    Mistake { task, script, host, answer }
}

fn in_scripts() -> Vec<Mistake> {
    let mean = r#"|mean('usage')|alert().crit(lambda: "mean" > 90.0)"#;
    vec![
        mistake(
            "filter",
            format!(r#"{BY_HOST}.where(lambda: "role" == 'webb'){HIGH}"#),
            "high",
            r#"The filter "role" == 'webb' drops its points"#,
        ),
        mistake(
            "condition",
            format!(r#"{BY_HOST}|alert().crit(lambda: "usage" > 90.0 AND "role" == 'webb')"#),
            "high",
            r#"but the condition never held: "usage" > 90.0 AND "role" == 'webb'"#,
        ),
        mistake(
            "field",
            format!(r#"{BY_HOST}|alert().crit(lambda: "usge" > 90.0)"#),
            "high",
            "usge is missing",
        ),
        mistake(
            "averaged",
            format!("{BY_HOST}|window().period(10m).every(10m){mean}"),
            "spike",
            "mean peaked at 54.9 against a threshold of 90",
        ),
        mistake(
            "ungrouped-window",
            format!("{CPU}|window().period(5m).every(5m){mean}"),
            "high",
            "The alert is not grouped by host",
        ),
        mistake("ungrouped-deadman", format!("{CPU}|deadman(0.0, 1s)"), "high", "not grouped by host"),
        mistake(
            "state",
            format!(
                r#"{BY_HOST}|stateDuration(lambda: "usage" > 90.0).unit(1m)|alert().crit(lambda: "state_duration" > 30.0)"#
            ),
            "high",
            "state_duration peaked at 20 against a threshold of 30",
        ),
        mistake(
            "join",
            format!(
                r#"var late = stream|from().measurement('late').groupBy('host')
                {BY_HOST}|join(late).as('a', 'b')|alert().crit(lambda: "a.usage" > 90.0)"#
            ),
            "high",
            "|join() needs equal timestamps, or a .tolerance()",
        ),
        mistake(
            "division",
            format!(
                r#"{BY_HOST}|eval(lambda: "used" / "total" * 100).as('pct')|alert().crit(lambda: "pct" > 90)"#
            ),
            "high",
            r#"If both sides of "used" / "total" are integers"#,
        ),
        mistake(
            "long-window",
            format!("{BY_HOST}|window().period(1h).every(1h){mean}"),
            "high",
            "waits for more points for up to 1h",
        ),
        mistake(
            "unseen",
            format!("{BY_HOST}|deadman(0.0, 1h)"),
            "never",
            "A deadman reports only the hosts that it has seen",
        ),
        mistake(
            "unit",
            format!(
                r#"{BY_HOST}|alert().crit(lambda: "usage" > 99.0).message('{{{{ index .Fields "usage" }}}} % used')"#
            ),
            "high",
            "The latest value of usage is 95%. The threshold is 99% for CRITICAL, from the script.",
        ),
    ]
}

fn in_queries() -> Vec<Mistake> {
    let query = |from: &str| {
        format!("batch|query('SELECT v FROM db.rp.{from}').period(1m).every(1s).groupBy('host')")
    };
    vec![
        mistake("column", query("m") + HIGH, "high", "usage is missing"),
        mistake("no-rows", query("empty") + HIGH, "high", "The query returns no rows"),
        mistake("database", query("failing") + HIGH, "high", "database not found"),
    ]
}

fn in_receivers() -> Vec<Mistake> {
    let to = |topic: &str| format!("{BY_HOST}{HIGH}.topic('{topic}')");
    vec![
        mistake("match", to("picky"), "high", "accepts only alerts with level() == WARNING"),
        mistake("service", to("chat"), "high", "not enabled"),
        mistake("empty", to("routed"), "high", "the receiver nobody, which has no integrations"),
        mistake("muted", to("routed"), "high", "always"),
        mistake("inhibited", to("routed"), "high", "rule 1 of inhibit_rules"),
    ]
}

/// Twenty minutes of points.
fn points() -> String {
    let now = engine::clock::wall() / SECOND;
    let mut lines = String::new();
    for minute in 0..=20 {
        let time = now - 60 * (20 - minute);
        let spike = if minute == 5 { 99 } else { 50 };
        lines += &format!("cpu,host=high,role=web usage=95,used=95i,total=100i {time}\n");
        lines += &format!("cpu,host=spike,role=web usage={spike},used=5i,total=100i {time}\n");
        lines += &format!("late,host=high usage=95 {}\n", time - 1);
    }
    lines
}

fn influxdb() -> Server {
    Server::start(|request| {
        let asked = request.target().to_owned() + request.text();
        let values = [json!([jiff::Timestamp::now().to_string(), 95.0])];
        let series =
            json!({"name": "m", "tags": {"host": "high"}, "columns": ["time", "v"], "values": values});
        let result = if asked.contains("failing") {
            json!({"statement_id": 0, "error": "database not found: db"})
        } else if asked.contains("empty") {
            json!({"statement_id": 0})
        } else {
            json!({"statement_id": 0, "series": [series]})
        };
        Response::new(200, &[], json!({"results": [result]}).to_string())
    })
}

async fn define_receivers(member: &Member, url: &str) {
    let tree = json!({
        "route": {"receiver": "ops", "group_by": ["alertname"], "group_wait": "0s", "routes": [
            {"matchers": ["alertname=empty"], "receiver": "nobody"},
            {"matchers": ["alertname=muted"], "mute_time_intervals": ["always"]},
        ]},
        "receivers": [{"name": "ops", "webhook_configs": [{"url": url}]}, {"name": "nobody"}],
        "time_intervals": [{"name": "always", "time_intervals": [{"weekdays": ["sunday:saturday"]}]}],
        "inhibit_rules": [{"source_matchers": ["alertname=empty"], "target_matchers": ["alertname=inhibited"]}],
    });
    member.engine.set_routes(tree, false).await.expect("a valid tree");

    let mut picky = handler("pager", "post", json!({"url": url}));
    picky.matching = "level() == WARNING".into();
    let handlers = [
        ("routed", handler("tree", "route", json!({}))),
        ("chat", handler("slack", "slack", json!({}))),
        ("picky", picky),
    ];
    for (topic, handler) in handlers {
        member.engine.define_handler(topic, handler).await.expect("a valid handler");
    }
}

async fn expect_answers(member: &Member, mistakes: &[Mistake]) {
    until_async("each answer", async || {
        let mut wrong = Vec::new();
        for Mistake { task, host, answer, .. } in mistakes {
            let why =
                insight::why(&member.engine, task, &[format!("host={host}")], None).await.expect("an answer");
            let texts: Vec<String> = why.steps.into_iter().map(|step| step.text).chain(why.notes).collect();
            if !texts.iter().any(|text| text.contains(answer)) {
                wrong.push(format!("{task}: {texts:?}"));
            }
        }
        if wrong.is_empty() { Ok(()) } else { Err(wrong) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_mistake_is_named() {
    let dir = tempfile::tempdir().expect("a directory");
    let influxdb = influxdb();
    let receiver = Server::start(|_| Response::status(200));
    let member = Member::open_with(dir.path(), with_influxdb(&influxdb.url(), None)).await;
    define_receivers(&member, &receiver.url()).await;

    let mistakes: Vec<Mistake> = [in_scripts(), in_queries(), in_receivers()].into_iter().flatten().collect();
    for Mistake { task, script, .. } in &mistakes {
        member.define(task, script).await;
    }
    member.write(&points()).await;
    expect_answers(&member, &mistakes).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_task_that_reads_the_wrong_place_gets_the_remedy() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    let reading = |place: &str| format!("dbrp {place}\n{BY_HOST}{HIGH}");
    let mistakes = [
        mistake("policy", reading(r#""db"."autogen""#), "high", r#"they are written to "db"."rp"; add that"#),
        mistake("database", reading(r#""bd"."rp""#), "high", r#"to the task, which reads "bd""#),
    ];

    for Mistake { task, script, .. } in &mistakes {
        let status = catalog::Status::Enabled;
        let new = NewTask { id: (*task).to_owned(), script: script.clone(), status, ..NewTask::default() };
        member.engine.create_task(new).await.expect("a valid task");
    }
    member.write(&points()).await;
    expect_answers(&member, &mistakes).await;
}
