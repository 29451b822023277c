//! Entries of the shards' logs that end the process, so-called poison entries. The next start recognises them,
//! and keeps the task that dies of them from running them again.
//!
//! While a shard works on an entry, [`Marks`] hold the entry and the task that runs it. They outlive the
//! process, so the next one counts what the last one died of before it replays anything. An entry that is run
//! again and passes was innocent, and its count is dropped: a kill or a power cut by chance costs nobody a task.
//! Entries with a death run one at a time, so that a second one leaves no doubt about which it was.

use crate::saved::SavedShard;
use model::Name;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use store::{Batch, DataDir, Family, Mark, Marks, State};

/// Deaths with a task at one entry after which the task is set aside.
const AT_ENTRY_MAX: u32 = 2;

/// Deaths with a task at any entries, without a finished replay in between, after which it is set aside. Only
/// those count that the kernel caused for lack of memory: memory that fills slowly is full at another entry each
/// time. Without this condition, somebody who kills a long replay would cost a task that is often at work.
const OF_TASK_MAX: u32 = 3;

/// Key of the crashes in the family of checkpoints, where no shard has such a number.
const CRASHES: &[u8] = b"crashes";

/// Key of the number of processes that the kernel had ended for lack of memory when the last one started.
const OUT_OF_MEMORY_KILLS: &[u8] = b"out-of-memory-kills";

/// Entries that were skipped, of which the bytes are kept.
const KEPT_MAX: u64 = 100;

/// Stands for the entry itself where a task is named.
pub(crate) const NO_TASK: u64 = 0;

/// Deaths of the process at one place.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Crash {
    pub shard: u32,
    /// The entry of its log.
    pub index: u64,
    /// The [`key`] of the task that ran it; 0 when none did.
    pub task: u64,
    /// The clock of the entry. The entries that one write leaves in several local logs share it.
    pub clock: i64,
    /// Number of deaths.
    pub times: u32,
    /// The kernel has ended a process for lack of memory meanwhile.
    pub out_of_memory: bool,
}

/// A task or an entry that must not run again, with the number of deaths that it caused.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Poison {
    /// A task, from an entry on.
    Task {
        /// Its [`key`].
        task: u64,
        index: u64,
        times: u32,
    },
    /// A task, from the entry of a write on.
    TaskAtWrite { task: u64, clock: i64, times: u32 },
    /// An entry, by any task.
    Entry { index: u64, times: u32 },
    /// The entries of a write, by any task.
    Write { clock: i64, times: u32 },
}

/// The deaths that are known, and the marks of what runs now.
pub struct Crashes {
    pub(crate) marks: Marks,
    state: Arc<State>,
    /// Keeps the bytes of entries that were skipped.
    folder: PathBuf,
    /// Deaths of this member's processes.
    own: Mutex<Vec<Crash>>,
    /// Writes that were poison when the process started, for all tasks or one.
    pub(crate) writes: Vec<Poison>,
    /// Deaths that the other members reported when this one came to lead the shard.
    pub(crate) heard: Mutex<BTreeMap<u32, Vec<Crash>>>,
    /// Locked while an entry runs at which a process died.
    pub(crate) suspects: Mutex<()>,
    skipped: AtomicU64,
}

/// The number that stands for a task in a mark; never 0.
pub fn key(task: &Name) -> u64 {
    xxhash_rust::xxh3::xxh3_64(task.as_bytes()).max(1)
}

