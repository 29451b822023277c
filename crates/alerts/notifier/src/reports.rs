//! Commits delivery results to the catalog. They are read immediately, even without quorum, so that this member never
//! repeats a delivery.

use alert_types::{DeliveryId, DropReason};
use alerting::planner::Attempt;
use alerting::results::PlanResult;
use catalog::Command;
use futures::FutureExt;
use futures::future::{Fuse, join};
use futures::stream::{self, StreamExt};
use handler::DeliveryReport;
use member::batches::{command_parts, sized_parts};
use member::host::Host;
use member::membership::Membership;
use member::publisher::retry_until_applied;
use member::replicated::ReplicatedState;
use model::Time;
use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// Maximum concurrent proposals.
const CONCURRENT_COMMANDS_MAX: usize = 64;

/// Minimum time between proposals while deliveries keep succeeding. Each costs a flush on every member.
const BUSY_INTERVAL: Duration = Duration::from_millis(20);

/// The results that are not yet proposed: at most one for each delivery.
#[derive(Default)]
struct Results {
    delivered: Vec<DeliveryId>,
    others: BTreeMap<DeliveryId, Command>,
    planned: Vec<PlanResult>,
}

impl Results {
    fn add(&mut self, report: DeliveryReport) {
        let (id, command) = match report {
            DeliveryReport::Delivered { id } => {
                self.others.remove(&id);
                return self.delivered.push(id);
            }
            DeliveryReport::Failed { id, attempts, next_at, error, .. } => {
                (id, Command::DeliveryFailed { id, attempts, next_at, error })
            }
            DeliveryReport::Dropped { id, reason, error } if error.is_empty() => {
                (id, Command::DropDelivery { id, reason })
            }
            DeliveryReport::Dropped { id, reason, error } => (id, Command::GiveUp { id, reason, error }),
        };
        self.others.insert(id, command);
    }

    fn is_empty(&self) -> bool {
        self.delivered.is_empty() && self.others.is_empty() && self.planned.is_empty()
    }

    /// Successes come first, in one command: a dead receiver must not delay them.
    fn commands(self, member: catalog::MemberId, now: Time) -> Vec<Command> {
        let done =
            (!self.delivered.is_empty()).then_some(Command::DeliveredAt { ids: self.delivered, member, now });
        done.into_iter().chain(self.others.into_values()).collect()
    }
}

fn attempt_of(report: &DeliveryReport) -> (DeliveryId, Attempt) {
    match report.clone() {
        DeliveryReport::Delivered { id } => (id, Attempt::Delivered),
        DeliveryReport::Failed { id, attempts, next_at, error, may_have_arrived } => {
            (id, Attempt::Failed { attempts, next_at, error, may_have_arrived })
        }
        DeliveryReport::Dropped { id, reason, error } => (id, Attempt::Dropped(reason, error)),
    }
}

/// Runs until the deliverer is gone. Acknowledges each of `flush_requests` once all results so far are committed.
pub async fn report(
    host: Arc<Host>,
    membership: Arc<dyn Membership>,
    mut reports: mpsc::Receiver<DeliveryReport>,
    mut flush_requests: mpsc::Receiver<oneshot::Sender<()>>,
) {
    let replicated = &host.replicated;
    let is_isolated = host.options.isolated.is_some();
    let mut results = Results::default();
    let mut read_at = 0;
    let mut proposing = std::pin::pin!(Fuse::terminated());
    let mut is_proposing = false;
    loop {
        tokio::select! {
            biased;
            () = &mut proposing, if is_proposing => is_proposing = false,
            report = reports.recv() => {
                let Some(report) = report else { return };
                for report in std::iter::once(report).chain(std::iter::from_fn(|| reports.try_recv().ok())) {
                    if matches!(report, DeliveryReport::Delivered { .. }) {
                        read_at = replicated.planning.clock.wall();
                    }
                    match attempt_of(&report) {
                        (id, attempt) if id.is_planned() => replicated.planning.attempted(id, attempt),
                        (id, Attempt::Failed { may_have_arrived: true, .. }) if is_isolated => {
                            replicated.uncertain_deliveries.lock().insert(id);
                            results.add(report);
                        }
                        _ => results.add(report),
                    }
                }
            }
            () = replicated.planning.has_results.notified(), if !is_proposing => {}
            Some(done) = flush_requests.recv(), if !is_proposing => done.send(()).unwrap_or_default(),
        }

        if !is_proposing {
            results.planned = replicated.planning.results();
        }

        if !is_proposing && !results.is_empty() {
            let pause = if results.delivered.len() + results.planned.len() > 1 {
                BUSY_INTERVAL
            } else {
                Duration::ZERO
            };
            let proposed = propose(replicated, &*membership, take(&mut results), read_at);
            proposing.set(join(proposed, tokio::time::sleep(pause)).map(drop).fuse());
            is_proposing = true;
        }
    }
}

