//! A Prometheus rule that has moved, or whose alerts have other IDs now, is pending again. Its old alerts last until it fires
//! or until its results lack them.

use super::evidence::{Candidate, Succession};
use crate::host::Host;
use crate::host::queries::GetRuleGroups;
use crate::membership::Membership;
use crate::rule_groups;
use alerting::AlertKey;
use futures::future::join_all;
use model::{Name, TagSet};
use pipeline::rule_state::status::{AlertState, GroupStatus, RuleStatus};
use prometheus_rules::RuleKey;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A running rule: its group's task, and its key.
type RuleId = (Name, RuleKey);

/// The rules whose results have had the labels of a candidate.
#[derive(Default)]
pub struct Successors(BTreeSet<(AlertKey, RuleId)>);

/// A running rule with the name of a candidate's rule.
struct Namesake {
    id: RuleId,
    /// The labels that its alerts have, unless their series override an external one.
    labels: TagSet,
    keep_firing_for: Duration,
}

impl Namesake {
    /// What this rule means for an alert. `is_successor` if its results have had the alert's labels.
    fn succession(&self, status: Option<&RuleStatus>, tags: &TagSet, is_successor: bool) -> Succession {
        let may_yield = is_successor || self.labels.iter().all(|(name, value)| tags.get(name) == Some(value));
        if !may_yield {
            return Succession::None;
        }

        match status.and_then(|rule| rule.alerts.get(tags)) {
            Some(alert) if alert.state == AlertState::Firing => Succession::Firing,
            Some(alert) if alert.absent_since.is_none() => Succession::Awaited,
            _ if !status.is_some_and(RuleStatus::is_current) => Succession::Awaited,
            _ if is_successor => Succession::Recovered(self.keep_firing_for),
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

        let known = std::mem::take(&mut self.0);
        for Candidate { orphan, rule, .. } in candidates {
            let Some(alert) = rule else { continue };
            for namesake in namesakes.get(&alert.name).into_iter().flatten() {
                let (group, key) = &namesake.id;
                let status = statuses.get(group).and_then(|status| status.rules.get(key));
                let pair = (orphan.key.clone(), namesake.id.clone());
                let is_successor =
                    known.contains(&pair) || status.is_some_and(|rule| rule.alerts.contains_key(&alert.tags));

                alert.succession =
                    alert.succession.max(namesake.succession(status, &alert.tags, is_successor));
                self.0.extend(is_successor.then_some(pair));
            }
        }
    }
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
                });
            }
        }
    }
    found
}

async fn statuses(
    host: &Host,
    membership: &dyn Membership,
    groups: BTreeSet<&Name>,
) -> BTreeMap<Name, GroupStatus> {
    let request = |group: &Name| GetRuleGroups { task: Some(group.clone()), with_alerts: true };
    let requests: Vec<_> = groups.into_iter().map(request).collect();
    let responses =
        join_all(requests.iter().map(|request| rule_groups::gather(host, membership, request))).await;
    responses.into_iter().flatten().collect()
}
