//! Lists the alerts that are in their pending periods.

use crate::call::Call;
use crate::json::rfc3339;
use crate::reply::Reply;
use api_types::{Entries, PendingAlert, PendingAlerts};

/// GET /alerts/pending
pub async fn list(call: Call) -> Result<Reply, Reply> {
    let limit = match call.param("limit").as_ref() {
        "" => 100,
        text => text.parse().map_err(|_| Reply::bad_request("limit must be a whole number"))?,
    };
    let (pending, missing) = call.server.engine.pending_alerts(|_| true).await;
    let total = pending.len();

    let alerts = pending.into_iter().take(limit).map(|alert| PendingAlert {
        id: alert.id,
        task: alert.task.to_string(),
        level: alert.level,
        since: rfc3339(alert.since),
        due: rfc3339(alert.due),
        tags: Entries(alert.tags.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()),
    });

    Ok(Reply::object(PendingAlerts {
        total,
        alerts: alerts.collect(),
        missing: missing.into_iter().collect(),
    }))
}
