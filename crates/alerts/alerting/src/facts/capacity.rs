//! Divides the memory for alerts between their sources.
//!
//! A source without capacity gets no new records. Its further alerts are *unlisted*: only the source knows them, and their
//! events carry the previous level. The record of a firing alert is never evicted.

use crate::Facts;
use crate::record::{BUILT_IN, Source};
use model::{Event, Name};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// Every source may use this much, also after the limit has fallen below what is already firing.
const SHARE_BYTES_MIN: u64 = 32 << 10;

/// Senders choose the names of their rules, and could claim any number of shares. While this many rules have firing
/// alerts, they have only the share of their topic.
const RULES_MAX: usize = 500;

/// The account that is charged for the memory of an alert.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Account {
    Task(Name),
    /// The alerts without a task that enter this topic: received ones, summaries and imports.
    Topic(Name),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capacity {
    /// The bytes that each member has for alerts.
    pub limits: BTreeMap<u64, u64>,
    /// The accounts that may have unlisted alerts.
    pub overflows: BTreeMap<Account, Overflow>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overflow {
    /// The index of the last command that may have changed an alert without leaving a record. What was read from the shards
    /// before it may be outdated.
    pub revision: u64,
    /// A hold has kept an unlisted alert from its handlers.
    pub has_withheld: bool,
}

impl Account {
    pub(crate) fn of(source: &Source) -> Account {
        if source.task.is_empty() {
            Account::Topic(source.topic.clone())
        } else {
            Account::Task(source.task.clone())
        }
    }
}

/// The `alertname` of a received alert.
pub(crate) fn rule_of(source: &Source) -> Option<&Name> {
    (source.is_received() && !source.measurement.is_empty()).then_some(&source.measurement)
}

impl fmt::Display for Account {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Account::Task(task) => write!(formatter, "task {task}"),
            Account::Topic(topic) => write!(formatter, "topic {topic}"),
        }
    }
}

impl Capacity {
    /// Every member stores all alerts, so the smallest one decides.
    fn bytes_max(&self) -> u64 {
        self.limits.values().copied().min().unwrap_or(u64::MAX)
    }
}

impl Facts {
    /// The bytes that a source may use now. The last eighth of the memory is a reserve for those that use less than half of
    /// what is free, so each flood leaves most of it to the others.
    fn share(&self) -> u64 {
        let max = self.capacity.bytes_max();
        let free = max.saturating_sub(self.topics.firing_bytes());
        if free > max / 8 { u64::MAX } else { (free / 2).max(SHARE_BYTES_MIN) }
    }

    /// Whether any new alert of an account gets a record.
    pub fn has_capacity(&self, account: &Account) -> bool {
        let is_built_in = matches!(account, Account::Topic(topic) if **topic == *BUILT_IN);
        is_built_in || self.topics.firing_bytes_of(account) < self.share()
    }

    /// Whether a new alert gets a record. Each rule of the received alerts has a share of its own.
    pub(crate) fn has_capacity_for(&self, source: &Source) -> bool {
        self.has_capacity(&Account::of(source)) || self.is_rule_within(source, self.share())
    }

    /// Whether a new received alert may exceed [`crate::received::RECEIVED_MAX`], because its rule has only a few.
    pub fn is_of_small_rule(&self, report: &Event) -> bool {
        self.is_rule_within(&Source::of(report), SHARE_BYTES_MIN)
    }

    fn is_rule_within(&self, source: &Source, share: u64) -> bool {
        let Some(rule) = rule_of(source) else { return false };
        let used = self.topics.firing_bytes_by_rule();
        used.len() < RULES_MAX && used.get(rule).copied().unwrap_or(0) < share
    }

    /// The `alertname` of the received alerts that use the most memory.
    pub fn largest_rule(&self) -> Option<&Name> {
        self.topics.firing_bytes_by_rule().iter().max_by_key(|(_, bytes)| **bytes).map(|(rule, _)| rule)
    }

    /// The accounts that were refused a record, and still have no capacity.
    pub fn floods(&self) -> impl Iterator<Item = &Account> {
        self.capacity.overflows.keys().filter(|account| !self.has_capacity(account))
    }

    /// Whether recovered alerts must be evicted. They always keep some memory, because notifications of recoveries use them.
    pub fn has_excess_recovered(&self) -> bool {
        let max = self.capacity.bytes_max();
        let bytes = self.topics.bytes() as u64;
        bytes > max
            && bytes - self.topics.firing_bytes() > max / 16
            && self.topics.iter().any(|(_, topic)| topic.recovered().next().is_some())
    }
}
