//! Accepts alerts as Prometheus sends them.

use super::refused;
use crate::call::Call;
use crate::fields::instant;
use crate::go_json::member;
use crate::reply::{Content, Reply};
use alert_types::notification::UTC_OFFSET;
use http::StatusCode;
use jiff::fmt::temporal::Pieces;
use model::{Event, EventState, Level, Name, TagSet, Time, Value as Field, short_id};
use prometheus_rules::alert_id;
use routing::{Routes, Severities};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;

/// An alert without an end resolves this long after it was sent, unless the routing tree sets `resolve_timeout`.
const DEFAULT_RESOLVE_TIMEOUT: i64 = 5 * 60 * 1_000_000_000;

/// The limit on an alert's labels, which are stored for as long as it fires.
const LABEL_BYTES_MAX: usize = 8 << 10;

const ANNOTATION_BYTES_MAX: usize = 64 << 10;

/// When a request has arrived: see [`engine::clock::WallReading`].
#[derive(Clone, Copy)]
struct Arrival {
    now: Time,
    earliest: Time,
}

/// POST /api/v2/alerts: valid alerts are accepted even if others are refused.
pub async fn receive(mut call: Call) -> Reply {
    let given = match call.read_json().await {
        Ok(Ok(Value::Array(given))) => given,
        Ok(_) => return refused(Reply::bad_request("the body must be a JSON list of alerts")),
        Err(reply) => return refused(reply),
    };

    let clock = call.server.engine.options().clock.wall.read();
    let arrival = Arrival { now: clock.now, earliest: clock.earliest };
    let routes = call.server.engine.catalog().routes().cloned();
    let mut accepted = Vec::new();
    let mut first_error = None;
    for alert in &given {
        let engine = &call.server.engine;
        match read(alert, arrival, routes.as_deref(), |id, start, end| engine.is_recovery(id, start, end)) {
            Ok(event) => accepted.push(event),
            Err(reply) => first_error = first_error.or(Some(reply)),
        }
    }

    if !accepted.is_empty()
        && let Err(error) = call.server.engine.receive_alerts(accepted).await
    {
        return refused(Reply::from(error));
    }

    if let Some(reply) = first_error {
        return refused(reply);
    }

    let reply = Reply::new(StatusCode::OK, Content::Json, "");
    if given.iter().any(ends_before_it_starts) {
        return reply.warning("an alert ends before it starts, which Alertmanager would refuse");
    }
    reply
}

/// The event of an alert, and the time at which it expires unless it is sent again. `is_recovery` gets its ID, start and end.
fn read(
    alert: &Value,
    arrival: Arrival,
    routes: Option<&Routes>,
    is_recovery: impl Fn(&str, Option<Time>, Time) -> bool,
) -> Result<(Arc<Event>, Time), Reply> {
    let labels = string_map(alert, "labels")?;
    let mut annotations = string_map(alert, "annotations")?;
    if labels.is_empty() {
        return Err(Reply::bad_request("an alert needs labels, such as alertname"));
    }

    let limits = [("labels", &labels, LABEL_BYTES_MAX), ("annotations", &annotations, ANNOTATION_BYTES_MAX)];
    for (what, pairs, max) in limits {
        let bytes: usize = pairs.iter().map(|(name, value)| name.len() + value.len()).sum();
        if bytes > max {
            return Err(Reply::bad_request(&format!(
                "the {what} of an alert have {bytes} bytes, and {max} are allowed: send shorter ones"
            )));
        }
    }

    if let Some(url) = member(alert, "generatorURL").and_then(Value::as_str).filter(|url| !url.is_empty()) {
        annotations.entry("generatorURL").or_insert(url);
    }

    let tags = TagSet::new(&labels);
    let id = short_id(alert_id(&tags));
    let start = instant(alert, "startsAt")?;
    let end = instant(alert, "endsAt")?;
    let resolved_at = end.filter(|end| is_recovery(&id, start, *end));
    let start = start.or(resolved_at).unwrap_or(arrival.now);
    let severity = labels.get("severity").copied().unwrap_or_default();
    let firing = routes.map_or(&Severities::default(), |routes| &routes.severities).level(severity);
    let resolve_timeout = routes.and_then(|routes| routes.resolve_timeout).unwrap_or(DEFAULT_RESOLVE_TIMEOUT);

    let text = |names: [&str; 3]| names.into_iter().find_map(|name| annotations.get(name).copied());
    let message = text(["summary", "message", "description"]).unwrap_or(&id).to_owned();
    let state = EventState {
        details: text(["description", "message", "summary"])
            .filter(|text| *text != message)
            .unwrap_or_default()
            .to_owned(),
        message,
        id,
        time: resolved_at.unwrap_or(start),
        duration: resolved_at.map_or(0, |end| end.saturating_sub(start).max(0)),
        level: if resolved_at.is_some() { Level::Ok } else { firing },
    };

    let previous_level = if resolved_at.is_some() { firing } else { Level::Ok };
    let annotations = annotations.into_iter().map(|(name, value)| (name.into(), Field::Str(value.into())));
    let annotations: Vec<(Name, Field)> = annotations.collect();
    let mut event = catalog::received::event(state, previous_level, tags, annotations);
    if let Some(seconds) = utc_offset(alert) {
        let at = event.fields.partition_point(|(name, _)| **name < *UTC_OFFSET);
        event.fields.insert(at, (UTC_OFFSET.into(), Field::Int(seconds.into())));
    }

    Ok((Arc::new(event), end.unwrap_or(arrival.earliest.saturating_add(resolve_timeout))))
}

