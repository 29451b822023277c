//! All topics, and which parts of them must be stored again.

use crate::indexed::Changed;
use crate::record::Source;
use crate::{Alert, Topic};
use alert::{AlertKey, Handler};
use model::{Level, Name};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

/// Bytes of the samples of all alerts. Further alerts are kept without one.
const SAMPLE_BYTES_MAX: u64 = 32 << 20;

#[derive(Clone, Debug, Default)]
pub struct Topics {
    topics: BTreeMap<Name, Topic>,
    /// The number of firing alerts of each task that has any.
    firing: BTreeMap<Name, usize>,
    acks: usize,
    sample_bytes: u64,
    /// Consecutive alerts usually have equal sources, and can share one.
    last_source: Arc<Source>,
    pub changed_definitions: BTreeSet<Name>,
    pub changed_counts: BTreeSet<Name>,
    pub changed_alerts: Changed<AlertKey>,
}

impl Topics {
    /// Sorted by name, closed topics included.
    pub fn iter(&self) -> impl Iterator<Item = (&Name, &Topic)> {
        self.topics.iter()
    }

    pub fn names_with_prefix(&self, prefix: &str) -> Vec<Name> {
        let from = self.topics.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
        from.map(|(name, _)| name).take_while(|name| name.starts_with(prefix)).cloned().collect()
    }

    pub fn get(&self, name: &str) -> Option<&Topic> {
        self.topics.get(name)
    }

    pub fn handlers(&self, topic: &str) -> &[Handler] {
        self.get(topic).map_or(&[], Topic::handlers)
    }

    pub fn with_id(&self, topic: &str, id: &str) -> &[Alert] {
        self.get(topic).map_or(&[], |topic| topic.with_id(id))
    }

    pub fn latest(&self, topic: &str, id: &str) -> Option<&Alert> {
        self.with_id(topic, id).last()
    }

    pub fn alert(&self, topic: &str, id: &str, task: &str) -> Option<&Alert> {
        self.with_id(topic, id).iter().find(|alert| *alert.source.task == *task)
    }

    /// The level that was reported last. An unknown alert is OK.
    pub fn level(&self, topic: &str, id: &str) -> Level {
        self.latest(topic, id).map_or(Level::Ok, Alert::level)
    }

    pub fn ids(&self, topic: &str) -> Vec<Name> {
        self.get(topic).into_iter().flat_map(Topic::ids).cloned().collect()
    }

    pub(crate) fn shared_id(&self, topic: &str, id: &str) -> Name {
        self.get(topic).map_or_else(|| id.into(), |topic| topic.shared_id(id))
    }

    pub fn has_firing(&self, task: &str) -> bool {
        self.firing.contains_key(task)
    }

    pub(crate) fn acks(&self) -> usize {
        self.acks
    }

    /// Approximate memory of all alerts, without their samples.
    pub fn bytes(&self) -> usize {
        self.topics.values().map(Topic::bytes).sum()
    }

    pub fn sample_bytes(&self) -> u64 {
        self.sample_bytes
    }

    fn entry(&mut self, name: &Name) -> &mut Topic {
        self.topics.entry(name.clone()).or_insert_with(|| {
            self.changed_definitions.insert(name.clone());
            Topic::default()
        })
    }

    pub fn set_open(&mut self, name: &Name, open: bool) {
        if std::mem::replace(&mut self.entry(name).open, open) != open {
            self.changed_definitions.insert(name.clone());
        }
    }

    pub fn set_collected(&mut self, name: &Name, collected: u64) {
        self.entry(name).collected = collected;
        self.changed_counts.insert(name.clone());
    }

    pub fn set_handlers(&mut self, name: &Name, mut handlers: Vec<Handler>) {
        handlers.sort_by_key(|handler| handler.defined.then(|| handler.spec.id.clone()));
        self.entry(name).handlers = handlers;
        self.changed_definitions.insert(name.clone());
    }

    /// Removes from a new alert what there is no capacity for.
    pub(crate) fn bound(&mut self, name: &Name, alert: &mut Alert) {
        self.entry(name).bound(alert);
        if self.sample_bytes + alert.sample_bytes() > SAMPLE_BYTES_MAX {
            alert.sample = None;
        }
    }

    /// Replaces the alerts with one ID, and returns the previous ones.
    pub fn replace(&mut self, name: &Name, id: &Name, mut alerts: Vec<Alert>) -> Vec<Alert> {
        for alert in &mut alerts {
            if alert.source != self.last_source {
                self.last_source = alert.source.clone();
            }
            alert.source = self.last_source.clone();
            self.sample_bytes += alert.sample_bytes();
            self.acks += usize::from(alert.ack.is_some());
            if alert.is_firing() {
                *self.firing.entry(alert.source.task.clone()).or_default() += 1;
            }
        }
        let before = self.entry(name).replace(id, alerts);
        for alert in &before {
            self.sample_bytes -= alert.sample_bytes();
            self.acks -= usize::from(alert.ack.is_some());
            if alert.is_firing()
                && let Some((task, count @ 2..)) = self.firing.remove_entry(&alert.source.task)
            {
                self.firing.insert(task, count - 1);
            }
        }
        self.changed_alerts.insert((name.clone(), id.clone()));
        before
    }

    /// The topic must have no alerts.
    pub(crate) fn remove(&mut self, name: &Name) {
        self.topics.remove(name);
        self.changed_definitions.insert(name.clone());
        self.changed_counts.insert(name.clone());
    }
}
