//! The replicated facts, and the operations that keep their parts consistent with each other.

pub mod capacity;
pub mod groups;
pub mod hold;
pub(crate) mod hold_checks;
pub(crate) mod indexed;
pub(crate) mod invariants;
pub(crate) mod key;
pub mod log;
pub mod marks;
pub mod outbox;
pub mod received;
pub mod record;
pub mod rejoin;
pub mod resets;
pub mod results;
pub mod scripts;
pub(crate) mod sightings;
pub mod subscription;
pub(crate) mod topic;
pub(crate) mod topics;
pub(crate) mod trial;

use crate::groups::{Group, Groups};
use crate::hold::Holds;
use crate::log::{GroupKey, Log, ReceiverId};
use crate::marks::Marks;
use crate::outbox::Outbox;
use crate::received::Deadlines;
use crate::record::Origin;
use crate::rejoin::{MemberMode, Rejoins};
use crate::resets::PendingResets;
use crate::scripts::Scripts;
use crate::subscription::{Subscription, Tree};
use crate::{Alert, AlertKey, Hold, Topics};
use alert_types::notification::Urgency;
use alert_types::tally::Tallies;
use alert_types::{Delivery, EventKey, Handler, History, Labels, Role};
use indexed::ChangedKeys;
use model::{Level, Name, Time};
use routing::Severities;
use sightings::Sightings;
use std::collections::BTreeSet;
use std::mem::take;
use std::sync::LazyLock;

/// Every member that has applied the same commands has the same facts. Only the lists of what has changed differ.
#[derive(Clone, Debug, Default)]
pub struct Facts {
    /// The index of the command that is being applied, or else of the last one.
    pub revision: u64,
    /// The time of the last command that had one.
    pub clock: Time,
    pub topics: Topics,
    pub holds: Holds,
    pub log: Log,
    pub outbox: Outbox,
    pub history: History,
    pub tallies: Tallies,
    pub marks: Marks,
    pub resets: PendingResets,
    pub deadlines: Deadlines,
    pub capacity: alert_types::TrackedValue<capacity::Capacity>,
    pub scripts: Scripts,
    pub rejoins: Rejoins,
    pub tree: Option<Tree>,
    /// The default urgency of received alerts. It outlasts the tree that chose it.
    pub urgency: Urgency,
    pub groups: Groups,
    pub trial: alert_types::TrackedValue<crate::Trial>,
    /// `apply` only adds to this and to `changes`. The member takes both, and `apply` never reads them.
    pub(crate) sightings: Sightings,
    pub(crate) changes: Changes,
}

/// The inputs of `plan` that have changed.
#[derive(Clone, Debug, Default)]
pub struct Changes {
    pub(crate) groups: ChangedKeys<GroupKey>,
    pub(crate) receivers: BTreeSet<ReceiverId>,
    pub(crate) holds: BTreeSet<Hold>,
    /// Alerts that a plan may [await](crate::plan::Plan::awaited).
    pub(crate) alerts: BTreeSet<EventKey>,
}

impl Changes {
    pub fn append(&mut self, other: Changes) {
        self.groups.extend(other.groups);
        self.receivers.extend(other.receivers);
        self.holds.extend(other.holds);
        self.alerts.extend(other.alerts);
    }
}

impl Facts {
    pub fn take_changes(&mut self) -> Changes {
        let mut changes = take(&mut self.changes);
        changes.groups = take(&mut self.log.touched);
        for (topic, group) in take(&mut self.groups.changed) {
            changes.groups.extend(self.log.keys(&topic, &group));
        }
        for lane in take(&mut self.outbox.changed_windows) {
            changes.groups.extend(self.window_key(&lane));
        }

        changes.holds.extend(take(&mut self.holds.changed));
        changes.holds.extend(take(&mut self.groups.changed_holds));
        changes
    }

    pub fn severities(&self) -> &Severities {
        static DEFAULT: LazyLock<Severities> = LazyLock::new(Severities::default);
        self.tree.as_ref().map_or(&DEFAULT, |tree| &tree.routes.severities)
    }

