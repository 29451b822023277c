//! Version 3 queues the notification of a group as an event with a data row for each alert.

use alert_types::incident::Incident;
use alert_types::notification::{
    Notification, Occasion, RoutedAlert as Alert, Urgency, string_pairs as texts,
};
use alert_types::{Delivery, EventKey as AlertKey, RECEIVER_PREFIX};
use model::{Event, Level, Row, TagSet, Value};
use std::sync::Arc;

/// The columns of an alert's row. Its annotations follow.
const COLUMNS: [&str; 5] = ["time", "endsAt", "level", "topic", "id"];

fn of_row(row: &Row) -> Option<(AlertKey, Alert)> {
    use Value::{Str, Time};
    let [Some(Time(starts)), ends, Some(Str(level)), Some(Str(topic)), Some(Str(id)), rest @ ..] =
        &row.values.first()?[..]
    else {
        return None;
    };
    let alert = Alert {
        labels: row.tags.clone(),
        annotations: texts(row.columns.iter().skip(COLUMNS.len()).zip(rest.iter().map(Option::as_ref))),
        level: Level::parse(level)?,
        starts: *starts,
        ends: if let Some(Time(ends)) = ends { Some(*ends) } else { None },
    };
    Some((((**topic).into(), (**id).into()), alert))
}

/// If the event has lost its data, the group itself is the only alert.
pub(crate) fn decode(event: &Event) -> Notification {
    let mut alerts: Vec<_> = event.data.iter().filter_map(of_row).collect();
    if alerts.is_empty() {
        let alert = Alert::new(event, event.tags.clone(), TagSet::new([("summary", &event.state.message)]));
        alerts.push((AlertKey::default(), alert));
    }
    let (receiver, key, labels) = (event.name.clone(), event.state.id.clone(), event.tags.clone());
    let occasion = match (event.previous_level, event.state.level) {
        (_, Level::Ok) => Occasion::AllResolved,
        (Level::Ok, _) => Occasion::First,
        _ => Occasion::NewAlerts,
    };
    let (time, urgency, incident) = (event.state.time, Urgency::Level, Incident::OF_VERSION_3);
    Notification {
        receiver,
        key,
        labels,
        alerts,
        time,
        occasion,
        urgency,
        incident,
        ..Notification::default()
    }
}

/// Adds the group to a routed notification that version 3 has queued. Those outlast the upgrade.
pub fn with_group(delivery: Delivery) -> Delivery {
    let group = delivery.topic.starts_with(RECEIVER_PREFIX).then(|| Arc::new(decode(&delivery.event)));
    Delivery { group, ..delivery }
}
