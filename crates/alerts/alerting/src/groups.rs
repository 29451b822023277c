//! An index of the firing alerts in the routing tree: by group, and as sources of inhibition rules. It is not stored.

use crate::log::{Listed, MemberKey};
use crate::subscription::{Tree, receiver_topic};
use crate::{Alert, Hold};
use model::{Name, TagSet, Time};
use routing::Timing;
use std::collections::{BTreeMap, BTreeSet};

/// The [`receiver_topic`] and Alertmanager's `groupKey`.
pub type GroupName = (Name, Name);

#[derive(Clone, Debug)]
pub struct Group {
    pub labels: TagSet,
    pub timing: Timing,
    pub members: BTreeSet<MemberKey>,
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
    sources: BTreeMap<Scope, BTreeSet<MemberKey>>,
    pub(crate) changed: BTreeSet<GroupName>,
    pub(crate) changed_holds: BTreeSet<Hold>,
}

impl Tree {
    /// What routes and inhibition rules match. The derived label `task` enters no payload or group key.
    fn matched_labels(&self, alert: &Alert) -> TagSet {
        self.with_derived(alert.routed_labels(&self.routes.severities), &alert.source.task)
    }

    fn with_derived(&self, labels: TagSet, task: &str) -> TagSet {
        let adds_task = self.sees_derived_labels && !task.is_empty() && labels.get("task").is_none();
        if adds_task { labels.with("task", task) } else { labels }
    }

    /// The timing of the route that still puts a logged alert in this group.
    pub(crate) fn timing_of(&self, (topic, key): &GroupName, listed: &Listed) -> Option<&Timing> {
        let labels = &listed.alert.labels;
        let mut routes =
            self.routes.root.route(&self.with_derived(labels.clone(), &listed.key.task)).into_iter();
        let route = routes
            .find(|route| receiver_topic(&route.receiver) == *topic && route.group(labels).1 == **key)?;
        Some(&route.timing)
    }

    /// The groups that an alert belongs in, without their members.
    pub fn groups_of(&self, alert: &Alert) -> Vec<(GroupName, Group)> {
        let labels = alert.routed_labels(&self.routes.severities);
        let mut groups: Vec<(GroupName, Group)> = Vec::new();
        for route in self.routes.root.route(&self.matched_labels(alert)) {
            let (labels, key) = route.group(&labels);
            let name = (receiver_topic(&route.receiver), key.into());
            if groups.iter().all(|(other, _)| *other != name) {
                groups.push((name, Group { labels, timing: route.timing.clone(), members: BTreeSet::new() }));
            }
        }
        groups
    }

    /// The hold of a route's time intervals. A group may outlive its route, so those that are no longer defined are ignored.
    pub fn muted(&self, timing: &Timing, now: Time) -> Option<Hold> {
        if timing.muted_in.is_empty() && timing.active_in.is_empty() {
            return None;
        }

        let current = self.routes.intervals_at(now);
        let mut names: Vec<Name> =
            timing.muted_in.iter().filter(|name| current.contains(name)).cloned().collect();
        if !timing.active_in.iter().any(|name| current.contains(name)) {
            names.extend(timing.active_in.iter().filter(|name| self.routes.has_interval(name)).cloned());
        }

        (!names.is_empty()).then_some(Hold::Muted(names))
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

    pub(crate) fn add(&mut self, tree: &Tree, key: &MemberKey, alert: &Alert) {
        for (name, group) in tree.groups_of(alert) {
            self.changed.insert(name.clone());
            self.groups.entry(name).or_insert(group).members.insert(key.clone());
        }

        for scope in tree.scopes_of_source(alert) {
            if !self.sources.contains_key(&scope) {
                self.changed_holds.insert(scope.hold());
            }
            self.sources.entry(scope).or_default().insert(key.clone());
        }
    }

    pub(crate) fn remove(&mut self, tree: &Tree, key: &MemberKey, alert: &Alert) {
        let empties = |members: &mut BTreeSet<MemberKey>| members.remove(key) && members.is_empty();
        for (name, _) in tree.groups_of(alert) {
            if self.groups.get_mut(&name).is_some_and(|group| empties(&mut group.members)) {
                self.groups.remove(&name);
            }
            self.changed.insert(name);
        }

        for scope in tree.scopes_of_source(alert) {
            if self.sources.get_mut(&scope).is_some_and(empties) {
                self.sources.remove(&scope);
                self.changed_holds.insert(scope.hold());
            }
        }
    }

    /// The first rule that inhibits an alert, with one of its sources. Alerts that match both sides of a rule do not inhibit
    /// each other.
    pub fn inhibiting(&self, tree: &Tree, alert: &Alert) -> Option<(Hold, &MemberKey)> {
        if self.sources.is_empty() {
            return None;
        }

        let labels = tree.matched_labels(alert);
        let mut rules =
            tree.routes.inhibit_rules.iter().enumerate().filter(|(_, rule)| rule.target.matches(&labels));
        rules.find_map(|(at, rule)| {
            let find = |are_targets| {
                let scope = Scope { rule: at, equal: labels.project(&rule.equal), are_targets };
                Some((scope.hold(), self.sources.get(&scope)?.first()?))
            };
            find(false).or_else(|| find(true).filter(|_| !rule.source.matches(&labels)))
        })
    }
}
