//! An alert as lists show it: once, however many topics have a record of it.

use crate::error::ApiError;
use alert_types::labels::Matcher;
use alert_types::silence::MATCHERS_MAX;
use alert_types::{Ack, Change, Labels, LostDelivery, Role};
use alerting::groups::{Group, GroupName};
use alerting::record::has_prometheus_alerts;
use alerting::{Alert, Alerting};
use catalog::Catalog;
use model::{Level, Name, Time};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Records with equal keys show the same event, and form one [`MergedAlert`]. It sorts the worst first, then by ID.
///
/// It changes with each event, so it does not identify an alert. [`alerting::AlertKey`] does.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct MergeKey<'c> {
    level: Reverse<Level>,
    id: &'c str,
    time: Time,
    task: &'c str,
    /// Distinguishes the nodes of one task, and alerts whose tasks are unknown.
    message: &'c str,
}

impl<'c> MergeKey<'c> {
    pub fn of(Alert { state, source, .. }: &'c Alert) -> MergeKey<'c> {
        MergeKey {
            level: Reverse(state.level),
            id: &state.id,
            time: state.time,
            task: &source.task,
            message: &state.message,
        }
    }
}

pub struct MergedAlert<'c> {
    pub alerting: &'c Alerting,
    /// Each with its topic. There is at least one.
    pub records: Vec<(&'c Name, &'c Alert)>,
}

/// Notifications to one receiver that are being retried.
pub struct Retry<'c> {
    pub topic: Name,
    pub handler: &'c Name,
    pub count: u64,
    pub error: &'c str,
}

/// The alerts of the open topics, the worst first, then by ID.
pub fn find(
    catalog: &Catalog,
    min_level: Level,
    matches: impl Fn(&Labels<'_>, &Alert) -> bool,
) -> Vec<MergedAlert<'_>> {
    let alerting = catalog.alerting();
    let mut found: BTreeMap<MergeKey<'_>, Vec<_>> = BTreeMap::new();
    for (name, topic) in catalog.topics() {
        for (_, alert) in topic.alerts() {
            if alert.level() >= min_level && matches(&alerting.labels(name, alert), alert) {
                found.entry(MergeKey::of(alert)).or_default().push((name, alert));
            }
        }
    }

    found.into_values().map(|records| MergedAlert { alerting, records }).collect()
}

/// The groups of an alert in the routing tree.
pub fn groups_of(alerting: &Alerting, topic: &str, alert: &Alert) -> Vec<(GroupName, Group)> {
    alerting.tree_of(topic, alert).map_or_default(|tree| tree.groups_of(alert))
}

impl<'c> MergedAlert<'c> {
    pub fn first(&self) -> &'c Alert {
        self.records[0].1
    }

    pub fn topics(&self) -> Vec<Name> {
        self.records.iter().map(|(topic, _)| Name::clone(topic)).collect()
    }

    pub fn ack(&self) -> Option<&'c Ack> {
        self.records.iter().find_map(|&(_, alert)| alert.ack.as_deref())
    }

    /// The IDs of the silences that cover it in any topic.
    pub fn silences(&self, now: Time) -> Vec<Name> {
        let covering = self
            .records
            .iter()
            .filter_map(|(topic, alert)| self.alerting.covering_silence(topic, alert, now));
        let mut silences: Vec<Name> = covering.collect();
        silences.dedup();
        silences
    }

    pub fn is_inhibited(&self, now: Time) -> bool {
        self.records.iter().any(|(topic, alert)| self.alerting.is_inhibited(topic, alert, now))
    }

    /// An alert that inhibits it by a rule of the routing tree.
    pub fn inhibited_by(&self, now: Time) -> Option<&'c Alert> {
        let (_, source) = self
            .records
            .iter()
            .find_map(|(topic, alert)| self.alerting.inhibiting_rule(topic, alert, now))?;
        self.alerting.topics.by_key(source)
    }

    /// Its record in a topic that passes it to the routing tree.
    pub fn routed(&self) -> Option<(&'c Name, &'c Alert)> {
        self.records.iter().copied().find(|(topic, alert)| self.alerting.tree_of(topic, alert).is_some())
    }

    pub fn groups(&self) -> Vec<(GroupName, Group)> {
        self.routed().map_or_default(|(topic, alert)| groups_of(self.alerting, topic, alert))
    }

    /// Whether time intervals mute all of its routes.
    pub fn is_muted(&self, now: Time) -> bool {
        let groups = self.groups();
        !groups.is_empty()
            && groups.iter().all(|(_, group)| self.alerting.route_hold(&group.timing, now).is_some())
    }

    /// Whether it is firing, its topics have no handlers of their own, and no route leads to an integration.
    pub fn lacks_receiver(&self) -> bool {
        let has_handler = |topic: &Name| {
            self.alerting.handlers(topic).iter().any(|handler| !matches!(handler.role, Role::Route))
        };
        self.first().is_firing()
            && self.records.iter().all(|(topic, _)| !has_handler(topic))
            && self.groups().iter().all(|((receiver, _), _)| !has_handler(receiver))
    }

    pub fn lost(&self) -> Vec<&'c LostDelivery> {
        self.records.iter().flat_map(|&(topic, alert)| self.alerting.lost(topic, &alert.state.id)).collect()
    }

    /// Those of its topics' handlers, and those of its groups.
    pub fn retries(&self) -> Vec<Retry<'c>> {
        let id = Name::from(self.first().state.id.as_str());
        let own = self.topics().into_iter().map(|topic| (topic, id.clone()));
        let mut retries = Vec::new();
        for (topic, group) in own.chain(self.groups().into_iter().map(|(name, _)| name)) {
            for (handler, count, error) in self.alerting.retrying(&topic, &group) {
                retries.push(Retry { topic: topic.clone(), handler, count, error });
            }
        }
        retries
    }
}

pub fn matchers(expressions: &[String]) -> Result<Vec<Matcher>, ApiError> {
    if expressions.len() > MATCHERS_MAX {
        return Err(ApiError::Invalid(format!("give at most {MATCHERS_MAX} matchers")));
    }
    let matchers = expressions.iter().map(|text| Matcher::parse(text));
    matchers.collect::<Result<_, _>>().map_err(ApiError::invalid)
}

/// The labels that the alert had after a change.
pub fn history_labels<'a>(alerting: &'a Alerting, topic: &'a str, change: &'a Change) -> Labels<'a> {
    let is_prometheus = change.topics.iter().any(|topic| has_prometheus_alerts(topic, &change.task));
    let severity = if is_prometheus { "" } else { alerting.severities().label(change.level) };
    Labels { task: &change.task, severity, ..Labels::new(topic, &change.id, change.level, &change.tags) }
}
