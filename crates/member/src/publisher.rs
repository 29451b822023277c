//! Brings to the catalog what the shards produce: events in their order, and checkpoints behind the events that led to
//! them. Each is retried until it is committed; what is committed twice counts once.

use crate::batches::command_parts;
use crate::commits::count_inhibited;
use crate::host::Host;
use crate::membership::Membership;
use crate::wire::Applied;
use catalog::Command;
use effects::outlet::{EVENTS_MAX, Published, Reservation};
use model::{Event, EventState, Purpose};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// Messages of shards that wait. When the catalog is behind, the shards wait too.
pub const MESSAGES_MAX: usize = 1024;

/// Interval at which the memory of the topics is looked at.
const ALERTS_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Publishes until nobody is left who could send. One after the other: an event must not overtake one that came before
/// it, or the earlier would count as taken.
pub async fn publish(
    host: Arc<Host>,
    membership: Arc<dyn Membership>,
    mut messages: mpsc::Receiver<Published>,
) {
    let mut together = Vec::new();
    loop {
        // What comes after a pause goes at once. What comes meanwhile goes together.
        let limit = if messages.is_empty() { 1 } else { MESSAGES_MAX };
        if messages.recv_many(&mut together, limit).await == 0 {
            return;
        }
        let mut events = Waiting::default();
        for message in together.drain(..) {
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
                        // Events go on meanwhile. The shard makes no other checkpoint until this one is saved.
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

/// Events that are published together.
#[derive(Default)]
struct Waiting {
    list: Vec<(Arc<Event>, u64)>,
    /// Dropped when they are agreed on.
    reservations: Vec<Reservation>,
}

async fn publish_events(host: &Host, membership: &dyn Membership, mut waiting: Waiting) {
    {
        // After a restart the log is replayed from the last checkpoint, and most of its events are known.
        let catalog = host.replicated.catalog.read_recursive();
        let is_new = |(event, _): &(Arc<Event>, u64)| {
            catalog.taken_of(event.identity.shard).is_none_or(|taken| taken < event.identity)
        };
        waiting.list.retain(is_new);
    }
    let alerts = waiting.list.iter().filter(|(event, _)| event.purpose == Purpose::Alert);
    alerts.for_each(|(event, _)| log_triggered(event));
    for events in command_parts(waiting.list, |(event, _)| event) {
        let limits = host.replicated.outbox_limits();
        let now = host.recovery.clock.wall();
        let command = if host.replicated.catalog.read_recursive().has_reconciler() {
            Command::PublishEventsOfRuns { events: events.clone(), now, limits }
        } else {
            let events = events.iter().map(|(event, _)| event.clone()).collect();
            Command::PublishEvents { events, now, limits }
        };
        let applied = retry_until_applied(membership, command, "alert events").await;
        // When the leader was lost and asked twice, what it held back the first time is not known: the
        // figures then count a few alerts as triggered that were not.
        let held = applied.map(|applied| applied.inhibited).unwrap_or_default();
        for (event, _) in held.iter().filter_map(|at| events.get(*at as usize)) {
            let task = host.router.task(&event.task);
            count_inhibited(task.as_deref(), &event.node, event.state.level);
        }
    }
}

/// Shows an alert to whoever watches its task.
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

/// Proposes what is due in the catalog, as far as this member owns it: see [`crate::timers`].
pub async fn run_timers(host: Arc<Host>, membership: Arc<dyn Membership>) {
    loop {
        let look = host.replicated.due_timers(host.recovery.clock.wall(), host.options.provisional.is_some());
        for command in look.close {
            retry_until_applied(&*membership, command, "a timed command").await;
        }
        let changed = host.replicated.timers_changed.notified();
        match look.again {
            Some(again) => drop(tokio::time::timeout(again, changed).await),
            None => changed.await,
        }
    }
}

/// Has the topics forget their oldest alerts when they exceed their share of the memory. In a cluster, the smallest
/// member that is not a witness decides.
pub async fn bound_alerts(host: Arc<Host>, membership: Arc<dyn Membership>) {
    let max = host.options.memory.max(limits::Share::Alerts);
    loop {
        tokio::time::sleep(ALERTS_CHECK_INTERVAL).await;
        let bytes = host.replicated.catalog.read_recursive().alert_bytes();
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
    let applied = membership.propose_until_applied(command).await;
    applied
        .inspect_err(|rejection| {
            tracing::error!(
                rejection,
                "the catalog rejects {what}; this is a bug in Farad, please report it"
            );
        })
        .ok()
}
