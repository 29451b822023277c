//! The routing tree, tables and the library, through the real binaries.

mod alertmanager;
mod receivers;

use crate::support::{Site, until};
use serde_json::{Value, json};
use test_support::http::{Response, Server};

fn bodies(receiver: &Server, target: &str) -> Vec<Value> {
    receiver
        .requests()
        .iter()
        .filter(|request| request.target() == target)
        .map(|request| request.json())
        .collect()
}

const TREE: &str = "
route:
  receiver: rest
  group_wait: 0s
  group_interval: 100ms
  routes:
    - matchers: [host=~\"db.*\"]
      receiver: db
receivers:
  - name: rest
  - name: db
    webhook_configs:
      - url: URL/s3cret
";

#[test]
fn a_wrong_file_is_refused_with_lines_and_the_tree_stays() {
    let site = Site::new();
    let server = site.start();
    let good = TREE.replace("URL", "http://127.0.0.1:1");

    // As an editor on Windows saves it.
    site.kapacitor(&[
        "routes",
        "apply",
        &site.save("good.yml", &format!("\u{feff}{}", good.replace('\n', "\r\n"))),
    ]);

    let bad =
        good.replace("receiver: db", "receiver: dba") + "        colour: red\n    pigeon_configs: [{}]\n";
    let ran = site.try_kapacitor(&["routes", "apply", &site.save("bad.yml", &bad)]);
    assert!(!ran.success);

    for part in [
        "line 8: route.routes.0.receiver: \"dba\"",
        "line 14: receivers.1.webhook_configs.0.colour",
        "line 15: receivers.1.pigeon_configs",
    ] {
        assert!(ran.stderr.contains(part), "{part}: {}", ran.stderr);
    }

    let refused = server.request("PUT", "/kapacitor/v1/alerts/routes", r#"{"config":{"route":{}}}"#);
    assert_eq!(refused.status, 400, "{}", refused.body);
    assert_eq!(site.kapacitor(&["routes", "test", "host=db1"]), "db\n");
}

#[test]
fn an_export_has_no_secrets_and_applies_without_a_change() {
    let site = Site::new();
    let _server = site.start();
    site.save("in/routes/alertmanager.yml", &TREE.replace("URL", "http://127.0.0.1:1"));

    let [source, exported] = ["in", "out"].map(|name| site.path(name).display().to_string());
    site.kapacitor(&["apply", "-yes", "-f", &source]);
    site.kapacitor(&["export", &exported]);

    let file = format!("{exported}/routes/alertmanager.yml");
    let shown = [std::fs::read_to_string(&file).expect("exported"), site.kapacitor(&["routes", "show"])];
    assert!(shown.iter().all(|text| text.contains("(hidden)") && !text.contains("s3cret")), "{shown:?}");
    assert_eq!(site.kapacitor(&["routes", "apply", &file]), "nothing to change\n");
    assert!(!site.log().contains("s3cret"));
}

#[test]
fn a_file_without_a_default_urgency_has_alertmanagers_and_lowers_no_priority() {
    const PAGER: &str = "route: {receiver: r}
receivers: [{name: r, opsgenie_configs: [{api_url: 'http://127.0.0.1:1', api_key: first}]}]
";
    let site = Site::new();
    let server = site.start();
    let directory = |name: &str| site.path(name).display().to_string();
    let diff = |name: &str| site.try_kapacitor(&["diff", "-f", &directory(name)]);
    let apply =
        |tree: &str| site.try_kapacitor(&["routes", "apply", &site.save("in/routes/alertmanager.yml", tree)]);
    let has_urgency = |urgency: &str| {
        let tree: Value =
            serde_json::from_str(&server.request("GET", "/kapacitor/v1/alerts/routes", "").body).unwrap();
        tree["default-urgency"] == urgency
    };

    let applied = apply(PAGER);
    assert!(applied.success && applied.stderr.is_empty() && has_urgency("alertmanager"), "{applied:?}");
    assert!(!site.kapacitor(&["routes", "show"]).contains("default_urgency"));

    assert!(apply(&format!("default_urgency: level\n{PAGER}")).success);
    site.kapacitor(&["export", &directory("out")]);
    let exported = std::fs::read_to_string(site.path("out/routes/alertmanager.yml")).unwrap();
    assert!(exported.contains("default_urgency: level") && diff("out").success);

    let refused = apply(PAGER);
    assert!(
        !refused.success && refused.stderr.contains("add the line default_urgency: level"),
        "{refused:?}"
    );
    assert!(has_urgency("level"));

    site.kapacitor(&["routes", "delete"]);
    assert!(apply(PAGER).success && has_urgency("alertmanager") && diff("in").success);
}

#[test]
fn apply_omits_only_the_warning_about_a_tree_that_it_creates() {
    let site = Site::new();
    let _server = site.start();
    let apply = |id: &str| {
        let handler = format!("id: {id}\ntopic: t\nkind: route\nmatch: level() == 'CRITICAL'\n");
        site.save(&format!("in/handlers/{id}.yaml"), &handler);
        let ran = site.try_kapacitor(&["apply", "-yes", "-f", &site.path("in").display().to_string()]);
        assert!(ran.success && ran.stderr.contains("write CRITICAL without quotes"), "{ran:?}");
        ran.stderr
    };
    assert!(apply("first").contains("no routing tree"));

    site.save("in/routes/alertmanager.yml", &TREE.replace("URL", "http://127.0.0.1:1"));
    assert!(!apply("second").contains("no routing tree"));
}

#[test]
fn the_telegraf_rules_use_the_table_and_the_tree_of_the_load_directory() {
    let site = Site::new();
    let receiver = Server::start(|_| Response::status(200));
    site.save("load/routes/alertmanager.yml", &TREE.replace("URL", &receiver.url()));
    site.save("load/handlers/tree.yaml", "{id: tree, topic: alerts, kind: route}");
    site.configure(&format!("[load]\nenabled = true\ndir = {:?}\n", site.path("load")));

    let server = site.start();
    site.kapacitor(&["library", "install", "-yes", "telegraf"]);
    let write = |server: &crate::support::Server, time: u32| {
        let point = |host| format!("mem,host={host} available_percent=20 {time}\n");
        server.write("telegraf", "autogen", &["db1", "db2"].map(point).concat());
    };

    site.kapacitor(&["table", "set", "thresholds", "memory/db1", "warn=50", "crit=75"]);
    until("the table to apply", || {
        write(&server, 1000);
        site.kapacitor(&["alerts", "-pending"]).contains("CRITICAL telegraf-memory host=db1")
    });
    site.kapacitor(&["table", "set", "thresholds", "memory/other", "warn=1"]);
    server.kill();

    let server = site.start();
    write(&server, 1300);
    let first = until("the notification", || bodies(&receiver, "/s3cret").first().cloned());
    let labels = json!({"alertname": "telegraf-memory", "host": "db1", "severity": "critical"});
    assert_eq!((&first["commonLabels"], &first["receiver"]), (&labels, &json!("db")));
    assert_eq!(site.kapacitor(&["table", "list"]), "thresholds\n");
}

#[test]
fn a_rule_test_names_the_routed_receiver() {
    let site = Site::new();
    site.save("tree.yml", &TREE.replace("URL", "http://127.0.0.1:1"));
    site.save("tree.yaml", "{id: tree, topic: t, kind: route}");
    site.save(
        "a.tick",
        "dbrp \"d\".\"r\"\nstream|from().groupBy('host')|alert().crit(lambda: TRUE).topic('t')",
    );

    let passes = |to: &str| {
        let test = format!(
            "{{name: n, input: 'm,host=db1 v=1 0s', until: 1m, expect: {{deliveries: [{{to: {to}}}]}}}}"
        );
        let text = format!("script: a.tick\nhandlers: tree.yaml\nroutes: tree.yml\ntests: [{test}]\n");
        site.try_kapacitor(&["test", &site.save("a_test.yaml", &text)])
    };
    let right = passes("db");
    let wrong = passes("rest");
    assert!(right.success && !wrong.success, "{right:?} {wrong:?}");
}
