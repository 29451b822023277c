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

pub(super) async fn confirm(
    context: &Context<'_>,
    rule: &Rule,
    previous: Option<&RuleStatus>,
    queried: &Queried,
    mut candidates: Vec<&mut Candidate>,
) {
    let assessment = &queried.assessment;
    let slot = context.slot;
    let earlier = previous.and_then(RuleStatus::assessment);
    if earlier.is_some_and(|earlier| earlier.question != assessment.question) {
        return;
    }

    candidates.retain(|candidate| candidate.why.is_none() && candidate.hold.certain_at < slot.time);
    let Some(certain_at) = candidates.iter().map(|candidate| candidate.hold.certain_at).min() else { return };
    let steps = Steps::of_check(certain_at, slot.time, slot.interval);
    let history = history(context, rule, steps, queried.deadline).await;

    for candidate in candidates {
        let identity = identity::of_output(context.group(), rule, &candidate.labels);
        let doubt = match &history {
            Ok(history) => history.check(candidate, &identity).map(|found| doubt_of(&found, assessment)),
            Err(fault) => {
                Some(Doubt::general(format!("a query of earlier results has failed: {}", fault.why)))
            }
        };
        if let Some(doubt) = doubt {
            candidate.consider(&doubt, slot);
        }
    }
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
