//! Errors of a Raft group.

use std::time::Duration;

use crate::carrier::MemberId;

#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Log(#[from] raft_log::Error),
    #[error(
        "the saved state of group {group} ends at entry {saved:?}, but its log begins only at {first}: \
         restore the member from a backup, or remove it from the cluster and add it as a new one"
    )]
    Behind { group: u64, saved: Option<u64>, first: u64 },
    #[error("this member does not lead group {group}, ask member {leader:?}")]
    NotLeader { group: u64, leader: Option<MemberId> },
    #[error("group {0} has members already and cannot be bootstrapped again")]
    AlreadyBootstrapped(u64),
    #[error("{0}; try again")]
    Retry(String),
    #[error("{0}")]
    Refused(String),
    #[error("{what} took longer than {limit:?}")]
    Timeout { what: String, limit: Duration },
    #[error("group {group} has stopped: {why}")]
    Stopped { group: u64, why: String },
}

impl Error {
    /// Stored bytes cannot be decoded.
    pub(crate) fn torn(what: &'static str, why: impl ToString) -> Error {
        Error::Log(raft_log::Error::Torn { what, why: why.to_string() })
    }
}

impl From<store::Error> for Error {
    fn from(error: store::Error) -> Error {
        Error::Log(raft_log::Error::Store(error))
    }
}

/// Why a proposal failed. After `NotLeader`, `Retry` and `TooLarge` it is certainly not in the log.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    #[error("this member does not lead the group, member {leader:?} does")]
    NotLeader { leader: Option<MemberId> },
    #[error("{0}; try again")]
    Retry(String),
    #[error("a proposal of {bytes} bytes is larger than the {limit} bytes that an entry may have")]
    TooLarge { bytes: usize, limit: usize },
    /// Leadership was lost or the group stopped after the proposal was queued. It may or may not be
    /// committed.
    #[error("{0}; it may or may not have been accepted")]
    Unknown(String),
    #[error("the group has stopped")]
    Stopped,
}
