//! The new shards of a node's state, when their number changes. The placement of a task uses only tags that its stateful nodes
//! group by, so the tags of a group decide its shard.

use crate::group::GroupTable;
use crate::partition::Placement;
use crate::state::{AnyStates, GroupState, States};
use model::TagSet;
use std::any::Any;
use std::marker::PhantomData;

/// One node in each of the new shards.
pub struct AnyTargets<'a> {
    /// By shard: the node's states, and the groups of its input.
    pub(crate) shards: Vec<(&'a mut dyn AnyStates, &'a mut GroupTable)>,
    pub(crate) placement: &'a Placement,
    /// The groups of the node's input in the old shard.
    pub(crate) groups: &'a GroupTable,
    pub(crate) old_shard: u32,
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
        self.at(self.0.placement.shard(tags, self.count()))
    }

    /// Those of one shard, for state that may be in any.
    pub fn any(&mut self) -> &mut States<S> {
        self.at(heir(self.0.placement, self.0.old_shard, self.count()))
    }

    /// Visits the states of all shards.
    pub fn each(&mut self, mut visit: impl FnMut(&mut States<S>)) {
        for shard in 0..self.count() {
            visit(self.at(shard));
        }
    }

    /// Moves the state of each group to its shard. `put` gets the new place and the state.
    pub fn move_groups(&mut self, from: &mut States<S>, put: impl Fn(&mut S, S)) {
        let groups = self.0.groups;
        // Some nodes use the state of group 0 even if there is no such group.
        for number in from.used().into_iter().filter(|number| groups.contains(*number)) {
            let group = groups.get(number);
            let shard = self.0.placement.shard(&group.tags, self.count());
            let table = &mut *self.0.shards[shard as usize].1;
            let is_new = table.find(&group).is_none();
            let moved = table.intern(group);
            if let (Some(idle), Some(before)) = (&mut table.idle, &groups.idle) {
                idle.copy((before, number), moved, is_new);
            }
            put(self.at(shard).get(moved), std::mem::take(from.get(number)));
        }
    }

    /// Those of the shard that gets all points of the task, if there is one.
    pub(crate) fn only(&mut self) -> Option<&mut States<S>> {
        Some(self.at(self.0.placement.fixed_shard(self.count())?))
    }

    fn count(&self) -> u32 {
        self.0.shards.len() as u32
    }

    fn at(&mut self, shard: u32) -> &mut States<S> {
        let states: &mut dyn Any = self.0.shards[shard as usize].0;
        states.downcast_mut().expect("all shards run the same task")
    }
}

/// The new shard, of `shards`, that continues the calls that a task has made in an old one.
pub fn heir(placement: &Placement, old_shard: u32, shards: u32) -> u32 {
    placement.fixed_shard(shards).unwrap_or(old_shard % shards)
}
