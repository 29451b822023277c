//! Logs of groups whose only voter is this member, written without running Raft. The records are those that a leader
//! of the first term writes, so Raft can continue with such a log when the member bootstraps a cluster.

use std::collections::BTreeSet;

use store::{Log, Record};

use crate::carrier::MemberId;
use raft_log::codec::Encode;
use raft_log::record;
use raft_log::{EntryId, Membership, Position};

/// The term of all entries that are written without Raft.
pub const LOCAL_TERM: u64 = 1;

/// A proposal with its place in the log of a group.
#[derive(Clone, Copy, Debug)]
pub struct LocalEntry<'a> {
    pub group: u64,
    pub index: u64,
    pub kind: u8,
    pub bytes: &'a [u8],
}

/// Appends entries to the logs of several groups. After a crash all of them are there, or none.
pub fn append_local(log: &Log, entries: &[LocalEntry<'_>]) -> store::Result<store::Position> {
    let headers: Vec<_> =
        entries.iter().map(|entry| record::header(record::PROPOSAL, entry.kind, LOCAL_TERM)).collect();
    let parts: Vec<[&[u8]; 2]> =
        headers.iter().zip(entries).map(|(header, entry)| [header.as_slice(), entry.bytes]).collect();

    let records: Vec<Record<'_>> = entries
        .iter()
        .zip(&parts)
        .map(|(entry, parts)| Record {
            group: entry.group,
            index: entry.index,
            kind: record::RECORD_KIND | record::PROPOSAL,
            parts,
        })
        .collect();
    log.append(&records)
}

/// The position of a saved state whose group had other voters, and now has only `me`.
pub fn local_position(me: MemberId, index: u64) -> Position {
    Position {
        id: EntryId { term: LOCAL_TERM, index },
        membership: single_voter(me, EntryId { term: LOCAL_TERM, index: 0 }).encode(),
    }
}

/// The only voter is `me`, from the entry `id` on.
pub(super) fn single_voter(me: MemberId, id: EntryId) -> Membership {
    Membership { id: Some(id), voters: vec![BTreeSet::from([me])], learners: BTreeSet::new() }
}

/// Writes the first entry of a group, which names `me` as its only voter. Returns the index of the next entry. A log
/// that has begun is left as it is.
pub fn begin_local(log: &Log, group: u64, me: MemberId) -> store::Result<u64> {
    let bounds = log.bounds(group);
    if let Some(last) = bounds.last.max(bounds.purged) {
        return Ok(last + 1);
    }
    append_voter(log, group, 0, me)?;
    Ok(1)
}

/// Makes `me` the only voter of a group from the entry `index` on, which is the next of its log.
pub fn append_voter(log: &Log, group: u64, index: u64, me: MemberId) -> store::Result<()> {
    append_voter_at(log, group, EntryId { term: LOCAL_TERM, index }, me).map(drop)
}

pub(super) fn append_voter_at(
    log: &Log,
    group: u64,
    id: EntryId,
    me: MemberId,
) -> store::Result<store::Position> {
    let mut body = Vec::new();
    single_voter(me, id).put(&mut body);
    let header = record::header(record::MEMBERSHIP, 0, id.term);
    let kind = record::RECORD_KIND | record::MEMBERSHIP;
    log.append(&[Record { group, index: id.index, kind, parts: &[&header, &body] }])
}
