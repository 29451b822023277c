//! Logs how far a step of a migration is.

use std::time::{Duration, Instant};

const LOG_INTERVAL: Duration = Duration::from_secs(2);

pub struct Progress {
    step: String,
    /// `None` if it is not known in advance.
    total: Option<u64>,
    done: u64,
    logged: Instant,
}

impl Progress {
    pub fn begin(step: String, total: Option<u64>) -> Progress {
        tracing::info!(records = total, "migrating {step}");
        Progress { step, total, done: 0, logged: Instant::now() }
    }

    /// Counts one record.
    pub fn advance(&mut self) {
        self.done += 1;
        if self.logged.elapsed() >= LOG_INTERVAL {
            self.logged = Instant::now();
            tracing::info!(done = self.done, records = self.total, "migrating {}", self.step);
        }
    }
}
