//! Lines reach Farad once, however its members respond.

use crate::fake::{Fake, Reply, Request};
use crate::program::{Exporter, LIMIT, TestDir};
use cluster_tests::wait;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

/// An engine with one container that uses a processor, and a memory of which it has half.
fn docker() -> Arc<Fake> {
    let cpu = AtomicUsize::new(0);
    Fake::new(move |request| {
        Some((
            200,
            match request.path.split('?').next().unwrap_or_default() {
                "/containers/json" => "[{\"Id\": \"a1\"}]".to_owned(),
                "/containers/a1/json" => "{\"Name\": \"/web\", \"State\": {\"Running\": true}}".to_owned(),
                _ => format!(
                    "{{\"memory_stats\": {{\"usage\": 50, \"limit\": 100}}, \"cpu_stats\": {{\"cpu_usage\": {{\"total_usage\": {}}}}}}}",
                    cpu.fetch_add(1_000_000_000, SeqCst)
                ),
            },
        ))
    })
}

/// Sends the responses in order, and then repeats the last one.
fn farad(responses: &'static [(u16, &str)]) -> Arc<Fake> {
    let number = AtomicUsize::new(0);
    Fake::new(move |_| -> Reply {
        let (status, text) = responses[number.fetch_add(1, SeqCst).min(responses.len() - 1)];
        Some((status, text.to_owned()))
    })
}

fn start(directory: &TestDir, urls: &str) -> Exporter {
    directory.start(&docker(), &[("PUSH_URL", urls), ("PUSH_INTERVAL", "1"), ("REFRESH_INTERVAL", "0")])
}

fn requests(farad: &Fake, count: usize) -> Vec<Request> {
    let look =
        || Some(farad.requests()).filter(|requests| requests.len() >= count).ok_or("too few".to_owned());
    wait::until("pushes", LIMIT, look).unwrap_or_else(|failure| panic!("{failure}"))
}

#[test]
fn a_failed_write_is_retried_with_the_same_key() {
    let farad = farad(&[(503, "busy"), (503, "busy"), (204, "")]);
    let directory = TestDir::new();
    let exporter = start(&directory, &format!("http://{}", farad.behind_port()));
    let requests = requests(&farad, 4);
    assert_eq!(requests[0].path, "/write?db=telegraf&rp=autogen");
    assert!(!requests[0].idempotency_key.is_empty());
    assert!(requests[0] == requests[1] && requests[1] == requests[2], "{requests:?}");
    assert_ne!(requests[2].idempotency_key, requests[3].idempotency_key);

    exporter.until("the figures", |metrics| {
        !metrics.contains("pushed_lines_total 0") && metrics.contains("dropped_lines_total 0")
    });

    let log = exporter.log();
    assert!(
        log.matches("503 Service Unavailable: busy").count() == 1 && log.contains("accepts lines again"),
        "{log}"
    );
}

#[test]
fn percentages_are_there_for_alerts() {
    let farad = farad(&[(204, "")]);
    let directory = TestDir::new();
    let _exporter = start(&directory, &format!("http://{}", farad.behind_port()));
    let requests = requests(&farad, 2);
    assert!(requests[0].body.contains("usage=50i,limit=100i,usage_percent=50 "), "{requests:?}");
    // That of the processor needs two samples.
    assert!(!requests[0].body.contains("usage_total=0i,usage_percent="), "{requests:?}");
    assert!(requests[1].body.contains("usage_total=1000000000i,usage_percent="), "{requests:?}");
}

#[test]
fn rejected_lines_are_dropped_and_logged() {
    let farad = farad(&[(400, "{\"error\": \"database is required\"}"), (204, "")]);
    let directory = TestDir::new();
    let exporter = start(&directory, &format!("http://{}", farad.behind_port()));
    let requests = requests(&farad, 2);
    assert_ne!(requests[0].idempotency_key, requests[1].idempotency_key);
    exporter.until("the figures", |metrics| !metrics.contains("dropped_lines_total 0"));
    assert!(exporter.log().contains("database is required"), "{}", exporter.log());
}

#[test]
fn a_write_fails_over_to_the_next_member() {
    let first = farad(&[(500, "")]);
    let second = farad(&[(204, "")]);
    let directory = TestDir::new();
    let urls = format!("http://127.0.0.1:1,http://{},http://{}", first.behind_port(), second.behind_port());
    let _exporter = start(&directory, &urls);
    let taken = requests(&second, 2);
    assert_eq!(first.requests(), taken[..1]);
}

#[test]
fn the_rules_of_the_library_understand_what_is_pushed() {
    let docker = Fake::new(|request| {
        let now = jiff::Timestamp::now();
        let facts = |name: &str, state: &str, restarts: u32| {
            format!(
                r#"{{"Name": "/{name}", "RestartCount": {restarts}, "State": {{"StartedAt": "{now}", {state}}}}}"#
            )
        };

        let running = r#""Running": true, "Status": "running""#;
        let response = match request.path.split('?').next().unwrap_or_default() {
            "/containers/json" => r#"[{"Id": "a"}, {"Id": "b"}, {"Id": "c"}, {"Id": "d"}]"#.to_owned(),
            "/containers/a/json" => {
                facts("well", &format!(r#"{running}, "Health": {{"Status": "healthy"}}"#), 0)
            }
            "/containers/b/json" => {
                facts("sick", &format!(r#"{running}, "Health": {{"Status": "unhealthy"}}"#), 7)
            }
            "/containers/c/json" => facts("killed", r#""Status": "exited", "OOMKilled": true"#, 0),
            "/containers/d/json" => facts("full", running, 0),
            path => format!(
                r#"{{"memory_stats": {{"usage": {}, "limit": 100}}}}"#,
                if path.contains("/d/") { 99 } else { 9 }
            ),
        };
        Some((200, response))
    });

    let farad = farad(&[(204, "")]);
    let directory = TestDir::new();
    let url = format!("http://{}", farad.behind_port());
    let _exporter = directory.start(&docker, &[("PUSH_URL", &url), ("PUSH_INTERVAL", "1")]);
    let lines = requests(&farad, 1).remove(0).body;

    let mut messages = Vec::new();
    for (id, text) in
        offline::library::SETS.iter().filter(|set| set.name == "containers").flat_map(|set| set.tasks)
    {
        let mut script = offline::Script::of_task(&format!("{id}.yaml"), text, |_| unreachable!()).unwrap();
        script.vars.insert("pending".into(), "0s".into());
        let prepared = script.prepare(&offline::WatchList::default()).unwrap();
        let listen = |happened: offline::Observation| {
            if let offline::TaskOutput::Event(event) = happened.what {
                messages.push(event.state.message.clone());
            }
            true
        };

        let mut run =
            offline::Run::new(&prepared, &script.text, &offline::Setup::default(), Box::new(listen)).unwrap();
        run.lines(lines.as_bytes(), 0).and_then(|()| run.finish()).unwrap();
        assert_eq!(offline::failures(&prepared.task), [], "{id}");
    }

    let expected = [
        ("Memory usage of full on ", " is 99 % (critical at 98 %)"),
        ("killed on ", " was killed for lack of memory, and is not running"),
        ("sick on ", " keeps restarting (7 times so far)"),
        ("sick on ", " fails its health check"),
    ];

    let is_expected = |(message, (start, end)): (&String, (&str, &str))| {
        message.starts_with(start) && message.ends_with(end)
    };
    assert!(
        messages.len() == expected.len() && messages.iter().zip(expected).all(is_expected),
        "{messages:#?}"
    );
}
