//! While commands are frequent, a delivery report waits for the next one, so that both share a round of replication and a flush.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

/// Longest wait of a report. A crash within this time repeats its notifications.
const HOLD_MAX: Duration = Duration::from_millis(100);

/// After so many commands in a row, each within twice [`HOLD_MAX`] of the one before, another one is likely.
const STREAK_MIN: u32 = 8;

pub struct HeldReports<T> {
    state: Mutex<State<T>>,
    released: Notify,
}

struct State<T> {
    held: Vec<T>,
    streak: u32,
    /// Until when reports wait for the next command.
    until: Instant,
}

impl<T> Default for HeldReports<T> {
    fn default() -> Self {
        let state = State { held: Vec::new(), streak: 0, until: Instant::now() };
        HeldReports { state: Mutex::new(state), released: Notify::new() }
    }
}

impl<T> HeldReports<T> {
    /// Returns what the caller must submit, in order. A report that is missing there was returned to another caller.
    pub async fn batch(&self, command: T, is_report: bool) -> Vec<T> {
        let now = Instant::now();
        let released = self.released.notified();
        let hold_until = {
            let mut state = self.state.lock();
            state.held.push(command);
            if now >= state.until + HOLD_MAX {
                state.streak = 0;
            }
            if !is_report {
                state.streak = state.streak.saturating_add(1);
                state.until = now + HOLD_MAX;
            }
            (is_report && state.streak >= STREAK_MIN && now < state.until).then_some(state.until)
        };

        if let Some(until) = hold_until {
            let _ = timeout_at(until, released).await;
        }

        let batch = std::mem::take(&mut self.state.lock().held);
        self.released.notify_waiters();
        batch
    }
}
