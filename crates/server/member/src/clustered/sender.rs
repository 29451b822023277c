//! Forwards writes to a shard's leader, holds them until they are committed, and resends them after a leader change. The
//! shard deduplicates them by identity.

use super::Member;
use super::frames::{Encoder, HEADER, MAY_MERGE};
use super::unsent::{Sender, Write};
use crate::intake::{NotAccepted, Offer, PendingCommit, Session};
use crate::membership::WriteTarget;
use crate::replica::Replica;
use bytes::Bytes;
use cluster::{Carrier, CarryError, MemberId, Topic, carrier::kind};
use futures::stream::{FuturesOrdered, StreamExt};
use limits::{Backoff, Failure, permanent, transient};
use model::codec::Decoder;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use store::Log;
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;

/// Maximum writes in flight per shard.
const IN_FLIGHT_MAX: usize = 256;

const LEADER_BACKOFF: Backoff = Backoff::new(Duration::from_millis(5), Duration::from_millis(200));

/// For the changes that nothing announces: a new replica, or the end of a relay.
const LEADER_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Capacity of the outgoing frame queue.
const FRAMES_MAX: usize = 64;

/// Why a session with a leader has ended.
enum SessionEnd {
    /// The member is not the leader. Carries a leader hint.
    NotLeading(Option<MemberId>),
    /// The connection was lost, or must be replaced.
    Lost,
}

impl Sender {
    /// Runs for the lifetime of the member.
    pub async fn run(&self, member: &Member, mut write_target: watch::Receiver<WriteTarget>) {
        let mut unacked: VecDeque<Write> = VecDeque::new();
        let mut backoff = LEADER_BACKOFF;
        let mut hint = None;
        loop {
            if unacked.is_empty() {
                self.wait_for_write().await;
            }

            let before = unacked.front().map(|write| write.number);
            let target = write_target.borrow_and_update().clone();
            let ended = tokio::select! {
                ended = self.send_to_target(member, &target, hint, &mut unacked) => ended,
                _ = write_target.changed() => SessionEnd::NotLeading(None),
            };
            hint = match ended {
                SessionEnd::NotLeading(leader) => leader,
                SessionEnd::Lost => None,
            };
            unacked.retain(|write| !write.is_abandoned());

            if before != unacked.front().map(|write| write.number) {
                backoff.reset();
            }
            tokio::time::sleep(backoff.fail()).await;

            // After a stall, writes are abandoned at about the same time as the session ends.
            unacked.retain(|write| !write.is_abandoned());
        }
    }

    /// Like [`Self::run`], also while the member's other writes are paused or go to its isolated engine.
    pub async fn run_to_cluster(&self, member: &Member) {
        let (_always, write_target) = watch::channel(WriteTarget::Cluster);
        self.run(member, write_target).await;
    }

    /// Sends to the current write target.
    async fn send_to_target(
        &self,
        member: &Member,
        write_target: &WriteTarget,
        hint: Option<MemberId>,
        unacked: &mut VecDeque<Write>,
    ) -> SessionEnd {
        let own = match write_target {
            WriteTarget::Paused => std::future::pending().await,
            WriteTarget::Isolated(host) => host.replica(self.shard),
            WriteTarget::Cluster => match member.leader_of(self.shard, hint) {
                Some(leader) if leader != member.me() => {
                    return tokio::select! {
                        ended = self.remote(member, leader, unacked) => ended,
                        // An unresponsive leader is replaced long before its connection breaks.
                        next = self.replaced(member, leader) => SessionEnd::NotLeading(next),
                    };
                }
                leader => leader.and(member.replica(self.shard)).map(|replica| replica.replica.clone()),
            },
        };

        // An isolated member backfills each entry of its log under one identity, so only the cluster merges writes.
        let is_cluster = matches!(write_target, WriteTarget::Cluster);
        match own {
            Some(replica) => self.local(&replica, &member.host.recovery.log, is_cluster, unacked).await,
            None => SessionEnd::NotLeading(None),
        }
    }

