//! Explains why an alert did not fire, and which rules are noisy.

use super::alerts::limit;
use super::history::Selection;
use crate::call::Call;
use crate::query;
use crate::reply::Reply;

/// GET /alerts/why
pub async fn why(call: Call) -> Result<Reply, Reply> {
    let task = call.param("task");
    let at = call.param("at");
    if task.is_empty() {
        return Err(Reply::bad_request("must provide the task's ID in the parameter task"));
    }
    let matchers: Vec<String> = query::all(call.query(), "match").map(|text| text.into_owned()).collect();
    let at = crate::fields::past(&at, jiff::tz::TimeZone::UTC)?;
    Ok(Reply::object(insight::why(&call.server.engine, &task, &matchers, at).await?))
}

/// GET /alerts/noisy
pub async fn noisy(call: Call) -> Result<Reply, Reply> {
    let selection = Selection::of(&call)?;
    let limit = limit(&call)?;
    let now = engine::clock::wall();
    let order = crate::fields::noise_order(&call.param("by"))?;
    let stop = selection.stop.unwrap_or(now);
    let period = selection.start.unwrap_or(stop.saturating_sub(insight::NOISE_PERIOD))..stop;
    let permit = call.server.cpu.acquire().await;

    permit.run(|| {
        let catalog = call.server.engine.catalog_in_turn();
        let alerting = catalog.alerting();
        Ok(Reply::object(insight::noise(
            alerting,
            period,
            |change| selection.matches(alerting, change),
            order,
            limit,
        )))
    })
}
