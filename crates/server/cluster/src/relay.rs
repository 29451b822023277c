//! Reaches a member through a third one while the direct link is down.
//!
//! A relayed request has the kind [`kind::RELAY`] and starts with an [`Envelope`]. The relay forwards it over its own direct
//! link, so a request takes at most two hops. The target trusts the relay to name the origin, as it trusts any member.

use crate::carrier::{Carrier, CarryError, Frames, MemberId, Receiver, Topic, kind};
use bytes::{Buf, BufMut, Bytes};
use futures::future::{BoxFuture, join_all, ready};
use futures::stream::{BoxStream, once};
use futures::{FutureExt, StreamExt};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

const PING_TIMEOUT: Duration = Duration::from_millis(500);

/// A relay waits this much longer than the origin, so that the origin sees a timeout and not a refusal.
const FORWARD_MARGIN: Duration = Duration::from_secs(1);

/// A [`Carrier`] that sends over each member's current route. Streams and uploads end when their route changes.
#[derive(Clone)]
pub struct Relay {
    me: MemberId,
    direct: Arc<dyn Carrier>,
    /// The relay for each member that is not reached directly.
    routes: watch::Sender<BTreeMap<MemberId, MemberId>>,
}

/// Precedes the body of a call, and is the first frame of a stream or an upload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Envelope {
    pub from: MemberId,
    pub to: MemberId,
    pub kind: u32,
    /// The timeout of a call.
    pub millis: u32,
}

impl Envelope {
    const BYTES: usize = 24;

    pub(crate) fn wrap(&self, body: &[u8]) -> Bytes {
        let mut out = Vec::with_capacity(Self::BYTES + body.len());
        out.put_u64_le(self.from);
        out.put_u64_le(self.to);
        out.put_u32_le(self.kind);
        out.put_u32_le(self.millis);
        out.put_slice(body);
        out.into()
    }

    pub(crate) fn open(mut bytes: Bytes) -> Result<(Envelope, Bytes), String> {
        if bytes.len() < Self::BYTES {
            return Err("a relayed request has no envelope".to_owned());
        }
        let from = bytes.get_u64_le();
        let to = bytes.get_u64_le();
        Ok((Envelope { from, to, kind: bytes.get_u32_le(), millis: bytes.get_u32_le() }, bytes))
    }
}

/// The result of [`Relay::explore`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Path {
    Direct,
    Via(MemberId),
    None,
}

impl Relay {
    pub fn new(me: MemberId, direct: Arc<dyn Carrier>) -> Relay {
        Relay { me, direct, routes: watch::Sender::default() }
    }

    /// The relay through which a member is reached, if any.
    pub fn via(&self, to: MemberId) -> Option<MemberId> {
        self.routes.borrow().get(&to).copied()
    }

    pub fn set_route(&self, to: MemberId, via: Option<MemberId>) {
        self.routes.send_if_modified(|routes| match via {
            Some(via) => routes.insert(to, via) != Some(via),
            None => routes.remove(&to).is_some(),
        });
    }

    /// Pings a member directly and through each relay at the same time. Prefers the direct path, then the first relay.
    pub async fn explore(&self, to: MemberId, relays: &[MemberId]) -> Path {
        let ping = |via| self.call_via(via, to, Topic::PING, Bytes::new(), PING_TIMEOUT);
        let (direct, relayed) = tokio::join!(ping(None), join_all(relays.iter().map(|via| ping(Some(*via)))));

        // A relay must not get around a member's refusal of this one's secret or certificate.
        if !direct.is_err_and(|error| error.is_silence()) {
            return Path::Direct;
        }

        let mut working = relays.iter().zip(relayed).filter(|(_, response)| response.is_ok());
        working.next().map_or(Path::None, |(via, _)| Path::Via(*via))
    }

    /// Wraps a receiver, so that it forwards relayed requests and unwraps those for this member. `admits`
    /// decides whose requests are relayed; `receiver` checks the origin as it does for direct requests.
    pub fn serve(
        &self,
        receiver: Arc<dyn Receiver>,
        admits: impl Fn(MemberId) -> bool + Send + Sync + 'static,
    ) -> Arc<dyn Receiver> {
        Arc::new(Service { me: self.me, direct: self.direct.clone(), receiver, admits: Arc::new(admits) })
    }

    fn call_via(
        &self,
        via: Option<MemberId>,
        to: MemberId,
        topic: Topic,
        body: Bytes,
        limit: Duration,
    ) -> BoxFuture<'static, Result<Bytes, CarryError>> {
        let Some(via) = via else { return self.direct.call(to, topic, body, limit) };
        let millis = u32::try_from(limit.as_millis()).unwrap_or(u32::MAX);
        let body = Envelope { from: self.me, to, kind: topic.kind, millis }.wrap(&body);
        self.direct.call(via, Topic { kind: kind::RELAY, ..topic }, body, limit)
    }

    /// The first hop of a stream or an upload over the current route, and a future that resolves when that route changes.
    fn first_hop(
        &self,
        to: MemberId,
        topic: Topic,
        sent: BoxStream<'static, Bytes>,
    ) -> ((MemberId, Topic, BoxStream<'static, Bytes>), BoxFuture<'static, CarryError>) {
        let mut routes = self.routes.subscribe();
        let via = routes.borrow().get(&to).copied();
        let rerouted = async move {
            let _ = routes.wait_for(|routes| routes.get(&to).copied() != via).await;
            CarryError::Unreachable {
                member: format!("member {to}"),
                why: "its route has changed".to_owned(),
            }
        };

        let Some(via) = via else { return ((to, topic, sent), rerouted.boxed()) };
        let envelope = Envelope { from: self.me, to, kind: topic.kind, millis: 0 };
        ((via, Topic { kind: kind::RELAY, ..topic }, enveloped(envelope, sent)), rerouted.boxed())
    }
}

