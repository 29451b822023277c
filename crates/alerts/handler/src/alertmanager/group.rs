//! The context in which an integration's settings are rendered: one attempt to notify it of a group.

use crate::client::Retry;
use crate::error::FAILED;
use crate::links::{LABEL, Links};
use crate::{DeliveryError, Services, sample};
use alert_types::notification::{Occasion, Urgency};
use alert_types::{Delivery, EventKey};
use model::{Level, TagSet};
use routing::templates::{Data, RouteLabels};
use routing::{Notification, RoutedAlert, Routes};
use serde_json::Value;
use std::cell::OnceCell;
use std::sync::Arc;
use template::{MarkedText, Origin};

/// The context that all notifications of an integration share.
pub(super) struct IntegrationContext {
    links: Links,
    /// `external-url`, or else the URL of this member.
    url: String,
    send_resolved: bool,
    /// `None` for the sample, which belongs to no route.
    routes: Option<Arc<Routes>>,
}

pub(super) struct Group<'a> {
    pub notification: Notification,
    pub delivery: &'a Delivery,
    pub retry: &'a Retry,
    context: &'a IntegrationContext,
    route_labels: RouteLabels,
    data: OnceCell<Data>,
}

/// A notification on which templates are tried when a file is applied.
pub(super) fn sample() -> Delivery {
    let labels = TagSet::new([("alertname", "Sample"), ("severity", "critical")]);
    let alert = RoutedAlert {
        labels: labels.clone(),
        annotations: TagSet::empty(),
        level: Level::Critical,
        starts: 0,
        ends: None,
    };

    let key = "{}:{}".to_owned();
    let alerts = vec![(EventKey::default(), alert)];
    let group = Notification { receiver: "sample".into(), key, labels, alerts, ..Notification::default() };
    Delivery { group: Some(Arc::new(group)), ..sample::delivery() }
}

impl IntegrationContext {
    pub fn new(services: &Services, routes: &Arc<Routes>, send_resolved: bool) -> IntegrationContext {
        let links = services.links().or_of_tree(routes);
        let url = links.base().unwrap_or(services.url.trim_end_matches("/kapacitor/v1")).to_owned();
        IntegrationContext { links, url, send_resolved, routes: Some(routes.clone()) }
    }

    pub fn sample() -> IntegrationContext {
        IntegrationContext {
            links: Links::default(),
            url: "http://localhost".to_owned(),
            send_resolved: true,
            routes: None,
        }
    }

    pub fn group<'a>(&'a self, delivery: &'a Delivery, retry: &'a Retry) -> Result<Group<'a>, DeliveryError> {
        let notification = delivery.group.as_deref().cloned();
        let mut notification =
            notification.ok_or_else(|| DeliveryError::retryable(FAILED, "the notification has no group"))?;
        notification.add_generator_urls(|key, alert| self.links.routed(key, alert));

        // All integrations of a receiver get the same labels, whether or not they get recoveries.
        let route_labels = self.route_labels(&notification);
        notification.alerts.retain(|(_, alert)| self.send_resolved || alert.ends.is_none());
        Ok(Group { notification, delivery, retry, context: self, route_labels, data: OnceCell::new() })
    }

    fn route_labels(&self, notification: &Notification) -> RouteLabels {
        let Some(routes) = &self.routes else { return RouteLabels::default() };
        let labels = routes.labels_of(notification, &self.url);
        for failure in &labels.failures {
            let receiver = &*notification.receiver;
            tracing::warn!(receiver, err = %failure, "a route label has failed; sending the notification without it");
        }
        labels
    }
}

impl<'a> Group<'a> {
    pub fn data(&self) -> &Data {
        self.data.get_or_init(|| {
            Data::new(&self.notification, self.external_url())
                .with_page_url(self.page().unwrap_or_default())
                .with_route_labels(self.route_labels.clone())
        })
    }

    /// The payload of Alertmanager's webhooks, with at most `alerts_max` alerts.
    pub fn json(&self, alerts_max: usize) -> Value {
        let mut body = self.notification.json(self.external_url(), alerts_max);
        body["routeLabels"] = self.route_labels.iter().collect();
        body
    }

    pub fn external_url(&self) -> &str {
        &self.context.url
    }

    fn page(&self) -> Option<String> {
        self.context.links.group(&self.notification)
    }

    /// The receiver has refused the full notification.
    pub fn is_plain(&self) -> bool {
        self.retry.is_plain()
    }

    /// Replaces the main text in the fallback, or if its template fails.
    pub fn plain_message(&self) -> MarkedText {
        let link = self.page().map_or_default(|url| format!("\n{LABEL}: {url}"));
        MarkedText::new(Origin::Value, &(self.delivery.event.state.message.clone() + &link))
    }

    /// The group with only its most severe alert, for a receiver that may have refused the size of their list.
    pub fn reduced(&self) -> Group<'a> {
        let alerts = &self.notification.alerts;
        let worst = alerts.iter().rev().max_by_key(|(_, alert)| (alert.ends.is_none(), alert.level));
        let notification =
            Notification { alerts: Vec::from_iter(worst.cloned()), ..self.notification.clone() };
        Group { notification, route_labels: self.route_labels.clone(), data: OnceCell::new(), ..*self }
    }

    pub fn level(&self) -> Level {
        self.notification.level()
    }

    pub fn is_resolved(&self) -> bool {
        self.level() == Level::Ok
    }

    pub fn is_acknowledgement(&self) -> bool {
        self.notification.occasion == Occasion::Acknowledged
    }

    pub fn has_task_alerts(&self) -> bool {
        !self.notification.is_prometheus
    }

    /// The level, if it decides the default urgency.
    pub fn urgency(&self) -> Option<Level> {
        (self.notification.urgency == Urgency::Level).then(|| self.level())
    }

    /// Alertmanager's incident key: the SHA-256 of the group key.
    pub fn hash(&self) -> String {
        let digest = ring::digest::digest(&ring::digest::SHA256, self.notification.key.as_bytes());
        digest.as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// The key of the group's first incident. `version_3` derives that version's key from the group key.
    pub fn first_key(&self, version_3: impl Fn(&str) -> String) -> String {
        if self.notification.incident.has_version_3_key {
            version_3(&self.notification.key)
        } else {
            self.hash()
        }
    }

    /// The keys of the incidents that the notification is for: a recovery closes all, and anything else concerns the latest.
    pub fn incident_keys(&self, version_3: impl Fn(&str) -> String) -> Vec<String> {
        let latest = self.notification.incident.follow_ups;
        let key = |number| {
            if number == 0 { self.first_key(&version_3) } else { format!("{}-{number}", self.hash()) }
        };
        let first = if self.is_resolved() { 0 } else { latest };
        (first..=latest).map(key).collect()
    }
}
