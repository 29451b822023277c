//! A follower, with the test as its leaders.

use std::assert_matches;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream};
use futures::{FutureExt, StreamExt};
use openraft::raft::AppendError;
use store::{Log, State};
use tempfile::TempDir;
use test_support::LIMIT;

use super::marks::Marks;
use super::storage_tests::{Place, open, temporary_dir};
use super::types::{AppendRequest, AppendResult, Payload, Vote, entry, from_log_id, to_log_id};
use super::wire::{self, AppendResponse, Offer};
use super::{EntryId, Group, Membership, Options, Position, Timing};
use crate::{Carrier, CarryError, Frames, MemberId, Topic};

const LEADER: MemberId = 1;

struct SilentCarrier;

type Response<T> = BoxFuture<'static, Result<T, CarryError>>;

impl Carrier for SilentCarrier {
    fn call(&self, _: MemberId, _: Topic, _: Bytes, _: Duration) -> Response<Bytes> {
        Box::pin(pending())
    }

    fn stream(&self, _: MemberId, _: Topic, _: BoxStream<'static, Bytes>) -> Response<Frames> {
        Box::pin(pending())
    }

    fn upload(&self, _: MemberId, _: Topic, _: BoxStream<'static, Bytes>) -> Response<Bytes> {
        Box::pin(pending())
    }
}

async fn start(dir: &TempDir, (log, state): (Arc<Log>, Arc<State>)) -> Group {
    let timing =
        Timing { heartbeat: LIMIT / 10, election: LIMIT..LIMIT * 2, commit_notice_delay: Duration::ZERO };
    let spool = dir.path().join("spool");
    let options = Options { me: 2, group: 1, timing, spool, joins: false };
    Group::start(options, log, state, Arc::new(SilentCarrier), Place::default()).await.unwrap()
}

/// Appends an entry for each of `terms`.
async fn append(group: &Group, after: Option<EntryId>, terms: &[u64], committed: EntryId) {
    let indexes = after.map_or(0, |id| id.index + 1)..;
    let entries = indexes.zip(terms).map(|(index, &term)| entry(EntryId { term, index }, Payload::Blank));
    let request = AppendRequest {
        vote: Vote::new_committed(*terms.last().unwrap(), LEADER),
        prev_log_id: after.map(to_log_id),
        entries: entries.collect(),
        leader_commit: Some(to_log_id(committed)),
    };
    assert!(group.raft().append_entries(request).await.unwrap().is_ok());
    assert!(group.wait_applied(committed.index, LIMIT).await);
}

/// Sends a request without entries, as a peer does. Returns `None` if the stream ends without a response.
async fn send_heartbeat(group: &Group, leader_term: u64, committed: EntryId) -> Option<AppendResult> {
    let request = AppendRequest {
        vote: Vote::new_committed(leader_term, LEADER),
        prev_log_id: Some(to_log_id(committed)),
        entries: Vec::new(),
        leader_commit: Some(to_log_id(committed)),
    };
    let frames = stream::iter([Ok(wire::encode_append(0, &request))]).boxed();
    let response = group.on_append(LEADER, frames).next().await?;
    Some(wire::decode::<AppendResponse>(response).unwrap().result)
}

async fn send_snapshot(group: &Group, leader_term: u64, id: EntryId) -> Result<Bytes, String> {
    let position = Position { id, membership: Membership::default().encode() };
    let content = position.encode();
    let frames = [
        wire::encode(&Offer { vote: Vote::new_committed(leader_term, LEADER), position }),
        [&[wire::PIECE_DATA], &content[..]].concat().into(),
        wire::encode_end(content.len() as u64),
    ];
    group.on_snapshot(LEADER, stream::iter(frames).map(Ok).boxed()).await
}

