//! `cases/*.md`: requests in order, with Kapacitor's responses. `cases/README.md` describes the format.
//! `UPDATE=1` rewrites the responses.

use super::fixture::{Fixture, Response};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use test_support::until_async;

struct Case {
    method: String,
    path: String,
    headers: Vec<(String, String)>,
    body: String,
    status: u16,
    response: String,
    /// A part of the response, where the rest differs from run to run.
    part: Option<String>,
}

/// The path of a file with cases.
fn path(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("cases").join(file)
}

fn read(file: &str) -> String {
    fs::read_to_string(path(file)).expect(file)
}

fn cases(text: &str) -> Vec<Case> {
    text.split("\n### ").skip(1).map(case).collect()
}

fn case(text: &str) -> Case {
    let (request, response) = text.split_once("\n```\n").unwrap_or((text, ""));
    let mut lines = request.lines();
    let (method, path) = lines.next().and_then(|line| line.split_once(' ')).expect("method and path");
    let mut case = Case {
        method: method.to_owned(),
        path: path.to_owned(),
        headers: Vec::new(),
        body: String::new(),
        status: 0,
        response: response.trim_end().strip_suffix("```").unwrap_or_default().trim_end().to_owned(),
        part: None,
    };

    for line in lines.filter(|line| !line.is_empty()) {
        match line.split_once(": ").expect("a key") {
            ("headers", json) => {
                let headers: Value = serde_json::from_str(json).expect("headers");
                let headers = headers.as_object().expect("an object").iter();
                let text = |value: &Value| value.as_str().expect("a string").to_owned();
                case.headers = headers.map(|(name, value)| (name.clone(), text(value))).collect();
            }
            ("body", body) => case.body = body.to_owned(),
            ("part", part) => case.part = Some(part.to_owned()),
            ("from", _) => {}
            ("status", status) => case.status = status.parse().expect("a status"),
            (key, _) => panic!("unknown key {key}"),
        }
    }
    case
}

