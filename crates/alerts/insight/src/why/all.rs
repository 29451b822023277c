//! Asks `why` of all rules that watch a host.

use super::{Explanation, RuleScope, explain, suggest, tag_matchers};
use api_types::WhyAll;
use catalog::Status;
use engine::{Engine, TaskError};
use futures::StreamExt;
use model::Time;
use pipeline::Task;

/// Tasks that are explained at a time. Each asks all shards.
const CONCURRENT_MAX: usize = 8;

/// Tasks in which a similar value is sought.
const SEARCHED_MAX: usize = 20;

/// Disabled tasks that a note names.
const NAMED_MAX: usize = 10;

/// With more alerting Prometheus rules, the store is asked only about those that are named. Each rule needs a few queries.
const ASKED_RULES_MAX: usize = 300;

/// Explains at most `rules_max` tasks. `scope` selects among the rules of Prometheus rule groups.
pub async fn why_all(
    engine: &Engine,
    matchers: &[String],
    at: Option<Time>,
    rules_max: usize,
    scope: RuleScope,
) -> Result<WhyAll, TaskError> {
    let parsed = tag_matchers(matchers)?;
    if parsed.is_empty() {
        return Err(TaskError::Invalid("give a task, or a matcher such as host=db1".to_owned()));
    }

    let mut enabled = Vec::new();
    let mut disabled = Vec::new();
    for task in engine.catalog().tasks() {
        match task.status {
            Status::Enabled => enabled.push(task.id.to_string()),
            Status::Disabled => disabled.push(task.id.to_string()),
        }
    }
    enabled.retain(|id| engine.running_task(id).is_none_or(|task| !task.alerts.is_empty()));

    let groups =
        enabled.iter().filter_map(|id| engine.running_task(id)).filter(|task| task.rule_group().is_some());
    let rule_count: usize = groups.map(|task| task.alerts.len()).sum();
    let names_rule = parsed.iter().any(|(name, _)| name == "alertname");
    let scope = if rule_count > ASKED_RULES_MAX && !names_rule { RuleScope::Active } else { scope };

    let mut candidates = enabled.clone();
    if let Some(watchers) = engine.watchers(matchers).await {
        // The shards know only those series of a rule group that have had an alert.
        let is_known = |task: &Task| task.rule_group().is_none() || scope == RuleScope::Active;
        candidates.retain(|id| {
            watchers.contains(id) || engine.running_task(id).is_none_or(|task| !is_known(&task))
        });
    }

    let mut explained = futures::stream::iter(candidates)
        .map(|id| async move { explain(engine, &id, matchers, at, scope).await })
        .buffered(CONCURRENT_MAX);

    let mut all = WhyAll::default();
    let mut unchecked = disabled;
    while let Some(explanation) = explained.next().await {
        // The task may have been deleted meanwhile.
        let Ok(Explanation { why, watches }) = explanation else { continue };
        match watches {
            Some(true) if all.rules.len() == rules_max => {
                all.notes.push(format!("These are the first {rules_max} rules. kapacitor why lists all."));
                break;
            }
            Some(true) => all.rules.push(why),
            Some(false) => {}
            None => unchecked.push(why.task),
        }
    }

    if all.rules.is_empty() {
        all.notes.push(format!("No running rule has had points with {}.", matchers.join(" ")));
        let at = at.unwrap_or_else(|| engine.options().clock.wall());
        for task in enabled.iter().take(SEARCHED_MAX) {
            let similar = suggest::similar_values(engine, task, &parsed, at).await;
            if !similar.is_empty() {
                all.notes.extend(similar);
                break;
            }
        }
    }

    if scope == RuleScope::Active && !engine.stores().0.is_empty() {
        all.notes.push(
            "Prometheus rules are listed only while they have an alert. kapacitor why RULE asks their store."
                .to_owned(),
        );
    }

    all.notes.extend(unchecked_note(unchecked));
    Ok(all)
}

fn unchecked_note(mut tasks: Vec<String>) -> Option<String> {
    tasks.first()?;
    tasks.sort();
    let rest = if tasks.len() > NAMED_MAX {
        format!(" and {} more", tasks.len() - NAMED_MAX)
    } else {
        String::new()
    };
    tasks.truncate(NAMED_MAX);
    Some(format!(
        "These tasks may watch it too, but are not running or have no complete records: {}{rest}.",
        tasks.join(", ")
    ))
}
