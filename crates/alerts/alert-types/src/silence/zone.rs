//! The time zone in which a silence repeats. The member that accepts the silence copies the zone's offsets into it, so that
//! members with different zone data agree on its windows.

use model::Time;
use model::units::SECOND;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Zone {
    /// Such as `Europe/Berlin`.
    pub name: String,
    /// Seconds east of UTC before the first transition.
    pub offset: i32,
    /// When the offset changes, and its new value; in ascending order.
    pub transitions: Vec<(Time, i32)>,
}

impl Zone {
    /// The moment at which local clocks are `span` ahead of what they show at `time`. A skipped local time counts as the
    /// one after the gap, and a repeated one as its first occurrence.
    pub(super) fn advance(&self, time: Time, span: i64) -> Time {
        if span == 0 {
            return time;
        }

        let local = time.saturating_add(self.nanos_after(self.passed(time))).saturating_add(span);
        // Offsets are below a day, so only the transitions near the local time need a closer look.
        let mut passed = self.passed(local.saturating_sub(86_400 * SECOND));
        while self.transitions.get(passed).is_some_and(|(at, _)| {
            at.saturating_add(self.nanos_after(passed).max(self.nanos_after(passed + 1))) <= local
        }) {
            passed += 1;
        }

        local.saturating_sub(self.nanos_after(passed))
    }

    /// The number of transitions until `time`.
    fn passed(&self, time: Time) -> usize {
        self.transitions.partition_point(|(at, _)| *at <= time)
    }

    /// The offset after this many transitions.
    fn nanos_after(&self, passed: usize) -> i64 {
        i64::from(passed.checked_sub(1).map_or(self.offset, |last| self.transitions[last].1)) * SECOND
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::silence::tests::spec;
    use crate::{Silence, SilenceSpec};
    use model::units::{DAY, HOUR, MINUTE};
    use std::sync::Arc;

    /// Clocks go from 02:00 to 03:00 on day 10, and from 03:00 to 02:00 on day 20.
    fn daily(start: Time, end: Time) -> SilenceSpec {
        let transitions = vec![(10 * DAY + HOUR, 7200), (20 * DAY + HOUR, 3600)];
        let zone = Some(Arc::new(Zone { name: "Test".into(), offset: 3600, transitions }));
        SilenceSpec { every: DAY, zone, ..spec("s", &["a=b"], start, end) }
    }

    #[test]
    fn windows_keep_their_local_time() {
        // From 09:00 to 11:00.
        let silence = daily(8 * HOUR, 10 * HOUR);
        for (day, hour) in [(0, 8), (9, 8), (10, 7), (19, 7), (20, 8), (400, 8)] {
            let start = day * DAY + hour * HOUR;
            let end = day * DAY + (hour + 2) * HOUR;
            for now in [day * DAY, start - 1, start, end - 1] {
                assert_eq!(silence.window(now), (start, end), "day {day}");
            }
            let active = [start - 1, start, end - 1, end].map(|now| silence.active_until(now));
            assert_eq!(active, [None, Some(end), Some(end), None], "day {day}");
        }

        // The silence begins in summer, so later windows are behind the fixed interval.
        let silence = daily(15 * DAY + 7 * HOUR, 15 * DAY + 9 * HOUR);
        assert_eq!(silence.last_active(21 * DAY + 7 * HOUR), Some(20 * DAY + 10 * HOUR));
    }

    #[test]
    fn windows_around_a_transition() {
        // From 23:00 to 06:00: the night is an hour shorter, and then an hour longer.
        let night = daily(22 * HOUR, DAY + 5 * HOUR);
        assert_eq!(night.window(10 * DAY), (9 * DAY + 22 * HOUR, 10 * DAY + 4 * HOUR));
        assert_eq!(night.window(20 * DAY), (19 * DAY + 21 * HOUR, 20 * DAY + 5 * HOUR));
        // From 02:30 to 03:00, which is skipped on one day and has two starts on another.
        let short = daily(90 * MINUTE, 2 * HOUR);
        assert_eq!(short.window(10 * DAY), (10 * DAY + 90 * MINUTE, 10 * DAY + 2 * HOUR));
        assert_eq!(short.window(20 * DAY), (20 * DAY + 30 * MINUTE, 20 * DAY + 2 * HOUR));
    }

    #[test]
    fn only_whole_days_repeat_in_a_zone() {
        for every in [0, 36 * HOUR] {
            let error = Silence::new(SilenceSpec { every, ..daily(0, HOUR) }).expect_err("refused");
            assert!(error.to_string().contains("whole days"), "{error}");
        }
    }
}
