//! Alerts are listed and selected with their tasks.

use super::explain::{define, get, post};
use super::fixture::{Fixture, notified_levels};
use super::silences::{alerting, write};
use serde_json::{Value, json};

#[tokio::test(flavor = "multi_thread")]
async fn two_tasks_share_an_id() {
    let server = Fixture::start(0).await;
    for task in ["one", "two"] {
        define(&server, task, "stream|from()|alert().id('same').crit(lambda: TRUE).topic('t')").await;
    }

    write(&server, "cpu v=1 1\n").await;
    post(&server, "/alerts/acknowledge", json!({"matchers": ["task=two"]})).await;
    for (matcher, expected) in [
        ("severity=critical", json!([["one", false], ["two", true]])),
        ("alertname=one", json!([["one", false]])),
        ("alertname!=same", json!([])),
    ] {
        let list = get(&server, &format!("/kapacitor/v1/alerts?match={matcher}")).await;
        let alerts = list["alerts"].as_array().expect("a list").iter();
        let found: Value =
            alerts.map(|alert| json!([alert["task"], alert["acknowledged"].is_object()])).collect();
        assert_eq!(found, expected, "{matcher}");
    }

    assert_eq!(
        get(&server, "/kapacitor/v1/alerts/history?match=task=one&match=severity=critical").await["total"],
        1
    );
    assert!(server.get("/console").await.text().contains("2 critical"));

    for (task, is_acknowledged) in [("one", false), ("two", true)] {
        let page = server.get(&format!("/console/alert?topic=t&id=same&task={task}")).await;
        assert_eq!(page.text().contains("Unacknowledge"), is_acknowledged);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_handler_reports_the_firing_alerts_that_it_matches() {
    let dir = tempfile::tempdir().expect("a directory");
    let server = alerting(&dir.path().join("events")).await;
    write(&server, "cpu,host=a v=3 1\ncpu,host=b v=2 1\n").await;
    for (id, catches_up, expected) in
        [("plain", false, "it matches 1 alert"), ("eager", true, "it gets 1 alert")]
    {
        let options = json!({"path": dir.path().join(id), "catch-up": catches_up});
        let handler = json!({"id": id, "kind": "log", "match": "level() == CRITICAL", "options": options});
        let response = server.post("/kapacitor/v1/alerts/topics/tp/handlers", &handler.to_string()).await;
        assert!(response.text().contains(expected), "{}", response.text());
    }

    assert_eq!(notified_levels(&dir.path().join("eager"), 1).await, ["CRITICAL"]);
}
