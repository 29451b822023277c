//! Shows the configuration, and changes it in place of the files.

use super::tasks::failed;
use crate::call::Call;
use crate::go_json;
use crate::json::link;
use crate::path::BASE;
use crate::reply::Reply;
use config::{Change, Config, Shown};
use engine::status::problems::services;
use http::StatusCode;
use serde::Deserialize;
use serde_json::{Map, Value, json};

const PREFIX: &str = "/kapacitor/v1/config/";

/// GET /config
pub async fn list(call: Call) -> Reply {
    match overridden(&call) {
        Ok(config) => {
            let sections = config
                .shown()
                .into_iter()
                .map(|(name, elements)| (name.to_owned(), section(name, &elements)));
            let sections: Map<String, Value> = sections.collect();
            Reply::compact(&json!({ "link": link("self", &format!("{BASE}/config")), "sections": sections }))
        }
        Err(reply) => reply,
    }
}

/// GET /config/SECTION and /config/SECTION/ELEMENT
pub async fn show(call: Call) -> Reply {
    find(&call).unwrap_or_else(|reply| reply)
}

fn find(call: &Call) -> Result<Reply, Reply> {
    let (name, wanted) = place(call);
    let config = overridden(call)?;
    if name.is_empty() {
        return Err(Reply::bad_request("section not specified, do you have an extra trailing '/'?"));
    }
    let not_found = |what: String| Reply::error(StatusCode::NOT_FOUND, &what);
    let sections = config.shown();
    let elements = sections.get(name).ok_or_else(|| not_found(format!("unknown section: {name}")))?;
    let Some(wanted) = wanted else { return Ok(Reply::compact(&section(name, elements))) };
    let found = elements.iter().find(|shown| shown.name == wanted);
    let found = found.ok_or_else(|| not_found(format!("unknown section/element: {name}/{wanted}")))?;
    Ok(Reply::compact(&element(name, found)))
}

/// POST /config/SECTION and /config/SECTION/ELEMENT
pub async fn change(mut call: Call) -> Reply {
    if let Err(reply) = overridden(&call) {
        return reply;
    }
    let bytes = match call.read_bytes().await {
        Ok(bytes) => bytes,
        Err(reply) => return reply,
    };
    let change = go_json::read(&bytes)
        .and_then(|value| Option::<Change>::deserialize(value).map_err(|error| format!(" {error}")));
    let change = match change {
        Ok(change) => change.unwrap_or_default(),
        Err(error) => return Reply::bad_request(&format!("failed to decode JSON:{error}")),
    };
    let (section, element) = place(&call);
    let engine = &call.server.engine;
    match engine.override_config(section, element, change).await {
        Ok(unusable) => {
            let problems = unusable.iter().map(|service| services::unusable("this server", service).what);
            let posts = if section == "httppost" { engine.posts_to_nowhere() } else { Vec::new() };
            Reply::no_content().warning(&problems.chain(posts).collect::<Vec<_>>().join("; "))
        }
        Err(error) => failed(&error),
    }
}

/// The section and the element of a path. A section that is no list has one element, whose name is empty.
fn place(call: &Call) -> (&str, Option<&str>) {
    let path = call.rest(PREFIX);
    path.split_once('/').map_or((path, None), |(section, element)| (section, Some(element)))
}

fn overridden(call: &Call) -> Result<Config, Reply> {
    let refusal = || Reply::error(StatusCode::FORBIDDEN, "config override service is not enabled");
    call.server.engine.overridden_config().ok_or_else(refusal)
}

fn section(name: &str, elements: &[Shown]) -> Value {
    let elements: Vec<Value> = elements.iter().map(|shown| element(name, shown)).collect();
    json!({ "link": link("self", &format!("{PREFIX}{name}")), "elements": elements })
}

fn element(section: &str, shown: &Shown) -> Value {
    let redacted = Some(&shown.redacted).filter(|redacted| !redacted.is_empty());
    json!({
        "link": link("self", &format!("{PREFIX}{section}/{}", shown.name)),
        "options": shown.options,
        "redacted": redacted,
    })
}
