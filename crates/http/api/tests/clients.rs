//! Limits for the clients of one address.

use super::fixture::{Fixture, read_all, read_one};
use api::{ClientLimits, Settings};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use limits::fair_queue::CLIENT;
use serde_json::json;
use std::pin::pin;
use test_support::until_async;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

async fn start(connections: usize, requests: u64) -> Fixture {
    let client_limits = ClientLimits { connections, requests };
    Fixture::start_as(|settings| Settings { client_limits, ..settings }, None).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connection_too_many_is_refused() {
    let server = start(2, 0).await;
    let ping = b"GET /kapacitor/v1/ping HTTP/1.1\r\nHost: x\r\n\r\n";
    let mut open = [server.connect().await, server.connect().await];
    for stream in &mut open {
        stream.write_all(ping).await.expect("sent");
        assert_eq!(read_one(stream).await.status, 204);
    }

    let refused = read_all(server.connect().await).await;
    assert_eq!((refused.status, refused.header("Retry-After")), (429, Some("1")));
    assert_eq!(refused.header("Content-Length"), Some(&*refused.body.len().to_string()));

    drop(open);
    until_async("closed connections not to count", async || {
        server.get("/kapacitor/v1/ping").await.status != 429
    })
    .await;

    let metrics = server.get("/metrics").await;
    assert!(!metrics.text().contains("farad_http_refused_total{what=\"connections\"} 0"));
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_too_many_are_refused() {
    let server = start(0, 5).await;
    let mut stream = server.connect().await;
    let write = b"POST /write?db=d HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nm v=1";

    let mut refused = 0;
    while refused < 3 {
        stream.write_all(write).await.expect("sent");
        let response = read_one(&mut stream).await;
        if response.status != 204 {
            assert_eq!((response.status, response.header("Retry-After")), (429, Some("1")));
            assert!(response.text().contains("max-requests-per-client"), "{}", response.text());
            refused += 1;
        }
    }

    assert!(server.points() >= 5);
}

fn define(id: &str, script: &str) -> String {
    let dbrps = json!([{"db": "d", "rp": "r"}]);
    json!({"id": id, "script": script, "dbrps": dbrps, "status": "enabled"}).to_string()
}

/// Sends a task's definition from a second client's address.
async fn send_from_elsewhere(server: &Fixture, task: &str) -> TcpStream {
    let length = task.len();
    let request =
        format!("POST /kapacitor/v1/tasks HTTP/1.1\r\nHost: x\r\nContent-Length: {length}\r\n\r\n{task}");
    let mut stream = server.connect_elsewhere().await;
    stream.write_all(request.as_bytes()).await.expect("sent");
    stream
}

#[tokio::test(flavor = "multi_thread")]
async fn long_scripts_of_one_client_do_not_delay_another() {
    // The engine's limits for one client.
    const ADMITTED_MAX: usize = 4;
    const REQUESTS_MAX: usize = 100;
    let server = start(0, 0).await;

    // These permits stand for long scripts. The flood cannot advance while they are held, however slow the disk is.
    let mut permits = Vec::new();
    for _ in 0..ADMITTED_MAX {
        let permit = CLIENT.scope(server.address.ip(), server.engine.begin_change()).await;
        permits.push(permit.expect("a permit"));
    }

    // The flood overflows the first client's queue.
    let wrong = define("wrong", "stream|nothing()");
    let mut flood: FuturesUnordered<_> =
        (0..REQUESTS_MAX).map(|_| server.post("/kapacitor/v1/tasks", &wrong)).collect();
    let refused = flood.next().await.expect("a response");
    assert!(refused.text().contains("too many concurrent definitions"), "{}", refused.text());

    let mut stream = send_from_elsewhere(&server, &define("good", "stream|from()|log()")).await;
    let defined = read_one(&mut stream).await;
    assert_eq!(defined.status, 200, "{}", defined.text());
    assert!(server.engine.catalog().run("good").is_some(), "the task has not started");

    drop(permits);
    while flood.next().await.is_some() {}
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_is_compiled_before_the_backlog_of_another_client() {
    const SCRIPTS: usize = 60;
    let server = start(0, 0).await;
    let sums: String = (0..390).map(|row| format!("var b{row} = {}\n", ["1"; 250].join("+"))).collect();
    let wrong = define("wrong", &format!("{sums}stream|nothing()"));
    let mut flood: FuturesUnordered<_> =
        (0..SCRIPTS).map(|_| server.post("/kapacitor/v1/tasks", &wrong)).collect();
    assert_eq!(flood.next().await.map(|response| response.status), Some(400));

    // This script is compiled and rejected too. A valid one would also wait for the disk, while the flood continues.
    let mut stream = send_from_elsewhere(&server, &define("short", "stream|nothing()")).await;
    let mut defined = pin!(read_one(&mut stream));
    let mut completed = 1;
    let status = loop {
        tokio::select! {
            biased;
            response = &mut defined => break response.status,
            Some(_) = flood.next() => completed += 1,
        }
    };
    assert_eq!(status, 400);
    assert!(completed < SCRIPTS / 2, "the definition waited for {completed} others");
}
