//! Commits shard output: events in order, and each checkpoint after the events that precede it. Proposals are retried until
//! committed; duplicates count once.

use crate::batches::command_parts;
use crate::commits::count_inhibited;
use crate::host::Host;
use crate::membership::Membership;
use crate::wire::Applied;
use catalog::Command;
use effects::outlet::{EVENTS_MAX, Published, Reservation};
use limits::Failure;
use model::{Event, EventState, Purpose};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// Capacity of the queue from the shards, which block when the catalog falls behind.
pub const MESSAGES_MAX: usize = 1024;

/// Interval between checks of the topics' memory use.
const ALERTS_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Publishes until all senders are dropped. Sequential, because an event that was overtaken would count as a duplicate.
pub async fn publish(
    host: Arc<Host>,
    membership: Arc<dyn Membership>,
    mut messages: mpsc::Receiver<Published>,
) {
    let mut received = Vec::new();
    loop {
        // Send immediately when idle; batch under load.
        let limit = if messages.is_empty() { 1 } else { MESSAGES_MAX };
        if messages.recv_many(&mut received, limit).await == 0 {
            return;
        }
        let mut events = EventBatch::default();
        for message in received.drain(..) {
            match message {
                Published::Events(more) => {
                    events.list.extend(more.events);
                    events.reservations.push(more.reservation);
                    if events.list.len() >= EVENTS_MAX {
                        publish_events(&host, &*membership, std::mem::take(&mut events)).await;
                    }
                }
                Published::Checkpoint(checkpoint) => {
                    publish_events(&host, &*membership, std::mem::take(&mut events)).await;
                    if let Some(replica) = host.replica(checkpoint.shard) {
                        // Events continue meanwhile. The shard makes no other checkpoint until this one is saved.
                        host.spawn(async move { replica.save(checkpoint).await });
                    }
                }
                Published::Flush(done) => {
                    publish_events(&host, &*membership, std::mem::take(&mut events)).await;
                    let _ = done.send(());
                }
            }
        }
        publish_events(&host, &*membership, events).await;
    }
}

#[derive(Default)]
struct EventBatch {
    list: Vec<(Arc<Event>, u64)>,
    /// Released once the events are committed.
    reservations: Vec<Reservation>,
}

async fn publish_events(host: &Host, membership: &dyn Membership, mut batch: EventBatch) {
    {
        // After a restart the log is replayed from the last checkpoint, and most of its events are known.
        let catalog = host.catalog();
        let is_new = |(event, _): &(Arc<Event>, u64)| {
            catalog.taken_of(event.identity.shard).is_none_or(|taken| taken < event.identity)
        };
        batch.list.retain(is_new);
    }
    let alerts = batch.list.iter().filter(|(event, _)| event.purpose == Purpose::Alert);
    alerts.for_each(|(event, _)| log_triggered(event));
    for events in command_parts(batch.list, |(event, _)| event) {
        let limits = host.replicated.outbox_limits();
        let now = host.recovery.clock.wall();
        let command = if host.catalog().has_reconciler() {
            Command::PublishEventsOfRuns { events: events.clone(), now, limits }
        } else {
            let events = events.iter().map(|(event, _)| event.clone()).collect();
            Command::PublishEvents { events, now, limits }
        };
        let applied = retry_until_applied(membership, command, "alert events").await;
        // A retry after a leader change does not report the inhibitions of the first attempt, so the statistics may count a
        // few inhibited alerts as triggered.
        let held = applied.map(|applied| applied.inhibited).unwrap_or_default();
        for (event, _) in held.iter().filter_map(|at| events.get(*at as usize)) {
            let task = host.router.task(&event.task);
            count_inhibited(task.as_deref(), &event.node, event.state.level);
        }
    }
}

/// Logs an alert for users who watch its task.
fn log_triggered(event: &Event) {
    let EventState { id, message, level, .. } = &event.state;
    let (task, node) = (&*event.task, &*event.node);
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

/// Proposes the due timer commands that this member owns: see [`crate::timers`].
pub async fn run_timers(host: Arc<Host>, membership: Arc<dyn Membership>) {
    loop {
        let due = host.replicated.due_timers(host.recovery.clock.wall(), host.options.provisional.is_some());
        for command in due.commands {
            retry_until_applied(&*membership, command, "a timed command").await;
        }
        let changed = host.replicated.timers_changed.notified();
        match due.next_check {
            Some(next_check) => drop(tokio::time::timeout(next_check, changed).await),
            None => changed.await,
        }
    }
}

/// Evicts the oldest alerts when the topics exceed their memory share. In a cluster, the non-witness member with the least
/// memory sets the limit.
pub async fn bound_alerts(host: Arc<Host>, membership: Arc<dyn Membership>) {
    let max = host.options.memory.max(limits::Share::Alerts);
    loop {
        tokio::time::sleep(ALERTS_CHECK_INTERVAL).await;
        let bytes = host.catalog().alert_bytes();
        if bytes > max {
            tracing::warn!(
                bytes,
                max,
                "the topics have more alerts than there is memory for; the oldest are evicted"
            );
            let command = Command::ForgetAlerts { bytes_max: max - max / 8 };
            retry_until_applied(&*membership, command, "what topics may remember").await;
        }
    }
}

pub async fn retry_until_applied(
    membership: &dyn Membership,
    command: Command,
    what: &str,
) -> Option<Applied> {
    let log = |rejection: &Failure| {
        tracing::error!(%rejection, "the catalog rejects {what}; this is a bug in Farad, please report it");
    };
    membership.propose_until_applied(command).await.inspect_err(log).ok()
}
