//! Topics and events, as an alert fills them.

use super::fixture::{Fixture, Response};
use serde_json::{Value, json};

const TOPICS: &str = "/kapacitor/v1/alerts/topics";

fn read(response: &Response) -> Value {
    assert_eq!(response.status, 200, "{}", response.text());
    serde_json::from_slice(&response.body).expect("JSON")
}

async fn alerting() -> Fixture {
    let server = Fixture::start(0).await;
    let script = "stream|from().measurement('cpu').groupBy('host')\n|alert().id('e {{ .Group }}').message('m').details('d').warn(lambda: \"v\" > 1).crit(lambda: \"v\" > 2).topic('tp')";
    let task = json!({"id": "al", "script": script, "status": "enabled", "dbrps": [{"db": "d", "rp": "r"}]});
    assert_eq!(server.post("/kapacitor/v1/tasks", &task.to_string()).await.status, 200);
    let points = "cpu,host=a v=1 1\ncpu,host=b v=2 2\ncpu,host=c v=3 3\ncpu,host=c v=3 5\n";
    assert_eq!(server.post("/write?db=d&rp=r&precision=s", points).await.status, 204);
    server.settle().await;
    server
}

#[tokio::test(flavor = "multi_thread")]
async fn topics_and_events() {
    let server = alerting().await;
    let topic = json!({
        "link": {"rel": "self", "href": "/kapacitor/v1/alerts/topics/tp"},
        "id": "tp",
        "level": "CRITICAL",
        "collected": 3,
        "events-link": {"rel": "events", "href": "/kapacitor/v1/alerts/topics/tp/events"},
        "handlers-link": {"rel": "handlers", "href": "/kapacitor/v1/alerts/topics/tp/handlers"},
    });
    assert_eq!(read(&server.get(&format!("{TOPICS}/tp")).await), topic);
    assert_eq!(read(&server.get(&format!("{TOPICS}/tp/bogus")).await), topic);

    for (query, found) in [("", 1), ("?min-level=crit", 1), ("?pattern=t*", 1), ("?pattern=x*", 0)] {
        let list = read(&server.get(&format!("{TOPICS}{query}")).await);
        assert_eq!(list["link"]["href"], format!("{TOPICS}{query}"));
        assert_eq!(list["topics"].as_array().map(Vec::len), Some(found), "{query}");
    }

    let event = json!({
        "link": {"rel": "self", "href": "/kapacitor/v1/alerts/topics/tp/events/e host=c"},
        "id": "e host=c",
        "state": {"message": "m", "details": "d", "time": "1970-01-01T00:00:05Z", "duration": "2s", "level": "CRITICAL"},
    });
    assert_eq!(read(&server.get(&format!("{TOPICS}/tp/events/e%20host=c")).await), event);

    for (query, expected) in [
        ("min-level=warning", vec!["e host=b", "e host=c"]),
        ("min-level=warning&limit=1", vec!["e host=b"]),
        ("min-level=warning&offset=1&limit=5", vec!["e host=c"]),
        ("offset=3", vec![]),
    ] {
        let events = read(&server.get(&format!("{TOPICS}/tp/events?{query}")).await);
        let ids: Vec<&str> =
            events["events"].as_array().expect("a list").iter().filter_map(|e| e["id"].as_str()).collect();
        assert_eq!(ids, expected, "{query}");
    }

    assert_eq!(read(&server.get(&format!("{TOPICS}/tp/handlers")).await)["handlers"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn each_event_is_there_under_its_link() {
    let server = Fixture::start(0).await;
    let ids = ["..", "a/../b", "a//b&c=ü", "a"];
    let alerts: Vec<Value> = ids.iter().map(|id| json!({"labels": {"alertname": id}})).collect();
    assert_eq!(server.post("/api/v2/alerts", &json!(alerts).to_string()).await.status, 200);

    let events = read(&server.get(&format!("{TOPICS}/alertmanager/events")).await);
    let events = events["events"].as_array().expect("a list");
    assert_eq!(events.len(), ids.len());

    for event in events {
        let link = event["link"]["href"].as_str().expect("a link");
        assert_eq!(&read(&server.get(link).await), event, "{link}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_topic_is_read_in_parts() {
    let server = alerting().await;
    let points: String = (0..=100_000).map(|host| format!("cpu,host=h{host} v=3 1\n")).collect();
    assert_eq!(server.post("/write?db=d&rp=r&precision=s", &points).await.status, 204);

    server.settle().await;
    for query in ["", "?limit=100001"] {
        let response = server.get(&format!("{TOPICS}/tp/events{query}")).await;
        assert_eq!(response.status, 400, "{query}");
        assert!(response.text().contains("with limit and offset"), "{}", response.text());
    }

    let part = read(&server.get(&format!("{TOPICS}/tp/events?offset=50000&limit=2")).await);
    assert_eq!(part["events"].as_array().map(Vec::len), Some(2));
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_topics_and_events() {
    let server = Fixture::start(0).await;
    for (path, status, text) in [
        ("/none", 404, "unknown topic: \"none\""),
        ("/", 404, "unknown topic: \"\""),
        ("/none/events", 404, "failed to get topic events: unknown topic \"none\""),
        ("/none/events/e", 404, "unknown event \"e\" in topic \"none\""),
        ("/none/handlers/h", 404, "unknown handler: \"h\""),
        ("?min-level=bogus", 400, "unknown alert level 'BOGUS'"),
        ("?pattern=[", 400, "invalid pattern: syntax error in pattern"),
    ] {
        let response = server.get(&format!("{TOPICS}{path}")).await;
        let error: Value = serde_json::from_slice(&response.body).expect("JSON");
        assert_eq!(
            (response.status, &error["error"], &error["message"]),
            (status, &json!(text), &json!(text)),
            "{path}"
        );
    }

    let list = server.get(&format!("{TOPICS}/none/handlers")).await;
    let expected = "{\n    \"link\": {\n        \"rel\": \"self\",\n        \"href\": \"/kapacitor/v1/alerts/topics/none/handlers\"\n    },\n    \"topic\": \"none\",\n    \"handlers\": []\n}";
    assert_eq!(list.text(), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_is_forgotten() {
    let server = alerting().await;
    assert_eq!(server.send("DELETE", &format!("{TOPICS}/tp"), &[], b"").await.status, 204);
    assert_eq!(server.send("DELETE", &format!("{TOPICS}/tp"), &[], b"").await.status, 204);
    assert_eq!(server.get(&format!("{TOPICS}/tp/events/e%20host=c")).await.status, 404);
}
