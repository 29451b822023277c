//! The `consistency` parameter of requests. `local`, the default, reads this member's own state.
//! `linearizable` first waits until it has applied everything that was committed before the request.

use super::cluster::refusal;
use crate::call::{Call, one_of};
use crate::origin::has_proxy_header;
use crate::reply::Reply;
use api_types::BASE;
use engine::Engine;
use engine::status::ClusterError;
use http::Method;

/// Routes below these read replicated state.
const REPLICATED: [&str; 7] = ["tasks", "templates", "recordings", "replays", "alerts", "cluster", "api"];

/// Changes below these are validated against this member's catalog, so it must include what another member has just
/// confirmed.
const DEFINED: [&str; 5] = ["tasks", "templates", "alerts", "users", "trial"];

/// Reads the parameter. The error is the response to an unknown value. Other routes ignore the parameter, and changes of
/// definitions always wait.
pub fn linearizable(call: &Call) -> Result<bool, Reply> {
    if call.parts.method != Method::GET {
        return Ok(first(&call.path).is_some_and(|first| DEFINED.contains(&first)));
    }
    if call.query().is_empty() || !is_replicated(&call.path) {
        return Ok(false);
    }
    Ok(one_of(call, "consistency", &["local", "linearizable"])? == "linearizable")
}

/// Waits until this member has applied everything committed so far. The error is the response.
pub async fn reached(engine: &Engine) -> Result<(), Reply> {
    match engine.linearizable().await {
        // A standalone server has nothing to wait for.
        Ok(()) | Err(ClusterError::NotClustered) => Ok(()),
        Err(error) => Err(refusal(&error)),
    }
}

pub fn is_replicated(path: &str) -> bool {
    first(path).is_some_and(|first| REPLICATED.contains(&first))
}

/// Whether the path shows tasks or alerts, which keep running on an isolated member.
pub fn is_of_alerts(path: &str) -> bool {
    matches!(first(path), Some("tasks" | "alerts")) || path.starts_with("/api/v2/alerts") || is_on_call(path)
}

/// The path is about silences or acknowledgements, which an isolated member can change.
pub fn is_on_call(path: &str) -> bool {
    auth::permissions::is_on_call(path) && !path.ends_with("/alerts/resolve")
}

impl Call {
    /// Switches to the server that accepts silences and acknowledgements, with or without quorum.
    pub async fn prepare_on_call(&mut self) -> Result<(), Reply> {
        let is_proxied = has_proxy_header(&self.parts.headers);
        self.server.engine.ready_for_on_call(is_proxied).await.map_err(|error| refusal(&error))?;
        self.server = self.server.clone().for_reading();
        Ok(())
    }
}

/// The first part of a path below that of the API.
fn first(path: &str) -> Option<&str> {
    path.strip_prefix(BASE)?.strip_prefix('/')?.split('/').next()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths() {
        for (path, expected) in [
            ("/kapacitor/v1/tasks", true),
            ("/kapacitor/v1/tasks/t/x", true),
            ("/kapacitor/v1/alerts/topics", true),
            ("/kapacitor/v1/replays", true),
            ("/kapacitor/v1/cluster", true),
            ("/kapacitor/v1/tasksx", false),
            ("/kapacitor/v1/ping", false),
            ("/metrics", false),
        ] {
            assert_eq!(is_replicated(path), expected, "{path}");
        }
    }
}
