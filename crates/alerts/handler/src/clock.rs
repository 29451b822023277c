//! The clock of deliveries.

use model::Time;
use std::sync::OnceLock;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// A timer that fires this late indicates that the process was frozen.
const LATE: Duration = Duration::from_secs(1);

/// The server's clock, which replaces the machine's once it is set.
pub static WALL_CLOCK: OnceLock<fn() -> Time> = OnceLock::new();

pub(crate) fn wall_clock() -> Time {
    if let Some(clock) = WALL_CLOCK.get() {
        return clock();
    }

    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_nanos()).unwrap_or(i64::MAX)
}

/// Zero when `to` is not later than `from`.
pub(crate) fn span(from: Time, to: Time) -> Duration {
    Duration::from_nanos(u64::try_from(to.saturating_sub(from)).unwrap_or(0))
}

pub(crate) async fn sleep_until(until: Instant) {
    tokio::time::sleep_until(until.into()).await;
    if until.elapsed() > LATE {
        // Another member may have made the delivery meanwhile. Allow time for it to be cancelled here.
        tokio::time::sleep(LATE).await;
    }
}
