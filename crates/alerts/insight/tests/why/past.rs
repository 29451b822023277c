//! What `why` and the timeline say of resolved alerts, of thresholds, and of the hosts that a question means.

use super::{SECOND, expect};
use alerting::record::SelectedAlert;
use api_types::NoiseOrder;
use catalog::Command;
use insight::{NOISE_PERIOD, NoiseQuery};
use model::Level;
use serde_json::json;
use std::sync::atomic::{AtomicBool, Ordering};
use test_engine::receivers::{handler, silence};
use test_engine::{Member, change_catalog};
use test_support::http::{Response, Server};
use test_support::until_async;

const RULE: &str = r#"stream|from().measurement('cpu').groupBy('host')
    |sideload().source('table://limits').order('{{ .host }}').field('crit', 85.0)
    |alert().id('{{ index .Tags "host" }}').crit(lambda: "usage_user" > "crit").stateChangesOnly().topic('cpu')"#;

/// Each value is that of a point so many seconds ago.
async fn write(member: &Member, tags: &str, values: &[(i64, u32)]) {
    let now = engine::clock::wall() / SECOND;
    let lines = values.iter().map(|(age, value)| format!("cpu,{tags} usage_user={value} {}\n", now - age));
    member.write(&lines.collect::<String>()).await;
}

