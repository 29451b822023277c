//! Handles requests of the other members of a group.

use std::future::ready;
use std::io::{Seek, SeekFrom};
use std::time::Instant;

use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{FutureExt, StreamExt};
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::raft::AppendError;
use tokio::io::AsyncWriteExt;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};

use super::apply::{SnapshotData, meta_of};
use super::divergence::Refusal;
use super::group::Group;
use super::types::{AppendRequest, Types, Vote, from_log_id, to_log_id};
use super::wire::{self, Append, AppendResponse, Candidacy, Offer, Piece, TransferRequest, VoteRequest};
use crate::carrier::{Frames, MemberId};
use raft_log::EntryId;

/// The error is a message that the requesting member logs.
type PeerResult<T> = Result<T, String>;

/// Checks the leader when its stream is dropped, whichever side has ended it.
struct EndWatcher {
    group: Group,
    leader: MemberId,
    runtime: Handle,
}

impl Drop for EndWatcher {
    fn drop(&mut self) {
        self.runtime.spawn(self.group.clone().replace_if_gone(self.leader));
    }
}

/// Reads a leader's append requests, up to the first one that must not reach openraft.
struct RequestReader {
    received: Frames,
    watcher: EndWatcher,
    /// Gets the number of each request that passes.
    numbers: mpsc::UnboundedSender<u64>,
    /// Gets the response to a former leader.
    refusal: oneshot::Sender<AppendResponse>,
}

impl RequestReader {
    async fn next(mut self) -> Option<(AppendRequest, RequestReader)> {
        let frame = self.received.next().await?.ok()?;
        let group = &self.watcher.group;
        let from = self.watcher.leader;
        let warn = |why: &str| {
            tracing::warn!(group = group.number(), from, why, "rejected an append request from a member");
        };

        let Append { number, request } = decode_append(from, frame).inspect_err(|why| warn(why)).ok()?;
        match group.check_append(&request).await {
            Ok(()) => {
                self.numbers.send(number).ok()?;
                return Some((request, self));
            }
            Err(Refusal::Superseded(vote)) => {
                let result = Err(AppendError::HigherVote(vote));
                let _ = self.refusal.send(AppendResponse { number, result });
            }
            Err(refusal @ Refusal::Diverged) => warn(&refusal.to_string()),
            Err(Refusal::Stopped) => {}
        }
        None
    }
}

impl Group {
    pub(crate) async fn on_vote(&self, from: MemberId, body: Bytes) -> PeerResult<Bytes> {
        let request = self.vote_request(from, body)?;
        let response = self.raft().vote(request).await.map_err(stopped)?;
        Ok(wire::encode(&response))
    }

    pub(crate) async fn on_pre_vote(&self, from: MemberId, body: Bytes) -> PeerResult<Bytes> {
        let request = self.vote_request(from, body)?;
        let response = self.raft().pre_vote(request).await.map_err(stopped)?;
        Ok(wire::encode(&response))
    }

    fn vote_request(&self, from: MemberId, body: Bytes) -> PeerResult<VoteRequest> {
        let candidacy: Candidacy = wire::decode(body).map_err(unreadable)?;
        check_sender(from, &candidacy.vote)?;
        // A replica that is still catching up must not vote: with its short log, it could elect a candidate
        // that lacks committed entries.
        if self.joining().is_done(self.applied()) {
            Ok(candidacy.to_request(self.raft().server_metrics().borrow_watched().vote))
        } else {
            Err("it is still catching up with the group".to_owned())
        }
    }

    /// Handles a transfer of leadership, to this member or to another one.
    pub(crate) async fn on_transfer(&self, from: MemberId, body: Bytes) -> PeerResult<Bytes> {
        let request: TransferRequest = wire::decode(body).map_err(unreadable)?;
        check_sender(from, request.from_leader())?;
        let response = self.raft().handle_transfer_leader(request).await.map_err(stopped)?;
        Ok(wire::encode(&response))
    }

    /// Handles a leader's stream of entries. The responses end at the first request that cannot be read, and
    /// after the first response that is not a success.
    pub(crate) fn on_append(&self, from: MemberId, received: Frames) -> BoxStream<'static, Bytes> {
        let (numbers, mut numbered) = mpsc::unbounded_channel();
        let (refusal, refused) = oneshot::channel();
        let watcher = EndWatcher { group: self.clone(), leader: from, runtime: Handle::current() };
        let reader = RequestReader { received, watcher, numbers, refusal };

        let results = self.raft().stream_append(stream::unfold(reader, RequestReader::next));
        let responses = tokio_stream::StreamExt::map_while(results, move |result| {
            let number = numbered.try_recv().ok()?;
            let result = result.ok()?;
            Some(AppendResponse { number, result })
        });

