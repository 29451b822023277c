//! The requests to InfluxDB, and the handling of its responses.

use crate::support::{cluster, gzip, response, serve, settings};
use flate2::read::GzDecoder;
use influx::{Cluster, Credentials, Error, Flux, Settings, Write};
use std::assert_matches;
use std::io::Read;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

const EMPTY: &str = r#"{"results":[{"statement_id":0}]}"#;

fn ok(body: &str) -> String {
    response("200 OK", "", body, 0)
}

#[tokio::test]
async fn requests_have_what_all_versions_need() {
    let (url, log) = serve(&ok(EMPTY), false);
    let cluster = cluster(&[&format!("{url}/behind/proxy/")]);
    cluster.query("SELECT v FROM \"a b\"", "").await.expect("a response");
    cluster.create_database("a\"b", "rp").await.expect("a response");

    let flux = Flux { query: "buckets()", org: "o", org_id: "", now: 1 };
    cluster.flux(flux).await.expect("a response");
    let to = Write { database: "d", retention_policy: "rp", precision: "s", ..Write::default() };
    cluster.write(to, gzip("cpu v=1 1")).await.expect("written");

    let log = log.requests();
    let lines: Vec<&str> = log.iter().map(|request| request.head[0].as_str()).collect();
    assert_eq!(
        lines,
        [
            "POST /behind/proxy/query?q=SELECT+v+FROM+%22a+b%22&epoch=ns&chunked=true&chunk_size=10000 HTTP/1.1",
            "POST /behind/proxy/query?q=CREATE+DATABASE+%22a%5C%22b%22+WITH+NAME+%22rp%22 HTTP/1.1",
            "POST /behind/proxy/api/v2/query?org=o HTTP/1.1",
            "POST /behind/proxy/write?db=d&rp=rp&precision=s HTTP/1.1",
        ]
    );

    let json: serde_json::Value = serde_json::from_slice(&log[2].body).expect("JSON");
    assert_eq!(json["now"], "1970-01-01T00:00:00.000000001Z");
    assert_eq!(log[3].body, b"cpu v=1 1");
}

#[tokio::test]
async fn writes_are_compressed() {
    let (url, log) = serve(&response("204 No Content", "", "", 0), false);
    let cluster = Cluster::new(Settings { gzip: true, ..settings(&[&url]) }).expect("valid settings");
    cluster.write(Write::default(), gzip("cpu v=1 1")).await.expect("written");
    let log = log.requests();
    let mut text = String::new();
    GzDecoder::new(&*log[0].body).read_to_string(&mut text).expect("gzip");
    assert_eq!(text, "cpu v=1 1");
    assert!(log[0].head.iter().any(|line| line == "Content-Encoding: gzip"));
}

#[tokio::test]
async fn requests_are_authenticated() {
    let username = "bob".to_owned();
    let password = "pw".to_owned();
    for (credentials, expected) in [
        (Credentials::Password { username: username.clone(), password }, "Basic Ym9iOnB3"),
        (Credentials::Token("abc".to_owned()), "Token abc"),
        (
            Credentials::SharedSecret { username, secret: "s".to_owned() },
            "Bearer eyJhbGciOiJIUzUxMiIsInR5cCI6IkpXVCJ9.",
        ),
    ] {
        let (url, log) = serve(&ok(""), false);
        // The settings count, not the URL.
        let url = url.replace("http://", "http://a:b@");
        let cluster = Cluster::new(Settings { credentials, ..settings(&[&url]) }).expect("valid settings");
        cluster.ping().await.expect("a response");

        let log = log.requests();
        let sent: Vec<&str> = log[0]
            .head
            .iter()
            .map(String::as_str)
            .filter(|line| line.starts_with("Authorization: "))
            .collect();
        assert!(sent.len() == 1 && sent[0].starts_with(&format!("Authorization: {expected}")), "{sent:?}");
    }
}

