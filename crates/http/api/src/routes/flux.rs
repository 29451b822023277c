//! Defines, lists, shows and changes Flux tasks. Paths, JSON and errors are those of InfluxDB 2.x, as in Kapacitor.

mod request;
mod runs;

use crate::call::Call;
use crate::json::{pretty_list, rfc3339};
use crate::reply::Reply;
use crate::routes::alerts::long_list;
use catalog::FluxTask;
use engine::TaskError;
use http::{HeaderName, StatusCode};
use jobs::{FluxError, FluxView};
use model::Time;
use model::units::SECOND;
use request::Resource;
use serde_json::{Value, json};
use std::collections::BTreeMap;

const BASE: &str = "/kapacitor/v1/api/v2/tasks";

const PLATFORM_ERROR: HeaderName = HeaderName::from_static("x-platform-error-code");

/// The default number of tasks or runs in a list.
const LIMIT: usize = 100;
const LIMIT_MAX: usize = 500;

/// The error codes of InfluxDB.
const INVALID: &str = "invalid";
const NOT_FOUND: &str = "not found";
const CONFLICT: &str = "conflict";

/// An error as InfluxDB 2.x writes it.
fn error(code: &'static str, text: &str) -> Reply {
    let status = match code {
        INVALID => StatusCode::BAD_REQUEST,
        NOT_FOUND => StatusCode::NOT_FOUND,
        CONFLICT => StatusCode::UNPROCESSABLE_ENTITY,
        "request too large" => StatusCode::PAYLOAD_TOO_LARGE,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    let error = api_types::PlatformError { code: Some(code.into()), message: text.into() };
    Reply { status, ..Reply::object(error) }.header(PLATFORM_ERROR, code)
}

/// `what` prefixes the message, such as `failed to delete task`.
fn failed(what: &str, why: &FluxError) -> Reply {
    let code = match why {
        FluxError::NoTask | FluxError::NoRun => NOT_FOUND,
        FluxError::Invalid(_) => INVALID,
        FluxError::Other(TaskError::TooLarge { .. }) => "request too large",
        FluxError::Other(TaskError::Unavailable(_)) => "unavailable",
        // A concurrent change came first, or a limit is reached.
        FluxError::Other(_) => CONFLICT,
    };
    error(code, &format!("{what}: {why}"))
}

/// Without `[fluxtask] enabled` there are no such routes.
fn served(call: &Call) -> Result<(), Reply> {
    if call.server.jobs.has_flux_tasks() { Ok(()) } else { Err(Reply::not_found()) }
}

/// GET /api/v2/tasks
pub async fn list(call: Call) -> Result<Reply, Reply> {
    let write = |(links, tasks): (Value, Vec<FluxView>)| {
        pretty_list(&json!({ "links": links }), "tasks", tasks.into_iter().map(|task| view(&task)))
    };
    long_list(call, find, write).await
}

/// The tasks that a request selects, with the links to this and the next page, and their size in bytes.
fn find(call: &Call) -> Result<(usize, (Value, Vec<FluxView>)), Reply> {
    served(call)?;
    let after = request::id_in(call, "after")?.unwrap_or_default();
    let limit = request::limit(call)?;
    let [user, status, name] = ["user", "status", "name"].map(|key| call.param(key));

    let wanted = |task: &FluxTask| {
        task.id > after
            && (user.is_empty() || task.owner == user)
            && (name.is_empty() || task.name == name)
            && !matches!((&*status, task.active), ("active", false) | ("inactive", true))
    };

    let catalog = call.server.engine.catalog_in_turn();
    let found = catalog.flux_tasks().filter(|(task, _)| wanted(task)).take(limit);
    let found: Vec<FluxView> = found.map(|(task, runs)| (task.clone(), runs.clone())).collect();
    let link = |after: u64| {
        let mut query = url_query(&[
            ("limit", &limit.to_string()),
            ("name", &name),
            ("status", &status),
            ("user", &user),
        ]);

        if after > 0 {
            query = format!("after={after:016x}&{query}");
        }
        format!("{BASE}?{query}")
    };
    let mut links = json!({ "self": link(after) });

    if found.len() >= limit
        && let Some((last, _)) = found.last()
    {
        links["next"] = json!(link(last.id));
    }

    let bytes = found.iter().map(|(task, _)| 1000 + task.flux.len() + task.description.len()).sum();
    Ok((bytes, (links, found)))
}

/// Omits parameters with empty values.
fn url_query(pairs: &[(&str, &str)]) -> String {
    let given = pairs.iter().filter(|(_, value)| !value.is_empty());
    given.map(|(key, value)| format!("{key}={}", gofmt::url::escape(value))).collect::<Vec<_>>().join("&")
}

/// Whole seconds, as Kapacitor shows them.
fn seconds(nanos: Time) -> String {
    rfc3339(nanos - nanos.rem_euclid(SECOND))
}

/// `1h30m`, without smaller units than seconds.
fn duration(nanos: i64) -> String {
    let mut rest = nanos.unsigned_abs() / SECOND.unsigned_abs();
    let mut text = if nanos < 0 { "-".to_owned() } else { String::new() };
    for (unit, length) in [("h", 3600), ("m", 60), ("s", 1)] {
        if rest >= length {
            text.push_str(&format!("{}{unit}", rest / length));
        }
        rest %= length;
    }
    text
}

fn view((task, runs): &FluxView) -> api_types::FluxTask {
    let id = format!("{:016x}", task.id);
    api_types::FluxTask {
        links: links(&format!("{BASE}/{id}"), &[("logs", "/logs"), ("runs", "/runs"), ("self", "")]),
        labels: None,
        id,
        owner_id: task.owner.clone(),
        org_id: String::new(),
        name: task.name.clone(),
        description: task.description.clone(),
        status: if task.active { "active" } else { "inactive" }.into(),
        flux: task.flux.clone(),
        every: task.every.clone(),
        cron: task.cron.clone(),
        offset: duration(task.offset),
        latest_completed: seconds(runs.completed),
        last_run_status: runs.last().map_or("", |run| run.status.name()).into(),
        last_run_error: runs.last().and_then(|run| run.error()).unwrap_or_default().into(),
        created_at: seconds(task.created),
        updated_at: task.updated.map(seconds),
    }
}

/// Links by name, each to a path below `base`.
fn links(base: &str, paths: &[(&str, &str)]) -> BTreeMap<String, String> {
    paths.iter().map(|(name, path)| (name.to_string(), format!("{base}{path}"))).collect()
}

fn task_reply(status: StatusCode, task: &FluxView) -> Reply {
    Reply { status, ..Reply::object(view(task)) }
}

/// POST /api/v2/tasks
pub async fn create(mut call: Call) -> Result<Reply, Reply> {
    served(&call)?;
    let owner = call.user().map_or_default(|user| user.name.to_string());
    let new = request::new_task(&mut call, owner).await?;
    // The error of an invalid script is self-explanatory, so it gets no prefix.
    let created = call.server.jobs.create_flux_task(new).await.map_err(|why| match &why {
        FluxError::Invalid(text) => error(INVALID, text),
        _ => failed("failed to create task", &why),
    })?;
    Ok(task_reply(StatusCode::CREATED, &created))
}

/// GET below /api/v2/tasks/
pub async fn show(call: Call) -> Result<Reply, Reply> {
    served(&call)?;
    let jobs = call.server.jobs.clone();
    let not_found = request::no_url(&call);
    let resource = Resource::of(&call)?;
    let filter = runs::filter(&call);

    match resource {
        Resource::Task(id) => {
            let task = jobs.flux_task(id).await.map_err(|why| failed("failed to find task", &why))?;
            Ok(task_reply(StatusCode::OK, &task))
        }
        Resource::Runs(id) => runs::list(&jobs, id, filter?).await,
        Resource::Logs(id) => runs::logs(&jobs, id).await,
        Resource::Run(id, run) => runs::show(&jobs, id, run).await,
        Resource::RunLogs(id, run) => runs::logs_of(&jobs, id, run).await,
        Resource::Retry(..) => Err(not_found),
    }
}

/// POST below /api/v2/tasks/: runs a task, or a run again.
pub async fn run(mut call: Call) -> Result<Reply, Reply> {
    served(&call)?;
    let resource = Resource::of(&call)?;
    let jobs = call.server.jobs.clone();
    match resource {
        Resource::Runs(id) => runs::begin(&mut call, id).await,
        Resource::Retry(id, run) => runs::retry(&jobs, id, run).await,
        _ => Err(request::no_url(&call)),
    }
}

/// PATCH /api/v2/tasks/ID
pub async fn update(mut call: Call) -> Result<Reply, Reply> {
    served(&call)?;
    let Resource::Task(id) = Resource::of(&call)? else { return Err(request::no_url(&call)) };
    let change = request::change(&mut call).await?;
    let updated = call.server.jobs.update_flux_task(id, change).await;
    updated.map(|task| task_reply(StatusCode::OK, &task)).map_err(|why| failed("failed to update task", &why))
}

/// DELETE below /api/v2/tasks/: deletes a task, or ends a run.
pub async fn delete(call: Call) -> Result<Reply, Reply> {
    served(&call)?;
    let resource = Resource::of(&call)?;
    let jobs = &call.server.jobs;
    match resource {
        Resource::Task(id) => {
            jobs.delete_flux_task(id).await.map_err(|why| failed("failed to delete task", &why))?
        }
        Resource::Run(id, run) => {
            jobs.cancel_flux_run(id, run).await.map_err(|why| failed("failed to cancel run", &why))?
        }
        _ => return Err(request::no_url(&call)),
    }
    Ok(Reply::no_content())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations() {
        for (nanos, expected) in
            [(0, ""), (3600, "1h"), (5400, "1h30m"), (3605, "1h5s"), (-90, "-1m30s"), (86_400, "24h")]
        {
            assert_eq!(duration(nanos * SECOND), expected);
        }
        assert_eq!(url_query(&[("a", "x y"), ("b", ""), ("c", "ö&1")]), "a=x%20y&c=%C3%B6%261");
    }
}
