//! One replication session with another member. Requests are sent as openraft makes them, several at a time.
//! Responses come back in the same order.

use std::collections::VecDeque;
use std::time::Duration;

use futures::stream::BoxStream;
use futures::{Stream, StreamExt};
use openraft::RPCTypes;
use openraft::errors::{NetworkError, Timeout, Unreachable};
use tokio::time::Instant;

use super::link::Dialer;
use super::types::{AppendRequest, AppendResult, LogId, RpcError};
use super::wire::{self, AppendResponse};
use crate::carrier::MemberId;

/// Requests in flight.
const IN_FLIGHT_MAX: usize = 16;

#[derive(Clone, Copy)]
pub(crate) struct Route {
    pub me: MemberId,
    pub to: MemberId,
    pub silence: Duration,
    /// Longest delay of a request without entries. It only carries the commit index, which the next request
    /// with entries carries too. openraft makes such a request after each commit, and at a low rate they are
    /// half of all messages.
    pub commit_notice_delay: Duration,
}

impl Route {
    pub(crate) fn timeout(&self, action: RPCTypes, timeout: Duration) -> Timeout<super::types::Types> {
        Timeout { action, id: self.me, target: self.to, timeout }
    }
}

struct Session<'a, S> {
    dialer: &'a mut Dialer,
    route: Route,
    requests: Option<S>,
    in_flight: VecDeque<PendingRequest>,
    /// A request without entries that is held back, and until when.
    held: Option<(AppendRequest, Instant)>,
    /// Responses that were not returned yet.
    ready: VecDeque<AppendResult>,
    silent_since: Instant,
    ended: bool,
}

/// A request in flight.
struct PendingRequest {
    number: u64,
    /// Responses to requests that were held back and replaced by this one. If this one succeeds they have
    /// succeeded, too, because it builds on the same entry.
    held: Vec<Option<LogId>>,
}

enum Event {
    HoldExpired,
    Response(Option<Result<bytes::Bytes, crate::CarryError>>),
    Request(Option<AppendRequest>),
    Silence,
}

/// Sends the requests and returns the responses. The stream ends after the first error.
pub(crate) async fn append<'a, S>(
    dialer: &'a mut Dialer,
    route: Route,
    mut requests: S,
) -> Result<BoxStream<'a, Result<AppendResult, RpcError>>, RpcError>
where
    S: Stream<Item = AppendRequest> + Send + Unpin + 'static,
{
    let Some(first) = requests.next().await else {
        return Ok(futures::stream::empty().boxed());
    };
    dialer.link().await.map_err(|error| RpcError::Unreachable(Unreachable::new(&error)))?;

    let mut session = Session {
        dialer,
        route,
        requests: Some(requests),
        in_flight: VecDeque::with_capacity(IN_FLIGHT_MAX),
        held: None,
        ready: VecDeque::new(),
        silent_since: Instant::now(),
        ended: false,
    };
    session.send(first, Vec::new()).await?;

    Ok(futures::stream::unfold(session, async |mut session| {
        let response = session.next().await?;
        Some((response, session))
    })
    .boxed())
}

