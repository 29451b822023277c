//! A Prometheus rule that has moved, or whose alerts have other IDs now, is pending again. Its old alerts must last until it
//! fires, unless its results lack them.

use super::evidence::Candidate;
use crate::host::Host;
use crate::host::queries::GetRuleGroups;
use crate::membership::Membership;
use futures::future::join_all;
use model::{Name, TagSet};
use pipeline::nodes::rule_group::status::{GroupStatus, RuleStatus};
use prometheus_rules::RuleKey;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A running rule with the name of a candidate's rule.
struct Namesake {
    group: Name,
    key: RuleKey,
    time_to_fire: Duration,
}

/// Gives each alert of a rule the time in which a successor could fire.
pub async fn find(host: &Host, membership: &dyn Membership, candidates: &mut [Candidate]) {
    let namesakes = namesakes(host, candidates);
    let groups: BTreeSet<&Name> = namesakes.values().flatten().map(|namesake| &namesake.group).collect();
    let requests: Vec<_> = groups
        .into_iter()
        .map(|group| GetRuleGroups { task: Some(group.clone()), with_alerts: true })
        .collect();
    let responses =
        join_all(requests.iter().map(|request| host.gather_rule_groups(membership, request))).await;
    let statuses: BTreeMap<Name, GroupStatus> = responses.into_iter().flatten().collect();

    for Candidate { orphan, rule, expiry } in candidates {
        let Some(alert) = rule else { continue };
        let may_continue = |Namesake { group, key, .. }: &&Namesake| {
            // With an expiry, a result of its own group has already lacked the alert.
            let has_expired_there = expiry.is_some() && *group == orphan.key.task;
            let status = statuses.get(group).and_then(|status| status.rules.get(key));
            !has_expired_there && !status.is_some_and(|status| lacks(status, &alert.tags))
        };

        let successors = namesakes.get(&alert.name).into_iter().flatten().filter(may_continue);
        alert.time_to_fire = successors.map(|successor| successor.time_to_fire).max().unwrap_or_default();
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
            let Some(namesakes) = found.get_mut(rule.name()) else { continue };
            let nanos = rule.pending_period().saturating_add(rules.interval());
            let time_to_fire = Duration::from_nanos(nanos.unsigned_abs());
            namesakes.push(Namesake { group: group.clone(), key, time_to_fire });
        }
    }
    found
}

fn lacks(rule: &RuleStatus, tags: &TagSet) -> bool {
    rule.is_current() && !rule.alerts.contains_key(tags)
}
