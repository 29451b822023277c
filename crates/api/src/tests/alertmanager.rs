//! Alertmanager's API, with Debian's `amtool` and by hand.

use super::fixture::Fixture;
use super::silences::{alerting, told, write};
use serde_json::{Value, json};
use std::process::Command;

/// Runs `amtool` against a server. Returns what it prints.
async fn amtool(server: &Fixture, args: &[&str]) -> String {
    let mut command = Command::new("amtool");
    command.arg(format!("--alertmanager.url=http://{}", server.address)).args(args);
    let output = tokio::task::spawn_blocking(move || command.output()).await.expect("no panic");
    let output = output.expect("amtool starts");
    let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{args:?}: {out}{err}");
    out.trim().to_owned()
}

async fn get(server: &Fixture, path: &str) -> Value {
    let answer = server.get(path).await;
    assert_eq!(answer.status, 200, "{}", answer.text());
    serde_json::from_slice(&answer.body).expect("JSON")
}

#[tokio::test(flavor = "multi_thread")]
async fn amtool_lists_alerts_and_silences_them() {
    if !test_support::has_program("prometheus-alertmanager", "amtool", &["--version"]) {
        return;
    }
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("events");
    let server = alerting(&file).await;
    write(&server, "cpu,host=a v=3 1\ncpu,host=b v=2 1\n").await;
    let ids = |text: String| -> Vec<String> {
        let alerts: Value = serde_json::from_str(&text).expect("JSON");
        let names =
            alerts.as_array().expect("a list").iter().map(|alert| alert["labels"]["alertname"].clone());
        names.filter_map(|name| name.as_str().map(str::to_owned)).collect()
    };
    let query = ["-o", "json", "alert", "query"];
    assert_eq!(ids(amtool(&server, &query).await), ["cpu a", "cpu b"]);
    assert_eq!(ids(amtool(&server, &[&query[..], &["host=~b|c"]].concat()).await), ["cpu b"]);
    assert_eq!(ids(amtool(&server, &[&query[..], &["--receiver", "nothing"]].concat()).await), [""; 0]);

    let add = ["silence", "add", "-a", "ann", "-c", "new disk", "-d", "1h", "alertname=cpu a", "host!=b"];
    let id = amtool(&server, &add).await;
    assert_eq!(ids(amtool(&server, &query).await), ["cpu b"]);
    assert_eq!(ids(amtool(&server, &[&query[..], &["--silenced"]].concat()).await), ["cpu a"]);
    let shown = amtool(&server, &["silence", "query"]).await;
    assert!(shown.contains(&id) && shown.contains("new disk") && shown.contains(r#"host!="b""#), "{shown}");
    amtool(&server, &["silence", "update", "-c", "old disk", "-d", "2h", &id]).await;
    let silence = get(&server, &format!("/api/v2/silence/{id}")).await;
    assert_eq!((&silence["comment"], &silence["createdBy"]), (&json!("old disk"), &json!("ann")));
    amtool(&server, &["silence", "expire", &id]).await;
    assert_eq!(amtool(&server, &["silence", "query", "-q"]).await, "");
    assert_eq!(amtool(&server, &["silence", "query", "-q", "--expired"]).await, id);
    assert_eq!(told(&file, 2).await.len(), 2, "nothing came meanwhile");
    assert!(amtool(&server, &["cluster", "show"]).await.contains("disabled"));
}

#[tokio::test(flavor = "multi_thread")]
async fn alerts_that_are_sent_become_events() {
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("events");
    let server = Fixture::start(0).await;
    let handler = json!({"id": "h", "kind": "log", "options": {"path": file}});
    let handlers = "/kapacitor/v1/alerts/topics/alertmanager/handlers";
    assert_eq!(server.post(handlers, &handler.to_string()).await.status, 200);
    let labels = json!({"alertname": "HostDown", "instance": "db1", "severity": "warning"});
    let alert = |end: &str| json!([{"labels": labels, "annotations": {"summary": "db1 is down"}, "startsAt": "2026-01-01T00:00:00Z", "endsAt": end}]);
    let send = async |body: &Value| {
        let answer = server.post("/api/v2/alerts", &body.to_string()).await;
        (answer.status, answer.text().to_owned())
    };
    for _ in 0..2 {
        assert_eq!(send(&alert("2100-01-01T00:00:00Z")).await, (200, String::new()));
    }
    let groups = get(&server, "/api/v2/alerts/groups").await;
    assert_eq!(groups[0]["receiver"]["name"], "alertmanager");
    let shown = &groups[0]["alerts"][0];
    assert_eq!((&shown["labels"], &shown["endsAt"]), (&labels, &json!("2100-01-01T00:00:00Z")));
    assert_eq!(shown["annotations"]["summary"], "db1 is down");
    assert_eq!(send(&alert("2026-01-01T00:10:00Z")).await.0, 200);
    assert_eq!(told(&file, 2).await, ["WARNING", "OK"], "each change once");
    assert_eq!(get(&server, "/api/v2/alerts").await, json!([]));

    let mut mixed = alert("2100-01-01T00:00:00Z");
    mixed.as_array_mut().expect("a list").insert(0, json!({"labels": {}}));
    let (status, text) = send(&mixed).await;
    assert!(status == 400 && text.starts_with("\"an alert needs labels"), "{status} {text}");
    assert_eq!(told(&file, 3).await.len(), 3, "the other one is taken");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_refused() {
    let server = Fixture::start(0).await;
    let silence = |change: Value| {
        let mut silence = json!({"matchers": [{"name": "a", "value": "b", "isRegex": false}], "endsAt": "2100-01-01T00:00:00Z"});
        silence.as_object_mut().expect("an object").extend(change.as_object().expect("an object").clone());
        silence
    };
    for (method, path, body, status, part) in [
        ("GET", "/alerts?filter=a", Value::Null, 400, "invalid matcher"),
        ("GET", "/silences?filter=a", Value::Null, 400, "invalid matcher"),
        ("GET", "/silence/x", Value::Null, 404, "unknown silence"),
        ("DELETE", "/silence/x", Value::Null, 404, "unknown silence"),
        ("POST", "/alerts", json!({}), 400, "a JSON list"),
        ("POST", "/silences", silence(json!({"id": "x"})), 404, "unknown silence"),
        ("POST", "/silences", silence(json!({"endsAt": ""})), 400, "must provide endsAt"),
        ("POST", "/silences", silence(json!({"matchers": []})), 400, "every alert"),
        (
            "POST",
            "/silences",
            silence(json!({"startsAt": "2000-01-01T00:00:00Z", "endsAt": "2000-01-02T00:00:00Z"})),
            400,
            "already expired",
        ),
        (
            "POST",
            "/silences",
            silence(json!({"matchers": [{"name": "a=b", "value": "b"}]})),
            400,
            "must not contain",
        ),
    ] {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let answer = server.send(method, &format!("/api/v2{path}"), &[], body.as_bytes()).await;
        let text: Value = serde_json::from_slice(&answer.body).expect("JSON");
        let text = text.as_str().expect("a text");
        assert!(
            answer.status == status && text.contains(part),
            "{method} {path} {body}: {} {text}",
            answer.status
        );
    }
}
