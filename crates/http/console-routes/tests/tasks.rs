//! The rule builder, the editor and trials.

use crate::fixture::{Fixture, RECORDING_TIME, Response, send_form};
use serde_json::{Value, json};
use test_support::{http, until_async};

/// The script in the editor of a page.
fn script_of(page: &Response) -> String {
    let (_, rest) =
        page.text().split_once("<textarea").unwrap_or_else(|| panic!("no editor: {}", page.text()));
    let script =
        rest.split_once('>').and_then(|(_, rest)| rest.split_once("</textarea>")).expect("a script").0;
    script.trim().replace("&quot;", "\"").replace("&gt;", ">").replace("&lt;", "<").replace("&amp;", "&")
}

/// Creates an enabled task that reads `d.r`.
async fn enable(server: &Fixture, id: &str, script: &str) {
    let task = json!({"id": id, "script": script, "dbrps": [{"db": "d", "rp": "r"}], "status": "enabled"});
    let created = server.post("/kapacitor/v1/tasks", &task.to_string()).await;
    assert_eq!(created.status, 200, "{}", created.text());
}

async fn write(server: &Fixture, lines: &str) {
    assert_eq!(server.post("/write?db=d&rp=r&precision=s", lines).await.status, 204);
    server.settle().await;
}

/// The first chart of a page.
fn figure(page: &Response) -> &str {
    let (_, rest) = page.text().split_once("<figure").unwrap_or_else(|| panic!("no chart: {}", page.text()));
    rest.split("</figure>").next().unwrap_or_default()
}

