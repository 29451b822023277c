//! Overrides of the configuration: applied while tasks run, agreed on by all members, and kept.

use config::Config;
use config::tables::{Mqtt, Slack};
use engine::status::ServiceView;
use engine::{ConfiguredServices, Engine, Options, ServiceFactory, TaskError};
use pipeline::nodes::http_post::Endpoint;
use serde_json::{Value, json};
use std::path::Path;
use std::sync::Arc;
use test_engine::cluster::{Address, clustered};
use test_engine::sink::Sink;
use test_engine::{Member, until};
use test_support::until_async;

const SCRIPT: &str = "stream|from().measurement('m')|alert().crit(lambda: TRUE).slack()";

/// The handler of the script.
const SLACK: &str = "main:t:alert2/slack0";

fn with(options: &mut Options, change: impl FnOnce(&mut Config)) {
    let mut config = Config { data_dir: "/d".into(), ..Config::default() };
    change(&mut config);
    options.services.config = Arc::new(config);

    // As the server does.
    options.configure = ServiceFactory::new(|config, server| {
        // It reads files for some sections.
        let file = config.slack.first().map_or("", |slack| slack.icon_emoji.as_str());
        if file.starts_with('/') && !Path::new(file).exists() {
            return Err(limits::permanent!("cannot read {file}"));
        }

        let endpoints = config.httppost.iter().map(|table| {
            (table.endpoint.clone(), Endpoint { url: table.url.clone(), ..Endpoint::default() })
        });
        let server = pipeline::Server {
            global_handlers: handler::global(config),
            endpoints: endpoints.collect(),
            ..server.clone()
        };

        let services = handler::Services { config: Arc::new(config.clone()), ..Default::default() };
        Ok(ConfiguredServices { server, services, influx: Default::default(), scalers: Default::default() })
    });
}

async fn open(dir: &Path, slack: &str) -> Member {
    let slack = vec![Slack { enabled: true, url: slack.into(), ..Slack::default() }];
    Member::open_with(dir, |options| with(options, |config| config.slack = slack)).await
}

async fn change(
    engine: &Engine,
    section: &str,
    element: Option<&str>,
    change: Value,
) -> Result<Vec<ServiceView>, TaskError> {
    let change = serde_json::from_value(change).expect("a change");
    engine.override_config(section, element, change).await
}

