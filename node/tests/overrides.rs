//! Overrides of the configuration, with the real server: what they reach while tasks run, and how to do without them.

use crate::guides::receiver::{self, Inbox};
use crate::support::{Server, Site, until};
use serde_json::{Value, json};

const SCRIPT: &str = "dbrp \"d\".\"r\"
var points = stream|from().measurement('m')
points|httpPost().endpoint('node')
points|alert().id('a').crit(lambda: TRUE).post().endpoint('handler')
points|influxDBOut().database('out').buffer(1)";

fn change(server: &Server, path: &str, change: &Value) {
    let response = server.request("POST", &format!("/kapacitor/v1/config/{path}"), &change.to_string());
    assert_eq!(response.status, 204, "{path} {change}: {}", response.body);
}

/// Waits until something was sent to a path that begins like this.
fn came(received: &Inbox, path: &str) {
    let is_it = |value: &Value| value["path"].as_str().is_some_and(|found| found.starts_with(path));
    until(path, || received.all().iter().any(is_it));
}

#[test]
fn running_tasks_use_what_is_set() {
    let (before, _) = receiver::http();
    let (now, received) = receiver::http();
    let site = Site::new();
    let endpoint =
        |name: &str| format!("[[httppost]]\nendpoint = {name:?}\nurl = \"http://{before}/{name}\"\n");
    let influxdb = format!("[[influxdb]]\nurls = [\"http://{before}\"]\ndisable-subscriptions = true\n");
    site.configure(&[influxdb, endpoint("node"), endpoint("handler")].concat());
    let server = site.start();
    let task = json!({"id": "t", "script": SCRIPT, "status": "enabled"}).to_string();
    let defined = server.request("POST", "/kapacitor/v1/tasks", &task);
    assert_eq!(defined.status, 200, "{}", defined.body);

    change(&server, "httppost/node", &json!({"set": {"url": format!("http://{now}/node")}}));
    change(&server, "httppost/handler", &json!({"set": {"url": format!("http://{now}/handler")}}));
    change(&server, "influxdb/default", &json!({"set": {"urls": [format!("http://{now}")]}}));
    server.write("d", "r", "m v=1 1\n");
    for path in ["/node", "/handler", "/write"] {
        came(&received, path);
    }
    server.terminate();

    // The settings from the files and the environment are unchanged.
    let printed =
        String::from_utf8(site.command(&["config"]).output().expect("it runs").stdout).expect("a text");
    assert!(printed.contains(&before) && !printed.contains(&now), "{printed}");
    let url = |server: &Server| server.request("GET", "/kapacitor/v1/config/httppost/node", "");
    let server = site.start();
    assert!(url(&server).body.contains(&now));
    server.terminate();

    let server = site.start_in(&[("KAPACITOR_CONFIG_OVERRIDE_ENABLED", "false")], &[]);
    assert_eq!(url(&server).status, 403);
    server.terminate();
}

#[test]
fn a_server_can_start_without_overrides() {
    let site = Site::new();
    site.configure("[[influxdb]]\nenabled = false\n");
    let channel = |server: &Server| {
        let response = server.request("GET", "/kapacitor/v1/service-tests/slack", "");
        let test: Value = serde_json::from_str(&response.body).expect("JSON");
        test["options"]["channel"].clone()
    };

    let server = site.start();
    change(&server, "slack/", &json!({"set": {"channel": "#a"}}));
    assert_eq!(channel(&server), "#a");

    server.terminate();
    let server = site.start_in(&[("KAPACITOR_SKIP_CONFIG_OVERRIDES", "true")], &[]);
    assert_eq!(channel(&server), "");

    change(&server, "slack/", &json!({"set": {"username": "u"}}));
    assert_eq!(channel(&server), "#a", "as in Kapacitor, a change applies them all");

    server.terminate();
    assert_eq!(channel(&site.start()), "#a");
}
