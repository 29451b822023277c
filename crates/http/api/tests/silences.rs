//! Silences and acknowledgements, from a point to a handler's notifications.

use super::fixture::{Fixture, notified_levels};
use serde_json::{Value, json};
use std::path::Path;
use test_support::until_async;

const ALERTS: &str = "/kapacitor/v1/alerts";

async fn ask(server: &Fixture, method: &str, path: &str, body: &Value) -> (u16, Value) {
    let response = server.send(method, &format!("{ALERTS}{path}"), &[], body.to_string().as_bytes()).await;
    let value = if response.body.is_empty() {
        Value::Null
    } else {
        serde_json::from_slice(&response.body).expect("JSON")
    };
    (response.status, value)
}

/// A server with an alert whose handler writes to a file.
pub async fn alerting(file: &Path) -> Fixture {
    let server = Fixture::start(0).await;
    let script = format!(
        "stream|from().measurement('cpu').groupBy('host')|alert().id('cpu {{{{ index .Tags \"host\" }}}}').message('m')\
         .warn(lambda: \"v\" > 1).crit(lambda: \"v\" > 2).topic('tp').log('{}')",
        file.display()
    );
    let task = json!({"id": "al", "script": script, "status": "enabled", "dbrps": [{"db": "d", "rp": "r"}]});
    assert_eq!(server.post("/kapacitor/v1/tasks", &task.to_string()).await.status, 200);
    server
}

