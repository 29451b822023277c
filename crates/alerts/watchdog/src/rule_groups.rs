//! The findings about Prometheus rules: one for each store that fails, and one for all rules that fail by themselves.

use crate::finding::{Finding, FindingKind};
use crate::transitions::FiringAlerts;
use engine::rule_files::GroupView;
use engine::{Engine, GetRuleGroups};
use model::{Level, Time};
use pipeline::nodes::rule_group::evaluation::Culprit;
use std::collections::BTreeMap;

/// An evaluation that takes longer than this, and than two intervals, shows that its store hangs.
const SLOW_MIN: i64 = 60_000_000_000;

/// The rules that a message names.
const NAMED_MAX: usize = 3;

pub async fn check(engine: &Engine, firing: &FiringAlerts) -> Vec<Finding> {
    let mut views = engine.rule_groups(GetRuleGroups { task: None, with_alerts: false }).await;
    views.retain(|view| !view.rules.task.shadow);

    let store_name =
        |name: &str| engine.stores().find(name).map_or_else(|_| name.to_owned(), |store| store.name.clone());
    let mut found = findings(&views, store_name, engine::clock::wall());

    // A group whose member has not responded may still fail.
    if views.iter().any(|view| view.status.is_none()) {
        found.extend(still_firing(firing));
    }
    found
}

fn still_firing(firing: &FiringAlerts) -> impl Iterator<Item = Finding> {
    let own = firing.iter().filter(|(id, alert)| {
        matches!(
            FindingKind::of(id, &alert.tags),
            Some(FindingKind::StoreFailing | FindingKind::RulesFailing)
        )
    });
    own.map(|(id, alert)| Finding {
        id: id.clone(),
        tags: alert.tags.clone(),
        level: alert.state.level,
        message: alert.state.message.clone(),
        advice: alert.state.details.clone(),
    })
}

fn findings(views: &[GroupView], store_name: impl Fn(&str) -> String, now: Time) -> Vec<Finding> {
    let mut by_store: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let mut failing_rules = Vec::new();

    for view in views {
        let Some(status) = &view.status else { continue };
        let slow = SLOW_MIN.max(view.rules.interval().saturating_mul(2));
        let mut store_error =
            status.running_since.filter(|since| now - since > slow).map(|_| "it does not respond");

        for (key, rule) in &status.rules {
            // One failure is no outage, however long it stands with a long interval.
            let Some(failure) = rule.failure.as_ref().filter(|failure| failure.since < rule.evaluated_at)
            else {
                continue;
            };
            match failure.fault.culprit {
                Culprit::Store => store_error = store_error.or(Some(&failure.fault.why)),
                Culprit::Rule => {
                    let name = view.rules.name(*key).unwrap_or_default();
                    failing_rules.push(format!("{name} in {}: {}", view.id, failure.fault.why));
                }
            }
        }

        if let Some(why) = store_error {
            by_store.entry(store_name(&view.rules.task.store)).or_default().push(why.to_owned());
        }
    }

    let of_stores = by_store.into_iter().map(|(store, errors)| store_finding(&store, &errors));
    of_stores.chain(rules_finding(&failing_rules)).collect()
}

/// `errors` has one for each group.
fn store_finding(store: &str, errors: &[String]) -> Finding {
    let message =
        format!("the store {store} is failing: {} (rule groups affected: {})", errors[0], errors.len());
    let advice = "check the store and its [[prometheus]] section; until then, the alerts of its rules may neither fire nor resolve";
    Finding::new(FindingKind::StoreFailing, &[("store", store)], Level::Critical, &message, advice)
}

fn rules_finding(failing: &[String]) -> Option<Finding> {
    failing.first()?;
    let mut message = format!("rules are failing: {}", failing[..failing.len().min(NAMED_MAX)].join("; "));
    if failing.len() > NAMED_MAX {
        message.push_str(&format!("; and {} more", failing.len() - NAMED_MAX));
    }
    Some(Finding::new(FindingKind::RulesFailing, &[], Level::Critical, &message, "kapacitor rules list"))
}
