//! Accepted and refused writes. Nothing of a refused write is stored, unless partial writes are enabled.

use super::fixture::{Fixture, read_all, read_one};
use api::Settings;
use flate2::Compression;
use flate2::write::GzEncoder;
use futures::future::Either;
use std::io::Write;
use std::pin::pin;
use std::time::Duration;
use test_support::LIMIT;
use tokio::io::AsyncWriteExt;

fn gzip(text: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
    encoder.write_all(text).expect("memory");
    encoder.finish().expect("memory")
}

const GZIP: [(&str, &str); 1] = [("Content-Encoding", "gzip")];

#[tokio::test(flavor = "multi_thread")]
async fn gzip_bodies() {
    let server = Fixture::start(1 << 20).await;
    let good = gzip(b"m v=1\nm v=2\n");
    for (body, status, text) in [
        (&good[..], 204, ""),
        (b"", 400, "EOF\n"),
        (&good[..good.len() - 1], 400, "unexpected EOF, or gzip: invalid checksum\n"),
        (b"no gzip at all", 400, "gzip: invalid header\n"),
        (&[&good[..], b"rubbish that is no member"].concat(), 400, "gzip: invalid header\n"),
        (&[&good[..10], b"\xff\xff\xff\xff"].concat(), 400, "flate: corrupt input\n"),
    ] {
        let response = server.send("POST", "/kapacitor/v1/write?db=d", &GZIP, body).await;
        assert_eq!((response.status, response.text()), (status, text));
    }

    assert_eq!(server.points(), 2);
    // The members of one body are joined.
    let members = good.repeat(3);
    assert_eq!(server.send("POST", "/write?db=d", &GZIP, &members).await.status, 204);
    assert_eq!(server.points(), 8);

    for len in 1..good.len() {
        assert_eq!(server.send("POST", "/write?db=d", &GZIP, &good[..len]).await.status, 400, "{len}");
    }
    assert_eq!(server.points(), 8);
}

#[tokio::test(flavor = "multi_thread")]
async fn bodies_from_windows() {
    let server = Fixture::start(0).await;
    let utf16 = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    let task = r#"{"id": "t", "type": "stream", "dbrps": [{"db": "d", "rp": "r"}], "status": "enabled",
        "script": "\ufeffstream|from().measurement('cpu').groupBy('h')|alert().crit(lambda: TRUE).topic('a')"}"#;
    let created = server.send("POST", "/kapacitor/v1/tasks", &[], &utf16(&format!("\u{feff}{task}"))).await;
    assert_eq!(created.status, 200, "{}", created.text());

    for (headers, body) in [
        (&[][..], "\u{feff}cpu,h=mark v=1 1\n".into()),
        (&[], b"cpu,h=crlf v=1 1\r\n".to_vec()),
        (&[], utf16("\u{feff}cpu,h=Köln v=1 1\r\n")),
        (&GZIP, gzip(&utf16("\u{feff}cpu,h=gzip v=1 1"))),
    ] {
        let response = server.send("POST", "/write?db=d&rp=r", headers, &body).await;
        assert_eq!((response.status, response.header("X-Farad-Warning")), (204, None), "{}", response.text());
    }

    test_support::until_async("an alert for each write", async || {
        let events = server.get("/kapacitor/v1/alerts/topics/a/events").await;
        ["mark", "crlf", "Köln", "gzip"].iter().all(|h| events.text().contains(&format!("\"cpu:h={h}\"")))
    })
    .await;

    let latin = server.send("POST", "/write?db=d", &[], b"cpu,h=K\xf6ln v=1 1").await;
    assert!(
        latin.status == 204 && latin.header("X-Farad-Warning").is_some_and(|text| text.contains("not UTF-8"))
    );

    let undeclared = server.send("POST", "/write?db=d", &[], &gzip(b"cpu v=1")).await;
    assert_eq!(undeclared.status, 400);
}

#[tokio::test(flavor = "multi_thread")]
async fn partial_writes_keep_the_valid_lines() {
    let bad = "unable to parse 'm,n=2 v=nonsense 100': invalid number";
    for (partial_writes, points, expected) in
        [(true, 2, format!("partial write: {bad} dropped=1\n")), (false, 0, format!("{bad}\n"))]
    {
        let server = Fixture::start_as(|settings| Settings { partial_writes, ..settings }, None).await;
        let body = "m,n=1 v=1 100\nm,n=2 v=nonsense 100\nm,n=3 v=1 100";
        let response = server.post("/kapacitor/v1/write?db=d", body).await;
        assert_eq!((response.status, response.text(), server.points()), (400, expected.as_str(), points));
    }
}

