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
const ANSWERED_MAX: usize = 4096;

pub(super) struct Greeter {
    again: Duration,
    answered: HashMap<SocketAddr, Instant>,
    rounds: u64,
}

impl Greeter {
    /// Peers that have answered are left alone for the time `again`.
    pub fn new(again: Duration) -> Self {
        Self { again, answered: HashMap::new(), rounds: 0 }
    }

    /// Starts a new round of greetings.
    pub fn round(&mut self, now: Instant) {
        self.rounds = self.rounds.wrapping_add(1);
        let again = self.again;
        self.answered.retain(|_, at| now.saturating_duration_since(*at) < again);
    }

    /// Notes that somebody answers at this address. It may be this very member.
    pub fn answered(&mut self, at: SocketAddr, now: Instant) {
        if self.answered.len() < ANSWERED_MAX {
            self.answered.insert(at, now);
        }
    }

    pub fn greets(&self, at: SocketAddr, now: Instant) -> bool {
        self.answered.get(&at).is_none_or(|last| now.saturating_duration_since(*last) >= self.again)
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
    fn who_has_answered_is_left_alone_for_a_while() {
        let start = Instant::now();
        let again = Duration::from_secs(10);
        let mut greeter = Greeter::new(again);
        let at = "10.0.0.1:1".parse().unwrap();
        assert!(greeter.greets(at, start));

        greeter.answered(at, start);
        assert!(!greeter.greets(at, start + again / 2));
        assert!(greeter.greets(at, start + again));

        greeter.round(start + again);
        assert!(greeter.answered.is_empty());
    }

    #[test]
    fn who_has_long_been_gone_is_greeted_seldom() {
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
