//! One attempt of a delivery on this member.

use crate::{DeliveryError, FailureCause, ReceiverClient, Retry, fallback};
use alert_types::Delivery;
use std::time::Duration;

/// The result of an attempt, and what it implies for the next one.
pub(super) type Outcome = (Result<(), DeliveryError>, Retry);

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
