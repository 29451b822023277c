//! Follows the migration guides, with a real InfluxDB, Prometheus and Alertmanager. A second Farad stands in for Kapacitor,
//! except for its database file.

use super::manual::{MANUAL_DIR, Reader, timeless};
use super::script::{blocks_of, fits};
use crate::support::{ChildGuard, Server, Site, free_port, start, until};
use serde_json::{Map, Value, json};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use test_support::http::{self, Response};
use test_support::influxd::Influxd;
use test_support::kapacitor_db::{Item, Task, database, task, value, versioned};

const TASKS: [&str; 3] = ["cpu", "disk", "raid"];

struct Guide {
    reader: Reader,
    page: String,
    /// The commands that have not run yet, each with its output.
    steps: std::vec::IntoIter<(String, String)>,
    /// What the page says, and what stands for it here.
    here: Vec<(&'static str, String)>,
}

fn read_page(name: &str) -> String {
    std::fs::read_to_string(format!("{MANUAL_DIR}/start/{name}.md")).expect("a page")
}

impl Guide {
    fn open(name: &str) -> Guide {
        Guide::of(read_page(name))
    }

    fn of(page: String) -> Guide {
        let step = |rest: &str| {
            let lines = rest
                .lines()
                .skip(1)
                .map_while(|line| line.strip_prefix("    ").or(line.is_empty().then_some("")));
            let command = rest.lines().next().expect("a command").to_owned();
            (command, lines.collect::<Vec<_>>().join("\n").trim_end().to_owned())
        };
        let steps: Vec<_> = page.split("\n    $ ").skip(1).map(step).collect();
        Guide { reader: Reader::new(), steps: steps.into_iter(), page, here: Vec::new() }
    }

    fn put_here(&self, text: &str) -> String {
        self.here.iter().fold(text.to_owned(), |text, (there, here)| text.replace(there, here))
    }

    /// Runs the next command, which must have these words. A last line of `…` stands for any further output.
    fn step(&mut self, words: &str, succeeds: bool) {
        let (command, expected) = self.steps.next().expect("another command");
        assert!(command.contains(words), "the guide continues with {command}, not with {words}");

        let (mut printed, succeeded) = self.reader.run(&self.put_here(&command));
        let mut expected = self.put_here(&expected);
        if let Some(first_lines) = expected.strip_suffix("\n…") {
            printed = printed.lines().take(first_lines.lines().count()).collect::<Vec<_>>().join("\n");
            expected = first_lines.to_owned();
        }

        let is_right = fits(&timeless(&expected), &timeless(&printed)) && succeeded == succeeds;
        assert!(is_right, "{command}\nexpected:\n{expected}\nprinted:\n{printed}");
    }

    /// Runs a command from the prose.
    fn mentioned(&mut self, command: &str) -> String {
        assert!(self.page.contains(&format!("`{command}`")), "the guide does not mention {command}");
        let (printed, succeeded) = self.reader.run(&self.put_here(command));
        assert!(succeeded, "{command}\n{printed}");
        printed
    }