impl Carrier for Relay {
    fn call(
        &self,
        to: MemberId,
        topic: Topic,
        body: Bytes,
        limit: Duration,
    ) -> BoxFuture<'static, Result<Bytes, CarryError>> {
        self.call_via(self.via(to), to, topic, body, limit)
    }

    fn stream(
        &self,
        to: MemberId,
        topic: Topic,
        sent: BoxStream<'static, Bytes>,
    ) -> BoxFuture<'static, Result<Frames, CarryError>> {
        let ((hop, topic, sent), mut rerouted) = self.first_hop(to, topic, sent);
        let opened = self.direct.stream(hop, topic, sent);
        Box::pin(async move {
            tokio::select! {
                frames = opened => Ok(frames?.take_until(rerouted).boxed()),
                error = &mut rerouted => Err(error),
            }
        })
    }

    fn upload(
        &self,
        to: MemberId,
        topic: Topic,
        sent: BoxStream<'static, Bytes>,
    ) -> BoxFuture<'static, Result<Bytes, CarryError>> {
        let ((hop, topic, sent), rerouted) = self.first_hop(to, topic, sent);
        let uploaded = self.direct.upload(hop, topic, sent);
        Box::pin(async move {
            tokio::select! {
                response = uploaded => response,
                error = rerouted => Err(error),
            }
        })
    }
}

fn enveloped(envelope: Envelope, frames: BoxStream<'static, Bytes>) -> BoxStream<'static, Bytes> {
    once(ready(envelope.wrap(&[]))).chain(frames).boxed()
}

/// The frames before the first error. Every protocol detects a stream that ends early.
fn until_error(frames: Frames) -> BoxStream<'static, Bytes> {
    tokio_stream::StreamExt::map_while(frames, Result::ok).boxed()
}

#[derive(Clone)]
struct Service {
    me: MemberId,
    direct: Arc<dyn Carrier>,
    receiver: Arc<dyn Receiver>,
    admits: Arc<dyn Fn(MemberId) -> bool + Send + Sync>,
}

impl Service {
    fn open(&self, hop: MemberId, bytes: Bytes) -> Result<(Envelope, Bytes), String> {
        let (envelope, body) = Envelope::open(bytes)?;
        if !(self.admits)(hop) {
            return Err("you are not a member of this cluster".to_owned());
        }

        let needs_second_relay = envelope.to != self.me && envelope.from != hop;
        if envelope.kind == kind::RELAY || needs_second_relay {
            return Err("a request is relayed only once".to_owned());
        }
        Ok((envelope, body))
    }

    async fn open_first(&self, hop: MemberId, frames: &mut Frames) -> Result<Envelope, String> {
        let first = frames.next().await.and_then(Result::ok).unwrap_or_default();
        self.open(hop, first).map(|(envelope, _)| envelope)
    }
}

impl Receiver for Service {
    fn call(&self, from: MemberId, topic: Topic, body: Bytes) -> BoxFuture<'static, Result<Bytes, String>> {
        match topic.kind {
            kind::PING => return ready(Ok(Bytes::new())).boxed(),
            kind::RELAY => {}
            _ => return self.receiver.call(from, topic, body),
        }

        match self.open(from, body.clone()) {
            Ok((Envelope { from, to, kind, .. }, body)) if to == self.me => {
                self.call(from, Topic { kind, ..topic }, body)
            }
            Ok((Envelope { to, millis, .. }, _)) => {
                let limit = Duration::from_millis(millis.into()) + FORWARD_MARGIN;
                let response = self.direct.call(to, topic, body, limit);
                response.map(|response| response.map_err(|error| error.to_string())).boxed()
            }
            Err(why) => ready(Err(why)).boxed(),
        }
    }

    fn stream(
        &self,
        from: MemberId,
        topic: Topic,
        mut received: Frames,
    ) -> BoxFuture<'static, Result<BoxStream<'static, Bytes>, String>> {
        if topic.kind != kind::RELAY {
            return self.receiver.stream(from, topic, received);
        }

        let service = self.clone();
        Box::pin(async move {
            let envelope @ Envelope { from, to, kind, .. } = service.open_first(from, &mut received).await?;
            if to == service.me {
                return service.receiver.stream(from, Topic { kind, ..topic }, received).await;
            }
            let opened = service.direct.stream(to, topic, enveloped(envelope, until_error(received))).await;
            opened.map(until_error).map_err(|error| error.to_string())
        })
    }

    fn upload(
        &self,
        from: MemberId,
        topic: Topic,
        mut received: Frames,
    ) -> BoxFuture<'static, Result<Bytes, String>> {
        if topic.kind != kind::RELAY {
            return self.receiver.upload(from, topic, received);
        }

        let service = self.clone();
        Box::pin(async move {
            let envelope @ Envelope { from, to, kind, .. } = service.open_first(from, &mut received).await?;
            if to == service.me {
                return service.receiver.upload(from, Topic { kind, ..topic }, received).await;
            }
            let uploaded = service.direct.upload(to, topic, enveloped(envelope, until_error(received))).await;
            uploaded.map_err(|error| error.to_string())
        })
    }
}
