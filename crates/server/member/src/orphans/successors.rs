//! A Prometheus rule that has moved, or whose alerts have other IDs now, is pending again. Its old alerts must last until it
//! fires, unless its results lack them.

use super::evidence::Candidate;
use crate::host::Host;
use crate::host::queries::GetRuleGroups;
use crate::membership::Membership;
use crate::rule_groups;
use futures::future::join_all;
use model::{Name, TagSet};
use pipeline::nodes::rule_group::status::{AlertState, GroupStatus, RuleStatus};
use prometheus_rules::RuleKey;
use std::collections::{BTreeMap, BTreeSet};

/// A running rule with the name of a candidate's rule.
struct Namesake {
    group: Name,
    key: RuleKey,
}

/// Marks the alerts of rules that another rule may be about to continue.
pub async fn find(host: &Host, membership: &dyn Membership, candidates: &mut [Candidate]) {
    let namesakes = namesakes(host, candidates);
    let groups: BTreeSet<&Name> = namesakes.values().flatten().map(|namesake| &namesake.group).collect();
    let statuses = statuses(host, membership, groups).await;

    for alert in candidates.iter_mut().filter_map(|candidate| candidate.rule.as_mut()) {
        let may_continue = |Namesake { group, key }: &Namesake| {
            let status = statuses.get(group).and_then(|status| status.rules.get(key));
            status.is_none_or(|status| may_be_pending(status, &alert.tags))
        };
        alert.awaits_successor = namesakes.get(&alert.name).into_iter().flatten().any(may_continue);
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
        for (key, rule) in rules.iter().filter(|(_, rule)| rule.is_alerting()) {
            if let Some(namesakes) = found.get_mut(rule.name()) {
                namesakes.push(Namesake { group: group.clone(), key });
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

fn may_be_pending(rule: &RuleStatus, tags: &TagSet) -> bool {
    !rule.is_current() || rule.alerts.get(tags).is_some_and(|alert| alert.state != AlertState::Firing)
}
