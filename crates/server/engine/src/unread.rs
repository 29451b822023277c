//! Accepted points that reach no task, probably because of a misconfiguration. They are counted by database and reason, and logged.

use inspect::cardinality::REFUSAL_ADVICE;
use limits::LogThrottle;
use model::Name;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt;
use std::time::{Duration, Instant};

/// Interval between two warnings about the same database and reason.
const WARNING_INTERVAL: Duration = Duration::from_hours(1);

/// Maximum databases that are counted separately.
const DATABASES_MAX: usize = 1000;

/// Why points reach no task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// The points are further ahead of the server's clock than `[farad] future-limit` allows.
    FarAhead,
    /// The points name no retention policy, and the tasks of their database read another than the default.
    NoRetentionPolicy,
    /// The points' series are new, and there is no memory for the names of more.
    TooManySeries,
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Reason::FarAhead => "far ahead of the server's clock",
            Reason::NoRetentionPolicy => "no retention policy",
            Reason::TooManySeries => "too many series",
        })
    }
}

/// The counts.
#[derive(Default)]
pub struct UnreadPoints(Mutex<BTreeMap<(Name, Reason), Count>>);

struct Count {
    points: u64,
    warnings: LogThrottle,
}

impl UnreadPoints {
    /// Counts points. Returns true if a warning is due.
    pub fn add(&self, db: &Name, reason: Reason, points: u64) -> bool {
        let mut counts = self.0.lock();
        let key = (db.clone(), reason);
        if counts.len() >= DATABASES_MAX && !counts.contains_key(&key) {
            return false;
        }
        let count =
            counts.entry(key).or_insert(Count { points: 0, warnings: LogThrottle::new(1, WARNING_INTERVAL) });
        count.points += points;
        count.warnings.due(Instant::now()).is_some()
    }

    /// Points since the process started, by database and reason.
    pub fn counts(&self) -> Vec<(Name, Reason, u64)> {
        let counts = self.0.lock();
        counts.iter().map(|((db, reason), count)| (db.clone(), *reason, count.points)).collect()
    }

    /// Notes points that were written without a retention policy and got `default`, while the tasks of their database
    /// read `policy`.
    pub fn without_policy(&self, db: &Name, default: &Name, policy: &Name, points: u64) {
        if !self.add(db, Reason::NoRetentionPolicy, points) {
            return;
        }

        if default.is_empty() {
            tracing::warn!(
                database = &**db,
                points,
                "points without a retention policy reach no task, but tasks read {db}.{policy}: set default-retention-policy = \"{policy}\" at the top of the configuration, or name the policy where the points are written"
            );
        } else {
            tracing::warn!(
                database = &**db,
                points,
                "points without a retention policy reach no task: default-retention-policy puts them into \"{db}\".\"{default}\", but tasks read \"{db}\".\"{policy}\"; add dbrp \"{db}\".\"{default}\" to their scripts"
            );
        }
    }

    /// Notes points of series that did not get a number.
    pub fn of_new_series(&self, db: &Name, points: u64) {
        if self.add(db, Reason::TooManySeries, points) {
            tracing::warn!(
                database = &**db,
                points,
                "points of new series do not reach every task that reads them: series names have reached their memory limit; {REFUSAL_ADVICE}"
            );
        }
    }
}
