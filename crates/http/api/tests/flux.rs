//! Runs of Flux tasks, and a server without them. Definitions are tested in `cases/flux.md`.

use super::fixture::Fixture;
use config::Config;
use serde_json::{Value, json};
use test_support::until_async;

const TASKS: &str = "/kapacitor/v1/api/v2/tasks";

/// A server with Flux tasks, whose runs fail: there is no InfluxDB.
pub async fn start() -> Fixture {
    let mut config = Config::default();
    config.fluxtask.enabled = true;
    Fixture::start_configured(config).await
}

async fn json_of(server: &Fixture, path: &str) -> Value {
    let response = server.get(path).await;
    assert_eq!(response.status, 200, "{path}: {}", response.text());
    serde_json::from_slice(&response.body).expect("JSON")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_requested_run_reports_why_it_failed() {
    let server = start().await;
    let script = "option task = {name: \"a\", every: 1h}\nfrom(bucket: \"b\")";
    let new = json!({"flux": script, "status": "inactive"}).to_string();
    let task: Value = serde_json::from_slice(&server.post(TASKS, &new).await.body).expect("JSON");
    let own = task["links"]["self"].as_str().expect("a link");
    let created = server.post(&format!("{own}/runs"), r#"{"scheduledFor": "2026-12-24T18:00:00Z"}"#).await;
    assert_eq!(created.status, 201, "{}", created.text());
    let run: Value = serde_json::from_slice(&created.body).expect("JSON");
    assert_eq!((&run["status"], &run["scheduledFor"]), (&json!("scheduled"), &json!("2026-12-24T18:00:00Z")));
    let path = run["links"]["self"].as_str().expect("a link");
    let ended = until_async("the run to end", async || {
        let run = json_of(&server, path).await;
        if run["finishedAt"].is_string() { Ok(run) } else { Err(run) }
    })
    .await;
    let why = "no InfluxDB is configured: add an [[influxdb]] section to the configuration";
    let messages = |events: &Value| -> Vec<String> {
        let events = events.as_array().expect("a list").iter();
        events.map(|event| event["message"].as_str().expect("a string").to_owned()).collect()
    };
    let expected = [&format!("Started task from script: {}", tick::quote(script)), "Completed(failed)", why];
    assert_eq!(
        (&ended["status"], messages(&ended["log"])),
        (&json!("failed"), expected.map(String::from).into())
    );
    for path in [format!("{own}/logs"), format!("{path}/logs")] {
        assert_eq!(messages(&json_of(&server, &path).await["events"]), expected);
    }
    let task = json_of(&server, own).await;
    assert_eq!((&task["lastRunStatus"], &task["lastRunError"]), (&json!("failed"), &json!(why)));

    let retried = server.post(&format!("{path}/retry"), "").await;
    assert_eq!(retried.status, 200, "{}", retried.text());
    let listed = server.get(&format!("{own}/runs")).await;
    let runs: Value = serde_json::from_slice(&listed.body).expect("JSON");
    assert_eq!(runs["runs"].as_array().map(Vec::len), Some(2), "{runs}");
    assert_eq!(listed.header("X-Farad-Missing"), Some("the history of runs in InfluxDB"));
    let unknown = server.get(&format!("{own}/runs/0000000000000001")).await;
    assert_eq!((unknown.status, unknown.header("X-Platform-Error-Code")), (503, Some("unavailable")));
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_setting_there_are_no_routes() {
    let server = Fixture::start(0).await;
    for (method, path) in
        [("GET", ""), ("POST", ""), ("GET", "/0000000000000001"), ("DELETE", "/0000000000000001")]
    {
        let response = server.send(method, &format!("{TASKS}{path}"), &[], b"{}").await;
        assert_eq!(response.status, 404);
        assert!(response.text().contains("\"error\": \"Not Found\""), "{}", response.text());
    }
}
