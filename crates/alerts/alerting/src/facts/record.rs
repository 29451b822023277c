//! The record of an alert.

use crate::Hold;
use crate::received::{self, RECEIVED};
use alert_types::notification::{UTC_OFFSET, string_pairs};
use alert_types::{Ack, HandlerSpec, Labels, event_bytes};
use model::units::MINUTE;
use model::{Event, EventState, Identity, Level, Name, Purpose, Row, TagSet, Time, Value, short_id};
use routing::Severities;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// The longest time that receivers are assumed to be without a working owner while alerts change.
pub(crate) const HANDOVER_MAX: Time = MINUTE;

/// Identifies an alert in a notification, whichever topics have it.
pub fn fingerprint(id: &str, labels: &TagSet) -> u64 {
    xxh3_64_with_seed(labels.as_bytes(), xxh3_64(id.as_bytes()))
}

/// The topic of the alerts that Farad raises about itself.
pub const BUILT_IN: &str = "farad";

/// The origin of alerts: an alert node, an `aggregate`, another program or Farad itself. Its alerts share it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    /// With the ID, it identifies an alert in a topic. Empty without a task, and for an imported alert until its node reports it.
    pub task: Name,
    pub node: Name,
    /// The topic that the source names, or else its anonymous one.
    pub topic: Name,
    pub measurement: Name,
    pub category: Name,
    /// See [`Event::via`].
    pub via: Vec<Name>,
    pub recoverable: bool,
    /// Seconds east of UTC in which another program has written its times.
    pub utc_offset: i32,
}

/// The points of an alert's latest event.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Sample {
    pub fields: Vec<(Name, Value)>,
    pub data: Vec<Row>,
    pub bytes: u64,
}

/// The period in which an alert has one level.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Phase {
    pub level: Level,
    /// When it began, by the cluster's clock.
    pub since: Time,
    /// Like `since`, but an alert that alternates between two levels keeps it, so that `group_wait` ends.
    pub first_since: Time,
    /// The time of its first event.
    pub event_time: Time,
    /// The tags with which it entered the routing tree. Those outside of a task's grouping may change with each point.
    pub routed: Option<TagSet>,
}

/// How an alert got its state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Origin {
    Reported,
    /// A recovery of which nobody is notified.
    Silent,
    /// From another server, which has notified the receivers.
    Imported,
    /// Resolved or expired, without a report of its source.
    Ended,
    /// Passed on by an `escalate` handler.
    Escalated,
    /// Ended because its source is gone. Each topic is judged by itself, so handlers do not pass this on.
    Orphaned,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Alert {
    pub source: Arc<Source>,
    pub state: Arc<EventState>,
    /// The ID of the task's group.
    pub group: Name,
    pub tags: TagSet,
    /// The tags with which it began to fire, if they differ. Those outside of a task's grouping may change with each point.
    pub first_tags: Option<Box<TagSet>>,
    pub annotations: TagSet,
    /// Kept only where a notification may follow later.
    pub sample: Option<Arc<Sample>>,
    pub phase: Phase,
    /// The preceding phase, if the alert was firing in it or [`Self::remember_recovery`] has kept it.
    pub previous: Option<Box<Phase>>,
    /// Unless 0, it distinguishes this occurrence from an earlier one with the same times.
    pub occurrence: u64,
    /// The index of the command that set the state, or in which its node confirmed it without an event.
    pub revision: u64,
    pub origin: Origin,
    pub ack: Option<Box<Ack>>,
    /// The hold that withheld the alert's latest event.
    pub withheld: Option<Box<Hold>>,
}

/// A firing alert as a user saw it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SelectedAlert {
    pub topic: Name,
    pub id: Name,
    /// `None` selects every source.
    pub task: Option<Name>,
    pub level: Level,
}

impl SelectedAlert {
    pub fn is(&self, alert: &Alert) -> bool {
        alert.is_firing()
            && alert.level() == self.level
            && self.task.as_ref().is_none_or(|task| *task == alert.source.task)
    }
}

