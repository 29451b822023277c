//! Reads the latest points of a shard's log, for estimates. Unreadable entries are left out, and series are only numbers.

use crate::entry::{Body, Header, clock_of, group, kind};
use crate::taken::FREE_SERIES;
use model::codec::Decoder;
use model::{Entry, Time};
use raft_log::{Content, Proposal, read_committed};
use std::ops::Range;
use store::Log;

/// How far back from the last write an entry counts as recent.
const RECENT: Time = 300_000_000_000;

/// The log can only be read forwards, so the search goes back in steps of this many entries.
const STEP: u64 = 256;

/// The index after the last entry.
pub fn end(log: &Log, shard: u32) -> u64 {
    let bounds = log.bounds(group(shard));
    bounds.last.or(bounds.purged).map_or(0, |last| last + 1)
}

/// Visits the recent writes since the series were last freed, the oldest first. Returns the number of bytes that they have.
pub fn read_recent(log: &Log, shard: u32, bytes_max: u64, visit: impl FnMut(&Entry)) -> u64 {
    let end = end(log, shard);
    let mut first = end;
    let mut bytes = 0;
    let mut last_clock = None;
    for write in newest_first(log, shard, end) {
        let age = last_clock.get_or_insert(write.clock).saturating_sub(write.clock);
        if write.frees_series || age > RECENT || bytes >= bytes_max {
            break;
        }
        first = write.index;
        bytes += write.bytes;
    }

    read(log, shard, first..end, visit);
    bytes
}

/// Visits the writes with these indexes, as far as they are still on disk.
pub fn read(log: &Log, shard: u32, indexes: Range<u64>, mut visit: impl FnMut(&Entry)) {
    let mut decoder = Decoder::new();
    for (_, proposal) in writes(log, shard, indexes) {
        if let Ok(entry) = decoder.decode_logged(Body::of(&proposal.bytes).points, u32::MAX) {
            visit(&entry);
        }
    }
}

struct WriteSummary {
    index: u64,
    clock: Time,
    bytes: u64,
    frees_series: bool,
}

fn newest_first(log: &Log, shard: u32, end: u64) -> impl Iterator<Item = WriteSummary> {
    let oldest =
        log.read_purged(group(shard), 0..end).next().and_then(Result::ok).map_or(end, |record| record.index);
    let summarize = |(index, proposal): (u64, Proposal)| WriteSummary {
        index,
        clock: clock_of(&proposal),
        bytes: proposal.bytes.len() as u64,
        frees_series: Header::read(&proposal.bytes).is_some_and(|header| header.sender == FREE_SERIES),
    };

    (oldest / STEP..=end / STEP).rev().flat_map(move |step| {
        let indexes = step * STEP..end.min((step + 1) * STEP);
        let summaries: Vec<_> = writes(log, shard, indexes).map(summarize).collect();
        summaries.into_iter().rev()
    })
}

fn writes(log: &Log, shard: u32, indexes: Range<u64>) -> impl Iterator<Item = (u64, Proposal)> {
    let records = log.read_purged(group(shard), indexes).map_while(Result::ok);
    records.filter_map(|record| {
        let entry = read_committed(record).ok()?;
        let Content::Proposal(proposal) = entry.content else { return None };
        (proposal.kind == kind::POINTS).then_some((entry.id.index, proposal))
    })
}