    fn save(&self, name: &str, contents: impl AsRef<[u8]>) {
        std::fs::write(self.reader.directory.path().join(name), contents).expect("written");
    }
}

fn script(measurement: &str, url: &str) -> String {
    format!(
        "dbrp \"telegraf\".\"autogen\"\nstream|from().measurement('{measurement}').groupBy('host')\
         |alert().id('{measurement}/{{{{ .Tags.host }}}}').warn(lambda: \"v\" > 2).stateChangesOnly().post('{url}')"
    )
}

/// Kapacitor's database while these alerts are firing.
fn kapacitor_db(url: &str, firing: &[&str]) -> Vec<u8> {
    let stored_task = |id: &str| {
        let stored = task(&Task { id, script: &script(id, url), template: "", enabled: true, vars: &[] });
        (format!("/tasks/data/{id}"), value(stored))
    };
    let handler =
        json!({"id": "chat", "topic": "disks", "kind": "post", "options": {"url": url}, "match": ""});
    let mut alerts = vec![("/handlers/data/disks/chat".to_owned(), versioned(2, &handler))];
    let state = json!({"message": "", "time": jiff::Timestamp::now().to_string(), "level": "WARNING"});

    for id in TASKS {
        let own = firing.iter().filter(|alert| alert.starts_with(id));
        let states: Map<String, Value> = own.map(|alert| ((*alert).to_owned(), state.clone())).collect();
        let topic = format!("main:{id}:alert2");
        if !states.is_empty() {
            let stored = versioned(1, &json!({"topic": topic, "event-states": states}));
            alerts.push((format!("/topics/data/{topic}"), stored));
        }
    }

    let tasks = TASKS.map(stored_task).into();
    database(
        vec![("alert_store".into(), Item::Bucket(alerts)), ("task_store".into(), Item::Bucket(tasks))],
        8,
    )
}

/// Starts a server whose subscription is `kapacitor-ID`.
fn subscriber(site: &Site, id: &str, influxd: &Influxd, more: &str) -> Server {
    site.save("data/cluster.id", id);
    site.configure(&format!(
        "{more}\n[[influxdb]]\nurls = ['{}']\nkapacitor-hostname = '127.0.0.1'",
        influxd.url
    ));
    let server = site.start();
    until("the subscription", || subscriptions(influxd).contains(&format!("kapacitor-{id}")));
    server
}

fn subscriptions(influxd: &Influxd) -> Vec<String> {
    let rows = influxd.rows("SHOW SUBSCRIPTIONS");
    rows.iter().map(|(_, row)| row[1].as_str().expect("a name").to_owned()).collect()
}

fn firing(server: &Server) -> Value {
    let alerts = server.request("GET", "/kapacitor/v1/alerts", "").body;
    serde_json::from_str::<Value>(&alerts).expect("JSON")["total"].take()
}

#[test]
fn the_commands_of_the_migration_guide_print_what_it_says() {
    const OLD_ID: &str = "11111111-e2ab-497b-8c1d-5b219034b28d";
    const NEW_ID: &str = "22222222-e2ab-497b-8c1d-5b219034b28d";
    let has_client = test_support::has_program("influxdb-client", "influx", &["-version"]);
    let Some(influxd) = Influxd::start().filter(|_| has_client) else { return };
    influxd.rows("CREATE DATABASE telegraf");
    let old_site = Site::new();
    let new_site = Site::new();
    let receiver = http::Server::start(|_| Response::status(200));
    let old = subscriber(&old_site, OLD_ID, &influxd, "");
    for id in TASKS {
        old_site.kapacitor(&[
            "define",
            id,
            "-tick",
            &old_site.save("task.tick", &script(id, &receiver.url())),
        ]);
        old_site.kapacitor(&["enable", id]);
    }
    let handler = json!({"id": "chat", "topic": "disks", "kind": "post", "options": {"url": receiver.url()}});
    old_site.kapacitor(&["define-topic-handler", &old_site.save("chat.json", &handler.to_string())]);
    old.write("telegraf", "autogen", "disk,host=db01 v=9");
    let backup = kapacitor_db(&receiver.url(), &["disk/db01"]);
    let backups = http::Server::start(move |_| Response::new(200, &[], backup.clone()));

    let mut guide = Guide::open("migrate-from-kapacitor");
    let url = |site: &Site| format!("http://127.0.0.1:{}", site.port());
    guide.here = vec![
        ("http://old:9092 backup", format!("{} backup", backups.url())),
        // Unlike Kapacitor, its stand-in marks the destination of its subscription.
        ("[http://old:9092]", format!("[{}?subscription={OLD_ID}]", url(&old_site))),
        ("http://old:9092", url(&old_site)),
        ("http://new:9092", url(&new_site)),
        ("-for 24h", "-for 2s -every 200ms -tolerance 500ms 2> /dev/null".to_owned()),
        ("/var/lib/kapacitor/kapacitor.db", "stopped.db".to_owned()),
        ("kapacitor-ID", format!("kapacitor-{OLD_ID}")),
        (
            "influx -",
            format!("influx -host 127.0.0.1 -port {} -", influxd.url.rsplit(':').next().expect("a port")),
        ),
    ];
    guide
        .reader
        .run(&format!("sudo() {{ \"$@\"; }}; systemctl() {{ :; }}; KAPACITOR_URL={}", url(&new_site)));

    guide.save("kapacitor.conf", "\n".repeat(24) + "[slak]\n");
    guide.step("config", false);
    let setting = "[farad]\n      trial = true\n";
    assert!(guide.page.contains(setting));
    let new = subscriber(&new_site, NEW_ID, &influxd, setting);
    guide.step("status", true);
    guide.step("backup", true);
    guide.step("import", true);

    // InfluxDB starts to use a subscription a little later.
    until("the points of both servers", || {
        influxd.write("telegraf", "disk,host=db01 v=9\ncpu,host=web01 v=9");
        firing(&old) == 2 && firing(&new) == 2
    });
    old.write("telegraf", "autogen", "disk,host=db02 v=9");
    until("Kapacitor's notifications", || receiver.requests().len() == 3);
    until("the withheld notification", || guide.mentioned("kapacitorctl trial show").contains("cpu/web01"));
    guide.step("compare", false);

    guide.step("systemctl stop", true);
    old.terminate();
    guide.save("stopped.db", kapacitor_db(&receiver.url(), &["cpu/web01", "disk/db01", "disk/db02"]));
    guide.step("trial end", true);
    guide.step("SHOW SUBSCRIPTIONS", true);
    guide.step("DROP SUBSCRIPTION", true);
    assert_eq!((guide.steps.next(), subscriptions(&influxd)), (None, vec![format!("kapacitor-{NEW_ID}")]));

    let recovered = || receiver.requests().iter().filter(|request| request.json()["level"] == "OK").count();
    until("the recoveries", || {
        influxd.write("telegraf", "disk,host=db01 v=1\ndisk,host=db02 v=1\ncpu,host=web01 v=1");
        recovered() == 3
    });
    assert_eq!(receiver.requests().len(), 6, "no alert is repeated");

    // Go back.
    guide.mentioned("kapacitor export DIR");
    guide.mentioned("kapacitorctl unsubscribe");
    new.terminate();
    assert_eq!(subscriptions(&influxd), [""; 0]);
    let _old = old_site.start();
    old_site.kapacitor(&["delete", "topic-handlers", "disks", "chat"]);
    guide.mentioned("kapacitor -url http://old:9092 apply -f DIR");
    assert!(old_site.kapacitor(&["list", "topic-handlers"]).contains("chat"));
}

#[test]
fn a_migration_without_a_trial_repeats_no_alert() {
    let receiver = http::Server::start(|_| Response::status(200));
    let site = Site::new();
    site.configure("[[influxdb]]\nenabled = false\n");
    let server = site.start();

    let mut guide = Guide::open("migrate-from-kapacitor");
    guide.here = vec![("/var/lib/kapacitor/kapacitor.db", "stopped.db".to_owned())];
    guide.reader.run(&format!("KAPACITOR_URL=http://127.0.0.1:{}", site.port()));
    guide.save("stopped.db", kapacitor_db(&receiver.url(), &["disk/db01"]));
    guide.mentioned("kapacitorctl import /var/lib/kapacitor/kapacitor.db");

    server.write("telegraf", "autogen", "disk,host=db01 v=9");
    server.write("telegraf", "autogen", "disk,host=db01 v=1");
    until("a notification", || !receiver.requests().is_empty());
    assert_eq!(receiver.requests()[0].json()["level"], "OK");
}

const PROMETHEUS_RULES: &str = "
groups:
  - name: hosts
    interval: 500ms
    rules:
      - {alert: DiskFull, expr: disk_used > 90}
      - {alert: HostDown, expr: up == 0}
";

/// Prometheus' configuration, with the external label of the guide.
fn prometheus_yml(rules: &str, target: &str, alertmanager: &str) -> String {
    let configuration = json!({
        "global": {"scrape_interval": "2s", "external_labels": {"cluster": "eu1"}},
        "rule_files": [rules],
        "scrape_configs": [{"job_name": "node", "static_configs": [{"targets": [target]}]}],
        "alerting": {"alertmanagers": [{"static_configs": [{"targets": [alertmanager]}]}]},
    });
    configuration.to_string()
}

/// The section of the guide that needs no trial.
const LIVE_SECTION: &str = "## If Farad is already live";

/// A host whose disk is full at first, and a pager.
struct Monitored {
    disk_used: Arc<AtomicU32>,
    exporter: http::Server,
    pager: http::Server,
    site: Site,
    /// The paths of Prometheus' rules and Alertmanager's configuration.
    rules: String,
    tree: String,
}

impl Monitored {
    fn start() -> Monitored {
        let disk_used = Arc::new(AtomicU32::new(95));
        let scraped = disk_used.clone();
        let exporter = http::Server::start(move |_| {
            let sample = format!("disk_used {}\n", scraped.load(Relaxed));
            Response::new(200, &[("Content-Type", "text/plain; version=0.0.4")], sample)
        });
        let pager = http::Server::start(|_| Response::status(200));

        let site = Site::new();
        let rules = site.save("node.yml", PROMETHEUS_RULES);
        let tree = json!({
            "route": {"receiver": "pager", "group_wait": "0s", "group_interval": "1s"},
            "receivers": [{"name": "pager", "webhook_configs": [{"url": pager.url()}]}],
        });
        let tree = site.save("alertmanager.yml", &tree.to_string());
        Monitored { disk_used, exporter, pager, site, rules, tree }
    }

