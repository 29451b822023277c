//! All topics, and which parts of them must be stored again.

use crate::capacity::{Account, rule_of};
use crate::facts::indexed::ChangedKeys;
use crate::facts::topic::fixed_bytes;
use crate::record::Source;
use crate::{Alert, AlertKey, Topic};
use alert_types::{EventKey, Handler};
use model::{Event, Level, Name};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

/// Bytes of the samples of all alerts. Further alerts are kept without one.
const SAMPLE_BYTES_MAX: u64 = 32 << 20;

#[derive(Clone, Debug, Default)]
pub struct Topics {
    topics: BTreeMap<Name, Topic>,
    /// By task and topic.
    tallies: BTreeMap<(Name, Name), Tally>,
    bytes: usize,
    firing_bytes: u64,
    firing_bytes_by_account: BTreeMap<Account, u64>,
    firing_bytes_by_rule: BTreeMap<Name, u64>,
    acks: usize,
    sample_bytes: u64,
    pub changed_definitions: BTreeSet<Name>,
    pub changed_counts: BTreeSet<Name>,
    pub changed_alerts: ChangedKeys<EventKey>,
}

/// The alerts of one task in one topic. There is at least one.
#[derive(Clone, Debug, Default)]
struct Tally {
    alerts: usize,
    firing: usize,
    /// That of the latest alert. The next one usually has an equal source, and can share it.
    source: Arc<Source>,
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

    pub fn by_key(&self, key: &AlertKey) -> Option<&Alert> {
        self.alert(&key.topic, &key.id, &key.task)
    }

    /// The record that an event confirms. A converted or imported one may lack its task.
    pub(crate) fn confirmed_by(&self, topic: &str, event: &Event) -> Option<&Alert> {
        let id = &event.state.id;
        self.alert(topic, id, &event.task).or_else(|| self.alert(topic, id, ""))
    }

    /// The firing alerts of all topics, each with its topic and ID.
    pub fn firing(&self) -> impl Iterator<Item = (&Name, &Name, &Alert)> {
        self.iter().flat_map(|(name, topic)| topic.firing().map(move |(id, alert)| (name, id, alert)))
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
        let from = self.tallies.range((Name::from(task), Name::default())..);
        from.take_while(|((owner, _), _)| **owner == *task).any(|(_, tally)| tally.firing > 0)
    }

    /// The topics in which a task has alerts.
    pub fn of_task(&self, task: &str) -> impl Iterator<Item = (&Name, &Topic)> {
        let from = self.tallies.range((Name::from(task), Name::default())..);
        let own = from.take_while(move |((owner, _), _)| **owner == *task);
        own.filter_map(|((_, topic), _)| self.topics.get_key_value(topic))
    }

    /// Each task with each topic in which it has firing alerts, sorted by task.
    pub fn firing_tasks(&self) -> impl Iterator<Item = &(Name, Name)> {
        self.tallies.iter().filter(|(_, tally)| tally.firing > 0).map(|(key, _)| key)
    }

    pub(crate) fn acks(&self) -> usize {
        self.acks
    }

    /// Approximate memory of all alerts, without their samples.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn firing_bytes(&self) -> u64 {
        self.firing_bytes
    }

    pub(crate) fn firing_bytes_of(&self, account: &Account) -> u64 {
        self.firing_bytes_by_account.get(account).copied().unwrap_or(0)
    }

    /// The memory of the firing received alerts, by `alertname`.
    pub(crate) fn firing_bytes_by_rule(&self) -> &BTreeMap<Name, u64> {
        &self.firing_bytes_by_rule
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
            let tally = self.tallies.entry((alert.source.task.clone(), name.clone())).or_default();
            if alert.source != tally.source {
                tally.source = alert.source.clone();
            }
            alert.source = tally.source.clone();
            tally.alerts += 1;
            tally.firing += usize::from(alert.is_firing());
            self.charge(id, alert);
            self.sample_bytes += alert.sample_bytes();
            self.acks += usize::from(alert.ack.is_some());
        }

        let before = self.entry(name).replace(id, alerts);
        for alert in &before {
            self.release(id, alert);
            self.sample_bytes -= alert.sample_bytes();
            self.acks -= usize::from(alert.ack.is_some());
            if let Entry::Occupied(mut tally) = self.tallies.entry((alert.source.task.clone(), name.clone()))
            {
                tally.get_mut().alerts -= 1;
                tally.get_mut().firing -= usize::from(alert.is_firing());
                if tally.get().alerts == 0 {
                    tally.remove();
                }
            }
        }

        self.changed_alerts.insert((name.clone(), id.clone()));
        before
    }

    fn charge(&mut self, id: &str, alert: &Alert) {
        let bytes = fixed_bytes(id) + alert.text_bytes();
        self.bytes += bytes;
        if alert.is_firing() {
            self.firing_bytes += bytes as u64;
            *self.firing_bytes_by_account.entry(Account::of(&alert.source)).or_default() += bytes as u64;
            if let Some(rule) = rule_of(&alert.source) {
                *self.firing_bytes_by_rule.entry(rule.clone()).or_default() += bytes as u64;
            }
        }
    }

    fn release(&mut self, id: &str, alert: &Alert) {
        let bytes = fixed_bytes(id) + alert.text_bytes();
        self.bytes -= bytes;
        if alert.is_firing() {
            self.firing_bytes -= bytes as u64;
            subtract(&mut self.firing_bytes_by_account, Account::of(&alert.source), bytes as u64);
            if let Some(rule) = rule_of(&alert.source) {
                subtract(&mut self.firing_bytes_by_rule, rule.clone(), bytes as u64);
            }
        }
    }

    /// The topic must have no alerts.
    pub(crate) fn remove(&mut self, name: &Name) {
        self.topics.remove(name);
        self.changed_definitions.insert(name.clone());
        self.changed_counts.insert(name.clone());
    }
}

/// Removes a total that reaches zero.
fn subtract<K: Ord>(totals: &mut BTreeMap<K, u64>, key: K, bytes: u64) {
    if let Entry::Occupied(mut total) = totals.entry(key) {
        *total.get_mut() -= bytes;
        if *total.get() == 0 {
            total.remove();
        }
    }
}
