//! The alert list and the page of an alert.

use super::send_form;
use crate::tests::fixture::Fixture;
use crate::tests::silences::told;
use console::url::page;
use serde_json::json;
use test_support::until;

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

#[tokio::test(flavor = "multi_thread")]
async fn an_alert_of_a_deleted_task_is_resolved_without_its_namesake() {
    let server = Fixture::start(0).await;
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("events");
    for (topic, handler) in [("cpu", format!(".log('{}')", file.display())), ("mem", String::new())] {
        let script = format!(
            "stream|from().measurement('{topic}')|alert().id('same').message('{topic} {{{{ .Level }}}}')
                .crit(lambda: TRUE).topic('{topic}'){handler}"
        );
        let task =
            json!({"id": topic, "dbrps": [{"db": "d", "rp": "r"}], "script": script, "status": "enabled"});
        assert_eq!(server.post("/kapacitor/v1/tasks", &task.to_string()).await.status, 200);
    }
    assert_eq!(server.post("/write?db=d&rp=r", "cpu v=2 1\nmem v=2 1").await.status, 204);
    server.settle().await;
    assert!(server.get("/console").await.text().contains("2 critical"));
    assert_eq!(send_form(&server, "/console/tasks/cpu", &[], &[("do", "delete")]).await.status, 303);
    until("the task to end", || server.engine.catalog().ending().is_empty()).await;

    let shown = server.get(&console::alerts::address("cpu", "same")).await;
    let key = shown.text().split("name=\"alert\" value=\"").nth(1).and_then(|rest| rest.split('"').next());
    let key = key.expect("a form").replace("&quot;", "\"");
    let form = [("alert", &*key), ("do", "resolve")];
    assert_eq!(send_form(&server, "/console/alerts", &[], &form).await.status, 303);
    let list = server.get("/console").await;
    assert!(!list.text().contains("cpu CRITICAL") && list.text().contains("mem CRITICAL"), "{}", list.text());
    assert_eq!(told(&file, 2).await, ["CRITICAL", "OK"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alert_on_batches_has_a_chart() {
    let server = Fixture::start(0).await;
    let script = r#"stream|from()|window().periodCount(2).everyCount(2)|alert().id('a').topic('t').crit(lambda: "v" > 7)"#;
    let task = json!({"id": "t", "dbrps": [{"db": "d", "rp": "r"}], "script": script, "status": "enabled"});
    assert_eq!(server.post("/kapacitor/v1/tasks", &task.to_string()).await.status, 200);
    assert_eq!(
        server.post("/write?db=d&rp=r&precision=m", "m v=1 1\nm v=2 2\nm v=12.5 3\nm v=3 4").await.status,
        204
    );
    server.settle().await;
    let shown = server.get(&console::alerts::address("t", "a")).await;
    assert!(shown.text().contains("critical 7") && shown.text().contains("<b>12.5</b>"), "{}", shown.text());
}
