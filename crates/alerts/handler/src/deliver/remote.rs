//! Attempts that one member makes for another. The queue, the order and the retries stay with the receiver's owner.

use super::Deliverer;
use super::attempt::{Outcome, observed_attempt};
use crate::{DeliveryError, FailureCause, Handlers, Pause, Retry};
use alert_types::Delivery;
use serde::{Deserialize, Serialize};
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

const FAILED: &str = "failed to deliver through another member";

/// The other members of a cluster.
pub trait Peers: Send + Sync {
    /// The IDs of the members that can make attempts now, in ascending order.
    fn available(&self) -> Vec<u64>;

    /// Calls [`Deliverer::attempt_for_peer`] on another member.
    fn attempt(
        self: Arc<Self>,
        member: u64,
        attempt: RemoteAttempt,
        timeout: Duration,
    ) -> Pin<Box<dyn Future<Output = RemoteResult> + Send>>;

    /// Calls [`Deliverer::pause`] on all other members.
    fn announce(&self, pause: Pause);
}

#[derive(Debug, Serialize, Deserialize)]
pub struct RemoteAttempt {
    /// The other member derives the same idempotency key from it.
    pub(super) delivery: Delivery,
    pub(super) retry: Retry,
    pub(super) connect_timeout: Option<Duration>,
    /// See [`integration_digest`].
    pub(super) integration: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum RemoteResult {
    Delivered(Retry),
    /// The receiver has responded with an error.
    Failed {
        error: String,
        retryable: bool,
        retry_after: Option<Duration>,
        cause: FailureCause,
        retry: Retry,
        reached: Box<[String]>,
    },
    /// Another member may do better.
    Unreachable {
        error: String,
        cause: FailureCause,
    },
}

impl RemoteResult {
    pub fn not_attempted(why: impl ToString) -> RemoteResult {
        RemoteResult::Unreachable { error: why.to_string(), cause: FailureCause::Other }
    }

    pub(super) fn into_outcome(self, before: Retry) -> Outcome {
        match self {
            RemoteResult::Delivered(retry) => (Ok(()), retry),
            RemoteResult::Failed { error, retryable, retry_after, cause, retry, reached } => {
                let error = DeliveryError::retryable(FAILED, error);
                (Err(DeliveryError { retryable, retry_after, cause, reached, ..error }), retry)
            }
            RemoteResult::Unreachable { error, cause } => {
                (Err(DeliveryError::retryable(FAILED, error).caused_by(cause)), before)
            }
        }
    }
}

/// Digests the settings of a routed delivery's integration. During an edit of the tree, two members can have different
/// endpoints under one name.
pub(super) fn integration_digest(handlers: &Handlers, delivery: &Delivery) -> Option<u64> {
    let routes = handlers.services().routes.load_full()?;
    let integrations = routes.receivers.get(&*delivery.group.as_ref()?.receiver)?;
    let integration = integrations.iter().find(|integration| integration.id == delivery.handler.id)?;
    let settings = routes.document.pointer(&format!("/{}", integration.path.join("/")))?;
    Some(xxhash_rust::xxh3::xxh3_64(settings.to_string().as_bytes()))
}

impl Deliverer {
    /// Lets attempts fail over to other members. Only the first call has an effect.
    pub fn set_peers(&self, peers: Arc<dyn Peers>) {
        self.shared.peers.get_or_init(|| peers);
    }

    pub fn pause(&self, pause: Pause) {
        self.shared.handlers.load().services().destinations.pause(pause);
    }

    pub fn pauses(&self) -> Vec<Pause> {
        self.shared.handlers.load().services().destinations.pauses()
    }

    /// Makes one attempt with this member's configuration.
    pub async fn attempt_for_peer(&self, attempt: RemoteAttempt) -> RemoteResult {
        // The caller runs on the threads of Raft, which rendering and TLS must not delay.
        let task = self.shared.runtime.spawn(attempt.run(self.shared.handlers.load_full()));
        task.await.unwrap_or_else(|error| RemoteResult::Unreachable {
            error: error.to_string(),
            cause: FailureCause::NoResponse,
        })
    }
}

impl RemoteAttempt {
    async fn run(self, handlers: Arc<Handlers>) -> RemoteResult {
        let RemoteAttempt { delivery, mut retry, connect_timeout, integration } = self;
        let handler = match handlers.accepted(&delivery.handler) {
            Ok(handler) => handler,
            Err(error) => return RemoteResult::not_attempted(error),
        };

        if let Some(unusable) = handler.unusable() {
            return RemoteResult::not_attempted(&unusable.why);
        }
        if integration != integration_digest(&handlers, &delivery) {
            return RemoteResult::not_attempted("it has another routing tree");
        }
        if handler.destination().is_some_and(|destination| destination.paused_until(Instant::now()).is_some())
        {
            return RemoteResult::not_attempted("the receiver has asked for a pause");
        }

        let (result, unreachable) = observed_attempt(&delivery, &*handler, &mut retry, connect_timeout).await;
        let Err(failure) = result else { return RemoteResult::Delivered(retry) };
        let error = failure.to_string();

        let DeliveryError { retryable, retry_after, cause, reached, .. } = failure;
        if unreachable.is_some() {
            return RemoteResult::Unreachable { error, cause };
        }
        RemoteResult::Failed { error, retryable, retry_after, cause, retry, reached }
    }
}
