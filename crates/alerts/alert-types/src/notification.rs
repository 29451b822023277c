//! A group's notification, and the JSON of Alertmanager's webhooks.

use crate::incident::Incident;
use crate::{EventKey, receiver_topic};
use model::{Event, EventState, Identity, Level, Name, Purpose, TagSet, Time, Value};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// The annotation that holds the link to the rule of a received alert.
const GENERATOR_URL: &str = "generatorURL";

/// The field of an event, and the annotation of an [`Alert`], with the seconds east of UTC in which a sender wrote its times.
pub const UTC_OFFSET: &str = "startsAt offset";

/// Annotations that receivers do not see as such.
const INTERNAL: [&str; 2] = [GENERATOR_URL, UTC_OFFSET];

/// Alerts whose summaries are in the plain message of a notification.
const LISTED_MAX: usize = 10;

/// An alert as the routing tree sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoutedAlert {
    pub labels: TagSet,
    pub annotations: TagSet,
    /// The level that it has or had while firing.
    pub level: Level,
    pub starts: Time,
    /// `None` while it is firing.
    pub ends: Option<Time>,
}

impl RoutedAlert {
    /// An alert from the Alertmanager API, whose fields are its annotations.
    pub fn received(event: &Event) -> RoutedAlert {
        RoutedAlert::new(
            event,
            event.tags.clone(),
            string_pairs(event.fields.iter().map(|(name, value)| (name, Some(value)))),
        )
    }

    /// Any other alert. Its tags take precedence over the labels `alertname` and `severity`.
    pub fn of_event(event: &Event, severity: &str) -> RoutedAlert {
        let state = &event.state;
        let name = if event.task.is_empty() { state.id.as_str() } else { &*event.task };
        let labels = [("alertname", name), ("severity", severity)];
        let description = state.description();
        let defaults = [("summary", state.message.as_str()), ("description", description)];
        let filled = |(_, value): &(&str, &str)| !value.is_empty();
        let labels = TagSet::new(labels.into_iter().chain(event.tags.iter()).filter(filled));
        RoutedAlert::new(
            event,
            labels,
            TagSet::new(defaults.into_iter().chain(event.annotations()).filter(filled)),
        )
    }

    pub fn new(event: &Event, labels: TagSet, annotations: TagSet) -> RoutedAlert {
        let state = &event.state;
        // An alert that began while flapping has no known start.
        let starts = if state.duration == i64::MAX { state.time } else { state.begun() };
        RoutedAlert {
            labels,
            annotations,
            level: state.level,
            starts,
            ends: (state.level == Level::Ok).then_some(state.time),
        }
    }

    pub fn status(&self) -> &'static str {
        status(self.ends.is_none())
    }

    pub fn generator_url(&self) -> &str {
        self.annotations.get(GENERATOR_URL).unwrap_or_default()
    }

    pub fn own_annotations(&self) -> impl Iterator<Item = (&str, &str)> {
        self.annotations.iter().filter(|(name, _)| !INTERNAL.contains(name))
    }

    /// Start and end in the sender's time zone. A firing alert ends at Go's zero time.
    pub fn times(&self) -> [template::Time; 2] {
        let offset = self.annotations.get(UTC_OFFSET).and_then(|seconds| seconds.parse().ok()).unwrap_or(0);
        let local = |time| template::Time::from_unix_nanos(time).at_offset(offset);
        [local(self.starts), self.ends.map_or(template::Time::ZERO, local)]
    }

    /// Prometheus' hash of the labels: FNV-1a, with the byte 255 after each name and value.
    pub fn fingerprint(&self) -> String {
        let bytes = self
            .labels
            .iter()
            .flat_map(|(name, value)| [name, value])
            .flat_map(|text| text.bytes().chain([255]));
        let hash = bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
            (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3)
        });
        format!("{hash:016x}")
    }

    /// Alertmanager's order: by job, by instance, by the number of labels, and then by the labels.
    pub fn order(&self) -> impl Ord + use<'_> {
        let first =
            ["job", "instance"].map(|name| self.labels.get(name)).map(|value| (value.is_none(), value));
        (first, self.labels.len(), self.labels.iter().collect::<Vec<_>>())
    }

    pub fn json(&self) -> Json {
        let [starts, ends] = self.times().map(|time| time.format("2006-01-02T15:04:05.999999999Z07:00"));
        Json::from_iter([
            ("status", Json::from(self.status())),
            ("labels", Json::from_iter(self.labels.iter())),
            ("annotations", Json::from_iter(self.own_annotations())),
            ("startsAt", Json::from(starts)),
            ("endsAt", Json::from(ends)),
            ("generatorURL", Json::from(self.generator_url())),
            ("fingerprint", Json::from(self.fingerprint())),
        ])
    }
}

/// Why a notification is sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Occasion {
    #[default]
    First,
    NewAlerts,
    SomeResolved,
    AllResolved,
    Reminder,
    /// Only for the integrations that ask for it.
    Acknowledged,
}

impl Occasion {
    /// Alertmanager's `notification_reason`.
    pub fn text(self) -> &'static str {
        match self {
            Occasion::First => "first notification",
            Occasion::NewAlerts => "new alerts added",
            Occasion::SomeResolved => "some alerts resolved",
            Occasion::AllResolved => "all alerts resolved",
            Occasion::Reminder => "repeat interval elapsed",
            Occasion::Acknowledged => "all alerts acknowledged",
        }
    }
}

/// How urgent a notification is if its receiver sets no severity or priority.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Urgency {
    /// A constant for most services.
    #[default]
    Alertmanager,
    /// By the highest level of its alerts.
    Level,
}