    /// Sends to this member's own replica.
    async fn local(
        &self,
        replica: &Replica,
        log: &Log,
        is_cluster: bool,
        unacked: &mut VecDeque<Write>,
    ) -> SessionEnd {
        let Some(mut session) = replica.intake.session() else { return SessionEnd::NotLeading(None) };
        let backlog = &replica.feed.backlog;
        let mut pending: FuturesOrdered<PendingCommit> = FuturesOrdered::new();
        let mut offered = 0;
        loop {
            while offered < unacked.len() {
                let Write { identity, may_merge, directory, entry, .. } = &mut unacked[offered];
                let offer = Offer { identity: *identity, may_merge: *may_merge && is_cluster };
                replica.intake.prepare_for(entry, log, replica.shard).await;
                match replica.intake.offer_own(&mut session, offer, directory, entry) {
                    Ok(response) => pending.push_back(response),
                    Err(NotAccepted) => return SessionEnd::NotLeading(None),
                }
                offered += 1;
            }

            tokio::select! {
                biased;
                Some(response) = pending.next() => match response {
                    Ok(()) => {
                        offered -= 1;
                        acknowledge(unacked.pop_front());
                    }
                    Err(NotAccepted) => return SessionEnd::Lost,
                },
                // Committed writes are acknowledged even while the next one waits for capacity.
                () = async { self.wait_for_write().await; backlog.wait_for_capacity().await }, if offered < IN_FLIGHT_MAX => {
                    unacked.extend(self.next());
                }
            }
        }
    }

    /// Sends to another member.
    async fn remote(&self, member: &Member, leader: MemberId, unacked: &mut VecDeque<Write>) -> SessionEnd {
        let (frames, outgoing) = mpsc::channel(FRAMES_MAX);
        let topic = Topic { kind: kind::INGEST, group: shard::entry::group(self.shard) };
        let stream = member.carrier.stream(leader, topic, ReceiverStream::new(outgoing).boxed());
        let mut acks = match stream.await {
            Ok(acks) => acks,
            Err(CarryError::Refused(text)) => return SessionEnd::NotLeading(read_hint(&text)),
            Err(_) => return SessionEnd::Lost,
        };

        let mut encoder = Encoder::default();
        let mut sent = 0;
        loop {
            while sent < unacked.len() {
                for frame in encoder.encode(&mut unacked[sent]) {
                    if frames.send(frame).await.is_err() {
                        return SessionEnd::Lost;
                    }
                }
                sent += 1;
            }

            tokio::select! {
                biased;
                ack = acks.next() => {
                    let Some(Ok(ack)) = ack else { return SessionEnd::Lost };
                    let Some(number) = ack.first_chunk().map(|bytes| u64::from_le_bytes(*bytes)) else {
                        return SessionEnd::NotLeading(None);
                    };
                    let mut is_outdated = false;
                    while let Some(write) = unacked.front().filter(|write| write.number <= number && sent > 0) {
                        is_outdated |= encoder.is_outdated_by(write);
                        sent -= 1;
                        acknowledge(unacked.pop_front());
                    }
                    if is_outdated {
                        return SessionEnd::Lost;
                    }
                }
                () = self.wait_for_write(), if sent < IN_FLIGHT_MAX => unacked.extend(self.next()),
            }
        }
    }

    /// Waits until another member leads the shard, or `leader` is down. Without a replica, only the latter shows here.
    async fn replaced(&self, member: &Member, leader: MemberId) -> Option<MemberId> {
        let mut changes = member.replica(self.shard).map(|replica| replica.group.changes());
        let mut seen = member.network.changes();
        loop {
            tokio::select! {
                Some(_) = async { changes.as_mut()?.next().await } => {}
                Ok(()) = seen.changed() => {}
                () = limits::pulse(LEADER_POLL_INTERVAL) => {}
            }
            let next = member.replaced(self.shard, leader);
            if next.is_some() || !member.is_seen(leader) {
                return next;
            }
        }
    }
}

