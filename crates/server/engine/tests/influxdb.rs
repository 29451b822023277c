//! A real InfluxDB that is killed while points flow to it and from it, and subscriptions over UDP.

use crate::support;
use crate::support::{Member, until};
use engine::{InfluxClusters, Options, Subscriptions, UdpSettings};
use influx::{Cluster, Settings};
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::UdpSocket;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};
use test_support::http::{Response, Server};
use test_support::influxd::Influxd;
use test_support::until_async;

/// Counts the points that came to `db.autogen`.
const COUNT: &str =
    "dbrp \"db\".\"autogen\"\nstream|from().groupByMeasurement()|stateCount(lambda: TRUE)|httpOut('n')";

fn subscriptions(protocol: &str, address: &str) -> Subscriptions {
    Subscriptions {
        included: BTreeMap::from([("db".to_owned(), vec!["autogen".to_owned()])]),
        excluded: BTreeMap::new(),
        protocol: protocol.to_owned(),
        udp: UdpSettings { bind: "127.0.0.1".to_owned(), datagrams_max: 1000, read_buffer: 0 },
        address: address.to_owned(),
        with_tokens: false,
        path: String::new(),
        of_each_member: false,
        interval: Duration::from_millis(200),
    }
}

/// Has the scripts write to the InfluxDB at a URL.
fn with(url: &str, subscriptions: Option<Subscriptions>) -> impl FnOnce(&mut Options) {
    let settings = Settings { urls: vec![url.to_owned()], ..Settings::default() };
    let cluster = Cluster::new(settings).expect("settings");
    move |options| {
        options.influx = InfluxClusters::new("here".into());
        options.influx.add("here".into(), cluster, subscriptions);
    }
}

async fn define(member: &Member, script: &str) {
    let status = catalog::Status::Enabled;
    let new = engine::NewTask { id: "t".into(), script: script.into(), status, ..Default::default() };
    member.engine.create_task(new).await.expect("a task");
}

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
    let member = Member::open_with(dir.path(), with(&influxd.url, None)).await;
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
    let member = Member::open_with(dir.path(), with(&influxd.url, None)).await;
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
    let member = Member::open_with(dir.path(), with(&influxd.url, None)).await;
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
    let member = Member::open_with(dir.path(), with(&influxdb.url(), None)).await;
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

/// The number of points of a measurement that the task has counted.
async fn counted(member: &Member, measurement: &str) -> i64 {
    let rows = member.rows("t", "n").await;
    let mut rows = rows.iter().map(|row| serde_json::from_str::<Value>(row).expect("JSON"));
    let row = rows.find(|row| row["name"] == measurement);
    row.and_then(|row| row["values"][0][1].as_i64()).unwrap_or_default()
}

