//! Detects poison entries: entries of a shard's log that crash the process. The next start recognises them, and keeps the
//! task that crashed from running them again.
//!
//! While a shard processes an entry, [`Marks`] record the entry and the task that runs it. They outlive the process, so
//! the next one can count the crash before it replays anything. The count is dropped when the entry is replayed
//! successfully, so a kill or a power cut quarantines no task. Entries with a recorded crash run one at a time, so that a
//! second crash identifies the cause.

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

/// A task is quarantined after this many crashes at one entry.
const AT_ENTRY_MAX: u32 = 2;

/// A task is also quarantined after this many crashes at any entries, without a finished replay in between. Only
/// out-of-memory kills count: memory that fills slowly runs out at a different entry each time. Without this condition,
/// an operator who kills a long replay could get a busy task quarantined.
const OF_TASK_MAX: u32 = 3;

/// Key of the crashes in the family of checkpoints, where no shard has such a number.
const CRASHES: &[u8] = b"crashes";

/// Key of the kernel's count of out-of-memory kills when the last process started.
const OUT_OF_MEMORY_KILLS: &[u8] = b"out-of-memory-kills";

/// Maximum number of skipped entries whose bytes are saved.
const KEPT_MAX: u64 = 100;

/// Replaces a task's key when no task was running.
pub(crate) const NO_TASK: u64 = 0;

/// The crashes of the process at one entry and task.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Crash {
    pub shard: u32,
    /// The entry of its log.
    pub index: u64,
    /// The [`key`] of the task that ran it; 0 when none did.
    pub task: u64,
    /// The clock of the entry. The entries that one write leaves in several local logs share it.
    pub clock: i64,
    /// Number of crashes.
    pub times: u32,
    /// The kernel's count of out-of-memory kills rose in the meantime.
    pub out_of_memory: bool,
}

/// A task or an entry that must not run again, with the number of crashes that it caused.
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

/// The known crashes, and the marks of the entries that are running.
pub struct Crashes {
    pub(crate) marks: Marks,
    state: Arc<State>,
    /// Keeps the bytes of entries that were skipped.
    skipped_dir: PathBuf,
    /// Crashes of this member's processes.
    own: Mutex<Vec<Crash>>,
    /// Writes that were poison when the process started, for all tasks or one.
    pub(crate) writes: Vec<Poison>,
    /// Crashes that the other members reported when this one became the shard's leader.
    pub(crate) reported: Mutex<BTreeMap<u32, Vec<Crash>>>,
    /// Locked while an entry with a recorded crash runs.
    pub(crate) suspects: Mutex<()>,
    skipped: AtomicU64,
}

/// The number that stands for a task in a mark; never 0.
pub fn key(task: &Name) -> u64 {
    xxhash_rust::xxh3::xxh3_64(task.as_bytes()).max(1)
}

impl Crashes {
    /// Reads where the last process crashed, and counts that durably. `kills` is the kernel's count of out-of-memory
    /// kills since the machine started.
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

        // No entry is to blame for an external kill or a power cut.
        let is_own_fault = out_of_memory || marks.ended_by_fault();
        if is_own_fault {
            for mark in found {
                let Mark { shard, index, task, clock } = mark;
                let crash = Crash { shard, index, task, clock, times: 1, out_of_memory };
                tracing::warn!(
                    shard = crash.shard,
                    index = crash.index,
                    "the previous process crashed while processing this log entry; whatever crashes it there again is quarantined"
                );
                add(&mut own, crash);
            }
        }

