//! Calls, streams and uploads to other members, over connections that are opened when they are needed.

mod dial;
mod status;
mod target;

pub use status::frames;

use super::{Identity, Security, metadata};
use crate::carrier::{Carrier, CarryError, Frames, Topic, kind};
use crate::{MemberId, rpc};
use arc_swap::ArcSwap;
use bytes::Bytes;
use dial::Dialer;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt, Stream, StreamExt};
use proto::peer::{Frame, Reply, Request as CallRequest};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll};
use std::time::Duration;
use target::{Lane, Target};
use tokio::sync::oneshot;
use tonic::metadata::MetadataValue;
use tonic::{Request, Response, Streaming};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    /// The host part of the member's advertised address. Its certificate must hold it.
    pub name: String,
    /// `host:port` of its peer port. The host is resolved each time it is dialed.
    pub rpc: String,
}

#[derive(Clone, Debug)]
pub struct LinkOptions {
    /// Source address of connections; any if `None`.
    pub local_ip: Option<IpAddr>,
    /// For TCP. TLS and the handshake take three more round trips, and get twice this time in addition.
    pub connect_timeout: Duration,
    /// Time for a member to accept a stream.
    pub accept_timeout: Duration,
    /// Interval of HTTP/2 pings on a silent connection, whether it is in use or not.
    pub keepalive_interval: Duration,
    /// Time for the response to a ping.
    pub keepalive_timeout: Duration,
}

impl Default for LinkOptions {
    fn default() -> LinkOptions {
        LinkOptions {
            local_ip: None,
            connect_timeout: Duration::from_secs(1),
            accept_timeout: Duration::from_secs(10),
            keepalive_interval: Duration::from_secs(2),
            keepalive_timeout: Duration::from_secs(3),
        }
    }
}

/// Counted since the member's address became known.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberStats {
    pub rpc: String,
    /// Open now; up to three.
    pub connections: u64,
    pub dials: u64,
    pub dials_failed: u64,
    /// Calls, streams and uploads.
    pub requests: u64,
    /// Requests that ended in an error before they were accepted or got a response.
    pub requests_failed: u64,
    /// Bodies only, like `received_bytes`.
    pub sent_bytes: u64,
    pub received_bytes: u64,
    /// Set if the last dial failed.
    pub error: Option<String>,
}

/// Sends to other members. Clones share the connections.
///
/// Each member has up to three connections: one for calls and small streams, one for streams of points and
/// shards' entries, one for uploads. After a failed dial, the next one waits 50 to 150 ms if the machine
/// refused the connection, and up to 1 s if nothing responded. Until then calls and uploads fail immediately with
/// [`CarryError::Unreachable`]. Streams wait for the next dial, so that a caller who opens them in a loop
/// does not spin.
#[derive(Clone)]
pub struct Link(Arc<Inner>);

impl std::fmt::Debug for Link {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Link")
    }
}

struct Inner {
    dialer: Arc<Dialer>,
    targets: ArcSwap<BTreeMap<MemberId, Arc<Target>>>,
}

impl Link {
    /// A new link has no addresses: see [`Link::set_addresses`].
    pub fn new(identity: Identity, security: Security, options: LinkOptions) -> Link {
        let dialer = Arc::new(Dialer { identity, security, options });
        Link(Arc::new(Inner { dialer, targets: ArcSwap::default() }))
    }

    /// Replaces the addresses of all members. Connections to members whose address stays the same are kept.
    /// Streams to the others last until they end by themselves.
    pub fn set_addresses(&self, addresses: BTreeMap<MemberId, Address>) {
        self.0.targets.rcu(|known| {
            let target = |(member, address): (&MemberId, &Address)| match known.get(member) {
                Some(target) if target.address() == address => (*member, target.clone()),
                _ => (*member, Target::new(self.0.dialer.clone(), Some(*member), address.clone())),
            };
            addresses.iter().map(target).collect::<BTreeMap<_, _>>()
        });
    }

