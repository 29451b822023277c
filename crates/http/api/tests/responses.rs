//! Responses that are too long for one piece, and clients that do not read them.

use super::fixture::{Fixture, Response};
use flate2::read::GzDecoder;
use serde_json::{Value, json};
use std::io::Read;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// More than the buffers of a connection hold.
const GROUPS: usize = 800;
const TEXT_BYTES: usize = 40_000;

const ENDPOINT: &str = "/kapacitor/v1/tasks/t/o";
const EVENTS: &str = "/kapacitor/v1/alerts/topics/tp/events";

/// A server with a topic and an endpoint that are both large.
async fn filled(response_memory: u64) -> Fixture {
    let server = Fixture::start_with(0, response_memory).await;
    let script = "stream|from().measurement('m').groupBy('h')|httpOut('o')|alert().id('{{ index .Tags \"h\" }}').message('{{ index .Fields \"s\" }}').details('').crit(lambda: TRUE).topic('tp')";
    let task = json!({"id": "t", "script": script, "status": "enabled", "dbrps": [{"db": "d", "rp": "r"}]});
    assert_eq!(server.post("/kapacitor/v1/tasks", &task.to_string()).await.status, 200);

    let text = "x".repeat(TEXT_BYTES);
    for from in (0..GROUPS).step_by(50) {
        let points: String =
            (from..from + 50).map(|group| format!("m,h={group:03} s=\"{text}\" {group}\n")).collect();
        assert_eq!(server.post("/write?db=d&rp=r", &points).await.status, 204);
        server.settle().await;
    }
    server
}

fn list(response: &Response, name: &str) -> Vec<Value> {
    assert_eq!(response.status, 200);
    let mut body: Value = serde_json::from_slice(&response.body).expect("JSON");
    let Value::Array(items) = body[name].take() else { panic!("no list {name}") };
    items
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_response_comes_in_pieces_and_whole() {
    let server = filled(u64::MAX).await;
    let rows = list(&server.get(ENDPOINT).await, "series");
    let hosts: Vec<String> = (0..GROUPS).map(|group| format!("{group:03}")).collect();
    assert_eq!(
        rows.iter().map(|row| row["tags"]["h"].as_str().unwrap_or_default()).collect::<Vec<_>>(),
        hosts
    );
    assert!(rows.iter().all(|row| row["values"][0][1].as_str().map(str::len) == Some(TEXT_BYTES)));

    let plain = server.get(EVENTS).await;
    let events = list(&plain, "events");
    assert_eq!(
        events.iter().map(|event| event["id"].as_str().unwrap_or_default()).collect::<Vec<_>>(),
        hosts
    );
    let compressed = server.send("GET", EVENTS, &[("Accept-Encoding", "gzip")], b"").await;
    assert_eq!(compressed.header("Content-Encoding"), Some("gzip"));
    assert!(compressed.body.len() < plain.body.len() / 10);
    let mut text = Vec::new();
    GzDecoder::new(&compressed.body[..]).read_to_end(&mut text).expect("gzip");
    assert!(text == plain.body);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_response_that_nobody_reads_ends_when_others_wait() {
    let server = filled(1 << 20).await;
    let mut unread = server.connect().await;
    let request = format!("GET {ENDPOINT} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    unread.write_all(request.as_bytes()).await.expect("sent");
    unread.readable().await.expect("a response begins");

    let short = server.get(&format!("{EVENTS}/007")).await;
    assert_eq!(short.status, 200, "short responses need no reservation");

    let mut refused = 0;
    while server.get(EVENTS).await.status == 503 {
        refused += 1;
        assert!(refused < 5, "the memory of the first response is not released");
    }

    let mut rest = Vec::new();
    // Its end is a reset.
    let _ = unread.read_to_end(&mut rest).await;
    assert!(!rest.ends_with(b"0\r\n\r\n"), "it was cut");
}
