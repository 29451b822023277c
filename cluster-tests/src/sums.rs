//! Running sums of many groups, which must count each acknowledged point exactly once. So many groups make
//! large checkpoints, and a storm of alerts delays them.

use crate::cluster::Cluster;
use crate::failure::{Failure, Outcome};
use crate::http::{self, WriteLimits, WriteOutcome};
use crate::points::DATABASE;
use crate::run::Run;
use crate::tasks::{STORM, SUMS};
use crate::{catalogs, oracle, wait};
use serde_json::Value;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// The number of groups. They get their points in turn.
pub const GROUPS: u64 = 20_000;

/// Points in one write. Divides [`GROUPS`].
const SLICE: u64 = 500;

/// Pause after each write.
const PACE: Duration = Duration::from_millis(200);

/// Pause after a refused write.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// The number of different alerts in a storm.
const STORM_IDS: u64 = 2_000;

/// Alerts in one write.
const STORM_POINTS: u64 = 5_000;

/// Longest wait for a write to be accepted, and for all points to be counted.
const WAIT_MAX: Duration = Duration::from_secs(90);

const LIMITS: WriteLimits = WriteLimits { wanted: Duration::from_secs(1), response: Duration::from_secs(8) };

/// Writes to the groups in turn until it is dropped.
pub struct Sums {
    shared: Arc<Shared>,
}

struct Shared {
    targets: Vec<SocketAddr>,
    /// Writes that were acknowledged.
    acknowledged: AtomicU64,
    /// Held while a write is under way.
    writing: Mutex<()>,
    stop: AtomicBool,
}

impl Sums {
    /// Defines the tasks, and begins to write.
    pub fn start(run: &Run) -> Outcome<Sums> {
        for task in [SUMS, STORM] {
            oracle::define_one(&run.cluster, &task.request(""))?;
        }

        catalogs::equal(&run.cluster)?;
        let shared = Arc::new(Shared {
            targets: run.cluster.targets(),
            acknowledged: AtomicU64::new(0),
            writing: Mutex::default(),
            stop: AtomicBool::new(false),
        });
        let own = shared.clone();
        std::thread::spawn(move || own.run());

        let sums = Sums { shared };
        sums.wait_for_writes(GROUPS / SLICE)?;
        Ok(sums)
    }

    /// Waits until so many more writes are acknowledged.
    pub fn wait_for_writes(&self, writes: u64) -> Outcome {
        let wanted = self.shared.acknowledged.load(Relaxed) + writes;
        let limit = WAIT_MAX + PACE * u32::try_from(writes * 5).unwrap_or(u32::MAX);
        wait::until(&format!("{writes} more writes to the sums"), limit, || {
            match self.shared.acknowledged.load(Relaxed) {
                now if now >= wanted => Ok(()),
                now => Err(format!("{} are missing", wanted - now)),
            }
        })
    }

    /// Pauses the writing, and compares every sum with the acknowledged points. Returns the number of points
    /// in the sums. Fails when the writer has timed out.
    pub fn check(&self, cluster: &Cluster) -> Outcome<u64> {
        self.wait_for_writes(1)?;
        let _held = self.shared.writing.lock().unwrap_or_else(PoisonError::into_inner);
        let writes = self.shared.acknowledged.load(Relaxed);
        let compare = || -> Result<Vec<String>, String> {
            let member = cluster.running_members().next().ok_or("no member runs")?;
            let shown = member.json(&format!("/kapacitor/v1/tasks/{}/sums", SUMS.id))?;
            Ok(differences(&shown, writes))
        };

        let counted = wait::until("every acknowledged point to be in its sum once", WAIT_MAX, || {
            let wrong = compare()?;
            let examples = wrong.iter().take(5).cloned().collect::<Vec<_>>().join(", ");
            if wrong.is_empty() { Ok(()) } else { Err(format!("{} sums are wrong: {examples}", wrong.len())) }
        });
        counted.map(|()| writes * SLICE)
    }
}

impl Drop for Sums {
    fn drop(&mut self) {
        self.shared.stop.store(true, Relaxed);
    }
}

impl Shared {
    fn run(&self) {
        while !self.stop.load(Relaxed) {
            let held = self.writing.lock().unwrap_or_else(PoisonError::into_inner);
            if !self.write(self.acknowledged.load(Relaxed)) {
                return;
            }
            self.acknowledged.fetch_add(1, Relaxed);
            drop(held);
            std::thread::sleep(PACE);
        }
    }

