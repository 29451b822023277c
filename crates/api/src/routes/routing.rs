//! Shows, replaces and deletes the routing tree.

use super::recordings::read;
use super::tasks::failed;
use crate::call::Call;
use crate::json::link;
use crate::path::BASE;
use crate::reply::Reply;
use api_types::{AppliedRoutes, RoutingTree};
use http::StatusCode;
use serde_json::Value;

/// GET /alerts/routes
pub async fn show(call: Call) -> Reply {
    let routes = call.server.engine.catalog().routes().cloned();
    match routes.map(|routes| routing::secrets::hidden(&routes.document)) {
        Some(Value::Object(config)) => {
            Reply::object(RoutingTree { link: link("self", &format!("{BASE}/alerts/routes")), config })
        }
        _ => Reply::error(StatusCode::NOT_FOUND, "there is no routing tree"),
    }
}

/// PUT /alerts/routes
pub async fn replace(mut call: Call) -> Result<Reply, Reply> {
    let body = read(&mut call).await?;
    let Some(config) = body.get("config").filter(|config| config.is_object()) else {
        return Err(Reply::bad_request(
            "must provide config, the content of alertmanager.yml as a JSON object",
        ));
    };
    let is_dry_run = match &body["dry-run"] {
        Value::Null => false,
        other => other.as_bool().ok_or_else(|| Reply::bad_request("dry-run must be true or false"))?,
    };
    let applied =
        call.server.engine.set_routes(config.clone(), is_dry_run).await.map_err(|error| failed(&error))?;
    let notice = applied.notice.map(str::to_owned);
    Ok(Reply::object(AppliedRoutes { changed: applied.differs, warnings: applied.warnings, notice }))
}

/// DELETE /alerts/routes
pub async fn delete(call: Call) -> Result<Reply, Reply> {
    call.server.engine.delete_routes().await.map_err(|error| failed(&error))?;
    Ok(Reply::no_content())
}
