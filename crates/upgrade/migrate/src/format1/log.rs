//! The entries of the control group and of the shards.

use super::runs::RunningTasks;
use super::{Migration, control};
use crate::Cause;
use crate::progress::Progress;
use crate::transcode::{self, UNKNOWN_VARIANT, transcode};
use cluster::raft::{LocalEntry, append_local, begin_local};
use model::{Name, Time};
use pipeline::task::RestoredLevels;
use shard::entry::{Sources, group, kind};
use store::Record;

/// The kind of a Raft record that holds a proposal.
const PROPOSAL_RECORD: u8 = 0x81;

/// Bytes of a Raft record before its content.
const RAFT_HEADER: usize = 12;

/// Offset of the proposal's kind in that header.
const PROPOSAL_KIND: usize = 2;

/// On a single server: points that a task wrote back, after their sender and number.
const LOOPBACK: u8 = 7;

/// The sender of a single server's other points, and the epoch of its chain. Real ones are random.
const SINGLE_SERVER: u64 = 1;

/// The kind and the bytes of a proposal.
type Proposal = (u8, Vec<u8>);

impl Migration<'_> {
    pub(super) fn convert_control_log(&self) -> Result<(), Cause> {
        self.convert_raft_log(0, "the log of the catalog".to_owned(), |kind, old| {
            Ok((kind, control::command(old)?))
        })
    }

    /// Applies the starts and stops in the log to `running`.
    pub(super) fn convert_shard_log(&self, shard: u32, running: &mut RunningTasks) -> Result<(), Cause> {
        let name = format!("the log of shard {shard} of {}", self.shards);
        let convert = |kind, old: &[u8]| self.proposal(kind, old, running).map_err(|error| error.to_string());
        if self.clustered {
            self.convert_raft_log(group(shard), name, convert)
        } else {
            self.convert_single_log(shard, name, convert)
        }
    }

    fn convert_raft_log(
        &self,
        group: u64,
        name: String,
        mut convert: impl FnMut(u8, &[u8]) -> Result<Proposal, String>,
    ) -> Result<(), Cause> {
        let bounds = self.old.log.bounds(group);
        if let Some(purged) = bounds.purged {
            self.new.log.purge(group, purged)?;
        }

        let Some((first, last)) = bounds.first.zip(bounds.last) else { return Ok(()) };
        let mut progress = Progress::begin(name.clone(), Some(last + 1 - first));
        for record in self.old.log.read(group, first..last + 1) {
            let store::Entry { index, kind, bytes } = record?;
            let append = |parts: &[&[u8]]| self.new.log.append(&[Record { group, index, kind, parts }]);
            match bytes.split_first_chunk::<RAFT_HEADER>().filter(|_| kind == PROPOSAL_RECORD) {
                Some((&(mut header), old)) => {
                    let converted = convert(header[PROPOSAL_KIND], old);
                    let (kind, new) = converted.map_err(|why| unreadable(index, &name, why))?;
                    header[PROPOSAL_KIND] = kind;
                    append(&[&header, &new])?
                }
                None => append(&[&bytes])?,
            };
            progress.advance();
        }
        Ok(())
    }

    /// Writes the entries after the checkpoint as a Raft group with one voter would.
    fn convert_single_log(
        &self,
        shard: u32,
        name: String,
        mut convert: impl FnMut(u8, &[u8]) -> Result<Proposal, String>,
    ) -> Result<(), Cause> {
        let group = group(shard);
        let applied = self.applied(shard)?;
        if applied > 0 {
            self.new.log.purge(group, applied)?;
        }

        begin_local(&self.new.log, group, self.me)?;
        let last = self.old.log.last_index(group).unwrap_or_default();
        let mut progress = Progress::begin(name.clone(), Some(last.saturating_sub(applied)));
        let mut link = 0u64;
        for record in self.old.log.read(group, applied + 1..u64::MAX) {
            let store::Entry { index, kind, bytes } = record?;
            let mut points = |sender_and_number: &[u8], points: &[u8]| {
                link += 1;
                (kind::POINTS, [sender_and_number, &words([SINGLE_SERVER, link]), points].concat())
            };

            let (kind, bytes) = match (kind, bytes.split_at_checked(16)) {
                (kind::POINTS, _) => points(&words([SINGLE_SERVER, index]), &bytes),
                (LOOPBACK, Some((sender_and_number, rest))) => points(sender_and_number, rest),
                _ => convert(kind, &bytes).map_err(|why| unreadable(index, &name, why))?,
            };
            append_local(&self.new.log, &[LocalEntry { group, index, kind, bytes: &bytes }])?;
            progress.advance();
        }
        Ok(())
    }

    fn proposal(&self, kind: u8, old: &[u8], running: &mut RunningTasks) -> transcode::Result<Proposal> {
        match kind {
            kind::POINTS | kind::TICK => Ok((kind, old.to_vec())),
            kind::TASK => Ok((kind, self.task_entry(old, running)?)),
            kind::ANSWER => Ok((kind, response(old)?)),
            // A checkpoint in transit becomes an entry without effect: the scripts that its states belong to may be gone.
            // A replica that misses it still has its own checkpoint and log, and requests a whole one later.
            kind::CHECKPOINT_PART | kind::CHECKPOINT => Ok((kind::CHECKPOINT_PART, Vec::new())),
            _ => Err(transcode::Error::UnknownVariant),
        }
    }

    /// Format 1 had `Start`, `Stop` and `StartWith`, of which only the last had sources. Format 2 merged the two starts.
    fn task_entry(&self, old: &[u8], running: &mut RunningTasks) -> transcode::Result<Vec<u8>> {
        const START: u32 = 0;
        const STOP: u32 = 1;
        const START_WITH: u32 = 2;

        transcode(old, |t| match t.take::<u32>()? {
            STOP => {
                t.put(STOP)?;
                running.remove(&t.copy_value::<Name>()?);
                Ok(())
            }
            variant @ (START | START_WITH) => {
                let (id, run) = self.runs.convert(&t.take::<Vec<u8>>()?)?;
                t.put((START, run.encode()))?;
                running.insert(id, run);
                t.copy::<RestoredLevels>()?;
                if variant == START { t.put(Sources::new()) } else { t.copy::<Sources>() }
            }
            _ => UNKNOWN_VARIANT,
        })
    }
}

/// In format 1 every response was the last one of its call.
fn response(old: &[u8]) -> transcode::Result<Vec<u8>> {
    transcode(old, |t| {
        t.copy::<(Time, Name, Name, (u64, u32))>()?;
        t.put(true)?;
        t.copy_rest()
    })
}

fn words(words: [u64; 2]) -> Vec<u8> {
    words.map(u64::to_le_bytes).concat()
}

fn unreadable(index: u64, log: &str, why: String) -> Cause {
    Cause::unreadable(format!("entry {index} of {log}"), why)
}
