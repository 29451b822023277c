//! Explains an alert: what each receiver last got, what is pending, and why anything is held back.

use super::alerts::show_lost;
use crate::call::Call;
use crate::json::{rfc3339, strings};
use crate::reply::Reply;
use alert::{Delivery, Hold, Role, Sent};
use api_types::{
    Entries, ExplainedHandler, ExplainedTopic, Explanation, PendingNotifications, SentNotification,
};
use catalog::Catalog;
use catalog::explain::{Explained, Receiver, Withheld};
use http::StatusCode;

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
    if catalog.is_outdated() {
        let text = "the notification log needs cluster version 3; see kapacitorctl status";
        return Reply::error(StatusCode::SERVICE_UNAVAILABLE, text);
    }
    let explained = catalog.explain(id, engine::clock::wall());
    if explained.is_empty() {
        return Reply::error(StatusCode::NOT_FOUND, &format!("no topic has the alert {id:?}"));
    }
    let topics = explained.iter().map(|one| show_topic(catalog, id, one)).collect();
    Reply::object(Explanation { id: id.into(), topics })
}

fn show_topic(catalog: &Catalog, id: &str, explained: &Explained<'_>) -> ExplainedTopic {
    let Explained { topic, level, hold, receivers } = explained;
    ExplainedTopic {
        topic: topic.to_string(),
        level: level.name().into(),
        hold: hold.as_ref().map(|hold| show_hold(catalog, topic, id, hold)),
        handlers: receivers.iter().map(show_receiver).collect(),
        dropped: catalog.lost(topic, id).map(show_lost).collect(),
    }
}

fn show_hold(catalog: &Catalog, topic: &str, id: &str, hold: &Hold) -> api_types::Hold {
    let because = |reason: &str| api_types::Hold { reason: reason.into(), ..Default::default() };
    match hold {
        Hold::Acknowledged => {
            let ack = catalog.topic(topic).and_then(|topic| topic.ack(id));
            let (author, comment) = ack.map(|ack| (ack.author.clone(), ack.comment.clone())).unzip();
            api_types::Hold { author: Some(author), comment: Some(comment), ..because("acknowledged") }
        }
        Hold::Inhibitor(inhibitor) => {
            let tags = inhibitor.tags.iter().map(|(name, value)| (name.to_string(), value.to_string()));
            let (category, tags) = (Some(inhibitor.category.to_string()), Some(Entries(tags.collect())));
            api_types::Hold { category, tags, ..because("inhibited") }
        }
        Hold::Silence(silence, until) => {
            let spec = catalog.silences().get(silence).map(|silence| &silence.spec);
            api_types::Hold {
                silence: silence.to_string(),
                until: rfc3339(*until),
                author: Some(spec.map(|spec| spec.author.clone())),
                comment: Some(spec.map(|spec| spec.comment.clone())),
                ..because("silenced")
            }
        }
        Hold::Closed => because("stopped"),
    }
}

fn show_receiver(receiver: &Receiver<'_>) -> ExplainedHandler {
    let Receiver { handler, sent, next, pending, withheld } = receiver;
    let targets = match &handler.role {
        Role::Aggregate(aggregate) => std::slice::from_ref(&aggregate.topic),
        role => role.topics(),
    };
    ExplainedHandler {
        id: handler.spec.id.to_string(),
        kind: handler.spec.kind.to_string(),
        matching: handler.spec.matching.clone(),
        targets: strings(targets),
        sent: sent.map(show_sent),
        pending: next.as_ref().map(|(next, error)| show_pending(next, error, *pending)),
        withheld: withheld.map(|withheld| match withheld {
            Withheld::Held => "held".into(),
            Withheld::Rejoining => "rejoining".into(),
            Withheld::QueueFull => "queue-full".into(),
            Withheld::Due => "due".into(),
        }),
    }
}

fn show_sent(sent: &Sent) -> SentNotification {
    SentNotification {
        level: sent.level.name().into(),
        time: rfc3339(sent.time),
        delivered: (sent.at != 0).then(|| rfc3339(sent.at)),
        isolated: sent.isolated,
    }
}

fn show_pending(next: &Delivery, error: &str, count: usize) -> PendingNotifications {
    PendingNotifications {
        count: count as u64,
        level: next.event.state.level.name().into(),
        queued: rfc3339(next.created),
        attempts: next.attempts,
        error: error.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Level;
    use serde_json::{Value, json};

    #[test]
    fn an_entry_from_before_the_upgrade_has_no_delivery_time() {
        let (handler, level) = ("h".into(), Level::Critical);
        let sent = Sent { handler, level, time: 0, at: 0, index: 1, member: 0, isolated: false, history: 0 };
        assert_eq!(json!(show_sent(&sent))["delivered"], Value::Null);
        assert_eq!(
            json!(show_sent(&Sent { at: 2_000_000_000, ..sent }))["delivered"],
            "1970-01-01T00:00:02Z"
        );
    }

    #[test]
    fn a_catalog_without_the_log_is_not_explained() {
        assert_eq!(explain(&Catalog::default(), "a").status, StatusCode::SERVICE_UNAVAILABLE);
    }
}
