//! Tells the source of a rule group what its alert nodes have decided, and reports its status.

use super::observed::typed;
use super::{RunningTask, Shard};
use crate::group::Group;
use crate::nodes::alert::{Alert, Standing, standing};
use crate::nodes::rule_group::SourceState;
use crate::nodes::rule_group::status::{AlertState, GroupStatus};
use crate::state::States;
use model::Name;
use std::any::Any;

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

        let groups = &self.spaces[running.spaces[source].1];
        for (node, states) in running.task.graph.nodes[source + 1..].iter().zip(below) {
            let key = node.downcast::<Alert>().and_then(|alert| alert.rule.as_ref()).map(|rule| rule.key);
            let (Some(rule), Some(states)) = (key.and_then(|key| state.status.rules.get_mut(&key)), states)
            else {
                continue;
            };

            for (tags, alert) in &mut rule.alerts {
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
        }
    }

    /// The rule groups that this shard evaluates, by the IDs of their tasks.
    pub fn rule_groups(&self) -> impl Iterator<Item = (&Name, &GroupStatus)> {
        self.tasks.iter().filter_map(|running| Some((&running.task.id, running.rule_status()?)))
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
