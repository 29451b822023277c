//! Queries a shard's alert nodes about firing alerts: their current values, and whether their groups still exist.

use super::{RunningTask, Shard};
use crate::node::{
    ExpiringAlert, LatestRequest, ListedIds, LiveRequest, LiveSearch, SearchOutcome, WantedAlerts,
};
use model::{Event, Name};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

/// Alert IDs by task.
pub type AlertIds = BTreeMap<Name, BTreeSet<String>>;

/// By task and alert ID.
pub type ExpiringAlerts = BTreeMap<Name, BTreeMap<String, ExpiringAlert>>;

impl Shard {
    /// See [`crate::node::Node::live`]. All alerts of a failed task count, because it gets no points.
    pub fn live(&self, alerts: &ExpiringAlerts, search: LiveSearch) -> AlertIds {
        let running =
            alerts.iter().filter_map(|(id, alerts)| Some((&self.tasks[self.position(id)?], alerts)));
        running
            .map(|(running, alerts)| (running.task.id.clone(), self.live_of(running, alerts, search)))
            .collect()
    }

    fn live_of(
        &self,
        running: &RunningTask,
        alerts: &BTreeMap<String, ExpiringAlert>,
        search: LiveSearch,
    ) -> BTreeSet<String> {
        if running.failed.is_some() {
            return alerts.keys().cloned().collect();
        }

        let operators = running.task.operators.iter().enumerate();
        let operators: Vec<_> =
            operators.filter_map(|(at, operator)| Some((at, operator.as_ref()?))).collect();
        let spaces: BTreeSet<usize> = operators.iter().map(|(at, _)| running.spaces[*at].0).collect();
        let task_groups: Vec<_> = spaces.into_iter().map(|space| &self.spaces[space]).collect();

        let mut live = BTreeSet::new();
        for (at, operator) in operators {
            let Some(Some(states)) = running.states.get(at) else { continue };
            let groups = &self.spaces[running.spaces[at].0];
            let request =
                LiveRequest { alerts, search, task: &running.task.id, groups, task_groups: &task_groups };
            live.extend(operator.node.live(&**states, &request));
        }
        live
    }

    /// See [`crate::node::Node::latest`].
    pub fn latest(&self, alerts: &AlertIds) -> Vec<Event> {
        alerts.iter().flat_map(|(task, ids)| self.latest_of(task, WantedAlerts::Reminded(ids))).collect()
    }

    /// Like [`Self::latest`], for at most `max` alerts of a task that have no record.
    pub fn unlisted(&self, task: &Name, listed: &ListedIds, max: usize) -> (Vec<Event>, SearchOutcome) {
        let left = Cell::new(max);
        let awaits_point = Cell::new(false);
        let events =
            self.latest_of(task, WantedAlerts::Unlisted { listed, left: &left, awaits_point: &awaits_point });

        let outcome = if left.get() == 0 {
            SearchOutcome::Truncated
        } else if awaits_point.get() || !events.is_empty() {
            SearchOutcome::Incomplete
        } else {
            SearchOutcome::Complete
        };
        (events, outcome)
    }

    fn latest_of(&self, id: &Name, wanted: WantedAlerts<'_>) -> Vec<Event> {
        let Some(at) = self.position(id) else { return Vec::new() };
        let RunningTask { task, states, spaces, .. } = &self.tasks[at];
        let zone = task.zone.as_ref().unwrap_or(&self.zone);

        let mut events = Vec::new();
        for (at, node) in task.names.iter().enumerate() {
            let (Some(operator), Some(Some(states))) = (&task.operators[at], states.get(at)) else {
                continue;
            };
            let request = LatestRequest { wanted, task: id, node, groups: &self.spaces[spaces[at].0], zone };
            events.extend(operator.node.latest(&**states, &request));
        }
        events
    }
}