    pub fn labels<'a>(&'a self, topic: &'a str, alert: &'a Alert) -> Labels<'a> {
        alert.labels(topic, self.severities())
    }

    pub fn mode(&self) -> MemberMode {
        match self.rejoins.fork {
            Some(fork) => MemberMode::Isolated { fork },
            None if self.rejoins.is_active() => MemberMode::Rejoining,
            None => MemberMode::Normal,
        }
    }

    /// The routing tree, if the alert is in it.
    pub fn tree_of(&self, topic: &str, alert: &Alert) -> Option<&Tree> {
        let tree = self.tree.as_ref()?;
        let is_in_tree = alert.phase.routed.is_some()
            && (alert.source.is_always_routed(topic) || self.has_route_handler(topic));
        is_in_tree.then_some(tree)
    }

    /// Whether a topic passes any alerts to the routing tree, if there is one.
    pub fn is_routed(&self, topic: &str) -> bool {
        [received::RECEIVED, prometheus_rules::TOPIC].contains(&topic) || self.has_route_handler(topic)
    }

    fn has_route_handler(&self, topic: &str) -> bool {
        self.topics.handlers(topic).iter().any(|handler| matches!(handler.role, Role::Route))
    }

    /// The handlers of a topic, or the integrations of a routed receiver.
    pub fn handlers(&self, topic: &str) -> &[Handler] {
        let integrations = self.tree.as_ref().and_then(|tree| tree.handlers.get(topic));
        integrations.map_or_else(|| self.topics.handlers(topic), Vec::as_slice)
    }

    pub fn handler(&self, topic: &str, id: &str) -> Option<&Handler> {
        self.handlers(topic).iter().find(|handler| *handler.spec.id == *id)
    }

    pub fn subscription(&self, id: ReceiverId) -> Option<Subscription<'_>> {
        let receiver = self.log.receivers().get(&id)?;
        let routed = self.tree.as_ref().and_then(|tree| tree.subscription(receiver));
        routed.or_else(|| {
            Subscription::of_handler(&receiver.topic, self.handler(&receiver.topic, &receiver.handler)?)
        })
    }

    /// `None` for a handler, and for a routed group without firing alerts.
    pub(crate) fn routed_group(&self, key: &GroupKey) -> Option<&Group> {
        let receiver = self.log.receivers().get(&key.receiver)?;
        self.groups.all().get(&(receiver.topic.clone(), key.group.clone()))
    }

    /// The firing alerts of a group, each with its topic.
    pub(crate) fn firing_in_group<'a>(
        &'a self,
        key: &GroupKey,
    ) -> impl Iterator<Item = (&'a Name, &'a Alert)> + use<'a> {
        let routed = self.routed_group(key).into_iter().flat_map(|group| &group.alerts);
        let routed = routed.filter_map(|key| Some((&key.topic, self.topics.by_key(key)?)));

        let topic = self.log.receivers().get(&key.receiver).map(|receiver| &receiver.topic);
        let own = topic.map(|topic| (topic, self.topics.with_id(topic, &key.group)));
        let own = own.into_iter().flat_map(|(topic, alerts)| alerts.iter().map(move |alert| (topic, alert)));
        routed.chain(own.filter(|(_, alert)| alert.is_firing()))
    }

    /// The events of a group that wait in its receiver's queue, the oldest first.
    pub fn queued(&self, key: &GroupKey) -> impl DoubleEndedIterator<Item = Delivery> {
        let receiver = self.log.receivers().get(&key.receiver).into_iter();
        receiver.flat_map(|receiver| self.outbox.pending(&receiver.topic, &receiver.handler, &key.group))
    }

    pub(crate) fn has_queued(&self, key: &GroupKey) -> bool {
        self.queued(key).next().is_some()
    }

    /// The group that has the timer of an aggregate's window.
    pub(crate) fn window_key(&self, lane: &(Name, Name)) -> Option<GroupKey> {
        self.key_of(&self.outbox.window_head(lane)?)
    }

    /// Whether several tasks have records with an ID, so that each has timers of its own.
    pub(crate) fn is_shared(&self, topic: &str, id: &str) -> bool {
        self.topics.with_id(topic, id).len() > 1
    }

    /// The level that the topic `target` has of a task's alert which escalates to it.
    pub(crate) fn escalated_level(&self, target: &str, id: &str, task: &str) -> Level {
        // Any recovery closes the incident of the target's handlers.
        let Some(latest) = self.topics.latest(target, id).filter(|latest| latest.is_firing()) else {
            return Level::Ok;
        };

        let own = self.topics.alert(target, id, task);
        own.or(Some(latest).filter(|copy| !self.has_firing_original(copy))).map_or(Level::Ok, Alert::level)
    }

    /// Whether the task of an escalated copy still has the alert. Otherwise another task can have continued it.
    pub(crate) fn has_firing_original(&self, copy: &Alert) -> bool {
        let task = &copy.source.task;
        let mut originals = self
            .topics
            .of_task(task)
            .filter(|(_, topic)| topic.is_open())
            .filter_map(|(topic, _)| self.topics.alert(topic, &copy.state.id, task));
        let is_open = |alert: &Alert| alert.is_firing() && alert.origin != Origin::Escalated;
        !task.is_empty() && originals.any(is_open)
    }

    /// The alert that stands for an ID in a handler's notifications. The hold of one task's alert does not apply to another.
    pub(crate) fn handler_alert(&self, topic: &str, key: &GroupKey, now: Time) -> Option<&Alert> {
        let latest = self.topics.latest(topic, &key.group).or(self.log.get(key).ended.as_deref())?;
        let is_unheld =
            |other: &&Alert| other.level() == latest.level() && self.topic_hold(topic, other, now).is_none();
        Some(self.topics.with_id(topic, &key.group).iter().rfind(is_unheld).unwrap_or(latest))
    }

    /// The level that a handler which has missed an event will have after its queue. `level` is the one to compare with.
    pub(crate) fn expected_level(&self, key: &GroupKey, level: Level) -> Option<Level> {
        let has = self.log.get(key).level_instead_of(level)?;
        Some(self.queued(key).next_back().map_or(has, |last| last.event.state.level))
    }

    /// Replaces the handlers of a topic. Those that keep their IDs keep their logs.
    pub fn set_handlers(&mut self, topic: &Name, handlers: Vec<Handler>) {
        let was_routed = self.has_route_handler(topic);
        self.topics.set_handlers(topic, handlers);
        self.register_receivers(topic);
        if self.has_route_handler(topic) != was_routed {
            self.index_groups();
        }
    }

    /// Registers a topic's new handlers or integrations in the log, and removes those that are gone.
    pub(crate) fn register_receivers(&mut self, topic: &Name) {
        let mut affected = self.log.ids_of(topic);
        for id in &affected {
            if self.subscription(*id).is_none() {
                self.log.unregister(*id);
            }
        }

        let subscriptions =
            self.handlers(topic).iter().filter_map(|handler| Subscription::of_handler(topic, handler));
        for handler in
            subscriptions.map(|subscription| subscription.handler.spec.id.clone()).collect::<Vec<_>>()
        {
            self.log.register(topic, &handler);
        }

        affected.extend(self.log.ids_of(topic));
        self.changes.receivers.extend(affected);
    }

    /// Builds the index of the routed alerts from scratch.
    pub fn index_groups(&mut self) {
        let mut groups = Groups::default();
        for (name, topic) in self.topics.iter().filter(|(name, _)| self.is_routed(name)) {
            for (id, alert) in topic.firing() {
                if let Some(tree) = self.tree_of(name, alert) {
                    groups.add(tree, &AlertKey::new(name, id, alert), alert);
                }
            }
        }

        self.groups = groups;
        let topics = self.tree.iter().flat_map(|tree| tree.handlers.keys());
        self.changes.receivers.extend(topics.flat_map(|topic| self.log.ids_of(topic)));
    }

    /// Replaces the alerts with one ID, without notifying anybody.
    pub fn set_alerts(&mut self, topic: &Name, id: &Name, alerts: Vec<Alert>) {
        invariants::check_alerts(id, &alerts);
        let before = self.topics.replace(topic, id, alerts);

        // Other handlers get the change through their queues, and need no plan.
        let is_shared = self.is_shared(topic, id);
        for handler in self.topics.handlers(topic) {
            let Some(key) = self.log.key(topic, &handler.spec.id, id) else { continue };
            if is_shared || handler.repeat.is_some() || self.log.get(&key).is_behind() {
                self.log.touched.insert(key);
            }
        }

        if self.mode().is_isolated() {
            self.changes.alerts.extend(before.iter().map(Alert::source_key));
        }

        if before.len() > 1 {
            self.continue_escalations(topic, id);
        }
        self.update_groups(topic, id, &before);
    }

    /// Updates the index of the routed alerts, after those with one ID were replaced.
    fn update_groups(&mut self, topic: &Name, id: &Name, before: &[Alert]) {
        let Some(tree) = &self.tree else { return };
        let after = self.topics.with_id(topic, id);
        self.sightings.note_displaced(topic, before, after, self.clock);

        for alert in routed_changes(before, after) {
            self.groups.remove(tree, &AlertKey::new(topic, id, alert), alert);
            self.changes.alerts.insert((topic.clone(), id.clone()));
        }

        if self.is_routed(topic) {
            // A group can await an alert that has risen to a level which is not routed.
            if before.iter().any(|alert| alert.previous.is_some() && alert.phase.routed.is_none()) {
                self.changes.alerts.insert((topic.clone(), id.clone()));
            }

            for alert in routed_changes(after, before) {
                if self.tree_of(topic, alert).is_some() {
                    self.groups.add(tree, &AlertKey::new(topic, id, alert), alert);
                }
            }
        }
    }

    pub(crate) fn edit_alerts(&mut self, topic: &Name, id: &Name, change: impl FnOnce(&mut Vec<Alert>)) {
        let mut alerts = self.topics.with_id(topic, id).to_vec();
        if !alerts.is_empty() {
            change(&mut alerts);
            self.set_alerts(topic, id, alerts);
        }
    }
}

/// The routed alerts that have no counterpart in `others`. A repeated event is no change to a group, but a summary may have
/// other alerts each time.
fn routed_changes<'a>(alerts: &'a [Alert], others: &'a [Alert]) -> impl Iterator<Item = &'a Alert> {
    let view = |alert: &'a Alert| {
        let summary = alert.source.is_summary().then_some(alert.revision);
        (&alert.source, &alert.phase, &alert.withheld, alert.ack.is_some(), summary)
    };
    alerts.iter().filter(move |alert| {
        alert.phase.routed.is_some() && others.iter().all(|other| view(other) != view(alert))
    })
}
