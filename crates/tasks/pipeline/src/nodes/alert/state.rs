//! The state of an alert for one group.

use super::conflict::Conflict;
use super::delays::Clocks;
use super::departed::{EndedGroups, RetainedState};
use super::levels::SLOTS;
use super::suppressed::{Search, SuppressedPoint};
use super::timeline::Timeline;
use super::warm_up::WarmUp;
use crate::observed::Gap;
use crate::state::{AnyStates, States};
use model::{Level, Name, TagSet, Time};
use serde::{Deserialize, Serialize};
use std::any::Any;

/// Thresholds of flapping, for the weighted share of changes among the last events.
#[derive(Clone, Copy, Debug)]
pub(super) struct Flapping {
    /// Flapping ends below this.
    pub low: f64,
    /// Flapping starts above this.
    pub high: f64,
    /// Number of events that count, at least 2.
    pub history: usize,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct AlertState {
    pub level: Level,
    /// The group's earlier state has been looked up.
    pub looked_up: bool,
    /// When the alert left OK, if that was reported.
    first: Option<Time>,
    /// When it last triggered.
    last: Option<Time>,
    history: Extra,
    /// States of the expressions, by slot. Empty while no expression has a state.
    lambdas: Box<[lambda::State]>,
    /// State that must outlive the group.
    pub(super) retained: Option<Box<RetainedState>>,
    /// State of groups that have ended. Only group 0 has it, whichever group that is.
    pub(super) departed: Option<Box<EndedGroups>>,
    #[serde(skip)]
    pub(super) suppressed: Option<Box<SuppressedPoint>>,
    #[serde(skip)]
    pub(super) search: std::cell::Cell<Search>,
    /// The period in which this isolated member has last reported that it gets the points of the firing alert.
    #[serde(skip)]
    pub confirmed_in: u32,
    /// For an imported alert.
    #[serde(default)]
    pub warm_up: Option<Box<WarmUp>>,
    /// With `.for()`.
    #[serde(default)]
    pub timeline: Timeline,
    #[serde(skip)]
    pub(super) conflict: Option<Box<Conflict>>,
}

/// An alert node's verdict on a group.
pub(crate) enum Standing {
    Ok,
    Pending { since: Time },
    Firing,
}

/// `states` are those of an alert node.
pub(crate) fn standing(states: &dyn AnyStates, group: u32) -> Standing {
    let states: &dyn Any = states;
    let Some(state) = states.downcast_ref::<States<AlertState>>().and_then(|states| states.peek(group))
    else {
        return Standing::Ok;
    };

    if state.level != Level::Ok {
        return Standing::Firing;
    }
    let since = state.clocks().and_then(|clocks| clocks.pending_since(Level::Ok));
    since.map_or(Standing::Ok, |since| Standing::Pending { since })
}

/// Gives an alert that starts from scratch the clocks of its predecessor, and what its groups need to expire. Its levels come from the topics, because its IDs may
/// have changed.
pub(crate) fn continue_clocks(old: &dyn AnyStates, new: &mut dyn AnyStates) {
    let old: &dyn Any = old;
    let new: &mut dyn Any = new;
    let (Some(old), Some(new)) =
        (old.downcast_ref::<States<AlertState>>(), new.downcast_mut::<States<AlertState>>())
    else {
        return;
    };

    for (group, state) in old.iter() {
        new.get(group).timeline = state.timeline.clone();
        if let Some(subject) = state.subject()
            && state.level != Level::Ok
        {
            new.get(group).set_subject(subject.clone());
        }
        if let Some(clocks) = state.clocks() {
            new.get(group).clocks_mut(|| clocks.clone());
        }
    }
}

/// The state that only some alerts need.
#[derive(Debug, Default, Serialize, Deserialize)]
enum Extra {
    #[default]
    None,
    /// With `.flapping()`.
    History(Box<History>),
    Clocks(Box<(Clocks, Option<Box<History>>)>),
    /// With `.resolveOnExpiry()`, once the group has fired.
    Expiring(Box<ExpiryState>),
}

#[derive(Debug, Serialize, Deserialize)]
struct ExpiryState {
    /// The measurement and the tags of the last event.
    subject: (Name, TagSet),
    clocks: Option<Clocks>,
    history: Option<Box<History>>,
}

impl AlertState {
    pub(super) fn clocks(&self) -> Option<&Clocks> {
        match &self.history {
            Extra::None | Extra::History(_) => None,
            Extra::Clocks(both) => Some(&both.0),
            Extra::Expiring(all) => all.clocks.as_ref(),
        }
    }

