//! Imports another server's alerts into a topic, so that tasks continue from their levels.

use crate::call::Call;
use crate::reply::Reply;
use api_types::{NewEvent, NewEventState, NewEvents};
use engine::TaskError;
use http::StatusCode;
use jiff::Timestamp;
use model::{EventState, Level};

pub fn event_state(event: NewEvent) -> Result<EventState, String> {
    let NewEvent { id, state: NewEventState { message, details, time, duration, level } } = event;
    if id.is_empty() {
        return Err("an event has no id".to_owned());
    }

    let time: Timestamp =
        time.parse().map_err(|_| format!("{time:?} is not a time like 2026-01-02T15:04:05Z"))?;

    // Kapacitor's zero time is out of range.
    let time = i64::try_from(time.as_nanosecond()).unwrap_or(0);
    let known = Level::ALL.into_iter().find(|known| known.name() == level);
    let level =
        known.ok_or_else(|| format!("{level:?} is not a level: write OK, INFO, WARNING or CRITICAL"))?;
    Ok(EventState { id, message, details, time, duration, level })
}

pub async fn restore(mut call: Call, topic: &str) -> Result<Reply, Reply> {
    let invalid = |why: String| Reply::bad_request(&format!("invalid events: {why}"));
    let given = call.read_json().await?.and_then(serde_json::from_value::<NewEvents>);
    let events = given.map_err(|error| invalid(error.to_string()))?.events;
    let states = events.into_iter().map(event_state).collect::<Result<_, _>>().map_err(invalid)?;
    match call.server.engine.restore_events(topic, states).await {
        Ok(restored) => Ok(Reply::object(api_types::Restored { restored })),
        Err(TaskError::Invalid(why)) => Err(Reply::bad_request(&why)),
        Err(error) => Err(Reply::error(StatusCode::SERVICE_UNAVAILABLE, &error.to_string()).retry_after(1)),
    }
}
