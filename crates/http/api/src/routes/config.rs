//! Shows the configuration, and changes it in place of the files.

use crate::call::Call;
use crate::error::ApiError;
use crate::go_json;
use crate::json::{link, strings};
use crate::reply::Reply;
use api_types::{BASE, ConfigElement, ConfigSection, ConfigSections, Entries};
use config::{Change, Config, RedactedElement};
use http::StatusCode;
use serde::Deserialize;
use serde_json::json;

const PREFIX: &str = "/kapacitor/v1/config/";

/// GET /config
pub async fn list(call: Call) -> Result<Reply, Reply> {
    let shown = overridden(&call)?.shown().into_iter();
    let sections =
        Entries(shown.map(|(name, elements)| (name.to_owned(), section(name, &elements))).collect());
    Ok(Reply::compact(&json!(ConfigSections { link: link("self", &format!("{BASE}/config")), sections })))
}

/// GET /config/SECTION and /config/SECTION/ELEMENT
pub async fn show(call: Call) -> Result<Reply, Reply> {
    let (name, wanted) = place(call.rest(PREFIX));
    let config = overridden(&call)?;
    if name.is_empty() {
        return Err(Reply::bad_request("section not specified, do you have an extra trailing '/'?"));
    }

    let not_found = |what: String| Reply::error(StatusCode::NOT_FOUND, &what);
    let sections = config.shown();
    let elements = sections.get(name).ok_or_else(|| not_found(format!("unknown section: {name}")))?;
    let Some(wanted) = wanted else { return Ok(Reply::compact(&json!(section(name, elements)))) };
    let found = elements.iter().find(|shown| shown.name == wanted);
    let found = found.ok_or_else(|| not_found(format!("unknown section/element: {name}/{wanted}")))?;
    Ok(Reply::compact(&json!(element(name, found))))
}

/// POST /config/SECTION and /config/SECTION/ELEMENT
pub async fn change(mut call: Call) -> Result<Reply, Reply> {
    overridden(&call)?;
    let bytes = call.read_bytes().await?;
    let change = go_json::read(&bytes)
        .and_then(|value| Option::<Change>::deserialize(value).map_err(|error| format!(" {error}")));
    let change = change.map_err(|error| Reply::bad_request(&format!("failed to decode JSON:{error}")))?;
    let path = call.rest(PREFIX).to_owned();
    let (section, element) = place(&path);
    let warnings = call.into_actor().change_config(section, element, change.unwrap_or_default()).await?;
    Ok(Reply::no_content().warning(&warnings.join("; ")))
}

/// The section and the element of a path. A section that is no list has one element, whose name is empty.
fn place(path: &str) -> (&str, Option<&str>) {
    path.split_once('/').map_or((path, None), |(section, element)| (section, Some(element)))
}

fn overridden(call: &Call) -> Result<Config, ApiError> {
    call.server.engine.overridden_config().ok_or(ApiError::OverridesDisabled)
}

fn section(name: &str, elements: &[RedactedElement]) -> ConfigSection {
    let elements = elements.iter().map(|shown| element(name, shown)).collect();
    ConfigSection { link: link("self", &format!("{PREFIX}{name}")), elements }
}

fn element(section: &str, shown: &RedactedElement) -> ConfigElement {
    ConfigElement {
        link: link("self", &format!("{PREFIX}{section}/{}", shown.name)),
        options: json!(shown.options),
        redacted: (!shown.redacted.is_empty()).then(|| strings(&shown.redacted)),
    }
}
