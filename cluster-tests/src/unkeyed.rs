//! Writers that send no `Idempotency-Key`, like Telegraf. Only such writes pass through group commit.
//!
//! A write is never retried, so every series must end with acknowledged ≤ counted ≤ attempted. After a write with an unknown
//! outcome, its writer continues in new series. The bounds of a series thus differ by at most one, and failed writes cannot
//! hide a later loss or duplicate.

use crate::cluster::Cluster;
use crate::failure::{Failure, Outcome};
use crate::feeder::{Balancer, STALL, lock};
use crate::http::{self, WriteOutcome};
use crate::oracle::{self, Totals};
use crate::points::{DATABASE, START};
use crate::tasks::UNKEYED;
use crate::timeline::Timeline;
use crate::{catalogs, wait};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Writers that all send to one member at each multiple of an interval, so that it can merge their writes.
struct Fleet {
    writers: usize,
    interval_millis: u64,
}

const FLEETS: [Fleet; 2] = [
    // Enough agents, with pauses that are long enough, for the commit window to open.
    Fleet { writers: 24, interval_millis: 900 },
    // Clients that hardly pause. They get no window, and often have a write in flight when a fault begins.
    Fleet { writers: 2, interval_millis: 50 },
];

/// The acknowledged points that show progress.
const PROGRESS: u64 = 20;

/// Series in each write. Fewer than the shards, so that merged writes wait for different ones.
const SERIES: usize = 2;

/// Telegraf's default.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a writer prefers other members to one that failed. Short, so that a member gets writes while it recovers.
const AVOID_FOR: Duration = Duration::from_secs(1);

/// Running writers. Dropping this stops them.
pub struct Writers {
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<()>>,
}

struct Shared {
    started: Instant,
    targets: Mutex<Vec<SocketAddr>>,
    ledger: Mutex<Ledger>,
    stop: AtomicBool,
}

/// The points that were written, by the tags of their series.
#[derive(Default)]
pub struct Ledger(BTreeMap<String, Bounds>);

#[derive(Clone, Copy, Default)]
struct Bounds {
    acknowledged: u64,
    /// Without requests that failed before their body was sent.
    attempted: u64,
}

impl Writers {
    /// Defines the task that counts the points, and returns once writes are acknowledged.
    pub fn start(cluster: &Cluster) -> Outcome<Writers> {
        oracle::define_one(cluster, &UNKEYED.request(""))?;
        catalogs::equal_tasks(cluster)?;
        let shared = Arc::new(Shared {
            started: Instant::now(),
            targets: Mutex::new(cluster.targets()),
            ledger: Mutex::default(),
            stop: AtomicBool::new(false),
        });

        let intervals =
            FLEETS.iter().flat_map(|fleet| std::iter::repeat_n(fleet.interval_millis, fleet.writers));
        let spawn = |(writer, interval_millis)| {
            let shared = shared.clone();
            std::thread::spawn(move || shared.run(writer, interval_millis))
        };
        let writers = Writers { threads: intervals.enumerate().map(spawn).collect(), shared };
        writers.wait_for_progress()?;
        Ok(writers)
    }

    /// Writes to these members from now on.
    pub fn set_targets(&self, targets: Vec<SocketAddr>) {
        *lock(&self.shared.targets) = targets;
    }

    /// Checks that writes are still acknowledged, and stops.
    pub fn finish(mut self) -> Outcome<Ledger> {
        self.wait_for_progress()?;
        self.shared.stop.store(true, Relaxed);
        for thread in self.threads.drain(..) {
            thread.join().map_err(|_| Failure::broken("a writer without keys panicked"))?;
        }
        Ok(std::mem::take(&mut *lock(&self.shared.ledger)))
    }

    fn wait_for_progress(&self) -> Outcome {
        let acknowledged = || lock(&self.shared.ledger).total().acknowledged;
        let goal = acknowledged() + PROGRESS;
        wait::until("writes without keys to be acknowledged", STALL, || {
            let points = acknowledged();
            if points >= goal { Ok(()) } else { Err(format!("{points} of {goal} points")) }
        })
    }
}

impl Drop for Writers {
    fn drop(&mut self) {
        self.shared.stop.store(true, Relaxed);
    }
}

