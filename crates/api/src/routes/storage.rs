//! The parts of Kapacitor's database, for tools that maintain it. There is nothing to maintain here: the catalog has no
//! indexes that could be wrong.

use crate::call::Call;
use crate::go_json::member;
use crate::json::link;
use crate::reply::Reply;
use api_types::{BASE, Store, Stores};
use http::StatusCode;
use serde_json::Value;

const PREFIX: &str = "/kapacitor/v1/storage/stores/";

const STORES: [&str; 7] =
    ["handler-specs", "topic-states", "tasks", "recordings", "replays", "overrides", "load"];

/// GET /storage/stores
pub async fn list(_: Call) -> Reply {
    let store = |name: &str| Store { link: link("self", &format!("{PREFIX}{name}")), name: name.into() };
    let storage = STORES.map(store).into();
    Reply::object(Stores { link: link("self", &format!("{BASE}/storage/stores")), storage })
}

/// POST /storage/stores/NAME
pub async fn act(mut call: Call) -> Result<Reply, Reply> {
    let invalid = |error| Reply::bad_request(&format!("failed to unmarshal storage action {error}"));
    let given = call.read_json().await?.map_err(invalid)?;
    let name = call.rest(PREFIX);
    if !STORES.contains(&name) {
        return Err(Reply::error(StatusCode::NOT_FOUND, &format!("unknown storage {}", tick::quote(name))));
    }
    match member(&given, "action").and_then(Value::as_str) {
        Some("rebuild") => Ok(Reply::no_content()),
        other => Err(Reply::bad_request(&format!(
            "unknown storage action {}: expected rebuild",
            tick::quote(other.unwrap_or_default())
        ))),
    }
}
