//! A Prometheus rule that has moved, or whose alerts have other IDs now, is pending again. Its old alerts last until it fires
//! or until its results lack them.

use super::evidence::{Candidate, RuleAlert, Succession};
use alerting::AlertKey;
use effects::prometheus::Store;
use futures::future::join_all;
use inspect::rule_groups::{self, GetRuleGroups};
use member::host::Host;
use member::membership::Membership;
use model::{Name, TagSet, Time};
use pipeline::rule_state::assessment::DOUBT_MAX;
use pipeline::rule_state::evaluation::Culprit;
use pipeline::rule_state::status::{AlertState, Failure, GroupStatus, RuleStatus, TrackedAlert};
use prometheus_rules::RuleKey;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// A slow store must not delay the orphans of other tasks.
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

/// A running rule: its group's task, and its key.
type RuleId = (Name, RuleKey);

/// By the task of their group.
type Statuses = BTreeMap<Name, GroupStatus>;

/// The rules whose results have had the labels of a candidate.
#[derive(Default)]
pub struct Successors(BTreeSet<(AlertKey, RuleId)>);

/// A running rule with the name of a candidate's rule.
struct Namesake {
    id: RuleId,
    /// The labels that its alerts have, unless their series override an external one.
    labels: TagSet,
    keep_firing_for: Duration,
    expr: String,
    /// With the group's query offset.
    store: Option<(Arc<Store>, i64)>,
}

/// A [`Namesake`], with what one search knows about it.
struct Contender<'a> {
    namesake: &'a Namesake,
    status: Option<&'a RuleStatus>,
    /// The store has no data for the rule from a time at which the candidates were firing. A new rule cannot notice such a
    /// loss itself, because it has no earlier results.
    lacks_inputs: bool,
}

impl<'a> Contender<'a> {
    async fn of(namesake: &'a Namesake, statuses: &'a Statuses, firing_at: Time) -> Contender<'a> {
        let (group, key) = &namesake.id;
        let status = statuses.get(group).and_then(|status| status.rules.get(key));

        let mut lacks_inputs = false;
        if let Some((store, offset)) = &namesake.store
            && status.is_some_and(RuleStatus::is_current)
        {
            let query = store.lacks_inputs(&namesake.expr, firing_at.saturating_sub(*offset));
            lacks_inputs = timeout(QUERY_TIMEOUT, query).await.unwrap_or(true);
        }
        Contender { namesake, status, lacks_inputs }
    }

    /// The rule's alert for the series of a candidate. In the candidate's own group, an edit may have changed its labels.
    fn counterpart(&self, key: &AlertKey, tags: &TagSet) -> Option<&'a TrackedAlert> {
        let alerts = &self.status?.alerts;
        let relabeled = || TagSet::new(tags.iter().chain(self.namesake.labels.iter()));
        alerts.get(tags).or_else(|| alerts.get(&relabeled()).filter(|_| self.is_in_group_of(key)))
    }

    fn is_in_group_of(&self, key: &AlertKey) -> bool {
        let (group, _) = &self.namesake.id;
        *group == key.task
    }

    fn failure(&self) -> Option<&'a Failure> {
        self.status?.failure.as_ref()
    }

    fn may_yield(&self, key: &AlertKey, alert: &RuleAlert) -> bool {
        let has_labels = self.namesake.labels.iter().all(|(name, value)| alert.tags.get(name) == Some(value));

        // A rule that was failing while the alert's own rule still ran is no edit of that rule.
        let is_ruled_out = self
            .failure()
            .is_some_and(|failure| failure.fault.culprit == Culprit::Rule || failure.since <= alert.seen_at);
        has_labels || (self.is_in_group_of(key) && !is_ruled_out)
    }

    /// The meaning of this rule for an alert. `is_successor` if its results have had a counterpart.
    fn succession(&self, key: &AlertKey, alert: &RuleAlert, is_successor: bool) -> Succession {
        if !is_successor && !self.may_yield(key, alert) {
            return Succession::None;
        }

        let had_results = self.status.is_some_and(|rule| rule.succeeded_at.is_some());
        match self.counterpart(key, &alert.tags) {
            Some(counterpart) if counterpart.state == AlertState::Firing => Succession::Firing,
            Some(counterpart) if counterpart.absent_since.is_none() => Succession::Awaited,
            _ if !is_successor && had_results && self.failure().is_some() => Succession::Doubted,
            _ if !self.status.is_some_and(RuleStatus::is_current) => Succession::Awaited,
            _ if is_successor => Succession::Recovered(self.namesake.keep_firing_for),
            _ if self.lacks_inputs => Succession::Doubted,
            _ => Succession::None,
        }
    }
}

