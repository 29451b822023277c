//! Detects replayed datagrams by the time at which they were sent.
//!
//! Clocks may be wrong, so a sender whose clock seems to be behind gets a challenge, a number that only this
//! member knows. Its response shows how far its clock is behind, which is tolerated from then on. So a wrong
//! clock is noticed, but shuts a member out for no longer than one challenge takes.

use crate::carrier::MemberId;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// Largest age of a datagram, in milliseconds.
const AGE_MS_MAX: i64 = 600_000;
/// A challenge is replaced after this time, and accepted for as long again.
const CHALLENGE_LIFETIME: Duration = Duration::from_secs(10);
/// Shortest time between two challenges to the same sender.
const CHALLENGE_INTERVAL_MIN: Duration = Duration::from_secs(1);
const SENDERS_MAX: usize = 1024;

pub(super) struct Freshness {
    challenges: [u64; 2],
    rotated: Instant,
    /// Milliseconds by which a sender's clock is behind ours; missing if it is not.
    behind: HashMap<MemberId, i64>,
    challenged: HashMap<MemberId, Instant>,
}

impl Freshness {
    pub fn new(now: Instant) -> Self {
        let challenges = [rand::random(), rand::random()];
        Self { challenges, rotated: now, behind: HashMap::new(), challenged: HashMap::new() }
    }

    /// Returns the number for a hello.
    pub fn challenge(&mut self, now: Instant) -> u64 {
        if now.saturating_duration_since(self.rotated) >= CHALLENGE_LIFETIME {
            self.challenges = [rand::random(), self.challenges[0]];
            self.rotated = now;
        }
        self.challenges[0]
    }

    /// `sent` is by the sender's clock, `wall` by ours, both in Unix milliseconds.
    pub fn is_fresh(&mut self, from: MemberId, sent: i64, wall: i64) -> bool {
        let age = wall.saturating_sub(sent);
        let behind = self.behind.get(&from).copied().unwrap_or(0);
        if age.saturating_sub(behind) > AGE_MS_MAX {
            return false;
        }

        // One of the clocks was corrected, so less has to be tolerated.
        if age < behind {
            self.allow(from, age);
        }
        true
    }

    /// True if the response is to a challenge of ours. Then it is fresh, and shows how far the sender's clock
    /// is behind.
    pub fn accept_response(&mut self, from: MemberId, sent: i64, wall: i64, challenge: u64) -> bool {
        if !self.challenges.contains(&challenge) {
            return false;
        }
        self.allow(from, wall.saturating_sub(sent));
        true
    }

    /// True if a sender that seems to be behind may be challenged now.
    pub fn may_challenge(&mut self, id: MemberId, now: Instant) -> bool {
        if self.challenged.len() >= SENDERS_MAX {
            self.challenged
                .retain(|_, challenged| now.saturating_duration_since(*challenged) < CHALLENGE_INTERVAL_MIN);
        }

        let recent = self
            .challenged
            .get(&id)
            .is_some_and(|challenged| now.saturating_duration_since(*challenged) < CHALLENGE_INTERVAL_MIN);
        if recent || self.challenged.len() >= SENDERS_MAX {
            return false;
        }

        self.challenged.insert(id, now);
        true
    }

    fn allow(&mut self, from: MemberId, behind: i64) {
        if behind <= 0 {
            self.behind.remove(&from);
        } else if self.behind.len() < SENDERS_MAX || self.behind.contains_key(&from) {
            self.behind.insert(from, behind);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 3_600_000;
    const WALL: i64 = 1_700_000_000_000;

    #[test]
    fn old_is_refused_and_the_future_is_not() {
        let mut freshness = Freshness::new(Instant::now());
        assert!(freshness.is_fresh(1, WALL, WALL));
        assert!(freshness.is_fresh(1, WALL - AGE_MS_MAX, WALL));
        assert!(!freshness.is_fresh(1, WALL - AGE_MS_MAX - 1, WALL));
        assert!(freshness.is_fresh(1, WALL + HOUR, WALL));
        assert!(!freshness.is_fresh(1, i64::MIN, i64::MAX));
    }

    #[test]
    fn a_sender_whose_clock_jumps_back_is_accepted_after_one_challenge() {
        let now = Instant::now();
        let mut freshness = Freshness::new(now);
        let challenge = freshness.challenge(now);
        assert!(!freshness.is_fresh(1, WALL - HOUR, WALL));
        assert!(!freshness.accept_response(1, WALL - HOUR, WALL, challenge.wrapping_add(1)));
        assert!(freshness.accept_response(1, WALL - HOUR, WALL, challenge));
        assert!(freshness.is_fresh(1, WALL - HOUR, WALL));
        assert!(!freshness.is_fresh(2, WALL - HOUR, WALL), "the tolerance is per sender");
        assert!(!freshness.is_fresh(1, WALL - 2 * HOUR, WALL), "the tolerance covers only the measured skew");

        assert!(freshness.is_fresh(1, WALL, WALL), "the clock is right again");
        assert!(!freshness.is_fresh(1, WALL - HOUR, WALL), "and nothing is allowed any more");
    }

    #[test]
    fn a_challenge_is_valid_for_two_rounds() {
        let start = Instant::now();
        let mut freshness = Freshness::new(start);
        let first = freshness.challenge(start);
        let second = freshness.challenge(start + CHALLENGE_LIFETIME);
        assert_ne!(first, second);
        assert!(freshness.accept_response(1, WALL, WALL, first));
        freshness.challenge(start + CHALLENGE_LIFETIME * 2);
        assert!(!freshness.accept_response(1, WALL, WALL, first));
        assert!(freshness.accept_response(1, WALL, WALL, second));
    }

    #[test]
    fn challenges_are_rate_limited() {
        let start = Instant::now();
        let mut freshness = Freshness::new(start);
        assert!(freshness.may_challenge(1, start));
        assert!(!freshness.may_challenge(1, start));
        assert!(freshness.may_challenge(2, start));
        assert!(freshness.may_challenge(1, start + CHALLENGE_INTERVAL_MIN));
    }
}