        own.retain(|crash| !is_saved(&state, crash));
        let crashes = Crashes {
            writes: [judge_writes(&own), judge_tasks_at_writes(&own)].concat(),
            marks,
            state,
            skipped_dir: data_dir.set_aside_dir(),
            own: Mutex::new(saved),
            reported: Mutex::default(),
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

    /// This member's crashes after the checkpoint of a shard, for its new leader.
    pub fn of_shard(&self, shard: u32) -> Vec<Crash> {
        let own = self.own.lock();
        own.iter().filter(|crash| crash.shard == shard && !is_saved(&self.state, crash)).copied().collect()
    }

    /// Records the crashes that other members report for a shard.
    pub fn set_reported(&self, shard: u32, crashes: Vec<Crash>) {
        self.reported.lock().insert(shard, crashes);
    }

    /// Forgets the crashes of a shard whose log was replayed to its end. `kept` are those of the quarantined tasks and
    /// entries, which remain.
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

    /// Updates this member's crashes durably. The lock serializes threads that replay different shards.
    fn change(&self, change: impl FnOnce(&mut Vec<Crash>)) -> store::Result<()> {
        let mut own = self.own.lock();
        let mut crashes = own.clone();
        change(&mut crashes);
        if *own != crashes {
            let mut batch = Batch::new();
            let bytes = postcard::to_vec(&crashes).expect("plain values always encode");
            batch.put(Family::Checkpoints, CRASHES, bytes);
            self.state.write(&batch, true)?;
            *own = crashes;
        }
        Ok(())
    }

    /// Logs that an entry is skipped, and saves its bytes for diagnosis.
    pub fn skip(&self, shard: u32, index: u64, bytes: &[u8], why: &str) {
        let kept = self.skipped_dir.join(format!("shard-{shard}-entry-{index}"));
        let path = kept.display();
        tracing::error!(
            shard,
            index,
            why,
            %path,
            "an entry of the log is skipped, its points reach no task; please report it with the file"
        );

        // It holds points, which are for the server's user only.
        let create = || DirBuilder::new().recursive(true).mode(0o700).create(&self.skipped_dir);
        if self.skipped.fetch_add(1, Relaxed) < KEPT_MAX
            && let Err(error) = create().and_then(|()| std::fs::write(&kept, bytes))
        {
            tracing::warn!(%path, %error, "cannot keep the bytes of the entry");
        }
    }
}

/// Whether there was an out-of-memory kill since the last start of the server.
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

/// Finds writes at which several tasks crashed repeatedly. One crash is not enough: it leaves a mark in every busy shard,
/// and all threads may have been processing the same write.
fn judge_writes(crashes: &[Crash]) -> Vec<Poison> {
    let mut writes: BTreeMap<i64, BTreeMap<u64, u32>> = BTreeMap::new();
    for crash in crashes.iter().filter(|crash| crash.clock != 0 && crash.times >= AT_ENTRY_MAX) {
        let times = writes.entry(crash.clock).or_default().entry(crash.task).or_default();
        *times = crash.times.max(*times);
    }
    let poison = writes.into_iter().filter(|(_, tasks)| tasks.len() > 1);
    poison.map(|(clock, tasks)| Poison::Write { clock, times: tasks.values().sum() }).collect()
}

/// Finds tasks that crashed twice at a write in one shard. The write is also in the logs of other shards, where it would
/// cause as many crashes again.
fn judge_tasks_at_writes(crashes: &[Crash]) -> Vec<Poison> {
    let known = |crash: &&Crash| crash.task != NO_TASK && crash.clock != 0 && crash.times >= AT_ENTRY_MAX;
    let poison = |&Crash { task, clock, times, .. }: &Crash| Poison::TaskAtWrite { task, clock, times };
    crashes.iter().filter(known).map(poison).collect()
}

/// Finds the poison in one shard. Crashes of other members add up only at the same entry, because that entry may have run
/// successfully since.
pub(crate) fn judge(own: &[Crash], reported: &[Crash]) -> Vec<Poison> {
    let mut all = own.to_vec();
    for &crash in reported {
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
    fn an_external_kill_blames_no_task() {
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
    fn a_task_that_crashes_twice_at_a_write_runs_it_in_no_shard() {
        let crashes = [crash(5, 7, 2), crash(6, 8, 1), crash(9, NO_TASK, 2)];
        assert_eq!(judge_tasks_at_writes(&crashes), [Poison::TaskAtWrite { task: 7, clock: 105, times: 2 }]);
    }

    #[test]
    fn two_crashes_at_one_entry_are_poison() {
        assert_eq!(judge(&[crash(5, 7, 1), crash(6, 8, 1)], &[]), []);
        assert_eq!(judge(&[crash(5, 7, 2), crash(6, 8, 1)], &[]), [task(7, 5, 2)]);
        assert_eq!(judge(&[crash(5, NO_TASK, 2)], &[]), [Poison::Entry { index: 5, times: 2 }]);
    }

    #[test]
    fn crashes_of_other_members_count_at_the_same_entry() {
        assert_eq!(judge(&[crash(5, 7, 1)], &[crash(5, 7, 1)]), [task(7, 5, 2)]);
        assert_eq!(judge(&[], &[crash(5, 7, 1), crash(5, 7, 1)]), [task(7, 5, 2)]);
        assert_eq!(judge(&[crash(5, 7, 1)], &[crash(6, 7, 1), crash(7, 7, 1)]), []);
    }

    #[test]
    fn a_task_that_fills_the_memory_at_another_entry_each_time_is_set_aside_at_the_first() {
        let full = |index| Crash { out_of_memory: true, ..crash(index, 7, 1) };
        assert_eq!(judge(&[full(9), full(5)], &[]), []);
        assert_eq!(judge(&[full(9), full(5), full(6)], &[]), [task(7, 5, 3)]);
        assert_eq!(judge(&[full(9), crash(5, 7, 1), full(6)], &[]), [], "one of them was an external kill");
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
        let one_crash: Vec<Crash> = (0..8).map(|shard| in_shard(shard, u64::from(shard) + 1, 1)).collect();
        assert_eq!(judge_writes(&one_crash), [], "eight threads worked on it when the process was killed");
    }
}
