//! Definitions that are checked and not stored.

use super::fixture::Fixture;
use serde_json::{Value, json};
use test_support::until;
use tokio::io::AsyncWriteExt;

async fn refused(server: &Fixture, definitions: &Value) -> Vec<(String, String)> {
    let response = server.post("/kapacitor/v1/check", &definitions.to_string()).await;
    assert_eq!(response.status, 200, "{}", response.text());
    let response: Value = serde_json::from_slice(&response.body).expect("JSON");
    let text = |value: &Value| value.as_str().expect("a string").to_owned();
    let refused = response["refused"].as_array().expect("a list").iter();
    refused
        .map(|refusal| {
            (format!("{} {}", text(&refusal["kind"]), text(&refusal["id"])), text(&refusal["error"]))
        })
        .collect()
}

fn task(id: &str, script: &str) -> Value {
    json!({"id": id, "script": format!("dbrp \"a\".\"b\"\n{script}"), "status": "enabled"})
}

#[tokio::test(flavor = "multi_thread")]
async fn errors_are_found_and_nothing_is_changed() {
    let server = Fixture::start(0).await;
    let template = json!({"id": "t", "script": "stream|from()|log()"});
    server.post("/kapacitor/v1/templates", &template.to_string()).await;
    let old =
        json!({"id": "old", "template-id": "t", "dbrps": [{"db": "a", "rp": "b"}], "status": "enabled"});
    assert_eq!(server.post("/kapacitor/v1/tasks", &old.to_string()).await.status, 200);

    let script = "var m string\nstream|from().measurement(m)|log()";
    let of_template = |id: &str, vars: Value| json!({"id": id, "template-id": "t", "dbrps": [{"db": "a", "rp": "b"}], "vars": vars, "status": "enabled"});
    let vars = json!({"m": {"type": "string", "value": "cpu"}});
    let definitions = json!({
        "templates": [{"id": "t", "script": script}, {"id": "bad", "script": "stream|form()"}],
        "tasks": [
            of_template("good", vars.clone()),
            of_template("lacks", json!({})),
            task("node", "stream|form()"),
            task("handler", "stream|from()|alert().post().endpoint('none')"),
            task("fine", "stream|from()|httpOut('x')"),
            {"id": "shape", "vars": {"a": {"type": "int", "value": "x"}}},
        ],
        "handlers": [
            {"topic": "cpu", "id": "a", "kind": "publish", "options": {"topics": ["all"]}},
            {"topic": "cpu", "id": "b", "kind": "slak"},
            {"topic": "cpu", "id": "c", "kind": "log", "options": {"path": "/tmp/c"}, "match": "levl() == CRITICAL"},
        ],
    });
    let found = refused(&server, &definitions).await;
    let expected = [
        ("template bad", "no method or property \"form\""),
        ("template t", "error reloading associated task old"),
        ("task lacks", "missing value for var \"m\""),
        ("task node", "no method or property \"form\""),
        ("task handler", "[[httppost]] with endpoint = \"none\""),
        ("task shape", ""),
        ("handler cpu/b", "did you mean \"slack\"?"),
        ("handler cpu/c", "invalid match expression: "),
    ];
    assert_eq!(found.iter().map(|(name, _)| name).collect::<Vec<_>>(), expected.map(|(name, _)| name));
    for ((_, error), (name, text)) in found.iter().zip(expected) {
        assert!(error.contains(text), "{name}: {error}");
    }

    // The task of the template is to change, too.
    let definitions =
        json!({"templates": [{"id": "t", "script": script}], "tasks": [of_template("old", vars)]});
    assert_eq!(refused(&server, &definitions).await, []);
    assert_eq!(refused(&server, &json!({})).await, []);
    let catalog = server.engine.catalog();
    assert_eq!((catalog.tasks().count(), catalog.templates().count()), (1, 1));
    assert!(catalog.topic("cpu").is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn malformed_requests() {
    let server = Fixture::start(0).await;
    for body in ["", "[]", r#"{"tasks": {}}"#, r#"{"tasks": [1]}"#, r#"{"templates": [{"id": 1}]}"#] {
        assert_eq!(server.post("/kapacitor/v1/check", body).await.status, 400, "{body}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_work_ends_when_the_client_leaves() {
    const MEMORY: u64 = 2 << 20;

    let server = Fixture::start_limited(0, MEMORY, u64::MAX).await;
    let doubling: String = (0..17).map(|step| format!("var a{} = a{step} + a{step}\n", step + 1)).collect();
    let script = format!("var a0 = 'xxxxxxxxxx'\n{doubling}stream|from().measurement(a17)");

    // All of them take minutes.
    let tasks: Vec<Value> = (0..2000).map(|id| task(&id.to_string(), &script)).collect();
    let body = json!({ "tasks": tasks }).to_string();
    let head =
        format!("POST /kapacitor/v1/check HTTP/1.1\r\nHost: x\r\nContent-Length: {}\r\n\r\n", body.len());
    let mut stream = server.connect().await;
    stream.write_all(format!("{head}{body}").as_bytes()).await.expect("sent");

    // The body takes memory until the request is done.
    let memory = &server.engine.options().incoming_memory;
    let becomes = async |free: bool| {
        let what = if free { "the memory of the request to be free" } else { "the request to take memory" };
        until(what, || memory.reserve().grow(MEMORY as usize) == free).await;
    };
    becomes(false).await;
    drop(stream);
    becomes(true).await;
}
