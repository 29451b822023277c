//! A trial beside another server, from its first second to the cutover. A second Farad stands in for Kapacitor.

use crate::moving::kapacitorctl;
use crate::support::{Server, Site, lines, until};
use serde_json::{Value, json};
use std::assert_matches;
use std::collections::BTreeMap;
use test_support::http::{self, Request, Response};

const EFFECTS: &str = r#"dbrp "db"."rp"
var data = stream|from().measurement('m')
data|alert().crit(lambda: "v" > 5).stateChangesOnly().post('URL/alert').log('DIR/alerts.log').exec('/usr/bin/touch', 'DIR/ran')
data|httpPost('URL/row')
data|influxDBOut().database('out').flushInterval(10ms)
data|k8sAutoscale().namespace('n').resourceName('web').replicas(lambda: int("v"))
"#;

const SELECT_INTO: &str = r#"dbrp "db"."rp"
batch|query('SELECT mean(v) INTO "db"."rp".rollup FROM "db"."rp".m').period(1s).every(1s)|log()
"#;

const SERVICES: &str = r#"
[farad]
heartbeat-url = "URL/heartbeat"
heartbeat-interval = "1s"
[load]
enabled = true
dir = "DIR/load"
[fluxtask]
enabled = true
task-run-influxdb = "none"
[[influxdb]]
urls = ["URL"]
disable-subscriptions = true
[[kubernetes]]
id = "k"
enabled = true
api-servers = ["URL"]
[[slack]]
enabled = true
default = true
url = "URL/slack"
channel = "ops"
"#;

const SCALE: &str = r#"{"metadata":{"resourceVersion":"1"},"spec":{"replicas":1}}"#;

fn get(server: &Server, path: &str) -> Value {
    let response = server.request("GET", &format!("/kapacitor/v1{path}"), "");
    serde_json::from_str(&response.body).unwrap_or_else(|_| panic!("{response:?}"))
}

fn define(server: &Server, id: &str, script: &str) {
    let task = json!({"id": id, "script": script, "status": "enabled", "dbrps": [{"db": "db", "rp": "rp"}]});
    until("the definition", || {
        let response = server.request("POST", "/kapacitor/v1/tasks", &task.to_string());
        (response.status == 200).then_some(()).ok_or(response)
    });
}

/// The methods and paths of the requests that do more than read.
fn changes(mock: &http::Server) -> Vec<String> {
    let name = |request: &Request| {
        format!("{} {}", request.method(), request.target().split('?').next().unwrap_or_default())
    };
    let is_read = |name: &String| name.ends_with(" /ping") || name.starts_with("GET /apis/");
    mock.requests().iter().map(name).filter(|name| !is_read(name)).collect()
}

