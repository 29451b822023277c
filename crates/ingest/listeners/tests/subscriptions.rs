//! Subscriptions to a real InfluxDB, over UDP and HTTP, while it or the members restart.

use engine::{Options, Subscriptions, UdpSettings};
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::UdpSocket;
use std::time::Duration;
use test_engine::{Member, until, with_influxdb};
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
        is_assumed: false,
    }
}

async fn define(member: &Member, script: &str) {
    let status = catalog::Status::Enabled;
    let new = engine::NewTask { id: "t".into(), script: script.into(), status, ..Default::default() };
    member.engine.create_task(new).await.expect("a task");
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
    let member = Member::open_with(dir.path(), with_influxdb(&influxd.url, udp())).await;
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
    let member = Member::open_with(dir.path(), with_influxdb(&influxd.url, udp())).await;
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
    let member = Member::open_with(dir.path(), with_influxdb(&influxd.url, Some(subscriptions))).await;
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
    let rarely = Subscriptions { interval: Duration::from_hours(1), ..subscriptions("http", "127.0.0.1:1") };
    let member = Member::open_with(dir.path(), with_influxdb(&influxd.url, Some(rarely))).await;
    until("the first check", || member.engine.influx_views()[0].answers == Some(true)).await;
    influxd.post("/query?q=CREATE%20DATABASE%20db", "");
    member.listeners.renew_subscriptions().await.expect("InfluxDB responds");
    assert_eq!(influxd.rows("SHOW SUBSCRIPTIONS").len(), 1);

    influxd.stop();
    let error = member.listeners.renew_subscriptions().await.expect_err("InfluxDB is away").to_string();
    assert!(error.starts_with("cannot subscribe to the InfluxDB here: "), "{error}");
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_assumed_influxdb_is_expected_once_it_has_responded() {
    let Some(mut influxd) = Influxd::start() else { return };
    influxd.post("/query?q=CREATE%20DATABASE%20db", "");
    influxd.stop();
    let url = influxd.url.clone();
    let dir = tempfile::tempdir().expect("a directory");
    let open = async |is_assumed: bool| {
        let settings = Subscriptions { is_assumed, ..subscriptions("http", "127.0.0.1:1") };
        let member = Member::open_with(dir.path(), with_influxdb(&url, Some(settings))).await;
        until("a failed request", || member.engine.influx_views()[0].answers == Some(false)).await;
        member
    };
    let is_expected = |member: &Member| {
        let clusters = member.engine.host.effects.influx.load();
        member.engine.expects_influxdb(clusters.get("here").expect("an InfluxDB"))
    };

    let configured = open(false).await;
    assert!(is_expected(&configured));
    configured.stop().await;

    let member = open(true).await;
    assert!(!is_expected(&member));
    influxd.start_again();
    until("a subscription", || member.engine.subscriptions() == 1).await;
    until("the response to be recorded", || dir.path().join("influxdb-seen").exists()).await;
    influxd.stop();
    member.stop().await;

    let restarted = open(true).await;
    assert!(is_expected(&restarted));
    restarted.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn datagrams_are_read_while_a_flush_is_under_way() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open(dir.path()).await;
    define(&member, COUNT).await;
    let address = format!("127.0.0.1:{}", test_support::free_port());
    let source = listeners::Source {
        kind: "udp",
        address: address.clone(),
        place: ("db".to_owned(), "autogen".to_owned()),
        decode: std::sync::Arc::new(|datagram, lines| {
            lines.extend_from_slice(datagram);
            Ok(None)
        }),
    };
    let settings = UdpSettings { datagrams_max: 1, ..UdpSettings::default() };
    member.listeners.listen_udp(&source, &settings).expect("a free port");

    let log = member.engine.disk().0;
    log.slow_down(Duration::from_millis(500));
    let before = log.stats().syncs;
    let sender = UdpSocket::bind("127.0.0.1:0").expect("a port");
    for sent in 1..=20 {
        sender.send_to(b"m v=1", &address).expect("sent");
        until("the datagram to be written", || member.listeners.inputs()[0].points == sent).await;
    }
    let flushes = log.stats().syncs - before;
    assert!(flushes < 20, "{flushes} flushes");

    log.slow_down(Duration::ZERO);
    until_async("all points", async || counted(&member, "m").await == 20).await;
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
    let peers = test_engine::cluster::three();
    let open = async |number: usize, port: u16| {
        let address = format!("127.0.0.1:{port}");
        let rarely = Subscriptions { interval: Duration::from_hours(1), ..subscriptions("http", &address) };
        let configure = |options: &mut Options| {
            test_engine::cluster::clustered(options, number, &peers);
            options.cluster.as_mut().expect("a cluster").bootstrap_expect = 2;
            with_influxdb(&influxd.url, Some(rarely))(options);
        };
        Member::open_with(dirs[number - 1].path(), configure).await
    };
    let mut members = futures::future::join_all([open(1, 1), open(2, 2)]).await;
    until("the cluster's version", || !members[0].engine.subscription_query().is_empty()).await;
    let query = members[0].engine.subscription_query();
    let has_ports = async |ports: &[u16]| {
        let url = |port| format!("http://127.0.0.1:{port}{query}");
        let expected: Vec<String> = ports.iter().map(url).collect();
        until(&format!("the destinations {expected:?}"), || {
            let found = destinations_at(&influxd);
            (found == expected).then_some(()).ok_or(found)
        })
        .await;
    };
    has_ports(&[1, 2]).await;
    members.push(open(3, 3).await);
    has_ports(&[1, 2, 3]).await;

    // A member returns with the address of another, as behind a load balancer.
    test_engine::formed(&members).await;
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
    let subscribe =
        |options: &mut Options| with_influxdb(&url, Some(subscriptions("udp", "127.0.0.1:0")))(options);
    let mut members = test_engine::three(&dirs, subscribe).await;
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
