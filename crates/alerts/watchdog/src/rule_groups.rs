//! The findings about Prometheus rules and their stores.

use crate::finding::{Finding, FindingKind};
use crate::transitions::FiringAlerts;
use engine::Engine;
use engine::status::{Problem, Subject};
use model::Level;

const KINDS: [FindingKind; 3] =
    [FindingKind::StoreFailing, FindingKind::RulesFailing, FindingKind::RulesHolding];

pub async fn check(engine: &Engine, firing: &FiringAlerts) -> Vec<Finding> {
    let views = engine.live_rule_groups().await;
    let mut found: Vec<Finding> = engine.rule_problems(&views).iter().filter_map(finding).collect();

    // A group whose member has not responded may still fail.
    if views.iter().any(|view| view.status.is_none()) {
        found.extend(still_firing(firing));
    }
    found
}

fn finding(problem: &Problem) -> Option<Finding> {
    let (kind, tag, level) = match problem.subject.as_ref()? {
        Subject::StoreFailing(store) => {
            (FindingKind::StoreFailing, Some(("store", store.as_str())), Level::Critical)
        }
        Subject::RulesFailing => (FindingKind::RulesFailing, None, Level::Critical),
        Subject::RulesHolding => (FindingKind::RulesHolding, None, Level::Warning),
        _ => return None,
    };
    Some(Finding::new(kind, tag.as_slice(), level, &problem.what, &problem.advice))
}

fn still_firing(firing: &FiringAlerts) -> impl Iterator<Item = Finding> {
    let own = firing
        .iter()
        .filter(|(id, alert)| FindingKind::of(id, &alert.tags).is_some_and(|kind| KINDS.contains(&kind)));
    own.map(|(id, alert)| Finding {
        id: id.clone(),
        tags: alert.tags.clone(),
        level: alert.state.level,
        message: alert.state.message.clone(),
        advice: alert.state.details.clone(),
    })
}
