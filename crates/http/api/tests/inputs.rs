//! Writes in other formats than line protocol.

use super::fixture::{Fixture, notified_levels};
use flate2::Compression;
use flate2::read::{GzDecoder, ZlibEncoder};
use flate2::write::GzEncoder;
use serde_json::json;
use std::io::Write;
use std::time::Duration;
use test_support::LIMIT;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// Snappy that compresses nothing: the length, then literals of up to 60 bytes.
fn snappy(bytes: &[u8]) -> Vec<u8> {
    let literals = bytes.chunks(60).flat_map(|chunk| [&[(chunk.len() as u8 - 1) << 2], chunk].concat());
    varint(bytes.len()).into_iter().chain(literals).collect()
}

fn varint(number: usize) -> Vec<u8> {
    let low = number as u8 & 0x7f;
    let rest = number >> 7;
    if rest == 0 { vec![low] } else { [vec![low | 0x80], varint(rest)].concat() }
}

/// A field of a protobuf message.
fn field(number: u8, content: &[u8]) -> Vec<u8> {
    [&[number << 3 | 2], &varint(content.len())[..], content].concat()
}

/// `up{a="b"} 1` at 5 ms, in version 1.
const V1: &[u8] = b"\x0a\x25\x0a\x0e\x0a\x08__name__\x12\x02up\x0a\x06\x0a\x01a\x12\x01b\x12\x0b\x09\0\0\0\0\0\0\xf0\x3f\x10\x05";

/// The same in version 2.
const V2: &[u8] =
    b"\x22\0\x22\x08__name__\x22\x02up\x22\x01a\x22\x01b\x2a\x13\x0a\x04\x01\x02\x03\x04\x12\x0b\x09\0\0\0\0\0\0\xf0\x3f\x10\x05";

const OTLP: &str = r#"{"resourceMetrics":[{"scopeMetrics":[{"metrics":[{"name":"m","gauge":{"dataPoints":[{"asInt":"1"}]}}]}]}]}"#;

