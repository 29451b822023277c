//! `.on()`: joins points of groups that have more tags than the `on` tags (specific points) with points of
//! groups that have no more (general points). A specific point is emitted alone once no partner can come for
//! it. A general point never is.
//!
//! Kapacitor stops waiting only when every parent has sent a point of *any* group, and then overlooks a
//! first parent without points in this one. Here each parent must have sent a point of this `on` group. So
//! the groups are independent, and can be in different shards.

use crate::group::Group;
use crate::merge::limit::shrink_if_oversized;
use crate::observed::Gap;
use model::Time;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use std::collections::VecDeque;

/// A point or a batch that can be joined.
pub trait Piece: Clone {
    /// Returns a copy that belongs to the group of `specific`.
    fn adopted(&self, specific: &Self) -> Self;

    /// Weight against the limit of the backlog.
    fn weight(&self) -> usize;
}

/// A point that waits, or that is emitted to the sets of its group.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Arrival<P> {
    /// The group whose sets it goes to. The number of a group may belong to another one by then.
    pub group: Group,
    /// Index of the parent.
    pub source: u32,
    /// Rounded time.
    pub time: Time,
    /// Clock of the entry that contained it.
    pub now: Time,
    pub piece: P,
}

/// Points or batches that wait in one group of `on` tags.
#[derive(Debug, Serialize, Deserialize)]
pub struct OnBuffer<P> {
    /// The last time of each parent, and the clock of the entry that contained it.
    marks: SmallVec<Option<(Time, Time)>, 2>,
    /// General points, each of which may be joined with any number of later specific ones.
    general: VecDeque<Arrival<P>>,
    /// Specific points for which no partner has come yet.
    specific: VecDeque<Arrival<P>>,
}

impl<P> OnBuffer<P> {
    pub fn new(sources: usize) -> OnBuffer<P> {
        OnBuffer {
            marks: SmallVec::from_elem(None, sources),
            general: VecDeque::new(),
            specific: VecDeque::new(),
        }
    }
}

impl<P> OnBuffer<P> {
    pub fn skip_gap(&mut self, gap: Gap) {
        for (_, arrived) in self.marks.iter_mut().flatten() {
            *arrived = gap.moved(*arrived);
        }
        for arrival in self.general.iter_mut().chain(&mut self.specific) {
            arrival.now = gap.moved(arrival.now);
        }
    }

    /// Handles the end of the group at a parent. Drops the buffered points, and forgets the parent's last time.
    /// Returns true if other parents still have one.
    pub fn end_parent(&mut self, source: usize) -> bool {
        self.general = VecDeque::new();
        self.specific = VecDeque::new();
        self.marks[source] = None;
        self.marks.iter().any(Option::is_some)
    }

    /// Forgets the last times of all parents.
    pub fn reset_marks(&mut self) {
        self.marks.fill(None);
    }

    /// Iterates over the general points and then the specific ones, each in the order of arrival.
    pub fn iter(&self) -> impl Iterator<Item = &Arrival<P>> {
        self.general.iter().chain(&self.specific)
    }

    /// Returns when the first specific point can be flushed. It must have waited for `timeout` nanoseconds,
    /// and the parents that it waits for must have been silent for as long.
    pub fn idle_at(&self, timeout: i64) -> Time {
        let Some(first) = self.specific.front() else { return Time::MAX };
        let others = (0..).zip(&self.marks).filter(|(source, _)| *source != first.source);
        let awaited = others.filter_map(|(_, mark)| mark.filter(|(time, _)| *time <= first.time));
        awaited.map(|(_, now)| now).fold(first.now, Time::max).saturating_add(timeout)
    }

    /// Removes the first specific point.
    pub fn pop_specific(&mut self) -> Option<Arrival<P>> {
        self.specific.pop_front()
    }

    /// Removes all points up to a time. Returns the specific ones, which are emitted as if no partner could
    /// come any more, and the weight of the general ones, which are dropped.
    pub fn flush_up_to(&mut self, to: Time) -> (Vec<Arrival<P>>, usize)
    where
        P: Piece,
    {
        let dropped = taken(&mut self.general, to).iter().map(|sent| sent.piece.weight()).sum();
        (taken(&mut self.specific, to), dropped)
    }
}

/// Removes the points up to a time. Late points can be anywhere in the queue.
fn taken<P>(queue: &mut VecDeque<Arrival<P>>, to: Time) -> Vec<Arrival<P>> {
    let (due, rest): (VecDeque<_>, _) = std::mem::take(queue).into_iter().partition(|sent| sent.time <= to);
    *queue = rest;
    Vec::from(due)
}

impl<P: Piece> OnBuffer<P> {
    /// Takes a point. Returns the points that go to the sets of their groups, in order.
    pub fn arrive(&mut self, new: Arrival<P>, is_specific: bool) -> Vec<Arrival<P>> {
        let mut sent = Vec::new();
        self.marks[new.source as usize] = Some((new.time, new.now));

        // The low watermark, if each parent keeps to the order of time.
        let low = self.marks.iter().min().copied().flatten().map(|(time, _)| time);
        while self.specific.front().is_some_and(|first| low.is_some_and(|low| first.time < low)) {
            sent.extend(self.specific.pop_front());
        }

        shrink_if_oversized(&mut self.specific);
        if is_specific {
            self.specific_arrives(new, low, &mut sent);
        } else {
            while self.specific.front().is_some_and(|first| first.time == new.time) {
                if let Some(specific) = self.specific.pop_front() {
                    pair(&specific, &new, &mut sent);
                }
            }
            self.general.push_back(new);
        }
        sent
    }

    fn specific_arrives(&mut self, new: Arrival<P>, low: Option<Time>, sent: &mut Vec<Arrival<P>>) {
        let mut old = 0;
        let mut has_partner = false;
        for general in &self.general {
            if general.time == new.time {
                pair(&new, general, sent);
                has_partner = true;
            }
            if low.is_none_or(|low| general.time >= low) {
                break;
            }
            old += 1;
        }

        self.general.drain(..old);
        shrink_if_oversized(&mut self.general);

        if has_partner {
            return;
        }

        // No partner can arrive for a point below the low watermark.
        if low.is_some_and(|low| new.time < low) {
            sent.push(new);
        } else {
            self.specific.push_back(new);
        }
    }
}

fn pair<P: Piece>(specific: &Arrival<P>, general: &Arrival<P>, sent: &mut Vec<Arrival<P>>) {
    sent.push(specific.clone());
    let piece = general.piece.adopted(&specific.piece);
    let group = specific.group.clone();
    let now = specific.now.max(general.now);
    sent.push(Arrival { group, source: general.source, time: general.time, now, piece });
}
