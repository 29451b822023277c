//! The task that drains a lane. It runs until the lane is empty.

use super::lane::Lane;
use super::queue::{Job, Step};
use super::{Shared, failover};
use crate::destination::{Destination, Turn};
use crate::{DeliveryError, FailureCause, ReceiverClient, Retry, fallback};
use alert_types::{Delivery, DeliveryId};
use std::collections::HashMap;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use tokio::task::{Id, JoinError, JoinSet};

/// The result of an attempt, and what it implies for the next one.
pub(super) type Outcome = (Result<(), DeliveryError>, Retry);

/// The attempts in flight. Each is a separate task, so a handler that panics fails only its attempt.
#[derive(Default)]
struct Attempts {
    tasks: JoinSet<Outcome>,
    ids: HashMap<Id, DeliveryId>,
}

impl Attempts {
    fn start(&mut self, job: Job, turn: Option<Turn>, shared: Arc<Shared>) {
        let id = job.delivery.id;
        let destination = job.handler.destination().cloned();
        let task = self.tasks.spawn(async move {
            let (result, retry) = failover::attempt(&shared, job).await;
            let pause = destination.and_then(|destination| destination.record(&result, &shared.settings));
            if let Some((pause, peers)) = pause.zip(shared.peers.get()) {
                peers.announce(pause);
            }
            // Release the turn last, so that the next lane sees a pause that this attempt has started.
            drop(turn);
            (result, retry)
        });
        self.ids.insert(task.id(), id);
    }

    async fn next(&mut self) -> Option<(DeliveryId, Outcome)> {
        let (task, outcome) = match self.tasks.join_next_with_id().await? {
            Ok(finished) => finished,
            Err(error) => (error.id(), (Err(panicked(&error)), Retry::default())),
        };
        self.ids.remove(&task).map(|id| (id, outcome))
    }
}

fn panicked(error: &JoinError) -> DeliveryError {
    DeliveryError::retryable("the handler failed because of a bug, please report it", error)
}

/// Also returns the receiver's address if the attempt has failed without reaching it.
pub(super) async fn observed_attempt(
    delivery: &Delivery,
    handler: &dyn ReceiverClient,
    retry: &mut Retry,
    connect_timeout: Option<Duration>,
) -> (Result<(), DeliveryError>, Option<String>) {
    let (result, unreachable) =
        http_client::reachability::observe(connect_timeout, attempt(delivery, handler, retry)).await;
    let may_fail_over = result.as_ref().is_err_and(|error| {
        // The wait after a failed login still applies, but another member may have a newer password.
        let is_paused = error.retry_after.is_some() && !error.is_login_failure;
        error.retryable && !is_paused && error.reached.is_empty()
    });
    (result, if may_fail_over { unreachable } else { None })
}

/// Sends the notification, or the minimal one once the receiver has refused its content.
pub(super) async fn attempt(
    delivery: &Delivery,
    handler: &dyn ReceiverClient,
    retry: &mut Retry,
) -> Result<(), DeliveryError> {
    let mut refusal = None;
    if !retry.is_plain() {
        match send(delivery, handler, retry).await {
            Err(error) if error.cause == FailureCause::Content => {
                retry.refusal = Some(error.to_string());
                refusal = Some(error);
            }
            result => return result,
        }
    }

    let result = send(&fallback::minimal(delivery), handler, retry).await;
    // If the minimal notification is refused too, report the original refusal.
    result.map_err(|error| if error.retryable { error } else { refusal.unwrap_or(error) })
}

pub(super) async fn send(
    delivery: &Delivery,
    handler: &dyn ReceiverClient,
    retry: &Retry,
) -> Result<(), DeliveryError> {
    let limit = handler.limits().timeout;
    match tokio::time::timeout(limit, handler.deliver(delivery, retry)).await {
        Ok(result) => result,
        Err(_) => {
            Err(DeliveryError::retryable("delivery took too long", format!("no success within {limit:?}"))
                .caused_by(FailureCause::NoResponse))
        }
    }
}

/// A lane's place in the queue of a destination. It is kept while the lane wakes up for other reasons.
struct Place {
    destination: Arc<Destination>,
    turn: Pin<Box<dyn Future<Output = Turn> + Send>>,
}

pub(super) async fn run(shared: Arc<Shared>, lane: Arc<Lane>) {
    let mut attempts = Attempts::default();
    let mut place: Option<Place> = None;
    let mut turn: Option<Turn> = None;
    loop {
        lane.refresh(&shared.handlers.load());
        match lane.next(shared.closing.load(Ordering::Acquire), turn.as_ref()) {
            Step::Report(reports) => {
                for report in reports {
                    // Without a reader the server is stopping. The outbox still has the deliveries.
                    let _ = shared.reports.send(report).await;
                }
            }
            Step::Start(job) => attempts.start(job, turn.take(), shared.clone()),
            Step::Wait { until, turn_at } => {
                drop(turn.take());
                let kept = place.take();
                place = turn_at.map(|destination| {
                    let kept = kept.filter(|place| Arc::ptr_eq(&place.destination, &destination));
                    kept.unwrap_or_else(|| Place { turn: Box::pin(destination.clone().turn()), destination })
                });
                turn = wait(&shared, &lane, &mut attempts, until, &mut place).await;
            }
            Step::Stop { retired } => {
                if retired {
                    forget(&shared, &lane);
                }
                return;
            }
        }
    }
}

/// A timer that fires this late indicates that the process was frozen.
const LATE: Duration = Duration::from_secs(1);

pub(crate) async fn sleep_until(until: Instant) {
    tokio::time::sleep_until(until.into()).await;
    if until.elapsed() > LATE {
        // Another member may have made the delivery meanwhile. Allow time for it to be cancelled here.
        tokio::time::sleep(LATE).await;
    }
}

async fn wait(
    shared: &Shared,
    lane: &Lane,
    attempts: &mut Attempts,
    until: Option<Instant>,
    place: &mut Option<Place>,
) -> Option<Turn> {
    let due = async {
        sleep_until(until?).await;
        Some(())
    };

    let granted = async {
        let turn = place.as_mut()?.turn.as_mut().await;
        *place = None;
        Some(turn)
    };

    tokio::select! {
        Some((id, outcome)) = attempts.next() => lane.finish(id, outcome, shared),
        Some(turn) = granted => return Some(turn),
        Some(()) = due => {}
        () = lane.changed() => {}
    }
    None
}

fn forget(shared: &Shared, lane: &Arc<Lane>) {
    let mut lanes = shared.lanes.lock();
    // The lock keeps new deliveries out. One that was submitted just before has revived the lane, so check again.
    let name = lane.name();
    lanes.extract_if(&name..=&name, |_, other| Arc::ptr_eq(other, lane) && lane.is_retired()).for_each(drop);
}
