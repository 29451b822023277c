//! A cluster of real servers subscribes to a real InfluxDB.

use crate::support::{Server, Site, free_port, until};
use serde_json::json;
use test_support::influxd::Influxd;

#[test]
fn points_reach_members_whose_hostnames_do_not_resolve() {
    let Some(influxd) = Influxd::start() else { return };
    influxd.post("/query?q=CREATE%20DATABASE%20db", "");
    let sites = [(); 3].map(|()| Site::new());
    let gossip = [(); 3].map(|()| format!("127.0.0.1:{}", free_port()));
    let start = |number: usize| {
        let site = &sites[number];
        // Every site starts with the same ids.
        std::fs::remove_dir_all(site.data()).expect("removed");
        // The third member shares the address of the second, as behind a load balancer.
        let http_port = if number == 2 { sites[1].port() } else { 0 };
        let (own, rpc, url) = (&gossip[number], free_port(), &influxd.url);
        site.configure(&format!(
            "[cluster]\nenabled = true\nbind-address = '{own}'\npeers = {gossip:?}\nbootstrap-expect = 3\nshards = 2\n\
             shared-secret = '0f7b1c9d2e8a4536b7c8d9e0f1a2b3c4'\n[rpc]\nbind-address = '127.0.0.1:{rpc}'\n\
             [[influxdb]]\nurls = ['{url}']\nkapacitor-hostname = '127.0.0.1'\nhttp-port = {http_port}\n\
             subscriptions-sync-interval = '1h'\n[influxdb.subscriptions]\ndb = ['autogen']\n"
        ));
        // A member advertises its hostname only if its bind address has no host.
        let (hostname, bind) = (format!("member-{number}.invalid"), format!(":{}", site.port()));
        let environment = [("KAPACITOR_HOSTNAME", &*hostname), ("KAPACITOR_HTTP_BIND_ADDRESS", &*bind)];
        site.start_in(&environment, &["-disable-handlers", "exec,log,sideload"])
    };
    let servers: Vec<Server> = (0..3).map(start).collect();

    let mut expected = [0, 1].map(|number: usize| format!("http://127.0.0.1:{}", sites[number].port()));
    expected.sort();
    until("each address to be a destination once", || {
        let rows = influxd.rows("SHOW SUBSCRIPTIONS");
        (rows.len() == 1 && rows[0].1[3] == json!(expected)).then_some(()).ok_or(rows)
    });
    let has_points = |server: &Server| {
        server.request("GET", "/metrics", "").body.contains("farad_ingress_points_total{database=\"db\"")
    };
    until("both destinations to receive points", || {
        influxd.write("db", "m v=1");
        servers[..2].iter().all(has_points)
    });
}
