//! The alert list and the page of an alert.

use super::send_form;
use crate::tests::fixture::Fixture;
use console::url::page;
use serde_json::json;

const SCRIPT: &str = r#"stream|from().groupBy('host')|alert().id('{{ index .Tags "host" }}').topic('disk')
    .crit(lambda: "used_percent" > 90.0).runbook('https://wiki.example/disk')"#;

async fn with_alerts() -> Fixture {
    let server = Fixture::start(0).await;
    let task =
        json!({"id": "disk_used", "dbrps": [{"db": "d", "rp": "r"}], "script": SCRIPT, "status": "enabled"});
    assert_eq!(server.post("/kapacitor/v1/tasks", &task.to_string()).await.status, 200);
    let points = "disk,host=web1 used_percent=95.143233\ndisk,host=<b>db1 used_percent=99";
    assert_eq!(server.post("/write?db=d&rp=r", points).await.status, 204);
    server.settle().await;
    server
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alert_has_a_chart_and_a_runbook_and_can_be_acknowledged() {
    let server = with_alerts().await;
    let address = console::alerts::address("disk", "web1");
    let shown = server.get(&address).await;
    for part in ["95.14%", "critical 90%", "href=\"https://wiki.example/disk\"", "&lt;b&gt;db1 is CRITICAL"] {
        assert!(shown.text().contains(part), "{part} in {}", shown.text());
    }
    let form = [("alert", r#"["web1","CRITICAL",["disk"]]"#), ("do", "acknowledge"), ("comment", "mine")];
    assert_eq!(send_form(&server, "/console/alerts", &[], &form).await.status, 303);
    assert!(server.get(&address).await.text().contains("Acknowledged: mine"));
    let unhandled = server.get("/console?handled=hide").await;
    assert!(unhandled.text().contains("db1 is CRITICAL") && !unhandled.text().contains("web1 is CRITICAL"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_finds_alerts_or_says_why_not() {
    let server = with_alerts().await;
    for (search, expected) in [
        ("WEB1", "1 critical"),
        ("level=CRITICAL,task=disk_used", "2 critical"),
        ("task=disk", "No task or firing rule matches task=disk."),
        ("host=web*", "For a pattern, enter host=~web.*"),
        ("hots=web1", "No firing alert has hots=web1."),
        ("host=~(", "invalid matcher"),
    ] {
        let shown = server.get(&page(&[], &[("q", search)])).await;
        assert!(
            shown.text().contains(expected) && !shown.text().contains("<b>db1"),
            "{search}: {}",
            shown.text()
        );
    }
}
