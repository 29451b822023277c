//! A point whose time is ahead of the server's clock moves its group's window there. No batch is emitted
//! until the other points have reached that time. Kapacitor does not report this; here the points that wait
//! are counted as errors.

use super::Window;
use crate::nodes::log::rfc3339;
use model::Time;

/// Counts the points of an entry that wait for a batch far ahead of the clock.
pub struct StalledPoints {
    span: i64,
    horizon: Time,
    points: u64,
    until: Time,
}

impl StalledPoints {
    pub fn new(now: Time, window: &Window) -> StalledPoints {
        // If a window is less than two lengths ahead, the clocks may just differ a little.
        let span = window.period.max(window.every).saturating_mul(2);
        StalledPoints { span, horizon: now.saturating_add(span), points: 0, until: Time::MIN }
    }

    /// Takes a point into account. `due` is when the next batch of its group is due.
    #[inline]
    pub fn observe(&mut self, time: Time, due: Time) {
        if due > self.horizon && time < due.saturating_sub(self.span) {
            if self.points == 0 {
                self.until = due;
            }
            self.points += 1;
        }
    }

    /// Returns the number of points that wait, and the reason. `None` if no point waits.
    pub fn error(self) -> Option<(u64, String)> {
        let message = || {
            let until = rfc3339(self.until);
            format!(
                "point held up in the window: an earlier point of the group is ahead of the server's clock, the next batch is due at {until}; kapacitor reload resets the window"
            )
        };
        (self.points > 0).then(|| (self.points, message()))
    }
}
