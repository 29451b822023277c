//! Reading a routing file. `node/tests/routing` compares the tree with `amtool`.

use crate::{labels, routes};
use model::Level;
use routing::{Findings, Routes, secrets};
use serde_json::{Value, json};

fn file(more: Value) -> Value {
    let mut file = json!({ "route": { "receiver": "a" }, "receivers": [{ "name": "a" }, { "name": "b" }] });
    file.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    file
}

#[test]
fn an_alert_ends_in_the_first_match_unless_that_continues() {
    let tree = routes(file(json!({ "route": { "receiver": "a", "routes": [
        { "matchers": ["team=~\"db|web\""], "receiver": "b", "continue": true },
        { "match": { "team": "db" }, "routes": [{ "matchers": ["{zone!=\"\", x=\"1,2\"}"], "receiver": "b" }] },
        { "match_re": { "team": "d.*" }, "receiver": "b" },
    ] } })));

    for (given, expected) in [
        ("", "a"),
        ("team=web", "b"),
        ("team=db", "b,a"),
        ("team=db zone=eu x=1,2", "b,b"),
        ("team=odd", "a"),
    ] {
        assert_eq!(tree.receivers_of(&labels(given)).join(","), expected, "{given}");
    }
}

#[test]
fn all_problems_are_reported_with_their_places() {
    let (_, Findings { errors: problems, .. }) = Routes::read(file(json!({
        "route": { "receiver": "a", "group_wiat": "1s", "routes": [
            { "receiver": "c", "repeat_interval": "5m1h", "matchers": ["team"], "mute_time_intervals": ["night"] },
        ] },
        "time_intervals": [{ "name": "x", "time_intervals": [{ "location": "Mars", "weekdays": ["friday:someday"] }] }],
        "tracking": {},
    })));
    let mut paths: Vec<String> = problems.iter().map(|problem| problem.path.join(".")).collect();
    paths.sort();

    let expected = [
        "route.group_wiat",
        "route.routes.0.matchers.0",
        "route.routes.0.mute_time_intervals.0",
        "route.routes.0.receiver",
        "route.routes.0.repeat_interval",
        "time_intervals.0.time_intervals.0.location",
        "time_intervals.0.time_intervals.0.weekdays.0",
        "tracking",
    ];
    assert_eq!(paths, expected);
    assert!(problems.iter().any(|problem| problem.message.ends_with("did you mean group_wait?")));
}

#[test]
fn time_intervals_follow_the_local_clock() {
    let hours = json!([{ "start_time": "09:00", "end_time": "17:00" }]);
    let tree = routes(file(json!({ "time_intervals": [
        { "name": "office", "time_intervals": [{ "times": hours, "weekdays": ["monday:friday"], "location": "Europe/Berlin" }] },
        { "name": "weekend", "time_intervals": [{ "weekdays": ["friday:monday"], "years": ["2029"] }] },
        { "name": "closing", "time_intervals": [{ "days_of_month": ["-2:-1"], "months": ["february"], "years": ["2028"] }] },
    ] })));

    for (time, expected) in [
        ("2027-01-04T07:59:59Z", ""),
        ("2027-01-04T08:00:00Z", "office"),
        ("2027-01-04T16:00:00Z", ""),
        ("2027-07-05T07:00:00Z", "office"),
        ("2027-07-04T12:00:00Z", ""),
        ("2028-02-27T23:59:00Z", ""),
        ("2028-02-29T12:00:00Z", "closing,office"),
        ("2027-02-28T12:00:00Z", ""),
        ("2029-01-04T23:59:59Z", ""),
        ("2029-01-05T00:00:00Z", "weekend"),
        ("2029-01-07T12:00:00Z", "weekend"),
        ("2029-01-08T23:59:59Z", "weekend"),
        ("2029-01-09T00:00:00Z", ""),
    ] {
        let nanos = time.parse::<jiff::Timestamp>().unwrap().as_nanosecond() as i64;
        assert_eq!(tree.intervals_at(nanos).join(","), expected, "{time}");
    }
}

#[test]
fn only_what_version_5_would_misread_needs_version_6() {
    let weekdays = |range: &str| json!({ "time_intervals": [{ "name": "x", "time_intervals": [{ "weekdays": [range] }] }] });
    let template = |text: &str| json!({ "templates": [{ "file": "a.tmpl", "text": text }] });
    let slack = |text: &str| json!({ "receivers": [{ "name": "a", "slack_configs": [{ "text": text }] }] });

    for (more, is_new) in [
        (json!({ "route": { "receiver": "a", "routes": [{ "labels": { "team": "db" } }] } }), true),
        (weekdays("friday:monday"), true),
        (weekdays("sunday:saturday"), false),
        (template(r#"{{ define "a" }}{{ addDuration "1h" now }}{{ end }}"#), true),
        (slack(r#"{{ toDate "2006" "2027" }}"#), true),
        (slack("toDate {{ .CommonLabels.toDate }} {{ dict }}"), false),
    ] {
        assert_eq!(routes(file(more.clone())).version_6_feature().is_some(), is_new, "{more}");
    }
}

#[test]
fn severities_map_to_levels_and_back() {
    let severities =
        routes(file(json!({ "severities": { "critical": ["page", "P1"], "info": ["ticket"] } }))).severities;
    let levels = ["p1", "ticket", "warning", "unknown"].map(|name| severities.level(name));
    assert_eq!(levels, [Level::Critical, Level::Info, Level::Warning, Level::Critical]);
    assert_eq!([Level::Critical, Level::Warning].map(|level| severities.label(level)), ["page", "warning"]);
}

#[test]
fn hidden_secrets_are_restored_by_the_name_of_their_receiver() {
    let receiver = |name: &str| {
        let http = json!({ "basic_auth": { "username": "me", "password": format!("s3cret-{name}") } });
        json!({ "name": name, "webhook_configs": [{ "url": "http://x/s3cret", "http_config": http }] })
    };
    let stored = json!({ "global": { "slack_api_url": "http://s3cret" }, "receivers": [receiver("a"), receiver("b")] });
    let mut shown = secrets::hidden(&stored);
    assert!(!shown.to_string().contains("s3cret"), "{shown}");

    shown["receivers"].as_array_mut().unwrap().reverse();
    let mut renamed = shown.clone();
    assert_eq!(secrets::restore(&mut shown, &stored), []);
    assert_eq!(shown, json!({ "global": stored["global"], "receivers": [receiver("b"), receiver("a")] }));

    renamed["receivers"][0]["name"] = "c".into();
    assert_eq!(secrets::restore(&mut renamed, &stored).len(), 2);
}

#[test]
fn templates_that_no_server_would_store_are_refused() {
    let errors = |more: usize| {
        let template = |name: &str, bytes: usize| json!({ "file": name, "text": "x".repeat(bytes) });
        let templates = [template("a.tmpl", 4 << 20), template("b.tmpl", more)];
        Routes::read(file(json!({ "templates": templates }))).1.errors
    };
    assert!(errors(0).is_empty());
    assert_eq!(errors(1)[0].message, "with b.tmpl, the templates have more than 4 MiB");
}
