//! Collects the failures that make `/health` report the member as unhealthy.

use engine::{Engine, status};
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

/// How long a transient failure keeps the member unhealthy.
const FAILURE_LIFETIME: Duration = Duration::from_secs(10);

#[derive(Default)]
pub struct Health {
    recent: Mutex<Failures>,
    /// The log had no space for the last write.
    disk_full: AtomicBool,
}

#[derive(Default)]
struct Failures {
    /// Failed attempts to write the control state, up to the last check.
    control_failures: u64,
    /// When they last grew.
    control_failed: Option<Instant>,
    log: Option<LogFailure>,
}

struct LogFailure {
    at: Instant,
    text: String,
    /// It may clear without intervention.
    is_transient: bool,
}

impl Health {
    /// Notes the number of failed attempts to write the control state.
    pub fn record_control_failures(&self, control_failures: u64) {
        let mut recent = self.recent.lock();
        if control_failures > recent.control_failures {
            recent.control_failures = control_failures;
            recent.control_failed = Some(Instant::now());
        }
    }

    pub fn log_failed(&self, error: &store::Error) {
        if matches!(error, store::Error::DiskFull { .. }) {
            self.disk_full.store(true, Relaxed);
            // The server's log suppresses identical lines, so this does not flood it.
            tracing::error!("no space left for the log: writes are rejected");
        }
        let failure =
            LogFailure { at: Instant::now(), text: error.to_string(), is_transient: error.is_retriable() };
        self.recent.lock().log = Some(failure);
    }

    pub fn log_written(&self) {
        if self.disk_full.load(Relaxed) && self.disk_full.swap(false, Relaxed) {
            tracing::warn!("there is space for the log again: writes are accepted");
        }
    }

    /// Whether this member accepts writes now: the engine's health, and the failures of its own disk.
    pub fn assess(&self, engine: &Engine) -> status::Health {
        let mut health = engine.health();
        // A member whose own log fails can still forward writes to the others.
        let forwards = engine.options().cluster.is_some() && !engine.is_isolated();
        let local = if forwards { &mut health.warnings } else { &mut health.failures };
        local.splice(0..0, self.reasons());
        health
    }

    /// Why the member cannot do its work; empty when it can.
    pub fn reasons(&self) -> Vec<String> {
        let recent = self.recent.lock();
        let mut reasons = Vec::new();
        if recent.control_failed.is_some_and(|at| at.elapsed() < FAILURE_LIFETIME) {
            reasons
                .push("the control state cannot be written: see the server's log, check the disk".to_owned());
        }

        if let Some(failure) = &recent.log
            && (!failure.is_transient || failure.at.elapsed() < FAILURE_LIFETIME)
        {
            reasons.push(format!("the log does not accept writes: {}", failure.text));
        }
        reasons
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_are_reasons() {
        let health = Health::default();
        health.record_control_failures(0);
        assert!(health.reasons().is_empty());
        health.record_control_failures(1);
        health.log_failed(&store::Error::Closed);
        let reasons = health.reasons();
        assert_eq!(reasons.len(), 2, "{reasons:?}");
    }
}
