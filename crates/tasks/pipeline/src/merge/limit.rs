//! Limits the points that wait for a silent parent, and frees the memory of their queues.
//!
//! The points of one parent wait for the others, forever if one of them has fallen silent. In Kapacitor,
//! memory then grows until the process dies. Here the oldest points are shed when the backlog exceeds a limit.

use crate::logfmt::pair;
use crate::node::{Cx, Log, LogLevel};
use crate::reasons::NodeError;
use std::collections::VecDeque;

/// The largest backlog of one node of one shard. A point or a mark counts as one, and a batch as
/// one more than its points.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limit(pub usize);

/// A million points of a few fields take a few hundred megabytes. That is more than parents that are
/// merely late leave behind, and less than a server has.
impl Default for Limit {
    fn default() -> Limit {
        Limit(1_000_000)
    }
}

/// The reason that logs and statistics give when the backlog is too large.
pub const TOO_MANY: &str = "too many points wait for a parent that is silent";

impl Limit {
    /// The number of waiting items that must be shed. This is somewhat more than the excess, so that
    /// the next entry does not cause the same search and warning again.
    pub fn excess(self, backlog: usize) -> Option<usize> {
        (backlog > self.0).then(|| backlog - (self.0 - self.slack()))
    }

    /// The number of items that may come before the waiting ones must be counted again.
    pub fn capacity(self, backlog: usize) -> u64 {
        (self.0.saturating_sub(backlog)).max(self.slack()) as u64
    }

    fn slack(self) -> usize {
        self.0 / 16
    }

    /// Logs that points were emitted before their turn. None is lost, so none counts as an error.
    pub fn log_sent_early(self, cx: &mut Cx<'_>, points: usize) {
        if cx.quiet || points == 0 {
            return;
        }

        let mut pairs = String::new();
        pair(&mut pairs, "sent", &points.to_string());
        pair(&mut pairs, "limit", &self.0.to_string());
        cx.effects.logs.push(Log {
            level: LogLevel::Warn,
            task: cx.task.clone(),
            node: cx.name.clone(),
            message: format!("{TOO_MANY}: the oldest are sent on"),
            why: None,
            pairs,
            points: 0,
        });
    }

    /// Counts points that were dropped because too many wait.
    pub fn dropped(self, cx: &mut Cx<'_>, points: usize) {
        if points > 0 {
            let why = format!("the oldest of more than {} are dropped", self.0);
            cx.error(points as u64, NodeError::new(TOO_MANY, why));
        }
    }
}

/// Frees memory that a queue has not needed for long. By itself a queue never shrinks.
#[inline]
pub fn shrink_if_oversized<T>(queue: &mut VecDeque<T>) {
    if queue.capacity() > 64 && queue.capacity() / 4 > queue.len() {
        shrink(queue);
    }
}

#[cold]
fn shrink<T>(queue: &mut VecDeque<T>) {
    // Keeps spare capacity, because the queue will grow again and shrinking moves all of its items.
    queue.shrink_to(queue.len() * 2);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shedding_leaves_spare_capacity() {
        let limit = Limit(160);
        assert_eq!(limit.excess(160), None);
        assert_eq!(limit.excess(161), Some(11));
        assert_eq!((limit.capacity(0), limit.capacity(150), limit.capacity(155)), (160, 10, 10));
        assert_eq!((Limit(0).excess(1), Limit(0).capacity(5)), (Some(1), 0));
        assert_eq!((Limit(3).excess(4), Limit(3).capacity(3)), (Some(1), 0));
    }

    #[test]
    fn a_drained_queue_frees_its_memory() {
        let mut queue: VecDeque<u64> = (0..10_000).collect();
        let mut moves = 0;
        while queue.pop_front().is_some() {
            let before = queue.capacity();
            shrink_if_oversized(&mut queue);
            moves += usize::from(queue.capacity() != before);
            assert!(queue.capacity() <= 64 || queue.capacity() / 4 <= queue.len());
        }
        assert!(moves < 12, "{moves}");
    }
}