    /// The measurement and the tags for a recovery without a point.
    pub fn subject(&self) -> Option<&(Name, TagSet)> {
        if let Extra::Expiring(all) = &self.history { Some(&all.subject) } else { None }
    }

    pub fn set_subject(&mut self, subject: (Name, TagSet)) {
        let (clocks, history) = match std::mem::take(&mut self.history) {
            Extra::None => (None, None),
            Extra::History(history) => (None, Some(history)),
            Extra::Clocks(both) => (Some(both.0), both.1),
            Extra::Expiring(all) => (all.clocks, all.history),
        };
        self.history = Extra::Expiring(Box::new(ExpiryState { subject, clocks, history }));
    }

    /// Creates the clocks if the group has none.
    pub(super) fn clocks_mut(&mut self, new: impl FnOnce() -> Clocks) -> &mut Clocks {
        if let Extra::Expiring(ref mut all) = self.history {
            return all.clocks.get_or_insert_with(new);
        }

        if self.clocks().is_none() {
            let history = if let Extra::History(history) = std::mem::take(&mut self.history) {
                Some(history)
            } else {
                None
            };
            self.history = Extra::Clocks(Box::new((new(), history)));
        }

        let Extra::Clocks(both) = &mut self.history else { unreachable!("they were just made") };
        &mut both.0
    }

    /// Restarts each pending period at `time`, or at the next point if that is earlier.
    pub fn restart_clocks(&mut self, time: Time) {
        match &mut self.history {
            Extra::None | Extra::History(_) => {}
            Extra::Clocks(both) => both.0.restart(time),
            Extra::Expiring(all) => {
                if let Some(clocks) = &mut all.clocks {
                    clocks.restart(time);
                }
            }
        }
    }

    pub fn drop_clocks(&mut self) {
        if let Extra::Clocks(both) = &mut self.history {
            self.history = both.1.take().map_or(Extra::None, Extra::History);
        } else if let Extra::Expiring(all) = &mut self.history {
            all.clocks = None;
        }
    }

    /// Returns the state that must outlive the group `id`.
    pub(super) fn retained(&mut self, id: &Name) -> &mut RetainedState {
        let new =
            || Box::new(RetainedState { group: id.clone(), found: false, inhibits: false, open: false });
        self.retained.get_or_insert_with(new)
    }

    pub fn last(&self) -> Option<Time> {
        self.last
    }

    /// Returns the state of the expression at a slot.
    pub fn lambda(&mut self, slot: usize) -> &mut lambda::State {
        if self.lambdas.is_empty() {
            self.lambdas = (0..SLOTS).map(|_| lambda::State::default()).collect();
        }
        &mut self.lambdas[slot]
    }

    /// Adds an event. Returns true if the level changed.
    pub(super) fn add(&mut self, level: Level, flapping: Option<&Flapping>) -> bool {
        if let Some(flapping) = flapping {
            let new = || Box::new(History::new(flapping.history));
            if matches!(self.history, Extra::None) {
                self.history = Extra::History(new());
            }

            match &mut self.history {
                Extra::History(history) => history.add(level, flapping),
                Extra::Clocks(both) => both.1.get_or_insert_with(new).add(level, flapping),
                Extra::Expiring(all) => all.history.get_or_insert_with(new).add(level, flapping),
                Extra::None => {}
            }
        }

        std::mem::replace(&mut self.level, level) != level
    }