async fn expect_timeline(member: &Member, id: &str, expected: &[&str]) {
    until_async(&format!("the timeline of {id}"), async || {
        let timeline = insight::timeline(&member.engine, &member.engine.catalog(), id, "", 1);
        let entries = timeline.occurrences.iter().flat_map(|occurrence| &occurrence.entries);
        let kinds: Vec<&str> = entries.map(|entry| entry.kind.as_str()).collect();
        (kinds == expected).then_some(()).ok_or(format!("{timeline:?}"))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn resolved_alerts_say_who_was_notified_and_why_nobody_was() {
    let dir = tempfile::tempdir().expect("a directory");
    let receiver = Server::start(|_| Response::status(200));
    let member = Member::open_with(dir.path(), |_| ()).await;
    let tree = json!({
        "route": {"receiver": "ops", "group_by": ["host"], "group_wait": "0s", "group_interval": "1s", "routes": [
            {"matchers": ["host=muted"], "mute_time_intervals": ["always"]},
            {"matchers": ["host=dropped"], "receiver": "nobody"},
            {"matchers": ["host=short"], "group_wait": "1h"},
        ]},
        "receivers": [{"name": "ops", "webhook_configs": [{"url": receiver.url()}]}, {"name": "nobody"}],
        "time_intervals": [{"name": "always", "time_intervals": [{"weekdays": ["sunday:saturday"]}]}],
    });
    member.engine.set_routes(tree, false).await.expect("a valid tree");
    member.engine.define_handler("cpu", handler("tree", "route", json!({}))).await.expect("a valid handler");
    member.define("cpu", RULE).await;

    let hosts = ["paged", "muted", "dropped", "short"];
    for host in hosts {
        write(&member, &format!("host={host}"), &[(2, 99)]).await;
    }
    expect_timeline(&member, "paged", &["fired", "delivered"]).await;
    expect_timeline(&member, "muted", &["fired", "held"]).await;
    expect_timeline(&member, "short", &["fired", "waiting"]).await;

    for host in hosts {
        write(&member, &format!("host={host}"), &[(0, 5)]).await;
    }
    expect_timeline(&member, "paged", &["fired", "delivered", "resolved", "delivered"]).await;
    expect_timeline(&member, "short", &["fired", "not-sent", "resolved"]).await;

    let members = [member];
    for cause in [
        ("cpu", "paged", None, "delivered to ops (webhook) at"),
        ("cpu", "muted", Some("held"), "Its route to ops was muted by always"),
        ("cpu", "dropped", Some("no-receiver"), "nobody, which has no integrations"),
        ("cpu", "short", Some("too-short"), "within the group_wait of 1h"),
    ] {
        expect(&members, cause, None).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_obstacle_is_a_stop_only_if_the_alert_never_passed_it() {
    let dir = tempfile::tempdir().expect("a directory");
    let receiver = Server::start(|_| Response::status(200));
    let member = Member::open_with(dir.path(), |_| ()).await;
    let tree = |routes: serde_json::Value| {
        let receivers =
            ["ops", "slow"].map(|name| json!({"name": name, "webhook_configs": [{"url": receiver.url()}]}));
        json!({
            "route": {"receiver": "ops", "group_by": ["host"], "group_wait": "0s", "group_interval": "1s", "routes": routes},
            "receivers": [receivers[0], receivers[1], {"name": "nobody"}],
        })
    };
    let slow =
        |hosts: &str| json!({"matchers": [format!("host=~{hosts}")], "receiver": "slow", "group_wait": "1h"});
    let routes =
        json!([slow("rerouted|acknowledged"), {"matchers": ["host=repaired"], "receiver": "nobody"}]);
    member.engine.set_routes(tree(routes), false).await.expect("a valid tree");
    member.engine.define_handler("cpu", handler("tree", "route", json!({}))).await.expect("a valid handler");
    member.engine.put_silence(silence("released"), None).await.expect("a valid silence");
    member.define("cpu", RULE).await;

    let first_entries = [
        ("rerouted", "waiting"),
        ("acknowledged", "waiting"),
        ("repaired", "not-sent"),
        ("released", "held"),
    ];
    for (host, kind) in first_entries {
        write(&member, &format!("host={host}"), &[(2, 99)]).await;
        expect_timeline(&member, host, &["fired", kind]).await;
    }

    let alert =
        SelectedAlert { topic: "cpu".into(), id: "acknowledged".into(), task: None, level: Level::Critical };
    member.engine.acknowledge(vec![alert], "ann".into(), String::new(), None).await.expect("a firing alert");
    member.engine.set_routes(tree(json!([slow("acknowledged")])), false).await.expect("a valid tree");
    member.engine.end_silence("released", None).await.expect("an active silence");

    let members = [member];
    for host in ["rerouted", "repaired", "released"] {
        expect(&members, ("cpu", host, None, "delivered to ops"), None).await;
    }
    for (host, _) in first_entries {
        write(&members[0], &format!("host={host}"), &[(0, 5)]).await;
    }
    for cause in [
        ("cpu", "rerouted", None, "slow did not get it before the routing tree was changed"),
        ("cpu", "repaired", None, "nobody, which has no integrations"),
        ("cpu", "released", None, "It was held by the silence released"),
        ("cpu", "acknowledged", Some("held"), "slow did not get it, because it was acknowledged first"),
    ] {
        expect(&members, (cause.0, cause.1, cause.2, "and was resolved after"), None).await;
        expect(&members, cause, None).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_occurrence_is_explained_by_its_worst_level_even_without_a_summary() {
    let dir = tempfile::tempdir().expect("a directory");
    let receiver = Server::start(|_| Response::status(200));
    let members = [Member::open_with(dir.path(), |_| ()).await];
    let member = &members[0];
    let mut pager = handler("pager", "post", json!({"url": receiver.url()}));
    pager.matching = "level() == CRITICAL".into();
    member.engine.define_handler("cpu", pager).await.expect("a valid handler");
    member.define("cpu", &format!("{RULE}.warn(lambda: \"usage_user\" > 70)")).await;

    write(member, "host=db1", &[(20, 99), (10, 80), (0, 5)]).await;
    expect(&members, ("cpu", "db1", None, "and was resolved after 20s"), None).await;
    expect(&members, ("cpu", "db1", None, "delivered to pager"), None).await;

    member.engine.reload_task("cpu", true).await.expect("it starts");
    expect(&members, ("cpu", "db1", Some("unknown"), "delivered to pager"), None).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failures_and_holds_after_the_first_delivery_are_named() {
    let dir = tempfile::tempdir().expect("a directory");
    let receiver = Server::start(|request| {
        Response::status(if request.text().contains("resolved") { 503 } else { 200 })
    });
    let members = [Member::open_with(dir.path(), |_| ()).await];
    let member = &members[0];
    let tree = json!({
        "route": {"receiver": "ops", "group_by": ["host"], "group_wait": "0s", "group_interval": "1s"},
        "receivers": [{"name": "ops", "webhook_configs": [{"url": receiver.url()}]}],
        "inhibit_rules": [{"source_matchers": ["host=router"], "target_matchers": ["host=db1"]}],
    });
    member.engine.set_routes(tree, false).await.expect("a valid tree");
    member.engine.define_handler("cpu", handler("tree", "route", json!({}))).await.expect("a valid handler");
    member.define("cpu", RULE).await;

    write(member, "host=db1", &[(2, 99)]).await;
    expect_timeline(member, "db1", &["fired", "delivered"]).await;
    write(member, "host=router", &[(2, 99)]).await;
    expect(&members, ("cpu", "db1", None, "Further notifications are held, because"), None).await;

    expect_timeline(member, "router", &["fired", "delivered"]).await;
    write(member, "host=router", &[(0, 5)]).await;
    expect_timeline(member, "router", &["fired", "delivered", "resolved", "failed"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failing_reminder_is_named_beside_the_first_delivery() {
    let dir = tempfile::tempdir().expect("a directory");
    let has_accepted = AtomicBool::new(false);
    let receiver = Server::start(move |_| {
        Response::status(if has_accepted.swap(true, Ordering::Relaxed) { 503 } else { 200 })
    });
    let member = Member::open_with(dir.path(), |_| ()).await;
    let tree = json!({
        "route": {"receiver": "ops", "group_wait": "0s", "group_interval": "1s", "repeat_interval": "1s"},
        "receivers": [{"name": "ops", "webhook_configs": [{"url": receiver.url()}]}],
    });
    member.engine.set_routes(tree, false).await.expect("a valid tree");
    member.engine.define_handler("cpu", handler("tree", "route", json!({}))).await.expect("a valid handler");
    member.define("cpu", RULE).await;

    write(&member, "host=db1", &[(0, 99)]).await;
    expect(&[member], ("cpu", "db1", None, "A later delivery is failing"), None).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_timeline_and_the_noise_report_say_that_an_isolated_member_is_not_counted() {
    let dir = tempfile::tempdir().expect("a directory");
    let receiver = Server::start(|_| Response::status(200));
    let member = Member::open(dir.path()).await;
    let pager = handler("pager", "post", json!({"url": receiver.url()}));
    member.engine.define_handler("cpu", pager).await.expect("a valid handler");
    member.define("cpu", RULE).await;

    let notes = |member: &Member| {
        let now = engine::clock::wall();
        let order = NoiseOrder::Notifications;
        let query =
            NoiseQuery { period: now - NOISE_PERIOD..now + SECOND, now, filter: None, order, limit: 1 };
        insight::noise(member.engine.catalog().alerting(), &query).notes
    };
    write(&member, "host=db1", &[(0, 99)]).await;
    expect_timeline(&member, "db1", &["fired", "delivered"]).await;
    assert_eq!(notes(&member), [""; 0]);

    // Another member reports that it has sent the same alert.
    member.stop().await;
    change_catalog(dir.path(), |catalog| {
        let reports = catalog.alerting().reports_after(0);
        vec![Command::MergeIsolation { member: 2, fork: 0, reports, now: engine::clock::wall() }]
    });

    let member = Member::open(dir.path()).await;
    expect_timeline(&member, "db1", &["fired", "delivered", "unknown"]).await;
    assert_eq!(notes(&member), ["The notifications that isolated members have sent are not counted."]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn flapping_is_named_while_it_holds_an_alert() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = Member::open_with(dir.path(), |_| ()).await;
    member.define("cpu", &format!("{RULE}.flapping(0.25, 0.5).history(6)")).await;

    let values: Vec<_> = (0..=12).rev().map(|age| (age, if age % 2 == 0 { 99 } else { 5 })).collect();
    write(&member, "host=db1", &values).await;
    expect(&[member], ("cpu", "db1", Some("held"), "It is CRITICAL, but .flapping() holds"), None).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_notifications_of_a_trial_are_withheld() {
    let dir = tempfile::tempdir().expect("a directory");
    let receiver = Server::start(|_| Response::status(200));
    let member = Member::open_with(dir.path(), |options| options.trial = true).await;
    member.define("cpu", RULE).await;
    let pager = handler("pager", "post", json!({"url": receiver.url()}));
    member.engine.define_handler("cpu", pager).await.expect("a valid handler");

    write(&member, "host=db1", &[(0, 99)]).await;
    expect_timeline(&member, "db1", &["fired", "withheld"]).await;
    expect(&[member], ("cpu", "db1", Some("trial"), "The trial withheld it from pager"), None).await;
    assert!(receiver.requests().is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_answer_is_about_the_host_in_question_and_its_own_threshold() {
    let dir = tempfile::tempdir().expect("a directory");
    let members = [Member::open_with(dir.path(), |_| ()).await];
    let member = &members[0];
    let rows = serde_json::from_value(json!({"db03": {"crit": 95}})).expect("rows");
    member.engine.change_table("limits", &rows, false).await.expect("a valid table");
    member.define("cpu", RULE).await;
    member
        .define("pending", &RULE.replace(".stateChangesOnly().topic('cpu')", ".for(5m).topic('other')"))
        .await;
    member.define("memory", &RULE.replace("measurement('cpu')", "measurement('mem')")).await;

    write(member, "host=db03,team=db", &[(0, 88)]).await;
    write(member, "host=web1,team=web", &[(360, 99), (240, 99), (180, 5), (120, 99), (0, 99)]).await;
    for cause in [
        (
            "cpu",
            "db03",
            Some("below-threshold"),
            r#"is 88%. The threshold is 95% for CRITICAL, from the row "db03""#,
        ),
        (
            "pending",
            "web1",
            Some("pending"),
            "85% for CRITICAL, from the script, as the table limits has no row",
        ),
        ("pending", "web1", Some("pending"), "pending before, for 3m at most, and was reset"),
    ] {
        expect(&members, cause, None).await;
    }

    let why = async |matcher: &str| {
        insight::why(&member.engine, "cpu", &[matcher.to_owned()], None).await.expect("an answer")
    };
    assert_eq!(why("team=db").await.group["host"], "db03");
    assert_eq!(why("team=none").await.stop.as_deref(), Some("no-points"));
    assert_eq!(why("host=db3").await.notes[0], "No group has host=db3. Did you mean host=db03?");

    let all =
        insight::why_all(&member.engine, &["host=db03".to_owned()], None, 10, insight::RuleScope::Watching)
            .await
            .expect("an answer");
    assert_eq!(Vec::from_iter(all.rules.iter().map(|why| &*why.task)), ["cpu", "pending"]);
}
