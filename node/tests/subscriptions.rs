//! Real servers subscribe to a real InfluxDB.

use crate::support::{Server, Site, free_port, until};
use serde_json::json;
use test_support::http;
use test_support::influxd::Influxd;

fn influxd_with_database() -> Option<Influxd> {
    let influxd = Influxd::start()?;
    influxd.rows("CREATE DATABASE db");
    Some(influxd)
}

/// Subscribes with the address `127.0.0.1:port`. Tests trigger further synchronizations themselves.
fn section(influxd: &Influxd, port: u16) -> String {
    format!(
        "[[influxdb]]\nurls = ['{}']\nkapacitor-hostname = '127.0.0.1'\nhttp-port = {port}\n\
         subscriptions-sync-interval = '1h'\n",
        influxd.url
    )
}

/// Starts a server whose subscription is `kapacitor-ID`, and waits for a synchronization.
fn subscriber(site: &Site, id: &str, influxd: &Influxd, port: u16) -> Server {
    std::fs::write(site.data().join("cluster.id"), id).expect("written");
    site.configure(&section(influxd, port));
    let server = site.start();
    synchronize(&server);
    server
}

fn synchronize(server: &Server) {
    let response = server.request("POST", "/kapacitor/v1/subscriptions", "");
    assert_eq!(response.status, 204, "{}", response.body);
}

fn create_subscription(influxd: &Influxd, name: &str, port: u16) {
    influxd.rows(&format!(
        "CREATE SUBSCRIPTION \"{name}\" ON db.autogen DESTINATIONS ANY 'http://127.0.0.1:{port}'"
    ));
}

fn names(influxd: &Influxd) -> Vec<String> {
    let rows = influxd.rows("SHOW SUBSCRIPTIONS");
    rows.iter().map(|(_, row)| row[1].as_str().expect("a name").to_owned()).collect()
}

/// Synchronizes until the response to `path` contains `text`.
fn reports(server: &Server, path: &str, text: &str) {
    until(text, || {
        synchronize(server);
        let response = server.request("GET", path, "");
        (response.status == 200 && response.body.contains(text)).then_some(()).ok_or(response)
    });
}

fn received(server: &Server, measurement: &str) -> u64 {
    let vars = server.request("GET", "/kapacitor/v1/debug/vars", "").body;
    let vars: serde_json::Value = serde_json::from_str(&vars).expect("JSON");
    let stats = vars["kapacitor"].as_object().expect("statistics").values();
    let ingress =
        stats.filter(|stat| stat["name"] == "ingress" && stat["tags"]["measurement"] == measurement);
    ingress.map(|stat| stat["values"]["points_received"].as_u64().expect("a count")).sum()
}

/// Checks that each server gets exactly the points that are written to `measurement`.
fn assert_delivered_once(influxd: &Influxd, servers: &[&Server], measurement: &str) {
    // InfluxDB applies changes to subscriptions asynchronously.
    let marker = format!("before_{measurement}");
    until("the subscriptions to deliver", || {
        influxd.write("db", &format!("{marker} v=1"));
        servers.iter().all(|server| received(server, &marker) > 0)
    });

    for written in 1..=20 {
        influxd.write("db", &format!("{measurement} v=1"));
        for server in servers {
            until("the point", || received(server, measurement) >= written);
            assert_eq!(received(server, measurement), written);
        }
    }
}

/// A stand-in for a Kapacitor whose cluster ID is `old`.
fn kapacitor() -> http::Server {
    let vars = r#"{"cluster_id": "old", "server_id": "server"}"#;
    http::Server::start(move |_| http::Response::new(200, &[("X-Kapacitor-Version", "1.5.7")], vars))
}

