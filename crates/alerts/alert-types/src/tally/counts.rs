//! The amounts that a change or a notification adds to a tally.

use crate::{Change, History};
use model::Level;
use model::units::MINUTE;
use serde::{Deserialize, Serialize};

/// An alert flaps if it fires again so soon after its recovery.
const FLAP_MAX: i64 = 30 * MINUTE;

const BRIEF_MAX: i64 = 10 * MINUTE;

/// The extensions of the pending period whose savings are counted. Part of the format.
pub const EXTENSIONS: [i64; 3] = [5 * MINUTE, 15 * MINUTE, 60 * MINUTE];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    pub notifications: u32,
    pub firings: u32,
    pub flapping: u32,
    pub brief: u32,
    /// The notifications of the occurrences that ended within each of [`EXTENSIONS`].
    pub savings: [u32; EXTENSIONS.len()],
}

impl Counts {
    /// `length` is that of their occurrence, if it has ended.
    pub fn of_notifications(count: u32, length: Option<i64>) -> Counts {
        let saved = |extension| if length.is_some_and(|length| length <= extension) { count } else { 0 };
        Counts { notifications: count, savings: EXTENSIONS.map(saved), ..Counts::default() }
    }

    /// The counts of a change in the history, with the notifications that it has had so far.
    pub fn of_change(history: &History, number: u64, change: &Change) -> Counts {
        let notifications = history.deliveries(number);
        let mut earlier = history.before(number);
        if change.level != Level::Ok {
            let fires = change.previous_level == Level::Ok;
            let is_recent_recovery =
                |last: &Change| last.level == Level::Ok && change.time.saturating_sub(last.time) <= FLAP_MAX;
            let flaps = fires && earlier.next().is_some_and(|(_, last)| is_recent_recovery(last));
            return Counts {
                notifications,
                firings: fires.into(),
                flapping: flaps.into(),
                ..Counts::default()
            };
        }

        let mut sent = notifications;
        let mut is_acknowledged = false;
        for (number, _) in earlier.take_while(|(_, change)| change.level != Level::Ok) {
            sent = sent.saturating_add(history.deliveries(number));
            is_acknowledged |= history.cause(number).is_some_and(|cause| cause.is_acknowledged);
        }

        let is_brief = change.duration <= BRIEF_MAX && !is_acknowledged;
        let Counts { savings, .. } = Counts::of_notifications(sent, Some(change.duration));
        Counts { notifications, brief: is_brief.into(), savings, ..Counts::default() }
    }

    pub fn add(&mut self, other: &Counts) {
        self.combine(other, u32::saturating_add);
    }

    /// Lowers each count to that of `max`.
    pub fn limit_to(&mut self, max: &Counts) {
        self.combine(max, u32::min);
    }

    fn combine(&mut self, other: &Counts, operation: fn(u32, u32) -> u32) {
        self.notifications = operation(self.notifications, other.notifications);
        self.firings = operation(self.firings, other.firings);
        self.flapping = operation(self.flapping, other.flapping);
        self.brief = operation(self.brief, other.brief);
        for (own, other) in self.savings.iter_mut().zip(other.savings) {
            *own = operation(*own, other);
        }
    }
}
