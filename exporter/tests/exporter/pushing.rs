//! Lines reach Farad once, whatever its members answer.

use crate::fake::{Answer, Fake, Request};
use crate::program::{Exporter, Folder, LIMIT};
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

/// Answers in turn, the last one for ever.
fn farad(answers: &'static [(u16, &str)]) -> Arc<Fake> {
    let number = AtomicUsize::new(0);
    Fake::new(move |_| -> Answer {
        let (status, text) = answers[number.fetch_add(1, SeqCst).min(answers.len() - 1)];
        Some((status, text.to_owned()))
    })
}

fn start(folder: &Folder, urls: &str) -> Exporter {
    folder.start(&docker(), &[("PUSH_URL", urls), ("PUSH_INTERVAL", "1"), ("REFRESH_INTERVAL", "0")])
}

fn requests(farad: &Fake, count: usize) -> Vec<Request> {
    let look =
        || Some(farad.requests()).filter(|requests| requests.len() >= count).ok_or("too few".to_owned());
    wait::until("pushes", LIMIT, look).unwrap_or_else(|failure| panic!("{failure}"))
}

#[test]
fn what_was_not_taken_is_sent_again_under_its_key() {
    let farad = farad(&[(503, "busy"), (503, "busy"), (204, "")]);
    let folder = Folder::new();
    let exporter = start(&folder, &format!("http://{}", farad.behind_port()));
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
    let folder = Folder::new();
    let _exporter = start(&folder, &format!("http://{}", farad.behind_port()));
    let requests = requests(&farad, 2);
    assert!(requests[0].body.contains("usage=50i,limit=100i,usage_percent=50 "), "{requests:?}");
    // That of the processor needs two samples.
    assert!(!requests[0].body.contains("usage_total=0i,usage_percent="), "{requests:?}");
    assert!(requests[1].body.contains("usage_total=1000000000i,usage_percent="), "{requests:?}");
}

#[test]
fn what_is_refused_is_given_up_and_told() {
    let farad = farad(&[(400, "{\"error\": \"database is required\"}"), (204, "")]);
    let folder = Folder::new();
    let exporter = start(&folder, &format!("http://{}", farad.behind_port()));
    let requests = requests(&farad, 2);
    assert_ne!(requests[0].idempotency_key, requests[1].idempotency_key);
    exporter.until("the figures", |metrics| !metrics.contains("dropped_lines_total 0"));
    assert!(exporter.log().contains("database is required"), "{}", exporter.log());
}

#[test]
fn the_next_member_takes_what_one_does_not() {
    let (first, second) = (farad(&[(500, "")]), farad(&[(204, "")]));
    let folder = Folder::new();
    let urls = format!("http://127.0.0.1:1,http://{},http://{}", first.behind_port(), second.behind_port());
    let _exporter = start(&folder, &urls);
    let taken = requests(&second, 2);
    assert_eq!(first.requests(), taken[..1]);
}
