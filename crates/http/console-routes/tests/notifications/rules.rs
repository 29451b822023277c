//! The first run, a rule's groups and variables, and the two questions of on-call.

use super::{Form, call, shows, text};
use crate::fixture::Fixture;
use serde_json::{Value, json};
use test_support::http::{Response, Server};
use test_support::{until, until_async};

/// Writes a point for each of the last twenty minutes. `line` gets their numbers.
async fn write(server: &Fixture, line: impl Fn(i64) -> String) {
    let now = engine::clock::wall() / 1_000_000_000;
    let at = |minute| {
        line(minute).lines().map(|line| format!("{line} {}\n", now - 60 * (20 - minute))).collect::<String>()
    };
    let lines: String = (0..=20).map(at).collect();
    assert_eq!(server.post("/write?db=fleet&precision=s", &lines).await.status, 204);
    server.settle().await;
}

async fn edit(
    server: &Fixture,
    task: &str,
    action: &str,
    fields: &[(&str, &str)],
) -> crate::fixture::Response {
    let modified = server.engine.stored_task(task).expect("a task").modified.to_string();
    let fields = [fields, &[("do", action), ("modified", &modified), ("data", "last:60")]].concat();
    Form::new(&format!("/console/tasks/{task}"), &fields).submit(server).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_library_is_set_up_for_the_data_that_arrives() {
    let server = Fixture::start(0).await;
    let slack = Server::start(|_| Response::new(200, &[], "ok"));
    write(&server, |_| "system,host=web1 load5=0.5,n_cpus=4i".to_owned()).await;
    shows(&server.get("/console").await, &["Ready-made rules for telegraf", "Set up 7 rules"]);
    let form = Form::open(&server, "/console/setup?set=telegraf").await;
    assert_eq!(form.fields.len(), 2);
    shows(&form.submit(&server).await, &["Webhook URL is required"]);
    let form = form.with(&[("option-url", &slack.url())]);
    shows(&form.clone().with(&[("address", "farad")]).submit(&server).await, &["must start with http://"]);
    let unknown = form.clone().with(&[("address", "https://farad.example")]);
    shows(&unknown.submit(&server).await, &["does not know that address"]);
    shows(
        &form.clone().with(&[("address", "http://10.0.0.7:9092")]).save(&server).await,
        &["The rules are set up", "Send a test notification to on-call", "telegraf-disk"],
    );
    let own = call(&server, "GET", "alerts/topics/farad/handlers", Value::Null).await;
    assert_eq!(own["handlers"][0]["kind"], "route");

    let tree = call(&server, "GET", "alerts/routes", Value::Null).await;
    shows(&form.with(&[("address", "")]).submit(&server).await, &["a routing tree exists already"]);
    assert_eq!(call(&server, "GET", "alerts/routes", Value::Null).await, tree);
    assert!(!text(&server.get("/console/start").await).contains("Ready-made"));

    call(&server, "PATCH", "tables/thresholds", json!({"rows": {"cpu/web3": {"warn": 99.5, "crit": 99.9}}}))
        .await;
    let idle = |minute| [("web1", 1), ("web2", if minute > 11 { 5 } else { 50 }), ("web3", 1), ("web4", 80)];
    let line = |(host, idle): (&str, u32)| format!("cpu,cpu=cpu-total,host={host} usage_idle={idle}\n");
    until_async("the table to be read", async || {
        server.post("/write?db=fleet", "cpu,cpu=cpu-total,host=web3 usage_idle=50 1").await;
        text(&server.get("/console/tasks/telegraf-cpu?q=host%3Dweb3").await).contains("99.5")
    })
    .await;
    write(&server, |minute| idle(minute).map(line).concat()).await;
    until("the notification", || {
        slack.requests().iter().any(|request| request.text().contains("CPU usage on web1"))
    })
    .await;
    let link = slack.requests()[0].json()["attachments"][0]["title_link"].clone();
    assert!(
        link.as_str().is_some_and(|link| link.starts_with("http://10.0.0.7:9092/console/alert?")),
        "{link}"
    );
    let page = server.get("/console/tasks/telegraf-cpu").await;
    shows(
        &page,
        &[
            "1 critical 1 pending 2 ok",
            "host=web2PENDING 8 min of 15 min95%warning 90% critical 98%",
            "warning 99.5",
        ],
    );
    let order = ["host=web1", "host=web2", "host=web3", "host=web4"].map(|host| text(&page).find(host));
    assert!(order.is_sorted(), "{order:?}");
    assert!(page.text().contains(r#"value="15m""#), "{}", page.text());

    let tried = edit(&server, "telegraf-cpu", "try", &[("var.pending", "5m")]).await;
    shows(&tried, &["1 alert appears"]);
    let tried = edit(&server, "telegraf-cpu", "try", &[("var.warn", "10"), ("data", "last:10")]).await;
    shows(&tried, &["Over the last hour"]);
    let tried = edit(&server, "telegraf-cpu", "try", &[("var.pending", "30m")]).await;
    shows(&tried, &["PENDING host=web1; host=web2", "for less than 30 min"]);
    shows(
        &edit(&server, "telegraf-cpu", "save", &[("var.pending", "5")]).await,
        &["Not saved: pending: 5 is not a duration"],
    );
    assert_eq!(
        edit(&server, "telegraf-cpu", "save", &[("var.pending", "5m"), ("var.unit", " pct")]).await.status,
        303
    );
    let vars = &call(&server, "GET", "tasks/telegraf-cpu", Value::Null).await["vars"];
    assert_eq!(
        (&vars["pending"]["value"], &vars["unit"]["value"]),
        (&json!(300_000_000_000_u64), &json!(" pct"))
    );
    shows(&server.get("/console/tasks/telegraf-cpu").await, &["5 min of 5 min"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_noisy_rule_is_found_and_tuned_in_its_script() {
    let server = Fixture::start(0).await;
    let script = "dbrp \"fleet\".\"\"\nvar crit = 90.0 // percent\nvar pending = 0s\n\
        stream|from().groupBy('host')|alert().crit(lambda: \"v\" > crit).for(pending).stateChangesOnly().log('/dev/null')";
    call(&server, "POST", "tasks", json!({"id": "cpu", "script": script, "status": "enabled"})).await;
    write(&server, |minute| {
        format!(
            "m,host=flaps v={}\nm,host=low v=88\nm,host=stays v=95",
            if minute % 4 == 1 { 95 } else { 50 }
        )
    })
    .await;

    let report = until_async("the deliveries to be counted", async || {
        let report = call(&server, "GET", "alerts/noisy?last=1h", Value::Null).await;
        if report["rules"][0]["notifications"] == 11 { Ok(report) } else { Err(report) }
    })
    .await;
    let counts =
        |noise: &Value| ["notifications", "firings", "flapping", "brief"].map(|name| noise[name].as_u64());
    assert_eq!(counts(&report["rules"][0]), [11, 6, 4, 5].map(Some));
    assert_eq!(report["alerts"][0]["id"], "m:host=flaps");
    assert_eq!(report["alerts"][0]["savings"][0], json!({"longer-by": "5m", "notifications": 10}));
    shows(&server.get("/console/noisy?by=brief").await, &["m:host=flaps", "100%"]);
    let why = call(&server, "GET", "alerts/why?task=cpu&match=host%3Dlow", Value::Null).await;
    assert_eq!((&why["stop"], &why["group"]), (&json!("below-threshold"), &json!({"host": "low"})));
    shows(
        &server.get("/console/why?task=cpu&q=host%3Dlow").await,
        &["v peaked at 88 against a threshold of 90"],
    );
    shows(&server.get("/console/why?task=cpu&at=soon").await, &["is not a time such as 03:12"]);

    let fields =
        [("script", &*script.replace("'host'", "'host', 'dc'")), ("var.crit", "85"), ("var.pending", "5m")];
    assert_eq!(edit(&server, "cpu", "save", &fields).await.status, 303);
    let saved = server.engine.stored_task("cpu").expect("a task");
    assert_eq!(saved.script, fields[0].1.replace("90.0", "85.0").replace("= 0s", "= 5m"));
    assert!(saved.vars.is_empty());
}
