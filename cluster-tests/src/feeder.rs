//! Writes numbered bodies, one after the other, to the members in turn, and remembers when each was
//! acknowledged.
//!
//! A body is written until some member acknowledges it, and only then the next one, so every server
//! gets the points in one order. A write without a response, or with another one than
//! 204, is doubtful: the body may have been accepted. Each body is sent with its own `Idempotency-Key`.

use crate::failure::Outcome;
use crate::http::{self, WriteLimits, WriteOutcome};
use crate::points::{self, DATABASE};
use crate::wait;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Pause after each acknowledged body.
const PACE: Duration = Duration::from_millis(20);

/// Pause after every member has refused a body.
const RETRY_DELAY: Duration = Duration::from_millis(20);

const LIMITS: WriteLimits =
    WriteLimits { wanted: Duration::from_millis(400), response: Duration::from_secs(5) };

/// Time that other members are preferred to one that did not accept a body.
const AVOID_AFTER_UNSENT: Duration = Duration::from_millis(500);

/// The same for a member that may have accepted it.
const AVOID_AFTER_DOUBT: Duration = Duration::from_secs(10);

/// Longest wait for points to be acknowledged again, whatever happened.
pub const STALL: Duration = Duration::from_secs(40);

#[derive(Clone, Debug, Default)]
pub struct Journal {
    /// When each was acknowledged, by number.
    pub acknowledged: Vec<Instant>,
    /// Bodies that may have been accepted more often, by number, and how much more often.
    pub doubtful: BTreeMap<u64, u64>,
    /// The reasons for the doubts, and how often each came up.
    pub doubts: BTreeMap<String, u64>,
    /// Attempts in which no member took the body.
    pub unsent: u64,
    /// The error of the last failed attempt.
    pub last_error: String,
}

struct Shared {
    targets: Mutex<Vec<SocketAddr>>,
    journal: Mutex<Journal>,
    stop: AtomicBool,
}

/// A feeder that runs. Dropping it stops it.
pub struct Feeder {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

impl Feeder {
    /// Starts to write to these APIs.
    pub fn start(targets: Vec<SocketAddr>) -> Feeder {
        let shared = Arc::new(Shared {
            targets: Mutex::new(targets),
            journal: Mutex::default(),
            stop: AtomicBool::new(false),
        });
        let own = shared.clone();
        Feeder { shared, thread: Some(std::thread::spawn(move || own.run())) }
    }

    /// Writes to these from now on.
    pub fn set_targets(&self, targets: Vec<SocketAddr>) {
        *lock(&self.shared.targets) = targets;
    }

    pub fn journal(&self) -> Journal {
        lock(&self.shared.journal).clone()
    }

    pub fn acknowledged(&self) -> usize {
        lock(&self.shared.journal).acknowledged.len()
    }

    /// Waits until so many more bodies are acknowledged. A slow machine may take its time: this fails only
    /// when a single body takes longer than [`STALL`].
    pub fn wait_for_writes(&self, bodies: usize, mut check: impl FnMut() -> Outcome) -> Outcome {
        let mut acknowledged = self.acknowledged();
        let end = acknowledged + bodies;
        while acknowledged < end {
            acknowledged = wait::until("the next write to be acknowledged", STALL, || {
                check().map_err(|failure| failure.to_string())?;
                let journal = lock(&self.shared.journal);
                let now = journal.acknowledged.len();
                let reason = || format!("the last trouble was {:?}", journal.last_error);
                if now > acknowledged { Ok(now) } else { Err(reason()) }
            })?;
        }
        Ok(())
    }

    /// Stops after the current body is acknowledged, and returns the journal.
    pub fn finish(mut self) -> Outcome<Journal> {
        self.shared.stop.store(true, Relaxed);
        wait::until("the last write to be acknowledged", STALL, || {
            let ended = self.thread.as_ref().is_none_or(JoinHandle::is_finished);
            if ended { Ok(()) } else { Err(format!("the last trouble was {:?}", self.journal().last_error)) }
        })?;

        if let Some(thread) = self.thread.take() {
            // A panic there would show as a body too few.
            let _ = thread.join();
        }
        Ok(self.journal())
    }
}

impl Drop for Feeder {
    fn drop(&mut self) {
        self.shared.stop.store(true, Relaxed);
    }
}

impl Shared {
    fn run(&self) {
        let mut number = 0;
        let mut balancer = Balancer::default();
        while !self.stop.load(Relaxed) && self.write(number, &mut balancer) {
            number += 1;
            std::thread::sleep(PACE);
        }
    }

