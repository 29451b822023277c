//! The procedures of docs/manual/operate/rotate-secrets.md, while alerts fire.

use crate::support::{Server, Site, start_members, until};
use std::io::Write;
use std::net::TcpStream;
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

/// A webhook whose path is its secret. The old one has been revoked by the time that the host `refused` fires.
struct Pager(http::Server);

impl Pager {
    fn start() -> Pager {
        Pager(http::Server::start(|request| {
            let is_revoked = request.target() == "/old" && request.json()["groupLabels"]["host"] == "refused";
            Response::status(if is_revoked { 401 } else { 200 })
        }))
    }

    /// The notifications that were sent with a secret, each as its host and status.
    fn notifications(&self, secret: &str) -> Vec<String> {
        let describe = |request: &http::Request| {
            let body = request.json();
            let host = body["groupLabels"]["host"].as_str().expect("a host");
            format!("{host} {}", body["status"].as_str().expect("a status"))
        };
        let requests = self.0.requests();
        requests.iter().filter(|request| request.target() == format!("/{secret}")).map(describe).collect()
    }

    fn wait_for(&self, secret: &str, notification: &str) {
        until(notification, || self.notifications(secret).iter().any(|sent| sent == notification));
    }
}

fn apply_tree(site: &Site, pager: &Pager, secret: &str) {
    let tree = TREE.replace("URL", &format!("{}/{secret}", pager.0.url()));
    site.kapacitor(&["routes", "apply", &site.save("alertmanager.yml", &tree)]);
}

#[test]
fn a_lost_password_is_reset_by_a_local_client() {
    let site = Site::new();
    let configure = |is_enabled: bool| {
        let auth = "[auth]\nenabled = true\nadmin-password = 'lost'\nbcrypt-cost = 4\n";
        site.configure(&format!("auth-enabled = {is_enabled}\n{auth}"));
    };
    let logs_in = |server: &Server, password: &str| {
        server.request("GET", &format!("/kapacitor/v1/tasks?u=admin&p={password}"), "").status == 200
    };

    // Without an administrator there is nothing to reset, so these settings are a mistake.
    configure(false);
    let refused = site.fails(&[], &[]);
    assert!(refused.stderr.contains("set auth-enabled = true"), "{}", refused.stderr);

    configure(true);
    let server = site.start();
    until("the administrator", || logs_in(&server, "lost"));
    server.terminate();

    configure(false);
    let server = site.start();
    let mut proxied = TcpStream::connect(("127.0.0.1", site.port())).expect("a connection");
    let request =
        "GET /kapacitor/v1/tasks HTTP/1.1\r\nHost: localhost\r\nVia: proxy\r\nConnection: close\r\n\r\n";
    proxied.write_all(request.as_bytes()).expect("it is sent");
    let response = std::io::read_to_string(proxied).expect("a response");
    assert!(response.starts_with("HTTP/1.1 403"), "{response}");

    let changed = server.request("PATCH", "/kapacitor/v1/users/admin", r#"{"password": "new"}"#);
    assert!(changed.status < 300, "{}", changed.body);
    server.terminate();

    configure(true);
    let server = site.start();
    until("the new password", || logs_in(&server, "new"));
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

    report(&server, "refused", 95);
    pager.wait_for("old", "refused firing");

    apply_tree(&site, &pager, "new");
    pager.wait_for("new", "refused firing");
    report(&server, "earlier", 10);
    pager.wait_for("new", "earlier resolved");

    assert_eq!(pager.notifications("new"), ["refused firing", "earlier resolved"]);
}

fn replace_cluster_secret(site: &Site) {
    const NEW_SECRET: &str = "shared-secret = 'c93a70f5e2d84b16a5f8e0c7d3b92a41'";

    let configuration = std::fs::read_to_string(site.path("kapacitor.conf")).expect("the configuration");
    let old = configuration.lines().find(|line| line.starts_with("shared-secret")).expect("a secret");
    site.save("kapacitor.conf", &configuration.replace(old, NEW_SECRET));
}

#[test]
fn tasks_and_alerts_continue_with_a_new_cluster_secret() {
    let pager = Pager::start();
    let sites = Site::cluster(NO_INFLUXDB, "shards = 1\nwithout-majority = 'stop'\n");
    let servers = start_members(&sites);
    install(&sites[0], &pager);
    report(&servers[0], "a", 95);
    pager.wait_for("old", "a firing");

    for server in servers {
        server.terminate();
    }
    sites.iter().for_each(replace_cluster_secret);
    let servers = start_members(&sites);

    report(&servers[1], "a", 10);
    pager.wait_for("old", "a resolved");
}
