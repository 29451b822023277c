//! A recording that ends, and its replay.

use super::fixture::{Fixture, RECORDING_TIME};
use serde_json::{Value, json};
use test_support::until_async;

/// Polls until the status is no longer 202, which means in progress.
async fn ended(server: &Fixture, path: &str) -> Value {
    let response = until_async(path, async || {
        let response = server.get(path).await;
        if response.status == 202 { Err(response.text().to_owned()) } else { Ok(response) }
    })
    .await;
    assert_eq!(response.status, 200, "{}", response.text());
    serde_json::from_slice(&response.body).expect("JSON")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_shows_what_the_task_sends() {
    let server = Fixture::start(0).await;
    let script = "stream|from().measurement('m')|alert().crit(lambda: \"v\" > 1).post('http://127.0.0.1:1/')";
    let task = json!({"id": "t", "script": script, "dbrps": [{"db": "d", "rp": "r"}]});
    assert_eq!(server.post("/kapacitor/v1/tasks", &task.to_string()).await.status, 200);
    let stop = jiff::Timestamp::now() + RECORDING_TIME;
    let recording = json!({"id": "r", "task": "t", "stop": stop.to_string()});
    assert_eq!(server.post("/kapacitor/v1/recordings/stream", &recording.to_string()).await.status, 201);
    assert_eq!(server.post("/write?db=d&rp=r&precision=s", "m v=1 1\nm v=2 2").await.status, 204);
    let recording = ended(&server, "/kapacitor/v1/recordings/r").await;
    assert_eq!((&recording["status"], &recording["progress"]), (&json!("finished"), &json!(1)));
    assert!(recording["size"].as_u64() > Some(0), "{recording}");

    let replay = json!({"id": "p", "task": "t", "recording": "r", "recording-time": true, "clock": "fast"});
    let begun = server.post("/kapacitor/v1/replays", &replay.to_string()).await;
    assert_eq!(begun.status, 201, "{}", begun.text());
    let mut replay = ended(&server, "/kapacitor/v1/replays/p").await;
    assert_eq!(replay["stats"]["node-stats"]["alert2"]["crits_triggered"], json!(1));
    for changing in ["stats", "date"] {
        replay.as_object_mut().expect("an object").remove(changing);
    }
    let effect = json!({
        "time": "1970-01-01T00:00:02Z",
        "kind": "alert",
        "node": "alert2",
        "level": "CRITICAL",
        "id": "m:nil",
        "to": ["post"],
        "text": "m:nil is CRITICAL",
    });
    assert_eq!(
        replay,
        json!({
            "link": {"rel": "self", "href": "/kapacitor/v1/replays/p"},
            "id": "p",
            "recording": "r",
            "task": "t",
            "recording-time": true,
            "clock": "fast",
            "execute": false,
            "error": "",
            "status": "finished",
            "progress": 1,
            "effects": {"counts": {"alert": 1}, "failures": {}, "list": [effect]},
        })
    );

    let over = server.get("/kapacitor/v1/tasks/t?replay-id=p").await;
    assert!(over.status == 400 && over.text().contains("no running replay with ID: p"), "{}", over.text());

    // Nothing listens there, and the response reports that.
    let real = json!({"id": "q", "task": "t", "recording": "r", "execute": true});
    assert_eq!(server.post("/kapacitor/v1/replays", &real.to_string()).await.status, 201);
    let replay = ended(&server, "/kapacitor/v1/replays/q").await;
    let failures = replay["effects"]["failures"].as_object().expect("an object");
    assert!(failures.len() == 1 && failures.keys().all(|why| why.starts_with("post: ")), "{replay}");
    let list = server.get("/kapacitor/v1/replays?fields=status").await;
    assert!(list.text().find("\"q\"") < list.text().find("\"p\""), "the newest comes first");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_waits_for_a_recording_that_is_ending() {
    let server = Fixture::start(0).await;
    let task = json!({"id": "t", "script": "stream|from()", "dbrps": [{"db": "d", "rp": "r"}]});
    assert_eq!(server.post("/kapacitor/v1/tasks", &task.to_string()).await.status, 200);
    let recording = json!({"id": "r", "task": "t", "stop": "2020-01-01T00:00:00Z"});
    assert_eq!(server.post("/kapacitor/v1/recordings/stream", &recording.to_string()).await.status, 201);

    let replay = json!({"task": "t", "recording": "r"});
    let begun = server.post("/kapacitor/v1/replays", &replay.to_string()).await;
    assert_eq!(begun.status, 201, "{}", begun.text());
}
