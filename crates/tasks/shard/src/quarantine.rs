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
    /// Entries at which a process died.
    suspects: BTreeSet<u64>,
    /// Deaths of tasks and entries that were not run.
    kept: Vec<Crash>,
}

impl<'a> Quarantine<'a> {
    pub fn new(crashes: &'a Crashes, shard: u32) -> Quarantine<'a> {
        let own = crashes.of_shard(shard);
        let heard = crashes.heard.lock().get(&shard).cloned().unwrap_or_default();
        let mut poison = judge(&own, &heard);
        poison.extend(&crashes.writes);
        let suspects = own.iter().chain(&heard).map(|crash| crash.index).collect();
        Quarantine { crashes, shard, poison, suspects, kept: Vec::new() }
    }

    /// Locks a mutex if a process died at the entry. To be held from before the entry is marked until it has run:
    /// of two such entries that run at the same time, both would be blamed for what one of them does.
    pub fn lock_suspect(&self, index: u64) -> Option<MutexGuard<'a, ()>> {
        self.suspects.contains(&index).then(|| self.crashes.suspects.lock())
    }

    /// Marks that the state of a task is being loaded, from the checkpoint before the entry `next`. Returns false if
    /// the task must begin without it.
    pub fn admits_task(&self, next: u64, id: &Name) -> bool {
        let id = key(id);
        self.crashes.marks.begin(self.shard, next, 0);
        self.crashes.marks.task(self.shard, id);
        let is_poison =
            |one: &Poison| matches!(one, Poison::Task { task, index, .. } if *task == id && *index <= next);
        !self.poison.iter().any(is_poison)
    }

    /// Marks that the checkpoint is loaded.
    pub fn loaded(&self) {
        self.crashes.marks.done(self.shard);
    }

    /// Sets the tasks aside that must not run the entry.
    pub fn set_tasks_aside(&mut self, running: &mut RunningShard, index: u64, clock: Time) {
        let shard = self.shard;
        let kept = &mut self.kept;
        self.poison.retain(|poison| match *poison {
            Poison::Task { task, index: from, times } if from <= index => {
                running.set_aside(task, times);
                kept.push(Crash { shard, index: from, task, clock, times, out_of_memory: false });
                // Somebody may have started the task again at a later entry.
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

    /// Sets tasks aside before an entry is run. Returns false if no task may run it.
    pub fn admits(&mut self, running: &mut RunningShard, index: u64, clock: Time) -> bool {
        self.set_tasks_aside(running, index, clock);
        let deaths = self.poison.iter().find_map(|poison| match *poison {
            Poison::Entry { index: at, times } if at == index => Some(times),
            Poison::Write { clock: at, times } if at == clock => Some(times),
            _ => None,
        });

        let shard = self.shard;
        let task = NO_TASK;
        let kept = deaths.map(|times| Crash { shard, index, task, clock, times, out_of_memory: false });
        self.kept.extend(kept);
        deaths.is_none()
    }

    /// Ends the replay, with all entries run.
    pub fn end(mut self) {
        self.crashes.marks.done(self.shard);
        self.crashes.replayed(self.shard, std::mem::take(&mut self.kept));
    }
}

impl Drop for Quarantine<'_> {
    /// A replay that was given up runs nothing any more, so its mark must not stay.
    fn drop(&mut self) {
        self.crashes.marks.done(self.shard);
    }
}
