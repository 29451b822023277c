//! What receivers get from a single server when inhibitors, silences and operators interfere with an alert.

use alert_types::HandlerSpec;
use alerting::record::SelectedAlert;
use catalog::Status;
use catalog::received::RECEIVED;
use engine::TaskChange;
use model::Level;
use serde_json::json;
use tempfile::TempDir;
use test_engine::receivers::{
    CRITICAL, OK, Receivers, TOPIC, WARNING, alert_script, group_id, handler, point, prometheus_alert,
    silence,
};
use test_engine::{Member, until};

/// A node that changes the number of the alert node behind it.
const INSERTED: &str = "|where(lambda: \"v\" > 0)";

struct Server {
    member: Member,
    receivers: Receivers,
    /// The timestamp of the last point.
    seconds: u64,
    dir: TempDir,
}

impl Server {
    async fn start() -> Server {
        let dir = tempfile::tempdir().expect("a directory");
        Server { member: Member::open(dir.path()).await, receivers: Receivers::start(), seconds: 0, dir }
    }

    /// With the task `t`, which posts to the receiver `script`. `more` are further properties of its alert node.
    async fn with_task(more: &str) -> Server {
        let server = Server::start().await;
        server.member.define("t", &server.script("", more)).await;
        server
    }

    /// With a task `t` whose alerts are inhibited by those of the measurement `up`.
    async fn with_inhibitor() -> Server {
        let server = Server::with_task(".category('service')").await;
        let inhibitor = alert_script("up", "") + ".inhibit('service', 'host').topic('hosts')";
        server.member.define("hosts", &inhibitor).await;
        server
    }

    fn script(&self, before: &str, more: &str) -> String {
        format!("{}{more}.post('{}')", alert_script("m", before), self.receivers.url("script"))
    }

    async fn define_handler(&self, topic: &str, spec: HandlerSpec) {
        self.member.engine.define_handler(topic, spec).await.expect("a valid handler");
    }

    /// Writes a point, and waits until its events are in their topics.
    async fn write_to(&mut self, measurement: &str, host: &str, level: &str) {
        self.seconds += 10;
        self.member.write(&point(measurement, host, level, self.seconds)).await;
        self.member.engine.settle().await;
    }

    async fn write(&mut self, level: &str) {
        self.write_to("m", "a", level).await;
    }

    async fn edit(&self, script: String) {
        let change = TaskChange { script: Some(script), ..TaskChange::default() };
        self.member.engine.update_task("t", change).await.expect("a valid script");
    }

    async fn reload(&self) {
        self.member.engine.reload_task("t", false).await.expect("it starts");
    }

    async fn disable_and_enable(&self) {
        for status in [Status::Disabled, Status::Enabled] {
            let change = TaskChange { status: Some(status), ..TaskChange::default() };
            self.member.engine.update_task("t", change).await.expect("it exists");
        }
    }

    /// Waits until no notification is held back or pending.
    async fn reconciled(&self) {
        self.member.engine.settle().await;
        until("the planner", || {
            self.member.engine.catalog().alerting().unsettled(engine::clock::wall()).pop().is_none()
        })
        .await;
        self.delivered().await;
    }

    /// Waits until no group or delivery is pending.
    async fn delivered(&self) {
        until("groups", || self.member.engine.catalog().alerting().outbox.windows.is_empty()).await;
        self.member.delivered().await;
    }

    /// The levels that `script` has got for host `a` once nothing is pending.
    async fn levels(&self) -> Vec<String> {
        self.delivered().await;
        self.receivers.levels("script", "a")
    }

