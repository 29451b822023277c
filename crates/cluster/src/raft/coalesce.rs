//! Merges consecutive append requests to one follower, so that they share a message and its response.

use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::recent::size;
use super::types::{AppendRequest, LogId};

/// A request with more bytes gains nothing from waiting.
const HELD_BYTES_MAX: usize = 256 << 10;

/// The last two intervals in which a burst of proposals is expected. The next one is announced before the previous has ended.
#[derive(Clone, Default)]
pub(crate) struct Bursts(Arc<Mutex<[Option<Range<Instant>>; 2]>>);

impl Bursts {
    pub(crate) fn expect(&self, interval: Range<Instant>) {
        let mut intervals = self.0.lock();
        intervals[0] = intervals[1].replace(interval);
    }

    /// The end of the burst that is in progress.
    pub(crate) fn end(&self, now: Instant) -> Option<Instant> {
        self.0.lock().iter().flatten().find(|interval| interval.contains(&now)).map(|interval| interval.end)
    }
}

/// Requests that are held back, as one.
pub(crate) struct Held {
    pub request: AppendRequest,
    /// The responses to all but the last request. They succeed if the merged one does.
    pub earlier: Vec<Option<LogId>>,
    pub until: Instant,
}

impl Held {
    fn last(&self) -> Option<LogId> {
        self.request.entries.last().map(|entry| entry.log_id).or(self.request.prev_log_id)
    }

    pub(crate) fn is_continued_by(&self, next: &AppendRequest) -> bool {
        (&self.request.vote, self.last()) == (&next.vote, next.prev_log_id)
    }

    /// `next` must continue this request.
    pub(crate) fn append(&mut self, next: AppendRequest) {
        self.earlier.push(self.last());
        self.request.entries.extend(next.entries);
        self.request.leader_commit = next.leader_commit;
    }

    pub(crate) fn is_small(&self) -> bool {
        self.request.entries.iter().map(size).sum::<usize>() <= HELD_BYTES_MAX
    }
}
