//! The alert list and the page of an alert.

use crate::fixture::{Fixture, notified_levels, send_form};
use console_pages::url::page;
use serde_json::json;
use test_support::http::{Response, Server};
use test_support::{until, until_async};

const SCRIPT: &str = r#"stream|from().groupBy('host')|alert().id('{{ index .Tags "host" }}').topic('disk')
    .crit(lambda: "used_percent" > 90.0).runbook('https://wiki.example/disk')"#;

async fn with_alerts() -> Fixture {
    let server = Fixture::start(0).await;
    fire(&server).await;
    server
}

async fn fire(server: &Fixture) {
    let task =
        json!({"id": "disk_used", "dbrps": [{"db": "d", "rp": "r"}], "script": SCRIPT, "status": "enabled"});
    assert_eq!(server.post("/kapacitor/v1/tasks", &task.to_string()).await.status, 200);
    let points = "disk,host=web1 used_percent=95.143233\ndisk,host=<b>db1 used_percent=99";
    assert_eq!(server.post("/write?db=d&rp=r", points).await.status, 204);
    server.settle().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alert_has_a_chart_and_a_runbook_and_can_be_acknowledged() {
    let server = with_alerts().await;
    let address = console_pages::alerts::address("disk", "web1");
    let shown = server.get(&address).await;
    for part in ["95.14%", "critical 90%", "href=\"https://wiki.example/disk\"", ">&lt;b&gt;db1<"] {
        assert!(shown.text().contains(part), "{part} in {}", shown.text());
    }

    let form =
        [("alert", r#"["web1","CRITICAL",["disk"],null]"#), ("do", "acknowledge"), ("comment", "mine")];
    assert_eq!(send_form(&server, "/console/alerts", &[], &form).await.status, 303);
    assert!(server.get(&address).await.text().contains("Acknowledged: mine"));

    let unhandled = server.get("/console?handled=hide").await;
    assert!(unhandled.text().contains("db1<") && !unhandled.text().contains("web1<"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_finds_alerts_or_explains_why_not() {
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

    let shown = server.get(&console_pages::alerts::address("cpu", "same")).await;
    let key = shown.text().split("name=\"alert\" value=\"").nth(1).and_then(|rest| rest.split('"').next());
    let key = key.expect("a form").replace("&quot;", "\"");
    let form = [("alert", &*key), ("do", "resolve")];
    assert_eq!(send_form(&server, "/console/alerts", &[], &form).await.status, 303);
    let list = server.get("/console").await;
    assert!(!list.text().contains("cpu CRITICAL") && list.text().contains("mem CRITICAL"), "{}", list.text());
    assert_eq!(notified_levels(&file, 2).await, ["CRITICAL", "OK"]);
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
    let shown = server.get(&console_pages::alerts::address("t", "a")).await;
    assert!(shown.text().contains("critical 7") && shown.text().contains("<b>12.5</b>"), "{}", shown.text());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_selection_of_any_size_can_be_silenced() {
    let server = with_alerts().await;
    let points: String =
        (0..300).map(|host| format!("disk,host=web-{host}.eu.example.com used_percent=99\n")).collect();
    assert_eq!(server.post("/write?db=d&rp=r", &points).await.status, 204);

    server.settle().await;
    for (selected, matched) in [(2, 2), (100, 100), (300, 302)] {
        let key =
            |host| json!([format!("web-{host}.eu.example.com"), "CRITICAL", ["disk"], null]).to_string();
        let keys: Vec<String> = (0..selected).map(key).collect();
        let form: Vec<_> =
            keys.iter().map(|key| ("alert", key.as_str())).chain([("do", "silence")]).collect();
        let response = send_form(&server, "/console/alerts", &[], &form).await;
        let shown = server.get(response.header("Location").expect("a redirect")).await;
        assert!(shown.text().contains(&format!("matches {matched} alerts.")), "{}", shown.text());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alert_is_handled_once_all_of_its_topics_are_silenced() {
    let server = Fixture::start(0).await;
    let handler = json!({"id": "copy", "kind": "publish", "options": {"topics": ["ops"]}});
    assert_eq!(
        server.post("/kapacitor/v1/alerts/topics/disk/handlers", &handler.to_string()).await.status,
        200
    );

    fire(&server).await;
    for (topic, is_handled) in [("disk", false), ("ops", true)] {
        let silence = json!({"matchers": [format!("topic={topic}")], "duration": "1h"});
        assert!(server.post("/kapacitor/v1/alerts/silences", &silence.to_string()).await.status < 300);
        assert_eq!(server.get("/console").await.text().contains("Hide 2 handled"), is_handled);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_banner_names_a_receiver_that_rejects_notifications() {
    let server = Fixture::start(0).await;
    let receiver = Server::start(|_| Response::status(400));
    let handler = json!({"id": "pager", "kind": "post", "options": {"url": receiver.url()}});
    assert_eq!(
        server.post("/kapacitor/v1/alerts/topics/disk/handlers", &handler.to_string()).await.status,
        200
    );

    fire(&server).await;
    until("the deliveries to be dropped", || server.engine.catalog().history().with_losses().count() == 2)
        .await;
    assert!(server.get("/console/receivers").await.text().contains("1 failing"));

    until_async("the banner", async || {
        server.get("/console/banner").await.text().contains("Failing receivers: pager (post) on disk")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alert_names_the_routed_receiver_that_refused_it() {
    let server = Fixture::start(0).await;
    let receiver = Server::start(|_| Response::status(404));
    let receivers = json!([{"name": "ops", "webhook_configs": [{"url": receiver.url()}]}]);
    let tree = json!({"config": {"route": {"receiver": "ops", "group_by": ["host"], "group_wait": "0s"}, "receivers": receivers}});
    assert!(
        server.send("PUT", "/kapacitor/v1/alerts/routes", &[], tree.to_string().as_bytes()).await.status
            < 300
    );

    let handler = r#"{"id": "tree", "kind": "route"}"#;
    assert_eq!(server.post("/kapacitor/v1/alerts/topics/disk/handlers", handler).await.status, 200);

    fire(&server).await;
    until("both refusals", || {
        server
            .engine
            .catalog()
            .alerting()
            .health(engine::clock::wall())
            .values()
            .any(|health| health.pending == 2)
    })
    .await;

    let shown = server.get(&console_pages::alerts::address("disk", "web1")).await;
    for part in [">ops (webhook)<", "CRITICAL is pending.", "404"] {
        assert!(shown.text().contains(part), "{part} in {}", shown.text());
    }

    assert!(server.get("/console").await.text().contains("Delivery failed"));
    assert!(server.get("/console/receivers").await.text().contains("1 failing"));
}
