//! Tells the source of a rule group what its alert nodes have decided, and reports its status.

use super::observed::typed;
use super::{RunningTask, Shard};
use crate::group::Group;
use crate::node::{Call, Request, RulesRequest};
use crate::nodes::alert::{Alert, Standing, standing};
use crate::nodes::rule_group::SourceState;
use crate::rule_state::evaluation::Fault;
use crate::rule_state::status::{AlertState, Failure, GroupStatus, RuleStatus};
use crate::state::States;
use model::Name;
use prometheus_rules::results::selector;
use std::any::Any;
use std::sync::Arc;

impl Shard {
    /// Call it after each response. The source keeps an absent alert until its node has ended it.
    pub(super) fn update_rule_alerts(&mut self, at: usize) {
        let running = &mut self.tasks[at];
        let Some((source, _)) = running.task.rules else { return };
        let Some((above, below)) = running.states.split_at_mut_checked(source + 1) else { return };
        let Some(state) = typed::<SourceState>(&mut above[source]).and_then(|states| states.peek_mut(0))
        else {
            return;
        };

        let time = state.status.running_since.or(state.status.evaluated_at);
        let groups = &self.spaces[running.spaces[source].1];
        for (node, states) in running.task.graph.nodes[source + 1..].iter().zip(below) {
            let key = node.downcast::<Alert>().and_then(|alert| alert.rule.as_ref()).map(|rule| rule.key);
            let (Some(rule), Some(states)) = (key.and_then(|key| state.status.rules.get_mut(&key)), states)
            else {
                continue;
            };

            // A node that an edit has reset knows an alert only from its next point.
            if rule.succeeded_at != time {
                continue;
            }

            let assessment = rule.remarks.assessment();
            for (tags, alert) in &mut rule.alerts {
                if assessment.is_some_and(|assessment| assessment.held.contains_key(tags)) {
                    continue;
                }

                let group = groups.find(&Group { tags: tags.clone(), name: None });
                alert.state = match group.map_or(Standing::Ok, |group| standing(&**states, group)) {
                    Standing::Ok => AlertState::Inactive,
                    Standing::Firing => AlertState::Firing,
                    Standing::Pending { since } => {
                        alert.active_at = since;
                        AlertState::Pending
                    }
                };
            }
            report_unraised_alert(rule);
        }
    }

    /// Adds to a call from a checkpoint what is not stored with it.
    pub fn complete_call(&self, call: &mut Call) {
        if let Request::Rules(RulesRequest::Evaluate { previous, .. }) = &mut call.request
            && let Some(status) = self.position(&call.task).and_then(|at| self.tasks[at].rule_status())
        {
            *previous = Arc::new(status.clone());
        }
    }

    /// The rule groups that this shard evaluates, by the IDs of their tasks.
    pub fn rule_groups(&self) -> impl Iterator<Item = (&Name, &GroupStatus)> {
        self.tasks.iter().filter_map(|running| Some((&running.task.id, running.rule_status()?)))
    }
}

/// A series of the result that is neither pending nor firing shows an error in one of the rule's nodes.
fn report_unraised_alert(rule: &mut RuleStatus) {
    let mut present = rule.alerts.values().filter(|alert| alert.absent_since.is_none());
    if let Some(alert) = present.find(|alert| alert.state == AlertState::Inactive) {
        let labels = selector(&alert.latest.labels);
        let fault =
            Fault::of_rule(format!("the alert {labels} was not raised: see the errors of the group's task"));
        rule.failure = Some(Failure { fault, since: alert.active_at });
    }
}

impl RunningTask {
    fn rule_status(&self) -> Option<&GroupStatus> {
        let (source, _) = self.task.rules.as_ref()?;
        let states: &dyn Any = self.states.get(*source)?.as_deref()?;
        let states: &States<SourceState> = states.downcast_ref()?;
        states.iter().next().map(|(_, state)| &state.status)
    }
}
