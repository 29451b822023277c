//! Problems of Prometheus rules and of their stores.

use super::format::warning;
use crate::{Problem, Subject};

/// The rules that a problem names.
const NAMED_MAX: usize = 3;

/// `errors` has one for each rule group.
pub fn failing_store(store: &str, errors: &[String]) -> Option<Problem> {
    let what =
        format!("the store {store} is failing: {} (rule groups affected: {})", errors.first()?, errors.len());
    let advice = "check the store and its [[prometheus]] section; until then, the alerts of its rules may neither fire nor resolve";
    Some(warning(what, advice).about(Subject::StoreFailing(store.to_owned())))
}

/// Each string names a rule and its error.
pub fn failing_rules(rules: &[String]) -> Option<Problem> {
    let what = format!("rules are failing: {}", first_few(rules)?);
    Some(warning(what, "kapacitor rules list").about(Subject::RulesFailing))
}

/// Each string names a rule, and says what it holds.
pub fn holding_rules(rules: &[String]) -> Option<Problem> {
    let what = format!("results of rules are in doubt: {}", first_few(rules)?);
    Some(
        warning(
            what,
            "see kapacitor rules list; a hold ends within 15 minutes, unless a recording rule keeps failing",
        )
        .about(Subject::RulesHolding),
    )
}

fn first_few(rules: &[String]) -> Option<String> {
    rules.first()?;
    let mut text = rules[..rules.len().min(NAMED_MAX)].join("; ");
    if rules.len() > NAMED_MAX {
        text.push_str(&format!("; and {} more", rules.len() - NAMED_MAX));
    }
    Some(text)
}