    pub fn is_flapping(&self) -> bool {
        match &self.history {
            Extra::None => false,
            Extra::History(history) => history.flapping,
            Extra::Clocks(both) => both.1.as_ref().is_some_and(|history| history.flapping),
            Extra::Expiring(all) => all.history.as_ref().is_some_and(|history| history.flapping),
        }
    }

    /// True if the alert has been silent for `longest` nanoseconds at the time `t`.
    pub fn is_silent(&self, t: Time, longest: i64) -> bool {
        since(self.last, t) >= longest
    }

    /// Records that the alert triggers at `t`, and that its level was `before`. Returns its duration in
    /// nanoseconds.
    pub fn trigger(&mut self, t: Time, before: Level) -> i64 {
        self.last = Some(t);
        if before == Level::Ok {
            self.first = Some(t);
        }
        self.duration(t)
    }

    /// Corrects the times of events that a clock which was ahead has stamped.
    pub fn correct_times(&mut self, gap: Gap) {
        self.first = self.first.map(|time| gap.corrected(time));
        self.last = self.last.map(|time| gap.corrected(time));
    }

    /// Time since the alert left OK, nanoseconds.
    pub fn duration(&self, t: Time) -> i64 {
        since(self.first, t)
    }

    /// Continues from a level that last triggered at `time`, and left OK at `begun`.
    pub(super) fn restore(&mut self, level: Level, time: Time, begun: Time, flapping: Option<&Flapping>) {
        self.add(level, flapping);
        self.first = Some(begun);
        self.last = Some(time);
    }

    /// Takes the level that the topics have. While it is not OK, the time of the last event stays for a further reset.
    pub fn reset(&mut self, level: Level, begun: Time) {
        self.suppressed = None;
        self.level = level;
        self.first = Some(begun);
        if level == Level::Ok {
            self.last = None;
        }
    }
}

/// Returns the time since `then`, or the greatest time if there is no `then`. Kapacitor gets that from the
/// difference to Go's zero time.
fn since(then: Option<Time>, t: Time) -> i64 {
    then.map_or(i64::MAX, |then| t.saturating_sub(then))
}

#[derive(Debug, Serialize, Deserialize)]
struct History {
    /// A ring buffer.
    levels: Vec<Level>,
    /// Index of the newest.
    newest: usize,
    /// Number of newest levels in a row that are the same, up to all of them.
    same: usize,
    flapping: bool,
}

/// Kapacitor's largest weight of a change, and its ratio to the smallest.
const WEIGHT_MAX: f64 = 1.2;
const WEIGHT_RATIO: f64 = 1.5;

impl History {
    fn new(len: usize) -> History {
        History { levels: vec![Level::Ok; len], newest: 0, same: len, flapping: false }
    }

    fn add(&mut self, level: Level, flapping: &Flapping) {
        let len = self.levels.len();
        let changed = self.levels[self.newest] != level;
        self.newest = (self.newest + 1) % len;
        self.levels[self.newest] = level;
        self.same = if changed { 1 } else { (self.same + 1).min(len) };

        let change_rate = if self.same == len { 0.0 } else { self.change_rate() };
        if self.flapping && change_rate < flapping.low {
            self.flapping = false;
        } else if !self.flapping && change_rate > flapping.high {
            self.flapping = true;
        }
    }

    /// Returns the weighted share of changes. This reproduces a bug of Kapacitor, because users have tuned
    /// their thresholds to it. The sum begins with the newest change at the *smallest* weight, continues with
    /// the (meaningless) change from the newest level to the oldest, and ends before the second newest
    /// change.
    fn change_rate(&self) -> f64 {
        let len = self.levels.len();
        let steps = (len - 1) as f64;
        let mut weight = WEIGHT_MAX / WEIGHT_RATIO;
        let step = (WEIGHT_MAX - weight) / steps;

        let mut changes = 0.0;
        for offset in 0..len - 1 {
            let at = (self.newest + offset) % len;
            let before = at.checked_sub(1).unwrap_or(len - 1);
            if self.levels[at] != self.levels[before] {
                changes += weight;
            }
            weight += step;
        }
        changes / steps
    }
}