impl Crashes {
    /// Reads what the last process died of, and counts it durably. `kills` are the processes that the kernel has
    /// ended for lack of memory since the machine started.
    pub fn open(data_dir: &DataDir, state: Arc<State>, shards: u32, kills: u64) -> Result<Crashes, String> {
        let (marks, found) = match Marks::open(data_dir.path(), shards) {
            Ok(opened) => opened,
            Err(error) => {
                tracing::warn!(%error, "an entry that crashes the process will not be recognised at the next start");
                (Marks::in_memory(shards).map_err(text)?, Vec::new())
            }
        };

        let saved = state.get(Family::Checkpoints, CRASHES).map_err(text)?;
        let saved: Vec<Crash> = saved.and_then(|bytes| postcard::from_bytes(&bytes).ok()).unwrap_or_default();
        let out_of_memory = lacked_memory(&state, kills).map_err(text)?;
        let mut own = saved.clone();

        // Nothing that ran is to blame when somebody killed the process, or the machine lost its power.
        let is_own_fault = out_of_memory || marks.ended_by_fault();
        for mark in found.into_iter().filter(|_| is_own_fault) {
            let Mark { shard, index, task, clock } = mark;
            let crash = Crash { shard, index, task, clock, times: 1, out_of_memory };
            tracing::warn!(
                shard = crash.shard,
                index = crash.index,
                "the previous process crashed while processing this log entry; whatever crashes it there again is quarantined"
            );
            add(&mut own, crash);
        }

        own.retain(|crash| !is_saved(&state, crash));
        let crashes = Crashes {
            writes: [judge_writes(&own), judge_tasks_at_writes(&own)].concat(),
            marks,
            state,
            folder: data_dir.set_aside_dir(),
            own: Mutex::new(saved),
            heard: Mutex::default(),
            suspects: Mutex::default(),
            skipped: AtomicU64::new(0),
        };
        crashes.change(|known| *known = own).map_err(text)?;
        crashes.marks.clear();
        crashes.marks.watch_faults();
        Ok(crashes)
    }

    /// Entries that were skipped since the process started.
    pub fn skipped(&self) -> u64 {
        self.skipped.load(Relaxed)
    }

    /// The deaths of this member at a shard that still matter, for the member that comes to lead it.
    pub fn of_shard(&self, shard: u32) -> Vec<Crash> {
        let own = self.own.lock();
        own.iter().filter(|crash| crash.shard == shard && !is_saved(&self.state, crash)).copied().collect()
    }

    /// Learns the deaths of the other members at a shard.
    pub fn hear(&self, shard: u32, crashes: Vec<Crash>) {
        self.heard.lock().insert(shard, crashes);
    }

    /// Forgets the deaths in a shard whose log was replayed to its end, except those of what was `kept` from
    /// running.
    pub(crate) fn replayed(&self, shard: u32, kept: Vec<Crash>) {
        let changed = self.change(|own| {
            own.retain(|crash| crash.shard != shard);
            // The next replay may come before the next checkpoint. It must skip the same.
            own.extend(kept);
        });
        if let Err(error) = changed {
            tracing::warn!(shard, %error, "cannot record that the log of the shard was replayed");
        }
    }

    /// Changes the deaths of this member durably. Threads that replay different shards take turns.
    fn change(&self, change: impl FnOnce(&mut Vec<Crash>)) -> store::Result<()> {
        let mut own = self.own.lock();
        let mut crashes = own.clone();
        change(&mut crashes);
        if *own != crashes {
            let mut batch = Batch::new();
            let bytes = postcard::to_allocvec(&crashes).expect("plain values always encode");
            batch.put(Family::Checkpoints, CRASHES, bytes);
            self.state.write(&batch, true)?;
            *own = crashes;
        }
        Ok(())
    }

    /// Notes that an entry is skipped, and keeps its bytes for whoever finds out why.
    pub fn skip(&self, shard: u32, index: u64, bytes: &[u8], why: &str) {
        let kept = self.folder.join(format!("shard-{shard}-entry-{index}"));
        let path = kept.display();
        tracing::error!(
            shard,
            index,
            why,
            %path,
            "an entry of the log is skipped, its points reach no task; please report it with the file"
        );

        // It holds points, which are for the server's user only.
        let create = || DirBuilder::new().recursive(true).mode(0o700).create(&self.folder);
        if self.skipped.fetch_add(1, Relaxed) < KEPT_MAX
            && let Err(error) = create().and_then(|()| std::fs::write(&kept, bytes))
        {
            tracing::warn!(%path, %error, "cannot keep the bytes of the entry");
        }
    }
}

