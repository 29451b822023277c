//! The log as a stream: its two forms, its limits and its end.

use super::fixture::{Fixture, Response, read_one};
use api::LogLine;
use api::{BUFFER_BYTES_MAX, STREAMS_MAX};
use std::time::Duration;
use test_support::until;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tracing::Level;

const PATH: &str = "/kapacitor/v1preview/logs";

/// Opens a stream, and returns it with its response headers.
async fn follow(server: &Fixture, query: &str, accept: &str) -> (TcpStream, Response) {
    follow_on(server.connect().await, query, accept).await
}

async fn follow_on(mut stream: TcpStream, query: &str, accept: &str) -> (TcpStream, Response) {
    let request = format!(
        "GET {PATH}?{query} HTTP/1.1\r\nHost: x\r\nAccept: {accept}\r\nAccept-Encoding: gzip\r\n\r\n"
    );
    stream.write_all(request.as_bytes()).await.expect("sent");
    let head = read_one(&mut stream).await;
    (stream, head)
}

fn publish(server: &Fixture, task: &str) {
    server.log.streams.publish(LogLine::new(Level::INFO, "a b", &format!(" task={task}")));
}

/// The chunks of an ended stream, without sizes and times.
async fn rest(mut stream: TcpStream) -> Vec<String> {
    let mut text = String::new();
    stream.read_to_string(&mut text).await.expect("an end");
    let time = regex::Regex::new("20[0-9T:.-]+Z").expect("a pattern");
    let text = time.replace_all(&text, "TIME");
    let lines = text.strip_suffix("0\r\n\r\n").expect("the last chunk").split("\r\n");
    lines.skip(1).step_by(2).map(str::to_owned).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_are_followed_until_the_server_stops() {
    let server = Fixture::start_timed(|timeouts| timeouts.idle = Duration::from_millis(200)).await;
    let (logfmt, head) = follow(&server, "task=cpu", "*/*").await;
    assert_eq!((head.status, head.header("Content-Type")), (200, Some("application/logfmt")));
    assert_eq!((head.header("Transfer-Encoding"), head.header("Content-Encoding")), (Some("chunked"), None));
    let (json, head) = follow(&server, "", "application/json").await;
    assert_eq!((head.status, head.header("Content-Type")), (200, Some("application/json; charset=utf-8")));

    // When this connection is cut because it is idle, the streams have been idle for longer.
    let mut idle = server.connect().await;
    idle.write_all(b"GET /kapacitor/v1/ping HTTP/1.1\r\nHost: x\r\n\r\n").await.expect("sent");
    assert_eq!(read_one(&mut idle).await.status, 204);
    assert_eq!(idle.read(&mut [0]).await.expect("an end"), 0);

    publish(&server, "mem");
    publish(&server, "cpu");
    server.stop.send(true).expect("a server");
    server.serving.await.expect("a clean end");
    assert_eq!(rest(logfmt).await, ["ts=TIME lvl=info msg=\"a b\" task=cpu\n"]);
    let line = |task| format!("{{\"ts\":\"TIME\",\"lvl\":\"info\",\"msg\":\"a b\",\"task\":\"{task}\"}}\n");
    assert_eq!(rest(json).await, [line("mem"), line("cpu")]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_beyond_the_limit_evicts_another() {
    // `rest` reads until the connection of the replaced stream is closed as idle.
    let server = Fixture::start_timed(|timeouts| timeouts.idle = Duration::from_millis(200)).await;
    let (mut other, _) = follow_on(server.connect_elsewhere().await, "", "*/*").await;

    let mut streams = Vec::new();
    for _ in 0..STREAMS_MAX {
        streams.push(follow(&server, "", "*/*").await.0);
    }

    publish(&server, "cpu");
    let replaced = rest(streams.remove(0)).await;
    assert!(
        replaced.len() == 1 && replaced[0].contains("this stream was closed to admit a new one"),
        "{replaced:?}"
    );

    let mut text = Vec::new();
    while !text.ends_with(b"task=cpu\n") {
        text.push(other.read_u8().await.expect("the only stream of its address continues"));
    }

    streams.push(other);
    // The server notices by itself that a client is gone.
    drop(streams);
    until("all streams to close", || !server.log.streams.is_followed()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_that_nobody_reads_ends() {
    let server = Fixture::start_timed(|timeouts| timeouts.unread_response = Duration::from_millis(200)).await;
    let (_unread, head) = follow(&server, "", "*/*").await;
    assert_eq!(head.status, 200);
    let text = "x".repeat(BUFFER_BYTES_MAX / 4);
    until("the stream to be cut", || {
        publish(&server, &text);
        !server.log.streams.is_followed()
    })
    .await;
}
