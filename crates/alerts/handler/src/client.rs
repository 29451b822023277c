//! The interface between the deliverer and the client of one receiver, and the clients that stand in for unusable services.

use crate::destination::Destination;
use crate::error::FAILED;
use crate::{BuildError, DeliveryError};
use alert_types::Delivery;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

pub type BuildResult = Result<Arc<dyn ReceiverClient>, BuildError>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// An attempt that takes longer has failed.
    pub timeout: Duration,
    /// Maximum concurrent attempts when there is a backlog.
    pub concurrency_max: usize,
    /// `None` for no limit but the age of the delivery.
    pub attempts_max: Option<u32>,
}

pub(crate) const LIMITS: Limits =
    Limits { timeout: Duration::from_secs(30), concurrency_max: 4, attempts_max: None };

/// An attempt in flight. Dropping it aborts the attempt.
pub type AttemptFuture<'a> = Pin<Box<dyn Future<Output = Result<(), DeliveryError>> + Send + 'a>>;

/// What earlier attempts of a delivery imply for the next one. It is not persisted, and does not hold the idempotency
/// key: each attempt derives that with [`Delivery::key`].
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Retry {
    /// Why the receiver refused the full notification.
    pub refusal: Option<String>,
    /// The recipients that already have it.
    pub reached: Box<[String]>,
}

impl Retry {
    /// The event is the minimal fallback. The handler sends it without markup and optional parts.
    pub fn is_plain(&self) -> bool {
        self.refusal.is_some()
    }
}

/// Sends notifications to one receiver. It is built from a handler's definition or from an integration of the routing
/// tree.
pub trait ReceiverClient: Send + Sync {
    fn limits(&self) -> Limits;

    /// Makes one attempt. If the receiver accepts an idempotency key, send [`Delivery::key`].
    fn deliver<'a>(&'a self, delivery: &'a Delivery, retry: &'a Retry) -> AttemptFuture<'a>;

    /// The receiver whose rate limit applies, if it can have one.
    fn destination(&self) -> Option<&Arc<Destination>> {
        None
    }

    /// Whether a file with one of its secrets has changed, so that it must be built again.
    fn is_outdated(&self) -> bool {
        false
    }

    /// Why no attempt can succeed as the server is configured.
    fn unusable(&self) -> Option<&ServiceProblem> {
        None
    }
}

/// Why a service cannot send anything.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ServiceProblem {
    pub why: String,
    /// The service is disabled. Alerts stay queued for a broken service, but are dropped for a disabled one.
    pub is_off: bool,
}

impl ReceiverClient for ServiceProblem {
    fn limits(&self) -> Limits {
        LIMITS
    }

    fn deliver<'a>(&'a self, _: &'a Delivery, _: &'a Retry) -> AttemptFuture<'a> {
        let retryable = !self.is_off;
        Box::pin(
            async move { Err(DeliveryError { retryable, ..DeliveryError::permanent(FAILED, &self.why) }) },
        )
    }

    fn unusable(&self) -> Option<&ServiceProblem> {
        Some(self)
    }
}

/// A handler whose service is disabled. As in Kapacitor its task runs, because other handlers may work.
pub(crate) fn disabled(section: &str) -> BuildResult {
    let why = format!("service is not enabled; set enabled = true in [{section}] of the configuration");
    Ok(Arc::new(ServiceProblem { why, is_off: true }))
}

/// A handler whose attempts fail until the configuration is fixed.
pub(crate) fn unusable(why: String) -> BuildResult {
    Ok(Arc::new(ServiceProblem { why, is_off: false }))
}

/// Rejects a handler that names an unknown workspace. While the whole service is disabled, its tasks run as with
/// [`disabled`].
pub(crate) fn no_workspace(section: &str, name: &str, enabled: bool) -> BuildResult {
    if !enabled {
        return disabled(section);
    }
    let why =
        format!("workspace id not found: the configuration has no [[{section}]] with workspace = {name:?}");
    Err(BuildError::Invalid(why))
}
