//! Without authentication, only a local client can make the server use its programs and files.

use crate::fixture::{Fixture, Response, send_form};
use api::Settings;
use auth::{AllowList, AuthSettings};
use serde_json::{Value, json};

/// A proxy's header makes a request from loopback remote.
const PROXY: (&str, &str) = ("Via", "proxy");

const HANDLERS: &str = "/alerts/topics/a/handlers";

async fn remote(server: &Fixture, method: &str, path: &str, body: &Value) -> Response {
    server.send(method, &format!("/kapacitor/v1{path}"), &[PROXY], body.to_string().as_bytes()).await
}

async fn local(server: &Fixture, method: &str, path: &str, body: &Value) -> Response {
    server.send(method, &format!("/kapacitor/v1{path}"), &[], body.to_string().as_bytes()).await
}

#[track_caller]
fn assert_refused(response: &Response) {
    let text = response.text();
    assert_eq!(response.status, 403, "{text}");
    assert!(text.contains("only a local client") && text.contains("auth-enabled"), "{text}");
}

#[track_caller]
fn assert_accepted(response: &Response) {
    assert!(response.status < 300, "{} {}", response.status, response.text());
}

fn script(rest: &str) -> String {
    format!("dbrp \"db\".\"rp\"\nstream|from(){rest}")
}

fn alert(handler: &str) -> String {
    script(&format!("|alert().crit(lambda: \"v\" > 90){handler}"))
}

fn task(id: &str, script: &str) -> Value {
    json!({"id": id, "script": script})
}

const SIDELOAD: &str = "|sideload().source('file:///srv/limits').order('a.yml').field('crit', 1.0)";

