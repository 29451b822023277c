//! What the APIs and the console show of alerts in the routing tree.

use super::explain::{explained, get};
use super::fixture::Fixture;
use serde_json::{Value, json};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use test_support::http::{Response, Server};
use test_support::until;

/// A server with a routing tree and alerts with these labels, and its webhook.
async fn firing(labels: &[Value]) -> (Fixture, Server) {
    firing_to(Server::start(|_| Response::status(200)), labels).await
}

async fn firing_to(webhook: Server, labels: &[Value]) -> (Fixture, Server) {
    let server = Fixture::start(0).await;
    let tree = json!({"config": {
        "route": {"receiver": "ops", "group_by": ["alertname"], "group_wait": "0s", "routes": [
            {"matchers": ["alertname=Muted"], "mute_time_intervals": ["always"]},
            {"matchers": ["alertname=Labelled"], "labels": {"team": "of {{ .CommonLabels.host }}"}},
            {"matchers": ["alertname=Slow"], "group_wait": "1h"},
            {"matchers": ["alertname=Frequent"], "group_interval": "1s", "repeat_interval": "1s"},
        ]},
        "receivers": [{"name": "ops", "webhook_configs": [{"url": webhook.url()}]}],
        "inhibit_rules": [{"source_matchers": ["severity=critical"], "target_matchers": ["severity=warning"], "equal": ["host"]}],
        "time_intervals": [{"name": "always", "time_intervals": [{"weekdays": ["sunday:saturday"]}]}],
    }});
    let applied = server.send("PUT", "/kapacitor/v1/alerts/routes", &[], tree.to_string().as_bytes()).await;
    assert_eq!(applied.status, 200, "{}", applied.text());

    let alerts: Value = labels.iter().map(|labels| json!({ "labels": labels })).collect();
    assert_eq!(server.post("/api/v2/alerts", &alerts.to_string()).await.status, 200);
    (server, webhook)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_notification_has_its_reason_and_the_time_zone_of_the_sender() {
    let (server, webhook) = firing(&[]).await;
    let alerts = json!([{ "labels": { "alertname": "Down" }, "startsAt": "2024-03-01T09:00:00+08:00" }]);
    assert_eq!(server.post("/api/v2/alerts", &alerts.to_string()).await.status, 200);
    let sent = until("the notification", || webhook.requests().first().map(|request| request.json())).await;
    assert_eq!(sent["notification_reason"], "first notification");
    let alert = &sent["alerts"][0];
    assert_eq!((&alert["startsAt"], &alert["annotations"]), (&alerts[0]["startsAt"], &json!({})));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_api_and_the_webhook_have_the_same_fingerprint() {
    let (server, webhook) = firing(&[json!({"alertname": "DiskFull"})]).await;
    until("the notification", || !webhook.requests().is_empty()).await;
    assert_eq!(webhook.requests()[0].json()["alerts"][0]["fingerprint"], "744e61ca074bea90");
    assert_eq!(get(&server, "/api/v2/alerts").await[0]["fingerprint"], "744e61ca074bea90");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_api_and_the_webhook_have_the_labels_of_the_route() {
    let (server, webhook) = firing(&[json!({"alertname": "Labelled", "host": "a"})]).await;
    until("the notification", || !webhook.requests().is_empty()).await;
    assert_eq!(webhook.requests()[0].json()["routeLabels"], json!({"team": "of a"}));
    assert_eq!(get(&server, "/api/v2/alerts/groups").await[0]["routeLabels"], json!({"team": "of a"}));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alert_that_a_rule_inhibits_is_marked_everywhere() {
    let labels = |name: &str, severity: &str| json!({"alertname": name, "severity": severity, "host": "a"});
    let (server, _webhook) = firing(&[labels("HostDown", "critical"), labels("DiskFull", "warning")]).await;
    let alerts = get(&server, "/api/v2/alerts").await;
    assert_eq!(alerts[0]["status"]["state"], "active");
    assert_eq!(alerts[1]["status"]["state"], "suppressed");
    assert_eq!(alerts[1]["status"]["inhibitedBy"], json!([alerts[0]["fingerprint"]]));
    assert!(server.get("/console").await.text().contains("Hide 1 handled"));

    let alerts = get(&server, "/kapacitor/v1/alerts").await["alerts"].take();
    assert_eq!(alerts[1]["inhibited"], true);
    let id = gofmt::url::escape_except(alerts[1]["id"].as_str().expect("an ID"), "");
    let hold = json!({"reason": "inhibited", "tags": {"host": "a"}, "rule": 0, "source": alerts[0]["id"]});
    explained(&server, &id, "/0/receivers/0/hold", hold).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_muted_alert_names_its_time_interval() {
    let (server, _webhook) = firing(&[json!({"alertname": "Muted"})]).await;
    let groups = get(&server, "/api/v2/alerts/groups").await;
    assert_eq!(groups[0]["alerts"][0]["status"]["mutedBy"], json!(["always"]));
    assert_eq!(get(&server, "/api/v2/alerts/groups?muted=false").await, json!([]));
    explained(&server, "Muted", "/0/receivers/0/hold", json!({"reason": "muted", "intervals": ["always"]}))
        .await;
    assert!(server.get("/console/alert?id=Muted").await.text().contains("its route is muted by always"));
}

#[tokio::test(flavor = "multi_thread")]
async fn alerts_are_selected_by_receiver_or_topic() {
    let labels = json!({"alertname": "DiskFull"});
    let (server, _webhook) = firing(std::slice::from_ref(&labels)).await;
    let receivers = json!([{"name": "ops"}, {"name": "alertmanager"}]);
    assert_eq!(get(&server, "/api/v2/receivers").await, receivers);

    for (name, labels) in [("ops", labels), ("alertmanager", json!({}))] {
        assert_eq!(get(&server, &format!("/api/v2/alerts?receiver={name}")).await[0]["receivers"], receivers);
        let groups = get(&server, &format!("/api/v2/alerts/groups?receiver={name}")).await;
        assert_eq!((&groups[0]["receiver"]["name"], &groups[0]["labels"]), (&json!(name), &labels));
    }
    assert_eq!(get(&server, "/api/v2/alerts?receiver=op").await, json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_notification_has_a_reason_and_a_time() {
    let (server, _webhook) = firing(&[json!({"alertname": "Slow"}), json!({"alertname": "Fast"})]).await;
    for (id, reason, text) in
        [("Slow", "firing", "its group is due in"), ("Fast", "reminder", "A reminder is due in")]
    {
        let topics = explained(&server, id, "/0/receivers/0/reason", json!(reason)).await;
        let receiver = &topics[0]["receivers"][0];
        assert!(receiver["receiver"] == "ops" && receiver["due"].is_string(), "{receiver}");
        assert!(server.get(&format!("/console/alert?id={id}")).await.text().contains(text), "{id}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn groups_do_not_wait_for_each_other_at_a_slow_receiver() {
    let labels: Vec<Value> = (0..20).map(|number| json!({"alertname": format!("Rule{number}")})).collect();
    let (server, webhook) = firing_to(Server::start(|_| Response::never()), &labels).await;
    until("all groups", || webhook.requests().len() >= labels.len()).await;
    let has_timed_out = !server.engine.catalog().alerting().health(engine::clock::wall()).is_empty();
    assert!(!has_timed_out);
}

#[tokio::test(flavor = "multi_thread")]
async fn reminders_and_a_refused_recovery_have_the_latest_annotations() {
    let has_refused = AtomicBool::new(false);
    let webhook = Server::start(move |request| {
        let refuses = request.json()["status"] == "resolved" && !has_refused.swap(true, Relaxed);
        Response::status(if refuses { 403 } else { 200 })
    });
    let labels = json!({"alertname": "Frequent"});
    let (server, webhook) = firing_to(webhook, std::slice::from_ref(&labels)).await;
    let later = || "2100-01-01T00:00:00Z".to_owned();
    let ends: [fn() -> String; 3] = [later, later, || jiff::Timestamp::now().to_string()];

    for (value, end) in ["86", "94", "40"].into_iter().zip(ends) {
        let alert = json!([{"labels": labels, "annotations": {"value": value}, "endsAt": end()}]);
        assert_eq!(server.post("/api/v2/alerts", &alert.to_string()).await.status, 200);
        let count = || {
            webhook
                .requests()
                .iter()
                .filter(|request| request.json()["commonAnnotations"]["value"] == value)
                .count()
        };
        until(value, || count() >= 2).await;
    }
}