impl Origin {
    fn of(event: &Event) -> Origin {
        if alert_types::is_silent(event) {
            return Origin::Silent;
        }

        // Stored events have no field for their kind. The recovery of an expired group has its series, but no points.
        let lacks_points = matches!(&event.data[..], [row] if row.columns.is_empty());
        let is_expiry = lacks_points && event.state.level == Level::Ok;
        if is_expiry { Origin::Ended } else { Origin::Reported }
    }
}

impl Source {
    pub(crate) fn of(event: &Event) -> Source {
        let utc_offset = event.fields.iter().find_map(|(name, value)| match value {
            Value::Int(seconds) if **name == *UTC_OFFSET => i32::try_from(*seconds).ok(),
            _ => None,
        });

        Source {
            task: event.task.clone(),
            node: event.node.clone(),
            topic: event.topics.last().cloned().unwrap_or_default(),
            measurement: event.name.clone(),
            category: event.category.clone(),
            via: event.via.clone(),
            recoverable: event.recoverable,
            utc_offset: utc_offset.unwrap_or(0),
        }
    }

    /// Whether an `aggregate` handler makes its events.
    pub fn is_summary(&self) -> bool {
        !self.via.is_empty()
    }

    /// Whether its points come from a `stats` node. The clock makes them, so no backfill reproduces them.
    pub fn is_deadman(&self) -> bool {
        *self.measurement == *"stats"
    }

    /// Whether another program sends its alerts through the Alertmanager API.
    pub fn is_received(&self) -> bool {
        self.task.is_empty() && *self.topic == *RECEIVED
    }

    /// Whether its alerts have the labels and annotations of a Prometheus rule, to which nothing is added.
    pub fn is_prometheus(&self) -> bool {
        self.is_received() || self.is_rule()
    }

    /// Whether it is an alerting rule of a Prometheus rule group.
    pub fn is_rule(&self) -> bool {
        self.node.starts_with(prometheus_rules::NODE_STEM)
    }

    /// Whether its alerts enter the routing tree from a topic without a `route` handler.
    pub(crate) fn is_always_routed(&self, topic: &str) -> bool {
        topic == RECEIVED || (topic == prometheus_rules::TOPIC && self.is_rule())
    }

    /// Whether Farad raises its alerts about itself.
    pub(crate) fn is_built_in(&self) -> bool {
        self.task.is_empty() && self.via.is_empty() && *self.topic == *BUILT_IN
    }

    fn annotations(&self, event: &Event) -> TagSet {
        if self.is_received() {
            string_pairs(event.fields.iter().map(|(name, value)| (name, Some(value))))
        } else {
            TagSet::new(event.annotations())
        }
    }
}

impl Alert {
    /// An alert without a past and without a sample.
    pub fn new(event: &Event, revision: u64, now: Time) -> Alert {
        let source = Source::of(event);
        Alert {
            annotations: source.annotations(event),
            source: Arc::new(source),
            state: Arc::new(event.state.clone()),
            group: event.group.clone(),
            tags: event.tags.clone(),
            first_tags: None,
            sample: None,
            phase: Phase {
                level: event.state.level,
                since: now,
                first_since: now,
                event_time: event.state.time,
                routed: None,
            },
            previous: None,
            occurrence: 0,
            revision,
            origin: Origin::of(event),
            ack: None,
            withheld: None,
        }
    }

    pub fn level(&self) -> Level {
        self.state.level
    }

    pub fn is_firing(&self) -> bool {
        self.level() != Level::Ok
    }

    /// The topic that its source names, and its ID.
    pub(crate) fn source_key(&self) -> alert_types::EventKey {
        (self.source.topic.clone(), self.state.id.as_str().into())
    }

    pub fn previous_level(&self) -> Level {
        self.previous.as_ref().map_or(Level::Ok, |phase| phase.level)
    }

    /// The alert with its preceding level, if that was routed.
    pub(crate) fn previously_routed(&self) -> Option<Alert> {
        let phase = self.previous.as_deref().filter(|phase| phase.routed.is_some())?.clone();
        let state = Arc::new(EventState { level: phase.level, ..EventState::clone(&self.state) });
        Some(Alert { state, phase, ..self.clone() })
    }

