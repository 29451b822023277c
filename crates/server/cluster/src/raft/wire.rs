//! The messages between the members of a group.

use bytes::Bytes;
use openraft::raft::{AppendError, TransferLeaderError, TransferLeaderRequest};
use raft_log::record::Body;

use super::record;
use super::types::{AppendRequest, AppendResult, Entry, LogId, Types, Vote, entry, from_log_id, to_log_id};
use raft_log::codec::{Decode, DecodeError, Encode, Reader, put_len};
use raft_log::{EntryId, Membership, Position};

/// The version of all messages here.
const VERSION: u8 = 1;
/// The fewest bytes that an entry takes: term, index, two kinds, length.
const ENTRY_BYTES_MIN: usize = 22;

pub(crate) type VoteRequest = openraft::raft::VoteRequest<Types>;
pub(crate) type VoteResponse = openraft::raft::VoteResponse<Types>;
pub(crate) type TransferRequest = TransferLeaderRequest<Types>;
pub(crate) type TransferResponse = openraft::raft::TransferLeaderResponse<Types>;

/// The number distinguishes its response from responses to older requests.
pub(crate) struct Append {
    pub number: u64,
    pub request: AppendRequest,
}

/// The response to [`Append`].
#[derive(Debug)]
pub(crate) struct AppendResponse {
    pub number: u64,
    pub result: AppendResult,
}

/// The first frame of a snapshot.
pub(crate) struct Offer {
    pub vote: Vote,
    pub position: Position,
}

/// A message, or a part of one. Most are openraft's types, for which this crate may not implement [`Encode`].
pub(crate) trait ToWire {
    fn write(&self, out: &mut Vec<u8>);
}

/// The inverse of [`ToWire`].
pub(crate) trait FromWire: Sized {
    fn read(reader: &mut Reader) -> Result<Self, DecodeError>;
}

pub(crate) fn encode(message: &impl ToWire) -> Bytes {
    let mut out = Vec::with_capacity(128);
    out.push(VERSION);
    message.write(&mut out);
    out.into()
}

pub(crate) fn decode<T: FromWire>(bytes: Bytes) -> Result<T, DecodeError> {
    let mut reader = Reader::new(bytes);
    reader.version(VERSION)?;
    let message = T::read(&mut reader)?;
    reader.end()?;
    Ok(message)
}

/// Copies the contents of the entries only once, into the frame.
pub(crate) fn encode_append(number: u64, request: &AppendRequest) -> Bytes {
    let bodies: Vec<_> = request.entries.iter().map(|entry| record::body(&entry.payload)).collect();
    let size: usize = bodies.iter().map(|(_, _, bytes)| ENTRY_BYTES_MIN + bytes.len()).sum();
    let mut out = Vec::with_capacity(96 + size);
    out.push(VERSION);
    number.put(&mut out);
    request.vote.write(&mut out);
    request.prev_log_id.write(&mut out);
    request.leader_commit.write(&mut out);
    put_len(request.entries.len(), &mut out);

    for (entry, (content, kind, bytes)) in request.entries.iter().zip(bodies) {
        entry.log_id.write(&mut out);
        out.extend_from_slice(&[content, kind]);
        bytes.put(&mut out);
    }
    out.into()
}

impl FromWire for Append {
    fn read(reader: &mut Reader) -> Result<Append, DecodeError> {
        let number = u64::decode_from(reader)?;
        let vote = Vote::read(reader)?;
        let prev_log_id: Option<LogId> = Option::read(reader)?;
        let leader_commit = Option::read(reader)?;
        let count = reader.count(ENTRY_BYTES_MIN)?;
        let mut before = prev_log_id;
        let mut entries = Vec::with_capacity(count);

        for _ in 0..count {
            let entry = take_entry(reader)?;
            let expected = before.map_or(Some(0), |before| before.index().checked_add(1));
            if expected != Some(entry.log_id.index()) || before > Some(entry.log_id) {
                return Err(DecodeError::Wrong("the entries are not consecutive"));
            }
            before = Some(entry.log_id);
            entries.push(entry);
        }

        if before.is_some_and(|last| last.committed_leader_id().term > vote.leader_id.term) {
            return Err(DecodeError::Wrong("an entry is newer than the leader that sends it"));
        }
        Ok(Append { number, request: AppendRequest { vote, prev_log_id, entries, leader_commit } })
    }
}

