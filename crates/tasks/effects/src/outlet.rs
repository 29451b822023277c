//! The channel for events and checkpoints from the shard threads to the publisher.

use model::Event;
use parking_lot::Mutex;
use shard::backlog::Backlog;
use shard::world::Checkpoint;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

/// Events in one message or command.
pub const EVENTS_MAX: usize = 1000;

/// A message to the publisher. Messages must take effect in order.
pub enum PublisherMessage {
    /// Events of one shard, in order.
    Events(Events),
    /// Follows all events that it covers.
    Checkpoint(Checkpoint),
    /// Acknowledged once all earlier messages are committed.
    Flush(oneshot::Sender<()>),
}

/// Events in transit to the topics. They count in the backlog until they are committed, or dropped at shutdown.
pub struct Events {
    /// Each with the revision of its task's run.
    pub events: Vec<(Arc<Event>, u64)>,
    /// For each event, the term of the leader that made it.
    pub terms: Vec<u64>,
    pub reservation: Reservation,
}

/// Bytes of events in the backlog. Dropping it removes them.
pub struct Reservation {
    backlog: Arc<Backlog>,
    bytes: usize,
    _permit: Option<OwnedSemaphorePermit>,
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.backlog.remove_events(self.bytes);
    }
}

/// The sending end, used by the shard threads.
pub struct Outlet {
    publisher: mpsc::Sender<PublisherMessage>,
    /// Counts events as well as points: writers wait for both.
    backlog: Arc<Backlog>,
    /// One permit per byte of events in transit. The publisher never waits for capacity, so a shard thread can safely block
    /// here.
    permits: Arc<Semaphore>,
    permits_max: u32,
    /// The term in which this member last led each shard.
    terms: Mutex<BTreeMap<u32, u64>>,
}

impl Outlet {
    pub fn new(
        publisher: mpsc::Sender<PublisherMessage>,
        backlog: Arc<Backlog>,
        events_bytes_max: usize,
    ) -> Outlet {
        let permits_max = u32::try_from(events_bytes_max).unwrap_or(u32::MAX).max(1);
        Outlet {
            publisher,
            backlog,
            permits: Arc::new(Semaphore::new(permits_max as usize)),
            permits_max,
            terms: Mutex::default(),
        }
    }

    pub fn set_term(&self, shard: u32, term: u64) {
        self.terms.lock().insert(shard, term);
    }

    fn terms_of(&self, events: &[(Arc<Event>, u64)]) -> Vec<u64> {
        let terms = self.terms.lock();
        events
            .iter()
            .map(|(event, _)| terms.get(&event.identity.shard).copied().unwrap_or_default())
            .collect()
    }

    /// Waits until the backlog of the shard threads and the publisher has capacity.
    pub async fn wait_for_capacity(&self) {
        self.backlog.wait_for_capacity().await;
    }

    /// Sends the events of one shard. Blocks while too many are in transit.
    pub fn events(&self, events: Vec<(Event, u64)>) {
        // Count all of them now: those that block here use memory too.
        let mut pieces = Vec::new();
        let mut events = events.into_iter().map(|(event, revision)| (Arc::new(event), revision)).peekable();
        while events.peek().is_some() {
            let events: Vec<_> = events.by_ref().take(EVENTS_MAX).collect();
            let bytes = events.iter().map(|(event, _)| alert_types::event_bytes(event) as usize).sum();
            self.backlog.add_events(bytes);
            let reservation = Reservation { backlog: self.backlog.clone(), bytes, _permit: None };
            let terms = self.terms_of(&events);
            pieces.push(Events { events, terms, reservation });
        }

        for mut piece in pieces {
            let permits = u32::try_from(piece.reservation.bytes).unwrap_or(u32::MAX).min(self.permits_max);
            // The semaphore is never closed.
            piece.reservation._permit =
                futures::executor::block_on(self.permits.clone().acquire_many_owned(permits)).ok();
            // The publisher ends when the server does.
            let _ = self.publisher.blocking_send(PublisherMessage::Events(piece));
        }
    }

    /// Sends a checkpoint, after the events that it covers.
    pub fn checkpoint(&self, checkpoint: Checkpoint) {
        let _ = self.publisher.blocking_send(PublisherMessage::Checkpoint(checkpoint));
    }
}