#[tokio::test]
async fn a_snapshot_replaces_a_shorter_log_that_has_later_terms() {
    let dir = temporary_dir();
    let group = start(&dir, open(&dir)).await;
    let last = async || {
        group.raft().with_raft_state(|state| state.log_ids.last().copied().map(from_log_id)).await.unwrap()
    };
    append(&group, None, &[1, 1, 2, 2, 3], EntryId { term: 1, index: 1 }).await;
    let snapshot = EntryId { term: 1, index: 6 };

    send_snapshot(&group, 1, snapshot).await.unwrap();
    assert_eq!(last().await, Some(EntryId { term: 3, index: 4 }), "a former leader changes nothing");

    send_snapshot(&group, 4, snapshot).await.unwrap();
    assert!(group.wait_applied(snapshot.index, LIMIT).await);
    assert_eq!(last().await, Some(snapshot));

    append(&group, Some(snapshot), &[4], snapshot).await;
    send_snapshot(&group, 4, snapshot).await.unwrap();
    assert_eq!(last().await, Some(EntryId { term: 4, index: 7 }), "a repeated snapshot changes nothing");
    group.stop().await;
}

#[tokio::test]
async fn only_a_current_leader_that_lacks_a_committed_entry_resets_the_replica() {
    for (leader_term, (term, index), diverges) in
        [(3, (1, 5), false), (3, (3, 2), false), (5, (2, 2), false), (5, (1, 5), true), (5, (5, 2), true)]
    {
        let dir = temporary_dir();
        let stores = open(&dir);
        let group = start(&dir, stores.clone()).await;
        append(&group, None, &[1, 1, 2, 2, 4], EntryId { term: 2, index: 3 }).await;
        group.stop_and_drop_machine().await;

        let group = start(&dir, stores).await;
        let response = send_snapshot(&group, leader_term, EntryId { term, index }).await;
        let case = format!("snapshot {term}.{index} in term {leader_term}: {response:?}");
        assert_eq!((group.has_diverged(), response.is_err()), (diverges, diverges), "{case}");
        group.stop().await;
    }
}

#[tokio::test]
async fn a_replica_that_has_kept_running_finds_that_its_entries_are_lost() {
    let dir = temporary_dir();
    let group = start(&dir, open(&dir)).await;
    let committed = EntryId { term: 1, index: 3 };
    append(&group, None, &[1, 1, 1, 1], committed).await;

    assert_eq!(send_heartbeat(&group, 2, committed).await, Some(Ok(Some(to_log_id(committed)))));
    assert!(!group.has_diverged());

    assert_eq!(send_heartbeat(&group, 3, EntryId { term: 3, index: 2 }).await, None);
    assert!(group.has_diverged());
    group.stop().await;
}

#[tokio::test]
async fn a_former_leader_learns_the_later_vote_and_resets_nothing() {
    let dir = temporary_dir();
    let group = start(&dir, open(&dir)).await;
    group.bootstrap([group.me()].into()).await.unwrap();
    assert!(group.wait_applied(1, LIMIT).await);

    let response = send_heartbeat(&group, 0, EntryId { term: 0, index: 9 }).await;
    assert_matches!(response, Some(Err(AppendError::HigherVote(_))));
    assert!(!group.has_diverged());
    assert_eq!(group.applied(), Some(1));
    group.stop().await;
}

#[tokio::test]
async fn a_commit_mark_counts_only_if_the_log_has_that_entry() {
    for (term, index, applied) in [(1, 2, Some(2)), (2, 2, None), (1, 9, None)] {
        let dir = temporary_dir();
        let stores = open(&dir);
        let group = start(&dir, stores.clone()).await;
        append(&group, None, &[1, 1, 1, 1], EntryId { term: 1, index: 0 }).await;
        group.stop_and_drop_machine().await;
        Marks::new(stores.1.clone(), group.number()).save_committed(EntryId { term, index }).unwrap();

        let group = start(&dir, stores).await;
        assert_eq!(group.applied(), applied, "{term}.{index}");
        group.stop().await;
    }
}

#[tokio::test]
async fn an_append_from_the_same_leader_is_no_change() {
    let dir = temporary_dir();
    let group = start(&dir, open(&dir)).await;
    let id = |index| EntryId { term: 1, index };
    let mut changes = group.changes();

    append(&group, None, &[1], id(0)).await;
    while changes.next().await.unwrap().leader != Some(LEADER) {}
    append(&group, Some(id(0)), &[1], id(1)).await;
    changes.next().now_or_never();

    for index in 2..5 {
        append(&group, Some(id(index - 1)), &[1], id(index)).await;
    }
    assert!(changes.next().now_or_never().is_none());
    group.stop().await;
}