/// The kernel has ended a process for lack of memory since the last start of the server.
fn lacked_memory(state: &State, kills: u64) -> store::Result<bool> {
    let before = state.get(Family::Checkpoints, OUT_OF_MEMORY_KILLS)?;
    let before = before.and_then(|bytes| bytes.try_into().ok()).map_or(kills, u64::from_be_bytes);
    let mut batch = Batch::new();
    batch.put(Family::Checkpoints, OUT_OF_MEMORY_KILLS, kills.to_be_bytes().to_vec());
    state.write(&batch, false)?;
    Ok(kills > before)
}

/// The checkpoint of the shard contains the entry, so that it is not run again.
fn is_saved(state: &State, crash: &Crash) -> bool {
    let saved = SavedShard::new(state, crash.shard).position();
    saved.is_ok_and(|saved| saved.is_some_and(|position| crash.index <= position.id.index))
}

fn text(error: impl std::fmt::Display) -> String {
    error.to_string()
}

fn add(crashes: &mut Vec<Crash>, new: Crash) {
    let place = |crash: &Crash| (crash.shard, crash.index, crash.task);
    match crashes.iter_mut().find(|crash| place(crash) == place(&new)) {
        Some(crash) => {
            crash.times += new.times;
            crash.out_of_memory |= new.out_of_memory;
        }
        None => crashes.push(new),
    }
}

/// Writes of which several tasks have died again and again. One death is not enough: it leaves a mark in every
/// shard that was at work, and all threads may have worked on the same write.
fn judge_writes(crashes: &[Crash]) -> Vec<Poison> {
    let mut writes: BTreeMap<i64, BTreeMap<u64, u32>> = BTreeMap::new();
    for crash in crashes.iter().filter(|crash| crash.clock != 0 && crash.times >= AT_ENTRY_MAX) {
        let times = writes.entry(crash.clock).or_default().entry(crash.task).or_default();
        *times = crash.times.max(*times);
    }
    let poison = writes.into_iter().filter(|(_, tasks)| tasks.len() > 1);
    poison.map(|(clock, tasks)| Poison::Write { clock, times: tasks.values().sum() }).collect()
}

/// Tasks that a write has killed twice in one shard. Its points are in the logs of other shards, too, and would
/// end the process there as often.
fn judge_tasks_at_writes(crashes: &[Crash]) -> Vec<Poison> {
    let known = |crash: &&Crash| crash.task != NO_TASK && crash.clock != 0 && crash.times >= AT_ENTRY_MAX;
    let poison = |&Crash { task, clock, times, .. }: &Crash| Poison::TaskAtWrite { task, clock, times };
    crashes.iter().filter(known).map(poison).collect()
}

/// Judges the deaths at one shard. Those of other members count only together with others at the same entry:
/// the entry may have been passed since.
pub(crate) fn judge(own: &[Crash], heard: &[Crash]) -> Vec<Poison> {
    let mut all = own.to_vec();
    for &crash in heard.iter() {
        add(&mut all, crash);
    }

    all.sort_by_key(|crash| crash.index);
    let mut of_tasks: BTreeMap<u64, u32> = BTreeMap::new();
    for crash in own.iter().filter(|crash| crash.out_of_memory && crash.times < AT_ENTRY_MAX) {
        *of_tasks.entry(crash.task).or_default() += crash.times;
    }

    let mut poison = judge_writes(&all);
    for &Crash { index, task, times, out_of_memory, .. } in &all {
        if times >= AT_ENTRY_MAX {
            poison.push(match task {
                NO_TASK => Poison::Entry { index, times },
                task => Poison::Task { task, index, times },
            });
        } else if out_of_memory
            && task != NO_TASK
            && let Some(times) = of_tasks.remove(&task).filter(|times| *times >= OF_TASK_MAX)
        {
            // From the first of its entries on.
            poison.push(Poison::Task { task, index, times });
        }
    }
    poison
}

#[cfg(test)]
mod tests {
    use super::*;

    fn crash(index: u64, task: u64, times: u32) -> Crash {
        Crash { shard: 0, index, task, clock: 100 + index as i64, times, out_of_memory: false }
    }

