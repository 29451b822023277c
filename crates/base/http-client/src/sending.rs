//! Sends a request, unless its address is refused.

use crate::blocked::Target;
use crate::{pool, reachability};
use reqwest::{RequestBuilder, Response};

/// What it means if a server processes a request twice.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Repetition {
    Harmless,
    /// Harmless only for GET and the other methods that change nothing.
    ByMethod,
}

/// Sends a request, unless it would go to a blocked network. A GET is treated as by [`send_idempotent`].
pub async fn send(request: RequestBuilder) -> reqwest::Result<Response> {
    send_checked(Target::Configured, request, Repetition::ByMethod).await
}

/// Like [`send`], for a request that may arrive twice. It is repeated once if a reused connection breaks before the response.
pub async fn send_idempotent(request: RequestBuilder) -> reqwest::Result<Response> {
    send_checked(Target::Configured, request, Repetition::Harmless).await
}

/// Sends a request of a [client for receivers](crate::client_for_receivers), unless its address is blocked or link-local.
pub async fn send_to_receiver(request: RequestBuilder) -> reqwest::Result<Response> {
    send_checked(Target::Receiver, request, Repetition::ByMethod).await
}

/// Combines [`send_to_receiver`] and [`send_idempotent`]. Notifications do not use it: their retries record that they may have
/// arrived.
pub async fn send_idempotent_to_receiver(request: RequestBuilder) -> reqwest::Result<Response> {
    send_checked(Target::Receiver, request, Repetition::Harmless).await
}

async fn send_checked(
    target: Target,
    request: RequestBuilder,
    repetition: Repetition,
) -> reqwest::Result<Response> {
    let (client, request) = request.build_split();
    let mut request = request?;
    if let Err(refusal) = target.check_url(request.url()) {
        // Cannot fail: the URL has a host already.
        let _ = request.url_mut().set_host(Some(refusal.host()));
    }

    reachability::report_http(request.url());
    let response = if repetition == Repetition::Harmless || request.method().is_safe() {
        pool::execute_idempotent(&client, request).await?
    } else {
        client.execute(request).await?
    };
    reachability::report_reached();
    Ok(response)
}
