//! Explains what happened to an alert, why one did not fire, and which rules are noisy.

use super::alerts::limit;
use super::history::Selection;
use crate::call::Call;
use crate::query;
use crate::reply::Reply;
use alert_types::Labels;
use insight::NoiseQuery;
use model::Time;

/// The parameters `match` and `at`.
fn question(call: &Call) -> Result<(Vec<String>, Option<Time>), Reply> {
    let matchers = query::all(call.query(), "match").map(|text| text.into_owned()).collect();
    Ok((matchers, crate::fields::past(&call.param("at"), jiff::tz::TimeZone::UTC)?))
}

/// GET /alerts/why
pub async fn why(call: Call) -> Result<Reply, Reply> {
    let task = call.param("task");
    if task.is_empty() {
        return Err(Reply::bad_request("must provide the task's ID in the parameter task"));
    }
    let (matchers, at) = question(&call)?;
    Ok(Reply::object(insight::why(&call.server.engine, &task, &matchers, at).await?))
}

/// GET /alerts/why/all
pub async fn why_all(call: Call) -> Result<Reply, Reply> {
    let (matchers, at) = question(&call)?;
    Ok(Reply::object(
        insight::why_all(&call.server.engine, &matchers, at, usize::MAX, insight::RuleScope::Watching)
            .await?,
    ))
}

/// GET /alerts/timeline
pub async fn timeline(call: Call) -> Result<Reply, Reply> {
    let id = call.param("id");
    if id.is_empty() {
        return Err(Reply::bad_request("must provide the alert's ID in the parameter id"));
    }

    let limit = limit(&call)?;
    let engine = &call.server.engine;
    let permit = call.server.cpu.acquire().await;
    permit.run(|| {
        Ok(Reply::object(insight::timeline(
            engine,
            &engine.catalog_in_turn(),
            &id,
            &call.param("task"),
            limit,
        )))
    })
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
        let matches = |labels: &Labels<'_>| selection.matches_labels(labels);
        let filter = selection.has_matchers().then_some(&matches as _);
        let query = NoiseQuery { period, now, filter, order, limit };
        Ok(Reply::object(insight::noise(call.server.engine.catalog_in_turn().alerting(), &query)))
    })
}
