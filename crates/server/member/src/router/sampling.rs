//! Decides which writes are sampled for the list of measurements.

use std::time::{Duration, Instant};

/// Interval between samples of a database's writes.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(200);

/// Samples allowed in a burst.
const SAMPLE_BURST: u32 = 5;

/// Rate-limits the sampling of a database's writes.
#[derive(Default)]
pub struct Sampling(Option<Instant>);

impl Sampling {
    pub fn is_due(&mut self) -> bool {
        let now = Instant::now();
        let is_due = self.0.is_none_or(|next| next <= now);
        if is_due {
            let earliest = now.checked_sub(SAMPLE_INTERVAL * (SAMPLE_BURST - 1)).unwrap_or(now);
            self.0 = Some(self.0.map_or(earliest, |next| next.max(earliest)) + SAMPLE_INTERVAL);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sampling_is_rate_limited() {
        let mut sampling = Sampling::default();
        let due = (0..1000).filter(|_| sampling.is_due()).count();
        assert!((1..=SAMPLE_BURST as usize + 2).contains(&due), "{due}");
    }
}
