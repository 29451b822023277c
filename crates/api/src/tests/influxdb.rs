//! Clients of InfluxDB that send here, with the requests that Telegraf's outputs make.

use super::fixture::{Fixture, Response};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde_json::{Value, json};
use std::io::Write;

const AGENT: &str = "Host: kapacitor:9092\r\nUser-Agent: Telegraf/1.30.1 Go/1.22.2\r\n";

fn json_of(answer: &Response) -> Value {
    if answer.header("Content-Encoding") == Some("gzip") {
        return serde_json::from_reader(GzDecoder::new(&*answer.body)).expect("JSON");
    }
    serde_json::from_slice(&answer.body).expect("JSON")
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
    let answer = server.raw(create.as_bytes()).await;
    assert_eq!((answer.status, json_of(&answer)), (200, json!({"results": [{"statement_id": 0}]})));

    let headers = "Content-Type: text/plain; charset=utf-8\r\nContent-Encoding: gzip\r\n";
    let answer =
        telegraf(&server, "/write?db=telegraf", headers, &gzip(b"cpu,host=a usage_idle=99 1\n")).await;
    assert_eq!((answer.status, server.points()), (204, 1));

    // Telegraf drops what was refused with JSON and a status of 4xx, and goes on.
    let answer = telegraf(&server, "/write?db=telegraf", headers, &gzip(b"cpu\n")).await;
    let error = json!("unable to parse 'cpu': missing fields");
    assert_eq!((answer.status, &json_of(&answer)["error"]), (400, &error));
}

#[tokio::test(flavor = "multi_thread")]
async fn telegrafs_output_for_influxdb_2() {
    let server = Fixture::start(0).await;
    let headers = "Authorization: Token secret\r\nContent-Encoding: gzip\r\nContent-Type: text/plain; charset=utf-8\r\n";
    let target = "/api/v2/write?bucket=telegraf%2Fautogen&org=home";
    let answer = telegraf(&server, target, headers, &gzip(b"cpu,host=a usage_idle=99 1\n")).await;
    assert_eq!((answer.status, server.points()), (204, 1));
    let answer = telegraf(&server, target, headers, &gzip(b"cpu\n")).await;
    let error = json!("unable to parse 'cpu': missing fields");
    assert_eq!((answer.status, &json_of(&answer)["message"]), (400, &error));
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
        let answer = server.send("POST", target, &form, body.as_bytes()).await;
        assert_eq!(answer.status, status, "{target} {body}");
        assert!(answer.text().contains(expected), "{target} {body}: {}", answer.text());
        assert!(status == 200 || json_of(&answer)["error"].is_string());
    }
    assert_eq!(server.get("/query?q=CREATE%20DATABASE%20a").await.status, 200);
    let long = format!("q={}", "x".repeat(100_000));
    assert_eq!(server.send("POST", "/query", &form, long.as_bytes()).await.status, 413);
}
