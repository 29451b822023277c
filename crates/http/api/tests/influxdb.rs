//! Clients of InfluxDB that send here, with the requests that Telegraf's outputs make.

use super::fixture::{Fixture, Response};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde_json::{Value, json};
use std::io::Write;

const AGENT: &str = "Host: kapacitor:9092\r\nUser-Agent: Telegraf/1.30.1 Go/1.22.2\r\n";

fn json_of(response: &Response) -> Value {
    if response.header("Content-Encoding") == Some("gzip") {
        return serde_json::from_reader(GzDecoder::new(&*response.body)).expect("JSON");
    }
    serde_json::from_slice(&response.body).expect("JSON")
}

/// Sends a request with Telegraf's headers and `more`. The body is sent as Go sends a stream.
async fn telegraf(server: &Fixture, target: &str, more: &str, body: &[u8]) -> Response {
    let mut request = format!(
        "POST {target} HTTP/1.1\r\n{AGENT}Connection: close\r\nTransfer-Encoding: chunked\r\n{more}Accept-Encoding: gzip\r\n\r\n{:x}\r\n",
        body.len()
    )
    .into_bytes();
    request.extend_from_slice(body);
    request.extend_from_slice(b"\r\n0\r\n\r\n");
    server.raw(&request).await
}

fn gzip(text: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(text).expect("memory");
    encoder.finish().expect("memory")
}

#[tokio::test(flavor = "multi_thread")]
async fn telegrafs_output_for_influxdb_1() {
    let server = Fixture::start(0).await;
    let body = "q=CREATE+DATABASE+%22telegraf%22";
    let create = format!(
        "POST /query HTTP/1.1\r\n{AGENT}Connection: close\r\nContent-Length: {}\r\nContent-Type: application/x-www-form-urlencoded\r\n\r\n{body}",
        body.len()
    );
    let response = server.raw(create.as_bytes()).await;
    assert_eq!((response.status, json_of(&response)), (200, json!({"results": [{"statement_id": 0}]})));

    let headers = "Content-Type: text/plain; charset=utf-8\r\nContent-Encoding: gzip\r\n";
    let response =
        telegraf(&server, "/write?db=telegraf", headers, &gzip(b"cpu,host=a usage_idle=99 1\n")).await;
    assert_eq!((response.status, server.points()), (204, 1));

    // Telegraf drops what was refused with JSON and a status of 4xx, and continues.
    let response = telegraf(&server, "/write?db=telegraf", headers, &gzip(b"cpu\n")).await;
    let error = json!("unable to parse 'cpu': missing fields");
    assert_eq!((response.status, &json_of(&response)["error"]), (400, &error));
}

#[tokio::test(flavor = "multi_thread")]
async fn telegrafs_output_for_influxdb_2() {
    let server = Fixture::start(0).await;
    let headers = "Authorization: Token secret\r\nContent-Encoding: gzip\r\nContent-Type: text/plain; charset=utf-8\r\n";
    let target = "/api/v2/write?bucket=telegraf%2Fautogen&org=home";
    let response = telegraf(&server, target, headers, &gzip(b"cpu,host=a usage_idle=99 1\n")).await;
    assert_eq!((response.status, server.points()), (204, 1));
    let response = telegraf(&server, target, headers, &gzip(b"cpu\n")).await;
    let error = json!("unable to parse 'cpu': missing fields");
    assert_eq!((response.status, &json_of(&response)["message"]), (400, &error));
}

#[tokio::test(flavor = "multi_thread")]
async fn influxdb_3_writes_have_a_precision_that_is_given_or_inferred() {
    let server = Fixture::start(0).await;
    let script = "stream|from().groupBy('case')|httpOut('x')";
    let dbrps = json!([{"db": "d", "rp": "r"}]);
    let task = json!({"id": "t", "script": script, "status": "enabled", "dbrps": dbrps});
    assert_eq!(server.post("/kapacitor/v1/tasks", &task.to_string()).await.status, 200);

    // Each timestamp means 1,000,000 seconds, but only with the given precision.
    let given = [("second", ""), ("millisecond", "000"), ("us", "000000"), ("nanosecond", "000000000")];
    for (precision, zeros) in given {
        let target = format!("/api/v3/write_lp?db=d%2Fr&precision={precision}&no_sync=true");
        assert_eq!(server.post(&target, &format!("m,case={precision} v=1 1000000{zeros}")).await.status, 204);
    }

    let inferred = given.map(|(_, zeros)| format!("m,case=auto{zeros} v=1 1700000000{zeros}")).join("\n");
    assert_eq!(server.post("/api/v3/write_lp?db=d/r", &inferred).await.status, 204);

    server.settle().await;
    let output = json_of(&server.get("/kapacitor/v1/tasks/t/x").await);
    let series = output["series"].as_array().expect("series");
    let mut times: Vec<&str> = series.iter().filter_map(|row| row["values"][0][0].as_str()).collect();
    times.sort_unstable();
    assert_eq!(times, [["1970-01-12T13:46:40Z"; 4], ["2023-11-14T22:13:20Z"; 4]].concat());
}

