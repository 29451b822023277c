//! Brings to the catalog what the shards and the handlers have to say: events in their order, checkpoints behind the
//! events that led to them, reports of deliveries. Each is tried until it is agreed on; what is agreed on twice counts
//! once.

use crate::commits::count_inhibited;
use crate::host::Host;
use crate::membership::Membership;
use crate::outlet::{EVENTS_MAX, Published, Reservation, command_parts};
use crate::process::outbox_bytes_max;
use crate::wire::Applied;
use catalog::Command;
use futures::stream::{self, StreamExt};
use handler::Report;
use model::{Event, EventState, Purpose};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// Messages of shards that wait. When the catalog is behind, the shards wait too.
pub const MESSAGES_MAX: usize = 1024;

/// Reports that are read together.
const REPORTS_MAX: usize = 1000;

/// Commands about deliveries that are on their way at the same time.
const REPORTS_AT_ONCE: usize = 64;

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
    list: Vec<Arc<Event>>,
    /// Dropped when they are agreed on.
    reservations: Vec<Reservation>,
}

async fn publish_events(host: &Host, membership: &dyn Membership, mut waiting: Waiting) {
    {
        // After a restart the log is replayed from the last checkpoint, and most of its events are known.
        let catalog = host.agreed.catalog.read_recursive();
        let is_new = |event: &Arc<Event>| {
            catalog.taken_of(event.identity.shard).is_none_or(|taken| taken < event.identity)
        };
        waiting.list.retain(is_new);
    }
    let alerts = waiting.list.iter().filter(|event| event.purpose == Purpose::Alert);
    alerts.for_each(|event| log_triggered(event));
    for events in command_parts(waiting.list, |event| event) {
        let limits = host.agreed.catalog.read_recursive().outbox_limits(outbox_bytes_max());
        let now = host.recovery.clock.wall();
        let command = Command::PublishEvents { events: events.clone(), now, limits };
        let applied = retry_until_applied(membership, command, "alert events").await;
        // When the leader was lost and asked twice, what it held back the first time is not known: the
        // figures then count a few alerts as triggered that were not.
        let held = applied.map(|applied| applied.inhibited).unwrap_or_default();
        for event in held.iter().filter_map(|at| events.get(*at as usize)) {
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

/// Closes aggregate windows that are due, while this member owns their topic.
pub async fn close_windows(host: Arc<Host>, membership: Arc<dyn Membership>) {
    loop {
        let look = host.agreed.look_at_windows();
        for command in look.close {
            retry_until_applied(&*membership, command, "an aggregate").await;
        }
        let changed = host.agreed.windows_changed.notified();
        match look.again {
            Some(again) => drop(tokio::time::timeout(again, changed).await),
            None => changed.await,
        }
    }
}

/// Has the topics forget their oldest alerts when they take an eighth of the memory. In a cluster, the smallest member
/// decides.
pub async fn bound_alerts(host: Arc<Host>, membership: Arc<dyn Membership>) {
    let max = host.options.memory / 8;
    loop {
        tokio::time::sleep(ALERTS_CHECK_INTERVAL).await;
        let bytes = host.agreed.catalog.read_recursive().alert_bytes();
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

/// Brings reports of deliveries until nobody is left who could send them. Answers those who ask whether all reports so
/// far are agreed on.
pub async fn report(
    membership: Arc<dyn Membership>,
    mut reports: mpsc::Receiver<Report>,
    mut asked: mpsc::Receiver<oneshot::Sender<()>>,
) {
    let mut together = Vec::new();
    loop {
        tokio::select! {
            biased;
            received = reports.recv_many(&mut together, REPORTS_MAX) => if received == 0 { return },
            Some(done) = asked.recv() => {
                let _ = done.send(());
                continue;
            }
        }
        let commands = of_reports(std::mem::take(&mut together)).into_iter();
        let applied = commands.map(|it| retry_until_applied(&*membership, it, "reports of deliveries"));
        stream::iter(applied).buffer_unordered(REPORTS_AT_ONCE).for_each(|_| async {}).await;
    }
}

/// The commands that reports ask for, at most one for each delivery. Those that are done come first and together: a dead
/// receiver must not hold them up.
fn of_reports(reports: Vec<Report>) -> Vec<Command> {
    let (mut ids, mut others) = (Vec::new(), BTreeMap::new());
    for report in reports {
        match report {
            Report::Delivered { id } => {
                others.remove(&id);
                ids.push(id);
            }
            Report::Failed { id, attempts, next_at, error } => {
                others.insert(id, Command::DeliveryFailed { id, attempts, next_at, error });
            }
            Report::Dropped { id, reason, error } if error.is_empty() => {
                others.insert(id, Command::DropDelivery { id, reason });
            }
            Report::Dropped { id, reason, error } => {
                others.insert(id, Command::GiveUp { id, reason, error });
            }
        }
    }
    let done = (!ids.is_empty()).then_some(Command::Delivered { ids });
    done.into_iter().chain(others.into_values()).collect()
}

async fn retry_until_applied(membership: &dyn Membership, command: Command, what: &str) -> Option<Applied> {
    let applied = membership.change_surely(command).await;
    applied
        .inspect_err(|rejection| {
            tracing::error!(
                rejection,
                "the catalog rejects {what}; this is a bug in Farad, please report it"
            );
        })
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use alert::{DeliveryId, DropReason};

    #[test]
    fn one_command_for_each_delivery_and_the_good_news_first() {
        let failed = |id, attempts| Report::Failed { id, attempts, next_at: 0, error: String::new() };
        let [one, two, three] = [1, 2, 3].map(DeliveryId);
        let dropped = Report::Dropped { id: three, reason: DropReason::Age, error: String::new() };
        let delivered = Report::Delivered { id: two };
        let reports =
            vec![failed(one, 1), failed(two, 1), failed(three, 1), failed(one, 2), dropped, delivered];
        let commands = of_reports(reports);
        let [Command::Delivered { ids }, failed, dropped] = &commands[..] else { panic!("{commands:?}") };
        assert_eq!(*ids, [two]);
        assert!(matches!(failed, Command::DeliveryFailed { id, attempts: 2, .. } if *id == one));
        assert!(matches!(dropped, Command::DropDelivery { id, .. } if *id == three));
    }
}
