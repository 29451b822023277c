//! Golden bytes of Raft's log records, marks and messages.

use super::marks::{self, Marks};
use super::record;
use super::types::{AppendRequest, Entry, Payload, Vote, entry, membership_to, to_log_id};
use super::wire::{self, Append, AppendResponse, Offer, Piece};
use super::wire::{Candidacy, TransferRequest, TransferResponse, VoteResponse};
use bytes::Bytes;
use openraft::raft::{AppendError, TransferLeaderError};
use raft_log::{EntryId, Membership, Position, Proposal};
use std::sync::Arc;
use store::{Family, State};
use test_support::golden::{self, Samples};

#[test]
fn formats_are_unchanged() {
    golden::check("raft", |samples| {
        records(samples);
        stored_marks(samples);
        messages(samples);
        snapshots(samples);
    });
}

fn id(index: u64) -> EntryId {
    EntryId { term: 3, index }
}

fn membership() -> Membership {
    Membership { id: Some(id(6)), voters: vec![[1, 2].into(), [2, 4].into()], learners: [5].into() }
}

fn position() -> Position {
    Position { id: id(7), membership: membership().encode() }
}

/// Entries 11 to 13.
fn entries() -> [(&'static str, Entry); 3] {
    let proposal = Proposal { kind: 9, bytes: "proposal".into() };
    [
        ("blank", entry(id(11), Payload::Blank)),
        ("proposal", entry(id(12), Payload::Normal(proposal.into()))),
        ("membership", entry(id(13), Payload::Membership(membership_to(&membership()).unwrap()))),
    ]
}

fn records(samples: &mut Samples) {
    samples.constants("record constants", "server/raft-log/src/record.rs");
    // The first byte is the record's kind in the segment log.
    let encode = |entry: &Entry| {
        let parts = record::parts(entry);
        [&[parts.kind][..], &parts.header, &parts.body].concat()
    };

    for (name, entry) in entries() {
        samples.example(&format!("{name} record"), &entry, encode, |bytes| {
            let kind = bytes[0];
            let bytes = Bytes::copy_from_slice(&bytes[1..]);
            record::read(store::Entry { index: entry.log_id.index(), kind, bytes })
        });
    }

    let decode = |bytes: &[u8]| Membership::decode(&Bytes::copy_from_slice(bytes));
    samples.example("membership", &membership(), Membership::encode, decode);
    samples.example("position", &position(), Position::encode, Position::decode);
}

fn stored_marks(samples: &mut Samples) {
    samples.constants("mark constants", "server/cluster/src/raft/marks.rs");
    let dir = tempfile::tempdir().unwrap();
    let state = Arc::new(State::open(dir.path()).unwrap());
    let saved = Marks::new(state.clone(), 2);
    let vote = Vote::new_committed(3, 4);
    saved.save_vote(&vote).unwrap();
    saved.save_purged(id(5)).unwrap();
    saved.save_committed(id(6)).unwrap();
    marks::save_left(&state, 2).unwrap();

    let declare = |key: &[u8], value: &[u8]| samples.bytes(&format!("mark {}", key.escape_ascii()), value);
    state.scan(Family::Raft, b"", declare).unwrap();
    let read = (saved.vote().unwrap(), saved.purged().unwrap(), saved.committed().unwrap());
    assert_eq!((read, saved.has_left().unwrap()), ((Some(vote), Some(id(5)), Some(id(6))), true));
}

fn message<T: wire::ToWire + wire::FromWire>(samples: &mut Samples, name: &str, message: T) {
    let decode = |bytes: &[u8]| wire::decode::<T>(Bytes::copy_from_slice(bytes));
    samples.example(name, &message, |message| wire::encode(message), decode);
}

fn messages(samples: &mut Samples) {
    samples.constants("message constants", "server/cluster/src/raft/wire.rs");
    let leader = Vote::new_committed(3, 4);
    let candidate = Vote::new(5, 6);
    let last = to_log_id(id(10));

    let commit = Some(to_log_id(id(8)));
    for (name, prev_log_id, entries, leader_commit) in [
        ("append", Some(last), entries().map(|(_, entry)| entry).to_vec(), commit),
        ("heartbeat", None, Vec::new(), None),
    ] {
        samples.example(
            name,
            &Append {
                number: 7,
                request: AppendRequest { vote: leader, prev_log_id, entries, leader_commit },
            },
            |append| wire::encode_append(append.number, &append.request),
            |bytes| wire::decode(Bytes::copy_from_slice(bytes)),
        );
    }

    for (name, result) in [
        ("append accepted", Ok(Some(last))),
        ("append conflict", Err(AppendError::Conflict { log_id: last, hint: None })),
        ("append higher vote", Err(AppendError::HigherVote(candidate))),
    ] {
        message(samples, name, AppendResponse { number: 7, result });
    }

    let candidacy = Candidacy { vote: candidate, last_log_id: Some(last), is_transfer: true };
    message(samples, "vote request", candidacy);
    message(samples, "vote response", VoteResponse::new(candidate, Some(last), true));
    message(samples, "transfer request", TransferRequest::new(leader, 6, Some(last)));

    for (name, response) in [
        ("transfer accepted", Ok(())),
        (
            "transfer vote changed",
            Err(TransferLeaderError::VoteChanged { expected: leader, actual: candidate }),
        ),
        (
            "transfer not flushed",
            Err(TransferLeaderError::LogNotFlushed { expected: Some(last), actual: commit }),
        ),
    ] {
        message::<TransferResponse>(samples, name, response);
    }
}

fn snapshots(samples: &mut Samples) {
    message(samples, "snapshot offer", Offer { vote: Vote::new_committed(3, 4), position: position() });
    let encode = |piece: &Piece| match piece {
        Piece::Data(data) => [&[wire::PIECE_DATA][..], data].concat(),
        Piece::End(bytes) => wire::encode_end(*bytes).to_vec(),
    };
    for (name, piece) in [("snapshot data", Piece::Data("data".into())), ("snapshot end", Piece::End(4))] {
        samples.example(name, &piece, encode, |bytes| wire::decode_piece(Bytes::copy_from_slice(bytes)));
    }
}