pub async fn write(server: &Fixture, points: &str) {
    assert_eq!(server.post("/write?db=d&rp=r&precision=s", points).await.status, 204);
    server.settle().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_silence_from_begin_to_end() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("events");
    let server = alerting(&file).await;
    let silence =
        json!({"id": "s", "matchers": ["host=a"], "duration": "1h", "author": "ann", "comment": "disk"});
    let (status, made) = ask(&server, "POST", "/silences", &silence).await;
    assert_eq!((status, &made["state"], &made["alerts"]), (200, &json!("active"), &json!(0)), "{made}");
    write(&server, "cpu,host=a v=3 1\ncpu,host=b v=2 1\n").await;
    assert_eq!(notified_levels(&file, 1).await, ["WARNING"]);

    let (_, list) = ask(&server, "GET", "?match=host%3Da", &Value::Null).await;
    let alert = &list["alerts"][0];
    assert_eq!(
        (&list["total"], &alert["id"], &alert["level"]),
        (&json!(1), &json!("cpu a"), &json!("CRITICAL"))
    );
    assert_eq!(alert["topics"], json!(["main:al:alert2", "tp"]));
    assert_eq!((&alert["tags"], &alert["silences"]), (&json!({"host": "a"}), &json!(["s"])));
    let suppressed = &alert["suppressed"][0];
    assert_eq!((&suppressed["silence"], &suppressed["comment"]), (&json!("s"), &json!("disk")));
    assert_eq!(suppressed["handlers"], json!({"log0": 1}), "{alert}");
    assert_eq!(ask(&server, "GET", "/silences/s", &Value::Null).await.1["alerts"], 1);

    assert_eq!(ask(&server, "DELETE", "/silences/s", &Value::Null).await.0, 204);
    assert_eq!(
        notified_levels(&file, 2).await,
        ["WARNING", "CRITICAL"],
        "it is still firing, so the handler is notified"
    );
    let (_, list) = ask(&server, "GET", "/silences", &Value::Null).await;
    assert_eq!(list["silences"][0]["state"], "expired");
    assert_eq!(ask(&server, "DELETE", "/silences/s", &Value::Null).await.0, 204);
    assert_eq!(ask(&server, "GET", "/silences/s", &Value::Null).await.0, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_acknowledged_alert_is_not_repeated() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("events");
    let server = alerting(&file).await;
    write(&server, "cpu,host=a v=2 1\n").await;
    assert_eq!(notified_levels(&file, 1).await, ["WARNING"]);

    let body = json!({"matchers": ["id=cpu a"], "author": "ann", "comment": "mine"});
    let (status, done) = ask(&server, "POST", "/acknowledge", &body).await;
    assert_eq!((status, &done["alerts"][0]["id"]), (200, &json!("cpu a")), "{done}");

    write(&server, "cpu,host=a v=2 2\n").await;
    let (_, list) = ask(&server, "GET", "", &Value::Null).await;
    assert_eq!(list["alerts"][0]["acknowledged"]["author"], "ann", "{list}");

    let suppressed = &list["alerts"][0]["suppressed"][0];
    assert_eq!(
        (&suppressed["reason"], &suppressed["handlers"]),
        (&json!("acknowledged"), &json!({"log0": 1}))
    );

    write(&server, "cpu,host=a v=3 3\n").await;
    assert_eq!(notified_levels(&file, 2).await, ["WARNING", "CRITICAL"], "the repetition is missing");
    assert_eq!(ask(&server, "GET", "", &Value::Null).await.1["alerts"][0]["acknowledged"], Value::Null);
    assert_eq!(ask(&server, "POST", "/acknowledge", &json!({"matchers": ["id=x"]})).await.0, 404);

    for (query, expected) in [
        ("", vec!["CRITICAL", "WARNING"]),
        ("?match=host%3Da&match=level%3Dwarning", vec!["WARNING"]),
        ("?match=host%3Db", vec![]),
        ("?start=1970-01-01T00:00:02Z&stop=1970-01-01T00:00:04Z", vec!["CRITICAL"]),
        ("?last=1h", vec![]),
        ("?limit=1&offset=1", vec!["WARNING"]),
    ] {
        let (status, found) = ask(&server, "GET", &format!("/history{query}"), &Value::Null).await;
        let changes = found["changes"].as_array().unwrap_or_else(|| panic!("{status} {found}"));
        let levels: Vec<&str> = changes.iter().filter_map(|change| change["level"].as_str()).collect();
        assert_eq!(levels, expected, "{query}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_requests_are_refused() {
    let server = Fixture::start(0).await;
    for (path, body, part) in [
        ("/silences", json!({"matchers": ["a=b"]}), "either end"),
        ("/silences", json!({"matchers": ["a=b"], "duration": "soon"}), "such as 90m"),
        ("/silences", json!({"matchers": ["a=b"], "end": "soon"}), "must be a time"),
        ("/silences", json!({"matchers": "a=b", "duration": "1h"}), "a list of strings"),
        ("/silences", json!({"matchers": ["a"], "duration": "1h"}), "invalid matcher"),
        ("/silences", json!({"duration": "1h"}), "every alert"),
        ("/acknowledge", json!({}), "must provide matchers"),
    ] {
        let (status, response) = ask(&server, "POST", path, &body).await;
        let text = response["error"].as_str().unwrap_or_default();
        assert!(status == 400 && text.contains(part), "{body}: {status} {text}");
    }

    assert_eq!(ask(&server, "GET", "?match=a", &Value::Null).await.0, 400);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_alert_is_marked_until_it_is_resolved() {
    let server = Fixture::start(0).await;
    let script = "stream|from().measurement('cpu')|alert().id('a').crit(lambda: \"v\" > 2).slack()";
    let task = json!({"id": "al", "script": script, "status": "enabled", "dbrps": [{"db": "d", "rp": "r"}]});
    assert_eq!(server.post("/kapacitor/v1/tasks", &task.to_string()).await.status, 200);
    write(&server, "cpu v=3 1\n").await;
    let alert = until_async("the delivery to be refused", async || {
        let alert = ask(&server, "GET", "", &Value::Null).await.1["alerts"][0].clone();
        if alert["suppressed"][0]["reason"] == "refused" { Ok(alert) } else { Err(alert) }
    })
    .await;
    let lost = &alert["suppressed"][0];
    assert_eq!((&lost["reason"], &lost["handlers"]), (&json!("refused"), &json!({"slack0": 1})));
    let error = lost["error"].as_str().unwrap_or_default();
    assert!(error.contains("set enabled = true in [slack]"), "{error}");
    let (_, history) = ask(&server, "GET", "/history", &Value::Null).await;
    assert_eq!(&history["changes"][0]["suppressed"][0], lost);
    let shown = server.get("/kapacitor/v1/tasks/al").await;
    let shown: Value = serde_json::from_slice(&shown.body).expect("JSON");
    assert_eq!(
        (&shown["lost-alerts"][0]["id"], &shown["lost-alerts"][0]["error"]),
        (&json!("a"), &lost["error"])
    );

    let body = json!({"matchers": ["id=a"], "author": "ann", "comment": "gone"});
    let (status, done) = ask(&server, "POST", "/resolve", &body).await;
    assert_eq!((status, &done["alerts"][0]["id"]), (200, &json!("a")), "{done}");
    assert_eq!(ask(&server, "GET", "", &Value::Null).await.1["alerts"], json!([]));
    assert_eq!(ask(&server, "POST", "/resolve", &body).await.0, 404);
}