#[test]
fn a_copied_address_leaves_the_input_of_the_first_server_unchanged() {
    let Some(influxd) = influxd_with_database() else { return };
    let original = Site::new();
    let copy = Site::new();
    let first = subscriber(&original, "first", &influxd, original.port());
    let second = subscriber(&copy, "second", &influxd, original.port());
    assert_eq!(names(&influxd), ["kapacitor-first"]);
    assert_delivered_once(&influxd, &[&first], "copied");
    assert_eq!(received(&second, "copied"), 0);
    let why = "belongs to another cluster, first";
    reports(&second, "/health", why);
    reports(&second, "/kapacitor/v1/cluster", why);
    assert!(copy.log().contains(why), "{}", copy.log());

    // The address is not taken over while its server restarts.
    first.terminate();
    reports(&second, "/health", "not replacing the subscription kapacitor-first");
    assert_eq!(names(&influxd), ["kapacitor-first"]);
    let first = original.start();

    second.terminate();
    let second = subscriber(&copy, "second", &influxd, copy.port());
    assert_delivered_once(&influxd, &[&first, &second], "corrected");
    reports(&second, "/health", "\"pass\"");
}

#[test]
fn every_synchronization_removes_the_own_subscription_to_a_kapacitor() {
    let Some(influxd) = influxd_with_database() else { return };
    let kapacitor = kapacitor();
    let site = Site::new();
    let port = kapacitor.address().port();
    create_subscription(&influxd, "kapacitor-old", port);
    let server = subscriber(&site, "new", &influxd, port);
    create_subscription(&influxd, "kapacitor-new", port);
    reports(&server, "/health", "belongs to a Kapacitor");
    assert_eq!(names(&influxd), ["kapacitor-old"]);
}

#[test]
fn a_copied_data_directory_leaves_the_subscription_of_its_kapacitor_alone() {
    let Some(influxd) = influxd_with_database() else { return };
    let kapacitor = kapacitor();
    let site = Site::new();
    create_subscription(&influxd, "kapacitor-old", kapacitor.address().port());
    let before = influxd.rows("SHOW SUBSCRIPTIONS");
    for port in [kapacitor.address().port(), site.port()] {
        reports(&subscriber(&site, "old", &influxd, port), "/health", "has the same ID");
        assert_eq!(influxd.rows("SHOW SUBSCRIPTIONS"), before);
    }
}

#[test]
fn a_replacement_takes_over_the_address_of_a_stopped_server() {
    let Some(influxd) = influxd_with_database() else { return };
    let site = Site::new();
    create_subscription(&influxd, "kapacitor-old", site.port());
    let server = subscriber(&site, "new", &influxd, site.port());
    reports(&server, "/health", "\"pass\"");
    assert_eq!(names(&influxd), ["kapacitor-new"]);
    assert_delivered_once(&influxd, &[&server], "m");
}

#[test]
fn the_subscription_of_an_earlier_release_gets_the_clusters_id() {
    let Some(influxd) = influxd_with_database() else { return };
    let site = Site::new();
    create_subscription(&influxd, "kapacitor-same", site.port());
    let server = subscriber(&site, "same", &influxd, site.port());

    let rows = influxd.rows("SHOW SUBSCRIPTIONS");
    let destination = format!("http://127.0.0.1:{}?subscription=same", site.port());
    assert_eq!((rows.len(), &rows[0].1[3]), (1, &json!([destination])));
    assert_delivered_once(&influxd, &[&server], "m");
    until("InfluxDB to use the new destination", || {
        influxd
            .rows("SHOW STATS FOR 'subscriber'")
            .iter()
            .any(|(tags, _)| tags["destination"] == *destination)
    });
}

#[test]
fn an_address_that_serves_only_influxdb_is_healthy_once_it_delivers() {
    let Some(influxd) = influxd_with_database() else { return };
    let proxy = http::Server::start(|request| {
        http::Response::status(if request.method() == "POST" { 204 } else { 403 })
    });
    let site = Site::new();
    let server = subscriber(&site, "new", &influxd, proxy.address().port());

    until("a point", || {
        influxd.write("db", "m v=1");
        let is_recognizable = |request: &http::Request| request.target().contains("subscription=new");
        proxy.requests().iter().any(|request| request.method() == "POST" && is_recognizable(request))
    });
    reports(&server, "/health", "\"pass\"");
}

