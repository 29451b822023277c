//! The pages for silences, receivers, routes, rules and tables.

mod receivers;
mod routes;
mod rules;
mod silences;
mod tables;

use crate::fixture::{FORM, Fixture, Response};
use console_pages::url::page;
use gofmt::url::escape;
use regex::Regex;
use serde_json::{Value, json};

/// A form as a browser would submit it.
#[derive(Clone)]
struct Form {
    action: String,
    fields: Vec<(String, String)>,
}

fn unescaped(html: &str) -> String {
    html.replace("&quot;", "\"").replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&")
}

fn attribute(tag: &str, name: &str) -> String {
    let value = tag.split_once(&format!(" {name}=\"")).and_then(|(_, rest)| rest.split('"').next());
    unescaped(value.unwrap_or_default())
}

impl Form {
    fn new(action: &str, fields: &[(&str, &str)]) -> Form {
        let fields = fields.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        Form { action: action.to_owned(), fields }
    }

    /// The form of a page in which the user types.
    fn of(page: &Response) -> Form {
        let forms = Regex::new("(?s)<form([^>]*data-mine[^>]*)>(.*?)</form>").expect("a pattern");
        let form = forms.captures(page.text()).unwrap_or_else(|| panic!("no form: {}", page.text()));
        let controls = "(?s)<input[^>]*>|<textarea[^>]*>\n(.*?)</textarea>|<select[^>]*>(.*?)</select>";
        let controls = Regex::new(controls).expect("a pattern");

        let fields = controls.captures_iter(&form[2]).filter_map(|control| {
            let value = match (control.get(1), control.get(2)) {
                (Some(text), _) => unescaped(text.as_str()),
                (_, Some(options)) => attribute(
                    options.as_str().split('>').find(|tag| tag.contains(" selected")).unwrap_or(""),
                    "value",
                ),
                _ if control[0].contains("\"checkbox\"") && !control[0].contains(" checked") => return None,
                _ => attribute(&control[0], "value"),
            };
            Some((attribute(&control[0], "name"), value))
        });
        Form { action: attribute(&form[1], "action"), fields: fields.collect() }
    }

    async fn open(server: &Fixture, path: &str) -> Form {
        Form::of(&server.get(path).await)
    }

    fn get(&self, name: &str) -> &str {
        &self.fields.iter().find(|field| field.0 == name).unwrap_or_else(|| panic!("no field {name}")).1
    }

    /// Types into the first field of each name.
    fn with(mut self, values: &[(&str, &str)]) -> Form {
        for (name, value) in values {
            let field = self.fields.iter_mut().find(|field| field.0 == *name);
            field.unwrap_or_else(|| panic!("no field {name}")).1 = (*value).to_owned();
        }
        self
    }

    async fn submit_as(&self, server: &Fixture, headers: &[(&str, &str)]) -> Response {
        let pairs = self.fields.iter().map(|(name, value)| format!("{}={}", escape(name), escape(value)));
        let body = pairs.collect::<Vec<_>>().join("&");
        server.send("POST", &self.action, &[&[FORM], headers].concat(), body.as_bytes()).await
    }

    async fn submit(&self, server: &Fixture) -> Response {
        self.submit_as(server, &[]).await
    }

    /// Submits it, and follows the redirect of a success.
    async fn save(&self, server: &Fixture) -> Response {
        let saved = self.submit(server).await;
        server.get(saved.header("Location").unwrap_or_else(|| panic!("not saved: {}", text(&saved)))).await
    }
}

/// The text of a page's content.
fn text(page: &Response) -> String {
    let main = page.text().split_once("<main").map_or(page.text(), |(_, main)| main);
    unescaped(&Regex::new("<[^>]*>").expect("a pattern").replace_all(main, ""))
}

#[track_caller]
fn shows(page: &Response, parts: &[&str]) {
    let text = text(page);
    for part in parts {
        assert!(text.contains(part), "no {part:?} in {text}");
    }
}

async fn call(server: &Fixture, method: &str, path: &str, body: Value) -> Value {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let response = server.send(method, &format!("/kapacitor/v1/{path}"), &[], body.as_bytes()).await;
    assert!(response.status < 300, "{method} {path}: {}", response.text());
    serde_json::from_slice(&response.body).unwrap_or_default()
}

