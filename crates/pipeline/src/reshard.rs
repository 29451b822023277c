//! Moves the state of tasks to another number of shards. The placement of a task uses only tags that its stateful nodes group
//! by, so the tags of a group decide its new shard.

use crate::group::GroupTable;
use crate::shard::Shard;
use crate::state::{AnyStates, GroupState, States};
use crate::task::Task;
use model::{Name, TagSet, Time};
use std::any::Any;
use std::marker::PhantomData;

/// One node in each of the new shards.
pub struct AnyTargets<'a> {
    shards: &'a mut [Shard],
    task: &'a Task,
    /// The task's slot in each shard.
    slots: &'a [usize],
    node: usize,
    /// The groups of the node's input in the old shard.
    groups: &'a GroupTable,
    old_shard: u32,
}

/// The states of one node in each of the new shards.
pub struct Targets<'a, S>(AnyTargets<'a>, PhantomData<S>);

impl<'a> AnyTargets<'a> {
    pub(crate) fn typed<S>(self) -> Targets<'a, S> {
        Targets(self, PhantomData)
    }
}

impl<S: GroupState> Targets<'_, S> {
    /// Those of the shard that gets the points with these tags.
    pub fn of(&mut self, tags: &TagSet) -> &mut States<S> {
        self.at(self.shard_of(tags))
    }

    /// Those of one shard, for state that may be in any.
    pub fn any(&mut self) -> &mut States<S> {
        self.at(heir(self.0.task, self.0.old_shard, self.0.shards.len() as u32) as usize)
    }

    /// Visits the states of all shards.
    pub fn each(&mut self, mut visit: impl FnMut(&mut States<S>)) {
        (0..self.0.shards.len()).for_each(|shard| visit(self.at(shard)));
    }

    /// Moves the state of each group to its shard. `put` gets the new place and the state.
    pub fn move_groups(&mut self, from: &mut States<S>, put: impl Fn(&mut S, S)) {
        let groups = self.0.groups;
        // Some nodes use the state of group 0 even if there is no such group.
        for number in from.used().into_iter().filter(|number| groups.contains(*number)) {
            let group = groups.get(number);
            let at = self.shard_of(&group.tags);
            let shard = &mut self.0.shards[at];
            let space = shard.tasks[self.0.slots[at]].spaces[self.0.node].0;
            let moved = shard.spaces[space].intern(group);
            put(self.at(at).get(moved), std::mem::take(from.get(number)));
        }
    }

    /// Those of the shard that gets all points of the task, if there is one.
    pub(crate) fn only(&mut self) -> Option<&mut States<S>> {
        let shard = self.0.task.placement.fixed_shard(self.0.shards.len() as u32)?;
        Some(self.at(shard as usize))
    }

    fn shard_of(&self, tags: &TagSet) -> usize {
        self.0.task.placement.shard(tags, self.0.shards.len() as u32) as usize
    }

    fn at(&mut self, shard: usize) -> &mut States<S> {
        let running = &mut self.0.shards[shard].tasks[self.0.slots[shard]];
        let states: &mut dyn AnyStates =
            running.states[self.0.node].as_deref_mut().expect("it is an operator");
        (states as &mut dyn Any).downcast_mut().expect("all shards run the same task")
    }
}

/// The new shard, of `shards`, that continues the calls that a task has made in an old one.
pub fn heir(task: &Task, old_shard: u32, shards: u32) -> u32 {
    task.placement.fixed_shard(shards).unwrap_or(old_shard % shards)
}

impl Shard {
    /// Moves all tasks into `shards`, which must be saved and loaded before they run. Groups count as seen at `clock`.
    ///
    /// Returns the tasks whose state was dropped, because an earlier call has moved another run of them.
    pub fn move_into(mut self, shards: &mut [Shard], clock: Time) -> Vec<Name> {
        self.free_series();
        let mut dropped = Vec::new();
        for running in self.tasks.iter_mut() {
            let task = &running.task;
            match shards[0].definition(&task.id) {
                Some(definition) if *definition != *running.definition => {
                    dropped.push(task.id.clone());
                    continue;
                }
                Some(_) => {}
                None => shards.iter_mut().for_each(|shard| {
                    shard.start(task.clone(), running.definition.clone(), running.restored.clone());
                    let idle = shard.spaces.iter_mut().filter_map(|space| space.idle.as_mut());
                    idle.for_each(|idle| idle.set_now(clock));
                }),
            }
            if task.placement.fixed_shard(self.shards).is_some_and(|home| home != self.number) {
                continue;
            }
            let slots: Vec<usize> = shards.iter().filter_map(|shard| shard.position(&task.id)).collect();
            for (node, (operator, states)) in task.operators.iter().zip(&mut running.states).enumerate() {
                let (Some(operator), Some(states)) = (operator, states) else { continue };
                let groups = &self.spaces[running.spaces[node].0];
                let targets =
                    AnyTargets { shards, task, slots: &slots, node, groups, old_shard: self.number };
                operator.node.reshard(&mut **states, targets);
            }
        }
        dropped
    }
}
