//! Explains an alert: what each receiver last got, what is pending, and why anything is held back.

use super::alerts::{show_lost, show_tags};
use crate::call::Call;
use crate::json::{rfc3339, strings};
use crate::reply::Reply;
use alert_types::{ReceiverKind, Role};
use alerting::explain::{AlertExplanation, Backlog, ReceiverExplanation};
use alerting::log::LastDelivery;
use alerting::plan::Reason;
use alerting::{Alerting, Hold, HoldScope};
use api_types::{
    Entries, ExplainedHandler, ExplainedTopic, Explanation, PendingNotifications, SentNotification,
};
use catalog::Catalog;
use http::StatusCode;
use model::Time;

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
        let text = "the notification log is unavailable until the cluster version has risen; see kapacitorctl status";
        return Reply::error(StatusCode::SERVICE_UNAVAILABLE, text);
    }

    let alerting = catalog.alerting();
    let now = engine::clock::wall();
    let explained = alerting.explain(id, now);
    if explained.is_empty() {
        return Reply::error(StatusCode::NOT_FOUND, &format!("no topic has the alert {id:?}"));
    }

    let topics = explained.iter().map(|topic| show_topic(alerting, topic, now)).collect();
    Reply::object(Explanation { id: id.into(), topics })
}

fn show_topic(alerting: &Alerting, explained: &AlertExplanation<'_>, now: Time) -> ExplainedTopic {
    let AlertExplanation { topic, alert, receivers, .. } = explained;
    let hold = alerting.hold(HoldScope::Tree, topic, alert, now);
    let shown = receivers.iter().map(|receiver| show_receiver(alerting, explained, receiver, now));
    let (handlers, receivers) = shown.partition(|shown| shown.group.is_empty());

    ExplainedTopic {
        topic: topic.to_string(),
        level: alert.level().name().into(),
        hold: hold.map(|hold| show_hold(alerting, explained, &hold, now)),
        handlers,
        dropped: alerting.lost(topic, &alert.state.id).map(show_lost).collect(),
        task: alert.source.task.to_string(),
        receivers,
    }
}

fn show_hold(
    alerting: &Alerting,
    explained: &AlertExplanation<'_>,
    hold: &Hold,
    now: Time,
) -> api_types::Hold {
    let because = |reason: &str| api_types::Hold { reason: reason.into(), ..Default::default() };
    match hold {
        Hold::Acknowledged => {
            let ack = explained.alert.ack.as_deref();
            let (author, comment) = ack.map(|ack| (ack.author.clone(), ack.comment.clone())).unzip();
            api_types::Hold { author: Some(author), comment: Some(comment), ..because("acknowledged") }
        }
        Hold::Inhibited(inhibitor) => {
            let tags = inhibitor.tags.iter().map(|(name, value)| (name.to_string(), value.to_string()));
            let category = Some(inhibitor.category.to_string());
            let tags = Some(Entries(tags.collect()));
            api_types::Hold { category, tags, ..because("inhibited") }
        }
        Hold::Silenced(silence) => {
            let spec = alerting.holds.silences.get(silence).map(|silence| &silence.spec);
            api_types::Hold {
                silence: silence.to_string(),
                until: alerting.end_of_hold(hold, now).map_or_default(rfc3339),
                author: Some(spec.map(|spec| spec.author.clone())),
                comment: Some(spec.map(|spec| spec.comment.clone())),
                ..because("silenced")
            }
        }
        Hold::InhibitedByRule { rule, equal } => {
            let source = alerting.inhibiting_rule(explained.topic, explained.alert, now);
            api_types::Hold {
                rule: Some(*rule as u64),
                source: source.map_or_default(|(_, source)| source.id.to_string()),
                tags: Some(Entries(show_tags(equal).into_iter().collect())),
                ..because("inhibited")
            }
        }
        Hold::Muted(intervals) => api_types::Hold { intervals: strings(intervals), ..because("muted") },
        Hold::Stopped(_) => because("stopped"),
        Hold::Unconfirmed => because("rejoining"),
        Hold::Unreported => because("unconfirmed"),
    }
}

/// Why a receiver neither has the alert's level nor a pending notification of it.
fn withheld(explained: &AlertExplanation<'_>, receiver: &ReceiverExplanation<'_>) -> Option<&'static str> {
    let general = if explained.alert.is_firing() { explained.hold.as_ref() } else { None };
    match receiver.hold.as_ref().or(general) {
        _ if !receiver.is_behind => None,
        Some(Hold::Unconfirmed) => Some("rejoining"),
        Some(_) => Some("held"),
        None if receiver.reason == Reason::Queued => Some("queue-full"),
        None => (receiver.reason.is_change() && receiver.pending.is_none()).then_some("due"),
    }
}

fn show_receiver(
    alerting: &Alerting,
    explained: &AlertExplanation<'_>,
    receiver: &ReceiverExplanation<'_>,
    now: Time,
) -> ExplainedHandler {
    let ReceiverExplanation { topic, handler, group, sent, reason, hold, due, pending, .. } = receiver;
    let targets = match &handler.role {
        Role::Aggregate(aggregate) => std::slice::from_ref(&aggregate.topic),
        role => role.topics(),
    };

    ExplainedHandler {
        id: handler.spec.id.to_string(),
        kind: handler.spec.kind.to_string(),
        matching: handler.spec.matching.clone(),
        targets: strings(targets),
        sent: sent.as_ref().map(show_sent),
        pending: pending.as_ref().map(show_pending),
        withheld: withheld(explained, receiver).map(str::to_owned),
        reason: reason.name().into(),
        hold: hold.as_ref().map(|hold| show_hold(alerting, explained, hold, now)),
        due: due.map(rfc3339),
        receiver: ReceiverKind::of(topic).routed_name().unwrap_or_default().into(),
        group: group.as_deref().unwrap_or_default().into(),
    }
}

fn show_sent(sent: &LastDelivery) -> SentNotification {
    SentNotification {
        level: sent.level.name().into(),
        time: rfc3339(sent.time),
        delivered: (sent.at != 0).then(|| rfc3339(sent.at)),
        isolated: sent.isolated,
    }
}

fn show_pending(pending: &Backlog) -> PendingNotifications {
    PendingNotifications {
        count: pending.count as u64,
        level: pending.level.name().into(),
        queued: rfc3339(pending.since),
        attempts: pending.attempts,
        error: pending.error.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Level;
    use serde_json::{Value, json};

    #[test]
    fn an_entry_from_before_the_upgrade_has_no_delivery_time() {
        let sent = LastDelivery {
            level: Level::Critical,
            time: 0,
            at: 0,
            index: 1,
            member: 0,
            isolated: false,
            history: 0,
        };
        assert_eq!(json!(show_sent(&sent))["delivered"], Value::Null);
        assert_eq!(
            json!(show_sent(&LastDelivery { at: 2_000_000_000, ..sent }))["delivered"],
            "1970-01-01T00:00:02Z"
        );
    }

    #[test]
    fn a_catalog_without_the_log_is_not_explained() {
        assert_eq!(explain(&Catalog::default(), "a").status, StatusCode::SERVICE_UNAVAILABLE);
    }
}