impl Member {
    /// Whether the shard has a confirmed leader that responds to this member. Without a replica, only the leader's report shows that.
    pub fn reaches_leader(&self, shard: u32) -> bool {
        let Some(replica) = self.replica(shard) else { return !self.unavailable_shards().contains(&shard) };
        let status = replica.group.status();
        let leader = status.known_leader().and(status.confirmed_leader());
        leader.is_some_and(|leader| leader == self.me() || self.report_of(leader).is_some())
    }
}

fn acknowledge(write: Option<Write>) {
    if let Some(write) = write {
        // The receiver may have been dropped.
        let _ = write.done.send(Ok(()));
    }
}

const HINT: &str = "does not lead the shard; leader=";

/// The error of a member that is not the leader, with a leader hint.
pub fn not_leading(leader: Option<MemberId>) -> String {
    match leader {
        Some(leader) => format!("{HINT}{leader}"),
        None => HINT.to_owned(),
    }
}

/// Decodes [`not_leading`]. On the wire, the refusal of a stream is only a string.
fn read_hint(text: &str) -> Option<MemberId> {
    text.strip_prefix(HINT)?.parse().ok()
}

/// The leader's side of a write stream: accepts frames and acknowledges them once committed. Returns when the stream ends or
/// leadership is lost.
pub async fn receive(
    replica: Arc<Replica>,
    log: Arc<Log>,
    mut frames: cluster::Frames,
    acks: mpsc::Sender<Bytes>,
) {
    let Some(mut session) = replica.intake.session() else { return };
    let mut decoder = Decoder::new();
    let mut pending: FuturesOrdered<_> = FuturesOrdered::new();

    // The frame that waits for capacity. Committed writes are acknowledged meanwhile.
    let mut next: Option<Bytes> = None;
    loop {
        tokio::select! {
            biased;
            Some((number, response)) = pending.next() => {
                let Ok(()): Result<(), NotAccepted> = response else { return };
                let number: u64 = number;
                if acks.send(Bytes::copy_from_slice(&number.to_le_bytes())).await.is_err() {
                    return;
                }
            }
            frame = frames.next(), if next.is_none() && pending.len() < IN_FLIGHT_MAX => {
                let Some(Ok(frame)) = frame else { return };
                next = Some(frame);
            }
            () = replica.feed.backlog.wait_for_capacity(), if next.is_some() => {
                let frame = next.take().unwrap_or_default();
                match accept_frame(&replica, &log, &mut session, &mut decoder, &frame).await {
                    Ok(Some((number, response))) => pending.push_back(async move { (number, response.await) }),
                    Ok(None) => {}
                    Err(why) if why.is_transient() => return,
                    Err(why) => {
                        tracing::error!(shard = replica.shard, %why, "another member sent points that cannot be read; are all of one version?");
                        return;
                    }
                }
            }
        }
    }
}

/// Returns `None` if the frame only defines series.
async fn accept_frame(
    replica: &Replica,
    log: &Log,
    session: &mut Session,
    decoder: &mut Decoder,
    frame: &[u8],
) -> Result<Option<(u64, PendingCommit)>, Failure> {
    let word = |at: usize| Some(u64::from_le_bytes(*frame.get(at * 8..)?.first_chunk()?));
    let (Some(number), Some(sender), Some(own)) = (word(0), word(1), word(2)) else {
        return Err(permanent!("a frame is too short"));
    };

    let mut entry = decoder.decode(&frame[HEADER..], session.known()).map_err(Failure::permanent)?;
    let series = std::mem::take(&mut entry.new_series);
    let closed = |NotAccepted| transient!("the intake is closed");
    if number == 0 {
        return replica.intake.define(session, &series).map(|()| None).map_err(closed);
    }

    replica.intake.prepare_for(&entry, log, replica.shard).await;
    let offer = Offer { identity: (sender, own), may_merge: number & MAY_MERGE != 0 };
    let response = replica.intake.offer(session, offer, &series, &mut entry);
    Ok(Some((number & !MAY_MERGE, response.map_err(closed)?)))
}
