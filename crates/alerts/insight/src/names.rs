//! The names of receivers and holds that users see.

use alert_types::ReceiverKind;
use alerting::{Alerting, Hold};
use catalog::Task;
use serde_json::Value;

/// A handler of a topic or of a script, or an integration of the routing tree. It may no longer exist.
pub fn receiver(alerting: &Alerting, topic: &str, id: &str) -> String {
    if let Some(name) = ReceiverKind::of(topic).routed_name() {
        return integration(alerting, name, id)
            .map_or_else(|| name.to_owned(), |kind| format!("{name} ({kind})"));
    }

    let place = Task::of_topic(topic).map_or_else(|| format!("on {topic}"), |task| format!("in task {task}"));
    let Some(handler) = alerting.handler(topic, id) else { return format!("{id} {place}") };
    let kind = &handler.spec.kind;
    match handler.spec.options.get("channel").and_then(Value::as_str) {
        _ if handler.defined && **kind != *id => format!("{id} ({kind}) {place}"),
        Some(channel) if !channel.is_empty() => format!("{kind} {channel} {place}"),
        _ => format!("{kind} {place}"),
    }
}

/// The integration's kind, with a number if the receiver has several of that kind.
fn integration(alerting: &Alerting, receiver: &str, id: &str) -> Option<String> {
    let all = alerting.tree.as_ref()?.routes.receivers.get(receiver)?;
    let kind = &all.iter().find(|integration| *integration.id == *id)?.kind;
    let same: Vec<_> = all.iter().filter(|integration| integration.kind == *kind).collect();
    let number = same.iter().position(|integration| *integration.id == *id)? + 1;
    Some(if same.len() == 1 { kind.clone() } else { format!("{kind} {number}") })
}

/// With those of its matchers, author and comment that are not empty.
pub(crate) fn silence(id: &str, details: [&String; 3]) -> String {
    let details: Vec<&str> =
        details.into_iter().filter(|detail| !detail.is_empty()).map(String::as_str).collect();
    if details.is_empty() {
        format!("the silence {id}")
    } else {
        format!("the silence {id} ({})", details.join("; "))
    }
}

pub fn hold(hold: &Hold) -> String {
    match hold {
        Hold::Acknowledged => "the alert is acknowledged".to_owned(),
        Hold::Silenced(_) => "the alert is silenced".to_owned(),
        Hold::Inhibited(inhibitor) => format!("another alert inhibits its category {}", inhibitor.category),
        Hold::InhibitedByRule { rule, .. } => {
            format!("another alert inhibits it by rule {} of inhibit_rules", rule + 1)
        }
        Hold::Muted(intervals) => format!("its route is muted by {}", intervals.join(", ")),
        Hold::Stopped(_) => "its task is stopped".to_owned(),
        Hold::Unconfirmed => "a member is isolated or rejoining".to_owned(),
        Hold::Unreported => "its source has not reported since the downtime".to_owned(),
    }
}
