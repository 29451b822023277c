//! What an alert node has seen of one group: its latest value, and for each hour how close it came to firing.

use super::{Activity, Record};
use crate::budget::SummaryPool;
use model::units::SECOND;
use model::{Level, Time};
use serde::{Deserialize, Serialize};

const PAST_HOURS: u32 = 24;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Readings {
    /// Of the points that have reached the node.
    pub activity: Activity,
    pub latest: Option<f32>,
    /// From INFO to CRITICAL. A computed one is that of the first point in the latest minute.
    pub thresholds: [Option<f32>; 3],
    /// Low values fire.
    pub is_falling: bool,
    pub level: Level,
    /// The start of a running pending period, in the time of the data.
    pub pending_since: Option<Time>,
    current: Hour,
    /// The oldest first.
    past: Vec<Hour>,
    #[serde(skip)]
    pub(crate) has_thresholds: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Hour {
    /// Hours since 1970.
    number: u32,
    pub peak: Option<Peak>,
    /// A point had no number for the value.
    pub lacks_value: bool,
    pub worst: Level,
    /// The start and the end of the longest pending period that was reset, in seconds since 1970.
    reset: Option<(u32, u32)>,
}

/// The worst value of an hour.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Peak {
    pub value: f32,
    /// The first one that a worsening value meets.
    pub threshold: Option<f32>,
    second: u32,
}

fn second_of(time: Time) -> u32 {
    (time / SECOND).clamp(0, u32::MAX.into()) as u32
}

impl Peak {
    /// The timestamp of its point.
    pub fn time(&self) -> Time {
        Time::from(self.second) * SECOND
    }
}

impl Hour {
    pub fn start(&self) -> Time {
        Time::from(self.number) * 3600 * SECOND
    }

    /// The longest pending period that was reset, in the time of the data.
    pub fn reset(&self) -> Option<std::ops::Range<Time>> {
        self.reset.map(|(start, end)| Time::from(start) * SECOND..Time::from(end) * SECOND)
    }
}

impl Readings {
    /// The hours in which points have arrived, the oldest first.
    pub fn hours(&self) -> impl DoubleEndedIterator<Item = &Hour> {
        self.past.iter().chain([&self.current])
    }

    /// The first one that a worsening value meets.
    pub fn threshold(&self) -> Option<f32> {
        self.thresholds.into_iter().flatten().reduce(if self.is_falling { f32::max } else { f32::min })
    }

    #[inline]
    pub(crate) fn observe(&mut self, value: Option<f32>, time: Time) {
        self.latest = value;
        let Some(value) = value else {
            self.current.lacks_value = true;
            return;
        };
        let is_worse = |peak: Peak| if self.is_falling { value < peak.value } else { value > peak.value };
        if self.current.peak.is_none_or(is_worse) {
            self.current.peak = Some(Peak { value, threshold: self.threshold(), second: second_of(time) });
        }
    }

    /// Takes the group's state after a point. Returns true if that has changed.
    pub(crate) fn set_state(&mut self, level: Level, pending_since: Option<Time>, time: Time) -> bool {
        self.current.worst = self.current.worst.max(level);
        if (level, pending_since) == (self.level, self.pending_since) {
            return false;
        }

        let has_ended = |since: &Time| pending_since.is_none_or(|next| next > *since);
        if let Some(since) = self.pending_since.filter(has_ended)
            && level <= self.level
        {
            // A gap starts the next period immediately, and was not part of this one.
            let mut before = self.activity.periods().skip(1).map(|period| period.end);
            let end = pending_since.and_then(|_| before.next()).filter(|end| (since..time).contains(end));
            let reset = (second_of(since), second_of(end.unwrap_or(time)));
            let length = |(start, end): &(u32, u32)| end.saturating_sub(*start);
            self.current.reset = self.current.reset.into_iter().chain([reset]).max_by_key(length);
        }

        self.level = level;
        self.pending_since = pending_since;
        true
    }

    /// Reads the thresholds again at the next point, and becomes OK unless the group `has_state` in its node.
    pub(crate) fn reload(&mut self, has_state: bool) {
        self.has_thresholds = false;
        if !has_state {
            self.level = Level::Ok;
            self.pending_since = None;
        }
    }
}

impl Record for Readings {
    const BYTES: usize = size_of::<Readings>() + PAST_HOURS as usize * size_of::<Hour>();
    const POOL: SummaryPool = SummaryPool::Readings;

    #[inline]
    fn activity(&self) -> &Activity {
        &self.activity
    }

    fn advance(&mut self, minute: u32) {
        let number = minute / 60;
        if number > self.current.number {
            let ended = std::mem::replace(&mut self.current, Hour { number, ..Hour::default() });
            let is_kept = |hour: &Hour| hour.number.saturating_add(PAST_HOURS) >= number;
            self.past.retain(is_kept);
            if self.activity.minute() > 0 && is_kept(&ended) {
                self.past.reserve_exact(1);
                self.past.push(ended);
            }
        }

        self.activity.advance(minute);
        self.has_thresholds = false;
    }
}
