//! Shows, replaces and deletes the routing tree.

use crate::call::Call;
use crate::json::link;
use crate::reply::Reply;
use alert_types::notification::Urgency;
use api_types::{AppliedRoutes, BASE, NewRoutingTree, RoutingTree};
use http::StatusCode;
use routing::Routes;
use serde_json::Value;

/// GET /alerts/routes
pub async fn show(call: Call) -> Reply {
    let (routes, urgency) = {
        let catalog = call.server.engine.catalog();
        (catalog.routes().cloned(), catalog.alerting().urgency)
    };
    let urgency_name = match urgency {
        Urgency::Alertmanager => "alertmanager",
        Urgency::Level => "level",
    };

    match routes.map(|routes| routing::secrets::hidden(&routes.document)) {
        Some(Value::Object(mut config)) => {
            // A stored tree may have this urgency without the key. Sending it back must keep the urgency.
            if urgency == Urgency::Level && !config.contains_key(Routes::URGENCY_KEY) {
                config.shift_insert(0, Routes::URGENCY_KEY.to_owned(), urgency_name.into());
            }
            let link = link("self", &format!("{BASE}/alerts/routes"));
            Reply::object(RoutingTree { link, config, default_urgency: urgency_name.to_owned() })
        }
        _ => Reply::error(StatusCode::NOT_FOUND, "there is no routing tree"),
    }
}

/// PUT /alerts/routes
pub async fn replace(mut call: Call) -> Result<Reply, Reply> {
    let NewRoutingTree { mut config, secret_files, dry_run } = call.read().await?;
    if !config.is_object() {
        return Err(Reply::bad_request(
            "must provide config, the content of alertmanager.yml as a JSON object",
        ));
    }

    routing::secret_files::put(&mut config, secret_files);

    let actor = call.into_actor();
    actor.admit_routes(&mut config)?;
    let applied = actor.server.engine.set_routes(config, dry_run).await?;
    let reread_files = applied.reread.into_iter().collect();
    Ok(Reply::object(AppliedRoutes { changed: applied.differs, warnings: applied.warnings, reread_files }))
}

/// DELETE /alerts/routes
pub async fn delete(call: Call) -> Result<Reply, Reply> {
    call.server.engine.delete_routes().await?;
    Ok(Reply::no_content())
}
