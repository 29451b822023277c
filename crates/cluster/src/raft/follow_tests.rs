//! A follower, with the test as its leaders.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream};
use test_support::LIMIT;

use super::storage_tests::{Place, folder, open};
use super::types::{AppendRequest, Payload, Vote, entry, from_log_id, to_log_id};
use super::wire::{self, Offer};
use super::{EntryId, Group, Membership, Options, Position, Timing};
use crate::{Carrier, CarryError, Frames, MemberId, Topic};

const LEADER: MemberId = 1;

struct Silent;

type Response<T> = BoxFuture<'static, Result<T, CarryError>>;

impl Carrier for Silent {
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

/// Appends an entry for each of `terms`, without committing them.
async fn append(group: &Group, after: Option<EntryId>, terms: &[u64]) {
    let indexes = after.map_or(0, |id| id.index + 1)..;
    let entries = indexes.zip(terms).map(|(index, &term)| entry(EntryId { term, index }, Payload::Blank));
    let request = AppendRequest {
        vote: Vote::new_committed(*terms.last().unwrap(), LEADER),
        prev_log_id: after.map(to_log_id),
        entries: entries.collect(),
        leader_commit: None,
    };
    assert!(group.raft().append_entries(request).await.unwrap().is_success());
}

async fn send_snapshot(group: &Group, leader_term: u64, id: EntryId) {
    let position = Position { id, membership: Membership::default().encode() };
    let content = position.encode();
    let frames = [
        wire::encode(&Offer { vote: Vote::new_committed(leader_term, LEADER), position }),
        [&[wire::PIECE_DATA], &content[..]].concat().into(),
        wire::encode_end(content.len() as u64),
    ];
    group.on_snapshot(LEADER, stream::iter(frames).map(Ok).boxed()).await.unwrap();
}

#[tokio::test]
async fn a_snapshot_replaces_a_shorter_log_that_has_later_terms() {
    let dir = folder();
    let (log, state) = open(&dir);
    let timing = Timing { heartbeat: LIMIT / 10, election: LIMIT..LIMIT * 2, patience: Duration::ZERO };
    let spool = dir.path().join("spool");
    let options = Options { me: 2, group: 1, timing, sync: false, spool, joins: false };
    let group = Group::start(options, log, state, Arc::new(Silent), Place::default()).await.unwrap();
    let last = async || {
        group.raft().with_raft_state(|state| state.log_ids.last().copied().map(from_log_id)).await.unwrap()
    };
    append(&group, None, &[1, 1, 2, 2, 3]).await;
    let snapshot = EntryId { term: 1, index: 6 };

    send_snapshot(&group, 1, snapshot).await;
    assert_eq!(last().await, Some(EntryId { term: 3, index: 4 }), "a former leader changes nothing");

    send_snapshot(&group, 4, snapshot).await;
    assert!(group.wait_applied(snapshot.index, LIMIT).await);
    assert_eq!(last().await, Some(snapshot));

    append(&group, Some(snapshot), &[4]).await;
    send_snapshot(&group, 4, snapshot).await;
    assert_eq!(last().await, Some(EntryId { term: 4, index: 7 }), "a repeated snapshot changes nothing");
    group.stop().await;
}