/// Runs the task `disk_used`, which fires for three hosts in `dc=eu` and one in `dc=us`.
async fn fire(server: &Fixture) {
    let script = "stream|from().groupBy(*)|alert().id('disk/{{ index .Tags \"host\" }}').crit(lambda: TRUE).topic('disk')";
    let task =
        json!({"id": "disk_used", "dbrps": [{"db": "d", "rp": "r"}], "script": script, "status": "enabled"});
    call(server, "POST", "tasks", task).await;
    let points = "m,dc=eu,host=web1 v=1\nm,dc=eu,host=web2 v=1\nm,dc=eu,host=web3 v=1\nm,dc=us,host=db1 v=1";
    assert_eq!(server.post("/write?db=d&rp=r", points).await.status, 204);
    server.settle().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hostile_text_stays_text() {
    const EVIL: &str = "</textarea></script><script>alert(1)</script>\" onload=\"x' &lt;\u{1b}[31m\u{202e}";

    let server = Fixture::start(0).await;
    let matcher = format!("host={EVIL}");
    let silence =
        json!({"id": "s", "matchers": [matcher], "duration": "1h", "author": EVIL, "comment": EVIL});
    call(&server, "POST", "alerts/silences", silence).await;
    call(&server, "PUT", "tables/t", json!({"rows": {EVIL: {EVIL: EVIL}}})).await;

    let handler = json!({"id": "h", "kind": "slack", "options": {"channel": EVIL}});
    call(&server, "POST", "alerts/topics/t/handlers", handler).await;
    let tree = json!({
        "route": {"receiver": EVIL, "group_by": [EVIL], "routes": [{"match": {"a": EVIL}, "mute_time_intervals": [EVIL]}]},
        "receivers": [{"name": EVIL, "slack_configs": [{"api_url": "http://127.0.0.1:1/", "channel": EVIL}]}],
        "inhibit_rules": [{"source_match": {"a": EVIL}, "target_match": {"b": ""}, "equal": [EVIL]}],
        "time_intervals": [{"name": EVIL, "time_intervals": [{}]}],
    });
    call(&server, "PUT", "alerts/routes", json!({ "config": tree })).await;

    let mut pages = Vec::new();
    for path in [
        page(&["silences"], &[]),
        page(&["silences", "s"], &[]),
        page(
            &["silences"],
            &[("match", EVIL), ("comment", EVIL), ("zone", EVIL), ("every", EVIL), ("start", EVIL)],
        ),
        page(&["silences"], &[("match", &matcher)]),
        page(&["tables", "t"], &[]),
        page(&["tables", "t"], &[("q", &format!("{EVIL}?"))]),
        page(&["routes"], &[("labels", "a=b")]),
        page(&["routes"], &[("labels", EVIL)]),
        page(&["receivers"], &[]),
        page(&["receivers"], &[("q", EVIL), ("receiver", EVIL)]),
        page(&["receivers", "handler"], &[("topic", "t"), ("id", "h")]),
        page(&["receivers", "handler"], &[("topic", &format!("receiver {EVIL}")), ("id", "slack0")]),
    ] {
        pages.push((server.get(&path).await, path));
    }

    for form in [
        Form::new("/console/silence", &[("match", "a=b"), ("duration", EVIL), ("comment", EVIL)]),
        Form::new("/console/tables", &[("name", EVIL)]),
        Form::new("/console/tables/t", &[("new-row", EVIL), ("new-key", EVIL), ("new-value", EVIL)]),
        Form::new("/console/receivers/new-handler?kind=exec", &[("topic", EVIL), ("option-args", EVIL)]),
    ] {
        pages.push((form.submit(&server).await, form.action));
    }

    // What the user may send back stays as it is.
    let editable = Regex::new("(?s)<textarea.*?</textarea>|value=\"[^\"]*\"").expect("a pattern");
    for (page, name) in pages {
        let html = page.text();
        assert!(page.status == 200 && html.contains("alert(1)"), "{name}: {html}");
        assert_eq!(html.matches("<script").count(), 1, "{name}");
        assert_eq!(html.matches("</textarea").count(), html.matches("<textarea").count(), "{name}");
        assert!(!html.contains("\" onload=\""), "{name}: a text leaves its attribute");
        assert!(!editable.replace_all(html, "").contains(['\u{1b}', '\u{202e}']), "{name}: {html}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_sees_no_buttons_and_changes_nothing() {
    let server = Fixture::start_guarded().await;
    let user = json!({"name": "ann", "password": "x", "type": "normal", "permissions": ["read_api"]});
    let receiver = test_support::http::Server::start(|_| test_support::http::Response::status(200));
    for (method, path, body) in [
        ("POST", "users", user),
        ("POST", "alerts/silences", json!({"id": "s", "matchers": ["a=b"], "duration": "1h"})),
        ("PUT", "tables/t", json!({"rows": {"cpu": {"crit": 90}}})),
        (
            "POST",
            "alerts/topics/t/handlers",
            json!({"id": "h", "kind": "post", "options": {"url": receiver.url()}}),
        ),
    ] {
        call(&server, method, &format!("{path}?u=admin&p=secret"), body).await;
    }

    let ann = [("Authorization", "Basic YW5uOng=")];
    let handler = "/console/receivers/handler?topic=t&id=h";
    for path in
        ["/console/silences", "/console/silences/s", "/console/tables/t", "/console/receivers", handler]
    {
        let page = server.send("GET", path, &ann, b"").await;
        let main = page.text().split_once("<main").expect("a page").1;
        assert!(page.status == 200 && !main.contains("method=\"post\""), "{path}: {main}");
    }

    for form in [
        Form::new("/console/silence", &[("match", "a=b"), ("duration", "1h")]),
        Form::new("/console/end-silence", &[("id", "s")]),
        Form::new("/console/tables", &[("name", "other")]),
        Form::new("/console/tables/t", &[("new-row", "a"), ("new-key", "b"), ("new-value", "1")]),
        Form::new("/console/tables/t", &[("do", "delete")]),
        Form::new(handler, &[("do", "test")]),
        Form::new(handler, &[("do", "delete")]),
        Form::new("/console/receivers/new-handler?kind=route", &[("topic", "t"), ("id", "r")]),
        Form::new("/console/receivers/new-service?kind=slack", &[("option-url", &receiver.url())]),
    ] {
        assert_eq!(form.submit_as(&server, &ann).await.status, 403, "{}", form.action);
    }

    assert!(receiver.requests().is_empty());
}