/// Commits results that were complete at `now`. Deliveries that had already left the outbox are reported as late.
async fn propose(replicated: &ReplicatedState, membership: &dyn Membership, mut results: Results, now: Time) {
    let commit = |command| retry_until_applied(membership, command, "reports of deliveries");
    // The results of plans come first, because a planned notification precedes the queued events of its
    // alert.
    for results in sized_parts(take(&mut results.planned), PlanResult::bytes) {
        let count = results.len();
        let now = replicated.planning.clock.wall();
        let limits = replicated.outbox_limits();
        if let Some(applied) =
            commit(Command::RecordPlans { member: replicated.me, results, now, limits }).await
        {
            replicated.wait_applied(applied.index).await;
        }
        replicated.planning.committed(count);
    }

    // A refusal that followed the alert's next delivery would undo it in the log.
    let is_refusal = |_: &DeliveryId, command: &mut Command| {
        matches!(command, Command::GiveUp { reason: DropReason::Refused, .. })
    };
    let refusals: Vec<Command> =
        results.others.extract_if(.., is_refusal).map(|(_, command)| command).collect();
    let mut applied: Vec<_> =
        stream::iter(refusals).map(commit).buffered(CONCURRENT_COMMANDS_MAX).collect().await;

    let mut delivered = results.delivered.clone();
    let commands = results.commands(replicated.me, now);
    applied.extend(
        stream::iter(commands)
            .map(commit)
            .buffer_unordered(CONCURRENT_COMMANDS_MAX)
            .collect::<Vec<_>>()
            .await,
    );

    let last = applied.into_iter().flatten().map(|applied| applied.index).max().unwrap_or_default();
    replicated.wait_applied(last).await;
    delivered.sort_unstable();

    let late = replicated.deliverer.unreported_of(&delivered).into_iter();
    let late = late
        .map(|delivery| (delivery.topic, delivery.handler, alert_types::proposable(&delivery.event)))
        .collect();
    for deliveries in command_parts(late, |(.., event)| event) {
        commit(Command::DeliveredLate { deliveries }).await;
    }
    replicated.forget_reported(delivered);
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn one_command_per_delivery_with_successes_first() {
        let failed = |id, attempts| DeliveryReport::Failed {
            may_have_arrived: false,
            id,
            attempts,
            next_at: 0,
            error: String::new(),
        };

        let [first, second, third] = [1, 2, 3].map(DeliveryId);
        let dropped = DeliveryReport::Dropped { id: third, reason: DropReason::Age, error: String::new() };
        let reports = vec![failed(first, 1), failed(second, 1), failed(third, 1), failed(first, 2), dropped];

        let mut results = Results::default();
        for report in reports {
            results.add(report);
        }

        results.add(DeliveryReport::Delivered { id: second });
        let commands = results.commands(1, 0);
        let [Command::DeliveredAt { ids, .. }, failed, dropped] = &commands[..] else {
            panic!("{commands:?}")
        };
        assert_eq!(*ids, [second]);
        assert_matches!(failed, Command::DeliveryFailed { id, attempts: 2, .. } if *id == first);
        assert_matches!(dropped, Command::DropDelivery { id, .. } if *id == third);
    }
}
