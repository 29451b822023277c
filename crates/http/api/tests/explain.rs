//! Why a receiver did or did not get an alert, and how inhibited alerts are listed.

use super::fixture::{Fixture, notified_levels};
use super::silences::{alerting, write};
use serde_json::{Value, json};
use test_support::until_async;

pub async fn get(server: &Fixture, path: &str) -> Value {
    let response = server.get(path).await;
    assert_eq!(response.status, 200, "{}", response.text());
    serde_json::from_slice(&response.body).expect("JSON")
}

pub async fn post(server: &Fixture, path: &str, body: Value) {
    let response = server.post(&format!("/kapacitor/v1{path}"), &body.to_string()).await;
    assert_eq!(response.status, 200, "{}", response.text());
}

pub async fn define(server: &Fixture, id: &str, script: &str) {
    let task = json!({"id": id, "script": script, "status": "enabled", "dbrps": [{"db": "d", "rp": "r"}]});
    post(server, "/tasks", task).await;
}

/// Waits until the topics of an alert's explanation have `expected` at `pointer`, and returns them.
pub async fn explained(server: &Fixture, id: &str, pointer: &str, expected: Value) -> Value {
    until_async("the explanation", async || {
        let response = server.get(&format!("/kapacitor/v1/alerts/explain?id={id}")).await;
        let body: Value = serde_json::from_slice(&response.body).expect("JSON");
        if body["topics"].pointer(pointer) == Some(&expected) {
            Ok(body["topics"].clone())
        } else {
            Err(body)
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn sent_acknowledged_silenced_and_recovered() {
    let dir = tempfile::tempdir().expect("a directory");
    let server = alerting(&dir.path().join("events")).await;
    let publish =
        json!({"id": "p", "kind": "publish", "match": "level() == CRITICAL", "options": {"topics": ["x"]}});
    post(&server, "/alerts/topics/tp/handlers", publish).await;
    write(&server, "cpu,host=a v=2 1\n").await;
    let topics = explained(&server, "cpu+a", "/0/handlers/0/sent/level", json!("WARNING")).await;
    let delivered = &topics[0]["handlers"][0]["sent"]["delivered"];
    assert!(delivered.as_str().is_some_and(|time| time.starts_with('2')), "{topics}");
    let sent = json!({"level": "WARNING", "time": "1970-01-01T00:00:01Z", "delivered": delivered, "isolated": false});
    let expected = json!([
        {"topic": "main:al:alert2", "level": "WARNING", "hold": null, "dropped": [], "task": "al", "receivers": [], "handlers": [
            {"id": "log0", "kind": "log", "match": "", "targets": [], "sent": sent, "pending": null, "withheld": null,
             "reason": "up-to-date", "hold": null, "due": null},
        ]},
        {"topic": "tp", "level": "WARNING", "hold": null, "dropped": [], "task": "al", "receivers": [], "handlers": [
            {"id": "p", "kind": "publish", "match": "level() == CRITICAL", "targets": ["x"],
             "sent": null, "pending": null, "withheld": null, "reason": "unwanted", "hold": null, "due": null},
        ]},
    ]);
    assert_eq!(topics, expected);

    post(&server, "/alerts/acknowledge", json!({"matchers": ["host=a"], "author": "ann", "comment": "mine"}))
        .await;
    let hold = json!({"reason": "acknowledged", "author": "ann", "comment": "mine"});
    explained(&server, "cpu+a", "/0/hold", hold).await;

    let end = "2200-01-01T00:00:00Z";
    post(
        &server,
        "/alerts/silences",
        json!({"id": "s", "matchers": ["host=a"], "end": end, "author": "bob"}),
    )
    .await;
    write(&server, "cpu,host=a v=3 2\n").await;
    let topics = explained(&server, "cpu+a", "/0/level", json!("CRITICAL")).await;
    let hold = json!({"reason": "silenced", "silence": "s", "until": end, "author": "bob", "comment": ""});
    let handler = &topics[0]["handlers"][0];
    assert_eq!((&topics[0]["hold"], &handler["withheld"], &handler["sent"]), (&hold, &json!("held"), &sent));

    write(&server, "cpu,host=a v=0 3\n").await;
    let topics = explained(&server, "cpu+a", "/0/handlers/0/sent/level", json!("OK")).await;
    assert_eq!(topics[0]["handlers"][0]["withheld"], Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn pending_and_dropped() {
    let dir = tempfile::tempdir().expect("a directory");
    let server = Fixture::start(0).await;
    // The log handler fails for as long as its path is a directory, and Slack is not enabled.
    let path = dir.path().join("events");
    let alert =
        "stream|from().measurement('cpu')|alert().id('a').warn(lambda: \"v\" > 1).crit(lambda: \"v\" > 2)";
    define(&server, "al", &format!("{alert}.log('{}').slack()", path.display())).await;
    std::fs::create_dir(&path).expect("a new directory");
    write(&server, "cpu v=2 1\ncpu v=3 2\n").await;
    explained(&server, "a", "/0/dropped/0/reason", json!("refused")).await;
    let (topic, log) = until_async("a failed attempt", async || {
        let topic = get(&server, "/kapacitor/v1/alerts/explain?id=a").await["topics"][0].clone();
        let log = topic["handlers"]
            .as_array()
            .and_then(|all| all.iter().position(|handler| handler["id"] == "log0"));
        match log.filter(|&log| topic["handlers"][log]["pending"]["attempts"].as_u64() > Some(0)) {
            Some(log) => Ok((topic, log)),
            None => Err(topic),
        }
    })
    .await;
    assert_eq!(topic["dropped"][0]["handlers"], json!({"slack1": 1}));
    let pending = &topic["handlers"][log]["pending"];
    assert_eq!((&pending["count"], &pending["level"]), (&json!(2), &json!("WARNING")));
    assert!(pending["error"].as_str().is_some_and(|error| error.contains("directory")), "{pending}");

    std::fs::remove_dir(&path).expect("an empty directory");
    let topics = explained(&server, "a", &format!("/0/handlers/{log}/sent/level"), json!("CRITICAL")).await;
    assert_eq!(topics[0]["handlers"][log]["pending"], Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_inhibited_alert_is_marked_until_its_inhibitor_recovers() {
    let dir = tempfile::tempdir().expect("a directory");
    let server = Fixture::start(0).await;
    let file = dir.path().join("events");
    let alert = |name: &str| {
        format!(
            "stream|from().measurement('{name}').groupBy('host')|alert().id('{name}').crit(lambda: \"v\" > 1)"
        )
    };
    define(&server, "down", &format!("{}.topic('hosts').inhibit('service', 'host')", alert("down"))).await;
    define(&server, "web", &format!("{}.category('service').log('{}')", alert("web"), file.display())).await;
    write(&server, "down,host=a v=2 1\n").await;
    explained(&server, "down", "/0/level", json!("CRITICAL")).await;
    write(&server, "web,host=a v=2 2\n").await;
    let hold = json!({"reason": "inhibited", "category": "service", "tags": {"host": "a"}});
    let topics = explained(&server, "web", "/0/hold", hold).await;
    assert_eq!(topics[0]["handlers"][0]["withheld"], "held");

    let inhibited = async || {
        let list = get(&server, "/kapacitor/v1/alerts").await;
        let alerts = list["alerts"].as_array().expect("a list").iter();
        alerts.map(|alert| json!([alert["id"], alert["inhibited"]])).collect::<Value>()
    };
    assert_eq!(inhibited().await, json!([["down", false], ["web", true]]));
    assert_eq!(server.get("/console").await.text().matches(">Inhibited<").count(), 1);
    for (query, expected) in [
        ("", json!([["down", "active"], ["web", "suppressed"]])),
        ("?silenced=false&inhibited=false", json!([["down", "active"]])),
        ("?silenced=false&active=false", json!([["web", "suppressed"]])),
    ] {
        let list = get(&server, &format!("/api/v2/alerts{query}")).await;
        let alerts = list.as_array().expect("a list").iter();
        let states = alerts.map(|alert| json!([alert["labels"]["alertname"], alert["status"]["state"]]));
        assert_eq!(states.collect::<Value>(), expected, "{query}");
    }

    write(&server, "down,host=a v=0 3\n").await;
    assert_eq!(notified_levels(&file, 1).await, ["CRITICAL"]);
    assert_eq!(inhibited().await, json!([["web", false]]));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_id_must_name_an_alert() {
    let server = Fixture::start(0).await;
    for (query, status, text) in [("", 400, "must provide"), ("?id=a", 404, "no topic has the alert")] {
        let response = server.get(&format!("/kapacitor/v1/alerts/explain{query}")).await;
        assert!(response.status == status && response.text().contains(text), "{}", response.text());
    }
}
