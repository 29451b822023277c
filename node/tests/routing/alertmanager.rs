//! Compares the routing tree with the real Alertmanager and its `amtool`.

use super::bodies;
use crate::support::{Site, free_port, start, until};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::process::Command;
use std::sync::{Arc, Mutex};
use test_support::http::{Response, Server};

const PACKAGE: &str = "prometheus-alertmanager";
const NAMES: [&str; 3] = ["team", "zone", "severity"];
const VALUES: [&str; 5] = ["db", "web", "db-2", "a b,c", ""];
const PATTERNS: [&str; 7] = ["db|web", "db.*", ".+", ".*", "(?i)WEB", "d", "web|"];

/// A linear congruential generator.
struct Draw(u64);

impl Draw {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % bound
    }

    fn pick(&mut self, all: &[&'static str]) -> &'static str {
        all[self.below(all.len())]
    }

    fn matcher(&mut self) -> String {
        let name = self.pick(&NAMES);
        let operator = self.pick(&["=", " = ", "!=", "=~", "!~"]);
        let value = self.pick(if operator.contains('~') { &PATTERNS } else { &VALUES });
        let is_bare = !value.contains(',') && !value.is_empty() && self.below(2) == 0;
        if is_bare { format!("{name}{operator}{value}") } else { format!("{name}{operator}{value:?}") }
    }

    fn routes(&mut self, depth: usize) -> Value {
        let count = if depth == 0 { 2 + self.below(5) } else { self.below(4 - depth) };
        (0..count).map(|_| self.route(depth)).collect()
    }

    fn route(&mut self, depth: usize) -> Value {
        let mut route = json!({ "continue": self.below(2) == 0, "routes": self.routes(depth + 1) });
        match self.below(7) {
            0 => route["match"] = json!({ self.pick(&NAMES): self.pick(&VALUES) }),
            1 => route["match_re"] = json!({ self.pick(&NAMES): self.pick(&PATTERNS) }),
            2 => route["matchers"] = json!([format!("{{{}, {}}}", self.matcher(), self.matcher())]),
            _ => route["matchers"] = (0..self.below(3)).map(|_| self.matcher()).collect(),
        }

        if self.below(4) > 0 {
            route["receiver"] = format!("r{}", self.below(10)).into();
        }
        route
    }
}

/// `FARAD_TREES=1000` compares more trees.
#[test]
fn generated_trees_route_as_with_amtool() {
    if !test_support::has_program(PACKAGE, "amtool", &["--version"]) {
        return;
    }

    let site = Site::new();
    let mut draw = Draw(1);
    for _ in 0..std::env::var("FARAD_TREES").map_or(100, |count| count.parse().expect("a number")) {
        let receivers: Value = (0..10).map(|number| json!({ "name": format!("r{number}") })).collect();
        let tree = json!({ "route": { "receiver": "r0", "routes": draw.routes(0) }, "receivers": receivers });
        let file = site.save("tree.yml", &tree.to_string());
        let labels = NAMES.map(|name| format!("{name}={:?}", draw.pick(&VALUES)));
        let labels: Vec<&str> = labels.iter().skip(draw.below(2)).map(String::as_str).collect();
        let mut amtool = Command::new("amtool");

        let theirs = amtool
            .args(["config", "routes", "test", "--config.file", &file])
            .args(&labels)
            .output()
            .expect("it runs");

        let ours = site.kapacitor(&[&["routes", "test", "-file", &file], &labels[..]].concat());
        assert_eq!(ours, String::from_utf8_lossy(&theirs.stdout), "{labels:?} in {tree}: {theirs:?}");
    }
}

const TREE: &str = r#"
route:
  receiver: rest
  group_by: [alertname]
  group_wait: 2s
  group_interval: 1s
  repeat_interval: 3s
  routes:
    - {matchers: [team="db"], receiver: db, group_by: [team, zone], continue: true}
    - {match_re: {severity: critical|page}, receiver: pager, group_by: ['...']}
inhibit_rules:
  - {source_matchers: [severity="critical"], target_matchers: [severity="warning"], equal: [zone]}
receivers:
  - {name: rest, webhook_configs: [{url: "URL/hook"}]}
  - {name: db, webhook_configs: [{url: "URL/hook"}]}
  - {name: pager, webhook_configs: [{url: "URL/hook", send_resolved: false}]}
"#;

const RULES: &str = "
groups: [{name: g, rules: [{alert: Broken, expr: broken > 0, annotations: {summary: '{{ $labels.host }} is broken'}}]}]";

const SERIES: [&str; 5] = [
    r#"host="a",team="db",zone="eu",severity="critical""#,
    r#"host="b",team="db",zone="us",severity="warning""#,
    r#"host="c",team="web",zone="us",severity="warning""#,
    r#"host="d",team="web",zone="us",severity="info""#,
    r#"host="inhibited",team="web",zone="eu",severity="warning""#,
];

/// The notifications of each group, without their sender's URL.
type Groups = BTreeMap<String, Vec<Value>>;

fn groups(receiver: &Server, port: u16) -> Groups {
    let mut groups = Groups::new();
    for mut body in bodies(receiver, "/hook") {
        // Debian's Alertmanager may be too old to send these.
        let is_recent = |key: &str| ["notification_reason", "routeLabels"].contains(&key);
        body.as_object_mut().expect("an object").retain(|key, _| !is_recent(key));
        if body["externalURL"].take().as_str().is_some_and(|url| url.ends_with(&format!(":{port}"))) {
            groups.entry(body["groupKey"].to_string()).or_default().push(body);
        }
    }
    groups
}

fn start_alertmanager(site: &Site, file: &str, port: u16) -> Option<crate::support::ChildGuard> {
    let arguments = [
        format!("--config.file={file}"),
        format!("--storage.path={}", site.path("alertmanager").display()),
        format!("--web.listen-address=127.0.0.1:{port}"),
        "--cluster.listen-address=".to_owned(),
    ];
    let running = start(PACKAGE, PACKAGE, &arguments)?;
    until("Alertmanager", || std::net::TcpStream::connect(("127.0.0.1", port)).is_ok());
    Some(running)
}

#[test]
fn prometheus_alerts_notify_as_with_alertmanager() {
    let values = Arc::new(Mutex::new([0; 5]));
    let served = values.clone();
    let receiver = Server::start(move |_| {
        let lines = SERIES
            .iter()
            .zip(*served.lock().unwrap())
            .map(|(labels, value)| format!("broken{{{labels}}} {value}\n"));
        Response::new(200, &[("Content-Type", "text/plain; version=0.0.4")], lines.collect::<String>())
    });
    let site = Site::new();
    let port = free_port();
    let prometheus_port = free_port();
    let _server = site.start();
    let tree = site.save("tree.yml", &TREE.replace("URL", &receiver.url()));
    site.kapacitor(&["routes", "apply", &tree]);
    let Some(_alertmanager) = start_alertmanager(&site, &tree, port) else { return };
    let targets = [port, site.port()].map(|port| format!("127.0.0.1:{port}"));
    let configuration = json!({
        "global": { "scrape_interval": "1s", "evaluation_interval": "1s" },
        "rule_files": [site.save("rules.yml", RULES)],
        "alerting": { "alertmanagers": [{ "static_configs": [{ "targets": targets }] }] },
        "scrape_configs": [{ "job_name": "j", "static_configs": [{ "targets": [receiver.address().to_string()] }] }],
    });
    let arguments = [
        format!("--config.file={}", site.save("prometheus.yml", &configuration.to_string())),
        format!("--storage.tsdb.path={}", site.path("prometheus").display()),
        format!("--web.listen-address=127.0.0.1:{}", prometheus_port),
    ];
    let Some(_prometheus) = start("prometheus", "prometheus", &arguments) else { return };
    until("Prometheus to discover both", || {
        let url = format!("http://127.0.0.1:{prometheus_port}/api/v1/alertmanagers");
        let listed = Command::new("curl").args(["-s", "--noproxy", "*", &url]).output().expect("it runs");
        String::from_utf8_lossy(&listed.stdout).matches("/api/v2/alerts").count() == 2
    });

    // Waits until both have sent so many different notifications, and a reminder for each firing group.
    let compare = |count: usize| {
        let [theirs, ours] = [port, site.port()].map(|port| {
            until("the notifications", || {
                let mut groups = groups(&receiver, port);
                let is_reminded = groups.values().all(|all| matches!(&all[..], [.., before, last] if before == last || last["status"] == "resolved"));
                for notifications in groups.values_mut() { notifications.dedup(); }
                if is_reminded && groups.values().flatten().count() >= count { Ok(groups) } else { Err(format!("{port}: {groups:?}")) }
            })
        });
        assert_eq!(json!(ours), json!(theirs));
    };
    *values.lock().unwrap() = [1, 1, 1, 0, 1];
    compare(4);
    *values.lock().unwrap() = [1, 0, 1, 1, 1];
    compare(6);
    *values.lock().unwrap() = [1, 0, 0, 1, 1];
    compare(8);
}

#[test]
fn the_alertmanager_handler_fires_changes_and_ends_an_alert() {
    let site = Site::new();
    let port = free_port();
    let file = site.save("am.yml", "{route: {receiver: a}, receivers: [{name: a}]}");
    let Some(_alertmanager) = start_alertmanager(&site, &file, port) else { return };
    let url = format!("http://127.0.0.1:{port}");
    site.configure(&format!("[alertmanager]\nenabled = true\nurl = {url:?}\n"));

    let server = site.start();
    let script = "dbrp \"d\".\"r\"\nstream|from()|alert().warn(lambda: \"v\" > 1).crit(lambda: \"v\" > 2).alertmanager()";
    site.kapacitor(&["define", "t", "-tick", &site.save("t.tick", script)]);
    site.kapacitor(&["enable", "t"]);

    let labels = |severity| json!([{ "alertname": "t", "code": "c2", "k8s_pod": "a", "severity": severity }]);
    for (value, expected) in [(2, labels("warning")), (3, labels("critical")), (0, json!([]))] {
        // The tag `code` is outside of the grouping.
        server.write("d", "r", &format!("m,k8s.pod=a,code=c{value} v={value}"));
        until("Alertmanager to have it", || {
            let listed =
                Command::new("amtool").args(["alert", "-o", "json", "--alertmanager.url", &url]).output();
            let alerts: Vec<Value> = serde_json::from_slice(&listed.expect("it runs").stdout).expect("JSON");
            let found: Value = alerts.iter().map(|alert| alert["labels"].clone()).collect();
            if found == expected { Ok(()) } else { Err(found) }
        });
    }
}
