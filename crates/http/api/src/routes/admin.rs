//! Ping, health, the list of routes, and the log level.

use super::listing;
use crate::call::Call;
use crate::go_json;
use crate::json;
use crate::reply::{Content, Reply};
use api_types::LogLevel;
use engine::status::{Health, InfluxView};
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

/// GET /health: whether this member accepts writes now.
pub async fn health(call: Call) -> Reply {
    respond(&call, call.server.health.assess(&call.server.engine))
}

/// GET /ready: whether this member should get traffic, and a rollout may continue with the next one.
///
/// With `quorum=true`, a member without quorum is not ready, even if it continues in isolation.
pub async fn ready(call: Call) -> Reply {
    let engine = &call.server.engine;
    let mut failures = engine.unready();

    if failures.is_empty() && call.param("quorum") == "true" {
        failures = engine.health().failures;
        // An isolated member reports its lack of quorum only as a warning.
        if engine.is_isolated() {
            failures.push("this member is isolated".to_owned());
        }
    }

    respond(&call, Health { failures, warnings: Vec::new() })
}

fn respond(call: &Call, Health { failures, warnings }: Health) -> Reply {
    let is_known = !call.server.settings.auth.required || call.user().is_some();
    let (status, word) = match (failures.is_empty(), warnings.is_empty()) {
        (true, true) => (StatusCode::OK, "pass"),
        (true, false) => (StatusCode::OK, "warn"),
        (false, _) => (StatusCode::SERVICE_UNAVAILABLE, "fail"),
    };

    let reasons = [failures, warnings].concat();
    let version = &call.server.settings.version;
    let influxdb: Vec<Value> = call.server.engine.influx_views().iter().map(influxdb).collect();
    let state = if is_known {
        json!({
            "name": "kapacitor", "status": word, "reasons": reasons, "version": version, "influxdb": influxdb
        })
    } else {
        // Load balancers have no password, and need no more.
        json!({"name": "kapacitor", "status": word})
    };
    Reply::new(status, Content::Json, json::pretty(&state))
}

/// An InfluxDB as this member sees it. It does not affect the status, because the server works without it.
fn influxdb(view: &InfluxView) -> Value {
    let mut shown = json!(view);
    shown["since"] = match view.answers {
        Some(_) => json::time(Some(view.since.saturating_mul(1_000_000_000))),
        None => Value::Null,
    };
    shown
}

/// POST /loglevel
pub async fn log_level(mut call: Call) -> Result<Reply, Reply> {
    let given =
        call.read_json().await?.map_err(|error| Reply::bad_request(&format!("invalid json: {error}")))?;
    let request: LogLevel = go_json::parse_verbatim(&given).unwrap_or_default();
    let level = request.level.to_ascii_uppercase();

    // Kapacitor has more levels, but its API accepts only these.
    let allowed = ["DEBUG", "INFO", "ERROR"].contains(&level.as_str());
    if allowed && call.server.log.set_level(&level) {
        return Ok(Reply::no_content());
    }
    Err(Reply::bad_request("invalid log level; expected DEBUG, INFO or ERROR"))
}