/// The content of one message to a receiver.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notification {
    pub receiver: Name,
    /// Alertmanager's `groupKey`.
    pub key: String,
    pub labels: TagSet,
    /// Each with its topic and id.
    pub alerts: Vec<(EventKey, RoutedAlert)>,
    pub time: Time,
    /// The group counts as firing although these alerts have all ended, because it may have others.
    pub is_kept_open: bool,
    pub occasion: Occasion,
    /// All of its alerts came through the Alertmanager API, or from rule groups.
    pub is_prometheus: bool,
    pub urgency: Urgency,
    pub incident: Incident,
}

impl Notification {
    pub fn topic(&self) -> Name {
        receiver_topic(&self.receiver)
    }

    pub fn firing(&self) -> impl Iterator<Item = &RoutedAlert> {
        self.alerts.iter().map(|(_, alert)| alert).filter(|alert| alert.ends.is_none())
    }

    /// The topic and id of the alert, if the group has only one.
    pub fn only_alert(&self) -> Option<&EventKey> {
        match &self.alerts[..] {
            [(key, _)] if !key.0.is_empty() => Some(key),
            _ => None,
        }
    }

    /// Sets the generator URL of each alert that has none, such as that of a task.
    pub fn add_generator_urls(&mut self, url: impl Fn(&EventKey, &RoutedAlert) -> Option<String>) {
        for (key, alert) in &mut self.alerts {
            if !key.0.is_empty()
                && alert.generator_url().is_empty()
                && let Some(url) = url(key, alert)
            {
                alert.annotations = alert.annotations.with(GENERATOR_URL, &url);
            }
        }
    }

    /// The highest level of the firing alerts.
    pub fn level(&self) -> Level {
        let open = self.alerts.iter().filter(|(_, alert)| self.is_kept_open || alert.ends.is_none());
        open.map(|(_, alert)| alert.level).max().unwrap_or(Level::Ok)
    }

    pub fn status(&self) -> &'static str {
        status(self.is_kept_open || self.firing().next().is_some())
    }

    /// The pairs that all alerts share.
    pub fn common(&self, of: impl Fn(&RoutedAlert) -> &TagSet) -> TagSet {
        let first = self.alerts.iter().take(1).flat_map(|(_, alert)| of(alert).iter());
        let is_common = |name, value| self.alerts.iter().all(|(_, alert)| of(alert).get(name) == Some(value));
        TagSet::new(first.filter(|(name, value)| !INTERNAL.contains(name) && is_common(*name, *value)))
    }

    pub fn common_labels(&self) -> TagSet {
        self.common(|alert| &alert.labels)
    }

    /// The text for when a template fails or a receiver refuses its result.
    pub fn plain_message(&self) -> String {
        let firing = self.firing().count();
        let mut text = format!("{firing} firing, {} resolved", self.alerts.len() - firing);
        text.extend(self.labels.iter().map(|(name, value)| format!(" {name}={value}")));
        for ((_, id), alert) in self.alerts.iter().take(LISTED_MAX) {
            text += &format!("\n{}: {}", alert.status(), alert.annotations.get("summary").unwrap_or(id));
        }
        text
    }

    /// The group as one event, for the services that take no list of alerts.
    pub fn summary(&self, identity: Identity, previous_level: Level) -> Event {
        let starts = self.alerts.iter().map(|(_, alert)| alert.starts).min().unwrap_or(self.time);
        Event {
            identity,
            topics: vec![self.topic()],
            state: EventState {
                id: self.key.clone(),
                message: self.plain_message(),
                details: String::new(),
                time: self.time,
                duration: self.time.saturating_sub(starts).max(0),
                level: self.level(),
            },
            previous_level,
            recoverable: true,
            name: self.receiver.clone(),
            task: Name::default(),
            group: Name::default(),
            category: self.topic(),
            tags: self.labels.clone(),
            fields: Vec::new(),
            data: Vec::new(),
            node: Name::default(),
            purpose: Purpose::Alert,
            inhibits: None,
            via: Vec::new(),
        }
    }

    /// Version 4 of Alertmanager's webhook payload, with at most `alerts_max` alerts.
    pub fn json(&self, external_url: &str, alerts_max: usize) -> Json {
        // `json!` would copy all alerts once more.
        Json::from_iter([
            ("receiver", Json::from(&*self.receiver)),
            ("status", Json::from(self.status())),
            ("alerts", self.alerts.iter().take(alerts_max).map(|(_, alert)| alert.json()).collect::<Json>()),
            ("notification_reason", Json::from(self.occasion.text())),
            ("groupLabels", Json::from_iter(self.labels.iter())),
            ("commonLabels", Json::from_iter(self.common_labels().iter())),
            ("commonAnnotations", Json::from_iter(self.common(|alert| &alert.annotations).iter())),
            ("externalURL", Json::from(external_url)),
            ("version", Json::from("4")),
            ("groupKey", Json::from(self.key.as_str())),
            ("truncatedAlerts", Json::from(self.alerts.len().saturating_sub(alerts_max))),
        ])
    }
}

fn status(is_firing: bool) -> &'static str {
    if is_firing { "firing" } else { "resolved" }
}

/// The pairs whose values are strings.
pub fn string_pairs<'a>(pairs: impl Iterator<Item = (&'a Name, Option<&'a Value>)>) -> TagSet {
    TagSet::new(pairs.filter_map(|pair| match pair {
        (name, Some(Value::Str(text))) => Some((&**name, &**text)),
        _ => None,
    }))
}
