//! Writes to InfluxDB and queries of it, while it is killed, slow or rejects points.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};
use test_engine::{Member, until, with_influxdb};
use test_support::http::{Response, Server};
use test_support::influxd::Influxd;
use test_support::until_async;

/// The values of a field, which are the numbers of the points, in order.
fn numbers(influxd: &Influxd) -> Vec<i64> {
    let rows = influxd.rows("SELECT v FROM out.autogen.m");
    rows.iter().filter_map(|(_, row)| row[1].as_i64()).collect()
}

/// Waits until InfluxDB has exactly the points up to a number.
async fn has_all(influxd: &Influxd, count: i64) {
    until(&format!("{count} points"), || {
        let found = numbers(influxd);
        found.iter().copied().eq(1..=count).then_some(()).ok_or((found.len(), found.last().copied()))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_point_is_missing_after_influxdb_was_killed() {
    let Some(mut influxd) = Influxd::start() else { return };
    influxd.post("/query?q=CREATE%20DATABASE%20out", "");
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open_with(dir.path(), with_influxdb(&influxd.url, None)).await;
    let script = "stream|from()|influxDBOut().database('out').retentionPolicy('autogen').buffer(7).flushInterval(50ms)";
    member.define("t", script).await;
    let write = async |member: &Member, from: i64, to: i64| {
        for at in from..=to {
            member.write(&format!("m v={at} {at}\n")).await;
        }
    };
    write(&member, 1, 300).await;
    influxd.stop();
    write(&member, 301, 600).await;
    until("points to wait for an InfluxDB that does not respond", || {
        let view = member.engine.influx_views().remove(0);
        view.points_waiting > 0 && view.answers == Some(false)
    })
    .await;
    influxd.start_again();
    has_all(&influxd, 600).await;
    until("none to wait", || member.engine.influx_views()[0].points_waiting == 0).await;
    let view = member.engine.influx_views().remove(0);
    assert_eq!((view.answers, view.points_dropped), (Some(true), 0), "{view:?}");
    assert!(view.points_written >= 600, "{view:?}");

    // The next process writes the points that the previous one could not.
    influxd.stop();
    write(&member, 601, 900).await;
    member.checkpoint().await;
    write(&member, 901, 1000).await;
    member.crash().await;
    let member = Member::open_with(dir.path(), with_influxdb(&influxd.url, None)).await;
    influxd.start_again();
    has_all(&influxd, 1000).await;

    // Points wait for a database that is made later.
    let early =
        "stream|from()|influxDBOut().database('later').retentionPolicy('autogen').flushInterval(50ms)";
    member.define("early", early).await;
    member.write("m v=1001 1001\n").await;
    until("it to wait", || member.engine.influx_views()[0].points_waiting == 1).await;
    influxd.post("/query?q=CREATE%20DATABASE%20later", "");
    until("it to be written", || influxd.rows("SELECT v FROM later.autogen.m").len() == 1).await;

    // Points that InfluxDB rejects are counted.
    let wrong = "stream|from()|eval(lambda: 'text').as('v')|influxDBOut().database('later').retentionPolicy('autogen')";
    member.define("wrong", &format!("{wrong}.flushInterval(50ms)")).await;
    member.write("m v=1002 1002\n").await;
    until("a refusal", || member.engine.influx_views()[0].points_dropped == 1).await;
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_write_that_is_refused_as_a_whole_loses_one_point() {
    let Some(influxd) = Influxd::start_with("max-body-size = 400") else { return };
    influxd.post("/query?q=CREATE%20DATABASE%20out", "");
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open_with(dir.path(), with_influxdb(&influxd.url, None)).await;
    let script = "stream|from()|influxDBOut().database('out').retentionPolicy('autogen').buffer(101)";
    member.define("t", script).await;

    let long = format!("m v=1000,s=\"{}\" 50\n", "x".repeat(400));
    let point = |at: i64| if at == 50 { long.clone() } else { format!("m v={at} {at}\n") };
    member.write(&(1..=101).map(point).collect::<String>()).await;

    let done = || member.engine.influx_views()[0].points_written == 100;
    until("all others to be written", done).await;
    assert_eq!(numbers(&influxd), (1..=101).filter(|at| *at != 50).collect::<Vec<_>>());

    until("the long one to be dropped", || member.engine.influx_views()[0].points_dropped == 1).await;
    let reported = async || {
        let reasons = member.engine.task("t").await.expect("the task").reasons();
        reasons.first().map(|(_, reasons)| (reasons[0].points, reasons[0].last.clone()))
    };
    let (points, last) = until_async("the node to report it", reported).await;
    assert_eq!(points, 1);
    assert!(last.contains("413") && last.contains("it rejects the point m s=\"xxx"), "{last}");
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_that_queue_up_behind_a_slow_response_share_a_request() {
    // InfluxDB 3 responds to a write when it next flushes its log. This one flushes when the test says so.
    let flushed = Arc::new(AtomicBool::new(false));
    let is_flushed = flushed.clone();
    let influxdb = Server::start(move |request| {
        if request.target().starts_with("/write") {
            test_support::blocking::until("the flush", || is_flushed.load(Relaxed));
        }
        Response::new(204, &[("X-Influxdb-Version", "3.10.1")], "")
    });
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open_with(dir.path(), with_influxdb(&influxdb.url(), None)).await;
    member.define("t", "stream|from()|influxDBOut().database('out').precision('m').buffer(10)").await;

    member.write(&(1..=200).map(|at| format!("m v={at}i {}\n", at * 60 + 1)).collect::<String>()).await;
    until("all points to be queued", || member.engine.influx_views()[0].points_waiting == 200).await;
    flushed.store(true, Relaxed);
    until("all points to be written", || member.engine.influx_views()[0].points_written == 200).await;
    let mut writes = influxdb.requests();
    writes.retain(|request| request.target().starts_with("/write"));
    assert!(writes.len() <= 2, "{} requests", writes.len());
    assert!(writes.iter().all(|request| request.target().ends_with("precision=s")), "{writes:?}");
    let expected: String = (1..=200).map(|at| format!("m v={at}i {}\n", at * 60)).collect();
    assert_eq!(writes.iter().map(|request| request.text()).collect::<String>(), expected);
    member.stop().await;
}

/// Responds as InfluxDB does, but to a query of `slow` after `delay`, and to the first query of `broken` incompletely.
fn slow_influxdb(delay: Duration) -> Server {
    let has_broken = AtomicBool::new(false);
    Server::start(move |request| {
        let broken = request.target().contains("broken") && !has_broken.swap(true, Relaxed);
        if request.target().contains("slow") {
            std::thread::sleep(delay);
        }

        let value = if broken { 1 } else { 2 };
        let rows = format!(
            r#"{{"results":[{{"series":[{{"name":"m","columns":["time","v"],"values":[[1,{value}]]}}]}}]}}"#
        );
        let length = rows.len() + if broken { 100 } else { 0 };
        let head = format!(
            "HTTP/1.1 200 OK\r\nX-Influxdb-Version: 1.8.10\r\nConnection: close\r\nContent-Length: {length}"
        );
        Response::raw(format!("{head}\r\n\r\n{rows}")).then_close()
    })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn queries_may_take_minutes_and_count_only_when_their_response_is_complete() {
    let dir = tempfile::tempdir().expect("a directory");
    // A minute is the usual timeout of HTTP clients. The short variant only outlasts the task's interval.
    let delay = Duration::from_secs(if test_support::is_full_run() { 61 } else { 3 });
    let influxdb = slow_influxdb(delay);
    let member = Member::open_with(dir.path(), with_influxdb(&influxdb.url(), None)).await;
    let begun = Instant::now();

    for name in ["broken", "slow"] {
        let query = format!(
            "batch|query('SELECT v FROM \"db\".\"rp\".\"{name}\"').period(1s).every(1s)|httpOut('n')"
        );
        member.define(name, &query).await;
    }

    let shown = async |task: &str| {
        until_async(task, async || {
            member.rows(task, "n").await.pop().ok_or_else(|| member.engine.influx_views())
        })
        .await
    };

    // The first response, which was truncated, had another value.
    assert!(shown("broken").await.ends_with("[[\"1970-01-01T00:00:00.000000001Z\",2]]}"));
    assert_eq!(member.engine.influx_views()[0].queries_failed, 1);

    tokio::time::sleep(delay / 2).await;
    assert!(shown("slow").await.contains("00001Z\",2]"));
    assert!(begun.elapsed() > delay);
    assert_eq!(member.engine.influx_views()[0].queries_failed, 1);
    member.crash().await;
}
