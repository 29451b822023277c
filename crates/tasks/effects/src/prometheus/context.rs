//! What the rules of one evaluation share.

use super::Store;
use super::doubt::{self, Slot};
use super::store::RuleQuery;
use crate::Effects;
use model::{Name, Time};
use pipeline::node::Call;
use pipeline::rule_state::assessment::Assessment;
use pipeline::rule_state::evaluation::Fault;
use pipeline::rule_state::status::RuleStatus;
use prometheus_rules::{Group, Rule, Rules, Sample, templates};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A longer text of the store is cut off.
pub(super) const TEXT_BYTES_MAX: usize = 1 << 10;

/// The checks of a result may delay its pages by this time, and by a multiple of what its own query has taken.
const CHECK_TIME: Duration = Duration::from_secs(10);
const CHECK_TIME_FACTOR: u32 = 4;

/// The result of a rule's expression.
pub(super) struct Queried {
    pub samples: Vec<Sample>,
    /// What is in doubt about all of them.
    pub assessment: Assessment,
    /// A check that is unfinished by then counts as failed.
    pub deadline: Instant,
}

pub(super) struct Context<'a> {
    pub effects: &'a Effects,
    pub call: &'a Call,
    pub rules: &'a Rules,
    pub store: &'a Arc<Store>,
    pub slot: Slot,
    /// The nanoseconds by which the slot's time is ahead of the store's clock.
    pub clock_lead: i64,
    /// The metrics that the group records.
    pub recorded: BTreeSet<&'a str>,
}

impl<'a> Context<'a> {
    pub fn group(&self) -> &'a Group {
        &self.rules.task.group
    }

    /// The nanoseconds from [`Self::data_time`] to the slot's time.
    pub fn query_offset(&self) -> i64 {
        self.store.offset_of(self.group()).saturating_add(self.clock_lead)
    }

    /// The slot's time on the store's clock.
    pub fn store_time(&self) -> Time {
        self.slot.time.saturating_sub(self.clock_lead)
    }

    /// The time of the queries and of the written samples.
    pub fn data_time(&self) -> Time {
        self.slot.time.saturating_sub(self.query_offset())
    }

    pub fn for_templates(&self) -> templates::Context {
        templates::Context::new(self.store_time(), &self.store.external_labels, &self.store.external_url)
    }

    /// False in shadow mode and during a trial.
    pub fn writes(&self) -> bool {
        !self.rules.task.shadow && !self.effects.home.gate.is_closed()
    }

    /// The running groups that write to the same store, with the IDs of their tasks.
    pub fn groups_of_store(&self) -> Vec<(Name, Arc<Rules>)> {
        let is_same_store =
            |name: &str| self.effects.stores.find(name).is_ok_and(|other| Arc::ptr_eq(other, self.store));
        let tasks = (self.effects.home.running_tasks)();
        let groups = tasks.iter().filter_map(|task| Some((task.id.clone(), task.rule_group()?.clone())));
        groups.filter(|(_, rules)| !rules.task.shadow && is_same_store(&rules.task.store)).collect()
    }

    pub async fn query(&self, rule: &Rule, previous: Option<&RuleStatus>) -> Result<Queried, Fault> {
        let query = RuleQuery {
            expr: &rule.expr,
            time: self.data_time(),
            accepts_partial: self.group().accepts_partial_results(),
            reads_writes: !self.recorded.is_empty()
                && promql::words(&rule.expr).any(|word| self.recorded.contains(word)),
        };
        let started = Instant::now();
        let answer = self.store.evaluate(&query).await?;
        let deadline = Instant::now() + CHECK_TIME + started.elapsed() * CHECK_TIME_FACTOR;

        let warning = answer.warning.map(|text| alert_types::clip(&text, TEXT_BYTES_MAX).to_owned());
        let since_last = previous.map_or(0, |previous| self.slot.time.abs_diff(previous.evaluated_at));
        let has_switched =
            self.store.routes.has_switched_within(Duration::from_nanos(since_last) + started.elapsed());
        let assessment = doubt::assess(&rule.expr, previous, warning, self.slot, has_switched);
        let assessment = Assessment { question: self.question(rule), ..assessment };
        Ok(Queried { samples: answer.samples, assessment, deadline })
    }

    fn question(&self, rule: &Rule) -> u64 {
        let offset = self.store.offset_of(self.group());
        let store = xxhash_rust::xxh3::xxh3_64_with_seed(self.store.name.as_bytes(), offset as u64);
        xxhash_rust::xxh3::xxh3_64_with_seed(rule.expr.as_bytes(), store)
    }
}
