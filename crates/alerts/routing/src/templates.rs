//! Alertmanager's template data. `functions.rs` has its functions, and `default.tmpl` the definitions that files refer to.

mod functions;
mod route_labels;

pub use route_labels::{LabelTemplates, RouteLabels};

use crate::{Notification, RoutedAlert};
use alert_types::notification::Urgency;
use model::{Level, TagSet, Time};
use prometheus_rules::templates::Patterns;
use route_labels::Resolver;
use std::cmp::Reverse;
use std::sync::Arc;
use template::{
    Element, Error, Extension, JsonOutcome, Library, List, Map, MarkedText, Object, Slot, Template, Value,
};

/// The built-in definitions.
pub fn library() -> Library {
    let mut library = Library::new(functions::NAMES);
    library
        .add("default.tmpl", include_str!("templates/default.tmpl"))
        .expect("the built-in templates are valid");
    library
}

/// A library without definitions, whose templates parse as they do in cluster version 5.
pub(crate) fn functions_of_version_5() -> Library {
    Library::new(&functions::NAMES[..functions::COUNT_IN_VERSION_5])
}

/// Adds the definitions of `default_titles: message`.
pub(crate) fn add_message_titles(library: &mut Library) {
    library
        .add("message_titles.tmpl", include_str!("templates/message_titles.tmpl"))
        .expect("the built-in templates are valid");
}

/// The first line of the message of a notification's worst alert, and the number of other alerts with its status. Firing alerts
/// come first.
fn headline(notification: &Notification) -> (String, usize) {
    let has_firing = notification.firing().next().is_some();
    let all = notification.alerts.iter().map(|(_, alert)| alert);
    let alerts: Vec<&RoutedAlert> = all.filter(|alert| alert.ends.is_none() == has_firing).collect();

    let worst =
        alerts.iter().min_by_key(|alert| Reverse(alert.level)).filter(|_| !notification.is_prometheus);
    let message = worst.and_then(|alert| alert.annotations.get("summary")?.trim_start().lines().next());
    (message.unwrap_or_default().to_owned(), alerts.len().saturating_sub(1))
}

/// The root object of a notification's templates.
pub struct Data {
    receiver: String,
    status: &'static str,
    reason: &'static str,
    is_prometheus: bool,
    urgency: Urgency,
    level: Level,
    message: String,
    other_alerts: usize,
    alerts: Alerts,
    firing: Alerts,
    resolved: Alerts,
    group_labels: Labels,
    common_labels: Labels,
    common_annotations: Labels,
    route_labels: Labels,
    resolver: Resolver,
    external_url: String,
    page_url: String,
    now: Time,
    patterns: Patterns,
}

impl Data {
    pub fn new(notification: &Notification, external_url: &str) -> Data {
        let view = |(_, alert): &(_, RoutedAlert)| {
            let labels = Labels::new(&alert.labels);
            let annotations = Labels::of(alert.own_annotations());
            Arc::new(AlertView { alert: alert.clone(), labels, annotations })
        };
        let alerts: Vec<_> = notification.alerts.iter().map(view).collect();
        let (firing, resolved) = alerts.iter().cloned().partition(|view| view.alert.ends.is_none());
        let (message, other_alerts) = headline(notification);

        Data {
            receiver: notification.receiver.to_string(),
            status: notification.status(),
            reason: notification.occasion.text(),
            is_prometheus: notification.is_prometheus,
            urgency: notification.urgency,
            level: notification.level(),
            message,
            other_alerts,
            alerts: Alerts(alerts, Alerts::ALL),
            firing: Alerts(firing, Alerts::SOME),
            resolved: Alerts(resolved, Alerts::SOME),
            group_labels: Labels::new(&notification.labels),
            common_labels: Labels::new(&notification.common_labels()),
            common_annotations: Labels::new(&notification.common(|alert| &alert.annotations)),
            route_labels: Labels(Vec::new()),
            resolver: Resolver::default(),
            external_url: external_url.to_owned(),
            page_url: String::new(),
            now: notification.time,
            patterns: Patterns::default(),
        }
    }

    /// Sets `.PageURL`, to which the default templates link.
    pub fn with_page_url(self, page_url: String) -> Data {
        Data { page_url, ..self }
    }

    /// Sets `.RouteLabels`, and the results of `routeLabels`.
    pub fn with_route_labels(self, labels: RouteLabels) -> Data {
        Data { route_labels: Labels::of(labels.iter()), resolver: Resolver::new(labels), ..self }
    }

    /// Renders a text template. What the author wrote in a route's label stays distinct from the values in that label.
    pub fn render(&self, template: &Template) -> Result<MarkedText, Error> {
        let labels = self.route_labels.0.iter();
        let known = labels
            .filter_map(|Pair(name, text)| Some((text.as_str(), self.resolver.rendered(name)?.clone())));
        template.render_marked_with(self, &known.collect::<Vec<_>>())
    }
}

const fn keyed(name: &'static str, key: &'static str) -> Slot {
    Slot::Keyed { name, key, omit_empty: false }
}