    fn task(task: u64, index: u64, times: u32) -> Poison {
        Poison::Task { task, index, times }
    }

    #[test]
    fn who_is_killed_from_outside_blames_nobody() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = DataDir::open(dir.path()).unwrap();
        std::fs::create_dir_all(data_dir.log_dir()).unwrap();

        let state = Arc::new(State::open(data_dir.state_dir()).unwrap());
        for (kills, deaths) in [(0, 0), (0, 0), (0, 0), (1, 1), (1, 1), (2, 2)] {
            let crashes = Crashes::open(&data_dir, state.clone(), 1, kills).unwrap();
            assert_eq!(crashes.of_shard(0).iter().map(|crash| crash.times).sum::<u32>(), deaths, "{kills}");
            crashes.marks.begin(0, 5, 1);
            crashes.marks.task(0, 7);
        }
    }

    #[test]
    fn a_task_that_dies_of_a_write_twice_runs_it_in_no_shard() {
        let crashes = [crash(5, 7, 2), crash(6, 8, 1), crash(9, NO_TASK, 2)];
        assert_eq!(judge_tasks_at_writes(&crashes), [Poison::TaskAtWrite { task: 7, clock: 105, times: 2 }]);
    }

    #[test]
    fn two_deaths_at_one_place_are_no_chance() {
        assert_eq!(judge(&[crash(5, 7, 1), crash(6, 8, 1)], &[]), []);
        assert_eq!(judge(&[crash(5, 7, 2), crash(6, 8, 1)], &[]), [task(7, 5, 2)]);
        assert_eq!(judge(&[crash(5, NO_TASK, 2)], &[]), [Poison::Entry { index: 5, times: 2 }]);
    }

    #[test]
    fn deaths_of_other_members_count_at_the_same_entry() {
        assert_eq!(judge(&[crash(5, 7, 1)], &[crash(5, 7, 1)]), [task(7, 5, 2)]);
        assert_eq!(judge(&[], &[crash(5, 7, 1), crash(5, 7, 1)]), [task(7, 5, 2)]);
        assert_eq!(judge(&[crash(5, 7, 1)], &[crash(6, 7, 1), crash(7, 7, 1)]), []);
    }

    #[test]
    fn a_task_that_fills_the_memory_at_another_entry_each_time_is_set_aside_at_the_first() {
        let full = |index| Crash { out_of_memory: true, ..crash(index, 7, 1) };
        assert_eq!(judge(&[full(9), full(5)], &[]), []);
        assert_eq!(judge(&[full(9), full(5), full(6)], &[]), [task(7, 5, 3)]);
        assert_eq!(judge(&[full(9), crash(5, 7, 1), full(6)], &[]), [], "somebody has killed one of them");
        let started_again = [crash(5, 7, 2), crash(8, 7, 2), crash(9, 7, 1)];
        assert_eq!(judge(&started_again, &[]), [task(7, 5, 2), task(7, 8, 2)]);
    }

    #[test]
    fn a_write_that_is_poison_for_several_tasks_is_skipped() {
        let in_shard = |shard, task, times| Crash { shard, ..crash(5, task, times) };
        assert_eq!(judge_writes(&[in_shard(0, 7, 2), in_shard(1, 8, 1)]), []);
        let crashes = [in_shard(0, 7, 2), in_shard(1, 8, 2), crash(6, 8, 1)];
        assert_eq!(judge_writes(&crashes), [Poison::Write { clock: 105, times: 4 }]);
        assert_eq!(judge_writes(&[crash(5, 7, 4)]), [], "one task is to blame");
        assert_eq!(judge_writes(&[in_shard(0, 7, 2), in_shard(1, 7, 2)]), [], "one task is to blame");
        let one_death: Vec<Crash> = (0..8).map(|shard| in_shard(shard, u64::from(shard) + 1, 1)).collect();
        assert_eq!(judge_writes(&one_death), [], "eight threads worked on it when the process was killed");
    }
}
