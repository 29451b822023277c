//! Decides whether a resource gets another number of replicas.

use model::Time;
use serde::{Deserialize, Serialize};

/// The limits that a script sets.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub min: i64,
    /// 0 for none.
    pub max: i64,
    /// Nanoseconds between two increases.
    pub increase_cooldown: i64,
    /// Nanoseconds between two decreases.
    pub decrease_cooldown: i64,
}

/// The times of the points that changed a resource last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct History {
    pub increased: Option<Time>,
    pub decreased: Option<Time>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    Keep,
    /// It would change if the last change were not so recent.
    CoolingDown,
    Change(i64),
}

/// Decides for a resource that has `current` replicas, and `wanted` by the point with this time.
pub fn decide(limits: &Limits, history: &History, current: i64, wanted: i64, time: Time) -> Decision {
    let max = if limits.max > 0 { limits.max } else { i64::MAX };
    let new = wanted.min(max).max(limits.min);
    let (last, cooldown) = if new > current {
        (history.increased, limits.increase_cooldown)
    } else {
        (history.decreased, limits.decrease_cooldown)
    };

    if new == current {
        Decision::Keep
    } else if last.is_some_and(|last| time < last.saturating_add(cooldown)) {
        Decision::CoolingDown
    } else {
        Decision::Change(new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Decision::{Change, CoolingDown, Keep};

    #[test]
    fn decisions() {
        let limits = Limits { min: 2, max: 8, increase_cooldown: 60, decrease_cooldown: 120 };
        let unlimited = Limits { min: 1, max: 0, increase_cooldown: 0, decrease_cooldown: 0 };
        let impossible = Limits { min: 5, max: 3, ..unlimited };
        let never = History::default();
        let up = History { increased: Some(100), decreased: None };

        let down = History { increased: None, decreased: Some(100) };
        for (limits, history, current, wanted, time, expected) in [
            (limits, never, 3, 3, 0, Keep),
            (limits, never, 3, 5, 0, Change(5)),
            (limits, never, 3, 2, 0, Change(2)),
            // Limits.
            (limits, never, 3, 100, 0, Change(8)),
            (limits, never, 8, 100, 0, Keep),
            (limits, never, 3, -7, 0, Change(2)),
            (limits, never, 2, 0, 0, Keep),
            (limits, never, 1, 1, 0, Change(2)),
            (limits, never, 20, 20, 0, Change(8)),
            (unlimited, never, 1, i64::MAX, 0, Change(i64::MAX)),
            (unlimited, never, 1, i64::MIN, 0, Keep),
            (impossible, never, 1, 1, 0, Change(5)),
            // Each direction has a separate cooldown.
            (limits, up, 3, 4, 159, CoolingDown),
            (limits, up, 3, 4, 160, Change(4)),
            (limits, up, 3, 2, 101, Change(2)),
            (limits, down, 3, 2, 219, CoolingDown),
            (limits, down, 3, 2, 220, Change(2)),
            (limits, down, 3, 4, 101, Change(4)),
            (limits, up, 3, 3, 101, Keep),
            // Late points.
            (limits, up, 3, 4, 50, CoolingDown),
            (unlimited, up, 3, 4, 100, Change(4)),
            (unlimited, up, 3, 4, 99, CoolingDown),
        ] {
            let decision = decide(&limits, &history, current, wanted, time);
            assert_eq!(decision, expected, "{limits:?} {history:?} {current} -> {wanted} at {time}");
        }
    }
}