    /// Takes over from the previous record what outlasts an event: the incident, and the phase if the level is the same.
    pub(crate) fn succeed(&mut self, before: &Alert) {
        if before.is_firing() && before.origin != Origin::Imported {
            self.continue_incident(before);
        }

        if before.level() == self.level() {
            self.phase = before.phase.clone();
            self.previous.clone_from(&before.previous);
            // A summary keeps the number that it was published with. It may repeat the time and message of the previous one,
            // and would then get its idempotency key.
            if !self.source.is_summary() {
                self.occurrence = before.occurrence;
            }
            self.ack.clone_from(&before.ack);
            // An import was routed without tags, and must be routed again with those of this event.
            self.phase.routed.take_if(|tags| before.origin == Origin::Imported && tags.is_empty());
        } else {
            if let Some(earlier) =
                before.previous.as_ref().filter(|phase| before.is_firing() && phase.level == self.level())
            {
                self.phase.first_since = earlier.first_since;
            }
            self.previous = before.is_firing().then(|| Box::new(before.phase.clone()));
        }
    }

    /// Keeps the recovery that precedes this occurrence, so that a later owner can tell whether it was due. After a short firing
    /// phase that proves nothing, because an earlier recovery may still have been in flight.
    pub(crate) fn remember_recovery(&mut self, before: &Alert) {
        let fires_again = self.is_firing() && !before.is_firing();
        let ended = before.previous.as_deref().filter(|phase| phase.routed.is_some());
        let had_lasted =
            ended.is_some_and(|phase| before.phase.since.saturating_sub(phase.since) > HANDOVER_MAX);

        if fires_again && had_lasted {
            self.previous = Some(Box::new(before.phase.clone()));
        }
    }

    /// When the previous occurrence ended, if that is known.
    pub(crate) fn recovered_at(&self) -> Option<Time> {
        self.previous.as_deref().filter(|phase| phase.level == Level::Ok).map(|phase| phase.since)
    }

    pub fn keep_sample(&mut self, event: &Event) {
        // The data of a received alert is its annotations.
        if !self.source.is_received() {
            let fields = event.fields.clone();
            let data = event.data.clone();
            self.sample = Some(Arc::new(Sample { fields, data, bytes: event_bytes(event) }));
        }
    }

    /// The alert with the message, annotations and values of a later report. Its times stay, because they identify it to receivers.
    pub(crate) fn refreshed(&self, report: &Event) -> Alert {
        let state =
            EventState { time: self.state.time, duration: self.state.duration, ..report.state.clone() };
        let mut alert =
            Alert { state: Arc::new(state), annotations: self.source.annotations(report), ..self.clone() };
        alert.keep_sample(report);
        alert
    }

    /// The recovery of an alert that turns out not to exist.
    pub(crate) fn retracted(&self) -> Alert {
        let id = self.state.id.clone();
        let message = format!("{} is OK", self.state.id);
        let state = EventState { id, message, details: String::new(), level: Level::Ok, ..*self.state };
        let phase = Phase { level: Level::Ok, routed: None, ..self.phase };

        Alert {
            state: Arc::new(state),
            phase,
            sample: None,
            origin: Origin::Ended,
            ack: None,
            ..self.clone()
        }
    }

