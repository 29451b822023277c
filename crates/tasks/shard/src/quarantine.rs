//! Keeps the replay of a shard from running poison (see [`crate::crashes`]).

use crate::crashes::{Crash, Crashes, NO_TASK, Poison, judge, key};
use crate::running::RunningShard;
use model::{Name, Time};
use parking_lot::MutexGuard;
use std::collections::BTreeSet;

pub struct Quarantine<'a> {
    crashes: &'a Crashes,
    shard: u32,
    poison: Vec<Poison>,
    /// Entries at which a process crashed.
    suspects: BTreeSet<u64>,
    /// The crashes of the tasks and entries that were quarantined.
    kept: Vec<Crash>,
}

impl<'a> Quarantine<'a> {
    pub fn new(crashes: &'a Crashes, shard: u32) -> Quarantine<'a> {
        let own = crashes.of_shard(shard);
        let reported = crashes.reported.lock().get(&shard).cloned().unwrap_or_default();
        let mut poison = judge(&own, &reported);
        poison.extend(&crashes.writes);
        let suspects = own.iter().chain(&reported).map(|crash| crash.index).collect();
        Quarantine { crashes, shard, poison, suspects, kept: Vec::new() }
    }

    /// Locks a mutex if a process crashed at the entry. Hold it from before the entry is marked until it has run: if two
    /// such entries ran concurrently, both would be blamed for the next crash.
    pub fn lock_suspect(&self, index: u64) -> Option<MutexGuard<'a, ()>> {
        self.suspects.contains(&index).then(|| self.crashes.suspects.lock())
    }

    /// Marks that the state of a task is being loaded, from the checkpoint before the entry `next`. Returns false if
    /// the task must begin without it.
    pub fn admits_task(&self, next: u64, id: &Name) -> bool {
        let id = key(id);
        self.crashes.marks.begin(self.shard, next, 0);
        self.crashes.marks.task(self.shard, id);
        let is_poison = |poison: &Poison| match *poison {
            Poison::Task { task, index, .. } => task == id && index <= next,
            _ => false,
        };
        !self.poison.iter().any(is_poison)
    }

    /// Marks that the checkpoint is loaded.
    pub fn loaded(&self) {
        self.crashes.marks.done(self.shard);
    }

    /// Quarantines the tasks that must not run the entry.
    pub fn set_tasks_aside(&mut self, running: &mut RunningShard, index: u64, clock: Time) {
        let shard = self.shard;
        let kept = &mut self.kept;
        self.poison.retain(|poison| match *poison {
            Poison::Task { task, index: from, times } if from <= index => {
                running.set_aside(task, times);
                kept.push(Crash { shard, index: from, task, clock, times, out_of_memory: false });
                // Applies only once, because a later entry may restart the task.
                false
            }
            Poison::TaskAtWrite { task, clock: at, times } if at == clock => {
                running.set_aside(task, times);
                kept.push(Crash { shard, index, task, clock, times, out_of_memory: false });
                false
            }
            _ => true,
        });
    }

    /// Quarantines tasks before an entry is run. Returns false if no task may run it.
    pub fn admits(&mut self, running: &mut RunningShard, index: u64, clock: Time) -> bool {
        self.set_tasks_aside(running, index, clock);
        let crash_count = self.poison.iter().find_map(|poison| match *poison {
            Poison::Entry { index: at, times } if at == index => Some(times),
            Poison::Write { clock: at, times } if at == clock => Some(times),
            _ => None,
        });
        let Some(times) = crash_count else { return true };

        self.kept.push(Crash { shard: self.shard, index, task: NO_TASK, clock, times, out_of_memory: false });
        false
    }

    /// Ends the replay, with all entries run.
    pub fn end(mut self) {
        self.crashes.marks.done(self.shard);
        self.crashes.replayed(self.shard, std::mem::take(&mut self.kept));
    }
}

impl Drop for Quarantine<'_> {
    /// Clears the mark of an abandoned replay, which would be blamed for a later crash.
    fn drop(&mut self) {
        self.crashes.marks.done(self.shard);
    }
}
