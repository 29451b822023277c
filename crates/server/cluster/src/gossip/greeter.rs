//! Decides whom to greet: peers of which only a name is known, and members that are down, in case
//! they are back. Foca alone would never find the former, nor recover from being isolated.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::Instant;

/// Members that have been down for fewer milliseconds than this are greeted in every round.
const RECENT_MS: i64 = 60_000;
/// Members that have been down for longer are greeted in every nth round.
const ROUNDS_PER_GREETING: u64 = 5;
const RESPONDERS_MAX: usize = 4096;

pub(super) struct Greeter {
    interval: Duration,
    responded: HashMap<SocketAddr, Instant>,
    rounds: u64,
}

impl Greeter {
    /// A peer that has responded is not greeted again for `interval`.
    pub fn new(interval: Duration) -> Self {
        Self { interval, responded: HashMap::new(), rounds: 0 }
    }

    /// Starts a new round of greetings.
    pub fn round(&mut self, now: Instant) {
        self.rounds = self.rounds.wrapping_add(1);
        let interval = self.interval;
        self.responded.retain(|_, at| now.saturating_duration_since(*at) < interval);
    }

    /// Records a response from this address, which may be this member's own.
    pub fn responded(&mut self, at: SocketAddr, now: Instant) {
        if self.responded.len() < RESPONDERS_MAX {
            self.responded.insert(at, now);
        }
    }

    pub fn greets(&self, at: SocketAddr, now: Instant) -> bool {
        self.responded.get(&at).is_none_or(|last| now.saturating_duration_since(*last) >= self.interval)
    }

    /// True if a member that has been down for so long is greeted in this round.
    pub fn greets_down(&self, down_ms: i64) -> bool {
        down_ms < RECENT_MS || self.rounds.is_multiple_of(ROUNDS_PER_GREETING)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_that_has_responded_is_not_greeted_for_a_while() {
        let start = Instant::now();
        let interval = Duration::from_secs(10);
        let mut greeter = Greeter::new(interval);
        let at = "10.0.0.1:1".parse().unwrap();
        assert!(greeter.greets(at, start));

        greeter.responded(at, start);
        assert!(!greeter.greets(at, start + interval / 2));
        assert!(greeter.greets(at, start + interval));

        greeter.round(start + interval);
        assert!(greeter.responded.is_empty());
    }

    #[test]
    fn a_member_that_has_long_been_down_is_greeted_less_often() {
        let mut greeter = Greeter::new(Duration::from_secs(10));
        let mut greeted = 0;
        for _ in 0..10 {
            greeter.round(Instant::now());
            assert!(greeter.greets_down(0));
            greeted += u64::from(greeter.greets_down(RECENT_MS));
        }
        assert_eq!(greeted, 2);
    }
}