/// The seconds east of UTC in which the start is written, unless they are zero.
fn utc_offset(alert: &Value) -> Option<i32> {
    let pieces = Pieces::parse(member(alert, "startsAt")?.as_str()?).ok()?;
    Some(pieces.to_numeric_offset()?.seconds()).filter(|seconds| *seconds != 0)
}

fn ends_before_it_starts(alert: &Value) -> bool {
    matches!((instant(alert, "startsAt"), instant(alert, "endsAt")), (Ok(Some(start)), Ok(Some(end))) if end < start)
}

/// Labels or annotations. Empty ones count as absent.
fn string_map<'a>(alert: &'a Value, name: &str) -> Result<BTreeMap<&'a str, &'a str>, Reply> {
    let wrong = || Reply::bad_request(&format!("the {name} of an alert must be an object with strings"));
    match member(alert, name) {
        None | Some(Value::Null) => Ok(BTreeMap::new()),
        Some(Value::Object(given)) => {
            let filled = given.iter().filter(|(_, value)| *value != "");
            filled.map(|(name, value)| Ok((name.as_str(), value.as_str().ok_or_else(wrong)?))).collect()
        }
        Some(_) => Err(wrong()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// With a clock that has not stepped.
    fn read(alert: &Value, now: Time, routes: Option<&Routes>) -> Result<(Arc<Event>, Time), Reply> {
        super::read(alert, Arrival { now, earliest: now }, routes, |_, _, end| end <= now)
    }

    #[test]
    fn a_step_of_the_clock_neither_ends_nor_prolongs_an_alert() {
        let arrival = Arrival { now: 7_200_000_000_000, earliest: 0 };
        for (alert, expected) in [
            (json!({"labels": {"alertname": "x"}}), DEFAULT_RESOLVE_TIMEOUT),
            (json!({"labels": {"alertname": "x"}, "endsAt": "1970-01-01T00:01:00Z"}), 60_000_000_000),
        ] {
            let (event, until) = super::read(&alert, arrival, None, |_, _, _| false).expect("valid");
            assert_eq!((event.state.level, until), (Level::Critical, expected));
        }
    }

    #[test]
    fn alerts_become_events() {
        let labels = json!({"alertname": "HostDown", "instance": "a,b", "severity": "warning", "empty": ""});
        let firing = json!({
            "labels": labels, "annotations": {"summary": "a is down", "description": "since noon"},
            "startsAt": "1970-01-01T00:00:10Z", "endsAt": "1970-01-01T00:01:00Z", "generatorURL": "http://p/x",
        });
        let second = 1_000_000_000;
        let (event, until) = read(&firing, 20 * second, None).expect("valid");
        let state = &event.state;
        assert_eq!(state.id, r"HostDown:instance=a\,b,severity=warning");
        assert_eq!((state.level, state.time, until), (Level::Warning, 10 * second, 60 * second));
        assert_eq!((state.message.as_str(), state.details.as_str()), ("a is down", "since noon"));
        let fields: Vec<&str> = event.fields.iter().map(|(name, _)| &**name).collect();
        assert_eq!(fields, ["description", "generatorURL", "summary"]);

        let (event, _) = read(&firing, 60 * second, None).expect("valid");
        let state = &event.state;
        assert_eq!((state.level, state.time, state.duration), (Level::Ok, 60 * second, 50 * second));

        let (event, until) = read(&json!({"labels": {"alertname": "x"}}), second, None).expect("valid");
        assert_eq!((event.state.id.as_str(), event.state.message.as_str()), ("x", "x"));
        assert_eq!((event.state.level, until), (Level::Critical, second + DEFAULT_RESOLVE_TIMEOUT));
    }

    #[test]
    fn different_labels_have_different_ids() {
        let mut ids = BTreeMap::new();
        for (labels, expected) in [
            (json!({"alertname": "Q:a=1,b=2"}), r"Q\:a=1,b=2"),
            (json!({"alertname": "Q", "a": "1", "b": "2"}), "Q:a=1,b=2"),
            (json!({"alertname": "Q", "a": "1,b=2"}), r"Q:a=1\,b=2"),
            (json!({"alertname": "Q", "a": r"1\,b=2"}), r"Q:a=1\\\,b=2"),
            (json!({"alertname": "Q", "a": "1", "b": "2:"}), "Q:a=1,b=2:"),
            (json!({"alertname": "Q:a", "b": "2"}), "Q:a:b=2"),
            (json!({"alertname": "Q", "a:b": "2"}), r"Q:a\:b=2"),
            (json!({"alertname": "Q:a"}), "Q:a"),
            (json!({"alertname": "Q:"}), "Q:"),
            (json!({"alertname": "Q"}), "Q"),
            (json!({"a": "1"}), ":a=1"),
        ] {
            let (event, _) = read(&json!({ "labels": labels }), 0, None).expect("valid");
            assert_eq!(event.state.id, expected);
            assert_eq!(ids.insert(event.state.id.clone(), labels), None);
        }
    }

    #[test]
    fn invalid_alerts_are_refused() {
        for alert in [
            json!({}),
            json!({"labels": {"alertname": ""}}),
            json!({"labels": {"alertname": 1}}),
            json!({"labels": []}),
            json!({"labels": {"alertname": "x"}, "startsAt": "soon"}),
            json!({"labels": {"alertname": "x".repeat(LABEL_BYTES_MAX)}}),
            json!({"labels": {"alertname": "x"}, "annotations": {"summary": "x".repeat(ANNOTATION_BYTES_MAX)}}),
        ] {
            assert!(read(&alert, 0, None).is_err(), "{alert}");
        }
    }
}
