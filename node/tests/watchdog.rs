//! Real servers report their own problems in the built-in topic, and send a heartbeat.

use crate::support::{Server, Site, free_port, until};
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering::Relaxed};
use test_support::http::{self, Response};

/// Ends in the section `[farad]`.
const FAST: &str = "[[influxdb]]\nenabled = false\n[farad]\nself-alert-delay = '300ms'\n";

const BROKEN: &str = "stream|from()|eval(lambda: \"missing\" * 2.0).as('w')";

const FIRED: &[&str] = &["CRITICAL"];
const RESOLVED: &[&str] = &["CRITICAL", "OK"];

/// A webhook that responds with a status that the test can change.
struct Receiver {
    server: http::Server,
    status: Arc<AtomicU16>,
}

impl Receiver {
    fn start(status: u16) -> Receiver {
        let status = Arc::new(AtomicU16::new(status));
        let current = status.clone();
        Receiver { server: http::Server::start(move |_| Response::status(current.load(Relaxed))), status }
    }

    fn attach(&self, server: &Server, topic: &str, id: &str) {
        let handler = json!({"id": id, "kind": "post", "options": {"url": self.server.url()}});
        post(server, &format!("alerts/topics/{topic}/handlers"), &handler);
    }

    /// Waits until the notifications of an alert are exactly these, and returns the last.
    fn expect(&self, id: &str, levels: &[&str]) -> Value {
        until(&format!("{levels:?} for {id}"), || {
            let all: Vec<Value> = self.server.requests().iter().map(http::Request::json).collect();
            let events: Vec<&Value> = all.iter().filter(|event| event["id"] == id).collect();
            let matches =
                events.iter().map(|event| event["level"].as_str()).eq(levels.iter().copied().map(Some));
            events
                .last()
                .filter(|_| matches)
                .map(|event| (*event).clone())
                .ok_or_else(|| json!(all).to_string())
        })
    }
}

fn post(server: &Server, path: &str, body: &Value) {
    let response = server.request("POST", &format!("/kapacitor/v1/{path}"), &body.to_string());
    assert_eq!(response.status, 200, "{}", response.body);
}

fn enable_task(server: &Server, id: &str, script: &str) {
    let dbrps = json!([{"db": "db", "rp": "rp"}]);
    post(
        server,
        "tasks",
        &json!({"id": id, "type": "stream", "dbrps": dbrps, "script": script, "status": "enabled"}),
    );
}

/// A single server, and the receiver of its built-in topic.
fn monitored(configuration: &str) -> (Site, Server, Receiver) {
    let site = Site::new();
    site.configure(configuration);
    let server = site.start();
    let operator = Receiver::start(200);
    operator.attach(&server, "farad", "operator");
    (site, server, operator)
}

#[test]
fn failing_tasks_fire_and_are_resolved() {
    let (site, server, operator) = monitored(FAST);
    enable_task(&server, "double", "stream|from()|eval(lambda: \"v\" * 2.0).as('w')");
    server.write("db", "rp", "m other=1 1");
    let event = operator.expect("task-failing:task=double", FIRED);
    assert!(event["message"].as_str().is_some_and(|text| text.contains("eval2 fails")), "{event}");
    server.write("db", "rp", "m v=1.0 2");
    operator.expect("task-failing:task=double", RESOLVED);

    // The next process resolves what this one has raised.
    enable_task(&server, "broken", BROKEN);
    server.write("db", "rp", "m v=1.0 3");
    operator.expect("task-failing:task=broken", FIRED);
    server.terminate();
    let _server = site.start();
    site.kapacitor(&["disable", "broken"]);
    operator.expect("task-failing:task=broken", RESOLVED);
}

#[test]
fn receivers_that_fail_or_refuse_fire_and_are_resolved() {
    let (_site, server, operator) = monitored(FAST);
    let unavailable = Receiver::start(503);
    let refusing = Receiver::start(404);
    unavailable.attach(&server, "cpu", "unavailable");
    refusing.attach(&server, "farad", "refusing");
    enable_task(&server, "cpu", "stream|from()|alert().crit(lambda: TRUE).topic('cpu')");
    server.write("db", "rp", "m v=1 1");
    let id = "receiver-failing:source_topic=cpu,handler=unavailable";
    operator.expect(id, FIRED);
    unavailable.status.store(200, Relaxed);
    operator.expect(id, RESOLVED);

    // A refused alert is retried, so its receiver fails until it accepts.
    enable_task(&server, "broken", BROKEN);
    server.write("db", "rp", "m v=1 2");
    let id = "receiver-failing:source_topic=farad,handler=refusing";
    operator.expect(id, FIRED);
    refusing.status.store(200, Relaxed);
    operator.expect(id, RESOLVED);
}

