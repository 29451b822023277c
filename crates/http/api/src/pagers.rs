//! Finds the pagers that keep escalating an alert after it is acknowledged here.

use crate::merged_alerts::MergedAlert;
use alerting::Alerting;
use alerting::log::GroupKey;
use alerting::subscription::{DeliveryMode, Subscription};
use insight::names;
use model::{Level, Name};
use std::collections::BTreeSet;

/// The kinds of handlers and integrations whose services escalate by themselves.
const PAGERS: [&str; 6] = ["pagerduty", "pagerduty2", "opsgenie", "opsgenie2", "victorops", "incidentio"];

/// One warning for each pager that has the alert, and does not get its acknowledgement.
pub fn acknowledgement_warnings(alert: &MergedAlert<'_>) -> BTreeSet<String> {
    let alerting = alert.alerting;
    let id = Name::from(alert.first().state.id.as_str());
    let of_topics = alert.topics().into_iter().map(|topic| (topic, id.clone()));
    let of_tree = alert.groups().into_iter().map(|(name, _)| name);

    let mut warnings = BTreeSet::new();
    for (topic, group) in of_topics.chain(of_tree) {
        for handler in alerting.handlers(&topic) {
            let Some(key) = alerting.log.key(&topic, &handler.spec.id, &group) else { continue };
            let Some(subscription) = alerting.subscription(key.receiver) else { continue };
            let Some(obstacle) = obstacle(alerting, subscription) else { continue };

            if is_paged(alerting, &key) {
                let name = names::receiver(alerting, &topic, &handler.spec.id);
                warnings.insert(format!(
                    "{name} does not get the acknowledgement, because {obstacle}: acknowledge the incident there too"
                ));
            }
        }
    }
    warnings
}

/// Why a pager gets no acknowledgements. `None` if it does, and for other receivers.
fn obstacle(alerting: &Alerting, subscription: Subscription<'_>) -> Option<&'static str> {
    let integration = match subscription.mode {
        DeliveryMode::Routed { integration, .. } => Some(integration),
        _ => None,
    };
    let kind: &str = match integration {
        Some(integration) => &integration.kind,
        None => &subscription.handler.spec.kind,
    };

    if !PAGERS.contains(&kind) {
        return None;
    }
    if kind == "incidentio" {
        return Some("Farad sends none to this service");
    }

    let Some(integration) = integration else { return Some("only the routing tree can send one") };
    if !integration.send_acknowledged {
        return Some("send_acknowledged is not set");
    }
    alerting.mode().is_isolated().then_some("this member has no quorum")
}

/// Whether the receiver has an open incident, or will have one after its queue.
fn is_paged(alerting: &Alerting, key: &GroupKey) -> bool {
    let queued = alerting.queued(key).next_back().map(|delivery| delivery.event.state.level);
    let sent = alerting.log.get(key).sent.map(|sent| sent.level);
    queued.or(sent).is_some_and(|level| level != Level::Ok)
}