/// Writes to InfluxDB until a hundred points in a row arrive. InfluxDB itself drops points while it changes a subscription, some
/// time after it has responded.
async fn flows(influxd: &Influxd, member: &Member, round: &str) {
    let mut sent = Vec::new();
    until_async("a hundred points in a row", async || {
        // Any batch counts, however late it arrives.
        let measurement = format!("{round}_{}", sent.len());
        for _ in 0..100 {
            influxd.write("db", &format!("{measurement} v=1"));
        }

        sent.push(measurement);
        member.engine.settle().await;
        let mut counts = Vec::new();
        for measurement in &sent {
            counts.push(counted(member, measurement).await);
        }

        counts.contains(&100).then_some(()).ok_or(counts)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_subscription_over_udp_survives_both_sides() {
    let Some(mut influxd) = Influxd::start() else { return };
    influxd.post("/query?q=CREATE%20DATABASE%20db", "");
    let dir = tempfile::tempdir().expect("a directory");
    let udp = || Some(subscriptions("udp", "127.0.0.1:0"));
    let member = Member::open_with(dir.path(), with(&influxd.url, udp())).await;
    define(&member, COUNT).await;
    flows(&influxd, &member, "begin").await;
    influxd.stop();
    influxd.start_again();
    flows(&influxd, &member, "influxdb").await;

    // Somebody drops it.
    let name = influxd.rows("SHOW SUBSCRIPTIONS")[0].1[1].as_str().expect("a name").to_owned();
    influxd.rows(&format!("DROP SUBSCRIPTION \"{name}\" ON db.autogen"));
    flows(&influxd, &member, "dropped").await;

    // Stray datagrams do not disrupt the subscription.
    let port = member.listeners.udp_ports().remove(0);
    let stranger = UdpSocket::bind("127.0.0.1:0").expect("a port");
    for datagram in [&b"\xff\xfe\x00 no line protocol"[..], b"", b"m v=1\n m", b"m v=2"] {
        stranger.send_to(datagram, ("127.0.0.1", port.port)).expect("sent");
    }
    let lost = || {
        let port = member.listeners.udp_ports().remove(0);
        port.lost.iter().find(|(reason, _)| *reason == "unreadable").map(|(_, lost)| *lost)
    };
    until("two to be refused", || lost() == Some(2)).await;
    flows(&influxd, &member, "strangers").await;

    // The next process has the same port, so that what InfluxDB sends arrives from the beginning.
    member.crash().await;
    let member = Member::open_with(dir.path(), with(&influxd.url, udp())).await;
    until("the port to be open", || !member.listeners.udp_ports().is_empty()).await;
    assert_eq!(member.listeners.udp_ports()[0].port, port.port);
    flows(&influxd, &member, "restart").await;
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_subscription_has_a_token_for_its_database() {
    let Some(influxd) = Influxd::start() else { return };
    influxd.post("/query?q=CREATE%20DATABASE%20db", "");
    let dir = tempfile::tempdir().expect("a directory");
    let subscriptions = Subscriptions { with_tokens: true, ..subscriptions("http", "127.0.0.1:1") };
    let member = Member::open_with(dir.path(), with(&influxd.url, Some(subscriptions))).await;
    let destination = || {
        let rows = influxd.rows("SHOW SUBSCRIPTIONS");
        rows.first().and_then(|(_, row)| row[3][0].as_str().map(str::to_owned))
    };
    until("a subscription", || destination().is_some()).await;

    let url = destination().expect("a URL");
    let token = url.strip_prefix("http://~subscriber:").and_then(|rest| rest.strip_suffix("@127.0.0.1:1"));
    let token = token.unwrap_or_else(|| panic!("{url} has no token"));
    for (token, database, expected) in [
        (token, "db", true),
        (token, "other", false),
        ("", "db", false),
        (&token[1..], "db", false),
        ("ö", "db", false),
    ] {
        assert_eq!(member.engine.is_subscription_token(token, database), expected, "{token} {database}");
    }
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn subscriptions_are_renewed_on_request() {
    let Some(mut influxd) = Influxd::start() else { return };
    let dir = tempfile::tempdir().expect("a directory");
    let rarely =
        Subscriptions { interval: Duration::from_secs(3600), ..subscriptions("http", "127.0.0.1:1") };
    let member = Member::open_with(dir.path(), with(&influxd.url, Some(rarely))).await;
    until("the first check", || member.engine.influx_views()[0].answers == Some(true)).await;
    influxd.post("/query?q=CREATE%20DATABASE%20db", "");
    member.listeners.renew_subscriptions().await.expect("InfluxDB responds");
    assert_eq!(influxd.rows("SHOW SUBSCRIPTIONS").len(), 1);

    influxd.stop();
    let error = member.listeners.renew_subscriptions().await.expect_err("InfluxDB is away").to_string();
    assert!(error.starts_with("cannot subscribe to the InfluxDB here: "), "{error}");
    member.stop().await;
}

/// The URLs of the first subscription.
fn destinations_at(influxd: &Influxd) -> Vec<String> {
    let rows = influxd.rows("SHOW SUBSCRIPTIONS");
    let urls = rows.first().and_then(|(_, row)| row[3].as_array().cloned());
    urls.unwrap_or_default().iter().filter_map(|url| url.as_str().map(str::to_owned)).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_subscription_follows_the_members_between_regular_synchronizations() {
    let Some(influxd) = Influxd::start() else { return };
    influxd.post("/query?q=CREATE%20DATABASE%20db", "");
    let dirs = [(); 3].map(|()| tempfile::tempdir().expect("a directory"));
    let peers = support::cluster::three();
    let open = async |number: usize, port: u16| {
        let address = format!("127.0.0.1:{port}");
        let rarely = Subscriptions { interval: Duration::from_secs(3600), ..subscriptions("http", &address) };
        let configure = |options: &mut Options| {
            support::cluster::clustered(options, number, &peers);
            options.cluster.as_mut().expect("a cluster").bootstrap_expect = 2;
            with(&influxd.url, Some(rarely))(options);
        };
        Member::open_with(dirs[number - 1].path(), configure).await
    };
    let has_ports = async |ports: &[u16]| {
        let expected: Vec<String> = ports.iter().map(|port| format!("http://127.0.0.1:{port}")).collect();
        until(&format!("the destinations {expected:?}"), || {
            let found = destinations_at(&influxd);
            (found == expected).then_some(()).ok_or(found)
        })
        .await;
    };
    let mut members = futures::future::join_all([open(1, 1), open(2, 2)]).await;
    has_ports(&[1, 2]).await;
    members.push(open(3, 3).await);
    has_ports(&[1, 2, 3]).await;

    // A member returns with the address of another, as behind a load balancer.
    support::formed(&members).await;
    members.pop().expect("three members").stop().await;
    members.push(open(3, 2).await);
    has_ports(&[1, 2]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_subscription_over_udp_has_a_port_on_each_member() {
    let Some(influxd) = Influxd::start() else { return };
    influxd.post("/query?q=CREATE%20DATABASE%20db", "");
    let dirs = [(); 3].map(|()| tempfile::tempdir().expect("a directory"));
    let url = influxd.url.clone();
    let subscribe = |options: &mut Options| with(&url, Some(subscriptions("udp", "127.0.0.1:0")))(options);
    let mut members = support::three(&dirs, subscribe).await;
    define(&members[0], COUNT).await;
    let destinations = || destinations_at(&influxd);
    until("three destinations", || destinations().len() == 3).await;
    let count = influxd.rows("SHOW SUBSCRIPTIONS").len();
    assert_eq!(count, 1, "each further one would send the points again");
    let ports = |member: &Member| format!("udp://127.0.0.1:{}", member.listeners.udp_ports()[0].port);
    let mut expected: Vec<String> = members.iter().map(ports).collect();
    expected.sort();
    assert_eq!(destinations(), expected);
    for round in 0.. {
        flows(&influxd, &members[0], &format!("all_{round}")).await;
        if members.iter().all(|member| member.listeners.udp_ports()[0].points > 0) {
            break;
        }
        assert!(round < 20, "a member gets nothing");
    }

    // Points sent to a member that is down would be lost.
    let left = members.pop().expect("three");
    left.stop().await;
    until("two destinations", || destinations().len() == 2).await;
    flows(&influxd, &members[0], "two").await;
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
    let member = Member::open_with(dir.path(), with(&influxdb.url(), None)).await;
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
