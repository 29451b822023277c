//! The minimal notification that replaces one whose content the receiver refused.

use alert_types::Delivery;
use http_client::clip;
use model::{Event, EventState, Row, Value};
use std::sync::Arc;

/// Below the limits of most services.
const MESSAGE_CHARS_MAX: usize = 1000;
const VALUE_CHARS_MAX: usize = 256;

/// The delivery with a short message, without details and with only one point. The ID, tags and fields stay, because
/// handlers route and deduplicate by them.
pub(crate) fn minimal(delivery: &Delivery) -> Delivery {
    let event = &*delivery.event;
    let state = &delivery.event.state;
    let message = summary(state, MESSAGE_CHARS_MAX).replace(|c: char| c.is_control() && c != '\n', " ");
    let event = Event {
        state: EventState { message, details: String::new(), ..state.clone() },
        fields: event.fields.iter().map(|(name, value)| (name.clone(), shortened(value))).collect(),
        data: last_point(&event.data),
        ..event.clone()
    };
    Delivery { event: Arc::new(event), ..delivery.clone() }
}

/// The message for a service that requires one and limits its length.
pub(crate) fn summary(state: &EventState, chars_max: usize) -> String {
    match state.message.trim() {
        "" => clip(&format!("{} is {}", state.id, state.level.name()), chars_max),
        _ => clip(&state.message, chars_max),
    }
}

/// The last point of the first series.
pub(crate) fn last_point(data: &[Row]) -> Vec<Row> {
    let cells = |cells: &Vec<Option<Value>>| cells.iter().map(|cell| cell.as_ref().map(shortened)).collect();
    let row = data.first().map(|row| Row {
        name: row.name.clone(),
        tags: row.tags.clone(),
        columns: row.columns.clone(),
        values: row.values.last().map(cells).into_iter().collect(),
    });
    row.into_iter().collect()
}

fn shortened(value: &Value) -> Value {
    match value {
        Value::Str(text) => Value::Str(clip(text, VALUE_CHARS_MAX).into()),
        other => other.clone(),
    }
}
