//! Exponential delays between attempts.

use std::time::Duration;

/// Delays that double from a minimum to a maximum.
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    min: Duration,
    max: Duration,
    failures: u32,
}

impl Backoff {
    pub const fn new(min: Duration, max: Duration) -> Backoff {
        Backoff { min, max, failures: 0 }
    }

    pub const fn millis(min: u64, max: u64) -> Backoff {
        Backoff::new(Duration::from_millis(min), Duration::from_millis(max))
    }

    /// The delay after `failures` consecutive failures, counting from 1.
    pub fn after(&self, failures: u32) -> Duration {
        let factor = 1u32.checked_shl(failures.saturating_sub(1)).unwrap_or(u32::MAX);
        self.min.saturating_mul(factor).min(self.max)
    }

    /// [`Self::after`], less up to a half, so that operations that failed together are not retried together. The result
    /// depends only on the arguments.
    pub fn jittered(&self, failures: u32, seed: u64) -> Duration {
        let whole = self.after(failures);
        let part = mix(seed ^ u64::from(failures).rotate_left(32)) as u32;
        whole - whole.mul_f64(f64::from(part) / f64::from(u32::MAX) / 2.0).min(whole)
    }

    /// Counts a failure and returns its delay.
    pub fn fail(&mut self) -> Duration {
        self.failures = self.failures.saturating_add(1);
        self.after(self.failures)
    }

    pub fn reset(&mut self) {
        self.failures = 0;
    }
}

/// Spreads the bits of a number over the whole word (the finaliser of splitmix64).
fn mix(number: u64) -> u64 {
    let mut mixed = number.wrapping_add(0x9e37_79b9_7f4a_7c15);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_lengthen_the_delay_until_a_reset() {
        let mut backoff = Backoff::millis(20, 100);
        assert_eq!([(); 5].map(|()| backoff.fail().as_millis()), [20, 40, 80, 100, 100]);
        backoff.reset();
        assert_eq!(backoff.fail().as_millis(), 20);
    }

    #[test]
    fn doubles_within_bounds() {
        let min = Duration::from_millis(500);
        let max = Duration::from_mins(1);
        let backoff = Backoff::new(min, max);
        for (attempts, whole) in [(1, 500), (2, 1000), (3, 2000), (8, 60_000), (31, 60_000), (1000, 60_000)] {
            for delivery in 0..100 {
                let wait = backoff.jittered(attempts, delivery).as_millis();
                assert!((whole / 2..=whole).contains(&wait), "{attempts} {delivery}: {wait}");
            }
        }

        assert_eq!(backoff.jittered(2, 7), backoff.jittered(2, 7));
        let waits: std::collections::BTreeSet<_> = (0..20).map(|id| backoff.jittered(4, id)).collect();
        assert!(waits.len() > 15, "deliveries wait differently");
    }
}
