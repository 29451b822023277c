//! The entries of a shard's log.

use model::{Time, codec};
use pipeline::node::NodeResponse;
use pipeline::nodes::sideload::Content;
use pipeline::shard::GroupSelector;
use pipeline::task::RestoredLevels;
use raft_log::{PROPOSAL_BYTES_MAX, Proposal};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Kinds of proposal.
pub mod kind {
    /// A [`super::Header`] and a [`model::Entry`]. From the sender [`crate::taken::FREE_SERIES`] it frees all series.
    pub const POINTS: u8 = 1;
    /// A [`super::TaskEntry`].
    pub const TASK: u8 = 2;
    /// Some of the changes of a checkpoint.
    pub const CHECKPOINT_PART: u8 = 3;
    /// The end of a checkpoint, at which the replicas apply it.
    pub const CHECKPOINT: u8 = 4;
    /// A [`super::Tick`].
    pub const TICK: u8 = 5;
    /// A [`super::CallResponse`].
    pub const ANSWER: u8 = 6;

    pub fn is_checkpoint(kind: u8) -> bool {
        matches!(kind, CHECKPOINT | CHECKPOINT_PART)
    }

    /// False for a kind that only a newer build writes.
    pub fn is_known(kind: u8) -> bool {
        (POINTS..=ANSWER).contains(&kind)
    }
}

/// Bytes of the largest entry with points.
pub const POINTS_BYTES_MAX: usize = PROPOSAL_BYTES_MAX - (1 << 20);

/// Bytes of a [`Header`].
pub const HEADER: usize = 32;

/// Follows the [`Header`] of an entry that has the writes of further senders: then come their count and their identities. No
/// encoded [`model::Entry`] begins with this byte.
const MERGED: u8 = 0xff;

/// Bytes of an encoded [`WriteId`].
const WRITE_ID_BYTES: usize = 16;

/// The sender and the number of a write, by which a shard recognizes a duplicate.
pub type WriteId = (u64, u64);

/// The log group of a shard. Group 0 is the control group.
pub fn group(shard: u32) -> u64 {
    u64::from(shard) + 1
}

/// The position of a proposal among those of one leader. Raft may reject one proposal and accept the next, whose series
/// may build on the rejected one. All members therefore ignore a proposal that does not follow its predecessor. The
/// default never follows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Chain {
    /// Chosen again each time a member becomes the leader.
    epoch: u64,
    link: u64,
}

impl Chain {
    pub fn begin(epoch: u64) -> Chain {
        Chain { epoch, link: 0 }
    }

    pub fn next(self) -> Chain {
        Chain { link: self.link + 1, ..self }
    }

    /// Advances to a proposal if it follows. Returns false if it must be ignored.
    pub fn advance(&mut self, link: Chain) -> bool {
        let before = if link.epoch == self.epoch { *self } else { Chain::begin(link.epoch) };
        let follows = before.next() == link;
        if follows {
            *self = link;
        }
        follows
    }
}

/// Precedes the points of a write.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Header {
    pub sender: u64,
    /// A write is a duplicate unless this exceeds the sender's last number.
    pub number: u64,
    pub chain: Chain,
}

impl Header {
    pub fn read(bytes: &[u8]) -> Option<Header> {
        let word = |at: usize| Some(u64::from_le_bytes(*bytes.get(at * 8..)?.first_chunk()?));
        let chain = Chain { epoch: word(2)?, link: word(3)? };
        Some(Header { sender: word(0)?, number: word(1)?, chain })
    }

    /// Encodes the proposal of a write.
    pub fn encode(self, entry: &model::Entry) -> Vec<u8> {
        self.encode_merged(&[], entry)
    }

    /// Like [`Self::encode`], for an entry that also has the points of up to 255 `merged` writes.
    pub fn encode_merged(self, merged: &[WriteId], entry: &model::Entry) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(HEADER + 64 + entry.points() * 48);
        for word in [self.sender, self.number, self.chain.epoch, self.chain.link] {
            bytes.extend(word.to_le_bytes());
        }

        if !merged.is_empty() {
            bytes.extend([MERGED, u8::try_from(merged.len()).expect("the leader merges few writes")]);
            for (sender, number) in merged {
                bytes.extend(sender.to_le_bytes());
                bytes.extend(number.to_le_bytes());
            }
        }

        codec::encode(entry, &mut bytes);
        bytes
    }
}

/// What follows the [`Header`] of a proposal with points.
pub struct Body<'a> {
    merged: &'a [u8],
    /// An encoded [`model::Entry`].
    pub points: &'a [u8],
}

impl<'a> Body<'a> {
    /// Damage shows when `points` is decoded.
    pub fn of(proposal: &'a [u8]) -> Body<'a> {
        let (merged, points) = match proposal.get(HEADER..).unwrap_or_default() {
            [MERGED, count, rest @ ..] => {
                rest.split_at_checked(usize::from(*count) * WRITE_ID_BYTES).unwrap_or_default()
            }
            points => (&[][..], points),
        };
        Body { merged, points }
    }

    /// The writes that the entry has besides that of its header.
    pub fn merged(&self) -> impl Iterator<Item = WriteId> + 'a {
        let (words, _) = self.merged.as_chunks();
        let (pairs, _) = words.as_chunks();
        pairs.iter().map(|&[sender, number]| (u64::from_le_bytes(sender), u64::from_le_bytes(number)))
    }
}

