//! Timers of periodic work. Waking a thread costs more than most checks do, so they all expire together.

use std::time::{Duration, SystemTime};
use tokio::time::{Sleep, sleep};

/// Sleeps until a multiple of `interval` on the wall clock. That takes `interval` in a loop that does little else.
pub fn pulse(interval: Duration) -> Sleep {
    sleep(delay(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default(), interval))
}

fn delay(now: Duration, interval: Duration) -> Duration {
    // The previous sleep may have ended slightly early.
    let margin = interval / 8;
    let past = (now + margin).as_nanos() % interval.as_nanos().max(1);
    interval + margin - Duration::from_nanos(past as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sleeps_end_at_the_next_multiple_that_is_not_imminent() {
        let end =
            |now| now + delay(Duration::from_millis(now), Duration::from_millis(200)).as_millis() as u64;
        assert_eq!([999, 1000, 1001, 1170, 1180].map(end), [1200, 1200, 1200, 1200, 1400]);
    }
}
