//! The share of time in which a shard's pipeline runs. It runs on one thread, so it cannot use more than one core.

use std::time::{Duration, Instant};

/// Long enough to include the flush of every agent.
const PERIOD: Duration = Duration::from_secs(30);

pub(crate) struct Utilization {
    period_start: Instant,
    busy: Duration,
    /// The share of the last complete period.
    share: f64,
}

impl Utilization {
    pub fn new(now: Instant) -> Utilization {
        Utilization { period_start: now, busy: Duration::ZERO, share: 0.0 }
    }

    /// Records work that has just ended.
    pub fn add(&mut self, took: Duration, now: Instant) {
        self.busy += took;
        self.end_period_if_due(now);
    }

    /// From 0 to 1.
    pub fn share(&mut self, now: Instant) -> f64 {
        self.end_period_if_due(now);
        self.share
    }

    fn end_period_if_due(&mut self, now: Instant) {
        let length = now.saturating_duration_since(self.period_start);
        if length >= PERIOD {
            let share = self.busy.div_duration_f64(length).min(1.0);
            *self = Utilization { share, ..Utilization::new(now) };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_share_is_that_of_the_last_period() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut utilization = Utilization::new(start);

        utilization.add(Duration::from_secs(10), at(10));
        assert_eq!(utilization.share(at(10)), 0.0, "a burst is no period");

        utilization.add(Duration::from_secs(5), at(30));
        assert_eq!(utilization.share(at(59)), 0.5);
        assert_eq!(utilization.share(at(60)), 0.0);
    }
}
