//! Recurring silences in one form, whether they come from a file or from a server.

use alert_types::silence::{SilenceState, Zone};
use alert_types::{Silence, SilenceSpec};
use config::silence_file::KEYS;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use model::Time;
use serde_json::{Map, Value, json};
use std::sync::Arc;
use tick::duration::{format_influx, parse_influx};

/// Checks the members of a file as a server would, and returns its request.
pub fn of_file(id: &str, mut file: Map<String, Value>) -> Result<Map<String, Value>, String> {
    let spec = spec(id, &file)?;
    Silence::new(spec.clone()).map_err(|error| error.to_string())?;
    normalize(&mut file, &spec);
    Ok(file)
}

/// `None` for a silence that has expired or does not recur: no file manages it.
pub fn of_server(id: &str, mut shown: Map<String, Value>) -> Option<Map<String, Value>> {
    if !shown.contains_key("every") || shown.get("state")? == "expired" {
        return None;
    }

    let start = time(&shown, "first-start").ok()?;
    let end = time(&shown, "first-end").ok()?;
    shown.retain(|name, _| KEYS.contains(&name.as_str()));
    shown.insert("duration".to_owned(), json!(format_influx(end.checked_sub(start)?)));

    let spec = SilenceSpec { start, end, ..spec(id, &shown).ok()? };
    normalize(&mut shown, &spec);
    Some(shown)
}

/// Whether a request is for a silence without a window from now on.
pub fn is_expired(id: &str, request: &Map<String, Value>) -> bool {
    let now = Time::try_from(Timestamp::now().as_nanosecond()).unwrap_or_default();
    spec(id, request).is_ok_and(|spec| spec.state(now) == SilenceState::Expired)
}

/// Writes times in UTC, and durations in their shortest form.
fn normalize(request: &mut Map<String, Value>, spec: &SilenceSpec) {
    let utc = |time: Time| Timestamp::from_nanosecond(time.into()).unwrap_or_default().to_string();
    for (key, value) in request {
        match key.as_str() {
            "start" => *value = json!(utc(spec.start)),
            "until" => *value = json!(utc(spec.until)),
            "duration" => *value = json!(format_influx(spec.end.saturating_sub(spec.start))),
            "every" => *value = json!(format_influx(spec.every)),
            _ => {}
        }
    }
}

/// Its zone has no changes of the offset, which only the server needs.
fn spec(id: &str, request: &Map<String, Value>) -> Result<SilenceSpec, String> {
    let duration = |key: &str| {
        let nanos = parse_influx(text(request, key)).ok().filter(|nanos| *nanos > 0);
        nanos.ok_or_else(|| format!("{key} must be a duration such as 90m, 2h or 1w"))
    };

    let zone = match text(request, "time-zone") {
        "" => None,
        name if TimeZone::get(name).is_err() && !jiff::tz::db().is_definitively_empty() => {
            return Err(format!("{name:?} is not a time zone such as Europe/Berlin or UTC"));
        }
        name => Some(Arc::new(Zone { name: name.to_owned(), offset: 0, transitions: Vec::new() })),
    };

    let matchers = request.get("matchers").cloned().unwrap_or_default();
    let start = time(request, "start")?;
    Ok(SilenceSpec {
        id: id.into(),
        matchers: serde_json::from_value(matchers)
            .map_err(|_| "matchers must be a list such as [host=db1]")?,
        start,
        end: start.saturating_add(duration("duration")?),
        every: duration("every")?,
        until: if request.contains_key("until") { time(request, "until")? } else { Time::MAX },
        author: text(request, "author").to_owned(),
        comment: text(request, "comment").to_owned(),
        zone,
    })
}

fn time(request: &Map<String, Value>, key: &str) -> Result<Time, String> {
    let time = text(request, key)
        .parse::<Timestamp>()
        .ok()
        .and_then(|time| Time::try_from(time.as_nanosecond()).ok());
    time.ok_or_else(|| format!("{key} must be a time such as 2026-12-24T18:00:00Z"))
}

fn text<'r>(request: &'r Map<String, Value>, key: &str) -> &'r str {
    request.get(key).and_then(Value::as_str).unwrap_or_default()
}
