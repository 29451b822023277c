//! Ping, health, the list of routes, and the log level.

use super::listing;
use crate::auth::Client;
use crate::call::Call;
use crate::go_json::member;
use crate::json;
use crate::reply::{Content, Reply};
use engine::status::InfluxView;
use http::StatusCode;
use serde_json::{Value, json};

/// GET, HEAD /ping
pub async fn ping(_: Call) -> Reply {
    Reply::no_content()
}

/// GET /:routes
pub async fn routes(_: Call) -> Reply {
    Reply::json(&listing())
}

/// GET /health: for load balancers and operators.
pub async fn health(call: Call) -> Reply {
    let is_known = !call.server.settings.auth.required
        || call.parts.extensions.get::<Client>().is_some_and(|client| client.user().is_some());
    let mut reasons = call.server.health.reasons();
    // A member alone takes points and tells of alerts: whoever sends them must not be led away from it.
    let is_alone = call.server.engine.is_isolated();
    let is_well = reasons.is_empty() && (is_alone || call.server.engine.no_quorum().is_none());
    reasons.extend(call.server.engine.no_quorum());
    let (status, word) = match is_well {
        true if is_alone => (StatusCode::OK, "warn"),
        true => (StatusCode::OK, "pass"),
        false => (StatusCode::SERVICE_UNAVAILABLE, "fail"),
    };
    let version = &call.server.settings.version;
    let influxdb: Vec<Value> = call.server.engine.influx_views().iter().map(influxdb).collect();
    let state = match is_known {
        true => json!({
            "name": "kapacitor", "status": word, "reasons": reasons, "version": version, "influxdb": influxdb
        }),
        // Load balancers have no password, and need no more.
        false => json!({"name": "kapacitor", "status": word}),
    };
    Reply::new(status, Content::Json, json::pretty(&state))
}

/// An InfluxDB as this member sees it. It does not count for the status: the server works without.
fn influxdb(view: &InfluxView) -> Value {
    let mut shown = json!(view);
    shown["since"] = match view.answers {
        Some(_) => json::time(Some(view.since.saturating_mul(1_000_000_000))),
        None => Value::Null,
    };
    shown
}

/// POST /loglevel
pub async fn log_level(mut call: Call) -> Reply {
    let given = match call.read_json().await {
        Ok(Ok(given)) => given,
        Ok(Err(error)) => return Reply::bad_request(&format!("invalid json: {error}")),
        Err(reply) => return reply,
    };
    let level = member(&given, "level").and_then(Value::as_str).unwrap_or_default().to_ascii_uppercase();
    // Kapacitor knows more levels, but does not let itself be set to them.
    let allowed = ["DEBUG", "INFO", "ERROR"].contains(&level.as_str());
    if allowed && call.server.log.set_level(&level) {
        return Reply::no_content();
    }
    Reply::bad_request("invalid log level; expected DEBUG, INFO or ERROR")
}