    /// Checks all levels that `script` gets for host `a`, and stops.
    async fn end(self, expected: &[&str]) {
        self.reconciled().await;
        assert_eq!(self.levels().await, expected);
        self.member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_alert_that_outlasts_its_inhibitor_is_sent() {
    let mut server = Server::with_inhibitor().await;
    server.write_to("up", "a", CRITICAL).await;
    server.write(CRITICAL).await;
    assert_eq!(server.levels().await, [""; 0]);
    server.write_to("up", "a", OK).await;
    server.end(&[CRITICAL]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_resolved_inhibitor_releases_its_alerts_until_it_fires_again() {
    let mut server = Server::with_inhibitor().await;
    for (measurement, host) in [("up", "a"), ("up", "ab"), ("m", "a"), ("m", "ab")] {
        server.write_to(measurement, host, CRITICAL).await;
    }

    let alerts =
        vec![SelectedAlert { topic: "hosts".into(), id: "a".into(), task: None, level: Level::Critical }];
    server.member.engine.resolve(alerts, "ann".into(), String::new()).await.expect("it is firing");
    server.receivers.wait_for("script", "a", CRITICAL).await;
    server.write_to("up", "a", CRITICAL).await;
    server.write(WARNING).await;
    assert_eq!(server.levels().await, [CRITICAL]);
    assert_eq!(server.receivers.levels("script", "ab"), [""; 0]);
    server.member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recovery_is_sent_during_an_inhibition() {
    let mut server = Server::with_inhibitor().await;
    server.write(CRITICAL).await;
    server.write_to("up", "a", CRITICAL).await;
    server.write(OK).await;
    assert_eq!(server.levels().await, [CRITICAL, OK]);
    server.write_to("up", "a", OK).await;
    server.end(&[CRITICAL, OK]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recovery_is_sent_once_and_during_a_silence() {
    let mut server = Server::with_task(&format!(".topic('{TOPIC}')")).await;
    for (topic, spec) in server.receivers.routes() {
        server.define_handler(topic, spec).await;
    }

    server.write(CRITICAL).await;
    server.reconciled().await;
    server.member.engine.put_silence(silence("a"), None).await.expect("a valid silence");
    server.write(OK).await;
    assert_eq!(server.levels().await, [CRITICAL, OK]);
    assert_eq!(server.receivers.violations(&server.member.engine.catalog()), [""; 0]);

    server.disable_and_enable().await;
    server.member.engine.end_silence("a", None).await.expect("it exists");
    server.reconciled().await;
    for receiver in ["topic", "published", "escalated"] {
        assert_eq!(server.receivers.levels(receiver, "a"), [CRITICAL, OK], "{receiver}");
    }

    assert_eq!(server.receivers.levels("grouped", &group_id("a")), [CRITICAL, OK]);
    server.end(&[CRITICAL, OK]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_alert_that_began_in_a_silence_is_sent_after_it_despite_a_task_restart() {
    let mut server = Server::with_task("").await;
    server.member.engine.put_silence(silence("a"), None).await.expect("a valid silence");
    server.write(CRITICAL).await;
    server.disable_and_enable().await;
    server.write(CRITICAL).await;
    assert_eq!(server.levels().await, [""; 0]);
    server.member.engine.end_silence("a", None).await.expect("it exists");
    server.end(&[CRITICAL]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_alert_recovers_after_a_node_was_inserted() {
    for is_reloaded in [false, true] {
        let mut server = Server::with_task("").await;
        server.write(CRITICAL).await;
        server.member.delivered().await;
        server.edit(server.script(INSERTED, "")).await;

        if is_reloaded {
            server.reload().await;
        } else {
            server.disable_and_enable().await;
        }

        server.write(OK).await;
        server.end(&[CRITICAL, OK]).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_alert_keeps_its_receiver_when_another_alert_node_takes_its_number() {
    for (is_inserted, is_reloaded) in [(true, true), (true, false), (false, true), (false, false)] {
        let mut server = Server::start().await;
        let script = |has_other: bool| {
            let other = format!("{}.post('{}')\n", alert_script("n", ""), server.receivers.url("other"));
            let own = server.script("", &format!(".topic('{TOPIC}')"));
            if has_other { other + &own } else { own }
        };
        let before = script(!is_inserted);
        let after = script(is_inserted);

        server.member.define("t", &before).await;
        server.write(CRITICAL).await;
        server.write_to("m", "b", CRITICAL).await;
        server.member.delivered().await;
        server.edit(after).await;

        if is_reloaded {
            server.reload().await;
        } else {
            server.disable_and_enable().await;
        }

        server.write(OK).await;
        let alerts =
            vec![SelectedAlert { topic: TOPIC.into(), id: "b".into(), task: None, level: Level::Critical }];
        server.member.engine.resolve(alerts, "ann".into(), String::new()).await.expect("it is firing");
        server.reconciled().await;
        assert_eq!(server.receivers.levels("script", "b"), [CRITICAL, OK], "{is_inserted} {is_reloaded}");
        assert!(server.receivers.accepted("other").is_empty(), "{is_inserted} {is_reloaded}");
        server.end(&[CRITICAL, OK]).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pending_notifications_of_removed_alert_nodes_keep_their_receivers() {
    let mut server = Server::start().await;
    let names = ["x", "y", "z"];
    let nodes =
        names.map(|name| format!("{}.post('{}')\n", alert_script(name, ""), server.receivers.url(name)));
    server.receivers.set_down(true);
    server.member.define("t", &nodes.concat()).await;

    for name in names {
        server.write_to(name, name, CRITICAL).await;
    }

    for first in [1, 2] {
        server.edit(nodes[first..].concat()).await;
        server.reload().await;
    }

    server.receivers.set_down(false);
    server.reconciled().await;
    for name in names {
        let ids: Vec<String> =
            server.receivers.accepted(name).into_iter().map(|notification| notification.id).collect();
        assert_eq!(ids, [name]);
    }

    server.member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pending_notifications_keep_their_receiver_when_a_handler_is_inserted() {
    let mut server = Server::with_task("").await;
    server.receivers.set_down(true);
    server.write(CRITICAL).await;
    server.edit(server.script("", &format!(".post('{}')", server.receivers.url("added")))).await;
    server.reload().await;
    server.write_to("m", "b", CRITICAL).await;
    server.receivers.set_down(false);
    server.reconciled().await;

    let added: Vec<String> =
        server.receivers.accepted("added").into_iter().map(|notification| notification.id).collect();
    assert_eq!(added, ["b"]);
    server.end(&[CRITICAL]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_resolved_alert_fires_again_with_its_next_bad_point() {
    let mut server = Server::with_task("").await;
    server.write(CRITICAL).await;
    let alerts = vec![SelectedAlert {
        topic: "main:t:alert2".into(),
        id: "a".into(),
        task: None,
        level: Level::Critical,
    }];
    server.member.engine.resolve(alerts, "ann".into(), String::new()).await.expect("it is firing");
    assert_eq!(server.levels().await, [CRITICAL, OK]);
    server.write(CRITICAL).await;
    server.write(CRITICAL).await;
    server.end(&[CRITICAL, OK, CRITICAL]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_alert_keeps_its_start_time_when_its_task_or_the_server_restarts() {
    let mut server = Server::start().await;
    server.member.define("t", &server.script("", "").replace(".stateChangesOnly()", "")).await;
    server.write(CRITICAL).await;
    server.write(CRITICAL).await;
    server.disable_and_enable().await;
    server.write(CRITICAL).await;
    server.member.stop().await;
    server.member = Member::open(server.dir.path()).await;
    server.write(CRITICAL).await;
    server.reconciled().await;

    let accepted = server.receivers.accepted("script");
    let seconds: Vec<i64> =
        accepted.iter().map(|notification| notification.duration / 1_000_000_000).collect();
    assert_eq!(seconds, [0, 10, 20, 30]);
    server.member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_an_alert_that_stays_critical_and_unacknowledged_is_escalated() {
    let escalate = |after: &str| HandlerSpec {
        matching: "level() == CRITICAL".into(),
        ..handler("escalate", "escalate", json!({"after": after, "topic": "boss"}))
    };
    let mut server = Server::with_task(&format!(".topic('{TOPIC}')")).await;
    server.define_handler(TOPIC, escalate("1h")).await;
    server.define_handler("boss", server.receivers.post("boss")).await;

    for host in ["acknowledged", "recovered", "warning", "a"] {
        server.write_to("m", host, CRITICAL).await;
    }

    let alerts = vec![SelectedAlert {
        topic: TOPIC.into(),
        id: "acknowledged".into(),
        task: None,
        level: Level::Critical,
    }];
    server.member.engine.acknowledge(alerts, "ann".into(), String::new(), None).await.expect("it is firing");
    server.write_to("m", "recovered", OK).await;
    server.write_to("m", "warning", WARNING).await;

    // The shorter time applies to the timers that are running.
    server.member.engine.replace_handler(TOPIC, "escalate", escalate("1ms")).await.expect("a valid handler");
    server.receivers.wait_for("boss", "a", CRITICAL).await;
    server.write(OK).await;
    server.member.delivered().await;

    let accepted = server.receivers.accepted("boss");
    let escalated: Vec<_> =
        accepted.iter().map(|notification| (&*notification.id, &*notification.level)).collect();
    assert_eq!(escalated, [("a", CRITICAL), ("a", OK)]);
    server.member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_alert_from_two_prometheus_servers_does_not_flap() {
    let server = Server::start().await;
    server.define_handler(RECEIVED, server.receivers.post("topic")).await;
    let now = engine::clock::wall();
    let send = async |reports: &[(i64, i64)]| {
        for &(start, end) in reports {
            server.member.engine.receive_alerts(prometheus_alert(now, start, end)).await.expect("accepted");
        }
        server.reconciled().await;
        server.receivers.levels("topic", "Down")
    };

    // The second server evaluates its rules 7 seconds after the first. Both repeat the end of an alert.
    assert_eq!(send(&[(-300, 900), (-293, 900), (-300, 900)]).await, [CRITICAL]);
    assert_eq!(send(&[(-300, -100), (-293, -93), (-300, -100)]).await, [CRITICAL, OK]);
    assert_eq!(send(&[(-10, 900), (-293, -93), (-3, 900)]).await, [CRITICAL, OK, CRITICAL]);
    server.member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recoveries_and_small_rules_are_accepted_beside_alerts_that_exceed_the_limit() {
    let server = Server::start().await;
    let engine = &server.member.engine;
    let now = engine::clock::wall();
    let named = |id: usize| {
        let (mut event, until) = prometheus_alert(now, -300, 900).remove(0);
        std::sync::Arc::make_mut(&mut event).state.id = id.to_string();
        (event, until)
    };

    engine.receive_alerts(prometheus_alert(now, -300, 900)).await.expect("accepted");
    engine.receive_alerts((1..catalog::received::RECEIVED_MAX).map(named).collect()).await.expect("accepted");
    assert!(engine.receive_alerts([vec![named(0)], prometheus_alert(now, -300, -1)].concat()).await.is_err());
    assert_eq!(engine.catalog().alerting().topics.level(RECEIVED, "Down"), Level::Ok);

    engine.receive_alerts(vec![named(0)]).await.expect("it takes the place of the recovered alert");
    let (mut of_other_rule, until) = named(100_000);
    std::sync::Arc::make_mut(&mut of_other_rule).name = "Other".into();
    assert!(engine.receive_alerts(vec![(of_other_rule, until), named(100_001)]).await.is_err());
    assert_eq!(engine.catalog().alerting().topics.level(RECEIVED, "100000"), Level::Critical);
    assert!(engine.catalog().deadline("100001").is_none());
    server.member.stop().await;
}