    /// Writes until a member acknowledges it. Returns false when no member did for very long, or when it must
    /// stop.
    fn write(&self, number: u64) -> bool {
        let begun = Instant::now();
        let slice = number % (GROUPS / SLICE) * SLICE;
        let lines: String = (slice..slice + SLICE).map(|group| format!("sums,g=g{group} v=1i\n")).collect();
        for target in self.targets.iter().cycle().skip(number as usize % self.targets.len()) {
            if self.stop.load(Relaxed) || begun.elapsed() > WAIT_MAX {
                return false;
            }
            if let WriteOutcome::Acknowledged = write(*target, &format!("sums-{number}"), &lines) {
                return true;
            }
            std::thread::sleep(RETRY_DELAY);
        }
        false
    }
}

fn write(to: SocketAddr, key: &str, lines: &str) -> WriteOutcome {
    http::write(to, &format!("/kapacitor/v1/write?db={DATABASE}&rp=autogen"), key, lines, LIMITS)
}

/// The sum of a group after so many writes.
fn expected(group: u64, writes: u64) -> u64 {
    let slices = GROUPS / SLICE;
    writes / slices + u64::from(group / SLICE < writes % slices)
}

/// The groups with a wrong sum.
fn differences(shown: &Value, writes: u64) -> Vec<String> {
    let mut sums = vec![None; GROUPS as usize];
    for row in shown["series"].as_array().into_iter().flatten() {
        let group =
            row["tags"]["g"].as_str().and_then(|group| group.strip_prefix('g')?.parse::<usize>().ok());
        if let Some(sum) = group.and_then(|group| sums.get_mut(group)) {
            *sum = row["values"][0][1].as_f64().map(|sum| sum as u64);
        }
    }

    let groups = (0..GROUPS).zip(sums);
    let wrong = groups.filter(|(group, sum)| sum.unwrap_or(0) != expected(*group, writes));
    wrong
        .map(|(group, sum)| {
            format!("g{group} is {} instead of {}", sum.unwrap_or(0), expected(group, writes))
        })
        .collect()
}

/// Writes so many points that are an alert each. `number` identifies the storm, so that it counts once.
pub fn storm(run: &Run, number: u64, alerts: u64) -> Outcome {
    for first in (0..alerts).step_by(STORM_POINTS as usize) {
        let points = first..alerts.min(first + STORM_POINTS);
        let lines: String = points.map(|point| format!("storm,h=h{} v=1i\n", point % STORM_IDS)).collect();
        wait::until("alerts to be accepted", WAIT_MAX, || {
            run.write(&format!("storm-{number}-{first}"), &lines)
        })?;
    }
    Ok(())
}

/// Waits until every replica has a checkpoint with all that is committed by now.
pub fn checkpointed(cluster: &Cluster) -> Outcome {
    let commits = |shard: u32| -> Result<f64, String> {
        let group = format!("farad_raft_log_commit_index{{group=\"shard-{shard}\"}}");
        let mut last = 0_f64;
        for member in cluster.running_members() {
            last = last.max(member.metric(&group)?);
        }
        Ok(last)
    };

    let shards = 0..crate::run::SHARDS;
    let committed: Result<Vec<f64>, String> = shards.clone().map(commits).collect();
    let committed = committed.map_err(Failure::Broken)?;
    wait::until("checkpoints of everything", WAIT_MAX * 4, || {
        for (shard, committed) in shards.clone().zip(&committed) {
            for member in cluster.running_members() {
                let saved = member.metric(&format!("farad_shard_checkpoint_index{{shard=\"{shard}\"}}"))?;
                if saved < *committed {
                    let name = member.name();
                    return Err(format!("{name} has shard {shard} up to {saved} of {committed}"));
                }
            }
        }
        Ok(())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn sums_follow_from_the_number_of_writes() {
        let slices = GROUPS / SLICE;
        for (group, writes, sum) in [
            (0, 0, 0),
            (0, 1, 1),
            (SLICE, 1, 0),
            (GROUPS - 1, slices - 1, 0),
            (GROUPS - 1, slices, 1),
            (0, slices + 1, 2),
        ] {
            assert_eq!(expected(group, writes), sum, "group {group} after {writes} writes");
        }

        let rows: Vec<Value> = (0..SLICE)
            .map(|group| json!({"tags": {"g": format!("g{group}")}, "columns": ["time", "s"], "values": [["t", 1]]}))
            .collect();
        assert_eq!(differences(&json!({"series": rows}), 1), Vec::<String>::new());
        assert_eq!(differences(&json!({"series": rows}), 2).len() as u64, SLICE);
        assert_eq!(differences(&json!({"series": rows[1..]}), 1), ["g0 is 0 instead of 1"]);
    }
}
