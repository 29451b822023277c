//! The parts of Kapacitor's database, for tools that maintain it. There is nothing to maintain here: the catalog has no
//! indexes that could be wrong.

use crate::call::Call;
use crate::go_json::member;
use crate::json::link;
use crate::path::BASE;
use crate::reply::Reply;
use http::StatusCode;
use serde_json::{Value, json};

const PREFIX: &str = "/kapacitor/v1/storage/stores/";

const STORES: [&str; 7] =
    ["handler-specs", "topic-states", "tasks", "recordings", "replays", "overrides", "load"];

/// GET /storage/stores
pub async fn list(_: Call) -> Reply {
    let store = |name: &str| json!({"link": link("self", &format!("{PREFIX}{name}")), "name": name});
    let stores: Vec<Value> = STORES.into_iter().map(store).collect();
    Reply::json(&json!({"link": link("self", &format!("{BASE}/storage/stores")), "storage": stores}))
}

/// POST /storage/stores/NAME
pub async fn act(mut call: Call) -> Reply {
    let given = match call.read_json().await {
        Ok(Ok(given)) => given,
        Ok(Err(error)) => return Reply::bad_request(&format!("failed to unmarshal storage action {error}")),
        Err(reply) => return reply,
    };
    let name = call.rest(PREFIX);
    if !STORES.contains(&name) {
        return Reply::error(StatusCode::NOT_FOUND, &format!("unknown storage {}", tick::quote(name)));
    }
    match member(&given, "action").and_then(Value::as_str) {
        Some("rebuild") => Reply::no_content(),
        other => Reply::bad_request(&format!(
            "unknown storage action {}: expected rebuild",
            tick::quote(other.unwrap_or_default())
        )),
    }
}
