//! Alertmanager's API, with Debian's `amtool` and by hand.

use super::fixture::{Fixture, notified_levels};
use super::silences::{alerting, write};
use serde_json::{Value, json};
use std::process::Command;

/// Runs `amtool` against a server. Returns what it prints.
async fn amtool(server: &Fixture, args: &[&str]) -> String {
    let mut command = Command::new("amtool");
    command.arg(format!("--alertmanager.url=http://{}", server.address)).args(args);
    let output = tokio::task::spawn_blocking(move || command.output()).await.expect("no panic");
    let output = output.expect("amtool starts");
    let out = String::from_utf8_lossy(&output.stdout);
    let err = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{args:?}: {out}{err}");
    out.trim().to_owned()
}

async fn get(server: &Fixture, path: &str) -> Value {
    let response = server.get(path).await;
    assert_eq!(response.status, 200, "{}", response.text());
    serde_json::from_slice(&response.body).expect("JSON")
}

#[tokio::test(flavor = "multi_thread")]
async fn amtool_lists_alerts_and_silences_them() {
    if !test_support::has_program("prometheus-alertmanager", "amtool", &["--version"]) {
        return;
    }
    let dir = tempfile::tempdir().expect("a directory");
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
    assert_eq!(notified_levels(&file, 2).await.len(), 2, "nothing came meanwhile");
    assert!(amtool(&server, &["cluster", "show"]).await.contains("disabled"));
    assert!(amtool(&server, &["config", "show", "-o", "extended"]).await.contains("version"));
}