#[tokio::test]
async fn versions_are_recognised() {
    let version = |text: &str| format!("X-Influxdb-Version: {text}\r\n");
    for (reply, text, major) in [
        (response("204 No Content", &version("1.6.7~rc0"), "", 0), "1.6.7~rc0", Some(1)),
        (response("204 No Content", &version("v2.7.1"), "", 0), "v2.7.1", Some(2)),
        (response("200 OK", &version("3.4.0"), r#"{"version":"3.4.0"}"#, 0), "3.4.0", Some(3)),
        // Without the header, the next request is for /health.
        (ok(r#"{"name":"influxdb","status":"pass","version":"2.0.1"}"#), "2.0.1", Some(2)),
        (ok("pong"), "", None),
    ] {
        let (url, _) = serve(&reply, false);
        let version = cluster(&[&url]).ping().await.expect("a response");
        assert_eq!((version.to_string().as_str(), version.major()), (text, major));
    }
}

#[tokio::test]
async fn the_next_url_is_tried_and_a_bad_one_avoided() {
    let (good, log) = serve(&ok(EMPTY), false);
    let (broken, failures) = serve(&response("503 Service Unavailable", "", "", 0), false);

    // Nobody listens on port 1.
    let cluster = cluster(&["http://127.0.0.1:1", &broken, &good]);
    for _ in 0..9 {
        cluster.query("SELECT 1", "").await.expect("a response");
    }

    assert_eq!(log.requests().len(), 9);
    // Six, if it was tried whenever it is its turn.
    assert!(failures.requests().len() < 6);
}

#[tokio::test]
async fn errors_say_what_is_wrong_and_whether_to_try_again() {
    let refused = |status: &str, headers: &str, body: &str| response(status, headers, body, 0);
    for (reply, expected, temporary) in [
        (
            refused("401 Unauthorized", "", r#"{"error":"authorization failed"}"#),
            "check username and password",
            false,
        ),
        (
            refused("404 Not Found", "", r#"{"code":"not found","message":"no dbrp mapping found"}"#),
            "influx v1 dbrp",
            false,
        ),
        (refused("500 Internal Server Error", "", r#"{"error":"timeout"}"#), "returned 500: timeout", true),
        (
            refused("500 Internal Server Error", "", r#"{"error":"retention policy not found: x"}"#),
            "retention policy not found: x",
            false,
        ),
        (refused("429 Too Many Requests", "Retry-After: 7\r\n", ""), "429: Too Many Requests", true),
    ] {
        let (url, _) = serve(&reply, false);
        let error = cluster(&[&url]).write(Write::default(), gzip("a")).await.expect_err("a refusal");
        assert!(error.to_string().contains(expected), "{error}");
        assert_eq!(error.is_temporary(), temporary, "{error}");
        let Error::Refused { retry_after, .. } = error else { panic!("{error}") };
        assert_eq!(retry_after, reply.contains("429").then_some(Duration::from_secs(7)));
    }

    let cluster = cluster(&["http://127.0.0.1:1"]);
    assert_eq!(cluster.reachable(), None);

    let nobody = cluster.ping().await.expect_err("nobody listens");
    assert!(!cluster.reachable().expect("it was asked").is_reachable);
    assert!(nobody.is_temporary());
    assert_eq!(
        nobody.to_string(),
        "cannot reach InfluxDB at http://127.0.0.1:1: Connection refused (os error 111)"
    );
}

#[tokio::test]
async fn a_page_of_a_proxy_confirms_no_write() {
    for (reply, is_accepted) in [
        (response("204 No Content", "", "", 0), true),
        (response("200 OK", "", " \n", 0), true),
        (response("200 OK", "Content-Type: text/html\r\n", "<html>please log in</html>", 0), false),
    ] {
        let (url, _) = serve(&reply, false);
        let written = cluster(&[&url]).write(Write::default(), gzip("a")).await;
        assert_eq!(written.is_ok(), is_accepted, "{reply}");
    }
}

#[tokio::test]
async fn a_redirected_write_is_not_accepted() {
    // After a 301 the client would ask there with GET and without the points.
    let (elsewhere, log) = serve(&ok(EMPTY), false);
    let location = format!("Location: {elsewhere}/write\r\n");
    let (url, _) = serve(&response("301 Moved Permanently", &location, "", 0), false);
    let refused = cluster(&[&url]).write(Write::default(), gzip("a")).await.expect_err("no confirmation");
    assert!(refused.to_string().contains("put the address to which it redirects into urls"), "{refused}");
    assert!(!refused.is_about_points() && log.requests().is_empty());
}

#[tokio::test]
async fn truncated_responses_are_errors() {
    let line = r#"{"results":[{"series":[{"name":"cpu","columns":["time","v"],"values":[[1,2]]}]}]}"#;
    for reply in [
        response("200 OK", "", &format!("{line}\n"), 1),
        format!("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n{:x}\r\n{line}\r\n", line.len()),
    ] {
        let (url, _) = serve(&reply, false);
        let mut reply = cluster(&[&url]).query("SELECT 1", "").await.expect("it begins well");
        let error = loop {
            match reply.next().await {
                Ok(series) => assert!(series.is_some(), "the response looks complete"),
                Err(error) => break error,
            }
        };
        assert!(error.to_string().contains("it was interrupted") && error.is_temporary(), "{error}");
    }
}

#[tokio::test]
async fn slow_responses_time_out() {
    let with_timeout = |url: &str| Settings { timeout: Duration::from_secs(2), ..settings(&[url]) };
    let (silent, _) = serve("", true);
    let error =
        Cluster::new(with_timeout(&silent)).expect("valid settings").ping().await.expect_err("no response");
    assert_matches!(error, Error::TimedOut { .. }, "{error}");

    let (slow, _) = serve(&response("200 OK", "", "", 1 << 30), true);
    let cluster = Cluster::new(with_timeout(&slow)).expect("valid settings");
    let mut reply = cluster.query("SELECT 1", "").await.expect("it begins well");
    let error = reply.next().await.expect_err("no end");
    assert_eq!(error, Error::TimedOut { url: slow });
}

#[test]
fn settings_are_checked() {
    let token = |token: &str| Settings {
        credentials: Credentials::Token(token.to_owned()),
        ..settings(&["http://a"])
    };

    for (settings, expected) in [
        (settings(&[]), "at least one URL"),
        (settings(&["localhost:8086"]), "must begin with http://"),
        (settings(&["http://u:secret@a:b"]), "cannot use \"a:b\" as a URL of InfluxDB: invalid port number"),
        (token("a\nb"), "such as a line break"),
    ] {
        let error = Cluster::new(settings).err().expect("an error").to_string();
        assert!(error.contains(expected) && !error.contains("secret"), "{error}");
    }
}

#[tokio::test]
async fn series_count_against_the_allowance_until_they_are_released() {
    let text = "x".repeat(100_000);
    let line = |at: usize| {
        let values = format!(r#"[[1,"{text}"]]"#);
        let series = format!(r#"{{"name":"m{at}","columns":["time","v"],"values":{values}}}"#);
        format!("{{\"results\":[{{\"series\":[{series}],\"partial\":true}}]}}\n")
    };
    let body: String = (0..20).map(line).chain([EMPTY.to_owned()]).collect();
    let (url, _) = serve(&ok(&body), false);

    for released in [true, false] {
        let most = Arc::new(AtomicUsize::new(0));
        let seen = most.clone();
        let reply = cluster(&[&url]).query("SELECT 1", "").await.expect("a response");
        let mut reply = reply.with_allowance(Box::new(move |bytes| {
            seen.fetch_max(bytes, Relaxed);
            Ok(())
        }));
        let mut count = 0;

        while reply.next().await.expect("valid").is_some() {
            count += 1;
            if released {
                reply.release();
            }
        }

        let most = most.load(Relaxed);
        assert_eq!((count, most < 1_000_000), (20, released), "{most} bytes");
    }
}

#[tokio::test]
async fn rows_with_much_text_come_in_small_parts() {
    let text = "x".repeat(1_000_000);
    let rows: Vec<String> = (0..10).map(|at| format!(r#"[{at},"{text}"]"#)).collect();
    let series = format!(r#"{{"name":"m","columns":["time","v"],"values":[{}]}}"#, rows.join(","));
    let (url, _) = serve(&ok(&format!("{{\"results\":[{{\"series\":[{series}]}}]}}\n")), false);
    let mut reply = cluster(&[&url]).query("SELECT 1", "").await.expect("a response");
    let mut times = Vec::new();
    let mut partial = Vec::new();

    while let Some(part) = reply.next().await.expect("valid") {
        assert!(part.bytes() < 5_000_000, "{} bytes", part.bytes());
        assert!(part.fields.iter().all(|(_, column)| column.len() == part.times.len()));
        times.extend(part.times);
        partial.push(part.partial);
    }

    assert_eq!(times, Vec::from_iter(0..10));
    assert_eq!(partial, [true, true, true, false]);
}

#[tokio::test]
async fn only_influxdb_3_needs_no_create_database() {
    let error = r#"{"results":[{"statement_id":0,"error":"not implemented: CREATE DATABASE"}]}"#;
    for (version, succeeds) in [("3.10.1", true), ("v2.7.1", false)] {
        let (url, _) =
            serve(&response("200 OK", &format!("X-Influxdb-Version: {version}\r\n"), error, 0), false);
        assert_eq!(cluster(&[&url]).create_database("d", "").await.is_ok(), succeeds, "{version}");
    }
}

#[tokio::test]
async fn responses_of_influxdb_3_7_are_read() {
    let document = |host: &str| {
        let series =
            format!(r#"{{"name":"m","tags":{{"host":"{host}"}},"columns":["time"],"values":[[1]]}}"#);
        format!(r#"{{"results":[{{"statement_id":0,"series":[{series}]}}]}}"#)
    };

    for hosts in [&[][..], &["a"], &["a", "b", "c"]] {
        let body: String = hosts.iter().map(|host| document(host)).collect();
        let (url, _) = serve(&ok(&body), false);
        let mut reply = cluster(&[&url]).query("SELECT 1", "").await.expect("a response");
        let mut found = Vec::new();
        while let Some(series) = reply.next().await.expect("valid") {
            found.push(series.tags.get("host").expect("the tag").to_owned());
        }
        assert_eq!(found, hosts);
    }
}