fn take_entry(reader: &mut Reader) -> Result<Entry, DecodeError> {
    let id = EntryId::decode_from(reader)?;
    let content = u8::decode_from(reader)?;
    let kind = u8::decode_from(reader)?;
    let bytes = Bytes::decode_from(reader)?;
    Ok(entry(id, record::payload(Body::decode(content, kind, bytes)?)?))
}

impl ToWire for AppendResponse {
    fn write(&self, out: &mut Vec<u8>) {
        self.number.put(out);
        match &self.result {
            Ok(matched) => {
                out.push(0);
                matched.write(out);
            }
            Err(AppendError::Conflict { log_id, hint: _ }) => {
                out.push(1);
                log_id.write(out);
            }
            Err(AppendError::HigherVote(vote)) => {
                out.push(2);
                vote.write(out);
            }
        }
    }
}

impl FromWire for AppendResponse {
    fn read(reader: &mut Reader) -> Result<AppendResponse, DecodeError> {
        let number = u64::decode_from(reader)?;
        let result = match u8::decode_from(reader)? {
            0 => Ok(Option::read(reader)?),
            1 => Err(AppendError::Conflict { log_id: LogId::read(reader)?, hint: None }),
            2 => Err(AppendError::HigherVote(Vote::read(reader)?)),
            _ => return Err(DecodeError::Wrong("a response of an unknown kind")),
        };
        Ok(AppendResponse { number, result })
    }
}

impl ToWire for Vote {
    fn write(&self, out: &mut Vec<u8>) {
        self.leader_id.term.put(out);
        self.leader_id.voted_for.put(out);
        self.committed.put(out);
    }
}

impl FromWire for Vote {
    fn read(reader: &mut Reader) -> Result<Vote, DecodeError> {
        let term = u64::decode_from(reader)?;
        let member = u64::decode_from(reader)?;
        Ok(if bool::decode_from(reader)? {
            Vote::new_committed(term, member)
        } else {
            Vote::new(term, member)
        })
    }
}

impl ToWire for LogId {
    fn write(&self, out: &mut Vec<u8>) {
        from_log_id(*self).put(out);
    }
}

impl FromWire for LogId {
    fn read(reader: &mut Reader) -> Result<LogId, DecodeError> {
        EntryId::decode_from(reader).map(to_log_id)
    }
}

impl ToWire for Option<LogId> {
    fn write(&self, out: &mut Vec<u8>) {
        self.map(from_log_id).put(out);
    }
}

impl FromWire for Option<LogId> {
    fn read(reader: &mut Reader) -> Result<Option<LogId>, DecodeError> {
        Ok(Option::<EntryId>::decode_from(reader)?.map(to_log_id))
    }
}

/// A [`VoteRequest`] as it is sent. It does not name the leader that asked for the election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Candidacy {
    pub vote: Vote,
    pub last_log_id: Option<LogId>,
    /// The leader of the previous term has asked for this election.
    pub is_transfer: bool,
}

impl Candidacy {
    pub fn of(request: &VoteRequest) -> Candidacy {
        let is_transfer = request.leadership_transfer_from.is_some();
        Candidacy { vote: request.vote, last_log_id: request.last_log_id, is_transfer }
    }

    /// The request for a voter whose vote is `current`. A term has one leader, so a transfer comes from the voter's own
    /// leader if it is for the next term. Only then may it end the voter's lease.
    pub fn to_request(self, current: Vote) -> VoteRequest {
        let is_next_term = current.leader_id.term.checked_add(1) == Some(self.vote.leader_id.term);

        let mut request = VoteRequest::new(self.vote, self.last_log_id);
        request.leadership_transfer_from = (self.is_transfer && is_next_term).then_some(current);
        request
    }
}

impl ToWire for Candidacy {
    fn write(&self, out: &mut Vec<u8>) {
        self.vote.write(out);
        self.last_log_id.write(out);
        self.is_transfer.put(out);
    }
}