/// The server has a single thread, so a body that does not yield stalls everything.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn long_bodies_let_short_requests_pass() {
    let server = Fixture::start(0).await;
    let lines = gzip(&b"#\n".repeat(4 << 20));
    let write = server.send("POST", "/write?db=d", &GZIP, &lines);
    let pings = async {
        for _ in 0..20 {
            assert_eq!(server.get("/kapacitor/v1/ping").await.status, 204);
        }
    };

    match futures::future::select(pin!(write), pin!(pings)).await {
        Either::Left(_) => panic!("the pings had to wait"),
        Either::Right(((), write)) => assert_eq!(write.await.status, 204),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bomb_is_refused() {
    let server = Fixture::start(1 << 20).await;
    let lines = b"m,host=a v=1 1\n".repeat(2 << 20);
    let bomb = gzip(&lines);
    assert!(bomb.len() < 1 << 20, "{}", bomb.len());
    let response = server.send("POST", "/write?db=d", &GZIP, &bomb).await;
    assert_eq!(response.status, 413, "{}", response.text());
    assert_eq!(server.points(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn long_bodies_are_refused() {
    let server = Fixture::start(1000).await;
    let line = "m,host=a v=1 1\n";
    let body = line.repeat(100_000);
    let response = server.post("/kapacitor/v1/write?db=d", &body).await;
    assert_eq!((response.status, response.header("Connection")), (413, Some("close")));
    assert_eq!(
        response.text(),
        "the body is longer than 1000 bytes: send smaller batches, or raise [farad] max-body-bytes\n"
    );

    // Without a length the server notices while it reads.
    let mut chunked = b"POST /write?db=d HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n".to_vec();
    for _ in 0..200 {
        chunked.extend_from_slice(format!("{:x}\r\n{line}\r\n", line.len()).as_bytes());
    }
    chunked.extend_from_slice(b"0\r\n\r\n");
    let response = server.raw(&chunked).await;
    assert_eq!(response.status, 413);
    assert_eq!(server.points(), 0);

    // A client that sends `Expect` is refused before it sends.
    let asks =
        b"POST /write?db=d HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 2000\r\n\r\n";
    assert_eq!(server.raw(asks).await.status, 413);

    assert_eq!(server.post("/write?db=d", line).await.status, 204);
    assert_eq!(server.points(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn chunks_are_one_body() {
    let server = Fixture::start(0).await;
    let mut stream = server.connect().await;
    stream
        .write_all(b"POST /write?db=d HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n")
        .await
        .expect("sent");

    for chunk in ["m,host=", "a v=1 ", "1\nm v", "=2 2"] {
        stream.write_all(format!("{:x}\r\n{chunk}\r\n", chunk.len()).as_bytes()).await.expect("sent");
        stream.flush().await.expect("sent");
    }

    stream.write_all(b"0\r\n\r\n").await.expect("sent");
    assert_eq!(read_one(&mut stream).await.status, 204);
    assert_eq!(server.points(), 2);

    // The connection can be used again.
    stream
        .write_all(b"POST /write?db=d HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nm v=1")
        .await
        .expect("sent");
    assert_eq!(read_one(&mut stream).await.status, 204);
    assert_eq!(server.points(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn half_a_body_is_nothing() {
    let server = Fixture::start(0).await;
    let head = "POST /write?db=d HTTP/1.1\r\nHost: x\r\n";
    for request in [
        format!("{head}Content-Length: 100\r\n\r\nm v=1 1\nm v=2 2\n"),
        format!("{head}Transfer-Encoding: chunked\r\n\r\n8\r\nm v=1 1\n\r\n"),
        format!("{head}Transfer-Encoding: chunked\r\n\r\n8\r\nm v=1 1\n\r\nzz\r\n"),
    ] {
        let mut stream = server.connect().await;
        stream.write_all(request.as_bytes()).await.expect("sent");
        stream.shutdown().await.expect("half closed");
        // The client may miss the response, but the connection must end.
        let mut bytes = Vec::new();
        let _ = tokio::io::AsyncReadExt::read_to_end(&mut stream, &mut bytes).await;
        assert!(!bytes.starts_with(b"HTTP/1.1 204"), "{request}");
    }

    assert_eq!(server.points(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_silent_client_is_cut() {
    let server = Fixture::start_timed(|timeouts| timeouts.request_body = Duration::from_millis(100)).await;
    let mut stream = server.connect().await;
    let request = b"POST /write?db=d HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\nm v=1 1\n";
    stream.write_all(request).await.expect("sent");
    let response = read_all(stream).await;
    assert_eq!((response.status, response.header("Connection")), (408, Some("close")));
    assert_eq!(server.points(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_lines_refuse_all() {
    let server = Fixture::start(0).await;
    let response = server.post("/kapacitor/v1/write?db=d", "m v=1\nbad\nm v=x").await;
    let text = "unable to parse 'bad': missing fields\nunable to parse 'm v=x': invalid boolean\n";
    assert_eq!((response.status, response.text()), (400, text));

    // Without a database the lines are only checked.
    assert_eq!(server.post("/kapacitor/v1/write", "m v=1").await.text(), "database is required\n");
    assert_eq!(
        server.post("/kapacitor/v1/write", "m v=1\nbad").await.text(),
        "unable to parse 'bad': missing fields\n"
    );
    assert_eq!(server.points(), 0);

    let response = server.post("/write?db=d&precision=s&rp=a%20b", "m v=1 1").await;
    assert_eq!(response.status, 204);
    assert_eq!(server.engine.local_ingress()[0].rp, "a b");
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_after_the_stop_are_to_be_tried_again() {
    let server = Fixture::start(0).await;
    server.engine.stop(LIMIT).await;
    let response = server.post("/kapacitor/v1/write?db=d", "m v=1").await;
    assert_eq!((response.status, response.header("Retry-After")), (503, Some("1")));
    assert_eq!(response.text(), "the server is stopping: retry on another member or later\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_body_that_never_fits_into_the_memory_is_too_large() {
    let server = Fixture::start_limited(0, 100_000, u64::MAX).await;
    let long = format!("m v=\"{}\"", "x".repeat(200_000));
    let lines = "m v=1\n".repeat(10_000);
    for (path, body) in [("/write?db=d", &long), ("/write?db=d", &lines), ("/api/v1/prom/write?db=d", &long)]
    {
        let response = server.post(path, body).await;
        assert_eq!((response.status, response.header("Retry-After")), (413, None), "{}", response.text());
        assert!(response.text().contains("than the 100000 bytes"), "{}", response.text());
    }

    // The memory is free again.
    assert_eq!(server.post("/write?db=d", &"m v=1\n".repeat(1000)).await.status, 204);
}
