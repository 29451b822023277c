//! Decides when the data of a union's parents is emitted.
//!
//! Each parent has a queue. Its low watermark is the time at the front of the queue or, if the queue is
//! empty, the last such time. Everything up to the least low watermark is released, parent by parent, and
//! this is repeated until nothing is released. The node on which `union` is called comes last. Nothing is
//! released before every parent has sent something. A late point at the front of a queue moves the low
//! watermark back.
//!
//! A parent that sends nothing while something waits for it becomes idle after a timeout. The others do not
//! wait for it until it sends something again.

use crate::group::Group;
use crate::merge::limit::shrink_if_oversized;
use crate::observed::Gap;
use model::Time;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Queues(Vec<Queue>);

#[derive(Debug, Default, Serialize, Deserialize)]
struct Queue {
    low: Option<Time>,
    /// Clock of the last entry that had data of the parent, or found nothing waiting.
    heard: Option<Time>,
    idle: bool,
    items: VecDeque<Item>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Item {
    time: Time,
    what: ItemKind,
}

/// An item of a queue.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub enum ItemKind {
    /// The parent's next point or batch from earlier entries.
    Kept,
    Over(Box<QueuedMark>),
    /// A point or batch of the current entry, by its index. This variant must come last, because serde gives
    /// a skipped variant no number.
    #[serde(skip)]
    New(u32),
}

/// A mark that waits.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct QueuedMark {
    /// The group in the output's grouping.
    pub group: Group,
    /// Time of a barrier. `None` is the end of the group.
    pub barrier: Option<Time>,
}

/// An item that is released.
#[derive(Debug, PartialEq)]
pub struct ReleasedItem {
    /// Index of the parent.
    pub source: u32,
    pub what: ItemKind,
}

impl Queue {
    /// Removes items from the front, up to the first that is later than `mark`.
    #[inline]
    fn items_to(&mut self, mark: Time) -> impl Iterator<Item = Item> {
        std::iter::from_fn(move || self.items.pop_front_if(|item| item.time <= mark))
    }
}

impl Queues {
    /// Makes sure that each parent has a queue.
    pub fn ready(&mut self, sources: usize) {
        self.0.resize_with(sources, Queue::default);
    }

    /// Records which parents have sent something with an entry, and which are idle because they have sent
    /// nothing for `timeout` nanoseconds; 0 is forever. Returns true if one has become idle, so that
    /// something may be released.
    pub fn update_idle(&mut self, now: Time, timeout: i64, has_input: impl Fn(usize) -> bool) -> bool {
        // Parents that all send once a minute are not idle in between.
        let has_backlog = self.len() > 0;
        let mut any = false;
        for (source, queue) in self.0.iter_mut().enumerate() {
            if has_input(source) || queue.heard.is_none() || (!has_backlog && !queue.idle) {
                queue.heard = Some(now);
                queue.idle = false;
            } else if !queue.idle && timeout > 0 && queue.heard.is_some_and(|at| at <= now - timeout) {
                queue.idle = true;
                any = true;
            }
        }
        any
    }

    pub fn skip_gap(&mut self, gap: Gap) {
        for queue in self.0.iter_mut() {
            queue.heard = queue.heard.map(|heard| gap.moved(heard));
        }
    }

    /// Returns when the first parent that holds something up becomes idle, if it sends nothing until then.
    pub fn due(&self, timeout: i64) -> Time {
        if timeout == 0 || self.len() == 0 {
            return Time::MAX;
        }
        let holds_up = self.0.iter().filter(|queue| queue.items.is_empty() && !queue.idle);
        holds_up.filter_map(|queue| queue.heard).min().map_or(Time::MAX, |at| at.saturating_add(timeout))
    }

    /// Adds an item to the queue of its parent. Returns true if it is at the front. Only then can it move a
    /// low watermark, so that something may be released.
    #[inline]
    pub fn push(&mut self, source: usize, time: Time, what: ItemKind) -> bool {
        let items = &mut self.0[source].items;
        items.push_back(Item { time, what });
        items.len() == 1
    }

    /// Adds a mark that has no timestamp, at the end of the parent's queue.
    pub fn push_behind(&mut self, source: usize, over: QueuedMark, out: &mut Vec<ReleasedItem>) {
        let what = ItemKind::Over(Box::new(over));
        match self.0[source].items.back().map(|last| last.time) {
            Some(time) => {
                self.push(source, time, what);
            }
            None => out.push(ReleasedItem { source: source as u32, what }),
        }
    }

    /// Moves everything that can be released to `out`. With `drain` that is everything, because no more data
    /// comes.
    #[inline]
    pub fn release(&mut self, drain: bool, out: &mut Vec<ReleasedItem>) {
        while let Some(mark) = self.mark(drain) {
            let before = out.len();
            // As in Kapacitor, the node on which `union` is called comes after those in the parentheses.
            for source in (1..self.0.len()).chain([0]) {
                let due = self.0[source].items_to(mark);
                out.extend(due.map(|item| ReleasedItem { source: source as u32, what: item.what }));
            }
            if out.len() == before {
                return;
            }
        }
    }

    #[inline]
    fn mark(&mut self, drain: bool) -> Option<Time> {
        let mut mark: Option<Time> = None;
        for queue in &mut self.0 {
            let front = queue.items.front().map(|item| item.time);
            queue.low = front.or(queue.low);
            if front.is_none() && (drain || queue.idle) {
                continue;
            }
            let low = queue.low?;
            mark = Some(mark.map_or(low, |mark| mark.min(low)));
        }
        mark
    }

    /// Number of points, batches and marks that wait.
    pub fn len(&self) -> usize {
        self.0.iter().map(|queue| queue.items.len()).sum()
    }

    /// Releases the oldest items, as if silent parents had caught up, until these weigh at least `excess`.
    /// `weight` gets a parent and the number of its points or batches that were released before. The queues
    /// must not hold anything of the current entry. Returns the number of released points or batches.
    pub fn shed(
        &mut self,
        mut excess: usize,
        weight: impl Fn(usize, usize) -> usize,
        out: &mut Vec<ReleasedItem>,
    ) -> usize {
        let mut gone = vec![0; self.0.len()];
        while excess > 0
            && let Some(mark) = self.mark(true)
        {
            for source in (1..self.0.len()).chain([0]) {
                for item in self.0[source].items_to(mark) {
                    let kept = item.what == ItemKind::Kept;
                    excess = excess.saturating_sub(if kept { weight(source, gone[source]) } else { 1 });
                    gone[source] += usize::from(kept);
                    out.push(ReleasedItem { source: source as u32, what: item.what });
                }
            }
        }
        gone.iter().sum()
    }

    /// Returns the indices of the current entry's points or batches that still wait, in order. From now on
    /// they are kept items.
    pub fn settle(&mut self, source: usize) -> Vec<u32> {
        shrink_if_oversized(&mut self.0[source].items);
        let mut left = Vec::new();

        // New items come after all kept ones.
        for item in self.0[source].items.iter_mut().rev() {
            match item.what {
                ItemKind::New(at) => {
                    left.push(at);
                    item.what = ItemKind::Kept;
                }
                ItemKind::Kept => break,
                ItemKind::Over(_) => {}
            }
        }

        left.reverse();
        left
    }
}
