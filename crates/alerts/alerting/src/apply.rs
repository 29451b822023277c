//! Records facts. Every member applies the same commands and must reach the same state, so a change here needs a new cluster
//! version. The only decisions are those of Kapacitor's contract: which events enter a handler's queue.

mod admission;
mod aggregates;
mod claims;
mod endings;
mod escalations;
mod events;
mod handlers;
mod history;
mod imports;
mod on_call;
mod queue;
mod received;
mod rejoin;
mod results;
mod successors;
mod tasks;
mod timeline;
mod topics;
mod tree;
mod trial;
mod unlisted;

pub use endings::{Orphan, resolved_state};
pub use on_call::ACKS_MAX;
pub use tasks::TaskChange;

use crate::Hold;
use crate::outbox::{DroppedDelivery, OutboxLimits};
use alert_types::{Delivery, HandlerSpec};
use model::{Identity, Level, Name, Time};
use std::sync::Arc;

/// A command's clock, and how much a queue may keep.
#[derive(Clone, Copy, Debug)]
pub struct ApplyContext {
    pub now: Time,
    pub limits: OutboxLimits,
}

/// The effects of a command on the queues.
#[derive(Clone, Debug, Default)]
pub struct QueueChanges {
    /// One for each event, in their order.
    pub decisions: Vec<Decision>,
    /// Deliveries to be made, in order.
    pub deliveries: Vec<Delivery>,
    /// Deliveries that were displaced. The deliverer must forget them.
    pub dropped: Vec<DroppedDelivery>,
}

impl QueueChanges {
    pub fn append(&mut self, more: QueueChanges) {
        self.decisions.extend(more.decisions);
        self.deliveries.extend(more.deliveries);
        self.dropped.extend(more.dropped);
    }
}

#[derive(Clone, Debug)]
pub struct Decision {
    pub identity: Identity,
    pub reason: Disposition,
    /// One for each topic of the event, and for each that it was published to.
    pub topics: Vec<TopicDecision>,
}

#[derive(Clone, Debug)]
pub struct TopicDecision {
    pub topic: Name,
    /// The event's level in this topic before.
    pub level_before: Level,
    /// The level of the record that the event has replaced. It differs if another task's alert has the ID too.
    pub own_level_before: Level,
    pub hold: Option<Hold>,
    pub handlers: Vec<(Arc<HandlerSpec>, Verdict)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disposition {
    /// The event is new: its topics were updated.
    Accepted,
    /// A replay: this event or a later one of its shard was taken before. Nothing changed.
    Replay,
    /// The event names no topic. Only its identity and its inhibitors were noted.
    NoTopic,
    /// Another alert inhibits it. Its topics have its state, but do not count it.
    Inhibited,
    /// The event is not an alert. It only updates inhibitors or the states in topics.
    NoAlert,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The handler gets the event.
    Notify,
    /// The handler would get the event, but something holds it back, or its receiver already has the level.
    Suppressed,
    /// An isolated member has already sent its receiver this event or a later one.
    Superseded,
    /// The handler would get the event, but somebody has acknowledged the alert at this level.
    Acknowledged,
    /// The handler's match expression is false.
    NoMatch,
    /// The handler's match expression cannot be evaluated; the text says why.
    MatchFailed(String),
    /// The handler gives the event to other topics, but not to those that had it before.
    Published {
        /// Topics that get the event now.
        to: Vec<Name>,
        /// Topics that had the event before.
        again: Vec<Name>,
    },
    /// The event was made by this aggregate, or of events that were. It is not aggregated again.
    Cycle,
    /// The handler gives the alert to the routing tree.
    Routed,
}