impl<S> Session<'_, S>
where
    S: Stream<Item = AppendRequest> + Send + Unpin + 'static,
{
    async fn send(&mut self, request: AppendRequest, held: Vec<Option<LogId>>) -> Result<(), RpcError> {
        let number = self.dialer.number();
        let frame = wire::encode_append(number, &request);
        let silence = self.route.silence;
        let Some(link) = self.dialer.current() else {
            return Err(broken("the stream is closed"));
        };

        let sent = tokio::time::timeout(silence, link.sent.send(frame)).await;
        let error = match sent {
            Ok(Ok(())) => {
                if self.in_flight.is_empty() {
                    self.silent_since = Instant::now();
                }
                self.in_flight.push_back(PendingRequest { number, held });
                return Ok(());
            }
            Ok(Err(_)) => broken("the stream is closed"),
            Err(_) => RpcError::Timeout(self.route.timeout(RPCTypes::AppendEntries, silence)),
        };

        self.dialer.close();
        Err(error)
    }

    /// Returns the next response, or `None` when the requests have ended and none is in flight.
    async fn next(&mut self) -> Option<Result<AppendResult, RpcError>> {
        while !self.ended {
            if let Some(known) = self.ready.pop_front() {
                return Some(Ok(known));
            }
            if self.requests.is_none() && self.in_flight.is_empty() && self.held.is_none() {
                return None;
            }

            let event = self.event().await?;
            let response = match event {
                Event::Response(frame) => self.handle_response(frame),
                Event::Request(Some(request)) => self.send_or_hold(request).await.err().map(Err),
                Event::HoldExpired => self.send_held().await.err().map(Err),
                Event::Request(None) => {
                    self.requests = None;
                    None
                }
                Event::Silence => {
                    let timeout = self.route.timeout(RPCTypes::AppendEntries, self.route.silence);
                    Some(Err(RpcError::Timeout(timeout)))
                }
            };

            if let Some(response) = response {
                // The receiver ends its side with the first response that is not a success.
                if !matches!(response, Ok(Ok(_))) {
                    self.ended = true;
                    self.dialer.close();
                }
                return Some(response);
            }
        }
        None
    }

    /// Sends a request, or holds it back if it has no entries.
    async fn send_or_hold(&mut self, request: AppendRequest) -> Result<(), RpcError> {
        if request.entries.is_empty() && self.held.is_none() && !self.route.commit_notice_delay.is_zero() {
            self.held = Some((request, Instant::now() + self.route.commit_notice_delay));
            return Ok(());
        }

        let replaces_held = self
            .held
            .as_ref()
            .is_some_and(|(held, _)| (&held.vote, held.prev_log_id) == (&request.vote, request.prev_log_id));
        if !replaces_held {
            self.send_held().await?;
        }

        let held = self.held.take().map(|(held, _)| held.prev_log_id);
        self.send(request, held.into_iter().collect()).await
    }

    async fn send_held(&mut self) -> Result<(), RpcError> {
        let Some((request, _)) = self.held.take() else { return Ok(()) };
        self.send(request, Vec::new()).await
    }

    async fn event(&mut self) -> Option<Event> {
        let deadline = self.silent_since + self.route.silence;
        let waiting = !self.in_flight.is_empty();
        let has_capacity = self.in_flight.len() < IN_FLIGHT_MAX;
        let held_until = self.held.as_ref().map(|(_, until)| *until);
        let link = self.dialer.current()?;

        let next_request = async {
            match &mut self.requests {
                Some(requests) if has_capacity => requests.next().await,
                _ => std::future::pending().await,
            }
        };

        // Responses come first, because they free capacity for requests.
        Some(tokio::select! {
            biased;
            frame = link.received.get_mut().next() => Event::Response(frame),
            request = next_request => Event::Request(request),
            () = tokio::time::sleep_until(deadline), if waiting => Event::Silence,
            () = tokio::time::sleep_until(held_until.unwrap_or(deadline)), if held_until.is_some() => Event::HoldExpired,
        })
    }

    /// Handles a frame. Successes are queued in `ready`, failures are returned.
    fn handle_response(
        &mut self,
        frame: Option<Result<bytes::Bytes, crate::CarryError>>,
    ) -> Option<Result<AppendResult, RpcError>> {
        let frame = match frame {
            Some(Ok(frame)) => frame,
            Some(Err(error)) => return Some(Err(RpcError::Network(NetworkError::new(&error)))),
            None => return Some(Err(broken("the receiver has ended the stream"))),
        };

        let AppendResponse { number, result } = match wire::decode(frame) {
            Ok(response) => response,
            Err(torn) => return Some(Err(broken(&format!("a response cannot be read: {torn}")))),
        };

        self.silent_since = Instant::now();

        // openraft abandons no session with requests in flight, so each response belongs to this one.
        let Some(request) = self.in_flight.pop_front().filter(|request| request.number == number) else {
            return Some(Err(broken("responses arrived out of order")));
        };
        if result.is_err() {
            return Some(Ok(result));
        }

        self.ready.extend(request.held.into_iter().map(Ok));
        self.ready.push_back(result);
        None
    }
}

fn broken(why: &str) -> RpcError {
    RpcError::Network(NetworkError::from_string(why))
}
