//! An entry as a record of the segment log: a header of twelve bytes, then the content.

use bytes::Bytes;

use crate::codec::{Decode, DecodeError, Reader};
use crate::{CommittedEntry, Content, EntryId, Error, Membership, Proposal};

/// Set in the kind of every record. The other bits identify its content.
pub const RECORD_KIND: u8 = 0x80;

const FORMAT: u8 = 1;
pub const BLANK: u8 = 0;
pub const PROPOSAL: u8 = 1;
pub const MEMBERSHIP: u8 = 2;

/// Bytes before the content of a record.
pub const HEADER: usize = 12;

/// The decoded content of an entry.
pub enum Body {
    Blank,
    Proposal(Proposal),
    Membership(Membership),
}

impl Body {
    /// `content` is [`BLANK`], [`PROPOSAL`] or [`MEMBERSHIP`], and `kind` is that of a proposal.
    pub fn decode(content: u8, kind: u8, bytes: Bytes) -> Result<Body, DecodeError> {
        match content {
            BLANK => Ok(Body::Blank),
            PROPOSAL => Ok(Body::Proposal(Proposal { kind, bytes })),
            MEMBERSHIP => {
                let mut reader = Reader::new(bytes);
                let membership = Membership::decode_from(&mut reader)?;
                reader.end()?;
                Ok(Body::Membership(membership))
            }
            _ => Err(DecodeError::Wrong("an entry has content of an unknown kind")),
        }
    }
}

pub fn header(content: u8, proposal: u8, term: u64) -> [u8; HEADER] {
    let mut header = [0; HEADER];
    header[0] = FORMAT;
    header[1] = content;
    header[2] = proposal;
    header[4..].copy_from_slice(&term.to_le_bytes());
    header
}

pub fn read(record: store::Entry) -> Result<(EntryId, Body), DecodeError> {
    let (id, content, kind, bytes) = open(record)?;
    Ok((id, Body::decode(content, kind, bytes)?))
}

/// Decodes a record of a group's log. The caller must know that it is committed, because others may still be
/// replaced.
pub fn read_committed(record: store::Entry) -> Result<CommittedEntry, Error> {
    let (id, body) =
        read(record).map_err(|torn| Error::Torn { what: "an entry of the log", why: torn.to_string() })?;

    let content = match body {
        Body::Blank => Content::Blank,
        Body::Proposal(proposal) => Content::Proposal(proposal),
        Body::Membership(members) => Content::Membership(Membership { id: Some(id), ..members }.encode()),
    };
    Ok(CommittedEntry { id, content })
}

pub fn read_id(record: store::Entry) -> Result<EntryId, DecodeError> {
    open(record).map(|(id, ..)| id)
}

fn open(record: store::Entry) -> Result<(EntryId, u8, u8, Bytes), DecodeError> {
    if record.kind & RECORD_KIND == 0 {
        return Err(DecodeError::Wrong("the record was not written by Raft"));
    }

    let mut reader = Reader::new(record.bytes);
    reader.version(FORMAT)?;
    let content = u8::decode_from(&mut reader)?;
    let kind = u8::decode_from(&mut reader)?;
    let _padding = u8::decode_from(&mut reader)?;
    let term = u64::decode_from(&mut reader)?;
    Ok((EntryId { term, index: record.index }, content, kind, reader.rest()))
}
