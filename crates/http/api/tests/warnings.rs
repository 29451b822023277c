//! Definitions that are accepted although their alerts cannot be sent, or although they do not mean what they seem to.

use super::fixture::Fixture;
use api::Settings;
use api::load_dir::LoadDir;
use config::Config;
use config::tables::{Sensu, Slack};
use serde_json::{Value, json};
use std::sync::Arc;

const OFF: &str = "alerts for slack are dropped: service is not enabled; set enabled = true in [slack] of the configuration";
const SCRIPT: &str = "dbrp \"a\".\"b\"\nstream|from()|alert().crit(lambda: TRUE).slack().slack()";

async fn warnings(server: &Fixture, method: &str, path: &str, body: &Value) -> Value {
    let response = server.send(method, path, &[], body.to_string().as_bytes()).await;
    assert_eq!(response.status, 200, "{}", response.text());
    let response: Value = serde_json::from_slice(&response.body).expect("JSON");
    response["warnings"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_that_is_disabled() {
    let server = Fixture::start(0).await;
    let task = "/kapacitor/v1/tasks/t";
    let handlers = "/kapacitor/v1/alerts/topics/cpu/handlers";
    let new = json!({"id": "t", "script": SCRIPT});
    assert_eq!(warnings(&server, "POST", "/kapacitor/v1/tasks", &new).await, json!([OFF]), "disabled");
    assert_eq!(warnings(&server, "PATCH", task, &json!({"status": "enabled"})).await, json!([OFF]));
    assert_eq!(warnings(&server, "GET", task, &json!({})).await, json!([OFF]));
    let page = server.get("/console/tasks/t").await;
    assert!(page.text().contains(OFF), "{}", page.text());

    let handler = json!({"id": "h", "kind": "slack"});
    assert_eq!(warnings(&server, "POST", handlers, &handler).await, json!([OFF]));
    assert_eq!(warnings(&server, "PUT", &format!("{handlers}/h"), &handler).await, json!([OFF]));
    let handler = json!({"id": "p", "kind": "publish", "options": {"topics": ["x"]}});
    assert_eq!(warnings(&server, "POST", handlers, &handler).await, Value::Null);

    let new = json!({
        "tasks": [{"id": "n", "script": SCRIPT, "status": "enabled"}],
        "handlers": [{"topic": "cpu", "id": "h", "kind": "slack"}],
    });
    let expected = json!([
        {"kind": "task", "id": "n", "warning": OFF}, {"kind": "handler", "id": "cpu/h", "warning": OFF},
    ]);
    assert_eq!(warnings(&server, "POST", "/kapacitor/v1/check", &new).await, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_without_a_usable_url() {
    let slack = vec![Slack { enabled: true, url: "hooks.example/x".into(), ..Slack::default() }];
    let server = Fixture::start_configured(Config { slack, ..Config::default() }).await;
    let new = json!({"id": "t", "script": SCRIPT});
    let found = warnings(&server, "POST", "/kapacitor/v1/tasks", &new).await;
    let expected =
        "alerts for slack stay queued for a day: its URL cannot be used: relative URL without a base";
    assert!(found[0].as_str().is_some_and(|warning| warning.starts_with(expected)), "{found}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deprecated_api() {
    let socket = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let addr = socket.local_addr().expect("an address").to_string();
    let sensu = Sensu { enabled: true, addr, ..Sensu::default() };
    let server = Fixture::start_configured(Config { sensu, ..Config::default() }).await;
    let new = json!({"id": "t", "script": SCRIPT.replace("slack", "sensu")});
    let found = warnings(&server, "POST", "/kapacitor/v1/tasks", &new).await;
    assert!(
        found[0].as_str().is_some_and(|warning| warning.contains("deprecated the client socket")),
        "{found}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn files_of_the_load_directory() {
    let directory = tempfile::tempdir().expect("a directory");
    for (file, text) in [
        ("tasks/t.tick", SCRIPT),
        ("handlers/h.yaml", "topic: cpu\nid: h\nkind: slack\n"),
        ("handlers/lost.yaml", "id: h\nkind: slack\n"),
    ] {
        let path = directory.path().join(file);
        std::fs::create_dir_all(path.parent().expect("a directory")).expect("a directory");
        std::fs::write(path, text).expect("written");
    }

    let load_dir = Some(Arc::new(LoadDir::new(directory.path().to_owned())));
    let server = Fixture::start_as(|settings| Settings { load_dir, ..settings }, None).await;
    let response = server.post("/kapacitor/v1/load/reload", "").await;
    let report: Value = serde_json::from_slice(&response.body).expect("JSON");
    let expected = json!([
        {"file": "tasks/t.tick", "warning": OFF}, {"file": "handlers/h.yaml", "warning": OFF},
    ]);
    assert_eq!(report["warnings"], expected);

    let failed = json!([{
        "file": "handlers/lost.yaml",
        "error": "topic is missing: specify the topic whose alerts the handler receives",
    }]);
    assert_eq!(report["failed"], failed);
}

#[tokio::test(flavor = "multi_thread")]
async fn definitions_that_would_be_misread() {
    let directory = tempfile::tempdir().expect("a directory");
    for (file, text) in [
        ("templates/t.tick", "dbrp \"a\".\"b\"\nstream|from()|alert().crit(lambda: TRUE).topic('ops')"),
        ("tasks/t.yaml", "template-id: t\nstatus: disabled\n"),
        ("tasks/t_test.yaml", "template: ../templates/t.tick\ntests: []\n"),
        ("handlers/h.yaml", "topic: ops\nid: 1\nkind: escalate\noptions:\n  after: 900\n  topic: boss\n"),
    ] {
        let path = directory.path().join(file);
        std::fs::create_dir_all(path.parent().expect("a directory")).expect("created");
        std::fs::write(path, text).expect("written");
    }
    let load_dir = Some(Arc::new(LoadDir::new(directory.path().to_owned())));
    let server = Fixture::start_as(|settings| Settings { load_dir, ..settings }, None).await;
    let report: Value =
        serde_json::from_slice(&server.post("/kapacitor/v1/load/reload", "").await.body).expect("JSON");
    let status =
        "the key \"status\" is ignored: to disable the task, remove the file or run kapacitor disable";
    let unit = "after: 900 has no unit, so it means 900 nanoseconds: write a duration such as 900s";
    let expected =
        json!([{"file": "tasks/t.yaml", "warning": status}, {"file": "handlers/h.yaml", "warning": unit}]);
    assert_eq!((&report["failed"], &report["warnings"]), (&json!([]), &expected));
    let page = server.get("/console/tasks/t").await;
    assert!(page.text().contains(&format!("handler ops/1: {unit}")), "{}", page.text());

    let handler = json!({"id": "p", "kind": "escalate", "after": "1h", "match": "level() == 'CRITICAL'",
        "options": {"after": "15m", "topic": "boss"}});
    let expected = json!([
        "the key \"after\" is ignored here: indent it below options",
        "match: level() == 'CRITICAL' fails for every event: write CRITICAL without quotes",
    ]);
    assert_eq!(
        warnings(&server, "POST", "/kapacitor/v1/alerts/topics/ops/handlers", &handler).await,
        expected
    );
}
