//! Entries and positions of a group's log, in types of our own that the engine may keep and store.

use std::collections::BTreeSet;

use bytes::Bytes;

use crate::codec::{Decode, DecodeError, Encode, Reader};
use crate::{Error, MemberId};

/// Identifies an entry of a group's log. There is at most one leader in a term, so the two numbers are
/// unique. The order is that of the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EntryId {
    /// The term of the leader that proposed the entry.
    pub term: u64,
    /// The first entry of a group has index 0.
    pub index: u64,
}

/// The members of a group as of some entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Membership {
    /// The entry that set this membership; `None` if there is none yet.
    pub id: Option<EntryId>,
    /// One set of voters, or two while one is being changed into the other.
    pub voters: Vec<BTreeSet<MemberId>>,
    pub learners: BTreeSet<MemberId>,
}

impl Membership {
    /// The bytes that [`Position::membership`] and [`Content::Membership`] carry.
    pub fn encode(&self) -> Bytes {
        let mut out = Vec::with_capacity(64);
        out.push(FORMAT);
        self.put(&mut out);
        out.into()
    }

    pub fn decode(bytes: &Bytes) -> Result<Membership, Error> {
        decode("a membership", bytes)
    }
}

/// The position of a machine's saved state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Position {
    /// The last entry that its saved state contains.
    pub id: EntryId,
    /// The membership as of that entry: the bytes of the last [`Content::Membership`] up to there.
    pub membership: Bytes,
}

impl Position {
    /// Index of the next entry to apply. Only the default position precedes entry 0: a saved state can have that index too.
    pub fn next_index(&self) -> u64 {
        if *self == Position::default() { 0 } else { self.id.index + 1 }
    }

    /// Encodes the position, to be saved with the state that it belongs to.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(24 + self.membership.len());
        out.push(FORMAT);
        self.put(&mut out);
        out
    }

    pub fn decode(bytes: &[u8]) -> Result<Position, Error> {
        decode("a position", &Bytes::copy_from_slice(bytes))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposal {
    /// The caller's own number for what it proposes.
    pub kind: u8,
    pub bytes: Bytes,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedEntry {
    pub id: EntryId,
    pub content: Content,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    /// Written by a new leader to find out what is committed.
    Blank,
    /// Entries that are read together share a buffer, so copy what is kept for long.
    Proposal(Proposal),
    /// The membership from here on, encoded as in [`Position::membership`].
    Membership(Bytes),
}

/// The version of the encodings in this file.
const FORMAT: u8 = 1;

fn decode<T: Decode>(what: &'static str, bytes: &Bytes) -> Result<T, Error> {
    let mut reader = Reader::new(bytes.clone());
    let read = |reader: &mut Reader| -> Result<T, DecodeError> {
        reader.version(FORMAT)?;
        let value = T::decode_from(reader)?;
        reader.end()?;
        Ok(value)
    };
    read(&mut reader).map_err(|torn| Error::Torn { what, why: torn.to_string() })
}

impl Encode for EntryId {
    fn put(&self, out: &mut Vec<u8>) {
        self.term.put(out);
        self.index.put(out);
    }
}

impl Decode for EntryId {
    fn decode_from(reader: &mut Reader) -> Result<EntryId, DecodeError> {
        Ok(EntryId { term: u64::decode_from(reader)?, index: u64::decode_from(reader)? })
    }
}

impl Encode for Membership {
    fn put(&self, out: &mut Vec<u8>) {
        self.id.put(out);
        self.voters.put(out);
        self.learners.put(out);
    }
}

impl Decode for Membership {
    fn decode_from(reader: &mut Reader) -> Result<Membership, DecodeError> {
        let id = Option::decode_from(reader)?;
        let voters: Vec<BTreeSet<MemberId>> = Vec::decode_from(reader)?;
        let learners = BTreeSet::decode_from(reader)?;
        Ok(Membership { id, voters, learners })
    }
}

impl Encode for Position {
    fn put(&self, out: &mut Vec<u8>) {
        self.id.put(out);
        self.membership.put(out);
    }
}

impl Decode for Position {
    fn decode_from(reader: &mut Reader) -> Result<Position, DecodeError> {
        Ok(Position { id: EntryId::decode_from(reader)?, membership: Bytes::decode_from(reader)? })
    }
}
