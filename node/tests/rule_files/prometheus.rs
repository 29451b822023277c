//! Three members evaluate rules in a real Prometheus, while they are killed and lose quorum.

mod replicas;
mod servers;

use super::Pager;
use crate::support::{Server, Site, until};
use serde_json::Value;
use servers::{Exporter, Prometheus};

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
    let fleet = Exporter::start();
    let Some(prometheus) = Prometheus::start(&fleet, "only") else { return };
    let url = prometheus.url();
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
    let hosts = fleet.repair_all();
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
