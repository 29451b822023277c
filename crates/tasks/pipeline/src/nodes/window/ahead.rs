//! A point with a timestamp in the future moves its group's window there. Kapacitor then emits no batch until the other
//! points have reached that time. Here the next point with a plausible time resets a window that is far ahead. If the
//! window is only a little ahead, the points that wait for it are counted as errors.
//!
//! Only the clock can show that a timestamp is wrong. In the past, an outlier followed by a correct point looks exactly like a
//! correct point followed by a late one, so a window there is never reset.

use super::Window;
use crate::nodes::log::rfc3339;
use crate::reasons::NodeError;
use model::Time;

/// Clocks may differ by this many nanoseconds without a window being reset.
const CLOCK_SKEW: i64 = 5 * 60_000_000_000;

/// Finds the windows that are ahead of their points, during one entry.
pub struct WindowsAhead {
    /// The clock, moved ahead as far as the script moves timestamps.
    now: Time,
    /// If a window is less than two lengths ahead, the clocks may just differ a little.
    span: i64,
    /// Points that wait for a batch ahead of the clock, and when the first such batch is due.
    stalled: Option<(u64, Time)>,
    /// Windows that were reset, and where the first one was.
    resets: Option<(u64, Time)>,
}

impl WindowsAhead {
    pub fn new(now: Time, window: &Window) -> WindowsAhead {
        WindowsAhead {
            now: now.saturating_add(window.lead),
            span: window.period.max(window.every).saturating_mul(2),
            stalled: None,
            resets: None,
        }
    }

    /// Returns true if the window must be reset before it takes a point with this time. `due` is when its next batch is
    /// due.
    #[inline]
    pub fn resets(&mut self, time: Time, due: Time) -> bool {
        time < due.saturating_sub(self.span) && self.judge(time, due)
    }

    #[cold]
    fn judge(&mut self, time: Time, due: Time) -> bool {
        let latest = self.now.saturating_add(self.span).saturating_add(CLOCK_SKEW);
        let behind = due.saturating_sub(self.span).saturating_sub(time);
        let resets = due > latest && time <= latest && behind > CLOCK_SKEW;
        if resets {
            self.resets.get_or_insert((0, due)).0 += 1;
        } else if due > self.now.saturating_add(self.span) {
            self.stalled.get_or_insert((0, due)).0 += 1;
        }
        resets
    }

    /// Whether a point of a window that a point at `time` resets is one of those with a wrong timestamp.
    pub fn is_ahead(&self, buffered: Time, time: Time) -> bool {
        buffered > time.max(self.now).saturating_add(CLOCK_SKEW)
    }

    /// The error about the windows that were reset, with their number.
    pub fn reset_error(&self) -> Option<(u64, NodeError)> {
        let (windows, due) = self.resets?;
        let due = rfc3339(due);
        Some((
            windows,
            NodeError::new(
                "window reset",
                format!("a point with a wrong timestamp had moved it to {due}; check the writer's clock"),
            ),
        ))
    }

    /// All errors, each with the number of points or windows that it concerns.
    pub fn errors(&self) -> impl Iterator<Item = (u64, NodeError)> + use<> {
        let stalled = self.stalled.map(|(points, due)| {
            let until = rfc3339(due);
            let why = format!(
                "an earlier point of the group is ahead of the server's clock, the next batch is due at {until}"
            );
            (points, NodeError::new("point held up in the window", why))
        });
        self.reset_error().into_iter().chain(stalled)
    }
}
