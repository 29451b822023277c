//! Converts openraft's entries to and from records of the segment log.

use bytes::Bytes;
use raft_log::codec::{DecodeError, Encode};
use raft_log::record::{BLANK, Body, HEADER, MEMBERSHIP, PROPOSAL, RECORD_KIND, header};

use super::types::{Entry, Payload, entry, from_log_id, membership_from, membership_to};

/// An encoded entry.
pub(crate) struct Parts {
    pub index: u64,
    pub kind: u8,
    pub header: [u8; HEADER],
    pub body: Bytes,
}

pub(crate) fn parts(entry: &Entry) -> Parts {
    let id = from_log_id(entry.log_id);
    let (content, proposal, body) = body(&entry.payload);
    let header = header(content, proposal, id.term);
    Parts { index: id.index, kind: RECORD_KIND | content, header, body }
}

/// The number of a payload's content, the kind of its proposal, and its bytes.
pub(crate) fn body(payload: &Payload) -> (u8, u8, Bytes) {
    match payload {
        Payload::Blank => (BLANK, 0, Bytes::new()),
        Payload::Normal(data) => (PROPOSAL, data.0.kind, data.0.bytes.clone()),
        Payload::Membership(membership) => {
            let mut out = Vec::with_capacity(64);
            membership_from(None, membership).put(&mut out);
            (MEMBERSHIP, 0, out.into())
        }
    }
}

pub(crate) fn payload(body: Body) -> Result<Payload, DecodeError> {
    Ok(match body {
        Body::Blank => Payload::Blank,
        Body::Proposal(proposal) => Payload::Normal(proposal.into()),
        Body::Membership(membership) => Payload::Membership(membership_to(&membership)?),
    })
}

pub(crate) fn read(record: store::Entry) -> Result<Entry, DecodeError> {
    let (id, body) = raft_log::record::read(record)?;
    Ok(entry(id, payload(body)?))
}