impl Shared {
    fn run(&self, writer: usize, interval_millis: u64) {
        let path = format!("/kapacitor/v1/write?db={DATABASE}&rp=autogen&precision=ms");
        let mut generation = 0;
        let mut balancer = Balancer::default();
        let mut agent = http::Agent::default();
        while !self.stop.load(Relaxed) {
            let turn = self.wait_for_turn(interval_millis);
            let Some(target) = balancer.choose(&lock(&self.targets), turn) else { continue };
            let time = START * 1000 + turn * interval_millis;
            let series: [String; SERIES] =
                std::array::from_fn(|at| format!("host=w{writer}-{generation}-{at}"));
            let body: String = series.iter().map(|tags| format!("unkeyed,{tags} v=1 {time}\n")).collect();
            let written = agent.write(target, &path, &body, RESPONSE_TIMEOUT);

            for tags in &series {
                lock(&self.ledger).record(tags, &written);
            }

            match written {
                WriteOutcome::Acknowledged => {}
                WriteOutcome::Unsent(_) => balancer.avoid(target, AVOID_FOR),
                WriteOutcome::Doubtful(_) => {
                    balancer.avoid(target, AVOID_FOR);
                    generation += 1;
                }
            }
        }
    }

    /// Sleeps until the next interval begins, and returns its number.
    fn wait_for_turn(&self, interval_millis: u64) -> u64 {
        let elapsed = self.started.elapsed();
        let turn = elapsed.as_millis() as u64 / interval_millis + 1;
        std::thread::sleep(Duration::from_millis(turn * interval_millis).saturating_sub(elapsed));
        turn
    }
}

impl Ledger {
    fn record(&mut self, tags: &str, written: &WriteOutcome) {
        let bounds = self.0.entry(tags.to_owned()).or_default();
        bounds.acknowledged += u64::from(matches!(written, WriteOutcome::Acknowledged));
        bounds.attempted += u64::from(!matches!(written, WriteOutcome::Unsent(_)));
    }

    fn total(&self) -> Bounds {
        Bounds {
            acknowledged: self.0.values().map(|bounds| bounds.acknowledged).sum(),
            attempted: self.0.values().map(|bounds| bounds.attempted).sum(),
        }
    }

    /// Waits until every running member reports counts within the bounds.
    pub fn verify(&self, cluster: &Cluster, timeline: &Timeline) -> Outcome {
        let mut counted = None;
        for member in cluster.running_members() {
            let what = format!("{} to count the points without keys", member.name());
            let check = || self.check(&Totals::of_endpoints(member, &[(UNKEYED.id, "counts")])?);
            counted = Some(wait::until(&what, STALL, check)?);
        }

        let counted = counted.ok_or_else(|| Failure::broken("no member runs"))?;
        let Bounds { acknowledged, attempted } = self.total();
        timeline.step(&format!(
            "points without keys: {acknowledged} acknowledged, {counted} counted, {attempted} attempted"
        ));
        Ok(())
    }

    /// Returns the sum of the counts, or the first series that is out of bounds.
    fn check(&self, totals: &Totals) -> Result<u64, String> {
        for tags in self.0.keys().chain(totals.0.keys().map(|(_, tags)| tags)) {
            let Bounds { acknowledged, attempted } = self.0.get(tags).copied().unwrap_or_default();
            let counted = totals.of(UNKEYED.id, tags);
            if !(acknowledged..=attempted).contains(&counted) {
                return Err(format!(
                    "{tags}: {acknowledged} acknowledged, {counted} counted, {attempted} attempted"
                ));
            }
        }

        Ok(totals.0.values().sum())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_duplicated_and_invented_points_are_found() {
        let mut ledger = Ledger::default();
        for written in [
            WriteOutcome::Acknowledged,
            WriteOutcome::Unsent(String::new()),
            WriteOutcome::Doubtful(String::new()),
        ] {
            ledger.record("a", &written);
        }

        ledger.record("b", &WriteOutcome::Acknowledged);
        for (case, counts, expected) in [
            ("the write in doubt was dropped", &[("a", 1), ("b", 1)][..], Some(2)),
            ("the write in doubt was accepted", &[("a", 2), ("b", 1)], Some(3)),
            ("a loss that the sum hides", &[("a", 2)], None),
            ("a duplicate that the sum hides", &[("a", 1), ("b", 2)], None),
            ("a body that was never sent", &[("a", 3), ("b", 1)], None),
            ("a series that was never written", &[("a", 1), ("b", 1), ("c", 1)], None),
        ] {
            let totals =
                counts.iter().map(|&(tags, count)| ((UNKEYED.id.to_owned(), tags.to_owned()), count));
            assert_eq!(ledger.check(&Totals(totals.collect())).ok(), expected, "{case}");
        }
    }
}
