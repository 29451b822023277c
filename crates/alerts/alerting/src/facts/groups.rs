//! An index of the firing alerts in the routing tree: by group, and as sources of inhibition rules. It is not stored.

use crate::log::ListedAlert;
use crate::subscription::Tree;
use crate::{Alert, AlertKey, Hold};
use alert_types::receiver_topic;
use model::{Name, TagSet};
use routing::{Route, Timing};
use std::collections::{BTreeMap, BTreeSet};

/// The [`receiver_topic`] and Alertmanager's `groupKey`.
pub type GroupName = (Name, Name);

#[derive(Clone, Debug)]
pub struct Group {
    pub labels: TagSet,
    pub timing: Timing,
    pub alerts: BTreeSet<AlertKey>,
}

/// An inhibition rule with the values of its `equal` labels.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Scope {
    rule: usize,
    equal: TagSet,
    /// The sources match the rule's targets too.
    are_targets: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Groups {
    groups: BTreeMap<GroupName, Group>,
    sources: BTreeMap<Scope, BTreeSet<AlertKey>>,
    pub(crate) changed: BTreeSet<GroupName>,
    pub(crate) changed_holds: BTreeSet<Hold>,
}

impl Tree {
    /// The labels that routes and inhibition rules match. The derived label `task` enters no payload or group
    /// key.
    fn matched_labels(&self, alert: &Alert) -> TagSet {
        self.with_derived(alert.routed_labels(&self.routes.severities), &alert.source.task)
    }

    fn with_derived(&self, labels: TagSet, task: &str) -> TagSet {
        let adds_task = self.sees_derived_labels && !task.is_empty() && labels.get("task").is_none();
        if adds_task { labels.with("task", task) } else { labels }
    }

    /// The timing of the route that still puts a logged alert in this group.
    pub(crate) fn timing_of(&self, (topic, key): &GroupName, listed: &ListedAlert) -> Option<&Timing> {
        let labels = &listed.alert.labels;
        let mut routes =
            self.routes.root.route(&self.with_derived(labels.clone(), &listed.key.task)).into_iter();
        let route = routes
            .find(|route| receiver_topic(&route.receiver) == *topic && route.group(labels).1 == **key)?;
        Some(&route.timing)
    }

    pub(crate) fn routes_of(&self, alert: &Alert) -> Vec<&Route> {
        self.routes.root.route(&self.matched_labels(alert))
    }

    /// The groups that an alert belongs in, without their alerts.
    pub fn groups_of(&self, alert: &Alert) -> Vec<(GroupName, Group)> {
        let labels = alert.routed_labels(&self.routes.severities);
        let mut groups: Vec<(GroupName, Group)> = Vec::new();
        for route in self.routes_of(alert) {
            let (labels, key) = route.group(&labels);
            let name = (receiver_topic(&route.receiver), key.into());
            if groups.iter().all(|(other, _)| *other != name) {
                groups.push((name, Group { labels, timing: route.timing.clone(), alerts: BTreeSet::new() }));
            }
        }
        groups
    }

    fn scopes_of_source(&self, alert: &Alert) -> Vec<Scope> {
        if self.routes.inhibit_rules.is_empty() {
            return Vec::new();
        }

        let labels = self.matched_labels(alert);
        let rules =
            self.routes.inhibit_rules.iter().enumerate().filter(|(_, rule)| rule.source.matches(&labels));
        let scopes = rules.map(|(at, rule)| Scope {
            rule: at,
            equal: labels.project(&rule.equal),
            are_targets: rule.target.matches(&labels),
        });
        scopes.collect()
    }
}

impl Scope {
    fn hold(&self) -> Hold {
        Hold::InhibitedByRule { rule: self.rule, equal: self.equal.clone() }
    }
}

impl Groups {
    pub fn all(&self) -> &BTreeMap<GroupName, Group> {
        &self.groups
    }

    /// The `groupKey` of each group of a [`receiver_topic`].
    pub(crate) fn of_receiver(&self, topic: &Name) -> impl Iterator<Item = &Name> {
        let names = self.groups.range((topic.clone(), Name::default())..).map(|(name, _)| name);
        names.take_while(move |(receiver, _)| receiver == topic).map(|(_, key)| key)
    }

    pub(crate) fn add(&mut self, tree: &Tree, key: &AlertKey, alert: &Alert) {
        for (name, group) in tree.groups_of(alert) {
            self.changed.insert(name.clone());
            self.groups.entry(name).or_insert(group).alerts.insert(key.clone());
        }

        for scope in tree.scopes_of_source(alert) {
            if !self.sources.contains_key(&scope) {
                self.changed_holds.insert(scope.hold());
            }
            self.sources.entry(scope).or_default().insert(key.clone());
        }
    }

    pub(crate) fn remove(&mut self, tree: &Tree, key: &AlertKey, alert: &Alert) {
        let empties = |alerts: &mut BTreeSet<AlertKey>| alerts.remove(key) && alerts.is_empty();
        for (name, _) in tree.groups_of(alert) {
            if self.groups.get_mut(&name).is_some_and(|group| empties(&mut group.alerts)) {
                self.groups.remove(&name);
            }
            self.changed.insert(name);
        }

        for scope in tree.scopes_of_source(alert) {
            if self.sources.get_mut(&scope).is_some_and(empties) {
                self.sources.remove(&scope);
            }

            // The sources that remain may belong to stopped tasks.
            let mut remaining = self.sources.get(&scope).into_iter().flatten();
            if !remaining.any(|source| source.task == key.task) {
                self.changed_holds.insert(scope.hold());
            }
        }
    }

    /// The first rule that inhibits an alert, with one of its sources. Alerts that match both sides of a rule do not inhibit
    /// each other. `inhibits` selects the sources that count.
    pub fn inhibiting(
        &self,
        tree: &Tree,
        alert: &Alert,
        inhibits: impl Fn(&AlertKey) -> bool,
    ) -> Option<(Hold, &AlertKey)> {
        if self.sources.is_empty() {
            return None;
        }

        let labels = tree.matched_labels(alert);
        let first_source = |scope: &Scope| self.sources.get(scope)?.iter().find(|source| inhibits(source));
        for (index, rule) in tree.routes.inhibit_rules.iter().enumerate() {
            if !rule.target.matches(&labels) {
                continue;
            }

            let mut scope = Scope { rule: index, equal: labels.project(&rule.equal), are_targets: false };
            if let Some(source) = first_source(&scope) {
                return Some((scope.hold(), source));
            }

            scope.are_targets = true;
            if let Some(source) = first_source(&scope)
                && !rule.source.matches(&labels)
            {
                return Some((scope.hold(), source));
            }
        }
        None
    }

    /// Notes that the inhibitions by a task's alerts may have begun or ended.
    pub(crate) fn touch_sources(&mut self, task: &Name) {
        for (scope, sources) in &self.sources {
            if sources.iter().any(|source| source.task == *task) {
                self.changed_holds.insert(scope.hold());
            }
        }
    }
}
