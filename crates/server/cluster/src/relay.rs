//! Reaches a member through others while the direct link is down.
//!
//! A relayed request has the kind [`kind::RELAY`] and starts with an [`Envelope`]. The relay forwards it over its own route,
//! which may lead to another relay. A route lasts only while pings reach the target over it, so loops do not persist. The target
//! trusts the relay to name the origin, as it trusts any member.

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

/// A request passes at most this many relays. Routes that change concurrently can form a loop.
const HOP_LIMIT: u8 = 8;

/// A [`Carrier`] that sends over each member's current route. Streams and uploads end when their route changes.
#[derive(Clone)]
pub struct Relay {
    me: MemberId,
    direct: Arc<dyn Carrier>,
    /// The first relay for each member that is not reached directly.
    routes: watch::Sender<BTreeMap<MemberId, MemberId>>,
}

/// Precedes the body of a call, and is the first frame of a stream or an upload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Envelope {
    pub from: MemberId,
    pub to: MemberId,
    /// Encoded in three bytes.
    pub kind: u32,
    /// The relays passed so far. Zero on the hop to the target, because release 0.4 reads this byte as part of `kind`.
    pub relays: u8,
    /// The timeout of a call.
    pub millis: u32,
}

impl Envelope {
    const BYTES: usize = 24;

    pub(crate) fn wrap(&self, body: &[u8]) -> Bytes {
        let mut out = Vec::with_capacity(Self::BYTES + body.len());
        out.put_u64_le(self.from);
        out.put_u64_le(self.to);
        out.put_uint_le(self.kind.into(), 3);
        out.put_u8(self.relays);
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
        let kind = bytes.get_uint_le(3) as u32;
        Ok((Envelope { from, to, kind, relays: bytes.get_u8(), millis: bytes.get_u32_le() }, bytes))
    }

    /// The member to which a relay with the route `via` forwards the request, and the envelope for that hop.
    fn next_hop(self, via: Option<MemberId>) -> (MemberId, Envelope) {
        match via {
            Some(via) => (via, Envelope { relays: self.relays.saturating_add(1), ..self }),
            None => (self.to, Envelope { relays: 0, ..self }),
        }
    }
}

/// The result of [`Relay::explore`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Path {
    Direct,
    Via(MemberId),
    None,
}

/// A stream or an upload that is about to cross one link.
struct Hop {
    to: MemberId,
    topic: Topic,
    sent: BoxStream<'static, Bytes>,
    /// Resolves when the route changes.
    rerouted: BoxFuture<'static, CarryError>,
}

impl Hop {
    fn stream(self, direct: &dyn Carrier) -> BoxFuture<'static, Result<Frames, CarryError>> {
        let Hop { to, topic, sent, mut rerouted } = self;
        let opened = direct.stream(to, topic, sent);
        Box::pin(async move {
            tokio::select! {
                frames = opened => Ok(frames?.take_until(rerouted).boxed()),
                error = &mut rerouted => Err(error),
            }
        })
    }

    fn upload(self, direct: &dyn Carrier) -> BoxFuture<'static, Result<Bytes, CarryError>> {
        let Hop { to, topic, sent, rerouted } = self;
        let uploaded = direct.upload(to, topic, sent);
        Box::pin(async move {
            tokio::select! {
                response = uploaded => response,
                error = rerouted => Err(error),
            }
        })
    }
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
        Arc::new(Service { relay: self.clone(), receiver, admits: Arc::new(admits) })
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
        let body = Envelope { from: self.me, to, kind: topic.kind, relays: 0, millis }.wrap(&body);
        self.direct.call(via, Topic { kind: kind::RELAY, ..topic }, body, limit)
    }

    /// The current route to a member, and a future that resolves when it changes.
    fn watch_route(&self, to: MemberId) -> (Option<MemberId>, BoxFuture<'static, CarryError>) {
        let mut routes = self.routes.subscribe();
        let via = routes.borrow().get(&to).copied();
        let rerouted = async move {
            let _ = routes.wait_for(|routes| routes.get(&to).copied() != via).await;
            CarryError::Unreachable {
                member: format!("member {to}"),
                why: "its route has changed".to_owned(),
            }
        };
        (via, rerouted.boxed())
    }

    fn first_hop(&self, to: MemberId, topic: Topic, sent: BoxStream<'static, Bytes>) -> Hop {
        let (via, rerouted) = self.watch_route(to);
        let Some(via) = via else { return Hop { to, topic, sent, rerouted } };

        let envelope = Envelope { from: self.me, to, kind: topic.kind, relays: 0, millis: 0 };
        Hop {
            to: via,
            topic: Topic { kind: kind::RELAY, ..topic },
            sent: enveloped(envelope, sent),
            rerouted,
        }
    }

    fn onward_hop(&self, envelope: Envelope, topic: Topic, received: Frames) -> Hop {
        let (via, rerouted) = self.watch_route(envelope.to);
        let (to, envelope) = envelope.next_hop(via);
        Hop { to, topic, sent: enveloped(envelope, until_error(received)), rerouted }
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
        self.first_hop(to, topic, sent).stream(&*self.direct)
    }

    fn upload(
        &self,
        to: MemberId,
        topic: Topic,
        sent: BoxStream<'static, Bytes>,
    ) -> BoxFuture<'static, Result<Bytes, CarryError>> {
        self.first_hop(to, topic, sent).upload(&*self.direct)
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
    relay: Relay,
    receiver: Arc<dyn Receiver>,
    admits: Arc<dyn Fn(MemberId) -> bool + Send + Sync>,
}

impl Service {
    fn open(&self, hop: MemberId, bytes: Bytes) -> Result<(Envelope, Bytes), String> {
        let (envelope, body) = Envelope::open(bytes)?;
        if !(self.admits)(hop) {
            return Err("you are not a member of this cluster".to_owned());
        }

        if envelope.kind == kind::RELAY {
            return Err("a relayed request has a second envelope".to_owned());
        }
        if envelope.from == self.relay.me || envelope.relays >= HOP_LIMIT {
            return Err("the route has a loop or too many relays".to_owned());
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

        match self.open(from, body) {
            Ok((Envelope { from, to, kind, .. }, body)) if to == self.relay.me => {
                self.call(from, Topic { kind, ..topic }, body)
            }
            Ok((envelope, body)) => {
                let limit = Duration::from_millis(envelope.millis.into()) + FORWARD_MARGIN;
                let (hop, envelope) = envelope.next_hop(self.relay.via(envelope.to));
                let response = self.relay.direct.call(hop, topic, envelope.wrap(&body), limit);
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
            if to == service.relay.me {
                return service.receiver.stream(from, Topic { kind, ..topic }, received).await;
            }
            let opened = service.relay.onward_hop(envelope, topic, received).stream(&*service.relay.direct);
            opened.await.map(until_error).map_err(|error| error.to_string())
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
            if to == service.relay.me {
                return service.receiver.upload(from, Topic { kind, ..topic }, received).await;
            }
            let uploaded = service.relay.onward_hop(envelope, topic, received).upload(&*service.relay.direct);
            uploaded.await.map_err(|error| error.to_string())
        })
    }
}
