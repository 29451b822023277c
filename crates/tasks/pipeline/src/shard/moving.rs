//! Moves the tasks of a shard to another number of shards.

use super::Shard;
use crate::group::GroupTable;
use crate::observation::StoppedTask;
use crate::reshard::AnyTargets;
use crate::state::AnyStates;
use model::{Name, Time};
use std::collections::BTreeMap;

impl Shard {
    /// Moves all tasks into `shards`, which must be saved and loaded before they run. A group without a record of its last
    /// point counts as seen at `clock`.
    ///
    /// Returns the tasks whose state was dropped, because an earlier call has moved another run of them.
    pub fn move_into(mut self, shards: &mut [Shard], clock: Time) -> Vec<Name> {
        self.free_series();
        if let Some(own) = &self.observation {
            for shard in shards.iter_mut() {
                let observation = shard.observation.get_or_insert_default();
                for (task, stopped) in &own.stopped {
                    let merged = observation.stopped.entry(task.clone());
                    let merged =
                        merged.or_insert_with(|| StoppedTask { at: stopped.at, groups: BTreeMap::new() });
                    for (deadman, groups) in &stopped.groups {
                        merged.groups.entry(*deadman).or_default().extend(groups.clone());
                    }
                }
                for (task, scaled) in &own.scaled {
                    let merged = observation.scaled.entry(task.clone());
                    let merged =
                        merged.and_modify(|merged| merged.resources.extend(scaled.resources.clone()));
                    merged.or_insert_with(|| scaled.clone());
                }
                // All shards have logged the same ones.
                observation.retirements.clone_from(&own.retirements);
            }
        }

        let mut dropped = Vec::new();
        for running in self.tasks.iter_mut() {
            let task = &running.task;
            match shards[0].definition(&task.id) {
                Some(definition) if *definition != *running.definition => {
                    dropped.push(task.id.clone());
                    continue;
                }
                Some(_) => {}
                None => {
                    for shard in shards.iter_mut() {
                        shard.start(task.clone(), running.definition.clone(), running.restored.clone());
                        // The nodes have had their first tick.
                        let slot = shard.position(&task.id).expect("the task was just started");
                        for states in shard.tasks[slot].states.iter_mut().flatten() {
                            states.cancel_tick();
                        }

                        let idle = shard.spaces.iter_mut().filter_map(|space| space.idle.as_mut());
                        for idle in idle {
                            idle.set_now(clock);
                        }
                    }
                }
            }

            if task.placement.fixed_shard(self.shards).is_some_and(|home| home != self.number) {
                continue;
            }

            for (node, (operator, states)) in task.operators.iter().zip(&mut running.states).enumerate() {
                let (Some(operator), Some(states)) = (operator, states) else { continue };
                let targets = AnyTargets {
                    shards: shards.iter_mut().map(|shard| shard.target(&task.id, node)).collect(),
                    placement: &task.placement,
                    groups: &self.spaces[running.spaces[node].0],
                    old_shard: self.number,
                };
                operator.node.reshard(&mut **states, targets);
            }
        }
        dropped
    }

    /// The states of an operator, and the groups of its input.
    fn target(&mut self, task: &str, node: usize) -> (&mut dyn AnyStates, &mut GroupTable) {
        let slot = self.position(task).expect("the task was started");
        let running = self.tasks[slot].allocate();
        let states = running.states[node].as_deref_mut().expect("an operator has states");
        (states, &mut self.spaces[running.spaces[node].0])
    }
}
