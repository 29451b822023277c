//! The way of events and checkpoints from the threads of the shards to the publisher.

use model::Event;
use shard::backlog::Backlog;
use shard::world::Checkpoint;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

/// Events in one message or command.
pub const EVENTS_MAX: usize = 1000;

/// Something for the publisher, in the order in which it must take effect.
pub enum Published {
    /// Events of one shard, in order.
    Events(Events),
    /// All events up to it came before.
    Checkpoint(Checkpoint),
    /// Answered when all that came before is agreed on.
    Flush(oneshot::Sender<()>),
}

/// Events on their way to the topics. They count in the backlog until they are agreed on, or lost with a server that
/// stops.
pub struct Events {
    /// Each with the revision of its task's run.
    pub events: Vec<(Arc<Event>, u64)>,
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

/// The way from the threads of the shards to the publisher.
pub struct Outlet {
    publisher: mpsc::Sender<Published>,
    /// Holds events beside the points: writers wait for both.
    backlog: Arc<Backlog>,
    /// One for each byte of the events that may be on their way. Their receiver never waits for room, so a shard's
    /// thread may wait here.
    permits: Arc<Semaphore>,
    permits_max: u32,
}

impl Outlet {
    pub fn new(publisher: mpsc::Sender<Published>, backlog: Arc<Backlog>, events_bytes_max: usize) -> Outlet {
        let permits_max = u32::try_from(events_bytes_max).unwrap_or(u32::MAX).max(1);
        Outlet { publisher, backlog, permits: Arc::new(Semaphore::new(permits_max as usize)), permits_max }
    }

    /// Waits until the threads of the shards and the publisher do not have too much to do.
    pub async fn wait_for_room(&self) {
        self.backlog.wait_for_room().await;
    }

    /// Hands events of one shard over. Blocks while too many are on their way.
    pub fn events(&self, events: Vec<(Event, u64)>) {
        // All of them take memory from now on, also those that wait here.
        let mut pieces = Vec::new();
        let mut events = events.into_iter().map(|(event, revision)| (Arc::new(event), revision)).peekable();
        while events.peek().is_some() {
            let events: Vec<_> = events.by_ref().take(EVENTS_MAX).collect();
            let bytes = events.iter().map(|(event, _)| alert::event_bytes(event) as usize).sum();
            self.backlog.add_events(bytes);
            let reservation = Reservation { backlog: self.backlog.clone(), bytes, _permit: None };
            pieces.push(Events { events, reservation });
        }
        for mut piece in pieces {
            let permits = u32::try_from(piece.reservation.bytes).unwrap_or(u32::MAX).min(self.permits_max);
            // It is never closed.
            piece.reservation._permit =
                futures::executor::block_on(self.permits.clone().acquire_many_owned(permits)).ok();
            // The publisher ends when the server does.
            let _ = self.publisher.blocking_send(Published::Events(piece));
        }
    }

    /// Hands a checkpoint over, behind the events that led to it.
    pub fn checkpoint(&self, checkpoint: Checkpoint) {
        let _ = self.publisher.blocking_send(Published::Checkpoint(checkpoint));
    }
}
