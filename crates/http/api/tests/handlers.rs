//! Topic handlers: a sequence of requests, with Kapacitor's responses.

use super::fixture::{Fixture, Response};
use serde_json::{Value, json};

const HANDLERS: &str = "/kapacitor/v1/alerts/topics/tp/handlers";

fn read(response: &Response) -> Value {
    serde_json::from_slice(&response.body).unwrap_or_else(|_| panic!("no JSON: {}", response.text()))
}

async fn ask(server: &Fixture, method: &str, path: &str, body: &str) -> (u16, Value) {
    let response = server.send(method, path, &[], body.as_bytes()).await;
    let value = if response.body.is_empty() { Value::Null } else { read(&response) };
    (response.status, value)
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_handlers_are_refused() {
    let server = Fixture::start(0).await;
    let id = "invalid handler spec: handler ID must contain only letters, numbers, '-', '.' and '_'. ";
    for (body, status, error) in [
        ("x", 400, "invalid handler json: invalid character 'x' looking for beginning of value"),
        ("", 400, "invalid handler json: EOF"),
        (
            "[]",
            400,
            "invalid handler json: json: cannot unmarshal array into Go value of type alert.HandlerSpec",
        ),
        (
            r#"{"id":1}"#,
            400,
            "invalid handler json: json: cannot unmarshal number into Go struct field HandlerSpec.id of type string",
        ),
        ("{}", 400, &format!("{id}\"\"")),
        (r#"{"id":"h1"}"#, 400, "invalid handler spec: handler Kind must not be empty"),
        (r#"{"id":"a b","kind":"log","options":{"path":"/tmp/h.log"}}"#, 400, &format!("{id}\"a b\"")),
        (
            r#"{"id":"h1","kind":"log","option":{"path":"/tmp/h.log"}}"#,
            400,
            "invalid handler json: unknown member \"option\"; did you mean \"options\"?",
        ),
        (r#"{"id":"h1","kind":"bogus"}"#, 400, "failed to create handler: unsupported action kind \"bogus\""),
        (
            r#"{"id":"h1","kind":"log"}"#,
            400,
            "failed to create handler: log path must be absolute:  is not absolute",
        ),
        (
            r#"{"id":"h1","kind":"log","options":{"path":"/tmp/h.log","bogus":1}}"#,
            400,
            "failed to create handler: failed to decode options into *alert.LogHandlerConfig: 1 error(s) decoding:\n\n* '' has invalid keys: bogus",
        ),
        (
            r#"{"id":"h1","kind":"log","options":{"path":1}}"#,
            400,
            "failed to create handler: failed to decode options into *alert.LogHandlerConfig: 1 error(s) decoding:\n\n* 'path' expected type 'string', got unconvertible type 'float64', value: '1'",
        ),
        (
            r#"{"id":"h7","kind":"post","options":{"endpoint":"none"}}"#,
            400,
            "failed to create handler: An appropriately formatted url must be specified if an endpoint is not specified: the configuration has no [[httppost]] with endpoint = \"none\"",
        ),
    ] {
        let (given, response) = ask(&server, "POST", HANDLERS, body).await;
        assert_eq!((given, &response["error"]), (status, &json!(error)), "{body}");
    }

    let bad = r#"{"id":"h1","kind":"log","match":"bad ((","options":{"path":"/tmp/h.log"}}"#;
    let (status, response) = ask(&server, "POST", HANDLERS, bad).await;
    let error = response["error"].as_str().unwrap_or_default();
    let expected = "failed to create handler: invalid match expression: ";
    assert!(status == 400 && error.starts_with(expected) && error.contains("line 1 char 7"), "{error}");

    let (status, response) =
        ask(&server, "POST", "/kapacitor/v1/alerts/topics/a%20b/handlers", r#"{"id":"h1","kind":"log"}"#)
            .await;
    let text =
        "invalid handler spec: handler topic must contain only letters, numbers, '-', '.' and '_'. \"h1\"";
    assert_eq!((status, &response["error"]), (400, &json!(text)));
    assert_eq!(read(&server.get(HANDLERS).await)["handlers"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_life_of_a_handler() {
    let server = Fixture::start(0).await;
    let handler_path = |id: &str| format!("{HANDLERS}/{id}");
    let shown = |id: &str, kind: &str, options: Value, matching: &str| {
        let link = json!({"rel": "self", "href": handler_path(id)});
        json!({"link": link, "id": id, "kind": kind, "options": options, "match": matching})
    };
    let create = async |body: Value| ask(&server, "POST", HANDLERS, &body.to_string()).await;
    for (kind, options) in [
        ("log", json!({"path": "/tmp/h.log", "mode": 384})),
        ("publish", json!({"topics": ["x"]})),
        ("aggregate", json!({"interval": 10_000_000_000u64, "topic": "y"})),
        ("exec", json!({"prog": "/bin/true", "args": ["a"]})),
        ("tcp", json!({"address": "127.0.0.1:1"})),
        ("post", json!({"url": "http://127.0.0.1:1/"})),
    ] {
        let (status, response) =
            create(json!({"id": kind, "kind": kind, "options": options, "bogus": 1})).await;
        let mut expected = shown(kind, kind, options, "");
        expected["warnings"] =
            json!(["the key \"bogus\" is ignored: a handler has topic, id, kind, match and options"]);
        assert_eq!((status, response), (200, expected));
    }
    let matching = "changed() == TRUE";
    let log = json!({"id": "h1", "kind": "log", "match": matching, "options": {"path": "/tmp/h.log"}});
    assert_eq!(create(log.clone()).await, (200, shown("h1", "log", json!({"path": "/tmp/h.log"}), matching)));
    let twice = "failed to create handler: cannot register handler, handler with ID \"h1\" already exists";
    assert_eq!(create(log).await.1["error"], twice);
    let order = server.get(&handler_path("log")).await;
    assert!(order.text().find("\"mode\"") < order.text().find("\"path\""), "options are sorted");
    let listed = async |query: &str| -> Vec<String> {
        let list = read(&server.get(&format!("{HANDLERS}{query}")).await);
        let ids = list["handlers"].as_array().expect("a list").iter();
        ids.map(|handler| handler["id"].as_str().unwrap_or_default().to_owned()).collect()
    };
    assert_eq!(listed("").await, ["aggregate", "exec", "h1", "log", "post", "publish", "tcp"]);
    assert_eq!(listed("?pattern=p*").await, ["post", "publish"]);

    let put = async |id: &str, body: &str| ask(&server, "PUT", &handler_path(id), body).await;
    let h9 = json!({"path": "/tmp/h9.log"});
    let body = |id: &str| json!({"id": id, "kind": "log", "options": h9}).to_string();
    assert_eq!(put("h1", &body("h1")).await, (200, shown("h1", "log", h9.clone(), "")));
    assert_eq!(put("h1", &body("hz")).await, (200, shown("hz", "log", h9.clone(), "")));
    for (id, body, status, error) in [
        ("none", body("none"), 404, "unknown handler: \"none\""),
        (
            "hz",
            "x".to_owned(),
            400,
            "failed to unmarshal JSON: invalid character 'x' looking for beginning of value",
        ),
        (
            "hz",
            body("log"),
            400,
            "failed to update handler: cannot register handler, handler with ID \"log\" already exists",
        ),
    ] {
        let (given, response) = put(id, &body).await;
        assert_eq!((given, &response["error"]), (status, &json!(error)));
    }

    let patch = async |id: &str, body: &str| ask(&server, "PATCH", &handler_path(id), body).await;
    let to = r#"[{"op":"replace","path":"/options/path","value":"/tmp/hq.log"}]"#;
    assert_eq!(patch("hz", to).await, (200, shown("hz", "log", json!({"path": "/tmp/hq.log"}), "")));
    for (id, body, status, error) in [
        ("none", "[]", 404, "unknown handler: \"none\""),
        ("hz", r#"{"kind":"x"}"#, 400, "invalid patch json: invalid type: map, expected a sequence"),
        (
            "hz",
            r#"[{"op":"replace","path":"/nosuch/x","value":1}]"#,
            400,
            "failed to apply patch: operation 1, at /nosuch/x: path is invalid",
        ),
        (
            "hz",
            r#"[{"op":"replace","path":"/kind","value":1}]"#,
            400,
            "failed to unmarshal patched json: json: cannot unmarshal number into Go struct field HandlerSpec.kind of type string",
        ),
        (
            "hz",
            r#"[{"op":"replace","path":"/topic","value":"other"}]"#,
            400,
            "failed to update handler: cannot change topic in update",
        ),
    ] {
        let (given, response) = patch(id, body).await;
        assert_eq!((given, &response["error"]), (status, &json!(error)), "{body}");
    }

    // Deleting the topic does not delete its handlers.
    let topic = "/kapacitor/v1/alerts/topics/tp";
    assert_eq!(read(&server.get(topic).await)["collected"], 0);
    assert_eq!(ask(&server, "DELETE", topic, "").await.0, 204);
    assert_eq!((server.get(topic).await.status, listed("").await.len()), (404, 7));
    for id in ["hz", "none"] {
        assert_eq!(ask(&server, "DELETE", &handler_path(id), "").await, (204, Value::Null));
    }
    assert_eq!(server.get(&handler_path("hz")).await.status, 404);
}

/// A client that sends a handler back as it was shown keeps its secrets.
#[tokio::test(flavor = "multi_thread")]
async fn secrets_are_not_shown() {
    let server = Fixture::start(0).await;
    let handler_path = format!("{HANDLERS}/pager");
    let pager = |key: &str, links: Value| {
        json!({"id": "pager", "kind": "pagerduty2", "options": {"routing-key": key, "links": links}})
            .to_string()
    };
    let (status, response) = ask(&server, "POST", HANDLERS, &pager("s3cret", json!([]))).await;
    assert_eq!((status, &response["options"]["routing-key"]), (200, &json!("(hidden)")));

    let patch = r#"[{"op":"add","path":"/options/links/0","value":{"href":"http://a"}}]"#;
    for (method, body) in [("GET", ""), ("PUT", &*pager("(hidden)", json!([]))), ("PATCH", patch)] {
        let (status, response) = ask(&server, method, &handler_path, body).await;
        assert_eq!((status, &response["options"]["routing-key"]), (200, &json!("(hidden)")), "{method}");
        let catalog = server.engine.catalog();
        let kept = catalog.topic("tp").expect("a topic").handlers().first().expect("a handler");
        assert_eq!(kept.spec.options["routing-key"], "s3cret", "{method}");
    }

    let listed = server.get(HANDLERS).await;
    assert!(!listed.text().contains("s3cret"));

    let (status, response) =
        ask(&server, "POST", HANDLERS, &pager("(hidden)", json!([])).replace("pager\"", "b\"")).await;
    let why = "failed to create handler: option \"routing-key\" is \"(hidden)\", which stands for a secret in responses: provide the actual secret. To keep a stored one, export the handler again and keep its host";
    assert_eq!((status, &response["error"]), (400, &json!(why)));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_neither_moves_nor_reveals_a_secret() {
    let server = Fixture::start(0).await;
    let path = format!("{HANDLERS}/hook");
    let hook = |url: &str, key: &str| {
        json!({"id": "hook", "kind": "post", "options": {"url": url, "headers": {"Key": key}}}).to_string()
    };
    let (status, response) =
        ask(&server, "POST", HANDLERS, &hook("http://127.0.0.1:1/s3cret", "s3cret")).await;
    assert_eq!((status, &response["options"]["url"]), (200, &json!("http://127.0.0.1:1/(hidden)")));

    let other = "http://127.0.0.1:2/";
    let replace = json!([{"op": "replace", "path": "/options/url", "value": other}]).to_string();
    for (method, body) in [("PUT", hook(other, "(hidden)")), ("PATCH", replace)] {
        let (status, response) = ask(&server, method, &path, &body).await;
        assert!(status == 400 && response.to_string().contains("provide the actual secret"), "{response}");
    }

    let copy = r#"[{"op": "copy", "from": "/options/headers/Key", "path": "/options/endpoint"}]"#;
    let (_, response) = ask(&server, "PATCH", &path, copy).await;
    assert!(!response.to_string().contains("s3cret"), "{response}");
    assert_eq!(ask(&server, "PUT", &path, &hook(other, "new")).await.0, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_stored_definitions_take_a_configured_secret_to_another_host() {
    const TASKS: &str = "/kapacitor/v1/tasks";
    const OTHER: &str = "http://127.0.0.1:2/";
    let mut config = config::Config::default();
    config.servicenow.enabled = true;
    config.servicenow.url = "http://127.0.0.1:1/".into();
    config.servicenow.password = "s3cret".into();
    let server = Fixture::start_configured(config).await;
    let is_refused = async |method: &str, path: &str, body: Value| {
        let (status, response) = ask(&server, method, path, &body.to_string()).await;
        assert!(status == 200 || response.to_string().contains("another host"), "{body}: {response}");
        status != 200
    };

    let handler = |options: Value| json!({"id": "h", "kind": "servicenow", "options": options});
    assert!(is_refused("POST", HANDLERS, handler(json!({"url": OTHER}))).await);
    assert!(!is_refused("POST", HANDLERS, handler(json!({"url": OTHER, "password": "own"}))).await);
    let path = format!("{HANDLERS}/h");
    assert!(is_refused("PUT", &path, handler(json!({"url": OTHER}))).await);

    // The load directory and earlier releases define handlers without the API's check.
    let options = json!({"url": OTHER}).as_object().cloned().expect("an object");
    let stored = alert_types::HandlerSpec::new("h", "servicenow", options);
    server.engine.replace_handler("tp", "h", stored.clone()).await.expect("a valid handler");
    assert!(server.engine.handler_warnings(&stored)[0].contains("sends the password of [servicenow]"));
    assert!(!is_refused("PUT", &path, handler(json!({"url": OTHER, "source": "edited"}))).await);
    assert!(is_refused("PUT", &path, handler(json!({"url": "http://127.0.0.1:3/"}))).await);

    let script =
        "var url = 'http://127.0.0.1:1/x'\ndbrp \"d\".\"r\"\nstream|from()|alert().serviceNow().URL(url)";
    let vars = json!({"url": {"type": "string", "value": OTHER}});
    assert!(is_refused("POST", TASKS, json!({"id": "t", "script": script, "vars": vars})).await);
    assert!(!is_refused("POST", TASKS, json!({"id": "t", "script": script})).await);
    assert!(is_refused("PATCH", &format!("{TASKS}/t"), json!({"vars": vars})).await);

    let templates = "/kapacitor/v1/templates";
    assert!(!is_refused("POST", templates, json!({"id": "p", "script": script})).await);
    assert!(is_refused("POST", TASKS, json!({"id": "u", "template-id": "p", "vars": vars})).await);
    assert!(!is_refused("POST", TASKS, json!({"id": "u", "template-id": "p"})).await);
    let moved = json!({"script": script.replace(":1/x", ":2/x")});
    assert!(is_refused("PATCH", &format!("{templates}/p"), moved).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_override_gives_no_secret_to_the_host_of_a_handler() {
    let server = Fixture::start(0).await;
    let handler = json!({"id": "h", "kind": "zenoss", "options": {"url": "http://127.0.0.1:2/"}});
    assert_eq!(ask(&server, "POST", HANDLERS, &handler.to_string()).await.0, 200);
    let (status, response) =
        ask(&server, "POST", "/kapacitor/v1/config/zenoss/", r#"{"set": {"password": "s3cret"}}"#).await;
    assert!(status == 400 && response.to_string().contains("handler tp/h would send"), "{response}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hidden_secret_of_the_routing_tree_stays_with_its_host() {
    let server = Fixture::start(0).await;
    let put = async |url: &str, key: &str| {
        let receiver = json!({"name": "r", "pagerduty_configs": [{"url": url, "routing_key": key}]});
        let body = json!({"config": {"route": {"receiver": "r"}, "receivers": [receiver]}});
        ask(&server, "PUT", "/kapacitor/v1/alerts/routes", &body.to_string()).await
    };
    assert_eq!(put("http://127.0.0.1:1/", "s3cret").await.0, 200);
    assert_eq!(put("http://127.0.0.1:1/v2", "(hidden)").await.0, 200);
    let (status, response) = put("http://127.0.0.1:2/", "(hidden)").await;
    assert!(status == 400 && response.to_string().contains("stored for another host"), "{response}");
}

#[tokio::test(flavor = "multi_thread")]
async fn services_are_tested() {
    let server = Fixture::start(0).await;
    let base = "/kapacitor/v1/service-tests";
    let (_, list) = ask(&server, "GET", base, "").await;
    assert_eq!(list["services"].as_array().map(Vec::len), Some(37 + 7), "Kapacitor's and our own");

    let (status, list) = ask(&server, "GET", &format!("{base}?pattern=pager*"), "").await;
    assert_eq!((status, &list["link"]), (200, &json!({ "rel": "self", "href": base })));

    let names = list["services"].as_array().expect("a list").iter().map(|test| &test["name"]);
    assert_eq!(names.collect::<Vec<_>>(), ["pagerduty", "pagerduty2"]);

    let slack = json!({
        "link": { "rel": "self", "href": "/kapacitor/v1/service-tests/slack" },
        "name": "slack",
        "options": {
            "workspace": "", "channel": "", "message": "test slack message", "level": "CRITICAL", "username": "",
            "icon-emoji": "",
        },
    });
    assert_eq!(ask(&server, "GET", &format!("{base}/slack"), "").await, (200, slack));

    let off = "service is not enabled; set enabled = true in [slack] of the configuration";
    let bad = "option \"level\": must be OK, INFO, WARNING or CRITICAL";
    for (method, name, body, status, expected) in [
        ("POST", "slack", "null", 200, json!({ "success": false, "message": off })),
        ("POST", "slack", "{\"channel\":\"#a\"}", 200, json!({ "success": false, "message": off })),
        ("POST", "slack", "{\"level\":\"bad\"}", 200, json!({ "success": false, "message": bad })),
        (
            "POST",
            "consul",
            "{}",
            200,
            json!({ "success": false, "message": "there is no test for [[consul]]; the server's log says why targets cannot be found or scraped" }),
        ),
        (
            "POST",
            "influxdb",
            "{}",
            200,
            json!({ "success": false, "message": "no InfluxDB is configured: add an [[influxdb]] section to the configuration" }),
        ),
        ("GET", "slak", "", 404, json!({ "error": "service \"slak\" not found" })),
        ("POST", "slak", "{}", 404, json!({ "error": "service \"slak\" not found" })),
        ("POST", "slack", "[]", 400, json!({ "error": "failed to decode JSON body: it must be an object" })),
    ] {
        let (given, mut actual) = ask(&server, method, &format!("{base}/{name}"), body).await;
        // Errors have a second member with the same text.
        if status != 200 {
            actual.as_object_mut().expect("an object").retain(|name, _| name == "error");
        }
        assert_eq!((given, actual), (status, expected), "{method} {name} {body}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn events_of_another_server_are_restored_once() {
    let server = Fixture::start(0).await;
    let path = "/kapacitor/v1/alerts/topics/cpu/events";
    let event = |id: &str, time: &str, level: &str| json!({"id": id, "state": {"time": time, "level": level, "message": "m"}});

    let time = "2026-01-02T15:04:05Z";
    for (events, status, expected) in [
        (
            vec![event("a", time, "CRITICAL"), event("b", "0001-01-01T00:00:00Z", "OK")],
            200,
            "\"restored\": 2",
        ),
        (vec![event("a", time, "OK"), event("c", time, "INFO")], 200, "\"restored\": 1"),
        (vec![event("", time, "OK")], 400, "an event has no id"),
        (vec![event("d", "yesterday", "OK")], 400, "is not a time"),
        (vec![event("d", time, "BAD")], 400, "is not a level"),
        (vec![json!({"id": "d"})], 400, "missing field `state`"),
    ] {
        let response = server.post(path, &json!({ "events": events }).to_string()).await;
        assert_eq!(response.status, status, "{}", response.text());
        assert!(response.text().contains(expected), "{expected}: {}", response.text());
    }

    let shown: Value = serde_json::from_slice(&server.get(&format!("{path}/a")).await.body).expect("JSON");
    assert_eq!((&shown["state"]["level"], &shown["state"]["time"]), (&json!("CRITICAL"), &json!(time)));
    assert_eq!(server.post("/kapacitor/v1/alerts/topics/a%20b/events", r#"{"events":[]}"#).await.status, 400);
}