#[test]
fn an_address_that_fails_only_for_influxdb_is_reported() {
    let Some(influxd) = influxd_with_database() else { return };
    let proxy = http::Server::start(|_| http::Response::new(401, &[("X-Farad-Cluster-Id", "new")], ""));
    let site = Site::new();
    let server = subscriber(&site, "new", &influxd, proxy.address().port());
    until("an attempt", || {
        influxd.write("db", "m v=1");
        proxy.requests().iter().any(|request| request.method() == "POST")
    });
    reports(&server, "/health", "its attempts fail");
}

#[test]
fn every_member_reports_an_address_where_nobody_listens() {
    let Some(influxd) = influxd_with_database() else { return };
    let sites = Site::cluster(&section(&influxd, free_port()), "shards = 2\n");
    let start = |number: usize| sites[number].start_in(&[("KAPACITOR_HOSTNAME", &format!("m{number}"))], &[]);
    let servers = [0, 1, 2].map(start);
    for server in &servers {
        until("the warning", || {
            let health = server.request("GET", "/health", "");
            (health.status == 200 && health.body.contains("kapacitor-hostname")).then_some(()).ok_or(health)
        });
    }
}

#[test]
fn points_reach_members_whose_hostnames_do_not_resolve() {
    let Some(influxd) = influxd_with_database() else { return };
    let sites = [(); 3].map(|()| Site::new());
    let gossip = [(); 3].map(|()| format!("127.0.0.1:{}", free_port()));
    let start = |number: usize| {
        let site = &sites[number];
        // Every site starts with the same ids.
        std::fs::remove_dir_all(site.data()).expect("removed");

        // The third member shares the address of the second, as behind a load balancer.
        let http_port = if number == 2 { sites[1].port() } else { 0 };
        let own = &gossip[number];
        let rpc = free_port();
        let url = &influxd.url;

        site.configure(&format!(
            "[cluster]\nenabled = true\nbind-address = '{own}'\npeers = {gossip:?}\nbootstrap-expect = 3\nshards = 2\n\
             shared-secret = '0f7b1c9d2e8a4536b7c8d9e0f1a2b3c4'\n[rpc]\nbind-address = '127.0.0.1:{rpc}'\n\
             [[influxdb]]\nurls = ['{url}']\nkapacitor-hostname = '127.0.0.1'\nhttp-port = {http_port}\n\
             subscriptions-sync-interval = '1h'\n[influxdb.subscriptions]\ndb = ['autogen']\n"
        ));

        // A member advertises its hostname only if its bind address has no host.
        let hostname = format!("member-{number}.invalid");
        let bind = format!(":{}", site.port());
        let environment = [("KAPACITOR_HOSTNAME", &*hostname), ("KAPACITOR_HTTP_BIND_ADDRESS", &*bind)];
        site.start_in(&environment, &["-disable-handlers", "exec,log,sideload"])
    };
    let servers: Vec<Server> = (0..3).map(start).collect();

    until("each address to be a destination once", || {
        let rows = influxd.rows("SHOW SUBSCRIPTIONS");
        let id =
            rows.first().and_then(|(_, row)| row[1].as_str()?.strip_prefix("kapacitor-")).unwrap_or_default();
        let mut expected =
            [0, 1].map(|at: usize| format!("http://127.0.0.1:{}?subscription={id}", sites[at].port()));
        expected.sort();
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

#[test]
fn one_command_drops_only_the_servers_own_subscription() {
    let Some(influxd) = influxd_with_database() else { return };
    let site = Site::new();
    create_subscription(&influxd, "kapacitor-old", free_port());

    let server = subscriber(&site, "new", &influxd, site.port());
    assert_eq!(names(&influxd), ["kapacitor-old", "kapacitor-new"]);

    let (code, out) = crate::moving::kapacitorctl(&site, &["unsubscribe"]);
    assert_eq!((code, names(&influxd)), (0, vec!["kapacitor-old".to_owned()]), "{out}");
    assert!(server.request("GET", "/kapacitor/v1/cluster", "").body.contains("kapacitorctl unsubscribe"));

    synchronize(&server);
    assert_eq!(names(&influxd).len(), 2);
}