impl Object for Data {
    fn type_name(&self) -> &str {
        "*template.Data"
    }

    fn field(&self, name: &str) -> Option<Value<'_>> {
        Some(match name {
            "Receiver" => Value::from(self.receiver.as_str()),
            "Status" => Value::from(self.status),
            "Alerts" => Value::list(&self.alerts),
            "NotificationReason" => Value::from(self.reason),
            "FromPrometheus" => Value::Bool(self.is_prometheus),
            "UrgencyByLevel" => Value::Bool(self.urgency == Urgency::Level),
            "Level" => Value::from(self.level.name()),
            "Message" => Value::from(self.message.as_str()),
            "OtherAlerts" => Value::Int(self.other_alerts as i64),
            "GroupLabels" => Value::Map(&self.group_labels),
            "CommonLabels" => Value::Map(&self.common_labels),
            "CommonAnnotations" => Value::Map(&self.common_annotations),
            "RouteLabels" => Value::Map(&self.route_labels),
            "ExternalURL" => Value::from(self.external_url.as_str()),
            "PageURL" => Value::from(self.page_url.as_str()),
            _ => return None,
        })
    }

    fn extension(&self) -> Option<&dyn Extension> {
        Some(self)
    }

    fn shape(&self) -> &'static [Slot] {
        const SHAPE: &[Slot] = &[
            keyed("Receiver", "receiver"),
            keyed("Status", "status"),
            keyed("Alerts", "alerts"),
            keyed("NotificationReason", "notification_reason"),
            keyed("GroupLabels", "groupLabels"),
            keyed("CommonLabels", "commonLabels"),
            keyed("CommonAnnotations", "commonAnnotations"),
            keyed("RouteLabels", "routeLabels"),
            keyed("ExternalURL", "externalURL"),
        ];

        SHAPE
    }
}

/// With its Go type, which decides its methods.
struct Alerts(Vec<Arc<AlertView>>, &'static str);

impl Alerts {
    const ALL: &str = "template.Alerts";
    const SOME: &str = "[]template.Alert";
}

impl List for Alerts {
    fn len(&self) -> usize {
        self.0.len()
    }

    fn get(&self, index: usize) -> Option<Value<'_>> {
        self.0.get(index).map(|view| Value::Object(&**view))
    }

    fn type_name(&self) -> &str {
        self.1
    }
}

struct AlertView {
    alert: RoutedAlert,
    labels: Labels,
    annotations: Labels,
}

impl Object for AlertView {
    fn type_name(&self) -> &str {
        "template.Alert"
    }

    fn field(&self, name: &str) -> Option<Value<'_>> {
        Some(match name {
            "Status" => Value::from(self.alert.status()),
            "Labels" => Value::Map(&self.labels),
            "Annotations" => Value::Map(&self.annotations),
            "StartsAt" => Value::Time(self.alert.times()[0]),
            "EndsAt" => Value::Time(self.alert.times()[1]),
            "GeneratorURL" => Value::from(self.alert.generator_url()),
            "Fingerprint" => Value::Str(self.alert.fingerprint().into()),
            _ => return None,
        })
    }

    fn shape(&self) -> &'static [Slot] {
        use Slot::Field;

        &[
            Field("Status"),
            Field("Labels"),
            Field("Annotations"),
            Field("StartsAt"),
            Field("EndsAt"),
            Field("GeneratorURL"),
            Field("Fingerprint"),
        ]
    }

    fn json(&self, out: &mut String) -> JsonOutcome {
        out.push_str(&self.alert.json().to_string());
        JsonOutcome::Written
    }
}

/// Sorted by name.
struct Labels(Vec<Pair>);

impl Labels {
    fn new(tags: &TagSet) -> Labels {
        Labels::of(tags.iter())
    }

    fn of<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)>) -> Labels {
        Labels(pairs.map(|(name, value)| Pair(name.to_owned(), value.to_owned())).collect())
    }
}

impl Map for Labels {
    fn len(&self) -> usize {
        self.0.len()
    }

    fn get(&self, key: &str) -> Option<Value<'_>> {
        let index = self.0.binary_search_by(|pair| pair.0.as_str().cmp(key)).ok()?;
        Some(Value::from(self.0[index].1.as_str()))
    }

    fn entry(&self, index: usize) -> Option<(&str, Value<'_>)> {
        self.0.get(index).map(|pair| (pair.0.as_str(), Value::from(pair.1.as_str())))
    }

    fn element(&self) -> Element {
        Element::Text
    }

    fn string(&self) -> Option<String> {
        Some(functions::joined(&Value::Map(self)))
    }
}

struct Pair(String, String);

impl Object for Pair {
    fn type_name(&self) -> &str {
        "template.Pair"
    }

    fn field(&self, name: &str) -> Option<Value<'_>> {
        match name {
            "Name" => Some(Value::from(self.0.as_str())),
            "Value" => Some(Value::from(self.1.as_str())),
            _ => None,
        }
    }

    fn shape(&self) -> &'static [Slot] {
        &[Slot::Field("Name"), Slot::Field("Value")]
    }
}
