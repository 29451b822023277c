//! Three members evaluate rules in a real Prometheus, while they are killed and lose quorum.

use super::Pager;
use crate::support::{ChildGuard, Server, Site, free_port, start, until};
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use test_support::http::{self, Response};

/// The alerts depend on a recording rule, and so on writes.
const RULES: &str = "
groups:
  - name: faults
    interval: 500ms
    rules:
      - {record: 'host:broken', expr: 'max by (host) (broken)'}
      - {alert: Broken, expr: 'host:broken > 0', for: 3s}
      - {alert: Patient, expr: 'host:broken{host=\"steady\"} > 0', for: 1h}
";

/// A Prometheus that scrapes the metric `broken` of the hosts that the test sets.
struct Fleet {
    broken: Arc<Mutex<BTreeSet<String>>>,
    port: u16,
    _exporter: http::Server,
    _prometheus: ChildGuard,
    _site: Site,
}

impl Fleet {
    fn start() -> Option<Fleet> {
        let broken: Arc<Mutex<BTreeSet<String>>> = Arc::default();
        let shared = broken.clone();
        let exporter = http::Server::start(move |_| {
            let lines: String =
                shared.lock().unwrap().iter().map(|host| format!("broken{{host=\"{host}\"}} 1\n")).collect();
            Response::new(200, &[("Content-Type", "text/plain; version=0.0.4")], lines)
        });

        // A scrape that timed out on a busy machine would end the series.
        let site = Site::new();
        let port = free_port();
        let job = format!(
            "{{job_name: fleet, scrape_interval: 2s, static_configs: [{{targets: ['{}']}}]}}",
            exporter.address()
        );
        let arguments = [
            format!("--config.file={}", site.save("prometheus.yml", &format!("scrape_configs: [{job}]"))),
            format!("--storage.tsdb.path={}", site.path("tsdb").display()),
            format!("--web.listen-address=127.0.0.1:{port}"),
            "--web.enable-remote-write-receiver".to_owned(),
        ];
        let prometheus = start("prometheus", "prometheus", &arguments)?;
        Some(Fleet { broken, port, _exporter: exporter, _prometheus: prometheus, _site: site })
    }

    fn break_host(&self, host: &str) {
        self.broken.lock().unwrap().insert(host.to_owned());
    }

    fn repair(&self, host: &str) {
        self.broken.lock().unwrap().remove(host);
    }
}

/// Waits until a member shows an alert, and returns the start of its pending period.
fn active_at(server: &Server, rule: &str, host: &str) -> String {
    until(&format!("the alert {rule} of {host}"), || {
        let response: Value =
            serde_json::from_str(&server.try_request("GET", "/api/v1/alerts", "")?.body).ok()?;
        let is_wanted =
            |alert: &&Value| alert["labels"]["alertname"] == rule && alert["labels"]["host"] == host;
        Some(response["data"]["alerts"].as_array()?.iter().find(is_wanted)?["activeAt"].to_string())
    })
}

fn await_health(sites: &[Site; 3]) {
    for site in sites {
        until("a healthy cluster", || {
            let (code, status) = crate::moving::kapacitorctl(site, &["status"]);
            (code == 0).then_some(()).ok_or(status)
        });
    }
}

fn expect(pager: &Pager, host: &str, last: char) {
    until(&format!("{last} for {host}"), || {
        let stories = pager.stories();
        stories
            .get(&format!("Broken {host}"))
            .filter(|story| story.ends_with(last))
            .map(drop)
            .ok_or(format!("{stories:?}"))
    });
}

#[test]
fn faults_of_the_members_change_no_alert() {
    let Some(fleet) = Fleet::start() else { return };
    let url = format!("http://127.0.0.1:{}", fleet.port);
    let store = format!(
        "[[influxdb]]\nenabled = false\n[[prometheus]]\nurl = '{url}'\nremote-write-url = '{url}/api/v1/write'\n"
    );
    let sites = Site::cluster(&store, "");

    // Only the last survivor is isolated quickly. On a busy machine the others would be too, as they start, and each would notify.
    let start_with = |at: usize, alone_after: &str| {
        let environment = [("KAPACITOR_CLUSTER_ALONE_AFTER", alone_after)];
        Some(sites[at].start_in(&environment, &["-hostname", &format!("member{at}")]))
    };
    let start = |at: usize| start_with(at, "10m");
    let mut servers = [0, 1, 2].map(start);
    await_health(&sites);

    let pager = Pager::start();
    pager.connect(&sites[0]);
    sites[0].kapacitor(&["rules", "apply", &sites[0].save("faults.yml", RULES)]);
    fleet.break_host("steady");
    expect(&pager, "steady", 'F');
    let patient_since = active_at(servers[0].as_ref().unwrap(), "Patient", "steady");

    // Each member is killed while one alert is pending and another is firing.
    for (victim, alone_after) in [(1, "10m"), (2, "10m"), (0, "2s")] {
        let host = format!("killed{victim}");
        let survivor = (victim + 1) % 3;
        fleet.break_host(&host);
        let pending_since = active_at(servers[survivor].as_ref().unwrap(), "Broken", &host);

        servers[victim].take().unwrap().kill();
        expect(&pager, &host, 'F');
        assert_eq!(active_at(servers[survivor].as_ref().unwrap(), "Broken", &host), pending_since);

        servers[victim] = start_with(victim, alone_after);
        await_health(&sites);
    }

    // Without quorum, a pending alert fires, a new one fires, and one resolves.
    fleet.break_host("pending");
    active_at(servers[0].as_ref().unwrap(), "Broken", "pending");
    for victim in [1, 2] {
        servers[victim].take().unwrap().kill();
    }
    fleet.break_host("isolated");
    expect(&pager, "pending", 'F');
    expect(&pager, "isolated", 'F');

    // Only a member that has written a recorded series marks it as stale.
    fleet.repair("killed0");
    until("the end of the alert", || {
        let alerts = servers[0].as_ref()?.try_request("GET", "/api/v1/alerts", "")?.body;
        (alerts.contains("steady") && !alerts.contains("killed0")).then_some(())
    });

    for victim in [1, 2] {
        servers[victim] = start(victim);
    }
    await_health(&sites);
    expect(&pager, "killed0", 'R');
    assert_eq!(active_at(servers[1].as_ref().unwrap(), "Patient", "steady"), patient_since);

    // A later alert gives the rejoin the time for a false recovery.
    fleet.break_host("rejoined");
    expect(&pager, "rejoined", 'F');
    let hosts = std::mem::take(&mut *fleet.broken.lock().unwrap());
    assert_eq!(
        pager.stories().values().filter(|story| story.contains('R')).count(),
        1,
        "{:?}",
        pager.stories()
    );
    for host in &hosts {
        expect(&pager, host, 'R');
    }

    // `guarantees.md` allows a second copy of what was in flight at a crash, or was sent without quorum.
    let stories = pager.stories();
    assert_eq!(stories.len(), 7, "{stories:?}");
    for (alert, story) in &stories {
        let may_repeat = alert != "Broken rejoined";
        assert!(
            story == "FR" || (may_repeat && ["FFR", "FRR", "FFRR"].contains(&story.as_str())),
            "{stories:?}"
        );
    }
}