    /// Writes a body until it is acknowledged. Returns false when nobody takes it for very long.
    fn write(&self, number: u64, balancer: &mut Balancer) -> bool {
        let body = points::body(number);
        let key = format!("load-{number}");
        let path = format!("/kapacitor/v1/write?db={DATABASE}&rp=autogen&precision=s");

        let begun = Instant::now();
        for attempt in 0_u64.. {
            let targets = lock(&self.targets).clone();
            let Some(target) = balancer.choose(&targets, number + attempt) else { return false };
            let written = http::write(target, &path, &key, &body, LIMITS);
            let mut journal = lock(&self.journal);

            let (why, avoid) = match written {
                WriteOutcome::Acknowledged => {
                    journal.acknowledged.push(Instant::now());
                    return true;
                }
                WriteOutcome::Unsent(why) => {
                    journal.unsent += 1;
                    (why, AVOID_AFTER_UNSENT)
                }
                WriteOutcome::Doubtful(why) => {
                    *journal.doubtful.entry(number).or_default() += 1;
                    *journal.doubts.entry(format!("{}: {why}", target.ip())).or_default() += 1;
                    (why, AVOID_AFTER_DOUBT)
                }
            };
            journal.last_error = format!("{target}: {why}");
            drop(journal);
            balancer.avoid(target, avoid);

            if begun.elapsed() > STALL * 2 {
                return false;
            }
            if attempt + 1 >= targets.len() as u64 {
                std::thread::sleep(RETRY_DELAY);
            }
        }
        false
    }
}

/// Members that failed lately, and the time until which others are asked first, as a load balancer does.
#[derive(Debug, Default)]
pub(crate) struct Balancer(BTreeMap<SocketAddr, Instant>);

impl Balancer {
    /// The next target in turn that is not being avoided; when all are, the one whose turn it is.
    pub(crate) fn choose(&self, targets: &[SocketAddr], turn: u64) -> Option<SocketAddr> {
        let now = Instant::now();
        let first = turn as usize % targets.len().max(1);
        let (before, after) = targets.split_at_checked(first)?;
        let mut in_turn = after.iter().chain(before);
        let good = in_turn.find(|target| self.0.get(target).is_none_or(|until| *until <= now));
        good.or(after.first()).copied()
    }

    pub(crate) fn avoid(&mut self, target: SocketAddr, time: Duration) {
        self.0.insert(target, Instant::now() + time);
    }
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Journal {
    /// Longest time without an acknowledgement between two moments.
    pub fn longest_gap(&self, from: Instant, to: Instant) -> Duration {
        let before = self.acknowledged.iter().rev().find(|at| **at <= from).copied().unwrap_or(from);
        let mut last = before.max(from);
        let mut longest = Duration::ZERO;
        for at in self.acknowledged.iter().copied().filter(|at| *at > from).chain([to]) {
            let at = at.min(to);
            longest = longest.max(at.saturating_duration_since(last));
            last = at;
        }
        longest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_that_failed_are_asked_last() {
        let targets: Vec<SocketAddr> =
            [1, 2, 3].map(|port| SocketAddr::from(([127, 0, 0, 1], port))).to_vec();
        let mut balancer = Balancer::default();
        let choose = |balancer: &Balancer| {
            let chosen = (0..3).filter_map(|turn| balancer.choose(&targets, turn));
            chosen.map(|target| target.port()).collect::<Vec<_>>()
        };
        assert_eq!(choose(&balancer), [1, 2, 3]);

        balancer.avoid(targets[1], AVOID_AFTER_DOUBT);
        assert_eq!(choose(&balancer), [1, 3, 3]);

        balancer.avoid(targets[2], AVOID_AFTER_DOUBT);
        assert_eq!(choose(&balancer), [1, 1, 1]);

        balancer.avoid(targets[0], AVOID_AFTER_DOUBT);
        assert_eq!(choose(&balancer), [1, 2, 3], "if all have failed, each is tried in turn");

        balancer.avoid(targets[1], Duration::ZERO);
        assert_eq!(choose(&balancer), [2, 2, 2]);
        assert_eq!(balancer.choose(&[], 0), None);
    }

    #[test]
    fn gaps_are_measured_between_two_moments() {
        let begun = Instant::now();
        let at = |milliseconds| begun + Duration::from_millis(milliseconds);
        let journal =
            Journal { acknowledged: [10, 20, 500, 510, 900].map(at).to_vec(), ..Journal::default() };
        for (from, to, expected) in
            [(0, 30, 10), (0, 600, 480), (100, 510, 400), (505, 895, 385), (20, 300, 280), (901, 950, 49)]
        {
            assert_eq!(journal.longest_gap(at(from), at(to)), Duration::from_millis(expected), "{from}");
        }
    }
}
