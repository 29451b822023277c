//! Brings the points that a member took alone to the cluster.

use super::Member;
use super::unsent::Sender;
use crate::error::WriteError;
use crate::host::Host;
use crate::membership::WriteTarget;
use cluster::raft::{Content, read_committed};
use model::Entry;
use model::codec::Decoder;
use shard::entry::{HEADER, Header, group, kind};
use shard::taken::is_loopback;
use std::collections::VecDeque;
use std::ops::RangeInclusive;
use tokio::sync::{oneshot, watch};

/// Entries on their way at the same time, and their bytes.
const SENT_MAX: (usize, usize) = (256, 8 << 20);

/// Entries that are read at a time.
const READ_MAX: usize = 64;

/// A write as the log of a shard has it.
struct Logged {
    identity: (u64, u64),
    bytes: usize,
    entry: Entry,
}

impl Member {
    /// See [`crate::membership::Membership::backfill`].
    pub(super) async fn backfill(
        &self,
        from: &Host,
        shard: u32,
        entries: RangeInclusive<u64>,
    ) -> Result<u64, String> {
        let directory = from
            .replica(shard)
            .and_then(|replica| replica.intake.with(|open| open.sequencer.directory.clone()));
        let directory = directory.ok_or("the shard is being restored")?;
        // Each write keeps the name under which it was taken.
        let sender = Sender::new(shard, 0, directory);
        let (_always, write_target) = watch::channel(WriteTarget::Cluster);
        tokio::select! {
            () = sender.run(self, write_target) => Err("the server is stopping".to_owned()),
            sent = send_all(&sender, from, entries) => sent,
        }
    }
}

async fn send_all(sender: &Sender, from: &Host, entries: RangeInclusive<u64>) -> Result<u64, String> {
    let mut log = from.recovery.log.read(group(sender.shard), *entries.start()..*entries.end() + 1);
    let known = sender.directory.lock().len();
    let (mut decoder, mut sent, mut bytes, mut points) = (Decoder::new(), VecDeque::new(), 0, 0);
    loop {
        let read = tokio::task::block_in_place(|| {
            let records = log.by_ref().take(READ_MAX);
            records.map(|record| read(record, &mut decoder, known)).collect::<Result<Vec<_>, String>>()
        })?;
        if read.is_empty() {
            while let Some(first) = sent.pop_front() {
                arrived(first).await?;
            }
            return Ok(points);
        }
        for logged in read.into_iter().flatten() {
            points += logged.entry.points() as u64;
            let taken = sender.send(logged.entry.clock, logged.entry.runs, Some(logged.identity));
            bytes += logged.bytes;
            sent.push_back((taken, logged.bytes));
            while sent.len() > SENT_MAX.0 || bytes > SENT_MAX.1 {
                let Some(first) = sent.pop_front() else { break };
                bytes -= first.1;
                arrived(first).await?;
            }
        }
    }
}

async fn arrived((taken, _): (oneshot::Receiver<Result<(), WriteError>>, usize)) -> Result<(), String> {
    match taken.await {
        Ok(taken) => taken.map_err(|error| error.to_string()),
        Err(_) => Err("the server is stopping".to_owned()),
    }
}

/// `None` for what the cluster does anew: points that tasks write back, ticks, answers, starts of tasks.
fn read(
    record: store::Result<store::Entry>,
    decoder: &mut Decoder,
    known: u32,
) -> Result<Option<Logged>, String> {
    let entry = read_committed(record.map_err(|error| error.to_string())?);
    let Content::Proposal(proposal) = entry.map_err(|error| error.to_string())?.content else {
        return Ok(None);
    };
    let header = Some(proposal.kind).filter(|kind| *kind == kind::POINTS);
    let Some(header) = header.and_then(|_| Header::read(&proposal.bytes)) else { return Ok(None) };
    if is_loopback(header.sender) {
        return Ok(None);
    }
    let entry = decoder.decode_logged(&proposal.bytes[HEADER..], known).map_err(|error| error.to_string())?;
    Ok(Some(Logged { identity: (header.sender, header.number), bytes: proposal.bytes.len(), entry }))
}