    /// Forgets failed dials, so that the next request dials immediately. Call it when the member is known to be
    /// back.
    pub fn retry_now(&self, member: MemberId) {
        if let Some(target) = self.0.targets.load().get(&member) {
            target.retry_now();
        }
    }

    /// Whether the machine of a member has just refused a connection.
    pub fn is_refusing(&self, member: MemberId) -> bool {
        self.0.targets.load().get(&member).is_some_and(|target| target.is_refusing())
    }

    /// Calls whichever member is at `host:port`, over a dedicated connection. Only kind
    /// [`JOIN`](crate::carrier::kind::JOIN) is accepted this way. With TLS, the certificate there must hold
    /// the host.
    ///
    /// # Errors
    /// As [`Carrier::call`].
    pub fn call_address(
        &self,
        address: &str,
        topic: Topic,
        body: Bytes,
        limit: Duration,
    ) -> BoxFuture<'static, Result<Bytes, CarryError>> {
        let name = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let name = name.trim_start_matches('[').trim_end_matches(']').to_owned();
        let address = Address { name, rpc: address.to_owned() };
        self.call_target(Target::new(self.0.dialer.clone(), None, address), topic, body, limit)
    }

    pub fn member_stats(&self) -> BTreeMap<MemberId, MemberStats> {
        self.0.targets.load().iter().map(|(member, target)| (*member, target.stats())).collect()
    }

    fn target(&self, to: MemberId) -> Result<Arc<Target>, CarryError> {
        let target = self.0.targets.load().get(&to).cloned();
        target.ok_or_else(|| CarryError::Unreachable {
            member: format!("member {to}"),
            why: "its address is not known".to_owned(),
        })
    }

    fn call_target(
        &self,
        target: Arc<Target>,
        topic: Topic,
        body: Bytes,
        limit: Duration,
    ) -> BoxFuture<'static, Result<Bytes, CarryError>> {
        let request = self.request(topic, CallRequest { body: body.clone() });
        async move {
            if body.len() > rpc::MESSAGE_BYTES_MAX {
                return Err(CarryError::Refused(format!("{} bytes are too many for a message", body.len())));
            }

            target.counters.sent_bytes.fetch_add(body.len() as u64, Relaxed);
            let reply = tokio::time::timeout(limit, call(target.clone(), request?)).await;
            let timed_out = || CarryError::Timeout { member: target.address().name.clone(), limit };
            let reply = target.count(reply.unwrap_or_else(|_| Err(timed_out())))?.into_inner();
            target.counters.received_bytes.fetch_add(reply.body.len() as u64, Relaxed);
            Ok(reply.body)
        }
        .boxed()
    }

    fn request<T>(&self, topic: Topic, message: T) -> Result<Request<T>, CarryError> {
        let mut request = Request::new(message);
        let metadata = request.metadata_mut();
        metadata.insert(metadata::KIND, topic.kind.into());
        metadata.insert(metadata::GROUP, topic.group.into());

        let cluster = self.0.dialer.identity.cluster.load();
        if !cluster.is_empty() {
            let cluster = MetadataValue::try_from(cluster.as_str())
                .map_err(|_| CarryError::Refused("the id of the cluster is not text".to_owned()))?;
            metadata.insert(metadata::CLUSTER, cluster);
        }
        Ok(request)
    }
}

