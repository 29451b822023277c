//! Adapts the length of the group commit window to the clients.
//!
//! Waiting pays only while independent clients keep writing. Clients that wait for their responses all arrive at the start of
//! a window, and would only be slowed down. The two cannot be distinguished without trying, so a short window is tried now and
//! then, and grows for as long as writes arrive until its end.

use limits::Backoff;
use std::time::{Duration, Instant};

/// Delay before the next trial. A client that writes alone loses one short window each time.
const TRIAL_BACKOFF: Backoff = Backoff::millis(20, 10_000);

/// The shortest window is the longest one halved this many times.
const HALVINGS_MAX: u32 = 5;

/// A window that is halved at most this often has proved that the clients are independent.
const PROVEN_HALVINGS: u32 = 2;

/// A proven window shrinks when it has more writes: further ones save little, and clients may have few connections.
const WRITES_ENOUGH: u32 = 12;

/// Consecutive windows that may end idle before proven waiting stops. Random arrivals have gaps.
const MISSES_TOLERATED: u32 = 3;

/// When the writes of one window arrived.
#[derive(Clone, Copy)]
pub struct Arrivals {
    first: Instant,
    last: Instant,
    writes: u32,
}

impl Arrivals {
    pub fn new(now: Instant) -> Arrivals {
        Arrivals { first: now, last: now, writes: 0 }
    }

    pub fn add(&mut self, now: Instant) {
        (self.last, self.writes) = (now, self.writes + 1);
    }

    /// Whether the idle time before `end` is less than three average gaps.
    fn continue_until(self, end: Instant) -> bool {
        end.saturating_duration_since(self.last) * (self.writes - 1) < (self.last - self.first) * 3
    }
}

pub struct Window {
    max: Duration,
    /// How often `max` is halved for the current length. `None` while writes do not wait.
    halvings: Option<u32>,
    misses_left: u32,
    /// Consecutive batches that have waited for less than half a window.
    short_batches: u32,
    last_write: Instant,
    next_trial: Instant,
    backoff: Backoff,
}

impl Window {
    pub fn new(max: Duration, now: Instant) -> Window {
        let mut backoff = TRIAL_BACKOFF;
        Window {
            max,
            halvings: None,
            misses_left: 0,
            short_batches: 0,
            last_write: now,
            next_trial: now + backoff.fail(),
            backoff,
        }
    }

    fn length(&self, halvings: u32) -> Duration {
        self.max / (1 << halvings)
    }

    /// The length of the window for a write that arrives now. `None` if it must not wait.
    pub fn on_write(&mut self, now: Instant) -> Option<Duration> {
        let gap = now - std::mem::replace(&mut self.last_write, now);
        if gap > self.max.saturating_mul(4) {
            (self.halvings, self.misses_left) = (None, 0);
        }
        if self.halvings.is_none() && now >= self.next_trial {
            self.halvings = (0..=HALVINGS_MAX).rev().find(|halvings| self.length(*halvings) > gap * 2);
        }
        self.halvings.map(|halvings| self.length(halvings))
    }

    /// Adapts to a batch that was submitted at `end`.
    pub fn on_batch(&mut self, arrivals: Arrivals, end: Instant) {
        let Some(halvings) = self.halvings else { return };
        // A batch that began late or was cut short tells nothing. If all do, the clients may be in step with the windows.
        let is_short = end - arrivals.first < self.length(halvings) / 2;
        self.short_batches = if is_short { self.short_batches + 1 } else { 0 };
        if self.short_batches > MISSES_TOLERATED {
            return self.stop(end);
        } else if is_short {
            return;
        }
        let (shorter, longer) = ((halvings + 1).min(PROVEN_HALVINGS), halvings.saturating_sub(1));
        self.halvings = Some(match arrivals.continue_until(end) {
            true if halvings > PROVEN_HALVINGS => longer,
            true => {
                self.misses_left = MISSES_TOLERATED.min(self.misses_left + 1);
                self.backoff.reset();
                match arrivals.writes {
                    writes if writes > WRITES_ENOUGH => shorter,
                    writes if writes <= WRITES_ENOUGH / 2 => longer,
                    _ => halvings,
                }
            }
            false if self.misses_left > 0 => {
                self.misses_left -= 1;
                // After many writes, all connections of the clients may be waiting.
                if arrivals.writes > WRITES_ENOUGH / 2 { shorter } else { halvings }
            }
            false => return self.stop(end),
        });
    }

    fn stop(&mut self, now: Instant) {
        (self.halvings, self.short_batches, self.next_trial) = (None, 0, now + self.backoff.fail());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cmp::Reverse;
    use std::collections::BinaryHeap;
    use test_support::chance::Chance;

    const MAX: Duration = Duration::from_millis(60);
    const RUN: Duration = Duration::from_secs(60);

    /// Simulates writes that are `due`. With `think`, each client writes again so long after its response. Returns the number
    /// of writes and of submissions.
    fn simulate(max: Duration, due: Vec<Duration>, think: Option<Duration>) -> (u32, u32) {
        let start = Instant::now();
        let mut due: BinaryHeap<_> = due.into_iter().map(Reverse).collect();
        let (mut window, mut open) = (Window::new(max, start), None::<(Duration, Arrivals)>);
        let (mut writes, mut submissions) = (0, 0);
        loop {
            let next = due.peek().map_or(RUN, |next| next.0);
            let (now, answered) = match open.take_if(|(end, _)| *end <= next) {
                Some((end, arrivals)) => {
                    window.on_batch(arrivals, start + end);
                    (end, arrivals.writes)
                }
                None if next >= RUN => return (writes, submissions),
                None => {
                    due.pop();
                    if let Some(length) = window.on_write(start + next) {
                        let end = length * (next.as_nanos() / length.as_nanos() + 1) as u32;
                        open.get_or_insert((end, Arrivals::new(start + next))).1.add(start + next);
                        continue;
                    }
                    (next, 1)
                }
            };
            (writes, submissions) = (writes + answered, submissions + 1);
            // Responses are sent one after the other.
            let again = |think, at| Reverse(now + think + Duration::from_micros(20) * at);
            due.extend(think.iter().flat_map(|think| (0..answered).map(move |at| again(*think, at))));
        }
    }

    #[test]
    fn independent_writes_share_submissions() {
        for (per_second, writes_per_submission) in [(70, 3), (200, 6), (1000, 12), (10_000, 100)] {
            let chance = Chance::new(per_second);
            let due = (0..per_second * RUN.as_secs())
                .map(|_| Duration::from_micros(chance.below(RUN.as_micros() as u64)));
            let (writes, submissions) = simulate(MAX, due.collect(), None);
            assert!(writes >= submissions * writes_per_submission, "{per_second}: {writes} in {submissions}");
        }
    }

    #[test]
    fn clients_that_wait_for_responses_keep_their_throughput() {
        for clients in [1, 2, 8, 40] {
            for think in [100, 1_000, 5_000].map(Duration::from_micros) {
                let due: Vec<_> = (0..clients).map(|client| think * client / clients).collect();
                let [without, with] =
                    [Duration::ZERO, MAX].map(|max| simulate(max, due.clone(), Some(think)).0);
                assert!(with >= without / 100 * 97, "{clients} clients, {think:?}: {with} of {without}");
            }
        }
    }

    #[test]
    fn rare_writes_never_wait() {
        let start = Instant::now();
        let mut window = Window::new(MAX, start);
        assert!((1..1000).all(|write| window.on_write(start + MAX / 2 * write).is_none()));
    }
}