#[tokio::test(flavor = "multi_thread")]
async fn remote_write() {
    let server = Fixture::start(1 << 20).await;
    let script = "stream|from().measurement('up')|httpOut('x')";
    let task =
        json!({"id": "t", "script": script, "status": "enabled", "dbrps": [{"db": "d", "rp": "autogen"}]});
    assert_eq!(server.post("/kapacitor/v1/tasks", &task.to_string()).await.status, 200);

    let path = "/api/v1/prom/write?db=d&rp=autogen";
    let v2 = ("Content-Type", "application/x-protobuf;proto=io.prometheus.write.v2.Request");

    // Prometheus retries a request whose response was lost. It must count only once.
    for _ in 0..2 {
        assert_eq!(server.send("POST", path, &[], &snappy(V1)).await.status, 204);
    }

    let response = server.send("POST", path, &[v2], &snappy(V2)).await;
    let header = "x-prometheus-remote-write-samples-written";
    let written =
        response.head.lines().find_map(|line| line.to_lowercase().strip_prefix(header).map(str::to_owned));
    assert_eq!((response.status, written.as_deref()), (204, Some(": 1")));

    server.settle().await;
    let metrics = server.get("/metrics").await;
    let expected = "farad_node_collected_total{task=\"t\",node=\"http_out2\"} 2\n";
    assert!(metrics.text().contains(expected), "{}", metrics.text());

    let points = server.points();
    for (path, body, status, text) in [
        (path, V1, 400, "cannot unpack snappy"),
        (path, b"\xff\xff\xff\xff\x0f\0", 413, "send smaller batches"),
        (path, &snappy(&V1[..20]), 400, "invalid protobuf"),
        ("/api/v1/prom/write", &snappy(V1), 400, "database is required"),
    ] {
        let response = server.send("POST", path, &[], body).await;
        assert!(response.status == status && response.text().contains(text), "{response:?}");
    }

    assert_eq!(server.points(), points);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stale_marker_ends_an_alert_unless_its_scrape_has_failed() {
    const STALE: u64 = 0x7ff0_0000_0000_0002;

    let server = Fixture::start(1 << 20).await;
    let directory = tempfile::tempdir().expect("a directory");
    let log = directory.path().join("alerts.log");
    let script = format!(
        "stream|from().measurement('m').groupBy('instance').groupTTL(1h)|alert().id('{{{{ .Tags.instance }}}}')\
         .crit(lambda: TRUE).stateChangesOnly().resolveOnExpiry().log('{}')",
        log.display()
    );
    let task = json!({"id": "t", "script": script, "status": "enabled", "dbrps": [{"db": "d", "rp": "r"}]});
    assert_eq!(server.post("/kapacitor/v1/tasks", &task.to_string()).await.status, 200);

    let send = async |name: &str, instance: &str, bits: u64, milliseconds: u8| {
        let label = |name: &str, value: &str| {
            field(1, &[field(1, name.as_bytes()), field(2, value.as_bytes())].concat())
        };
        let sample = field(2, &[&[0x09], &bits.to_le_bytes()[..], &[0x10, milliseconds]].concat());
        let request = field(1, &[label("__name__", name), label("instance", instance), sample].concat());
        assert_eq!(
            server.send("POST", "/api/v1/prom/write?db=d&rp=r", &[], &snappy(&request)).await.status,
            204
        );
    };
    for instance in ["failed", "removed"] {
        send("m", instance, 1_f64.to_bits(), 1).await;
    }

    send("m", "failed", STALE, 2).await;
    send("up", "failed", 0_f64.to_bits(), 2).await;
    send("m", "removed", STALE, 3).await;
    assert_eq!(notified_levels(&log, 3).await, ["CRITICAL", "CRITICAL", "OK"]);

    server.settle().await;
    let firing: serde_json::Value = server.get("/kapacitor/v1/alerts").await.text().parse().expect("JSON");
    assert_eq!((&firing["total"], &firing["alerts"][0]["id"]), (&json!(1), &json!("failed")));
}

#[tokio::test(flavor = "multi_thread")]
async fn remote_write_accepts_the_valid_samples() {
    let server = Fixture::start(1 << 20).await;
    let long = [field(1, b"a"), field(2, &[b'x'; 70_000])].concat();
    let sample = &V1[V1.len() - 13..];
    let request = [V1, &field(1, &[&field(1, &long), sample].concat()), V1].concat();
    let response = server.send("POST", "/api/v1/prom/write?db=d", &[], &snappy(&request)).await;

    // A 5xx status would make Prometheus retry all of it forever.
    assert_eq!(response.status, 400);

    // Prometheus logs one line.
    let why = "\"prom_metric_not_specified\": a series has tags of more than 65535 bytes";
    assert_eq!(response.text(), format!("1 of 3 samples were rejected: {why}"));
    assert_eq!(server.points(), 2);

    let lost = "farad_input_lost_total{input=\"prometheus\",protocol=\"http\",address=\"\",reason=\"unreadable\"} 1\n";
    let metrics = server.get("/metrics").await;
    assert!(metrics.text().contains(lost), "{}", metrics.text());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_same_body_or_key_reaches_each_database_once() {
    let server = Fixture::start(1 << 20).await;
    let places = [("a", "x"), ("b", "x"), ("b", "y")];
    for (db, rp) in places {
        let id = format!("{db}{rp}");
        let dbrps = json!([{"db": db, "rp": rp}]);
        let task =
            json!({"id": id, "script": "stream|from()|httpOut('x')", "status": "enabled", "dbrps": dbrps});
        assert_eq!(server.post("/kapacitor/v1/tasks", &task.to_string()).await.status, 200);
    }

    let in_gzip = [("Content-Encoding", "gzip")];
    for (db, rp) in places.repeat(2) {
        let path = format!("/api/v1/prom/write?db={db}&rp={rp}");
        assert_eq!(server.send("POST", &path, &[], &snappy(V1)).await.status, 204);
        let path = format!("/v1/metrics?db={db}&rp={rp}");
        assert_eq!(server.send("POST", &path, &in_gzip, &gauge(1, 1)).await.status, 200);
        for (path, key) in
            [(format!("/write?db={db}&rp={rp}"), "one"), (format!("/api/v2/write?bucket={db}/{rp}"), "two")]
        {
            assert_eq!(server.send("POST", &path, &[("Idempotency-Key", key)], b"m v=1").await.status, 204);
        }
    }

    server.settle().await;
    let metrics = server.get("/metrics").await;
    for (db, rp) in places {
        let expected = format!("farad_node_collected_total{{task=\"{db}{rp}\",node=\"http_out2\"}} 4\n");
        assert!(metrics.text().contains(&expected), "{}", metrics.text());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_encodings_and_messages_get_415() {
    let server = Fixture::start(1 << 20).await;
    let remote_write = "/api/v1/prom/write?db=d";
    let v3 = ("Content-Type", "application/x-protobuf;proto=io.prometheus.write.v3.Request");
    for (path, header, advice) in [
        (remote_write, v3, "use prometheus.WriteRequest or"),
        (remote_write, ("Content-Encoding", "zstd"), "use snappy"),
        ("/v1/metrics", ("Content-Encoding", "zstd"), "use gzip"),
        ("/v1/metrics", ("Content-Encoding", "br"), "use gzip"),
    ] {
        let response = server.send("POST", path, &[header], &snappy(V1)).await;
        let text = String::from_utf8_lossy(&response.body);
        assert!(response.status == 415 && text.contains(advice), "{} {text}", response.status);
    }

    assert_eq!(server.points(), 0);
    let v1 = ("Content-Type", "application/x-protobuf; proto=\"prometheus.WriteRequest\"");
    let response =
        server.send("POST", remote_write, &[v1, ("Content-Encoding", "Snappy")], &snappy(V1)).await;
    assert_eq!((response.status, server.points()), (204, 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn remote_write_2_reports_what_is_not_written() {
    let server = Fixture::start(1 << 20).await;
    let histogram = field(5, &[field(1, &[1, 2]), field(3, b"")].concat());
    let v2 = ("Content-Type", "application/x-protobuf;proto=io.prometheus.write.v2.Request");
    let response =
        server.send("POST", "/api/v1/prom/write?db=d", &[v2], &snappy(&[V2, &histogram].concat())).await;
    let text = "1 of 2 samples were rejected: native histograms are not supported";
    assert_eq!((response.status, response.text()), (400, text));
    let head = response.head.to_lowercase();
    assert!(head.contains("samples-written: 1") && head.contains("histograms-written: 0"), "{head}");
}

/// A gauge of OpenTelemetry whose resource has an attribute of so many bytes, in gzip.
fn gauge(attribute_bytes: usize, points: usize) -> Vec<u8> {
    let attribute = [field(1, b"a"), field(2, &field(1, &vec![b'x'; attribute_bytes]))].concat();
    let point = field(1, b"\x19\x01\0\0\0\0\0\0\0\x31\x01\0\0\0\0\0\0\0");
    let metric = [field(1, b"m"), field(5, &point.repeat(points))].concat();
    let body = field(1, &[field(1, &field(1, &attribute)), field(2, &field(2, &metric))].concat());
    let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
    packed.write_all(&body).and_then(|()| packed.finish()).expect("memory takes everything")
}

#[tokio::test(flavor = "multi_thread")]
async fn otlp_accepts_deflate_unless_it_is_truncated_or_too_large() {
    let server = Fixture::start(1 << 20).await;
    let deflated = |attribute_bytes: usize| {
        let gzip = gauge(attribute_bytes, 1);
        let mut body = Vec::new();
        let mut encoder = ZlibEncoder::new(GzDecoder::new(&gzip[..]), Compression::fast());
        std::io::copy(&mut encoder, &mut body).expect("valid gzip");
        body
    };
    let small = deflated(1);

    let large = deflated(2 << 20);
    for (body, status, points) in
        [(&small[..small.len() - 1], 400, 0), (&large[..], 413, 0), (&small[..], 200, 1)]
    {
        let response =
            server.send("POST", "/v1/metrics?db=d", &[("Content-Encoding", "deflate")], body).await;
        assert_eq!((response.status, server.points()), (status, points));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_body_that_expands_too_far_is_refused() {
    let server = Fixture::start_limited(0, 10 << 20, u64::MAX).await;
    let in_gzip = [("Content-Encoding", "gzip")];

    // A series with a million samples of two bytes, whose points would take 64 MB.
    let series = field(1, &[&V1[2..18], &b"\x12\0".repeat(1_000_000)].concat());

    // This one would fit if the body itself needed no memory.
    let samples = field(1, &[&V1[2..18], &V1[V1.len() - 13..].repeat(105_000)].concat());
    let remote_write = "/api/v1/prom/write?db=d";
    for (path, headers, body) in [
        (remote_write, &[][..], snappy(&series)),
        (remote_write, &[], snappy(&samples)),
        ("/v1/metrics", &in_gzip, gauge(60_000, 1000)),
        ("/v1/metrics", &in_gzip, gauge(60_000, 20_000)),
        ("/v1/metrics", &in_gzip, gauge(1, 300_000)),
    ] {
        let response = server.send("POST", path, headers, &body).await;
        let text = String::from_utf8_lossy(&response.body);
        assert!(
            response.status == 413 && text.contains("send smaller batches"),
            "{} {text}",
            response.status
        );
        assert!(!text.contains('\n'), "{text}");
    }

    assert_eq!(server.points(), 0);
    // Their memory has been released.
    for _ in 0..20 {
        let response = server.send("POST", "/v1/metrics", &in_gzip, &gauge(100, 20_000)).await;
        assert_eq!(response.status, 200, "{}", response.head);
    }

    assert_eq!(server.points(), 400_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn silent_grpc_connections_are_closed() {
    let server = Fixture::start_timed(|timeouts| timeouts.idle = Duration::from_millis(500)).await;
    for sent in [&b""[..], b"PRI", b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0"] {
        let mut stream = TcpStream::connect(server.grpc).await.expect("a connection");
        stream.write_all(sent).await.expect("sent");
        let closed = timeout(LIMIT, stream.read_to_end(&mut Vec::new())).await;
        assert!(closed.is_ok(), "still open after {sent:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn opentelemetry_accepts_the_valid_points() {
    let server = Fixture::start(1 << 20).await;
    let long = format!("{{\"key\":\"a\",\"value\":{{\"stringValue\":\"{}\"}}}}", "x".repeat(70_000));
    let request =
        OTLP.replace("[{\"asInt\"", &format!("[{{\"asInt\":\"2\",\"attributes\":[{long}]}},{{\"asInt\""));
    let in_json = [("Content-Type", "application/json")];
    let response = server.send("POST", "/v1/metrics", &in_json, request.as_bytes()).await;
    let partial = json!({"partialSuccess": {"rejectedDataPoints": "1", "errorMessage": "an attribute is longer than 65536 bytes"}});
    assert_eq!((response.status, response.text()), (200, &*partial.to_string()));
    assert_eq!(server.points(), 1);

    // A gauge `m` with one data point, whose attribute `a` is too long.
    let attribute = field(7, &[field(1, b"a"), field(2, &field(1, &[b'x'; 70_000]))].concat());
    let metric = [field(1, b"m"), field(5, &field(1, &attribute))].concat();
    let request = field(1, &field(2, &field(2, &metric)));
    let response = server.send("POST", "/v1/metrics", &[], &request).await;
    assert_eq!((response.status, response.header("Content-Type")), (200, Some("application/x-protobuf")));
    let partial = [&[8, 1], &field(2, b"an attribute is longer than 65536 bytes")[..]].concat();
    assert_eq!(response.body, field(1, &partial));
    let response = server.send("POST", "/v1/metrics", &[], b"\xff").await;
    let status = field(2, b"invalid protobuf: it ends in the middle of a field");
    assert_eq!((response.status, response.body), (400, status));
}

#[tokio::test(flavor = "multi_thread")]
async fn opentelemetry() {
    let server = Fixture::start(1 << 20).await;
    let in_json = [("Content-Type", "application/json")];
    let response = server.send("POST", "/v1/metrics", &in_json, OTLP.as_bytes()).await;
    assert_eq!((response.status, response.text()), (200, "{}"));

    let response = server.send("POST", "/v1/metrics?db=d", &[], b"").await;
    assert_eq!((response.status, response.text()), (200, ""));

    let response = server.send("POST", "/v1/metrics", &in_json, &OTLP.as_bytes()[1..]).await;
    assert!(response.status == 400 && response.text().contains("invalid JSON"), "{response:?}");

    let metrics = server.get("/metrics").await;
    assert!(
        metrics
            .text()
            .contains("farad_input_points_total{input=\"opentelemetry\",protocol=\"http\",address=\"\"} 1\n")
    );
    assert!(metrics.text().contains("database=\"opentelemetry\""));
}

#[tokio::test(flavor = "multi_thread")]
async fn influxdb_2() {
    let server = Fixture::start(1 << 20).await;
    assert_eq!(server.post("/api/v2/write?org=o&bucket=d/autogen&precision=s", "m v=1 5").await.status, 204);
    assert_eq!(server.post("/api/v2/write?org=o&bucket=d/autogen", "m v=2u").await.status, 204);
    let response = server.post("/api/v2/write?org=o", "m v=1").await;
    assert!(response.status == 400 && response.text().contains("DATABASE/RETENTION-POLICY"), "{response:?}");
    assert_eq!(server.points(), 2);
}
