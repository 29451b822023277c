//! Carries what autoscale nodes know of their resources from one run of a task to the next, so that neither an edit nor a
//! restart of the task starts a workload that somebody has set to 0.

use super::Shard;
use super::observed::typed;
use crate::nodes::autoscale::{Autoscale, Memory};
use crate::observation::ScaledResources;
use crate::task::Task;
use model::{TagSet, Time};

/// Nanoseconds after which a task that has not started again is assumed to be deleted.
const STOPPED_MAX: i64 = 31 * 86_400_000_000_000;

impl Shard {
    /// Call it before a task stops or is replaced.
    pub fn remember_scaled(&mut self, id: &str, now: Time) {
        let Some(at) = self.position(id) else { return };
        let Some(observation) = &mut self.observation else { return };
        let running = &mut self.tasks[at];
        let task = running.task.clone();

        let mut resources = Vec::new();
        for (node, autoscale) in autoscale_nodes(&task) {
            let Some(states) = running.states.get_mut(node).and_then(typed::<Memory>) else { continue };
            let counts = states.iter().flat_map(|(_, memory)| memory.last_counts());
            resources.extend(counts.map(|(name, count)| (autoscale.resource_named(name), count)));
        }

        if !resources.is_empty() {
            observation.scaled.retain(|_, scaled| now.saturating_sub(scaled.at) < STOPPED_MAX);
            observation.scaled.insert(task.id.clone(), ScaledResources { at: now, resources });
            observation.is_saved = false;
        }
    }

    /// Gives the remembered resources to the autoscale nodes of a task that has just started.
    pub fn recall_scaled(&mut self, id: &str, now: Time) {
        let Some(at) = self.position(id) else { return };
        let Some(observation) = &mut self.observation else { return };
        let Some(scaled) = observation.scaled.remove(id) else { return };
        observation.is_saved = false;

        let running = self.tasks[at].allocate();
        let task = running.task.clone();
        for (node, autoscale) in autoscale_nodes(&task) {
            let Some(states) = typed::<Memory>(&mut running.states[node]) else { continue };
            for (resource, count) in &scaled.resources {
                let tags = TagSet::new([(&*autoscale.name_tag, &*resource.name)]);
                if autoscale.scales(resource) && task.placement.shard(&tags, self.shards) == self.number {
                    states.get(0).recall(&resource.name, *count, now);
                }
            }
        }
    }
}

fn autoscale_nodes(task: &Task) -> impl Iterator<Item = (usize, &Autoscale)> {
    let nodes = task.graph.nodes.iter().enumerate();
    nodes.filter_map(|(at, node)| Some((at, node.downcast()?)))
}
