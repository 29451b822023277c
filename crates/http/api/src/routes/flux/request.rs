//! Reads requests about Flux tasks.

use super::{BASE, INVALID, LIMIT, LIMIT_MAX, NOT_FOUND, error};
use crate::call::Call;
use crate::go_json;
use crate::reply::Reply;
use crate::task_request::given;
use api_types::FluxTaskChange;
use jobs::{FluxChange, NewFluxTask};
use model::Time;
use serde::de::DeserializeOwned;

/// The object that a path below the tasks names.
pub enum Resource {
    Task(u64),
    Logs(u64),
    Runs(u64),
    Run(u64, u64),
    RunLogs(u64, u64),
    Retry(u64, u64),
}

impl Resource {
    pub fn of(call: &Call) -> Result<Resource, Reply> {
        let rest = call.rest(BASE).trim_start_matches('/');
        let parts: Vec<&str> = rest.split('/').collect();
        Ok(match parts[..] {
            [task] => Resource::Task(id(task)?),
            [task, "logs"] => Resource::Logs(id(task)?),
            [task, "runs"] => Resource::Runs(id(task)?),
            [task, "runs", run] => Resource::Run(id(task)?, id(run)?),
            [task, "runs", run, "logs"] => Resource::RunLogs(id(task)?, id(run)?),
            [task, "runs", run, "retry"] => Resource::Retry(id(task)?, id(run)?),
            _ => return Err(no_url(call)),
        })
    }
}

pub fn no_url(call: &Call) -> Reply {
    error(NOT_FOUND, &format!("url not found: {}: not found", call.path))
}

/// A request that cannot be understood.
pub fn undecoded(why: &str) -> Reply {
    error(INVALID, &format!("failed to decode request: {why}"))
}

fn id(text: &str) -> Result<u64, Reply> {
    if text.len() != 16 {
        return Err(undecoded("id must have a length of 16 bytes"));
    }
    let id = u64::from_str_radix(text, 16).ok().filter(|id| *id != 0);
    id.ok_or_else(|| undecoded("invalid ID"))
}

/// The id in a parameter.
pub fn id_in(call: &Call, key: &str) -> Result<Option<u64>, Reply> {
    match &*call.param(key) {
        "" => Ok(None),
        text => id(text).map(Some),
    }
}

/// The length of a list.
pub fn limit(call: &Call) -> Result<usize, Reply> {
    match &*call.param("limit") {
        "" => Ok(LIMIT),
        text => {
            let limit = text.parse().ok().filter(|limit| (1..=LIMIT_MAX).contains(limit));
            limit.ok_or_else(|| undecoded(&format!("limit must be between 1 and {LIMIT_MAX}")))
        }
    }
}

/// A time in RFC 3339.
pub fn instant(text: &str) -> Result<Option<Time>, Reply> {
    if text.is_empty() {
        return Ok(None);
    }
    let time = text.parse::<jiff::Timestamp>().ok();
    let time = time.and_then(|time| Time::try_from(time.as_nanosecond()).ok());
    let wrong = || undecoded(&format!("{} is not a time such as 2026-12-24T18:00:00Z", tick::quote(text)));
    time.map(Some).ok_or_else(wrong)
}

/// An empty body is an empty object where `may_be_empty`.
pub async fn read<T: DeserializeOwned + Default>(call: &mut Call, may_be_empty: bool) -> Result<T, Reply> {
    let bytes = call.read_bytes().await?;
    if may_be_empty && bytes.is_empty() {
        return Ok(T::default());
    }
    let body = go_json::read(&bytes).map_err(|why| undecoded(&why))?;
    if !body.is_object() {
        return Err(undecoded("the body must be an object"));
    }
    go_json::parse_verbatim(&body).map_err(|why| undecoded(&why))
}

fn active(status: &str) -> Result<Option<bool>, Reply> {
    match status {
        "" => Ok(None),
        "active" => Ok(Some(true)),
        "inactive" => Ok(Some(false)),
        other => Err(undecoded(&format!("invalid task status: {}", tick::quote(other)))),
    }
}

pub async fn new_task(call: &mut Call, owner: String) -> Result<NewFluxTask, Reply> {
    let api_types::NewFluxTask { flux, description, status } = read(call, false).await?;
    let flux = given(flux).ok_or_else(|| undecoded("missing flux"))?;
    Ok(NewFluxTask { flux, description, active: active(&status)?.unwrap_or(true), owner })
}

pub async fn change(call: &mut Call) -> Result<FluxChange, Reply> {
    let request: FluxTaskChange = read(call, false).await?;
    let mut change = FluxChange {
        flux: request.flux.and_then(given),
        active: active(&request.status)?,
        // An empty one removes it.
        description: request.description,
        ..FluxChange::default()
    };
    let options = &mut change.options;
    options.name = given(request.name);
    options.every = given(request.every);
    options.cron = given(request.cron);
    options.offset = given(request.offset);
    options.concurrency = request.concurrency;
    options.retry = request.retry;

    let has_content = change.flux.is_some()
        || change.active.is_some()
        || change.description.is_some()
        || *options != Default::default();
    if has_content { Ok(change) } else { Err(undecoded("cannot update task without content")) }
}