fn url(sink: &Sink) -> String {
    format!("http://{}/hook", sink.address)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn alerts_of_running_tasks_follow_the_current_configuration() {
    let dir = tempfile::tempdir().expect("a directory");
    let first = Sink::start(200);
    let second = Sink::start(200);
    let member = open(dir.path(), &url(&first)).await;
    member.define("t", SCRIPT).await;
    member.write("m v=1 1\n").await;
    until("the first receiver to be notified", || first.accepted().len() == 1).await;

    change(&member.engine, "slack", Some(""), json!({"set": {"url": url(&second)}})).await.expect("it works");
    member.write("m v=2 2\n").await;
    until("the second receiver to be notified", || second.accepted().len() == 1).await;

    // Deliveries that are queued for a dead receiver go to the new one, too.
    second.set_status(500);
    member.write("m v=3 3\n").await;
    until("an attempt", || second.request_count() > 1).await;
    change(&member.engine, "slack", Some(""), json!({"delete": ["url"]})).await.expect("it works");
    until("the first receiver to be notified again", || first.accepted().len() == 2).await;

    second.set_status(200);
    change(&member.engine, "slack", Some(""), json!({"set": {"url": url(&second)}})).await.expect("it works");
    member.crash().await;
    let member = open(dir.path(), &url(&first)).await;
    member.write("m v=4 4\n").await;
    until("the override to outlive the process", || second.accepted().len() == 2).await;
    assert_eq!(first.accepted().len(), 2);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn alerts_wait_for_a_file_that_is_gone_when_the_server_starts() {
    let dir = tempfile::tempdir().expect("a directory");
    let files = tempfile::tempdir().expect("a directory");
    let sink = Sink::start(200);
    let member = open(dir.path(), &url(&sink)).await;
    member.define("t", SCRIPT).await;
    let path = files.path().join("ca.pem");
    let certificate = rcgen::generate_simple_self_signed(["a".to_owned()]).expect("a certificate").cert.pem();
    std::fs::write(&path, &certificate).expect("it is written");
    change(&member.engine, "slack", Some(""), json!({"set": {"ssl-ca": path}})).await.expect("it works");
    member.crash().await;

    std::fs::remove_file(&path).expect("it was there");
    let member = open(dir.path(), &url(&sink)).await;
    member.write("m v=1 1\n").await;
    let complaint = || {
        let status = member.engine.local_status();
        let critical = status.problems.first().filter(|_| !status.healthy);
        critical.map(|problem| problem.what.clone())
    };
    until("the status to say so", || complaint().is_some_and(|what| what.contains(SLACK))).await;
    let what = complaint().expect("it lasts");
    assert!(what.contains(path.to_str().expect("a path in UTF-8")), "{what}");
    until("an attempt", || member.engine.stats().lanes.iter().any(|lane| lane.failed > 0)).await;

    std::fs::write(&path, &certificate).expect("it is written");
    until("the alert", || sink.accepted().len() == 1).await;
    until("the status to be good", || complaint().is_none()).await;
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn overrides_that_were_refused_at_the_start_are_tried_again() {
    let dir = tempfile::tempdir().expect("a directory");
    let files = tempfile::tempdir().expect("a directory");
    let path = files.path().join("template");
    std::fs::write(&path, "").expect("it is written");
    let member = open(dir.path(), "http://127.0.0.1:1/").await;
    let set = json!({"set": {"icon-emoji": path, "channel": "#a"}});
    change(&member.engine, "slack", Some(""), set).await.expect("it works");
    member.crash().await;

    std::fs::remove_file(&path).expect("it was there");
    let member = open(dir.path(), "http://127.0.0.1:1/").await;
    let channel = || member.engine.configuration().borrow().slack[0].channel.clone();
    let problems = member.engine.local_status().problems;
    assert!(
        problems[0].what.contains("ignores the overrides set through the API: failed to"),
        "{problems:?}"
    );
    assert_eq!(channel(), "");
    std::fs::write(&path, "").expect("it is written");
    until_async("the override to be applied again", async || {
        // The member retries when something changes, such as a delivery that fails.
        member.engine.delete_topic("t").await.expect("it is agreed on");
        channel() == "#a"
    })
    .await;
    assert!(member.engine.local_status().healthy);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disabling_a_service_reports_the_handlers_that_need_it() {
    let dir = tempfile::tempdir().expect("a directory");
    let sink = Sink::start(200);
    let member = open(dir.path(), &url(&sink)).await;
    member.define("t", SCRIPT).await;

    for (enabled, needed) in [(false, vec![SLACK]), (true, vec![]), (true, vec![])] {
        let set = json!({"set": {"enabled": enabled}});
        let unusable = change(&member.engine, "slack", Some(""), set).await.expect("as in Kapacitor");
        let handlers: Vec<&String> = unusable.iter().flat_map(|service| &service.handlers).collect();
        assert_eq!(handlers, needed);
        assert!(member.engine.local_status().healthy, "it is what somebody wants");
    }
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_override_that_a_service_refuses_changes_nothing() {
    let dir = tempfile::tempdir().expect("a directory");
    let sink = Sink::start(200);
    let member = open(dir.path(), &url(&sink)).await;
    member.define("t", SCRIPT).await;

    for (section, element, set, expected) in [
        ("slack", "", json!({"ssl-ca": "/nosuch.pem"}), "failed to update configuration slack/: "),
        (
            "mqtt",
            "default",
            json!({"enabled": true, "url": "gopher://x"}),
            "failed to update configuration mqtt/default: ",
        ),
        ("slack", "", json!({"url": ""}), "failed to override configuration slack/: failed validation: "),
    ] {
        let refused = change(&member.engine, section, Some(element), json!({"set": set})).await;
        let error = refused.expect_err("it cannot work").to_string();
        assert!(error.starts_with(expected), "{error}");
    }

    assert_eq!(member.engine.catalog().config_overrides().revision, 0);
    member.write("m v=1 1\n").await;
    until("the alert", || sink.accepted().len() == 1).await;
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_handler_for_all_alerts_is_added_to_running_tasks_which_keep_their_state() {
    let dir = tempfile::tempdir().expect("a directory");
    let sink = Sink::start(200);
    let member = open(dir.path(), &url(&sink)).await;
    let script = "stream|from().measurement('m')|stateCount(lambda: TRUE)
        |alert().message('{{ index .Fields \"state_count\" }} is {{ .Level }}').crit(lambda: TRUE)";
    member.define("t", script).await;
    member.write("m v=1 1\n").await;
    change(&member.engine, "slack", Some(""), json!({"set": {"global": true}})).await.expect("it works");

    // The task has the handler a moment later.
    let mut count = 1;
    until_async("an alert", async || {
        count += 1;
        member.write(&format!("m v=1 {count}\n")).await;
        !sink.accepted().is_empty()
    })
    .await;

    let (_, alert) = sink.accepted().remove(0);
    let went_on = |number| alert.contains(&format!("\"{number} is CRITICAL"));
    assert!((2..=count).any(went_on), "{alert}");
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_task_continues_without_its_endpoint_and_posts_again_when_it_is_back() {
    let dir = tempfile::tempdir().expect("a directory");
    let sink = Sink::start(200);
    let add = json!({"add": {"endpoint": "pager", "url": url(&sink)}});
    let script = "stream|from().measurement('m')|httpPost().endpoint('pager')|httpOut('n')";
    let member = open(dir.path(), "http://a").await;
    let refused = member.try_define("t", script).await.expect_err("there is no endpoint").to_string();
    assert!(refused.starts_with("endpoint 'pager' does not exist"), "{refused}");
    member.engine.delete_task("t").await.expect("deleted");
    change(&member.engine, "httppost", None, add.clone()).await.expect("added");
    member.define("t", script).await;
    assert!(member.engine.posts_to_nowhere().is_empty());
    change(&member.engine, "httppost", None, json!({"remove": ["pager"]})).await.expect("removed");
    let lacking = member.engine.posts_to_nowhere();
    assert!(lacking[0].starts_with("http_post2 of task t posts nothing: "), "{lacking:?}");
    member.stop().await;

    let member = open(dir.path(), "http://a").await;
    member.write("m v=1 1\n").await;
    member.engine.settle().await;
    assert_eq!(member.rows("t", "n").await.len(), 1);
    let running = member.engine.running_task("t").expect("it runs");
    let warnings = member.engine.task_warnings(&running);
    assert!(warnings[0].starts_with("http_post2 posts nothing: endpoint 'pager' does"), "{warnings:?}");
    change(&member.engine, "httppost", None, add).await.expect("added");
    member.write("m v=2 2\n").await;
    until("the post", || !sink.accepted().is_empty()).await;
    assert!(sink.accepted()[0].1.contains("\"1970-01-01T00:00:02Z\",2"), "{:?}", sink.accepted());
    member.stop().await;
}

/// A member of a cluster. The file of the third one has a different broker.
async fn join(dir: &Path, number: usize, addresses: &[Address]) -> Member {
    let member = Member::open_with(dir, |options| {
        clustered(options, number, addresses);
        let broker = Mqtt { name: "own".into(), default: true, ..Mqtt::default() };
        with(options, |config| config.mqtt = if number == 3 { vec![broker] } else { Vec::new() });
    })
    .await;
    until_async("the member to accept writes", async || member.engine.ready().await).await;
    member
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn all_members_have_the_same_overrides() {
    let dirs = [(); 3].map(|()| tempfile::tempdir().expect("a directory"));
    let addresses = test_engine::cluster::three();
    let joined = (1..=3).map(|number| join(dirs[number - 1].path(), number, &addresses));
    let mut members = futures::future::join_all(joined).await;
    let channel = |member: &Member| member.engine.configuration().borrow().slack[0].channel.clone();
    let set = |channel: &str| json!({"set": {"channel": channel}});

    change(&members[1].engine, "slack", Some(""), set("#a")).await.expect("all can use it");
    assert_eq!(members.iter().map(channel).collect::<Vec<_>>(), ["#a"; 3], "it is in force everywhere");

    let broker = json!({"add": {"name": "new", "default": true}});
    let refused =
        change(&members[0].engine, "mqtt", None, broker).await.expect_err("one member cannot use it");
    assert!(
        refused.to_string().ends_with("more than one broker is marked as default (on localhost)"),
        "{refused}"
    );

    let away = members.pop().expect("three members");
    away.crash().await;
    change(&members[0].engine, "slack", Some(""), set("#b")).await.expect("a majority is there");
    members.push(join(dirs[2].path(), 3, &addresses).await);
    until("the one that was away to have it", || members.iter().map(channel).all(|channel| channel == "#b"))
        .await;
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn overrides_have_a_limit_and_can_always_be_removed() {
    let dir = tempfile::tempdir().expect("a directory");
    let open = async |memory| {
        Member::open_with(dir.path(), |options| {
            options.memory = limits::MemoryPlan::new(memory);
            with(options, |_| ());
        })
        .await
    };
    let add = |name: &str, bytes| json!({"add": {"endpoint": name, "url": "http://a", "headers": {"a": "x".repeat(bytes)}}});
    let member = open(1 << 20).await;
    change(&member.engine, "httppost", None, add("one", 3000)).await.expect("it is within the limit");
    let refused = change(&member.engine, "httppost", None, add("two", 2000)).await.expect_err("too much");
    let refused = refused.to_string();
    for part in ["has memory for 4096", "the longest is httppost/one with 30"] {
        assert!(refused.contains(part), "{refused}");
    }
    member.stop().await;

    // A server with less memory still has them, and accepts changes that shrink them.
    let member = open(1 << 18).await;
    let count = |member: &Member| member.engine.configuration().borrow().httppost.len();
    let before = count(&member);
    assert!(change(&member.engine, "smtp", Some(""), json!({"set": {"port": 26}})).await.is_err());
    let shorter = json!({"set": {"headers": {"a": "x".repeat(2000)}}});
    change(&member.engine, "httppost", Some("one"), shorter).await.expect("it is shorter");
    change(&member.engine, "httppost", None, json!({"remove": ["one"]})).await.expect("it is gone");
    assert_eq!(count(&member), before - 1);
    change(&member.engine, "smtp", Some(""), json!({"set": {"port": 26}}))
        .await
        .expect("it is within the limit");
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_secret_of_a_topic_handler_does_not_follow_the_address_of_its_service() {
    let dir = tempfile::tempdir().expect("a directory");
    let sink = Sink::start(200);
    let member = open(dir.path(), &url(&sink)).await;
    let set_url =
        async |url: &str| change(&member.engine, "pagerduty2", Some(""), json!({"set": {"url": url}})).await;
    set_url(&url(&sink)).await.expect("there is no secret yet");

    let options = json!({"routing-key": "s3cret"}).as_object().cloned().expect("an object");
    let handler = alert_types::HandlerSpec::new("pager", "pagerduty2", options);
    member.engine.define_handler("ops", handler).await.expect("a valid handler");
    let error = set_url("http://127.0.0.1:1/").await.expect_err("another host").to_string();
    assert!(error.starts_with("handler ops/pager has a secret"), "{error}");

    set_url(&format!("{}/v2", url(&sink))).await.expect("the same host");
    change(&member.engine, "pagerduty2", Some(""), json!({"delete": ["url"]}))
        .await
        .expect("the file's host");
    member.stop().await;
}
