//! Confirms the changes of a result with the store's own history, and holds those that it contradicts.

use super::context::{Context, Queried};
use super::doubt::{Candidate, Doubt};
use super::history::{Disagreement, History, Steps};
use pipeline::rule_state::assessment::{Assessment, WARNING_DOUBT_MAX};
use pipeline::rule_state::evaluation::Fault;
use pipeline::rule_state::status::RuleStatus;
use prometheus_rules::Rule;
use prometheus_rules::identity::{self, Identifier};
use tokio::time::Instant;

/// How far a check looks behind the last result, in nanoseconds. Samples that arrive late change what the store says about that
/// result itself.
const LEAD: i64 = 60_000_000_000;

/// A second, costlier check looks as far as PromQL does, for samples that arrive minutes late.
const LOOKBACK: i64 = 5 * LEAD;

pub(super) async fn confirm(
    context: &Context<'_>,
    rule: &Rule,
    previous: Option<&RuleStatus>,
    queried: &Queried,
    mut candidates: Vec<&mut Candidate>,
) {
    let assessment = &queried.assessment;
    let slot = context.slot;
    candidates.retain(|candidate| candidate.why.is_none() && candidate.hold.certain_at < slot.time);

    // An edit changes the past too, so it explains a disagreement, unless that has begun before.
    if let Some(previous) = previous
        && previous.assessment().is_some_and(|earlier| earlier.question != assessment.question)
    {
        candidates.retain(|candidate| previous.hold(&candidate.tags).is_some());
    }

    let mut found = disagreements(context, rule, &candidates, LEAD, queried.deadline).await;
    let has_forgotten =
        |found: &Disagreements| found.iter().flatten().any(|found| *found == Some(Disagreement::Forgotten));
    if has_forgotten(&found) && assessment.warning.is_none() {
        found = disagreements(context, rule, &candidates, LOOKBACK, queried.deadline).await;
        if has_forgotten(&found) {
            context.store.routes.leave_replica("it lacks the data of earlier results");
        }
    }

    for (at, candidate) in candidates.into_iter().enumerate() {
        let doubt = match &found {
            Ok(found) => found[at].as_ref().map(|found| doubt_of(found, assessment)),
            Err(fault) => {
                Some(Doubt::general(format!("a query of earlier results has failed: {}", fault.why)))
            }
        };
        if let Some(doubt) = doubt {
            candidate.consider(&doubt, slot);
        }
    }
}

/// One entry for each candidate.
type Disagreements = Result<Vec<Option<Disagreement>>, Fault>;

/// Looks back to `lead` nanoseconds before the last certain results.
async fn disagreements(
    context: &Context<'_>,
    rule: &Rule,
    candidates: &[&mut Candidate],
    lead: i64,
    deadline: Instant,
) -> Disagreements {
    let Some(certain_at) = candidates.iter().map(|candidate| candidate.hold.certain_at).min() else {
        return Ok(Vec::new());
    };

    let steps = Steps::of_check(certain_at.saturating_sub(lead), context.slot.time, context.slot.interval);
    let history = history(context, rule, steps, deadline).await?;
    let check = |candidate: &&mut Candidate| {
        history.check(candidate, &identity::of_output(context.group(), rule, &candidate.labels))
    };
    Ok(candidates.iter().map(check).collect())
}

fn doubt_of(disagreement: &Disagreement, assessment: &Assessment) -> Doubt {
    if let Some(warning) = &assessment.warning {
        return Doubt { limit: Some(WARNING_DOUBT_MAX), ..Doubt::general(warning.reason()) };
    }
    Doubt::general(match disagreement {
        Disagreement::Forgotten => {
            "the store lacks the data of earlier results, as if it were empty or another replica"
        }
        Disagreement::OtherReplica => {
            "two queries had different results, as if they reached different replicas"
        }
    })
}

/// What the rule's expression has returned at some steps.
pub(super) async fn history(
    context: &Context<'_>,
    rule: &Rule,
    steps: Steps,
    deadline: Instant,
) -> Result<History, Fault> {
    let series = steps.ask(context, &rule.expr, deadline).await?;
    let identifier = Identifier::new(context.group(), rule, context.for_templates());
    Ok(History::new(steps, series, |labels| identifier.of_series(labels)))
}