impl Carrier for Link {
    fn call(
        &self,
        to: MemberId,
        topic: Topic,
        body: Bytes,
        limit: Duration,
    ) -> BoxFuture<'static, Result<Bytes, CarryError>> {
        match self.target(to) {
            Ok(target) => self.call_target(target, topic, body, limit),
            Err(error) => futures::future::ready(Err(error)).boxed(),
        }
    }

    fn stream(
        &self,
        to: MemberId,
        topic: Topic,
        sent: BoxStream<'static, Bytes>,
    ) -> BoxFuture<'static, Result<Frames, CarryError>> {
        let link = self.clone();
        let limit = self.0.dialer.options.accept_timeout;
        async move {
            let target = link.target(to)?;
            let (sent, guard) = OutgoingFrames::new(sent, target.clone());
            let request = link.request(topic, sent)?;

            let opened = tokio::time::timeout(limit, open(target.clone(), lane(topic), request)).await;
            let timed_out = || CarryError::Timeout { member: target.address().name.clone(), limit };
            let accepted = target.count(opened.unwrap_or_else(|_| Err(timed_out())))?.into_inner();

            let member = target.address().name.clone();
            Ok(frames(accepted, member, move |bytes| {
                let _ = &guard;
                target.counters.received_bytes.fetch_add(bytes, Relaxed);
            }))
        }
        .boxed()
    }

    fn upload(
        &self,
        to: MemberId,
        topic: Topic,
        sent: BoxStream<'static, Bytes>,
    ) -> BoxFuture<'static, Result<Bytes, CarryError>> {
        let link = self.clone();
        async move {
            let target = link.target(to)?;
            let (sent, guard) = OutgoingFrames::new(sent, target.clone());
            let request = link.request(topic, sent)?;

            let uploaded = upload(target.clone(), request).await;
            drop(guard);
            let reply = target.count(uploaded)?.into_inner();
            target.counters.received_bytes.fetch_add(reply.body.len() as u64, Relaxed);
            Ok(reply.body)
        }
        .boxed()
    }
}

/// Counts the bytes of the bodies that are sent. This is a named type because rustc cannot prove that a
/// request with a boxed stream is `Send`.
struct OutgoingFrames {
    bodies: BoxStream<'static, Bytes>,
    target: Arc<Target>,
    /// Ends the stream when the caller has dropped the response. HTTP/2 would keep sending.
    abandoned: oneshot::Receiver<()>,
}

impl OutgoingFrames {
    /// Also returns a guard. Dropping it ends the stream.
    fn new(bodies: BoxStream<'static, Bytes>, target: Arc<Target>) -> (OutgoingFrames, oneshot::Sender<()>) {
        let (guard, abandoned) = oneshot::channel();
        (OutgoingFrames { bodies, target, abandoned }, guard)
    }
}

impl Stream for OutgoingFrames {
    type Item = Frame;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Frame>> {
        if self.abandoned.poll_unpin(cx).is_ready() {
            return Poll::Ready(None);
        }
        let next = self.bodies.poll_next_unpin(cx);
        if let Poll::Ready(Some(body)) = &next {
            self.target.counters.sent_bytes.fetch_add(body.len() as u64, Relaxed);
        }
        next.map(|body| body.map(|body| Frame { body }))
    }
}

async fn call(target: Arc<Target>, request: Request<CallRequest>) -> Result<Response<Reply>, CarryError> {
    let connection = target.connection(Lane::Control, false).await?;
    let reply = connection.client().call(request).await;
    reply.map_err(|status| target.failed(&connection, status))
}

async fn open(
    target: Arc<Target>,
    lane: Lane,
    request: Request<OutgoingFrames>,
) -> Result<Response<Streaming<Frame>>, CarryError> {
    let connection = target.connection(lane, true).await?;
    let accepted = connection.client().stream(request).await;
    accepted.map_err(|status| target.failed(&connection, status))
}

async fn upload(
    target: Arc<Target>,
    request: Request<OutgoingFrames>,
) -> Result<Response<Reply>, CarryError> {
    let connection = target.connection(Lane::Upload, false).await?;
    let reply = connection.client().upload(request).await;
    reply.map_err(|status| target.failed(&connection, status))
}

/// Bulk data has a dedicated connection, so that it does not hold up votes and heartbeats.
fn lane(topic: Topic) -> Lane {
    match topic {
        Topic { kind: kind::INGEST, .. } => Lane::Bulk,
        Topic { kind: kind::APPEND | kind::RELAY, group } if group != 0 => Lane::Bulk,
        _ => Lane::Control,
    }
}
