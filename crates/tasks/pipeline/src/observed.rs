//! Observed time: the time during which a task could have received its input. Timers that conclude something from the absence
//! of points run on it. They keep their deadlines in wall time, and are moved past each [`Gap`].

use crate::state::{GroupState, States};
use model::Time;

/// A difference between wall time and observed time.
#[derive(Clone, Copy, Debug)]
pub struct Gap {
    /// The time after the gap.
    pub now: Time,
    /// Nanoseconds by which the clock was set forward. Negative if it was set back.
    pub step: i64,
    /// Nanoseconds that have passed without observation.
    pub unobserved: i64,
}

impl Gap {
    pub fn length(self) -> i64 {
        self.step.saturating_add(self.unobserved)
    }

    /// Moves the start of a timer, so that the gap does not count. It may have started after the gap was over.
    pub fn moved(self, start: Time) -> Time {
        if start == Time::MIN { start } else { start.saturating_add(self.length()).min(self.now) }
    }

    /// Corrects a timestamp that a step back has left in the future.
    pub fn corrected(self, time: Time) -> Time {
        if self.step < 0 && time > self.now { time.saturating_add(self.step) } else { time }
    }

    /// Keeps the next tick of a node from waiting for a clock that was set back.
    pub fn keep_tick<S: GroupState>(self, states: &mut States<S>) {
        if self.step < 0 && states.due() < Time::MAX {
            states.set_due(states.due().saturating_add(self.step));
        }
    }
}