#[tokio::test(flavor = "multi_thread")]
async fn a_remote_client_defines_only_what_leaves_the_host_alone() {
    let server = Fixture::start(0).await;
    for text in [alert(".exec('/bin/true')"), alert(".log('/srv/alerts.log')"), script(SIDELOAD)] {
        for path in ["/tasks", "/templates"] {
            assert_refused(&remote(&server, "POST", path, &task("t", &text)).await);
        }

        let checked = remote(&server, "POST", "/check", &json!({"tasks": [task("t", &text)]})).await;
        assert!(checked.text().contains("only a local client"), "{}", checked.text());
        let form = [("id", "t"), ("script", &*text), ("do", "create")];
        let page = send_form(&server, "/console/edit", &[PROXY], &form).await;
        assert!(page.text().contains("only a local client"), "{}", page.text());
    }
    assert!(server.engine.catalog().task("t").is_none());

    for (kind, options) in
        [("exec", json!({"prog": "/bin/true"})), ("log", json!({"path": "/srv/alerts.log"}))]
    {
        let handler = json!({"id": "h", "kind": kind, "options": options});
        assert_refused(&remote(&server, "POST", HANDLERS, &handler).await);
    }

    assert_refused(
        &remote(&server, "POST", "/config/slack/", &json!({"set": {"ssl-ca": "/srv/ca.pem"}})).await,
    );
    let webhook =
        json!({"url": "https://a.example", "http_config": {"tls_config": {"ca_file": "/srv/ca.pem"}}});
    let tree =
        json!({"route": {"receiver": "a"}, "receivers": [{"name": "a", "webhook_configs": [webhook]}]});
    assert_refused(&remote(&server, "PUT", "/alerts/routes", &json!({"config": tree})).await);
    assert_refused(&remote(&server, "GET", "/storage/backup", &Value::Null).await);

    assert_accepted(&server.get("/kapacitor/v1/storage/backup").await);
    assert_accepted(&remote(&server, "POST", "/tasks", &task("t", &alert(".log('/tmp/alerts.log')"))).await);
    assert_accepted(&remote(&server, "POST", "/config/slack/", &json!({"set": {"channel": "#ops"}})).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_remote_client_edits_a_definition_unless_it_changes_the_program() {
    let server = Fixture::start(0).await;
    let stored = alert(".exec('/bin/true', 'a')");
    assert_accepted(&local(&server, "POST", "/tasks", &task("t", &stored)).await);

    for change in [json!({"script": stored.replace("90", "95")}), json!({"status": "enabled"})] {
        assert_accepted(&remote(&server, "PATCH", "/tasks/t", &change).await);
    }
    for (old, new) in [("'a'", "'b'"), ("/bin/true", "/bin/false")] {
        assert_refused(
            &remote(&server, "PATCH", "/tasks/t", &json!({"script": stored.replace(old, new)})).await,
        );
    }
    let replay = json!({"task": "t", "recording": "r", "execute": true});
    assert_refused(&remote(&server, "POST", "/replays", &replay).await);

    let handler = json!({"id": "h", "kind": "exec", "options": {"prog": "/bin/true", "args": ["a"]}});
    assert_accepted(&local(&server, "POST", HANDLERS, &handler).await);
    let path = format!("{HANDLERS}/h");
    let patch = |path: &str, value: &str| json!([{"op": "replace", "path": path, "value": value}]);
    assert_accepted(&remote(&server, "PATCH", &path, &patch("/match", "changed() == TRUE")).await);
    assert_refused(&remote(&server, "PATCH", &path, &patch("/options/args/0", "b")).await);
    let replaced = json!({"id": "h", "kind": "exec", "options": {"prog": "/bin/false"}});
    assert_refused(&remote(&server, "PUT", &path, &replaced).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_local_client_that_knows_a_secret_has_its_file_reread() {
    let server = Fixture::start(0).await;
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, "s3cret").expect("written");
    let tree = |key: &str| {
        let receivers = json!([{"name": "a", "pagerduty_configs": [{"routing_key": key}]}]);
        let files = json!({"/receivers/0/pagerduty_configs/0/routing_key": file.path()});
        json!({"config": {"route": {"receiver": "a"}, "receivers": receivers}, "secret-files": files})
    };
    let is_reread = |response: Response| {
        assert_accepted(&response);
        response.text().contains("reread-files")
    };

    assert!(!is_reread(remote(&server, "PUT", "/alerts/routes", &tree("s3cret")).await));
    assert!(!is_reread(local(&server, "PUT", "/alerts/routes", &tree("guess")).await));
    assert!(is_reread(local(&server, "PUT", "/alerts/routes", &tree("s3cret")).await));

    let export = server.get("/kapacitor/v1/alerts/routes").await;
    let export: Value = serde_json::from_str(export.text()).expect("JSON");
    assert!(export["config"].get("secret_files").is_none(), "{export}");
    assert!(is_reread(remote(&server, "PUT", "/alerts/routes", &json!({"config": export["config"]})).await));
}

#[tokio::test(flavor = "multi_thread")]
async fn variables_and_templates_do_not_hide_a_program() {
    let server = Fixture::start(0).await;
    let template = |handler: &str| format!("var target string\n{}", alert(handler));
    let vars = |target: &str| json!({"target": {"type": "string", "value": target}});
    let of_template = |target: &str| json!({"id": "t", "template-id": "logs", "vars": vars(target)});
    assert_accepted(&remote(&server, "POST", "/templates", &task("logs", &template(".log(target)"))).await);

    assert_refused(&remote(&server, "POST", "/tasks", &of_template("/srv/alerts.log")).await);
    assert_accepted(&remote(&server, "POST", "/tasks", &of_template("/tmp/alerts.log")).await);
    assert_refused(&remote(&server, "PATCH", "/tasks/t", &json!({"vars": vars("/srv/alerts.log")})).await);

    // The template's task would run the file that it has written.
    let change = json!({"script": template(".exec(target)")});
    assert_refused(&remote(&server, "PATCH", "/templates/logs", &change).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn listed_programs_and_directories_are_allowed() {
    let allowed = AllowList::new(&["/bin/true".to_owned(), "/srv/limits".to_owned()]).expect("valid entries");
    let allow = |settings: Settings| Settings { auth: AuthSettings { allowed, ..settings.auth }, ..settings };
    let server = Fixture::start_as(allow, None).await;

    assert_accepted(&remote(&server, "POST", "/tasks", &task("a", &alert(".exec('/bin/true', 'a')"))).await);
    assert_accepted(&remote(&server, "POST", "/tasks", &task("b", &script(SIDELOAD))).await);
    assert_refused(&remote(&server, "POST", "/tasks", &task("c", &alert(".exec('/bin/false')"))).await);
    assert_refused(&remote(&server, "GET", "/storage/backup", &Value::Null).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_of_another_site_gets_no_backup() {
    let server = Fixture::start(0).await;
    let request =
        b"GET /kapacitor/v1/storage/backup HTTP/1.1\r\nHost: other.example\r\nConnection: close\r\n\r\n";
    let response = server.raw(request).await;
    assert_refused(&response);
    assert!(response.text().contains("set hostname"), "{}", response.text());
}
