//! The load directory, loaded by a request.

use super::fixture::Fixture;
use api::Settings;
use api::load_dir::LoadDir;
use serde_json::{Value, json};
use std::sync::Arc;

#[tokio::test(flavor = "multi_thread")]
async fn files_are_loaded_on_request() {
    let directory = tempfile::tempdir().expect("a directory");
    std::fs::create_dir(directory.path().join("tasks")).expect("a directory");
    let load_dir = Some(Arc::new(LoadDir::new(directory.path().to_owned())));
    let server = Fixture::start_as(|settings| Settings { load_dir, ..settings }, None).await;
    let load = async || {
        let response = server.post("/kapacitor/v1/load/reload", "").await;
        serde_json::from_slice::<Value>(&response.body).expect("JSON")
    };
    assert_eq!(load().await, json!({"files": 0, "deleted": 0, "failed": [], "warnings": []}));

    for (file, script) in [("good", "dbrp \"d\".\"r\"\nstream|from()"), ("bad", "stream|frm()")] {
        let path = directory.path().join(format!("tasks/{file}.tick"));
        std::fs::write(path, script).expect("written");
    }

    let report = load().await;
    assert_eq!((&report["files"], &report["failed"][0]["file"]), (&json!(2), &json!("tasks/bad.tick")));
    assert!(report["failed"][0]["error"].as_str().is_some_and(|error| error.contains("from")), "{report}");
    assert!(server.engine.catalog().task("good").is_some());
}