impl FromWire for Candidacy {
    fn read(reader: &mut Reader) -> Result<Candidacy, DecodeError> {
        Ok(Candidacy {
            vote: Vote::read(reader)?,
            last_log_id: Option::read(reader)?,
            is_transfer: bool::decode_from(reader)?,
        })
    }
}

impl ToWire for VoteResponse {
    fn write(&self, out: &mut Vec<u8>) {
        self.vote.write(out);
        self.last_log_id.write(out);
        self.vote_granted.put(out);
    }
}

impl FromWire for VoteResponse {
    fn read(reader: &mut Reader) -> Result<VoteResponse, DecodeError> {
        let vote = Vote::read(reader)?;
        let last = Option::read(reader)?;
        Ok(VoteResponse::new(vote, last, bool::decode_from(reader)?))
    }
}

impl ToWire for TransferRequest {
    fn write(&self, out: &mut Vec<u8>) {
        self.from_leader().write(out);
        self.to_node_id().put(out);
        self.last_log_id().copied().write(out);
    }
}

impl FromWire for TransferRequest {
    fn read(reader: &mut Reader) -> Result<TransferRequest, DecodeError> {
        Ok(TransferRequest::new(Vote::read(reader)?, u64::decode_from(reader)?, Option::read(reader)?))
    }
}

impl ToWire for TransferResponse {
    fn write(&self, out: &mut Vec<u8>) {
        match self {
            Ok(()) => out.push(0),
            Err(TransferLeaderError::VoteChanged { expected, actual }) => {
                out.push(1);
                expected.write(out);
                actual.write(out);
            }
            Err(TransferLeaderError::LogNotFlushed { expected, actual }) => {
                out.push(2);
                expected.write(out);
                actual.write(out);
            }
        }
    }
}

impl FromWire for TransferResponse {
    fn read(reader: &mut Reader) -> Result<TransferResponse, DecodeError> {
        Ok(match u8::decode_from(reader)? {
            0 => Ok(()),
            1 => Err(TransferLeaderError::VoteChanged {
                expected: Vote::read(reader)?,
                actual: Vote::read(reader)?,
            }),
            2 => Err(TransferLeaderError::LogNotFlushed {
                expected: Option::read(reader)?,
                actual: Option::read(reader)?,
            }),
            _ => return Err(DecodeError::Wrong("a response of an unknown kind")),
        })
    }
}

impl ToWire for Offer {
    fn write(&self, out: &mut Vec<u8>) {
        self.vote.write(out);
        self.position.put(out);
    }
}

impl FromWire for Offer {
    fn read(reader: &mut Reader) -> Result<Offer, DecodeError> {
        let vote = Vote::read(reader)?;
        let position = Position::decode_from(reader)?;
        if position.id.term > vote.leader_id.term {
            return Err(DecodeError::Wrong("a snapshot is newer than the leader that sends it"));
        }
        if Membership::decode(&position.membership).is_err() {
            return Err(DecodeError::Wrong("the membership of a snapshot"));
        }
        Ok(Offer { vote, position })
    }
}

/// A frame of a snapshot after the first one.
pub(crate) enum Piece {
    Data(Bytes),
    /// The number of bytes in total. Without this frame, the snapshot was cut off.
    End(u64),
}

/// The first byte of a frame with bytes of a snapshot; the bytes follow.
pub(crate) const PIECE_DATA: u8 = 0;
const PIECE_END: u8 = 1;

pub(crate) fn encode_end(bytes: u64) -> Bytes {
    let mut out = vec![PIECE_END];
    bytes.put(&mut out);
    out.into()
}

pub(crate) fn decode_piece(frame: Bytes) -> Result<Piece, DecodeError> {
    let mut reader = Reader::new(frame);
    match u8::decode_from(&mut reader)? {
        PIECE_DATA => Ok(Piece::Data(reader.rest())),
        PIECE_END => u64::decode_from(&mut reader).map(Piece::End),
        _ => Err(DecodeError::Wrong("a frame of an unknown kind")),
    }
}
