//! The rule builder, the editor and trials.

use super::{FORM, send_form};
use crate::tests::fixture::{Fixture, Response};
use crate::tests::recordings::RECORDING_TIME;
use crate::tests::silences::told;
use serde_json::{Value, json};
use test_support::{until, until_async};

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
    let page = console::url::page(&["start"], &choice);
    let page = page.replacen("db=telegraf", "db=telegraf&rp=", 1);
    let written = server.get(&page).await;
    let script = written.text().split_once("<textarea").expect("an editor").1;
    let script =
        script.split_once('>').and_then(|(_, rest)| rest.split_once("</textarea>")).expect("a script").0;
    let script =
        script.replace("&quot;", "\"").replace("&gt;", ">").replace("&lt;", "<").replace("&amp;", "&");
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
    let alerts = server.get("/console").await;
    for part in [
        "disk_used:host=db1 is CRITICAL: used is 95",
        "&quot;used&quot; &gt; 90.0",
        "used was <b>95</b></span> when the alert became CRITICAL",
        "No notification sent",
    ] {
        assert!(alerts.text().contains(part), "{part}: {}", alerts.text());
    }
    let id = [("match", "id=disk_used:host=db1"), ("back", "/console?level=CRITICAL")];
    let acknowledged = send_form(&server, "/console/acknowledge", &[], &id).await;
    assert_eq!(acknowledged.header("Location"), Some("/console?level=CRITICAL"), "{}", acknowledged.text());
    let elsewhere = [("match", "id=disk_used:host=db1"), ("undo", "false"), ("back", "https://evil.example")];
    let elsewhere = send_form(&server, "/console/acknowledge", &[], &elsewhere).await;
    assert_eq!(elsewhere.header("Location"), Some("/console"));
    let silence = [("match", "id=disk_used:host=db1\r\nhost=db1\r\n"), ("duration", "2h")];
    let made = send_form(&server, "/console/silence", &[], &silence).await;
    let made = server.get(made.header("Location").expect("it is made")).await;
    assert!(made.text().contains("matches 1 alert now"), "{}", made.text());
    let silence = [("match", "host=nobody"), ("duration", "2h")];
    let made = send_form(&server, "/console/silence", &[], &silence).await;
    let made = server.get(made.header("Location").expect("it is made")).await;
    assert!(made.text().contains("matches no alerts now"), "{}", made.text());
    let wrong = [("match", "host=db1\r\nhost"), ("duration", "8h"), ("comment", "repairs")];
    let refused = send_form(&server, "/console/silence", &[], &wrong).await;
    for part in ["role=\"alert\"", "host=db1", "value=\"8h\" selected", "value=\"repairs\""] {
        assert!(refused.text().contains(part), "{part}: {}", refused.text());
    }
    let alerts = server.get("/console?task=disk_used&match=host%3Ddb1&level=CRITICAL").await;
    assert!(
        alerts.text().contains("Acknowledged") && alerts.text().contains("Silenced by"),
        "{}",
        alerts.text()
    );
    for filter in ["task=other", "match=host%3Ddb2", "topic=other"] {
        let page = server.get(&format!("/console?{filter}")).await;
        assert!(page.text().contains("No alerts match this filter"), "{filter}");
    }
    for (path, part) in [
        ("/console/history", "OK → "),
        ("/console/tasks", ">disk_used</a>"),
        ("/console/tasks/disk_used", ">alert2</text>"),
        ("/console/tasks/disk_used/from1", "host=db1"),
        ("/console/cluster", "healthy"),
        ("/console/silences", "host=db1"),
        ("/console/edit", "New task"),
    ] {
        let page = server.get(path).await;
        assert!(page.status == 200 && page.text().contains(part), "{path}: {}", page.text());
    }
    for (path, status) in [("/console/nothing", 404), ("/console/tasks/none", 404), ("/console?match=x", 400)]
    {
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
    assert!(page.text().contains("Add dbrp &quot;db&quot;.&quot;&quot;"), "{}", page.text());
    let shown = server.get("/kapacitor/v1/tasks/t").await;
    assert!(shown.text().contains(r#"Add dbrp \"db\".\"\""#), "{}", shown.text());
    assert_eq!(task().script, "stream|from()|log()");
    let running = server.engine.running_task("t").expect("it runs");
    assert_eq!(running.names.len(), 3, "it goes on with the new script");
    assert_eq!(send_form(&server, "/console/tasks/t", &[], &[("do", "disable")]).await.status, 303);
    assert_eq!(task().status, catalog::Status::Disabled);
    let deleted = send_form(&server, "/console/tasks/t", &[], &[("do", "delete")]).await;
    assert_eq!(deleted.header("Location"), Some("/console/tasks"), "{}", deleted.text());
    assert!(server.engine.catalog().task("t").is_none());
}

/// The alert of a task that does not run is ended by hand.
#[tokio::test(flavor = "multi_thread")]
async fn nothing_half_made_is_left() {
    let server = Fixture::start(0).await;
    let script = |topic: &str, post: &str| {
        format!(
            "dbrp \"d\".\"r\"\nstream|from().measurement('{topic}')|alert().id('same').message('{topic} {{{{ .Level }}}}').crit(lambda: \"v\" > 1).topic('{topic}'){post}"
        )
    };
    let new = |id, script: &str, path| {
        let (server, script) = (&server, script.to_owned());
        async move { send_form(server, path, &[], &[("id", id), ("script", &*script), ("do", "create")]).await }
    };
    // Kapacitor's API would keep a task that cannot start.
    let broken = script("cpu", ".post('')");
    let refused = new("cpu", &broken, "/console/edit").await;
    assert!(refused.text().contains("Either URL or endpoint must be non-empty"), "{}", refused.text());
    assert!(server.engine.catalog().task("cpu").is_none());
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("events");
    let log = format!(".log('{}')", file.display());
    for (topic, receiver) in [("cpu", &*log), ("mem", "")] {
        assert_eq!(new(topic, &script(topic, receiver), "/console/edit").await.status, 303);
    }
    assert_eq!(server.post("/write?db=d&rp=r", "cpu v=2 1\nmem v=2 1").await.status, 204);
    server.settle().await;
    let alerts = server.get("/console").await;
    for alert in ["<b>2</b> critical", "cpu CRITICAL", "mem CRITICAL"] {
        assert!(alerts.text().contains(alert), "two tasks may name their alerts alike: {}", alerts.text());
    }
    assert_eq!(alerts.text().matches("Resolve</button>").count(), 2, "their hosts may be gone");
    assert_eq!(send_form(&server, "/console/tasks/cpu", &[], &[("do", "delete")]).await.status, 303);
    until("the task to end", || server.engine.catalog().ending().is_empty()).await;
    let alerts = server.get("/console?topic=cpu").await;
    let form = alerts.text().split_once("action=\"/console/resolve\"").expect("a form").1;
    let matchers: Vec<(&str, &str)> = form
        .split("name=\"match\" value=\"")
        .skip(1)
        .map(|part| ("match", part.split('"').next().unwrap_or_default()))
        .collect();
    assert_eq!(matchers, [("match", "id=same"), ("match", "topic=~cpu")]);
    assert_eq!(send_form(&server, "/console/resolve", &[], &matchers).await.status, 303);
    let alerts = server.get("/console").await;
    assert!(
        !alerts.text().contains("cpu CRITICAL") && alerts.text().contains("mem CRITICAL"),
        "{}",
        alerts.text()
    );
    assert_eq!(told(&file, 2).await, ["CRITICAL", "OK"], "the task named this receiver");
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
    let (changed, data) = (busy_above("2"), "recording:r1");
    let tried = send(&changed, data).await;
    let parts =
        ["1 alert appears", "Asia/Tokyo", "09:00:01", "1970-01-01 00:01:01 UTC", "&gt; 2)</textarea>"];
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
        let answer = server.post(&format!("/console/complete?at={at}"), script).await;
        let answer: Value = serde_json::from_slice(&answer.body).expect("JSON");
        (answer["start"].as_u64(), answer["choices"].clone())
    };
    // Browsers count the emoji as two.
    let script = "// 😀\nstream|from().measurement('c";
    let (start, found) = complete(script, 34).await;
    assert_eq!((start, &found[0]["name"], found[1].is_null()), (Some(33), &json!("cpu"), true), "{found}");
    let (_, found) = complete("stream|from()|where(lambda: \"", 29).await;
    let names: Vec<&str> =
        found.as_array().expect("a list").iter().filter_map(|one| one["name"].as_str()).collect();
    assert_eq!(names, ["idle", "host"]);
    let (_, found) = complete("stream|from()|win", 17).await;
    let window = found.as_array().expect("a list").iter().find(|one| one["name"] == "window");
    let about = window.expect("a node")["about"].as_str().expect("a text");
    assert!(about.starts_with("Collects the points of a period"), "{about}");
}

/// The cookie that a login gives.
pub async fn log_in(server: &Fixture, name: &str, password: &str) -> Option<String> {
    let sent = [("name", name), ("password", password), ("back", "/console/tasks")];
    let answer = send_form(server, "/console/login", &[], &sent).await;
    let cookie = answer.header("Set-Cookie")?.to_owned();
    assert!(cookie.contains("HttpOnly; SameSite=Strict"), "{cookie}");
    assert_eq!(answer.header("Location"), Some("/console/tasks"));
    cookie.split(';').next().map(str::to_owned)
}
