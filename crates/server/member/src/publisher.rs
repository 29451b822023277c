//! Commits shard output: the events of each task in order, and each checkpoint after the events that precede it. Proposals are retried until
//! committed; duplicates count once.

mod capacity;
mod queue;
mod refreshes;

pub use capacity::bound_alerts;

use crate::batches::command_parts;
use crate::commits::count_inhibited;
use crate::host::Host;
use crate::membership::Membership;
use crate::wire::AppliedCommand;
use alerting::Order;
use catalog::{Command, PublishedEvent};
use effects::outlet::PublisherMessage;
use limits::Failure;
use model::{Event, EventState, Purpose};
use queue::{Follower, Queue, RunEvent};
use std::sync::Arc;
use tokio::sync::mpsc;

/// Capacity of the queue from the shards, which block when the catalog falls behind.
pub const MESSAGES_MAX: usize = 1024;

/// Publishes until all senders are dropped. Sequential, because an event counts as a duplicate after a later one of its task.
pub async fn publish(
    host: Arc<Host>,
    membership: Arc<dyn Membership>,
    mut messages: mpsc::Receiver<PublisherMessage>,
) {
    let mut queue = Queue::default();
    let turn = host.options.events_per_turn;
    let mut refreshes = refreshes::Refreshes::default();
    loop {
        if queue.is_empty() && refreshes.receive(&host, &mut messages, &mut queue).await.is_none() {
            return;
        }

        for _ in 0..MESSAGES_MAX {
            let Ok(message) = messages.try_recv() else { break };
            queue.push(message);
        }

        publish_events(&host, &*membership, Order::Task, queue.take_ahead(turn)).await;
        publish_events(&host, &*membership, Order::Shard, queue.take_oldest(turn)).await;

        while let Some(follower) = queue.take_follower() {
            match follower {
                Follower::Reservation(reservation) => drop(reservation),
                Follower::Checkpoint(checkpoint) => {
                    if let Some(replica) = host.replica(checkpoint.shard) {
                        // Events continue meanwhile. The shard makes no other checkpoint until this one is saved.
                        host.spawn(async move { replica.save(checkpoint).await });
                    }
                }
                Follower::Flush(done) => done.send(()).unwrap_or_default(),
            }
        }

        // A replay may skip many turns without waiting for anything.
        tokio::task::consume_budget().await;
    }
}

async fn publish_events(host: &Host, membership: &dyn Membership, order: Order, mut events: Vec<RunEvent>) {
    {
        // After a restart the log is replayed from the last checkpoint, and most of its events are known.
        let catalog = host.catalog();
        events.retain(|queued| !catalog.alerting().marks.is_taken(&queued.event));
    }

    let alerts = events.iter().filter(|queued| queued.event.purpose == Purpose::Alert);
    for queued in alerts {
        log_triggered(&queued.event);
    }

    for events in command_parts(events, |queued| &queued.event) {
        capacity::enforce_limit(host, membership, events.len()).await;
        let command = command(host, membership, order, &events);
        let applied = retry_until_applied(membership, command, "alert events").await;
        // A retry after a leader change does not report the inhibitions of the first attempt, so the statistics may count a
        // few inhibited alerts as triggered.
        let held = applied.map_or_default(|applied| applied.inhibited);
        for RunEvent { event, superseded, .. } in held.iter().filter_map(|at| events.get(*at as usize)) {
            let task = host.router.task(&event.task);
            for _ in 0..=*superseded {
                count_inhibited(task.as_deref(), &event.node, event.state.level);
            }
        }
    }
}

fn command(host: &Host, membership: &dyn Membership, order: Order, events: &[RunEvent]) -> Command {
    let now = host.recovery.clock.wall();
    let limits = host.replicated.outbox_limits();
    let has_terms = membership.has_terms() && host.catalog().fences_terms();

    let published = |queued: &RunEvent| PublishedEvent {
        event: queued.event.clone(),
        revision: Some(queued.revision),
        term: has_terms.then_some(queued.term),
        superseded: queued.superseded,
    };
    Command::Publish { order, events: events.iter().map(published).collect(), now, limits }
}

/// Logs an alert for users who watch its task.
fn log_triggered(event: &Event) {
    let EventState { id, message, level, .. } = &event.state;
    let task = &*event.task;
    let node = &*event.node;
    tracing::debug!(
        service = "kapacitor",
        task_master = "main",
        task,
        node,
        %level,
        id,
        event_message = message,
        "alert triggered"
    );
}

pub async fn retry_until_applied(
    membership: &dyn Membership,
    command: Command,
    what: &str,
) -> Option<AppliedCommand> {
    let log = |rejection: &Failure| {
        tracing::error!(%rejection, "the catalog rejects {what}; this is a bug in Farad, please report it");
    };
    membership.propose_until_applied(command).await.inspect_err(log).ok()
}
