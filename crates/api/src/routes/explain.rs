//! Explains an alert: what each receiver last got, what is pending, and why anything is held back.

use super::alerts::show_lost;
use crate::call::Call;
use crate::json::time;
use crate::reply::Reply;
use alert::{Delivery, Hold, Role, Sent};
use catalog::Catalog;
use catalog::explain::{Explained, Receiver, Withheld};
use http::StatusCode;
use serde_json::{Map, Value, json};

/// GET /alerts/explain
pub async fn show(call: Call) -> Reply {
    let permit = call.server.cpu.acquire().await;
    permit.run(|| explain(&call.server.engine.catalog_in_turn(), &call.param("id")))
}

fn explain(catalog: &Catalog, id: &str) -> Reply {
    if id.is_empty() {
        return Reply::bad_request("must provide the alert's ID in the parameter id");
    }
    // Without the log, every receiver would appear not to have been notified.
    if !catalog.has_reconciler() {
        let text = "the notification log needs cluster version 3; see kapacitorctl status";
        return Reply::error(StatusCode::SERVICE_UNAVAILABLE, text);
    }
    let explained = catalog.explain(id, engine::clock::wall());
    if explained.is_empty() {
        return Reply::error(StatusCode::NOT_FOUND, &format!("no topic has the alert {id:?}"));
    }
    let topics: Vec<Value> = explained.iter().map(|one| show_topic(catalog, id, one)).collect();
    Reply::json(&json!({"id": id, "topics": topics}))
}

fn show_topic(catalog: &Catalog, id: &str, explained: &Explained<'_>) -> Value {
    let Explained { topic, level, hold, receivers } = explained;
    json!({
        "topic": topic,
        "level": level.name(),
        "hold": hold.as_ref().map(|hold| show_hold(catalog, topic, id, hold)),
        "handlers": receivers.iter().map(show_receiver).collect::<Vec<_>>(),
        "dropped": catalog.lost(topic, id).map(show_lost).collect::<Vec<_>>(),
    })
}

fn show_hold(catalog: &Catalog, topic: &str, id: &str, hold: &Hold) -> Value {
    match hold {
        Hold::Acknowledged => {
            let ack = catalog.topic(topic).and_then(|topic| topic.ack(id));
            json!({
                "reason": "acknowledged",
                "author": ack.map(|ack| &ack.author),
                "comment": ack.map(|ack| &ack.comment),
            })
        }
        Hold::Inhibitor(inhibitor) => {
            let tags = inhibitor.tags.iter().map(|(name, value)| (name.to_string(), json!(value)));
            json!({"reason": "inhibited", "category": inhibitor.category, "tags": tags.collect::<Map<_, _>>()})
        }
        Hold::Silence(silence, until) => {
            let spec = catalog.silences().get(silence).map(|silence| &silence.spec);
            json!({
                "reason": "silenced",
                "silence": silence,
                "until": time(Some(*until)),
                "author": spec.map(|spec| &spec.author),
                "comment": spec.map(|spec| &spec.comment),
            })
        }
        Hold::Closed => json!({"reason": "stopped"}),
    }
}

fn show_receiver(receiver: &Receiver<'_>) -> Value {
    let Receiver { handler, sent, next, pending, withheld } = receiver;
    let targets = match &handler.role {
        Role::Aggregate(aggregate) => std::slice::from_ref(&aggregate.topic),
        role => role.topics(),
    };
    json!({
        "id": handler.spec.id,
        "kind": handler.spec.kind,
        "match": handler.spec.matching,
        "targets": targets,
        "sent": sent.map(show_sent),
        "pending": next.as_ref().map(|(next, error)| show_pending(next, error, *pending)),
        "withheld": withheld.map(|withheld| match withheld {
            Withheld::Held => "held",
            Withheld::Rejoining => "rejoining",
            Withheld::QueueFull => "queue-full",
            Withheld::Due => "due",
        }),
    })
}

fn show_sent(sent: &Sent) -> Value {
    json!({
        "level": sent.level.name(),
        "time": time(Some(sent.time)),
        "delivered": (sent.at != 0).then(|| time(Some(sent.at))),
        "isolated": sent.isolated,
    })
}

fn show_pending(next: &Delivery, error: &str, count: usize) -> Value {
    json!({
        "count": count,
        "level": next.event.state.level.name(),
        "queued": time(Some(next.created)),
        "attempts": next.attempts,
        "error": error,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Level;

    #[test]
    fn an_entry_from_before_the_upgrade_has_no_delivery_time() {
        let (handler, level) = ("h".into(), Level::Critical);
        let sent = Sent { handler, level, time: 0, at: 0, index: 1, member: 0, isolated: false };
        assert_eq!(show_sent(&sent)["delivered"], Value::Null);
        assert_eq!(show_sent(&Sent { at: 2_000_000_000, ..sent })["delivered"], "1970-01-01T00:00:02Z");
    }

    #[test]
    fn a_catalog_without_the_log_is_not_explained() {
        assert_eq!(explain(&Catalog::default(), "a").status, StatusCode::SERVICE_UNAVAILABLE);
    }
}