    /// The labels that matchers see.
    pub fn labels<'a>(&'a self, topic: &'a str, severities: &'a Severities) -> Labels<'a> {
        let severity = if self.source.is_prometheus() { "" } else { severities.label(self.level()) };
        Labels {
            task: &self.source.task,
            severity,
            ..Labels::new(topic, &self.state.id, self.level(), &self.tags)
        }
    }

    /// The tags that a handler gets instead of the current ones.
    pub(crate) fn pinned_tags(&self, handler: &HandlerSpec) -> Option<&TagSet> {
        let tags = self.first_tags.as_deref()?;
        pins_tags(handler).then_some(tags)
    }

    /// Keeps the first tags of an incident that it continues.
    pub(crate) fn continue_incident(&mut self, before: &Alert) {
        let first = before.first_tags.as_deref().unwrap_or(&before.tags);
        self.first_tags = (*first != self.tags).then(|| Box::new(first.clone()));
    }

    /// The labels in routed notifications. Tags take precedence over `alertname` and `severity`.
    pub fn routed_labels(&self, severities: &Severities) -> TagSet {
        let tags = self.phase.routed.as_ref().unwrap_or(&self.tags);
        if self.source.is_prometheus() {
            return tags.clone();
        }
        let name = if self.source.task.is_empty() { self.state.id.as_str() } else { &self.source.task };
        filled([("alertname", name), ("severity", severities.label(self.level()))], tags)
    }

    /// Identifies the alert in a notification, by its [routed labels](Self::routed_labels). Records with one fingerprint are one
    /// alert to a receiver, which ends with the last of them.
    pub(crate) fn fingerprint(&self, labels: &TagSet) -> u64 {
        // As in Alertmanager, the labels alone decide, whichever rule or server has raised it.
        if self.source.is_rule() {
            return fingerprint(&short_id(prometheus_rules::alert_id(labels)), labels);
        }
        fingerprint(&self.state.id, labels)
    }

    pub fn routed_annotations(&self) -> TagSet {
        if self.source.is_prometheus() {
            return match self.source.utc_offset {
                0 => self.annotations.clone(),
                seconds => self.annotations.with(UTC_OFFSET, &seconds.to_string()),
            };
        }

        filled(
            [("summary", &self.state.message), ("description", self.state.description())],
            &self.annotations,
        )
    }

    /// An alert that began while flapping has no known start.
    pub fn starts(&self) -> Time {
        if self.state.duration == i64::MAX { self.phase.event_time } else { self.state.begun() }
    }

    /// The current state, for Kapacitor's handlers.
    pub fn event(&self, topic: &Name) -> Event {
        let source = &*self.source;
        let state = EventState::clone(&self.state);
        let topics = vec![topic.clone()];
        let as_fields = |prefix: &str| {
            let field = |(name, text): (&str, &str)| (format!("{prefix}{name}").into(), Value::str(text));
            self.annotations.iter().map(field).collect()
        };

        if source.is_received() {
            return Event {
                topics,
                ..received::event(state, self.previous_level(), self.tags.clone(), as_fields(""))
            };
        }

        let (fields, data) = match &self.sample {
            Some(sample) => (sample.fields.clone(), sample.data.clone()),
            None => (as_fields(Event::ANNOTATION_PREFIX), Vec::new()),
        };

        Event {
            identity: Identity::default(),
            topics,
            state,
            previous_level: self.previous_level(),
            recoverable: source.recoverable,
            name: source.measurement.clone(),
            task: source.task.clone(),
            group: self.group.clone(),
            category: source.category.clone(),
            tags: self.tags.clone(),
            fields,
            data,
            node: source.node.clone(),
            purpose: Purpose::Alert,
            inhibits: None,
            via: source.via.clone(),
        }
    }

    pub fn text_bytes(&self) -> usize {
        let pairs = self.tags.as_bytes().len() + self.annotations.as_bytes().len();
        self.state.message.len() + self.state.details.len() + pairs
    }

    pub fn sample_bytes(&self) -> u64 {
        self.sample.as_ref().map_or(0, |sample| sample.bytes)
    }
}

/// Approximates [`Source::is_prometheus`] for an alert whose record may be gone.
pub fn has_prometheus_alerts(topic: &str, task: &str) -> bool {
    if task.is_empty() { topic == RECEIVED } else { prometheus_rules::is_topic(topic) }
}

/// Alertmanager identifies an alert by all of its labels.
pub(crate) fn pins_tags(handler: &HandlerSpec) -> bool {
    &*handler.kind == "alertmanager"
}

/// The pairs that have a value. `own` takes precedence.
fn filled(defaults: [(&str, &str); 2], own: &TagSet) -> TagSet {
    TagSet::new(defaults.into_iter().chain(own.iter()).filter(|(_, value)| !value.is_empty()))
}
