//! Statistics of a lane.

use model::Name;
use std::time::Duration;

/// The state of one lane: one handler of one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LaneStats {
    pub topic: Name,
    pub handler: Name,
    pub kind: Name,
    /// Deliveries that arrived.
    pub delivered: u64,
    /// Delivered notifications that arrived in minimal form, because the receiver refused their content.
    pub fallbacks: u64,
    /// Attempts that failed.
    pub failed: u64,
    /// Attempts that were not the first.
    pub retried: u64,
    /// Deliveries that were dropped.
    pub dropped: u64,
    /// Deliveries in the lane, including those in flight.
    pub queued: usize,
    /// Bytes of their events.
    pub queued_bytes: u64,
    /// Attempts in flight.
    pub in_flight: usize,
    /// Age of the oldest delivery in the lane; `None` when it is empty.
    pub oldest: Option<Duration>,
    /// The last failure; empty when the last attempt succeeded.
    pub last_error: String,
}
