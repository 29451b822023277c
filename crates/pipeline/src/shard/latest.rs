//! Asks a shard's alert nodes for the current values of firing alerts.

use super::{Running, Shard};
use crate::node::LatestRequest;
use model::{Event, Name};
use std::collections::{BTreeMap, BTreeSet};

/// Alert IDs by task.
pub type AlertIds = BTreeMap<Name, BTreeSet<String>>;

impl Shard {
    /// See [`crate::node::Node::latest`].
    pub fn latest(&self, alerts: &AlertIds) -> Vec<Event> {
        let mut events = Vec::new();
        for (id, ids) in alerts {
            let Some(at) = self.position(id) else { continue };
            let Running { task, states, spaces, .. } = &self.tasks[at];
            let zone = task.zone.as_ref().unwrap_or(&self.zone);
            for (at, node) in task.names.iter().enumerate() {
                let (Some(operator), Some(Some(states))) = (&task.operators[at], states.get(at)) else {
                    continue;
                };
                let request = LatestRequest { ids, task: id, node, groups: &self.spaces[spaces[at].0], zone };
                events.extend(operator.node.latest(&**states, &request));
            }
        }
        events
    }
}