#[tokio::test(flavor = "multi_thread")]
async fn influxdb_3_writes_are_partial_by_default() {
    let server = Fixture::start(0).await;
    let body = "m v=1\ncpu\n";
    let detail = json!({"error_message": "unable to parse 'cpu': missing fields", "line_number": 2, "original_line": "cpu"});
    for (query, error, data, points) in [
        ("db=d&accept_partial=false", "parsing failed for write_lp endpoint", detail.clone(), 0),
        ("db=d", "partial write of line protocol occurred", json!([detail]), 1),
    ] {
        let response = server.post(&format!("/api/v3/write_lp?{query}"), body).await;
        let found = json_of(&response);
        assert_eq!((response.status, &found["error"], &found["data"]), (400, &json!(error), &data));
        assert_eq!(server.points(), points);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn influxdb_3_writes_with_invalid_parameters_are_rejected() {
    let server = Fixture::start(0).await;
    for (query, name) in [
        ("bucket=d", "db"),
        ("db=d/", "db"),
        ("db=d&precision=h", "precision"),
        ("db=d&accept_partial=yes", "accept_partial"),
        ("db=d&no_sync=1", "no_sync"),
    ] {
        let response = server.post(&format!("/api/v3/write_lp?{query}"), "m v=1").await;
        assert!(
            response.status == 400 && response.text().contains(&format!("invalid {name} ")),
            "{response:?}"
        );
    }

    assert_eq!(server.points(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn pings_and_queries() {
    let server = Fixture::start(0).await;
    for method in ["GET", "HEAD"] {
        let ping = server.send(method, "/ping?verbose=false", &[], b"").await;
        assert_eq!((ping.status, ping.header("X-Influxdb-Version")), (204, Some("1.8.10")));
        assert_eq!(ping.header("X-Influxdb-Build"), Some("Farad"));
    }

    let form = [("Content-Type", "application/x-www-form-urlencoded")];
    for (target, body, status, expected) in [
        ("/query?q=CREATE%20DATABASE%20a", "", 200, r#"{"results":[{"statement_id":0}]}"#),
        (
            "/query",
            "db=x&q=create+database+a%3B+create+retention+policy+b+on+a+duration+1d",
            200,
            "statement_id\":1",
        ),
        ("/query", "", 400, r#"missing required parameter \"q\""#),
        ("/query", "q=SHOW+DATABASES", 400, "this is Kapacitor (Farad), not InfluxDB"),
        ("/query?q=DROP%20DATABASE%20a", "", 400, "this is Kapacitor (Farad), not InfluxDB"),
    ] {
        let response = server.send("POST", target, &form, body.as_bytes()).await;
        assert_eq!(response.status, status, "{target} {body}");
        assert!(response.text().contains(expected), "{target} {body}: {}", response.text());
        assert!(status == 200 || json_of(&response)["error"].is_string());
    }

    assert_eq!(server.get("/query?q=CREATE%20DATABASE%20a").await.status, 200);
    let long = format!("q={}", "x".repeat(100_000));
    assert_eq!(server.send("POST", "/query", &form, long.as_bytes()).await.status, 413);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_registered_subscription_gets_its_response_before_a_slow_flush() {
    let server = Fixture::start(0).await;
    let task = json!({"id": "t", "type": "stream", "dbrps": [{"db": "d", "rp": "r"}], "status": "enabled",
        "script": "stream|from()|httpOut('last')"});
    assert_eq!(server.post("/kapacitor/v1/tasks", &task.to_string()).await.status, 200);

    let log = server.engine.disk().0;
    log.slow_down(std::time::Duration::from_millis(200));
    let registered = server.engine.subscription_query();
    for (query, is_early) in [("?", false), ("?subscription=other", false), (&*registered, true)] {
        let mut unflushed = 0;
        for _ in 0..5 {
            let before = log.append(&[]).expect("the end of the log");
            let path = format!("/write{query}&db=d&rp=r");
            let response = server.send("POST", &path, &[("User-Agent", "InfluxDBClient")], b"m v=1").await;
            assert_eq!(response.status, 204);
            unflushed += usize::from(log.durable_position() <= before);
        }
        assert_eq!(unflushed > 0, is_early, "{query}");
    }
}
