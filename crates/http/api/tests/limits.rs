//! Clients that are slow, broken or hostile.

use super::fixture::{Fixture, read_one};
use serde_json::json;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

#[tokio::test(flavor = "multi_thread")]
async fn unfinished_headers_time_out() {
    let server = Fixture::start_timed(|timeouts| timeouts.request_headers = Duration::from_secs(3)).await;
    let mut silent = server.connect().await;
    let mut half = server.connect().await;
    half.write_all(b"GET /kapacitor/v1/ping HTTP/1.1\r\nHost: x\r\n").await.expect("sent");

    let mut second = server.connect().await;
    second.write_all(b"GET /kapacitor/v1/ping HTTP/1.1\r\nHost: x\r\n\r\n").await.expect("sent");
    assert_eq!(read_one(&mut second).await.status, 204);

    second.write_all(b"GET /kapacitor/v1/ping HT").await.expect("sent");
    for stream in [&mut silent, &mut half, &mut second] {
        let mut rest = Vec::new();
        let _ = stream.read_to_end(&mut rest).await;
        assert!(rest.is_empty(), "{:?}", String::from_utf8_lossy(&rest));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rubbish_gets_400() {
    let server = Fixture::start(0).await;
    assert_eq!(server.raw(b"rubbish\r\n\r\n").await.status, 400);
    assert_eq!(server.raw(b"GET / HTTP/1.1\r\nContent-Length: x\r\n\r\n").await.status, 400);
    let long = format!("GET / HTTP/1.1\r\nX: {}\r\n\r\n", "x".repeat(100 << 10));
    assert_eq!(server.raw(long.as_bytes()).await.status, 431);
}

#[tokio::test(flavor = "multi_thread")]
async fn bodies_of_tasks_are_bounded() {
    let server = Fixture::start(0).await;
    let deep = format!("{{\"vars\": {}1{}}}", "[".repeat(100_000), "]".repeat(100_000));
    let response = server.post("/kapacitor/v1/tasks", &deep).await;
    assert_eq!((response.status, response.text().contains("invalid JSON")), (400, true));

    let long = format!("{{\"script\": \"{}\"}}", " ".repeat(17 << 20));
    assert_eq!(server.post("/kapacitor/v1/tasks", &long).await.status, 413);

    for body in [
        "",
        "[]",
        "1",
        "null",
        "{\"vars\":[]}",
        "{\"dbrps\":{}}",
        "{\"status\":1}",
        "{\"script\":[]}",
        "\"",
        "{\"id\":\"\\ud800\"}",
    ] {
        assert_eq!(server.post("/kapacitor/v1/tasks", body).await.status, 400, "{body}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_limit_is_that_of_all_bodies() {
    let server = Fixture::start(1000).await;
    let body = format!("{{\"id\": \"{}\"}}", "x".repeat(1000));
    for path in ["/kapacitor/v1/tasks", "/kapacitor/v1/alerts/topics/t/handlers", "/kapacitor/v1/loglevel"] {
        let response = server.post(path, &body).await;
        assert_eq!(
            (response.status, response.text().contains("longer than 1000 bytes")),
            (413, true),
            "{path}"
        );
    }
    let server = Fixture::start(0).await;
    let many = format!("[{}0]", "0,".repeat(200_000));
    assert_eq!(server.post("/kapacitor/v1/tasks", &many).await.status, 413);
}

#[tokio::test(flavor = "multi_thread")]
async fn names_that_no_url_leads_to_are_refused() {
    let server = Fixture::start(0).await;
    let long = "x".repeat(70_000);
    let dbrps = json!([{"db": "d", "rp": "r"}]);

    let handlers = "/kapacitor/v1/alerts/topics/t/handlers";
    for (name, part) in
        [(".", "cannot be part of a URL"), ("..", "cannot be part of a URL"), (&long, "70000 bytes")]
    {
        let script = format!("stream|from()|alert().topic('{name}')");
        for (path, body) in [
            ("/kapacitor/v1/tasks", json!({"id": name, "script": "stream|from()", "dbrps": dbrps})),
            (
                "/kapacitor/v1/tasks",
                json!({"id": "t", "script": script, "dbrps": dbrps, "status": "enabled"}),
            ),
            (handlers, json!({"id": name, "kind": "publish"})),
            (handlers, json!({"id": "h", "kind": "publish", "options": {"topics": [name]}})),
            (handlers, json!({"id": "h", "kind": "aggregate", "options": {"topic": name, "interval": 1}})),
        ] {
            let response = server.post(path, &body.to_string()).await;
            assert!(
                response.status >= 400 && response.text().contains(part),
                "{path} {part}: {}",
                response.text()
            );
            server.send("DELETE", "/kapacitor/v1/tasks/t", &[], b"").await;
        }
    }

    let task = json!({"id": "t", "script": "stream|from()", "dbrps": dbrps});
    assert_eq!(server.post("/kapacitor/v1/tasks", &task.to_string()).await.status, 200);

    let renamed = server.send("PATCH", "/kapacitor/v1/tasks/t", &[], br#"{"id": ".."}"#).await;
    assert_eq!(renamed.status, 400, "{}", renamed.text());
}

#[tokio::test(flavor = "multi_thread")]
async fn errors_quote_only_a_part_of_a_large_input() {
    let server = Fixture::start(0).await;
    let long = "é".repeat(15_000);
    let task = |name: &str| {
        let mut task = json!({"id": "t", "script": "stream|from()", "dbrps": [{"db": "d", "rp": "r"}]});
        task[name] = json!(long);
        ("/kapacitor/v1/tasks", task.to_string())
    };
    let writes = [format!("m v={long}"), "m v=\n".repeat(5000)].map(|lines| ("/write?db=d&rp=r", lines));

    for (path, body) in ["id", "script", "status", "template-id"].map(task).into_iter().chain(writes) {
        let response = server.post(path, &body).await;
        assert!(response.status == 400 && response.text().len() < 6000, "{path}: {}", response.text());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn bytes_after_a_json_value_are_ignored() {
    let server = Fixture::start(0).await;
    let task = r#"{"ID":"t","Script":"stream|from()","dbrps":[{"db":"d","rp":"r"}]} and more"#;
    assert_eq!(server.post("/kapacitor/v1/tasks", task).await.status, 200);
    let template = r#"{"id":"u","template-id":"x"}"#;
    let response = server.post("/kapacitor/v1/tasks", template).await;
    assert_eq!((response.status, response.text().contains("unknown template x")), (400, true));
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_may_be_pipelined() {
    let server = Fixture::start(0).await;
    let mut stream = server.connect().await;
    let request = b"POST /write?db=d HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nm v=1";
    stream.write_all(&request.repeat(50)).await.expect("sent");
    for _ in 0..50 {
        assert_eq!(read_one(&mut stream).await.status, 204);
    }
    assert_eq!(server.points(), 50);
}

#[tokio::test(flavor = "multi_thread")]
async fn unfinished_headers_leave_memory_to_others() {
    // An eighth of this is for request headers, and half of that for one address: enough for one of them.
    let server =
        Fixture::start_timed_with(1 << 20, |timeouts| timeouts.request_headers = Duration::from_secs(3))
            .await;
    let head = format!("GET /kapacitor/v1/ping HTTP/1.1\r\nHost: x\r\nX: {}", "x".repeat(60_000));

    let mut open = Vec::new();
    for _ in 0..10 {
        let mut stream = server.connect().await;
        stream.write_all(head.as_bytes()).await.expect("sent");
        open.push(stream);
    }

    assert_eq!(server.get("/kapacitor/v1/ping").await.status, 204, "short heads need none of it");
    let mut refused = 0;
    for mut stream in open {
        let mut response = String::new();
        let _ = stream.read_to_string(&mut response).await;
        if let Some((head, body)) = response.split_once("\r\n\r\n") {
            assert!(head.starts_with("HTTP/1.1 503") && head.contains("Retry-After: 1"), "{head}");
            assert!(head.contains(&format!("Content-Length: {}", body.len())), "{response}");
            refused += 1;
        }
    }

    assert!(refused >= 9, "{refused}");
    let metrics = server.get("/metrics").await;
    assert!(!metrics.text().contains("farad_http_refused_total{what=\"heads\"} 0"));

    // There is memory again, but none to keep such a large buffer while the connection is idle.
    let response = server.raw(format!("{head}\r\n\r\n").as_bytes()).await;
    assert_eq!((response.status, response.header("Connection")), (204, Some("close")));
}
