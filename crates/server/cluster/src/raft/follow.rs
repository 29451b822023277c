//! Handles requests of the other members of a group.

use std::io::{Seek, SeekFrom};
use std::time::Instant;

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::BoxStream;
use tokio::io::AsyncWriteExt;
use tokio::runtime::Handle;
use tokio::sync::mpsc;

use super::apply::{SnapshotData, meta_of};
use super::group::Group;
use super::types::{AppendRequest, Types, Vote, from_log_id, to_log_id};
use super::wire::{self, Append, AppendResponse, Offer, Piece, TransferRequest, VoteRequest};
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
        let request: VoteRequest = wire::decode(body).map_err(unreadable)?;
        check_sender(from, &request.vote)?;
        // A replica that is still catching up must not vote: with its short log, it could elect a candidate
        // that lacks committed entries.
        if self.joining().is_done(self.applied()) {
            Ok(request)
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
        let group = self.number();
        let (numbers, mut numbered) = mpsc::unbounded_channel();
        let replica = self.clone();
        let read = move |frame: Result<Bytes, crate::CarryError>| {
            let append = wire::decode::<Append>(frame.ok()?).map_err(unreadable);
            match append.and_then(|append| replica.check_append(from, &append.request).map(|()| append)) {
                Ok(Append { number, request }) => {
                    replica.record_leader_contact(&request);
                    numbers.send(number).ok()?;
                    Some(request)
                }
                Err(why) => {
                    tracing::warn!(group, from, why, "rejected an append request from a member");
                    None
                }
            }
        };

        let watcher = EndWatcher { group: self.clone(), leader: from, runtime: Handle::current() };
        let requests = tokio_stream::StreamExt::map_while(received, move |frame| {
            let _ = &watcher;
            read(frame)
        });

        let results = self.raft().stream_append(requests);
        let responses = tokio_stream::StreamExt::map_while(results, move |result| {
            let number = numbered.try_recv().ok()?;
            let result = result.ok()?;
            Some(wire::encode(&AppendResponse { number, result }))
        });
        responses.boxed()
    }

    fn check_append(&self, from: MemberId, request: &AppendRequest) -> PeerResult<()> {
        let ids = request.prev_log_id.into_iter().chain(request.entries.iter().map(|entry| entry.log_id));
        self.check_leader(from, &request.vote, ids.map(from_log_id))
    }

    fn check_leader(
        &self,
        from: MemberId,
        vote: &Vote,
        ids: impl IntoIterator<Item = EntryId>,
    ) -> PeerResult<()> {
        check_sender(from, vote)?;
        if self.committed_before().is_some_and(|before| before.is_lost(vote.leader_id.term, ids)) {
            self.diverge();
            return Err(
                "the others have lost what was committed here: this member resets its replica".to_owned()
            );
        }
        Ok(())
    }

    fn record_leader_contact(&self, request: &AppendRequest) {
        *self.last_leader_contact().lock() = Instant::now();
        self.joining().record_leader_commit(request.leader_commit.map(|id| id.index()));
    }

    /// Installs a snapshot of the leader, whose log does not reach back far enough.
    pub(crate) async fn on_snapshot(&self, from: MemberId, mut received: Frames) -> PeerResult<Bytes> {
        let first = received.next().await.ok_or("a snapshot without content")?;
        let offer: Offer = wire::decode(first.map_err(broken)?).map_err(unreadable)?;
        self.check_leader(from, &offer.vote, [offer.position.id])?;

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