#[tokio::test(flavor = "multi_thread")]
async fn no_label_name_is_special() {
    let server = Fixture::start(0).await;
    let labels = json!({"alertname": "Lag", "topic": "orders", "id": "/docker/abc", "level": "error"});
    let alerts = json!([{"labels": labels}, {"labels": {"alertname": "Other"}}]);
    assert_eq!(server.post("/api/v2/alerts", &alerts.to_string()).await.status, 200);
    let names = async |query: &str| {
        let alerts = get(&server, &format!("/api/v2/alerts?{query}")).await;
        let names =
            alerts.as_array().expect("a list").iter().map(|alert| alert["labels"]["alertname"].clone());
        names.collect::<Vec<Value>>()
    };
    assert_eq!(names("filter=topic%3Dorders&filter=level%3Derror").await, ["Lag"]);
    assert_eq!(names("filter=topic%3Dalertmanager").await, ["Other"]);
    assert_eq!(names("receiver=alertmanager").await, ["Lag", "Other"]);

    // karma fills a silence with all labels of the alert.
    let matcher = |(name, value)| json!({"name": name, "value": value, "isRegex": false, "isEqual": true});
    let matchers: Vec<Value> = labels.as_object().expect("an object").iter().map(matcher).collect();
    let silence = json!({"matchers": matchers, "endsAt": "2100-01-01T00:00:00Z"}).to_string();
    assert_eq!(server.post("/api/v2/silences", &silence).await.status, 200);
    assert_eq!(names("silenced=false").await, ["Other"]);
    let found = get(&server, "/api/v2/silences?filter=topic%3Dorders&expired=false").await;
    assert_eq!((&found[0]["matchers"], &found[0]["annotations"]), (&json!(matchers), &json!({})));
    assert_eq!(get(&server, "/api/v2/silences?active=false").await, json!([]));

    // Editing a silence of Farad's own API does not change what its matchers mean.
    let native = json!({"id": "own", "matchers": ["topic=alertmanager"], "duration": "1h"});
    let response = server.post("/kapacitor/v1/alerts/silences", &native.to_string()).await;
    assert!(response.status < 300, "{}", response.text());
    let edited = get(&server, "/api/v2/silence/own").await.to_string();
    assert_eq!(server.post("/api/v2/silences", &edited).await.status, 200);
    assert_eq!(get(&server, "/kapacitor/v1/alerts/silences/own").await["matchers"], native["matchers"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn annotations_and_the_generator_url_are_returned() {
    let server = Fixture::start(0).await;
    let source = "http://prometheus.example/graph";
    let runbook = "http://runbooks.example/down";

    // The second is a renewal with other annotations.
    for (summary, end) in [("first", "2100-01-01T00:00:00Z"), (&"long ".repeat(1000), "2100-01-02T00:00:00Z")]
    {
        let annotations = json!({"summary": summary, "runbook_url": runbook});
        let alert = json!([{"labels": {"alertname": "Down"}, "annotations": annotations, "generatorURL": source, "endsAt": end}]);
        assert_eq!(server.post("/api/v2/alerts", &alert.to_string()).await.status, 200);

        let groups = get(&server, "/api/v2/alerts/groups").await;
        let shown = &groups[0]["alerts"][0];
        assert_eq!(
            shown["annotations"],
            json!({"summary": summary, "level": "CRITICAL", "runbook_url": runbook})
        );
        assert_eq!(shown["generatorURL"], source);
        assert_eq!((&groups[0]["routeLabels"], &shown["status"]["mutedBy"]), (&json!({}), &json!([])));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn ignored_annotations_of_a_silence_are_reported() {
    let server = Fixture::start(0).await;
    for (annotations, is_reported) in [(json!({}), false), (json!({"ticket": "OPS-1"}), true)] {
        let matchers = json!([{"name": "host", "value": "a"}]);
        let silence =
            json!({"matchers": matchers, "endsAt": "2100-01-01T00:00:00Z", "annotations": annotations});
        let response = server.post("/api/v2/silences", &silence.to_string()).await;
        assert_eq!((response.status, response.head.contains("are not stored")), (200, is_reported));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn probes_respond() {
    let server = Fixture::start(0).await;
    assert_eq!(get(&server, "/-/healthy").await, "OK");
    assert_eq!(get(&server, "/-/ready").await["status"], "pass");
    for path in ["/-/healthy", "/-/ready"] {
        assert_eq!(server.send("HEAD", path, &[], b"").await.status, 200, "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn silences_and_filters_accept_what_clients_of_alertmanager_send() {
    let server = Fixture::start(0).await;
    let alerts = json!([{"labels": {"alertname": "A", "k8s.env": "eu-qa"}}, {"labels": {"alertname": "B"}}]);
    assert_eq!(server.post("/api/v2/alerts", &alerts.to_string()).await.status, 200);

    let pattern = json!({"name": "k8s.env", "value": ".*dev.*|.*test.*|.*staging.*|.*qa.*", "isRegex": true});
    let others = (0..24).map(|number| json!({"name": format!("l{number}"), "value": "x", "isEqual": false}));
    let matchers: Value = others.chain([pattern]).collect();
    let silence =
        json!({"matchers": matchers, "endsAt": "2999-01-01T00:00:00Z", "comment": "x".repeat(3000)});
    let created = server.post("/api/v2/silences", &silence.to_string()).await;
    let id = serde_json::from_slice::<Value>(&created.body).expect("JSON")["silenceID"].take();
    assert!(id.as_str().is_some_and(|id| uuid::Uuid::parse_str(id).is_ok()), "{}", created.text());

    for query in ["active=False", "filter=%22k8s.env%22%3D%22eu-qa%22"] {
        let found = get(&server, &format!("/api/v2/alerts?{query}")).await;
        assert_eq!((&found[0]["status"]["silencedBy"], &found[1]), (&json!([id]), &Value::Null), "{query}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn alerts_that_are_sent_become_events() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("events");
    let server = Fixture::start(0).await;
    let handler = json!({"id": "h", "kind": "log", "options": {"path": file}});
    let handlers = "/kapacitor/v1/alerts/topics/alertmanager/handlers";
    assert_eq!(server.post(handlers, &handler.to_string()).await.status, 200);
    let labels = json!({"alertname": "HostDown", "instance": "db1", "severity": "warning"});
    let alert = |end: &str| json!([{"labels": labels, "annotations": {"summary": "db1 is down"}, "startsAt": "2026-01-01T00:00:00Z", "endsAt": end}]);
    let send = async |body: &Value| {
        let response = server.post("/api/v2/alerts", &body.to_string()).await;
        (response.status, response.text().to_owned())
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
    assert_eq!(notified_levels(&file, 2).await, ["WARNING", "OK"], "each change once");
    assert_eq!(get(&server, "/api/v2/alerts").await, json!([]));

    let mut mixed = alert("2100-01-01T00:00:00Z");
    mixed.as_array_mut().expect("a list").insert(0, json!({"labels": {}}));
    let (status, text) = send(&mixed).await;
    assert!(status == 400 && text.starts_with("\"an alert needs labels"), "{status} {text}");
    assert_eq!(notified_levels(&file, 3).await.len(), 3, "the other one is accepted");
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_requests_are_refused() {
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
        let response = server.send(method, &format!("/api/v2{path}"), &[], body.as_bytes()).await;
        let text: Value = serde_json::from_slice(&response.body).expect("JSON");
        let text = text.as_str().expect("a string");
        assert!(
            response.status == status && text.contains(part),
            "{method} {path} {body}: {} {text}",
            response.status
        );
    }
}

/// Grafana uses the root route without a check.
#[tokio::test(flavor = "multi_thread")]
async fn the_status_has_a_route_without_a_routing_tree() {
    let status = get(&Fixture::start(0).await, "/api/v2/status").await;
    let file: Value =
        files::yaml::parse(status["config"]["original"].as_str().expect("a text")).expect("YAML");
    assert!(
        file["route"]["receiver"].is_string() && file["route"]["receiver"] == file["receivers"][0]["name"],
        "{file}"
    );
}