    fn pages(&self) -> Vec<Value> {
        self.pager.requests().iter().map(|page| page.json()["status"].clone()).collect()
    }

    /// `None` if Prometheus is not installed.
    fn start_prometheus(&self, address: &str, alertmanager: &str) -> Option<ChildGuard> {
        let configuration = prometheus_yml(&self.rules, &self.exporter.address().to_string(), alertmanager);
        let arguments = [
            format!("--config.file={}", self.site.save("prometheus.yml", &configuration)),
            format!("--storage.tsdb.path={}", self.site.path("tsdb").display()),
            format!("--web.listen-address={address}"),
            "--web.enable-remote-write-receiver".to_owned(),
        ];
        start("prometheus", "prometheus", &arguments)
    }

    /// A part of the guide, for a Farad at `site`. Returns it with the configuration that the guide shows.
    fn guide(&self, part: &str, site: &Site, prometheus_address: String) -> (Guide, String) {
        let address = format!("127.0.0.1:{}", site.port());
        let mut guide = Guide::of(part.to_owned());
        guide.reader.run(&format!("KAPACITOR_URL=http://{address}"));
        guide.here = vec![
            ("prometheus:9090", prometheus_address),
            ("localhost:9092", address),
            ("/etc/alertmanager/alertmanager.yml", self.tree.clone()),
            ("/etc/prometheus/rules/*.yml", self.rules.clone()),
            ("-for 24h", "-for 2s -every 200ms 2> /dev/null".to_owned()),
            ("import silences.json", "import silences.json > /dev/null 2>&1".to_owned()),
        ];

        let blocks = blocks_of(&Path::new(MANUAL_DIR).join("start/switch-from-prometheus.md"));
        let configuration = guide.put_here(&blocks[0].text) + "[[influxdb]]\nenabled = false\n";
        (guide, configuration)
    }