        // If openraft has ended the responses, the reader may still be waiting, so its refusal is not awaited.
        let refusal = stream::once(async move { refused.now_or_never()?.ok() }).filter_map(ready);
        responses.chain(refusal).map(|response| wire::encode(&response)).boxed()
    }

    async fn check_append(&self, request: &AppendRequest) -> Result<(), Refusal> {
        *self.last_leader_contact().lock() = Instant::now();

        let entries = request.entries.iter().map(|entry| entry.log_id);
        let ids = entries.chain(request.prev_log_id).chain(request.leader_commit);
        let ids: Vec<EntryId> = ids.map(from_log_id).collect();
        self.leader_check().check(request.vote, &ids).await?;

        self.joining().record_leader_commit(request.leader_commit.map(|id| id.index()));
        Ok(())
    }

    /// Installs a snapshot of the leader, whose log does not reach back far enough.
    pub(crate) async fn on_snapshot(&self, from: MemberId, mut received: Frames) -> PeerResult<Bytes> {
        let first = received.next().await.ok_or("a snapshot without content")?;
        let offer: Offer = wire::decode(first.map_err(broken)?).map_err(unreadable)?;
        check_sender(from, &offer.vote)?;
        match self.leader_check().check(offer.vote, &[offer.position.id]).await {
            Ok(()) => {}
            Err(Refusal::Superseded(vote)) => return Ok(wire::encode(&vote)),
            Err(refusal) => return Err(refusal.to_string()),
        }

        let file = self.receive(received).await?;
        let meta = meta_of(&offer.position).map_err(|error| error.to_string())?;
        let snapshot = openraft::alias::SnapshotOf::<Types, _> { meta, snapshot: SnapshotData::File(file) };

        self.truncate_later_terms(&offer).await?;
        let installed = self.raft().install_full_snapshot(offer.vote, snapshot).await;
        Ok(wire::encode(&installed.map_err(stopped)?.vote))
    }

    /// Removes uncommitted entries that precede the end of a snapshot but have a later term, which the leader therefore
    /// lacks. openraft expects that there are none, but removes them only if the log reaches the snapshot's index.
    async fn truncate_later_terms(&self, offer: &Offer) -> PeerResult<()> {
        let snapshot = offer.position.id;
        let first = self.raft().with_raft_state(move |state| {
            let uncommitted = state.local_committed().map_or(0, |id| id.index() + 1);
            let ids = (uncommitted..snapshot.index).map_while(|index| state.log_ids.get(index));
            ids.map(from_log_id).find(|id| id.term > snapshot.term)
        });
        let Some(first) = first.await.map_err(stopped)? else { return Ok(()) };

        // An append truncates the log at a previous entry that does not match, if the sender is still the leader.
        let prev_log_id = Some(to_log_id(EntryId { term: snapshot.term, index: first.index }));
        let request =
            AppendRequest { vote: offer.vote, prev_log_id, entries: Vec::new(), leader_commit: None };
        self.raft().append_entries(request).await.map(drop).map_err(stopped)
    }

    async fn receive(&self, mut received: Frames) -> PeerResult<std::fs::File> {
        let spool = self.spool().clone();
        let file = tokio::task::spawn_blocking(move || spool.file()).await;
        let file = file.map_err(spooling)?.map_err(spooling)?;
        let mut file = tokio::fs::File::from_std(file);

        let mut bytes = 0u64;
        while let Some(frame) = received.next().await {
            match wire::decode_piece(frame.map_err(broken)?).map_err(unreadable)? {
                Piece::Data(data) => {
                    file.write_all(&data).await.map_err(spooling)?;
                    bytes += data.len() as u64;
                }
                Piece::End(total) if total == bytes => {
                    file.flush().await.map_err(spooling)?;
                    let mut file = file.into_std().await;
                    file.seek(SeekFrom::Start(0)).map_err(spooling)?;
                    return Ok(file);
                }
                Piece::End(total) => {
                    return Err(format!("the snapshot has {bytes} bytes, and should have {total}"));
                }
            }
        }

        Err(format!("the snapshot was interrupted after {bytes} bytes"))
    }
}

fn decode_append(from: MemberId, frame: Bytes) -> PeerResult<Append> {
    let append: Append = wire::decode(frame).map_err(unreadable)?;
    check_sender(from, &append.request.vote)?;
    Ok(append)
}

/// Refuses requests that a member makes in another member's name.
fn check_sender(from: MemberId, vote: &Vote) -> PeerResult<()> {
    let speaker = vote.leader_id.voted_for;
    if speaker == from { Ok(()) } else { Err(format!("member {from} speaks for member {speaker}")) }
}

fn unreadable(torn: raft_log::codec::DecodeError) -> String {
    format!("cannot read the request: {torn}")
}

fn broken(error: crate::CarryError) -> String {
    format!("the snapshot was interrupted: {error}")
}

fn spooling(error: impl std::fmt::Display) -> String {
    format!("cannot write the snapshot to the spool: {error}")
}

fn stopped(error: impl std::fmt::Display) -> String {
    format!("the group has stopped: {error}")
}
