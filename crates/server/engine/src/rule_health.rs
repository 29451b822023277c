//! The health of Prometheus rules, as the API, the console, `status` and the built-in alerts show it.

use crate::GetRuleGroups;
use crate::engine::Engine;
use crate::rule_files::GroupView;
use model::Time;
use model::units::SECOND;
use pipeline::rule_state::evaluation::{Culprit, Fault};
use prometheus_rules::{RuleKey, duration};
use status::Problem;
use status::problems::rules::{failing_rules, failing_store, holding_rules};
use std::collections::BTreeMap;

/// An evaluation that takes longer than this, and than two intervals, shows that its store hangs.
const SLOW_MIN: i64 = 60 * SECOND;

pub enum RuleHealth<'a> {
    /// The rule has not been evaluated, or its member has not responded.
    Unknown,
    Ok,
    /// The last result counts, but doubt holds some alerts. The text says which, and why.
    Holding(&'a str),
    /// `is_lasting` if it has had no result for more than one evaluation. One failure is no outage.
    Failing {
        fault: Fault,
        is_lasting: bool,
    },
}

impl GroupView {
    pub fn health(&self, key: RuleKey, now: Time) -> RuleHealth<'_> {
        let rule = self.rule_status(key);
        if let Some(fault) = self.overdue(rule.map(|rule| rule.evaluated_at), now) {
            return RuleHealth::Failing { fault, is_lasting: true };
        }

        let Some(rule) = rule else { return RuleHealth::Unknown };
        match &rule.failure {
            Some(failure) => RuleHealth::Failing {
                fault: failure.fault.clone(),
                is_lasting: failure.since < rule.evaluated_at,
            },
            None => rule.notice().map_or(RuleHealth::Ok, RuleHealth::Holding),
        }
    }

    /// A slow evaluation also keeps the rules that it has finished from their next result.
    fn overdue(&self, evaluated_at: Option<Time>, now: Time) -> Option<Fault> {
        let running_since = self.status.as_ref()?.running_since?;
        if now.saturating_sub(running_since) <= SLOW_MIN.max(self.rules.interval().saturating_mul(2)) {
            return None;
        }

        let age = now.saturating_sub(evaluated_at.unwrap_or(running_since)) / SECOND * SECOND;
        Some(Fault::of_store(format!(
            "there has been no result for {}: the store is slow to respond",
            duration::format(age)
        )))
    }

    /// The name and the health of each rule, and then those of the group's writes.
    fn healths(&self, now: Time) -> impl Iterator<Item = (&str, RuleHealth<'_>)> {
        let rules = self.rules.iter().map(|(key, rule)| (key, rule.name()));
        rules.chain([(RuleKey::ALERTS, "writing")]).map(move |(key, name)| (name, self.health(key, now)))
    }

    /// Why the first of its failing rules fails.
    pub fn failure(&self, now: Time) -> Option<String> {
        self.healths(now).find_map(|(name, health)| match health {
            RuleHealth::Failing { fault, .. } => Some(format!("{name} fails: {}", fault.why)),
            _ => None,
        })
    }
}

impl Engine {
    /// The running groups that are not in shadow mode, without their alerts.
    pub async fn live_rule_groups(&self) -> Vec<GroupView> {
        let mut views = self.rule_groups(GetRuleGroups { task: None, with_alerts: false }).await;
        views.retain(|view| !view.rules.task.shadow);
        views
    }

    /// One problem for each store that fails, one for the rules that fail by themselves, and one for those that hold alerts.
    pub fn rule_problems(&self, views: &[GroupView]) -> Vec<Problem> {
        let now = self.options().clock.wall();
        let mut by_store: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        let mut failing = Vec::new();
        let mut holding = Vec::new();

        for view in views {
            let mut store_error = None;
            for (name, health) in view.healths(now) {
                match health {
                    RuleHealth::Failing { fault, is_lasting: true } => match fault.culprit {
                        Culprit::Store => store_error = store_error.or(Some(fault.why)),
                        Culprit::Rule => failing.push(format!("{name} in {}: {}", view.id, fault.why)),
                    },
                    RuleHealth::Holding(notice) => holding.push(format!("{name} in {}: {notice}", view.id)),
                    _ => {}
                }
            }

            let named = &view.rules.task.store;
            let store = self.stores().find(named).map_or(named, |store| &store.name);
            by_store.entry(store).or_default().extend(store_error);
        }

        let of_stores = by_store.iter().filter_map(|(store, errors)| failing_store(store, errors));
        of_stores.chain(failing_rules(&failing)).chain(holding_rules(&holding)).collect()
    }
}