#[test]
fn a_silent_subscription_fires_until_points_arrive() {
    let influxdb = Receiver::start(503);
    let (_site, server, operator) =
        monitored(&FAST.replace("enabled = false", &format!("urls = ['{}']", influxdb.server.url())));
    enable_task(&server, "cpu", "stream|from()|httpOut('last')");

    let id = "subscription-silent:database=db,retention_policy=rp";
    operator.expect(id, &["WARNING"]);
    until("the alert to be resolved", || {
        server.write("db", "rp", "m v=1 1");
        operator.server.requests().iter().any(|request| request.json()["level"] == "OK")
    });
}

#[test]
fn points_without_a_retention_policy_end_the_silence_of_autogen() {
    let influxdb = Receiver::start(503);
    let (_site, server, operator) =
        monitored(&FAST.replace("enabled = false", &format!("urls = ['{}']", influxdb.server.url())));
    let script = "dbrp \"db\".\"autogen\"\nstream|from()|httpOut('last')";
    post(&server, "tasks", &json!({"id": "cpu", "script": script, "status": "enabled"}));

    operator.expect("subscription-silent:database=db,retention_policy=autogen", &["WARNING"]);
    until("the alert to be resolved", || {
        server.write("db", "", "m v=1 1");
        operator.server.requests().iter().any(|request| request.json()["level"] == "OK")
    });
}

#[test]
fn refused_series_fire_and_are_resolved() {
    let (_site, server, operator) = monitored(&format!("{FAST}series-memory-max = '64KiB'\n"));
    enable_task(&server, "hosts", "stream|from().groupBy('host')|httpOut('last')");
    let mut hosts = 0..;
    until("the alert", || {
        let lines: String = hosts.by_ref().take(200).map(|host| format!("m,host=h{host} v=1 1\n")).collect();
        let response = server.request("POST", "/kapacitor/v1/write?db=db&rp=rp", &lines);
        let is_partial =
            response.status == 400 && response.body.contains("partial write: series limit exceeded");
        assert!(response.status == 204 || is_partial, "{}", response.body);
        is_partial && !operator.server.requests().is_empty()
    });

    assert!(server.request("GET", "/health", "").body.contains("refuses new series of database db"));
    operator.expect("series-refused:database=db", RESOLVED);
}

#[test]
fn a_cluster_reports_a_dead_member_once_and_an_isolated_member_reports_itself() {
    let sites = Site::cluster(FAST, "shards = 1\nalone-after = '3s'\n");
    let start = |number: usize| sites[number].start_in(&[("KAPACITOR_HOSTNAME", &format!("m{number}"))], &[]);
    let wait_until_ready =
        |server: &Server| until("readiness", || server.request("GET", "/ready", "").status == 200);
    let [survivor, second, third] = [0, 1, 2].map(start);
    for member in [&survivor, &second, &third] {
        wait_until_ready(member);
    }
    let operator = Receiver::start(200);
    operator.attach(&survivor, "farad", "operator");

    third.kill();
    operator.expect("member-down:member=m2", FIRED);
    let third = start(2);
    operator.expect("member-down:member=m2", RESOLVED);
    wait_until_ready(&third);

    second.kill();
    third.kill();
    operator.expect("isolated:member=m0", FIRED);
    let _restarted = [1, 2].map(start);
    operator.expect("isolated:member=m0", RESOLVED);
}

#[test]
fn the_heartbeat_is_sent_only_while_writes_are_accepted_and_its_url_is_not_logged() {
    let switch = Receiver::start(500);
    let settings = format!(
        "{FAST}heartbeat-url = '{}/ping/s3cret'\nheartbeat-interval = '100ms'\n",
        switch.server.url()
    );
    let site = Site::new();
    site.configure(&settings);
    let server = site.start();
    until("a failure to be logged", || site.log().contains("the response was 500"));
    switch.status.store(200, Relaxed);
    let failed = switch.server.requests().len();
    until("more heartbeats", || switch.server.requests().len() > failed + 2);
    let requests = switch.server.requests();
    assert!(requests.iter().all(|request| (request.method(), request.target()) == ("GET", "/ping/s3cret")));
    let topics = server.request("GET", "/kapacitor/v1/alerts/topics", "").body;
    assert!(!topics.contains("farad") && !site.log().contains("s3cret"), "{topics}\n{}", site.log());

    // A member that waits for its cluster accepts no writes.
    let waiting = Site::new();
    let silent = Receiver::start(200);
    waiting.configure(&format!(
        "{}[cluster]\nenabled = true\nbootstrap-expect = 3\nbind-address = '127.0.0.1:{}'\n\
         shared-secret = '0f7b1c9d2e8a4536b7c8d9e0f1a2b3c4'\n[rpc]\nbind-address = '127.0.0.1:{}'\n",
        settings.replace(&switch.server.url(), &silent.server.url()),
        free_port(),
        free_port()
    ));
    let _member = waiting.start();
    until("a heartbeat to be skipped", || waiting.log().contains("this server accepts no writes"));
    assert!(silent.server.requests().is_empty());
}
