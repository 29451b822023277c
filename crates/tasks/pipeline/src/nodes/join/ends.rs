//! Handles barriers, idle parents, and the end of groups and of the task for a join. Also flushes the oldest
//! points when too many are waiting.

use super::on::{Arrival, OnBuffer, Piece};
use super::sets::{Set, Sets};
use super::{Rules, WAITING_ROW};
use crate::edge::Mark;
use crate::endpoint::EndpointRow;
use crate::node::Cx;
use crate::observed::Gap;
use crate::state::States;
use model::{Row, TagSet, Time, Value};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

/// All groups are scanned for idle parents at most this often within `idleTimeout`.
const IDLE_CHECKS_PER_TIMEOUT: i64 = 8;

#[derive(Debug, Serialize, Deserialize)]
#[serde(bound = "P: Serialize + DeserializeOwned")]
pub struct State<P> {
    pub sets: Sets<P>,
    /// Only in groups of `on` tags.
    pub on: Option<Box<OnBuffer<P>>>,
    /// Only in group 0: the weight that may still arrive, in all groups, before the backlog must be
    /// counted. If the state of group 0 is dropped, the next entry counts.
    room: u64,
    /// Only in group 0. It serves diagnoses, and does not affect the output.
    #[serde(skip)]
    pub overlap: Overlap,
}

/// Whether the batches that a join has matched had points of the same time.
#[derive(Clone, Copy, Debug, Default)]
pub struct Overlap {
    /// Sets that gave a batch with points.
    pub joined: u64,
    /// Sets that gave an empty batch, although each parent's batch had points.
    pub disjoint: u64,
}

impl<P> Default for State<P> {
    fn default() -> State<P> {
        State { sets: Sets::default(), on: None, room: 0, overlap: Overlap::default() }
    }
}

/// A point or a batch that can be saved.
pub trait StorablePiece: Piece + Send + Serialize + DeserializeOwned + 'static {}
impl<P: Piece + Send + Serialize + DeserializeOwned + 'static> StorablePiece for P {}

impl Rules {
    /// One row with the number of each parent's points or batches that wait for a partner. There is none with `on`, whose
    /// points wait elsewhere.
    pub(super) fn show_waiting<P: StorablePiece>(&self, states: &States<State<P>>) -> Vec<EndpointRow> {
        if !self.on.is_empty() {
            return Vec::new();
        }

        let waiting = |source: usize| {
            let sets = states.iter().flat_map(|(_, state)| state.sets.iter());
            Some(Value::Int(sets.filter(|set| set.points[source].is_some()).count() as i64))
        };
        let row = Row {
            name: WAITING_ROW.into(),
            tags: TagSet::empty(),
            columns: self.prefixes.iter().map(|prefix| prefix.as_str().into()).collect(),
            values: vec![(0..self.sources()).map(waiting).collect()],
        };
        vec![EndpointRow { since: (0, 0), row: Some(row.into()) }]
    }

