//! The procedures of docs/manual/operate/rotate-secrets.md, while alerts fire.

use crate::support::{Server, Site, until};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use test_support::http::{self, Response};

const NO_INFLUXDB: &str = "[[influxdb]]\nenabled = false\n";

const SCRIPT: &str = r#"
stream
    |from().measurement('cpu').groupBy('host')
    |alert().crit(lambda: "usage" > 90).stateChangesOnly().topic('alerts')
"#;

const TREE: &str = "
route:
  receiver: pager
  group_by: [host]
  group_wait: 0s
  group_interval: 100ms
receivers:
  - name: pager
    webhook_configs:
      - url: URL
";

/// A webhook whose path is its secret.
struct Pager {
    server: http::Server,
    is_old_secret_revoked: Arc<AtomicBool>,
}

impl Pager {
    fn start() -> Pager {
        let is_old_secret_revoked = Arc::new(AtomicBool::new(false));
        let is_revoked = is_old_secret_revoked.clone();
        let server = http::Server::start(move |request| {
            let is_refused = request.target() == "/old" && is_revoked.load(Relaxed);
            Response::status(if is_refused { 401 } else { 200 })
        });
        Pager { server, is_old_secret_revoked }
    }

    /// The notifications that were sent with a secret, each as its host and status.
    fn notifications(&self, secret: &str) -> Vec<String> {
        let describe = |request: &http::Request| {
            let body = request.json();
            let host = body["groupLabels"]["host"].as_str().expect("a host");
            format!("{host} {}", body["status"].as_str().expect("a status"))
        };
        let requests = self.server.requests();
        requests.iter().filter(|request| request.target() == format!("/{secret}")).map(describe).collect()
    }

    fn wait_for(&self, secret: &str, notification: &str) {
        until(notification, || self.notifications(secret).iter().any(|sent| sent == notification));
    }
}

fn apply_tree(site: &Site, pager: &Pager, secret: &str) {
    let tree = TREE.replace("URL", &format!("{}/{secret}", pager.server.url()));
    site.kapacitor(&["routes", "apply", &site.save("alertmanager.yml", &tree)]);
}

fn install(site: &Site, pager: &Pager) {
    apply_tree(site, pager, "old");
    let handler = site.save("tree.yaml", "topic: alerts\nid: tree\nkind: route\n");
    site.kapacitor(&["define-topic-handler", &handler]);

    let script = site.save("cpu.tick", SCRIPT);
    site.kapacitor(&["define", "cpu", "-tick", &script, "-dbrp", "db.rp"]);
    site.kapacitor(&["enable", "cpu"]);
}

fn report(server: &Server, host: &str, usage: u8) {
    server.write("db", "rp", &format!("cpu,host={host} usage={usage}"));
}

#[test]
fn a_receiver_gets_recoveries_and_refused_alerts_with_its_new_secret() {
    let pager = Pager::start();
    let site = Site::new();
    let server = site.start();
    install(&site, &pager);
    report(&server, "earlier", 95);
    pager.wait_for("old", "earlier firing");

    pager.is_old_secret_revoked.store(true, Relaxed);
    report(&server, "refused", 95);
    pager.wait_for("old", "refused firing");

    apply_tree(&site, &pager, "new");
    pager.wait_for("new", "refused firing");
    report(&server, "earlier", 10);
    pager.wait_for("new", "earlier resolved");

    assert_eq!(pager.notifications("new"), ["refused firing", "earlier resolved"]);
}

fn start_cluster(sites: &[Site; 3], secret: &str) -> [Server; 3] {
    let servers = [0, 1, 2].map(|number| {
        let hostname = format!("m{number}");
        let environment = [("KAPACITOR_HOSTNAME", &*hostname), ("KAPACITOR_CLUSTER_SHARED_SECRET", secret)];
        sites[number].start_in(&environment, &[])
    });
    for server in &servers {
        until("readiness", || server.request("GET", "/ready", "").status == 200);
    }
    servers
}

#[test]
fn tasks_and_alerts_continue_with_a_new_cluster_secret() {
    let pager = Pager::start();
    let sites = Site::cluster(NO_INFLUXDB, "shards = 1\nwithout-majority = 'stop'\n");
    let servers = start_cluster(&sites, "5d1e8c47a9b03f62e7c4d8a1b6f09e35");
    install(&sites[0], &pager);
    report(&servers[0], "a", 95);
    pager.wait_for("old", "a firing");

    for server in servers {
        server.terminate();
    }
    let servers = start_cluster(&sites, "c93a70f5e2d84b16a5f8e0c7d3b92a41");

    report(&servers[1], "a", 10);
    pager.wait_for("old", "a resolved");
}
