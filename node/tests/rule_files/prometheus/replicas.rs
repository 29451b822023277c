//! Two real Prometheus servers are the replicas of a store. Each in turn is stopped, wiped and restarted.

use super::{Exporter, Prometheus};
use crate::rule_files::Pager;
use crate::support::{Server, Site, until};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

const RULES: &str = "
groups:
  - name: recording
    interval: 500ms
    rules:
      - {record: 'host:broken', expr: 'max by (host) (broken)'}
      - {alert: Direct, expr: 'broken > 0'}
      - {alert: Gone, expr: 'absent(broken)'}
  - name: reading
    interval: 500ms
    rules:
      - {alert: Recorded, expr: 'host:broken > 0', for: 1s}
";

/// The server under test, and what its receiver must have got.
struct Observer {
    server: Server,
    pager: Pager,
    expected: BTreeMap<String, String>,
}

impl Observer {
    /// Waits for the notifications of a host. No other alert may have had any meanwhile.
    fn expect(&mut self, host: &str, story: &str) {
        for rule in ["Direct", "Recorded"] {
            let alert = format!("{rule} {host}");
            self.pager.expect(&alert, story);
            self.expected.insert(alert, story.to_owned());
        }
        assert_eq!(self.pager.stories(), self.expected);
    }

    /// Waits for so many evaluations of each group, which must notify nobody.
    fn expect_silence(&self, count: usize) {
        let mut times = [BTreeSet::new(), BTreeSet::new()];
        until("further evaluations", || {
            let rules: Value =
                serde_json::from_str(&self.server.request("GET", "/api/v1/rules", "").body).unwrap();
            for (group, seen) in times.iter_mut().enumerate() {
                seen.insert(rules["data"]["groups"][group]["lastEvaluation"].to_string());
            }
            times.iter().all(|seen| seen.len() > count)
        });
        assert_eq!(self.pager.stories(), self.expected);
    }
}

/// Waits until a replica has exactly these hosts, both from its scrapes and from the recording rule.
fn await_in_sync(replica: &Prometheus, hosts: &[&str]) {
    for metric in ["broken", "host:broken"] {
        replica.await_hosts(metric, hosts);
    }
}

#[test]
fn replicas_that_are_stopped_and_wiped_in_turn_change_no_alert() {
    let exporter = Exporter::start();
    exporter.break_host("steady");
    let Some(first) = Prometheus::start(&exporter, "first") else { return };
    let Some(second) = Prometheus::start(&exporter, "second") else { return };
    let mut replicas = [first, second];
    for replica in &replicas {
        replica.await_hosts("broken", &["steady"]);
    }

    let site = Site::new();
    let urls = replicas.each_ref().map(Prometheus::url);
    let write_urls = urls.each_ref().map(|url| format!("{url}/api/v1/write"));
    site.configure(&format!(
        "[[influxdb]]\nenabled = false\n[[prometheus]]\nurl = {urls:?}\nremote-write-url = {write_urls:?}\n"
    ));
    let mut observer = Observer { server: site.start(), pager: Pager::start(), expected: BTreeMap::new() };
    observer.pager.connect(&site);
    site.kapacitor(&["rules", "apply", &site.save("replicas.yml", RULES)]);
    observer.expect("steady", "F");

    for _ in 0..replicas.len() {
        let [victim, other] = &mut replicas;
        stop_and_wipe(victim, other, &exporter, &mut observer);
        replicas.reverse();
    }

    // The queries move to the replica that has restarted with its data.
    replicas[1].stop();
    exporter.break_host("last");
    observer.expect("last", "F");
    exporter.repair("last");
    observer.expect("last", "FR");
}

fn stop_and_wipe(
    victim: &mut Prometheus,
    other: &mut Prometheus,
    exporter: &Exporter,
    observer: &mut Observer,
) {
    // One replica is enough for pages and recoveries.
    let host = format!("stopped-{}", victim.name);
    victim.stop();
    exporter.break_host(&host);
    observer.expect(&host, "F");
    exporter.repair(&host);
    observer.expect(&host, "FR");

    // The victim returns empty and gets the recorded series. It is queried before its first scrape.
    exporter.refuse(Some(victim.name));
    victim.wipe();
    victim.restart();
    victim.await_hosts("host:broken", &["steady"]);
    other.stop();
    observer.expect_silence(6);

    let host = format!("wiped-{}", victim.name);
    exporter.break_host(&host);
    exporter.refuse(None);
    observer.expect(&host, "F");

    other.restart();
    await_in_sync(other, &["steady", &host]);
    observer.expect_silence(2);
    exporter.repair(&host);
    observer.expect(&host, "FR");
    for replica in [victim, other] {
        await_in_sync(replica, &["steady"]);
    }
    // The replicas scrape at different times, so they disagree about the slots until now.
    observer.expect_silence(2);
}