    /// Handles marks of a parent. Calls `send` with the sets that are due and their group.
    pub(super) fn mark<P: StorablePiece>(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<State<P>>,
        input: usize,
        marks: &[Mark],
        mut send: impl FnMut(&mut Cx<'_>, Set<P>, u32),
    ) {
        let space = self.spaces(cx, |source| source == input)[input];
        for mark in marks {
            match *mark {
                Mark::Barrier { group, time } => {
                    let group = self.group(cx, space, group);
                    let time = self.round(time);
                    let sets = &mut states.get(group).sets;
                    sets.advance(self.sources(), (input, cx.now), time, |set| send(cx, set, group));
                }
                Mark::Delete { group } => {
                    cx.seen.remove(group);
                    let known = match space {
                        None => Some(group),
                        Some(space) => cx.spaces[cx.space_in].find(&cx.spaces[space].get(group)),
                    };
                    if let Some(group) = known {
                        self.delete(cx, states, input, group);
                    }
                }
            }
        }
    }

    fn delete<P: StorablePiece>(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<State<P>>,
        input: usize,
        group: u32,
    ) {
        let has_buffer = states.peek(group).is_some_and(|state| state.on.is_some());
        let mut waiting = if has_buffer { states.get(group).on.take() } else { None };
        let others = waiting.as_mut().is_some_and(|waiting| waiting.end_parent(input));

        states.forget(group);
        if others {
            states.get(group).on = waiting;
        }

        if self.delete_all && !self.on.is_empty() {
            let key = cx.spaces[cx.space_in].get(group);
            let (on, _) = self.on_group(cx, &key);
            if states.peek(on).is_some_and(|state| state.on.is_some())
                && let Some(waiting) = &mut states.get(on).on
            {
                waiting.reset_marks();
            }
        }
    }

    /// Returns everything that is waiting, in order of time, with the groups. No more data comes.
    pub(super) fn end<P: StorablePiece>(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<State<P>>,
    ) -> Vec<(Set<P>, u32)> {
        self.flush_up_to(cx, states, Time::MAX).0
    }

    /// Returns the buffered sets up to a time, in the form of [`Self::end`], and the weight of what is dropped.
    /// Points that only wait for more specific ones are dropped.
    fn flush_up_to<P: StorablePiece>(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<State<P>>,
        to: Time,
    ) -> (Vec<(Set<P>, u32)>, usize) {
        let mut ended: Vec<(Set<P>, u32)> = Vec::new();
        let mut dropped = 0;
        for on in states.used() {
            if states.peek(on).is_none_or(|state| state.on.is_none()) {
                continue;
            }
            let Some(waiting) = &mut states.get(on).on else { continue };
            let (specific, general) = waiting.flush_up_to(to);
            dropped += general;
            for sent in specific {
                self.collect(cx, states, sent, |set, group| ended.push((set, group)));
            }
        }

        for group in states.used() {
            if states.peek(group).is_some_and(|state| !state.sets.is_empty()) {
                states.get(group).sets.flush_up_to(to, |set| ended.push((set, group)));
            }
        }
        (sorted(cx, ended), dropped)
    }

    /// Adds a point to the sets of its group. Calls `send` with the sets that are due.
    pub(super) fn collect<P: StorablePiece>(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<State<P>>,
        Arrival { group, source, time, now, piece }: Arrival<P>,
        mut send: impl FnMut(Set<P>, u32),
    ) {
        let group = cx.spaces[cx.space_in].intern(group);
        let sets = &mut states.get(group).sets;
        sets.collect(self.sources(), (source as usize, now), time, piece, |set| send(set, group));
    }

    /// Returns the sets that wait only for parents that have been silent for `idleTimeout`, in the order of
    /// [`Self::end`]. Without `fill` that is nothing, because such points keep waiting for their partners.
    pub(super) fn idle<P: StorablePiece>(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<State<P>>,
    ) -> Vec<(Set<P>, u32)> {
        states.set_due(Time::MAX);
        let Some(timeout) = self.idle_timeout() else { return Vec::new() };
        let mut ended = Vec::new();
        let mut next = Time::MAX;
        for on in states.used() {
            let idle_at = |states: &States<State<P>>| {
                let waiting = states.peek(on).and_then(|state| state.on.as_ref());
                waiting.map_or(Time::MAX, |waiting| waiting.idle_at(timeout))
            };

            while idle_at(states) <= cx.now {
                let waiting = states.get(on).on.as_mut();
                let Some(sent) = waiting.and_then(|waiting| waiting.pop_specific()) else { break };
                self.collect(cx, states, sent, |set, group| ended.push((set, group)));
            }
            next = next.min(idle_at(states));
        }

        for group in states.used() {
            let idle_at = |states: &States<State<P>>| {
                states.peek(group).map_or(Time::MAX, |state| state.sets.idle_at(timeout))
            };
            while idle_at(states) <= cx.now {
                states.get(group).sets.flush_oldest(|set| ended.push((set, group)));
            }
            next = next.min(idle_at(states));
        }

        if next < Time::MAX {
            // Each check scans all groups.
            states.set_due(next.max(cx.now.saturating_add(timeout / IDLE_CHECKS_PER_TIMEOUT)));
        }
        sorted(cx, ended)
    }

    /// Schedules a check for idle parents, because something may be waiting now.
    pub(super) fn wake<P: StorablePiece>(&self, cx: &Cx<'_>, states: &mut States<State<P>>) {
        if let Some(timeout) = self.idle_timeout() {
            states.wake_by(cx.now.saturating_add(timeout));
        }
    }

    /// Keeps a gap from counting toward the timeout of idle parents.
    pub(super) fn skip_gap<P: StorablePiece>(&self, states: &mut States<State<P>>, gap: Gap) {
        if self.idle_timeout().is_none() {
            return;
        }

        gap.keep_tick(states);
        for group in states.used() {
            let state = states.get(group);
            state.sets.skip_gap(gap);
            if let Some(waiting) = &mut state.on {
                waiting.skip_gap(gap);
            }
        }
    }

    fn idle_timeout(&self) -> Option<i64> {
        (self.fill.is_some() && self.idle_timeout > 0).then_some(self.idle_timeout)
    }

    /// Flushes the oldest points if too many are waiting from earlier entries, and calls `send` with their
    /// sets. Scans the groups only if enough has arrived since the last scan.
    #[inline]
    pub(super) fn shed<P: StorablePiece>(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<State<P>>,
        send: impl FnMut(&mut Cx<'_>, Set<P>, u32),
    ) {
        if states.peek(0).is_none_or(|state| state.room == 0) {
            self.count(cx, states, send);
        }
    }

    /// Records the weight of what has arrived.
    #[inline]
    pub(super) fn count_arrived<P: StorablePiece>(&self, states: &mut States<State<P>>, weight: usize) {
        let capacity = &mut states.get(0).room;
        *capacity = capacity.saturating_sub(weight as u64);
    }

    #[cold]
    fn count<P: StorablePiece>(
        &self,
        cx: &mut Cx<'_>,
        states: &mut States<State<P>>,
        mut send: impl FnMut(&mut Cx<'_>, Set<P>, u32),
    ) {
        let backlog = waiting(states).map(|(_, weight)| weight).sum();
        let mut left = backlog;
        if let Some(excess) = self.limit.excess(backlog) {
            let (sets, mut dropped) = self.flush_up_to(cx, states, time_of(states, excess));
            let mut sent = 0;
            for (set, group) in sets {
                if self.fill.is_some() || set.is_complete() {
                    sent += weight(&set);
                } else {
                    dropped += weight(&set);
                }
                send(cx, set, group);
            }

            left = waiting(states).map(|(_, weight)| weight).sum();
            self.limit.log_sent_early(cx, sent);
            self.limit.dropped(cx, dropped);
        }

        states.get(0).room = self.limit.capacity(left);
    }
}

/// Sorts by time. Ties are broken by name and tags, because the numbers of groups depend on other tasks.
fn sorted<P>(cx: &Cx<'_>, mut ended: Vec<(Set<P>, u32)>) -> Vec<(Set<P>, u32)> {
    let key = |group: u32| {
        let group = cx.spaces[cx.space_in].get(group);
        (group.name, group.tags)
    };
    ended.sort_by_cached_key(|(set, group)| (set.time, key(*group)));
    ended
}

/// Returns the time and the weight of everything that is waiting.
fn waiting<P: StorablePiece>(states: &States<State<P>>) -> impl Iterator<Item = (Time, usize)> {
    states.iter().flat_map(|(_, state)| {
        let on = state.on.iter().flat_map(|on| on.iter()).map(|sent| (sent.time, sent.piece.weight()));
        state.sets.iter().map(|set| (set.time, weight(set))).chain(on)
    })
}

fn weight<P: Piece>(set: &Set<P>) -> usize {
    set.points.iter().flatten().map(Piece::weight).sum()
}

/// Returns the earliest time up to which the waiting points weigh at least `excess`. It applies to all
/// groups, so that their order does not matter.
fn time_of<P: StorablePiece>(states: &States<State<P>>, excess: usize) -> Time {
    let mut all: Vec<(Time, usize)> = waiting(states).collect();
    // Nothing weighs less than one, so the oldest `excess` items are enough.
    if let Some(last) = excess.checked_sub(1).filter(|&last| last < all.len()) {
        all.select_nth_unstable(last);
        all.truncate(excess);
    }

    all.sort_unstable();
    let mut so_far = 0;
    let reached = all.iter().find(|(_, weight)| {
        so_far += weight;
        so_far >= excess
    });
    reached.map_or(Time::MAX, |(time, _)| *time)
}
