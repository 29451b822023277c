//! Sends the points that a member accepted while isolated to the cluster.

use super::Member;
use super::unsent::Sender;
use crate::error::WriteError;
use crate::host::Host;
use alerting::view::Writers;
use cluster::raft::{Content, read_committed};
use limits::{Failure, transient};
use model::Entry;
use model::codec::Decoder;
use shard::backfill::{Source, mark_share};
use shard::directory::SharedDirectory;
use shard::entry::{Body, Header, group, kind};
use shard::taken::is_loopback;
use std::collections::VecDeque;
use std::ops::RangeInclusive;
use tokio::sync::oneshot;

/// Limits on the entries in flight.
const IN_FLIGHT_ENTRIES_MAX: usize = 256;
const IN_FLIGHT_BYTES_MAX: usize = 8 << 20;

/// Entries read per batch.
const READ_BATCH_MAX: usize = 64;

/// A write read from a shard's log.
struct LoggedWrite {
    identity: (u64, u64),
    bytes: usize,
    entry: Entry,
}

impl Member {
    /// Sends the points that this member logged while isolated to the shard's leader, in order. The leader skips duplicates.
    /// Returns the number of points.
    pub async fn backfill(
        &self,
        from: &Host,
        shard: u32,
        entries: RangeInclusive<u64>,
    ) -> Result<u64, Failure> {
        let directory = from
            .replica(shard)
            .and_then(|replica| replica.intake.with(|open| open.sequencer.directory.clone()));
        let directory = directory.ok_or_else(|| transient!("the shard is being restored"))?;

        let source = Source::of_member(self.me());

        // Each write keeps its original identity.
        let sender = Sender::new(shard, 0);
        tokio::select! {
            () = sender.run_to_cluster(self) => Err(transient!("the server is stopping")),
            sent = send_all(&sender, from, &directory, entries, source) => sent,
        }
    }
}

async fn send_all(
    sender: &Sender,
    from: &Host,
    directory: &SharedDirectory,
    entries: RangeInclusive<u64>,
    source: Source,
) -> Result<u64, Failure> {
    let mut log = from.recovery.log.read(group(sender.shard), *entries.start()..*entries.end() + 1);
    let is_share = from.catalog().alerting().writers_throughout() == Writers::Shared;
    let known = directory.lock().len();
    let mut decoder = Decoder::new();
    let mut sent = VecDeque::new();
    let mut bytes = 0;
    let mut points = 0;

    loop {
        let read = tokio::task::block_in_place(|| {
            let records = log.by_ref().take(READ_BATCH_MAX);
            records.map(|record| read(record, &mut decoder, known)).collect::<Result<Vec<_>, _>>()
        })?;

        if read.is_empty() {
            while let Some((ack, _)) = sent.pop_front() {
                wait_for_ack(ack).await?;
            }
            return Ok(points);
        }

        for mut logged in read.into_iter().flatten() {
            source.mark(&mut logged.entry);
            if is_share {
                mark_share(&mut logged.entry);
            }

            points += logged.entry.points() as u64;
            let ack = sender.send(directory.clone(), logged.entry, Some(logged.identity), false);
            bytes += logged.bytes;
            sent.push_back((ack, logged.bytes));

            while sent.len() > IN_FLIGHT_ENTRIES_MAX || bytes > IN_FLIGHT_BYTES_MAX {
                let Some((oldest, oldest_bytes)) = sent.pop_front() else { break };
                bytes -= oldest_bytes;
                wait_for_ack(oldest).await?;
            }
        }
    }
}

async fn wait_for_ack(ack: oneshot::Receiver<Result<(), WriteError>>) -> Result<(), Failure> {
    match ack.await {
        Ok(ack) => ack.map_err(|error| Failure::new(error.is_transient(), error)),
        Err(_) => Err(transient!("the server is stopping")),
    }
}

/// Returns `None` for entries that the cluster regenerates: loopback points, ticks, call responses and task starts.
fn read(
    record: store::Result<store::Entry>,
    decoder: &mut Decoder,
    known: u32,
) -> Result<Option<LoggedWrite>, Failure> {
    let entry = read_committed(record.map_err(Failure::transient)?);
    let Content::Proposal(proposal) = entry.map_err(Failure::permanent)?.content else {
        return Ok(None);
    };

    if proposal.kind != kind::POINTS {
        return Ok(None);
    }
    let Some(header) = Header::read(&proposal.bytes) else { return Ok(None) };
    if is_loopback(header.sender) {
        return Ok(None);
    }

    let entry = decoder.decode_logged(Body::of(&proposal.bytes).points, known).map_err(Failure::permanent)?;
    Ok(Some(LoggedWrite { identity: (header.sender, header.number), bytes: proposal.bytes.len(), entry }))
}