/// Replaces values that differ from run to run.
fn normal(text: &str) -> String {
    let replacements = [
        (r#""20\d\d-[^"]*Z""#, r#""TIME""#),
        (r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}", "UUID"),
        (r#""avg_exec_time_ns": \d+"#, r#""avg_exec_time_ns": 0"#),
        (r#"avg_exec_time_ns=\\"[^"]*\\""#, r#"avg_exec_time_ns=\"0s\""#),
        (r"avg_exec_time_ns=[0-9][0-9a-zµ.]*", "avg_exec_time_ns=0s"),
        (r#"throughput": [\d.]+"#, r#"throughput": 0"#),
        (r#"throughput=\\"[\d.]+"#, r#"throughput=\"0.00"#),
        (r"\b[0-9a-f]{16}\b", "ID"),
    ];

    let replaced = replacements.into_iter().fold(text.to_owned(), |text, (pattern, with)| {
        regex::Regex::new(pattern).expect("a pattern").replace_all(&text, with).into_owned()
    });
    replaced.trim_end().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_match_those_of_kapacitor() {
    check("kapacitor.md", 200).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn templates() {
    check("templates.md", 40).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn recordings() {
    check("recordings.md", 40).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn config() {
    check("config.md", 35).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn users() {
    check_on(&Fixture::start_guarded().await, "users.md", 25).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn flux() {
    check_on(&super::flux::start().await, "flux.md", 20).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn alerts() {
    check("alerts.md", 35).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn services() {
    check("services.md", 15).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn kapacitors_client() {
    check_client("clients/kapacitor.md", 60).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chronograf() {
    check_client("clients/chronograf.md", 30).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn kapacitor_unit() {
    check_client("clients/kapacitor-unit.md", 8).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn telegraf() {
    check_client("clients/telegraf.md", 5).await;
}

/// Each route of Kapacitor has a request in the file that `README.md` names.
#[test]
fn every_route_of_kapacitor_has_a_case() {
    let table = read("README.md");
    let rows: Vec<Vec<&str>> = table
        .lines()
        .filter_map(|line| Some(line.strip_prefix("| `")?.split(['`', '|', ' ', '(', ')']).collect()))
        .map(|row: Vec<&str>| row.into_iter().filter(|part| !part.is_empty()).collect())
        .collect();
    assert_eq!(rows.len(), 77);

    let is_name = |part: &str| part.starts_with(|first: char| first.is_ascii_uppercase());
    for row in rows {
        let [method, pattern, _, file] = row[..] else { panic!("{row:?}") };
        let text = read(file);
        let fits = |path: &str| {
            let path = path.split('?').next().unwrap_or_default();
            let parts = path.split('/');
            let wanted = pattern.split('/');
            // Words in capitals stand for any part.
            parts.clone().count() == wanted.clone().count()
                && parts.zip(wanted).all(|(part, wanted)| part == wanted || is_name(wanted))
        };

        let found = if file.ends_with(".md") {
            cases(&text).iter().any(|case| case.method == method && fits(&case.path))
        } else {
            text.contains(pattern.rsplit('/').find(|part| !is_name(part)).unwrap_or_default())
        };
        assert!(found, "{file} has no {method} {pattern}");
    }
}

async fn check(file: &str, at_least: usize) {
    check_on(&Fixture::start(0).await, file, at_least).await;
}

/// Runs a client's requests against a server without authentication, and one with it.
async fn check_client(file: &str, at_least: usize) {
    check(file, at_least).await;
    let guarded = Fixture::start_guarded().await;
    for Case { method, path, body, .. } in cases(&read(file)) {
        let refused = guarded.send(&method, &path, &[], body.as_bytes()).await;
        assert_eq!(refused.status, 401, "{method} {path}: {}", refused.text());
    }
    check_as(&guarded, &[("Authorization", "Basic YWRtaW46c2VjcmV0")], file, at_least).await;
}

async fn check_on(server: &Fixture, file: &str, at_least: usize) {
    check_as(server, &[], file, at_least).await;
}

/// Sends `headers` with each request.
async fn check_as(server: &Fixture, headers: &[(&str, &str)], file: &str, at_least: usize) {
    let text = read(file);
    let mut parts: Vec<String> = text.split("\n### ").map(str::to_owned).collect();
    assert!(parts.len() > at_least, "{}", parts.len());

    let is_update = std::env::var_os("UPDATE").is_some();
    let mut id = String::new();
    for part in &mut parts[1..] {
        let case = case(part);
        let own = case.headers.iter().map(|(name, value)| (&**name, &**value));
        let headers: Vec<(&str, &str)> = headers.iter().copied().chain(own).collect();

        let path = case.path.replace("{id}", &id);
        if path.contains("/alerts/topics") {
            server.settle().await;
        }

        let response = ended(server, &case, &path, &headers).await;
        let body: Option<Value> = serde_json::from_slice(&response.body).ok();
        if let Some(last) = body.as_ref().and_then(|body| body["id"].as_str()) {
            id = last.to_owned();
        }

        let text = normal(&String::from_utf8_lossy(&response.body));
        if is_update {
            let request = part.split("\nstatus: ").next().unwrap_or_default().trim_end();
            let shown =
                if case.part.is_some() || text.is_empty() { "" } else { &format!("```\n{text}\n```\n") };
            *part = format!("{request}\nstatus: {}\n{shown}", response.status);
            continue;
        }

        let what = format!("{} {} {}", case.method, case.path, case.body);
        assert_eq!(response.status, case.status, "{what}\n{text}");

        match &case.part {
            Some(part) => assert!(text.contains(part), "{what}\n{text}"),
            None => assert_eq!(text, case.response, "{what}"),
        }
    }

    if is_update {
        fs::write(path(file), parts.join("\n### ")).expect("it is written");
    }
}

/// Polls a recording or a replay until it has ended, as clients do, unless the case is about one that runs.
async fn ended(server: &Fixture, case: &Case, path: &str, headers: &[(&str, &str)]) -> Response {
    until_async(path, async || {
        let response = server.send(&case.method, path, headers, case.body.as_bytes()).await;
        if response.status != 202 || case.status == 202 {
            Ok(response)
        } else {
            Err(response.text().to_owned())
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn response_headers() {
    let server = Fixture::start(0).await;
    let ping = server.get("/kapacitor/v1/ping").await;
    assert_eq!(ping.header("X-Kapacitor-Version"), Some(api::KAPACITOR_VERSION));
    assert_eq!(ping.header("X-Farad-Version"), Some("1.2.3"));
    assert_eq!(ping.header("Content-Type"), Some("application/json; charset=utf-8"));
    assert_eq!(ping.header("Request-Id").map(str::len), Some(36));
    assert!(ping.header("Date").is_some() && ping.header("Access-Control-Allow-Origin").is_none());

    let moved = server.get("/kapacitor/v1//tasks/?limit=1").await;
    assert_eq!((moved.status, moved.header("Location")), (301, Some("/kapacitor/v1/tasks/?limit=1")));

    let options = server.send("OPTIONS", "/nosuch", &[], b"").await;
    assert_eq!((options.status, options.body.len(), options.header("X-Kapacitor-Version")), (200, 0, None));

    let zipped = server.send("GET", "/kapacitor/v1/tasks", &[("Accept-Encoding", "gzip")], b"").await;
    assert_eq!(zipped.header("Content-Encoding"), Some("gzip"));
    let mut text = String::new();
    std::io::Read::read_to_string(&mut flate2::read::GzDecoder::new(&*zipped.body), &mut text).expect("gzip");
    assert_eq!(text, "{\n    \"tasks\": []\n}");

    assert_eq!(server.get("/kapacitor/v1/tasks/%zz").await.status, 400);
    assert_eq!(server.send("PROPFIND", "/kapacitor/v1/tasks", &[], b"").await.status, 404);
    let routes: Value =
        serde_json::from_slice(&server.get("/kapacitor/v1/:routes").await.body).expect("JSON");
    assert_eq!(routes["/write"], serde_json::json!(["POST"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_that_are_not_listed_change_nothing() {
    let server = Fixture::start(0).await;
    let task = br#"{"id":"t","script":"stream|from()","dbrps":[{"db":"d","rp":"r"}]}"#;
    let cors = "Access-Control-Allow-Origin";
    for (origin, allowed) in
        [("https://evil.example", false), ("null", false), ("https://dash.example", true)]
    {
        let headers = [("Origin", origin), ("Content-Type", "text/plain")];
        for (path, body) in [("/kapacitor/v1/tasks", &task[..]), ("/write?db=d", b"m v=1")] {
            let expected = match (allowed, path) {
                (false, _) => 403,
                (true, "/kapacitor/v1/tasks") => 200,
                (true, _) => 204,
            };

            let response = server.send("POST", path, &headers, body).await;
            assert_eq!(
                (response.status, response.header(cors).is_some()),
                (expected, allowed),
                "{origin} {path}"
            );
        }

        for method in ["OPTIONS", "GET"] {
            let response = server.send(method, "/kapacitor/v1/tasks", &headers, b"").await;
            let expected = allowed.then_some(origin);
            assert_eq!((response.status, response.header(cors)), (200, expected), "{method}");
        }
        assert_eq!(server.engine.catalog().task("t").is_some(), allowed);
    }

    assert_eq!(server.points(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn placement_is_shown() {
    let server = Fixture::start(0).await;
    for (script, expected) in [
        ("stream|from().measurement('m')|httpOut('x')", serde_json::json!("whole")),
        ("stream|from().measurement('m').groupBy('host')|httpOut('x')", serde_json::json!({"by": ["host"]})),
        ("stream|from().measurement('m')|where(lambda: TRUE)", serde_json::json!({"all-but": []})),
    ] {
        for status in ["disabled", "enabled"] {
            let task = serde_json::json!({"id": "t", "script": script, "status": status, "dbrps": [{"db": "d", "rp": "r"}]});
            let response = server.post("/kapacitor/v1/tasks", &task.to_string()).await;
            let shown: Value = serde_json::from_slice(&response.body).expect("JSON");
            assert_eq!(shown["placement"], expected, "{script} {status} {shown}");
            let list = server.get("/kapacitor/v1/tasks?fields=placement").await;
            let list: Value = serde_json::from_slice(&list.body).expect("JSON");
            assert_eq!(list["tasks"][0]["placement"], expected);
            assert_eq!(server.send("DELETE", "/kapacitor/v1/tasks/t", &[], b"").await.status, 204);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_level_is_set() {
    let server = Fixture::start(0).await;
    for (body, status) in [
        (r#"{"level":"debug"}"#, 204),
        (r#"{"level":"warn"}"#, 400),
        // The fixture's log refuses this one.
        (r#"{"level":"ERROR"}"#, 400),
        (r#"{"level":1}"#, 400),
        ("[]", 400),
        ("", 400),
    ] {
        assert_eq!(server.post("/kapacitor/v1/loglevel", body).await.status, status, "{body}");
    }

    assert_eq!(*server.log.levels.lock(), ["DEBUG", "ERROR"]);
}
