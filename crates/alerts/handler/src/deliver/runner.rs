//! The task that drains a lane. It runs until the lane is empty.

use super::attempt::Outcome;
use super::failover::Job;
use super::lane::Lane;
use super::queue::Step;
use super::{Shared, failover};
use crate::clock::sleep_until;
use crate::destination::{Destination, Turn};
use crate::{DeliveryError, Retry};
use alert_types::DeliveryId;
use std::collections::HashMap;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;
use tokio::task::{Id, JoinError, JoinSet};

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
            let backoff = shared.settings.backoff_min..=shared.settings.backoff_max;
            let pause = destination.and_then(|destination| destination.record(&result, backoff));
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