fn assert_has(page: &Response, parts: &[&str]) {
    for part in parts {
        assert!(page.text().contains(part), "{part}: {}", page.text());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn from_data_to_an_alert() {
    let server = Fixture::start(0).await;
    assert_eq!(server.get("/").await.header("Location"), Some("/console"));

    let first = server.get("/console").await;
    assert!(first.text().contains("No data has arrived yet"), "{}", first.text());
    assert!(
        first.header("Content-Security-Policy").is_some_and(|policy| policy.contains("script-src 'self'"))
    );
    assert_eq!(server.post("/write?db=telegraf", "disk,host=db1 used=42.5,name=\"x\"").await.status, 204);

    let choice = [
        ("db", "telegraf"),
        ("rp", ""),
        ("measurement", "disk"),
        ("field", "used"),
        ("limit", "90"),
        ("group", "host"),
    ];
    let page = console_pages::url::page(&["start"], &choice);
    let page = page.replacen("db=telegraf", "db=telegraf&rp=", 1);
    let written = server.get(&page).await;
    let script = script_of(&written);

    assert_has(&written, &["There is no data to chart yet"]);
    assert!(!written.text().contains("class=\"error\""), "{}", written.text());

    let made = send_form(&server, &page, &[], &[("id", "disk_used"), ("script", script.trim())]).await;
    assert!(made.header("Location").is_some_and(|page| page.ends_with("made=disk_used")), "{}", made.text());

    let again = server.get(&page).await;
    assert!(
        again.text().contains("value=\"disk_used_2\""),
        "the next one has another name: {}",
        again.text()
    );

    assert_eq!(server.post("/write?db=telegraf", "disk,host=db1 used=95").await.status, 204);
    server.settle().await;
    let events = server.get("/kapacitor/v1/alerts/topics/alerts/events").await;
    assert_has(&events, &["disk_used:host=db1 is CRITICAL: used is 95"]);

    let running = server.get(made.header("Location").expect("it is made")).await;
    assert_has(&running, &["data-auto", "value=\"last:10\"", "used=91"]);

    for (path, part) in [
        ("/console/tasks", ">disk_used</a>"),
        ("/console/tasks/disk_used", ">alert2</text>"),
        ("/console/tasks/disk_used/from1", "host=db1"),
        ("/console/cluster", "healthy"),
        ("/console/edit", "New task"),
    ] {
        let page = server.get(path).await;
        assert!(page.status == 200 && page.text().contains(part), "{path}: {}", page.text());
    }

    for (path, status) in [("/console/nothing", 404), ("/console/tasks/none", 404)] {
        let page = server.get(path).await;
        assert!(
            page.status == status && page.text().starts_with("<!DOCTYPE html>"),
            "{path}: {}",
            page.text()
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn scripts_are_checked_and_never_lost() {
    let server = Fixture::start(0).await;
    let script = "stream\n    |from()\n    |lag()";
    let checked: Value =
        serde_json::from_slice(&server.post("/console/check", script).await.body).expect("JSON");
    let problem = &checked["problems"][0];
    assert_eq!((problem["line"].as_u64(), problem["character"].as_u64()), (Some(3), Some(6)), "{checked}");
    assert_eq!((problem["start"].as_u64(), checked["formatted"].is_string()), (Some(24), true), "{checked}");

    let new = [("id", "t"), ("dbrp", "db.rp"), ("script", script), ("do", "create")];
    let refused = send_form(&server, "/console/edit", &[], &new).await;
    assert!(refused.text().contains("|lag()") && refused.text().contains("Line 3"), "{}", refused.text());

    let new = [("id", "t"), ("dbrp", ""), ("script", "stream|from()"), ("do", "create")];
    let refused = send_form(&server, "/console/edit", &[], &new).await;
    assert!(refused.text().contains("Specify what the task reads"), "{}", refused.text());

    for action in ["create", "try"] {
        let new = [("id", "t"), ("dbrp", "db"), ("script", "stream|from()"), ("do", action)];
        let refused = send_form(&server, "/console/edit", &[], &new).await;
        assert!(refused.text().contains("such as db.autogen"), "{action}: {}", refused.text());
    }

    let new = [("id", "t"), ("dbrp", "db.rp"), ("script", "stream\r\n|from()"), ("do", "create")];
    assert_eq!(
        send_form(&server, "/console/edit", &[], &new).await.header("Location"),
        Some("/console/tasks/t")
    );

    let task = || server.engine.catalog().task("t").cloned().expect("a task");
    assert_eq!(task().script, "stream\n|from()");

    let save = |modified: i64, script: &'static str| {
        let modified = modified.to_string();
        let server = &server;
        async move {
            let sent = [("modified", &*modified), ("script", script), ("do", "save")];
            send_form(server, "/console/tasks/t", &[], &sent).await
        }
    };
    let old = save(task().modified - 1, "stream|from()|log()").await;

    assert!(
        old.text().contains("Someone has changed this task") && old.text().contains("|log()"),
        "{}",
        old.text()
    );

    let wrong = save(task().modified, "stream|form()").await;
    assert!(wrong.text().contains("Not saved") && wrong.text().contains("|form()"), "{}", wrong.text());

    let saved = save(task().modified, "stream|from()|log()").await;
    assert_eq!(saved.header("Location"), Some("/console/tasks/t?saved=yes#edit"), "{}", saved.text());
    assert!(server.get("/console/tasks/t?saved=yes").await.text().contains(">Saved.<"));
    assert_eq!(server.post("/write?db=db", "m v=1").await.status, 204);

    let page = server.get("/console/tasks/t").await;
    assert!(page.text().contains("written to &quot;db&quot;.&quot;&quot;"), "{}", page.text());

    let shown = server.get("/kapacitor/v1/tasks/t").await;
    assert!(shown.text().contains(r#"written to \"db\".\"\""#), "{}", shown.text());
    assert_eq!(task().script, "stream|from()|log()");

    let running = server.engine.running_task("t").expect("it runs");
    assert_eq!(running.names.len(), 3, "it continues with the new script");
    assert_eq!(send_form(&server, "/console/tasks/t", &[], &[("do", "disable")]).await.status, 303);
    assert_eq!(task().status, catalog::Status::Disabled);

    let deleted = send_form(&server, "/console/tasks/t", &[], &[("do", "delete")]).await;
    assert_eq!(deleted.header("Location"), Some("/console/tasks"), "{}", deleted.text());
    assert!(server.engine.catalog().task("t").is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_half_made_is_left() {
    let server = Fixture::start(0).await;
    // Kapacitor's API would keep a task that cannot start.
    let script = "dbrp \"d\".\"r\"\nstream|from()|alert().post('')";
    let refused = send_form(&server, "/console/edit", &[], &[("id", "cpu"), ("script", script)]).await;
    assert_has(&refused, &["Either URL or endpoint must be non-empty", "data-unsaved"]);
    assert!(server.engine.catalog().task("cpu").is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn every_template_of_the_library_becomes_a_running_task() {
    let server = Fixture::start(0).await;
    write(&server, "m,host=a,service=shop errors=1i,total=9i,used_percent=5").await;
    for (name, _) in offline::library::GENERAL {
        let source = format!("/console/start?rule={name}&db=d&rp=r&measurement=m");
        assert_has(&server.get("/console/start").await, &[&format!("/console/start?rule={name}")]);
        assert_has(&server.get(&source).await, &["name=\"var.topic\" value=\"alerts\""]);

        let values = "set=yes&var.value=used_percent&var.field=used_percent&var.warn=1&var.crit=2&group=host";
        let page = format!("{source}&{values}&to=post&url=http://127.0.0.1:1/");
        let script = script_of(&server.get(&page).await);
        let id = format!("m_{name}");
        assert!(
            script.contains("var measurement = 'm'") && script.contains("var groups = ['host']"),
            "{script}"
        );

        let made = send_form(&server, &page, &[], &[("id", &id), ("script", &script)]).await;
        assert_eq!(made.status, 303, "{}", made.text());

        let task = server.engine.running_task(&id).expect("it runs");
        assert_eq!(task.alerts[0].handlers.len(), 1, "{script}");
    }

    let task = server.get("/console/tasks/m_threshold").await;
    assert!(!task.text().contains("there is no table"), "{}", task.text());
}

/// Twelve hosts over two minutes. `h03` is above 90 in the second minute.
fn fleet() -> String {
    let now = engine::clock::wall() / 1_000_000_000;
    let point = |step: i64, host: i64| {
        let value = if host == 3 && step >= 6 { 95 } else { 10 + host };
        format!("m,host=h{host:02} v={value} {}\n", now - 120 + step * 10)
    };
    (0..12).flat_map(|step| (0..12).map(move |host| point(step, host))).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trial_plots_values_thresholds_and_alerts() {
    let server = Fixture::start(0).await;
    enable(&server, "reader", "stream|from().measurement('m')").await;
    let rows = json!({"rows": {"default/h05": {"warn": 1.5}}}).to_string();
    assert_eq!(server.send("PUT", "/kapacitor/v1/tables/thresholds", &[], rows.as_bytes()).await.status, 204);
    write(&server, &fleet()).await;
    let page = "/console/start?rule=threshold&db=d&rp=r&measurement=m&set=yes&group=host\
                &var.value=v&var.warn=80&var.crit=90&var.pending=0s";
    let form = server.get(page).await;
    assert!(
        form.text().contains("data-auto") && !form.text().contains("no data to chart"),
        "{}",
        form.text()
    );
    let script = script_of(&form);

    let preview = async |groups: &[&str]| {
        let mut sent = vec![("id", "new"), ("script", &*script), ("data", "last:10"), ("do", "try")];
        sent.extend(groups.iter().map(|group| ("line", *group)));
        send_form(&server, page, &[], &sent).await
    };
    let all = preview(&[]).await;
    assert_has(&all, &[">2 alerts</h2>", "Choose among 12 groups", "host=h03</span>", "host=h05</span>"]);
    for (group, parts, shade) in [
        ("host=h00", ["between 10 and 10", "warning 80", "critical 90"], None),
        ("host=h03", ["between 13 and 95", "warning 80", "critical 90"], Some("critical")),
        ("host=h05", ["between 15 and 15", "warning 1.5", "critical 90"], Some("warning")),
    ] {
        let tried = preview(&[group]).await;
        assert_has(&tried, &[&format!("value=\"{group}\" checked")]);
        let chart = figure(&tried);
        assert!(parts.iter().all(|part| chart.contains(part)), "{parts:?}: {chart}");
        let areas = || chart.lines().filter(|line| line.contains("<rect"));
        let shaded =
            ["warning", "critical"].into_iter().find(|level| areas().any(|area| area.contains(level)));
        assert_eq!(shaded, shade, "{chart}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_has_charts_of_chosen_groups() {
    let server = Fixture::start(0).await;
    enable(&server, "t", "stream|from().measurement('m').groupBy('host')|alert().crit(lambda: \"v\" > 90)")
        .await;
    assert_has(&server.get("/console/tasks/t/from1").await, &["has not emitted anything yet"]);

    // The live output has the last 100 points.
    write(&server, &fleet().split_inclusive('\n').skip(48).collect::<String>()).await;
    for data in ["", "last:10"] {
        let page = server.get(&format!("/console/tasks/t/from1?data={data}")).await;
        assert_has(&page, &["Showing 8 of 12 groups", "line=host%3Dh00", "critical 90"]);
        assert!(
            figure(&page).contains("host=h03") && !figure(&page).contains("host=h00"),
            "{}",
            figure(&page)
        );

        let page =
            server.get(&format!("/console/tasks/t/from1?data={data}&line=host%3Dh00&line=host%3Dh01")).await;
        assert!(
            figure(&page).contains("host=h00") && !figure(&page).contains("host=h03"),
            "{}",
            figure(&page)
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_task_that_fails_on_every_point_is_listed_first_as_failed() {
    let server = Fixture::start(0).await;
    enable(&server, "a_works", "stream|from()").await;
    enable(&server, "z_broken", "stream|from()|eval(lambda: \"n\" / 2.0).as('half')").await;
    write(&server, "m n=1i").await;

    let page = server.get("/console/tasks").await;
    let rows: Vec<&str> = page.text().split("<th scope=\"row\">").skip(1).collect();
    for part in [">z_broken<", "state failed", "eval2 fails on all of its input"] {
        assert!(rows[0].contains(part), "{part}: {}", rows[0]);
    }
    assert!(rows[1].contains(">a_works<") && rows[1].contains("state running"), "{}", rows[1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn queued_notifications_have_an_age_whoever_delivers_them() {
    let server = Fixture::start(0).await;
    let receiver = http::Server::start(|_| http::Response::status(503));

    // No deliverer has the queue of an aggregate, as none on this member has those of other members' topics.
    for handler in [
        json!({"id": "down", "kind": "post", "options": {"url": receiver.url()}}),
        json!({"id": "later", "kind": "aggregate", "options": {"interval": "1h", "topic": "digest"}}),
    ] {
        let made = server.post("/kapacitor/v1/alerts/topics/ops/handlers", &handler.to_string()).await;
        assert_eq!(made.status, 200, "{}", made.text());
    }

    enable(&server, "t", "stream|from()|alert().crit(lambda: TRUE).topic('ops')").await;
    write(&server, "m v=1").await;
    let page = until_async("the failure to be shown", async || {
        let page = server.get("/console/cluster").await.text().to_owned();
        let table = page.split_once("Queued notifications").map_or("", |(_, table)| table).to_owned();
        if table.contains("503") { Ok(table) } else { Err(page) }
    })
    .await;
    let ages: Vec<&str> = page.split("data-label=\"Oldest\">").skip(1).collect();
    assert!(ages.len() == 2 && ages.iter().all(|age| age.starts_with(char::is_numeric)), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_warning_and_its_advice_are_two_sentences() {
    let server = Fixture::start(0).await;
    let script = "stream|from()|eval(lambda: 1).as('rate')|alert().crit(lambda: \"rat\" > 1).topic('t')";
    assert_has(&server.post("/console/check", script).await, &["each of them. Did you mean"]);
}

fn busy_above(limit: &str) -> String {
    format!("stream|from().measurement('m')|alert().id('busy').crit(lambda: \"v\" > {limit})")
}

/// A server with the task `t` and the recording `r1`, in which the value is 3 for a minute.
async fn with_recording() -> Fixture {
    let server = Fixture::start(0).await;
    let task = json!({"id": "t", "script": busy_above("5"), "dbrps": [{"db": "d", "rp": "r"}]});
    assert_eq!(server.post("/kapacitor/v1/tasks", &task.to_string()).await.status, 200);

    let stop = (jiff::Timestamp::now() + RECORDING_TIME).to_string();
    let recording = json!({"id": "r1", "task": "t", "stop": stop}).to_string();
    assert_eq!(server.post("/kapacitor/v1/recordings/stream", &recording).await.status, 201);
    assert_eq!(server.post("/write?db=d&rp=r&precision=s", "m v=3 1\nm v=1 61").await.status, 204);

    until_async("the recording to be offered", async || {
        server.get("/console/tasks/t").await.text().contains("value=\"recording:r1\"")
    })
    .await;
    server
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_is_tried_and_not_saved() {
    let server = with_recording().await;
    let send = async |script: &str, data: &str| {
        let sent = [("script", script), ("data", data), ("zone", "Asia/Tokyo"), ("do", "try")];
        send_form(&server, "/console/tasks/t", &[], &sent).await.text().to_owned()
    };
    let changed = busy_above("2");
    let data = "recording:r1";
    let tried = send(&changed, data).await;

    let parts = [
        "1 alert appears",
        "Asia/Tokyo",
        "09:00:01",
        "since 1970-01-01 09:00:01 until 1970-01-01 09:01:01",
        "&gt; 2)</textarea>",
    ];

    for part in parts {
        assert!(tried.contains(part), "{part}: {tried}");
    }

    assert_eq!(server.engine.catalog().task("t").expect("a task").script, busy_above("5"));
    for (script, data, part) in [
        (&*busy_above("5"), data, "Nothing changes: neither script alerts"),
        ("stream|form()", data, "Not tried"),
        (&*changed, "recording:none", "choose other data"),
    ] {
        let tried = send(script, data).await;
        assert!(tried.contains(part), "{part}: {tried}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn new_scripts_are_tried() {
    let server = with_recording().await;
    let script = format!("dbrp \"d\".\"r\"\n{}", busy_above("2"));
    let start = "/console/start?db=d&rp=r&measurement=m&field=v&limit=2";
    for (path, id, name) in [("/console/edit", "", "value=\"\""), (start, "new", "value=\"new\"")] {
        let sent = [("id", id), ("script", &*script), ("data", "recording:r1"), ("do", "try")];
        let tried = send_form(&server, path, &[], &sent).await;
        for part in [">1 alert</h2>", "CRITICAL", name, "&gt; 2)</textarea>", ">Try</button>"] {
            assert!(tried.text().contains(part), "{part}: {}", tried.text());
        }
        assert!(!tried.text().contains("role=\"alert\""), "{}", tried.text());
    }

    assert!(server.engine.catalog().task("new").is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn templates_are_tried_with_values_and_saved() {
    let server = with_recording().await;
    let script = |condition: &str| format!("var limit = 5\n{}", busy_above(condition));
    let template = json!({"id": "busy", "type": "stream", "script": script("limit")});
    assert_eq!(server.post("/kapacitor/v1/templates", &template.to_string()).await.status, 200);

    let vars = json!({"limit": {"type": "int", "value": 4}});
    let dbrps = json!([{"db": "d", "rp": "r"}]);
    let task = json!({"id": "of_busy", "template-id": "busy", "vars": vars, "dbrps": dbrps});
    assert_eq!(server.post("/kapacitor/v1/tasks", &task.to_string()).await.status, 200);
    assert!(server.get("/console/tasks").await.text().contains("href=\"/console/templates/busy\""));

    let page = server.get("/console/tasks/of_busy").await;
    assert!(page.text().contains("/console/templates/busy?task=of_busy"), "{}", page.text());

    let page = server.get("/console/templates/busy?task=of_busy").await;
    for part in ["dbrp &quot;d&quot;.&quot;r&quot;\nvar limit = 4\n</textarea>", ">of_busy</a>"] {
        assert!(page.text().contains(part), "{part}: {}", page.text());
    }

    let changed = script("limit - 2");
    let send = async |given: &str, modified: &str, action: &str| {
        let sent = [
            ("script", &*changed),
            ("given", given),
            ("data", "recording:r1"),
            ("modified", modified),
            ("do", action),
        ];
        send_form(&server, "/console/templates/busy", &[], &sent).await
    };

    let place = "dbrp \"d\".\"r\"\r\n";
    for (given, part) in [
        (format!("{place}var limit = 4"), "1 alert appears"),
        (place.to_owned(), "neither script alerts"),
        ("var limit = 4".to_owned(), "must specify dbrp"),
        (format!("{place}var limitt = 4"), "the template has no variable limitt; it has limit"),
        ("limit = 4".to_owned(), "Values for the trial: invalid TICKscript"),
    ] {
        let tried = send(&given, "", "try").await;
        assert!(tried.text().contains(part), "{part}: {}", tried.text());
    }

    let stored = || server.engine.catalog().template("busy").cloned().expect("a template");
    let refused = send("", "1", "save").await;
    assert!(refused.text().contains("Someone has changed this template"), "{}", refused.text());
    assert_eq!(stored().script, script("limit"));

    let saved = send("", &stored().modified.to_string(), "save").await;
    assert_eq!(saved.header("Location"), Some("/console/templates/busy?saved=yes"), "{}", saved.text());
    assert_eq!(stored().script, changed);

    let saved = send("var limit = 4", &stored().modified.to_string(), "save").await;
    let page = server.get(saved.header("Location").expect("it is saved")).await;
    assert!(page.text().contains("var limit = 4</textarea>"), "{}", page.text());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_editor_knows_what_arrives() {
    let server = Fixture::start(0).await;
    assert_eq!(server.post("/write?db=d", "cpu,host=a idle=1").await.status, 204);

    let complete = async |script: &str, at: usize| {
        let response = server.post(&format!("/console/complete?at={at}"), script).await;
        let response: Value = serde_json::from_slice(&response.body).expect("JSON");
        (response["start"].as_u64(), response["choices"].clone())
    };

    // Browsers count the emoji as two.
    let script = "// 😀\nstream|from().measurement('c";
    let (start, found) = complete(script, 34).await;
    assert_eq!((start, &found[0]["name"], found[1].is_null()), (Some(33), &json!("cpu"), true), "{found}");

    let (_, found) = complete("stream|from()|where(lambda: \"", 29).await;
    let names: Vec<&str> =
        found.as_array().expect("a list").iter().filter_map(|choice| choice["name"].as_str()).collect();
    assert_eq!(names, ["idle", "host"]);

    let (_, found) = complete("stream|from()|win", 17).await;
    let window = found.as_array().expect("a list").iter().find(|choice| choice["name"] == "window");
    let about = window.expect("a node")["about"].as_str().expect("a string");
    assert!(about.starts_with("Collects the points of a period"), "{about}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trial_names_a_node_that_fails_on_every_point() {
    let server = Fixture::start(0).await;
    enable(&server, "t", "stream|from().measurement('m')|log()").await;
    write(&server, "m v=1.5").await;

    let script =
        "stream|from().measurement('m')|eval(lambda: 100 - \"v\").as('w')|alert().crit(lambda: \"w\" > 1)";
    let form = [("script", script), ("do", "try"), ("data", "last:10")];
    assert_has(
        &send_form(&server, "/console/tasks/t", &[], &form).await,
        &["eval2 fails on all of its input"],
    );
}
