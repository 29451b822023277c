//! The drawing of the routing tree, and the test of labels.

use super::{call, shows, text};
use crate::fixture::Fixture;
use console_pages::url::page;
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn the_tree_shows_where_labels_go() {
    let server = Fixture::start(0).await;
    shows(&server.get("/console/routes").await, &["There is no routing tree", "kapacitor routes apply"]);
    let pager = json!({"matchers": ["severity=critical"], "receiver": "pager", "repeat_interval": "1m30s"});
    let config = json!({
        "route": {"receiver": "ops", "group_by": ["alertname"], "routes": [
            {"matchers": ["team=~\"db|data base\""], "receiver": "chat", "continue": true, "routes": [pager]},
            {"matchers": ["dc=eu"], "receiver": "chat", "mute_time_intervals": ["always"]},
        ]},
        "receivers": [
            {"name": "ops"}, {"name": "chat"},
            {"name": "pager", "webhook_configs": [{"url": "http://127.0.0.1:1/s3cret"}]},
        ],
        "inhibit_rules": [{"source_matchers": ["alertname=Down"], "target_matchers": ["dc=eu"], "equal": ["host"]}],
        "time_intervals": [
            {"name": "always", "time_intervals": [{}]},
            {"name": "office", "time_intervals": [{
                "weekdays": ["monday:friday"], "times": [{"start_time": "09:00", "end_time": "17:00"}], "location": "Asia/Tokyo",
            }]},
        ],
    });
    call(&server, "PUT", "alerts/routes", json!({ "config": config })).await;
    let tree = server.get("/console/routes").await;
    shows(
        &tree,
        &[
            "Default → opsgroup by alertname · wait 30 s · group interval 5 min · repeat 4 h",
            "team=~\"db|data base\" → chat continues",
            "severity=\"critical\" → pagerrepeat 1 min 30 s",
            "muted during always muted now",
            "alertname=\"Down\"",
            "weekdays monday:friday; times 09:00–17:00 (Asia/Tokyo)",
        ],
    );
    assert!(!tree.text().contains("s3cret") && !text(&tree).contains("ends here"));

    for (labels, receivers) in [
        ("team=web", &["ops"][..]),
        ("team=db", &["chat"]),
        ("team=db severity=critical dc=eu", &["pager", "chat"]),
        ("{team=\"data base\", severity=\"critical\"}", &["pager"]),
    ] {
        let text = text(&server.get(&page(&["routes"], &[("labels", labels)])).await);
        let found: Vec<&str> =
            text.split("Goes to ").skip(1).filter_map(|rest| rest.split([' ', ',']).next()).collect();
        assert_eq!((&found[..], text.matches("ends here").count()), (receivers, receivers.len()), "{labels}");
        assert_eq!(text.contains("Inhibited while"), labels.contains("dc=eu"), "{labels}");
    }
    for (labels, expected) in
        [("db", "invalid matcher"), ("team=~db", "is not a label"), ("a=\"b", "not closed")]
    {
        shows(&server.get(&page(&["routes"], &[("labels", labels)])).await, &[expected, "Default → ops"]);
    }
}