/// The clock of a proposal with points. Returns 0 for others.
pub fn clock_of(proposal: &Proposal) -> Time {
    let points = (proposal.kind == kind::POINTS).then(|| Body::of(&proposal.bytes).points);
    points.and_then(codec::clock).unwrap_or_default()
}

/// The contents of the sources of a task's nodes, by node.
pub type Sources = BTreeMap<String, Arc<Content>>;

#[derive(Serialize, Deserialize)]
pub enum TaskEntry {
    /// Starts a run, replacing any previous one.
    Start {
        /// An encoded [`crate::definition::Run`].
        run: Vec<u8>,
        /// Event states that its alerts find in their topics.
        restored: RestoredLevels,
        sources: Sources,
    },
    /// Its nodes flush their buffers, and its state is dropped.
    Stop { task: String },
    /// Replaces the resets of all alert nodes, by task.
    Resets(BTreeMap<String, RestoredLevels>),
    /// The shard has not observed its points for this many nanoseconds.
    Resume { gap: i64 },
    /// Drops the state of groups.
    Forget(GroupSelector),
    /// Needs cluster version 5, in which it replaces `Resume`.
    Time(TimeEntry),
}

/// Corrects the [time of the pipeline](crate::timekeeper). Durations are nanoseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct TimeEntry {
    pub clock: Time,
    /// How far the clocks of this and later entries are ahead of the wall clock.
    pub lead: i64,
    /// How far the wall clock was set forward. Negative if it was set back.
    pub step: i64,
    /// For how long the shard could not accept points.
    pub unobserved: i64,
    /// For how long points may be missing from the counts of deadmen.
    pub incomplete: i64,
}

impl TaskEntry {
    pub fn encode(&self) -> Vec<u8> {
        postcard::to_vec(self).expect("plain values always encode")
    }

    pub fn decode(bytes: &[u8]) -> Result<TaskEntry, String> {
        postcard::from_bytes(bytes).map_err(|error| error.to_string())
    }
}

/// An entry with neither points nor a task.
#[derive(Clone, Debug, PartialEq)]
pub enum AuxiliaryEntry {
    Tick(Tick),
    Response(CallResponse),
}

/// The current time, for nodes with timers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Tick {
    pub clock: Time,
    /// Set when memory is short: groups that have been idle for this many nanoseconds are dropped.
    pub idle: Option<i64>,
}

/// The response to a call of a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CallResponse {
    pub clock: Time,
    pub answer: NodeResponse,
}

impl AuxiliaryEntry {
    pub fn kind(&self) -> u8 {
        match self {
            AuxiliaryEntry::Tick(_) => kind::TICK,
            AuxiliaryEntry::Response(_) => kind::ANSWER,
        }
    }

    pub fn encode(&self) -> Vec<u8> {
        match self {
            AuxiliaryEntry::Tick(tick) => postcard::to_vec(tick),
            AuxiliaryEntry::Response(response) => postcard::to_vec(response),
        }
        .expect("plain values always encode")
    }

    pub fn decode(kind: u8, bytes: &[u8]) -> Result<AuxiliaryEntry, String> {
        let other = match kind {
            kind::TICK => postcard::from_bytes(bytes).map(AuxiliaryEntry::Tick),
            kind::ANSWER => postcard::from_bytes(bytes).map(AuxiliaryEntry::Response),
            other => return Err(format!("unknown kind of entry {other}")),
        };
        other.map_err(|error| error.to_string())
    }

    pub fn clock(&self) -> Time {
        match self {
            AuxiliaryEntry::Tick(tick) => tick.clock,
            AuxiliaryEntry::Response(response) => response.clock,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_body_of_an_entry_has_its_merged_writes_and_its_points() {
        let header = Header { sender: 1, number: 2, chain: Chain::default() };
        let entry = model::Entry { clock: 9, ..model::Entry::default() };
        for merged in [&[][..], &[(3, 4), (u64::MAX, 6)]] {
            let bytes = header.encode_merged(merged, &entry);
            let body = Body::of(&bytes);
            assert_eq!(body.merged().collect::<Vec<_>>(), merged);
            assert_eq!(codec::decode(body.points, 0).unwrap().clock, 9);

            for length in 0..bytes.len() {
                assert!(codec::decode(Body::of(&bytes[..length]).points, 0).is_err());
            }
        }
    }

    #[test]
    fn links_that_do_not_follow_are_ignored() {
        let first = Chain::begin(5).next();
        let mut chain = Chain::default();
        assert!(!chain.advance(Chain::default()));
        assert!(chain.advance(first));
        assert!(!chain.advance(first.next().next()));
        assert!(chain.advance(first.next()));
        let other = Chain::begin(6);
        assert!(!chain.advance(other.next().next()));
        assert!(chain.advance(other.next()));
    }
}
