//! The parts of Kapacitor's database, for tools that maintain it. There is nothing to maintain here: the catalog has no
//! indexes that could be wrong.

use crate::call::Call;
use crate::go_json;
use crate::json::link;
use crate::reply::Reply;
use api_types::{BASE, Store, StoreAction, Stores};
use http::StatusCode;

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

    let StoreAction { action } = go_json::parse_verbatim(&given).unwrap_or_default();
    if action == "rebuild" {
        return Ok(Reply::no_content());
    }
    Err(Reply::bad_request(&format!("unknown storage action {}: expected rebuild", tick::quote(&action))))
}
