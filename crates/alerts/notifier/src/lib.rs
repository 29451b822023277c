//! The background work of a member that notifies: it plans what is due, commits the results of deliveries, renews and expires
//! received alerts, and resolves the alerts whose sources are gone. The crate `handler` sends the notifications.

mod chart_source;
pub mod latest;
pub mod orphans;
pub mod renewal;
mod reports;

use handler::DeliveryReport;
use member::host::Host;
use member::membership::Membership;
use member::publisher::retry_until_applied;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};

/// Waits for the results of a member's deliveries.
pub struct Reports(mpsc::Sender<oneshot::Sender<()>>);

impl Reports {
    /// Waits until all delivery reports so far are committed.
    pub async fn committed(&self) {
        let (done, wait) = oneshot::channel();
        if self.0.send(done).await.is_ok() {
            let _ = wait.await;
        }
    }
}

/// Starts the work, which ends when the host is closed. A witness owns no receiver, and so plans nothing.
pub fn start(
    host: &Arc<Host>,
    membership: &Arc<dyn Membership>,
    reports: mpsc::Receiver<DeliveryReport>,
    is_witness: bool,
) -> Reports {
    latest::serve(host);
    orphans::live::serve(host);
    renewal::serve(host);
    chart_source::connect(host, membership);

    host.spawn(run_timers(host.clone(), membership.clone()));
    if !is_witness {
        host.spawn(run_planner(host.clone(), membership.clone()));
        host.spawn(orphans::run(host.clone(), membership.clone()));
    }

    let (flushes, flush_requests) = mpsc::channel(1);
    host.spawn(reports::report(host.clone(), membership.clone(), reports, flush_requests));
    Reports(flushes)
}

/// Proposes the due timer commands that this member owns: see [`member::timers`].
async fn run_timers(host: Arc<Host>, membership: Arc<dyn Membership>) {
    loop {
        let due = host.replicated.due_timers(host.options.isolated.is_some());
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

/// Plans the groups that are due: see [`member::planning`].
async fn run_planner(host: Arc<Host>, membership: Arc<dyn Membership>) {
    let planning = &host.replicated.planning;
    loop {
        let now = planning.clock.wall();
        let reminded = planning.reminded(&host.catalog(), now);
        let latest = if reminded.is_empty() {
            Default::default()
        } else {
            latest::fetch(&host, &*membership, reminded).await
        };
        let next = planning.run(&host.catalog(), now, &latest);

        match next.map(|due| member::timers::sleep_before(due, planning.clock.wall())) {
            Some(sleep) => drop(tokio::time::timeout(sleep, planning.due.notified()).await),
            None => planning.due.notified().await,
        }
    }
}