impl Successors {
    /// Sets the succession of each alert of a rule.
    pub async fn follow(&mut self, host: &Host, membership: &dyn Membership, candidates: &mut [Candidate]) {
        let namesakes = namesakes(host, candidates);
        let groups = namesakes.values().flatten().map(|Namesake { id: (group, _), .. }| group).collect();
        let statuses = statuses(host, membership, groups).await;

        let times = firing_times(candidates, host.options.clock.wall());
        let contenders = namesakes.iter().map(async |(name, namesakes)| {
            let contenders = namesakes.iter().map(|namesake| Contender::of(namesake, &statuses, times[name]));
            (name, join_all(contenders).await)
        });
        let contenders: BTreeMap<&Name, Vec<Contender<'_>>> =
            join_all(contenders).await.into_iter().collect();

        let known = std::mem::take(&mut self.0);
        for Candidate { orphan, rule, .. } in candidates {
            let Some(alert) = rule else { continue };
            for contender in &contenders[&alert.name] {
                let pair = (orphan.key.clone(), contender.namesake.id.clone());
                let is_successor =
                    known.contains(&pair) || contender.counterpart(&orphan.key, &alert.tags).is_some();

                alert.succession =
                    contender.succession(&orphan.key, alert, is_successor).max(alert.succession);
                self.0.extend(is_successor.then_some(pair));
            }
        }
    }
}

/// For the name of each candidate's rule, an early time at which one of its alerts was firing.
fn firing_times(candidates: &[Candidate], now: Time) -> BTreeMap<Name, Time> {
    let mut times: BTreeMap<Name, Time> = BTreeMap::new();
    for alert in candidates.iter().filter_map(|candidate| candidate.rule.as_ref()) {
        // Older data may have left the store's retention.
        let time = alert.seen_at.max(now.saturating_sub(DOUBT_MAX));
        times
            .entry(alert.name.clone())
            .and_modify(|earliest| *earliest = time.min(*earliest))
            .or_insert(time);
    }
    times
}

/// By the names of the candidates' rules.
fn namesakes(host: &Host, candidates: &[Candidate]) -> BTreeMap<Name, Vec<Namesake>> {
    let rules = candidates.iter().filter_map(|candidate| candidate.rule.as_ref());
    let mut found: BTreeMap<Name, Vec<Namesake>> =
        rules.map(|rule| (rule.name.clone(), Vec::new())).collect();

    let tasks = host.runs.known.lock().tasks.clone();
    for (group, (_, task)) in &tasks {
        let Some(rules) = task.rule_group() else { continue };
        let store = host.options.stores.find(&rules.task.store).ok();
        for (key, rule) in rules.iter().filter(|(_, rule)| rule.is_alerting()) {
            if let Some(namesakes) = found.get_mut(rule.name()) {
                let external = store.iter().flat_map(|store| store.external_labels.iter());
                namesakes.push(Namesake {
                    id: (group.clone(), key),
                    labels: TagSet::new(external.chain(rules.task.group.constant_labels(rule))),
                    keep_firing_for: Duration::from_nanos(rule.keep_firing_for().unsigned_abs()),
                    expr: rule.expr.clone(),
                    store: store.map(|store| (store.clone(), store.offset_of(&rules.task.group))),
                });
            }
        }
    }
    found
}

async fn statuses(host: &Host, membership: &dyn Membership, groups: BTreeSet<&Name>) -> Statuses {
    let request = |group: &Name| GetRuleGroups { task: Some(group.clone()), with_alerts: true };
    let requests: Vec<_> = groups.into_iter().map(request).collect();
    let responses =
        join_all(requests.iter().map(|request| rule_groups::gather(host, membership, request))).await;
    responses.into_iter().flatten().collect()
}
