//! Asks `why` of all rules that watch a host.

use super::{Explanation, explain, has_arrivals, suggest, tag_matchers};
use api_types::WhyAll;
use catalog::Status;
use engine::summaries::{GetSummary, Purpose};
use engine::{Engine, TaskError};
use futures::StreamExt;
use model::Time;

/// Tasks that are explained at a time. Each asks all shards.
const CONCURRENT_MAX: usize = 8;

/// Tasks in which a similar value is sought.
const SEARCHED_MAX: usize = 20;

/// Disabled tasks that a note names.
const NAMED_MAX: usize = 10;

/// Explains at most `rules_max` rules.
pub async fn why_all(
    engine: &Engine,
    matchers: &[String],
    at: Option<Time>,
    rules_max: usize,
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

    let mut explained = futures::stream::iter(enabled.clone())
        .map(|id| async move {
            if is_unconcerned(engine, &id, matchers, at).await {
                return None;
            }
            // The task may have been deleted meanwhile.
            explain(engine, &id, matchers, at).await.ok()
        })
        .buffered(CONCURRENT_MAX);

    let mut all = WhyAll::default();
    let mut unchecked = disabled;
    while let Some(explanation) = explained.next().await {
        let Some(Explanation { why, watches }) = explanation else { continue };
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

    all.notes.extend(unchecked_note(unchecked));
    Ok(all)
}

/// Whether a task is known to have had no points that match. That costs much less than an explanation.
async fn is_unconcerned(engine: &Engine, id: &str, matchers: &[String], at: Option<Time>) -> bool {
    let request = GetSummary {
        task: id.to_owned(),
        matchers: matchers.to_vec(),
        at: at.unwrap_or_else(|| engine.options().clock.wall()),
        purpose: Purpose::Explain,
        limit: 1,
    };
    let summary = crate::summary(engine, &request).await;
    let is_complete = engine.running_task(id).is_some() && crate::gaps(engine, &summary).is_empty();
    is_complete && summary.groups.is_empty() && !has_arrivals(&summary)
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
