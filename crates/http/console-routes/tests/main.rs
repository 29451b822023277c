//! The console over a socket: permissions, forms, and the path from data to an alert. The crate `console-pages` tests the
//! pages themselves, and `node/tests/console.rs` tests them in a browser.

mod alerts;
#[allow(dead_code, reason = "the tests of `api` use the rest")]
#[path = "../../api/tests/fixture.rs"]
mod fixture;
mod login;
mod notifications;
mod tasks;

use crate::fixture::Fixture;
use futures::future::join_all;
use std::net::SocketAddr;
use std::time::Duration;
use test_support::{LIMIT, until_async};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};

#[tokio::test(flavor = "multi_thread")]
async fn an_open_page_receives_changes_until_the_server_stops() {
    let server = Fixture::start(0).await;
    let mut stream = server.connect().await;
    let request = b"GET /console/tasks HTTP/1.1\r\nHost: x\r\nAccept: text/event-stream\r\n\r\n";
    stream.write_all(request).await.expect("sent");

    let mut received = String::new();
    let mut wait_for = async |part: &str| {
        until_async(part, async || {
            if !received.contains(part) {
                let mut bytes = [0; 4096];
                let read = tokio::time::timeout(LIMIT, stream.read(&mut bytes)).await;
                received.push_str(&String::from_utf8_lossy(
                    &bytes[..read.expect("in time").expect("a connection")],
                ));
            }
            received.contains(part).then_some(()).ok_or_else(|| received.clone())
        })
        .await;
    };
    wait_for("text/event-stream").await;
    wait_for("0 tasks").await;

    let task = r#"{"id":"seen","dbrps":[{"db":"a","rp":"b"}],"script":"stream|from()"}"#;
    assert_eq!(server.post("/kapacitor/v1/tasks", task).await.status, 200);

    wait_for("1 task").await;
    server.stop.send_replace(true);
    tokio::time::timeout(LIMIT, server.serving)
        .await
        .expect("it does not wait for the page")
        .expect("no panic");
}

/// Opens a live page, and reads only the status of the response.
async fn open_unread(address: SocketAddr) -> Option<TcpStream> {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.set_recv_buffer_size(4096).expect("a size");
    let mut stream = socket.connect(address).await.expect("a connection");
    let request = b"GET /console/start HTTP/1.1\r\nHost: x\r\nAccept: text/event-stream\r\n\r\n";
    stream.write_all(request).await.expect("sent");
    let mut status = [0; 12];
    stream.read_exact(&mut status).await.expect("a response");
    status.ends_with(b"200").then_some(stream)
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_that_nobody_reads_free_their_slots() {
    let server = Fixture::start_timed(|timeouts| timeouts.unread_response = Duration::from_secs(5)).await;
    let points: String = (0..200).map(|number| format!("measurement{number} field=1\n")).collect();
    assert_eq!(server.post("/write?db=d&rp=r", &points).await.status, 204);
    let opened = join_all((0..60).map(|_| open_unread(server.address))).await;
    assert!(opened.iter().any(Option::is_none), "one address does not get all");
    until_async("an unread page to be closed", async || open_unread(server.address).await).await;
}