    fn assert_only_the_recovery_follows(&self) {
        self.disk_used.store(50, Relaxed);
        until("the recovery", || self.pages().len() > 1);
        assert_eq!(self.pages(), ["firing", "resolved"]);
    }
}

#[test]
fn the_switch_from_prometheus_repeats_no_page() {
    let monitored = Monitored::start();
    let alertmanager_address = format!("127.0.0.1:{}", free_port());
    let arguments = [
        format!("--config.file={}", monitored.tree),
        format!("--storage.path={}", monitored.site.path("alertmanager").display()),
        format!("--web.listen-address={alertmanager_address}"),
        "--cluster.listen-address=".to_owned(),
    ];
    let Some(alertmanager) = start("prometheus-alertmanager", "prometheus-alertmanager", &arguments) else {
        return;
    };

    let prometheus_address = format!("127.0.0.1:{}", free_port());
    let Some(_prometheus) = monitored.start_prometheus(&prometheus_address, &alertmanager_address) else {
        return;
    };

    let page = read_page("switch-from-prometheus");
    let (with_trial, _) = page.split_once(LIVE_SECTION).expect("the section");
    let new_site = Site::new();
    let (mut guide, configuration) = monitored.guide(with_trial, &new_site, prometheus_address);
    guide.here.push(("alertmanager:9093", alertmanager_address));
    new_site.configure(&configuration);
    let new = new_site.start();

    until("Alertmanager's page", || monitored.pages() == ["firing"]);
    let add_silence =
        "amtool --alertmanager.url=http://alertmanager:9093 silence add -a ann -c patching host=db2";
    let (printed, succeeded) = guide.reader.run(&guide.put_here(add_silence));
    assert!(succeeded, "{printed}");

    guide.step("routes apply", true);
    guide.step("rules apply", true);
    guide.step("silence query", true);
    guide.step("silence import", true);
    assert!(new.request("GET", "/api/v2/silences", "").body.contains("patching"));

    until("Farad's alert", || firing(&new) == 1);
    guide.step("compare", false);
    guide.mentioned("kapacitor rules list");

    // The comparison has lasted longer than `group_interval`, so the alert counts as sent.
    guide.step("trial end", true);
    assert_eq!(guide.steps.next(), None);
    drop(alertmanager);
    monitored.assert_only_the_recovery_follows();
}

#[test]
fn the_switch_of_a_live_server_repeats_no_page() {
    let monitored = Monitored::start();
    let page = read_page("switch-from-prometheus");
    let (_, without_trial) = page.split_once(LIVE_SECTION).expect("the section");

    let site = Site::new();
    let prometheus_address = format!("127.0.0.1:{}", free_port());
    let (mut guide, configuration) = monitored.guide(without_trial, &site, prometheus_address.clone());
    site.configure(&configuration.replace("trial = true", ""));
    let server = site.start();
    site.kapacitor(&["routes", "apply", &monitored.tree]);

    let address = format!("127.0.0.1:{}", site.port());
    let Some(_prometheus) = monitored.start_prometheus(&prometheus_address, &address) else { return };
    until("the page for Prometheus' alert", || monitored.pages() == ["firing"]);

    let has_own_alert = || server.request("GET", "/api/v1/alerts", "").body.contains("firing");
    guide.step("-shadow", true);
    until("the shadow alert", has_own_alert);
    guide.step("compare", false);
    guide.step("rules apply", true);
    assert_eq!(guide.steps.next(), None);

    until("both copies of the alert", || firing(&server) == 2);
    monitored.assert_only_the_recovery_follows();
}