#[test]
fn nothing_leaves_a_trial_and_everything_does_after_its_end() {
    let site = Site::new();
    let mock = http::Server::start(|request| match request.target() {
        path if path.starts_with("/apis/") => Response::new(200, &[], SCALE),
        path if path.starts_with("/query") => Response::new(200, &[], r#"{"results":[{}]}"#),
        _ => Response::new(204, &[("X-Influxdb-Version", "2.7.0")], ""),
    });
    let filled =
        |text: &str| text.replace("URL", &mock.url()).replace("DIR/", &site.path("").display().to_string());
    site.save("load/tasks/effects.tick", &filled(EFFECTS));
    site.save("load/tasks/rollup.tick", SELECT_INTO);
    site.configure(&filled(SERVICES));
    let server = site.start_with(&["-trial"]);
    let flux =
        json!({"flux": "option task = {name: \"f\", every: 1s}\nfrom(bucket: \"a\") |> range(start: -1m)"});
    assert_eq!(server.request("POST", "/kapacitor/v1/api/v2/tasks", &flux.to_string()).status, 201);
    let withholds = |server: &Server, kinds: usize| {
        until("each kind of side effect", || {
            server.write("db", "rp", "m v=9");
            let trial = get(server, "/trial");
            (trial["counts"].as_object().map(|counts| counts.len()) == Some(kinds)).then_some(()).ok_or(trial)
        });
    };
    withholds(&server, 7);
    until("all three handlers", || get(&server, "/trial")["counts"]["notification"] == 3);
    assert!(site.try_kapacitor(&["service-tests", "slack"]).stdout.contains("during the trial"));
    let (code, shown) = kapacitorctl(&site, &["trial", "show"]);
    assert!(
        code == 0 && shown.contains("CRITICAL m:nil") && shown.contains("from 1 to 9 replicas"),
        "{shown}"
    );
    assert!(kapacitorctl(&site, &["status"]).1.starts_with("Healthy: yes\nMode: TRIAL"));
    assert!(server.request("GET", "/console/banner", "").body.contains("this is a trial"));

    // Only the command ends it.
    server.terminate();
    let server = site.start();
    withholds(&server, 6);
    assert_eq!(changes(&mock), [""; 0]);
    assert!(!site.path("alerts.log").exists() && !site.path("ran").exists());

    let (code, ended) = kapacitorctl(&site, &["trial", "end", "-notify-all"]);
    assert!(code == 0 && ended.contains("unless silenced or acknowledged: 1 alert"), "{ended}");
    until("the firing alert", || site.path("ran").exists() && lines(&site.path("alerts.log")).len() == 1);
    assert!(lines(&site.path("alerts.log"))[0].contains(r#""columns":["time","v"]"#), "it has its data");
    server.kill();
    let server = site.start_with(&["-trial"]);
    let expected = [
        "POST /alert",
        "POST /row",
        "POST /write",
        "PATCH /apis/",
        " /query",
        "POST /api/v2/query",
        "GET /heartbeat",
    ];
    until("each kind of side effect", || {
        server.write("db", "rp", "m v=9");
        let made = changes(&mock);
        expected
            .iter()
            .all(|name| made.iter().any(|request| request.contains(name)))
            .then_some(())
            .ok_or(made)
    });
    assert!(kapacitorctl(&site, &["status"]).1.contains("has no effect: this cluster is live"));
    assert_eq!(kapacitorctl(&site, &["trial", "end", "-notify-all"]).0, 1);
}

fn threshold(url: &str, measurement: &str, crit: u32) -> String {
    format!(
        "stream|from().measurement('{measurement}').groupBy('host')|alert().id('{{{{ .Tags.host }}}}')\
         .warn(lambda: \"v\" > 2).crit(lambda: \"v\" > {crit}).stateChangesOnly().post('{url}')"
    )
}

/// The levels that a receiver has got, by alert ID.
fn received(receiver: &http::Server) -> BTreeMap<String, String> {
    let mut levels: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for event in receiver.requests().iter().map(Request::json) {
        let text = |name: &str| event[name].as_str().expect("a string").to_owned();
        levels.entry(text("id")).or_default().push(text("level"));
    }
    levels.into_iter().map(|(id, levels)| (id, levels.join(" "))).collect()
}

fn receives(receiver: &http::Server, expected: &[(&str, &str)]) {
    until("the notifications", || {
        let got = received(receiver);
        got.iter()
            .map(|(id, levels)| (id.as_str(), levels.as_str()))
            .eq(expected.iter().copied())
            .then_some(())
            .ok_or(got)
    });
}

#[test]
fn a_live_server_ignores_the_flag() {
    let site = Site::new();
    let receiver = http::Server::start(|_| Response::status(200));
    let server = site.start();
    define(&server, "t", &threshold(&receiver.url(), "m", 5));
    server.terminate();

    let server = site.start_with(&["-trial"]);
    define(&server, "other", "stream|from().measurement('other')");
    server.write("db", "rp", "m,host=a v=9");
    receives(&receiver, &[("a", "CRITICAL")]);
    assert_eq!(get(&server, "/trial")["state"], "none");
}

#[test]
fn a_comparison_finds_a_planted_difference_and_the_cutover_neither_repeats_nor_misses() {
    let old_site = Site::new();
    let sites = Site::cluster("[farad]\ntrial = true\n", "");
    let receiver = http::Server::start(|_| Response::status(200));
    let old = old_site.start();
    let members = [0, 1, 2].map(|at| sites[at].start_with(&["-hostname", &format!("m{at}")]));
    for (server, planted) in [(&old, 5), (&members[0], 50)] {
        define(server, "same", &threshold(&receiver.url(), "m", 5));
        define(server, "planted", &threshold(&receiver.url(), "p", planted));
        define(server, "quiet", &threshold(&receiver.url(), "q", 5));
    }
    let fire = |server: &Server, count: u64| until("the alerts", || get(server, "/alerts")["total"] == count);
    for server in [&old, &members[1]] {
        server.write("db", "rp", "m,host=both v=9 100\nm,host=ended v=9 100\np,host=level v=9 100");
        fire(server, 3);
    }
    until("the tasks of the last member", || get(&members[2], "/trial/tasks")["tasks"][2].is_object());
    let old_url = format!("http://127.0.0.1:{}", old_site.port());
    let (code, out) = kapacitorctl(
        &sites[2],
        &["compare", "-json", "-for", "2s", "-every", "200ms", "-tolerance", "500ms", &old_url],
    );
    let report: Value =
        serde_json::Deserializer::from_str(&out).into_iter().next().expect("JSON").expect("JSON");
    let tasks = report["tasks"].as_array().expect("tasks").iter();
    let results: Vec<String> =
        tasks.map(|task| format!("{} {} {}", task["id"], task["result"], task["same"])).collect();
    assert_eq!(
        (code, results.join(", ").replace('"', "")),
        (2, "planted differs 0, quiet unproven 0, same agrees 2".to_owned())
    );
    assert_eq!(report["tasks"][0]["differences"][0]["kind"], "level");
    assert_eq!(report["definitions"], json!([{"type": "task", "id": "planted", "kind": "definition"}]));

    // The servers differ in every way at the cutover, and an edit has renumbered an alert node.
    let edited = threshold(&receiver.url(), "m", 5).replace("|alert()", "|default().field('z', 1)|alert()");
    sites[0].kapacitor(&["define", "same", "-tick", &sites[0].save("same.tick", &edited)]);
    old.write("db", "rp", "m,host=old v=9 101");
    members[1].write("db", "rp", "m,host=ended v=1 101\nm,host=new v=9 101");
    let mut expected =
        vec![("both", "CRITICAL"), ("ended", "CRITICAL"), ("level", "CRITICAL"), ("old", "CRITICAL")];
    receives(&receiver, &expected);
    until("the last events", || get(&members[0], "/trial")["counts"]["notification"] == 5);
    let (code, out) = kapacitorctl(&sites[2], &["trial", "end", &old_url]);
    assert_eq!(code, 0, "{out}");
    old.terminate();
    expected.splice(1..3, [("ended", "CRITICAL OK"), ("level", "CRITICAL WARNING"), ("new", "CRITICAL")]);
    receives(&receiver, &expected);

    // The old server's alert continues as soon as the shards know of it.
    let mut time = 101;
    until("the recoveries", || {
        time += 1;
        members[0].write("db", "rp", &format!("m,host=both v=1 {time}\nm,host=old v=1 {time}"));
        received(&receiver)["old"] != "CRITICAL"
    });
    expected[0].1 = "CRITICAL OK";
    expected[4].1 = "CRITICAL OK";
    receives(&receiver, &expected);
}

#[test]
fn an_imported_alert_recovers_only_on_evidence() {
    let site = Site::new();
    let receiver = http::Server::start(|_| Response::status(200));
    let server = site.start();
    let tasks = [
        (
            "duration",
            r#"stateDuration(lambda: "v" > 5)|alert().warn(lambda: "state_duration" >= 5).crit(lambda: "state_duration" >= 20)"#,
        ),
        ("count", r#"stateCount(lambda: "v" > 5)|alert().crit(lambda: "state_count" >= 100)"#),
        ("window", r#"window().period(20s).every(2s)|sum('v')|alert().crit(lambda: "sum" > 150)"#),
        ("points", r#"window().periodCount(20).everyCount(2)|sum('v')|alert().crit(lambda: "sum" > 150)"#),
    ];

    for (name, nodes) in tasks {
        let state = json!({"level": "CRITICAL", "time": "1970-01-01T00:01:00Z"});
        let events = ["bad", "good"].map(|host| json!({"id": format!("{name} {host}"), "state": state}));
        let path = format!("/kapacitor/v1/alerts/topics/{name}/events");
        assert_eq!(server.request("POST", &path, &json!({"events": events}).to_string()).status, 200);
        let alert = format!(
            ".id('{name} {{{{ .Tags.host }}}}').stateChangesOnly().topic('{name}').post('{}')",
            receiver.url()
        );
        define(&server, name, &format!("stream|from().measurement('m').groupBy('host')|{nodes}{alert}"));
    }

    let write = |server: &Server, times: std::ops::Range<u32>, bad: u32| {
        for time in times {
            server.write("db", "rp", &format!("m,host=bad v={bad} {time}\nm,host=good v=1 {time}"))
        }
    };
    write(&server, 100..108, 9);
    receives(&receiver, &[("count good", "OK"), ("duration good", "OK")]);
    until("the tags and tasks of the imported alerts", || {
        get(&server, "/alerts?match=host%3Dbad&match=task%3D~.%2B")["total"] == 4
    });

    // The warm-up is part of the checkpoint.
    server.terminate();
    let server = site.start();
    write(&server, 108..130, 9);
    receives(&receiver, &["count good", "duration good", "points good", "window good"].map(|id| (id, "OK")));
    write(&server, 130..140, 0);
    until("all recoveries", || received(&receiver).len() == 8);

    let times: Vec<Value> = receiver.requests().iter().map(Request::json).collect();
    let of_bad = times.iter().filter(|event| event["id"].as_str().is_some_and(|id| id.ends_with("bad")));
    assert!(
        of_bad.clone().all(|event| event["time"].as_str() >= Some("1970-01-01T00:02:10Z"))
            && of_bad.count() == 4,
        "{times:?}"
    );
}

#[test]
fn edits_during_the_trial_are_reported_and_can_be_imported() {
    let site = Site::new();
    site.configure("[fluxtask]\nenabled = true\ntask-run-influxdb = 'none'\n");
    let server = site.start_with(&["-trial"]);
    let database = site.path("kapacitor.db");
    std::fs::write(&database, test_support::kapacitor_db::example(true, 100, "/dev/null")).expect("written");
    let database = database.to_str().expect("a text");
    assert_eq!(kapacitorctl(&site, &["import", database]).0, 0);
    assert!(!kapacitorctl(&site, &["import", database]).1.contains("differs"));

    site.kapacitor(&[
        "define",
        "plain",
        "-tick",
        &site.save("plain.tick", "stream|from().measurement('other')"),
    ]);
    site.kapacitor(&["enable", "named"]);
    site.kapacitor(&["delete", "topic-handlers", "cpu", "log"]);
    let password = json!({"set": {"password": "rotated"}}).to_string();
    assert_eq!(server.request("POST", "/kapacitor/v1/config/smtp/", &password).status, 204);
    let (code, out) = kapacitorctl(&site, &["trial", "end", "-strict", database]);
    for line in [
        "task plain differs",
        "task named is enabled on only one",
        "handler cpu/log exists only on Kapacitor",
        "setting smtp differs",
    ] {
        assert!(code == 1 && out.contains(line), "{line}: {out}");
    }

    assert_eq!(kapacitorctl(&site, &["import", database]).1.matches("it differs").count(), 2);
    assert_eq!(kapacitorctl(&site, &["import", "-update", database]).1.matches(" updated").count(), 2);
    let (code, out) = kapacitorctl(&site, &["trial", "end", "-strict", database]);
    assert!(code == 0 && !out.contains("differ"), "{out}");
}

#[test]
fn an_update_that_the_load_directory_would_undo_has_a_warning() {
    let site = Site::new();
    std::fs::create_dir_all(site.path("load/tasks")).expect("a directory");
    site.save("load/tasks/plain.tick", "dbrp \"db\".\"rp\"\nstream|from().measurement('other')");
    site.configure(&format!("[load]\nenabled = true\ndir = {:?}\n", site.path("load")));
    let _server = site.start_with(&["-trial"]);
    let database = site.path("kapacitor.db");
    std::fs::write(&database, test_support::kapacitor_db::example(true, 100, "/dev/null")).expect("written");

    let (_, out) = kapacitorctl(&site, &["import", "-update", database.to_str().expect("a text")]);
    let warned: Vec<&str> = out.lines().filter(|line| line.contains("in the load directory too")).collect();
    assert_matches!(warned[..], [line] if line.contains("updated") && line.contains("tasks/plain.tick"),
        "{out}");
}

#[test]
fn a_running_task_continues_the_alerts_that_are_imported_later() {
    let site = Site::new();
    let server = site.start_with(&["-trial"]);
    define(&server, "t", &format!("{}.topic('shared')", threshold("", "m", 5).replace(".post('')", "")));
    server.write("db", "rp", "m,host=a v=1 100\nm,host=b v=9 100");
    until("the task's own alert", || get(&server, "/alerts")["total"] == 1);

    let state = json!({"level": "CRITICAL", "time": "1970-01-01T00:01:00Z"});
    let events = json!({"events": [{"id": "a", "state": state}, {"id": "of another task", "state": state}]});
    let response = server.request("POST", "/kapacitor/v1/alerts/topics/shared/events", &events.to_string());
    assert_eq!(serde_json::from_str::<Value>(&response.body).expect("JSON")["restored"], 2);

    let mut time = 100;
    until("the recovery of the imported alert", || {
        time += 1;
        server.write("db", "rp", &format!("m,host=a v=1 {time}"));
        get(&server, "/alerts")["total"] == 2
    });
}

/// Kapacitor's topics keep the last event that was sent.
#[test]
fn a_comparison_ignores_events_that_no_receiver_gets() {
    let site = Site::new();
    let server = site.start_with(&["-trial"]);
    let alert = |name: &str, properties: &str| {
        let head =
            format!("stream|from().measurement('{name}').groupBy('host')|alert().id('{{{{ .Tags.host }}}}')");
        define(&server, name, &format!("{head}.crit(lambda: \"v\" > 5).topic('{name}'){properties}"));
    };
    alert("once", ".noRecoveries()");
    alert("down", ".inhibit('service', 'host')");
    alert("inhibited", ".category('service')");
    alert("sent", ".category('service')");

    let firing = |count: u64| until("the alerts", || get(&server, "/alerts")["total"] == count);
    server.write("db", "rp", "once,host=a v=9 100\ndown,host=a v=9 100");
    firing(2);
    server.write("db", "rp", "once,host=a v=1 101\ninhibited,host=a v=9 101\nsent,host=a v=9 101");
    until("the later events", || {
        get(&server, "/trial/tasks")["unannounced"].as_array().map(Vec::len) == Some(3)
    });

    let old = http::Server::start(|request| {
        let path = request.target().split('?').next().unwrap_or_default();
        let names = ["once", "down", "inhibited", "sent"];
        let event =
            |time: &str| json!({"events": [{"id": "a", "state": {"level": "CRITICAL", "time": time}}]});
        let body = match path.trim_start_matches("/kapacitor/v1") {
            "/tasks" => json!({"tasks": names.map(|id| json!({"id": id, "status": "enabled"}))}),
            "/templates" => json!({"templates": []}),
            "/alerts/topics" if !request.target().contains("pattern") => {
                json!({"topics": names.map(|id| json!({"id": id}))})
            }
            "/alerts/topics" => json!({"topics": []}),
            "/alerts/topics/once/events" | "/alerts/topics/down/events" => event("1970-01-01T00:01:40Z"),
            "/alerts/topics/sent/events" => event("1970-01-01T00:01:41Z"),
            "/alerts/topics/inhibited/events" => json!({"events": []}),
            _ => return Response::new(404, &[], r#"{"error": "Not Found"}"#),
        };
        Response::new(200, &[], body.to_string())
    });
    let (_, out) =
        kapacitorctl(&site, &["compare", "-for", "1s", "-every", "200ms", "-tolerance", "100ms", &old.url()]);
    let results: Vec<String> = out
        .lines()
        .skip(1)
        .take(4)
        .map(|line| line.split_whitespace().take(2).collect::<Vec<_>>().join(" "))
        .collect();
    assert_eq!(results, ["down agrees", "inhibited unproven", "once agrees", "sent differs"], "{out}");
}
