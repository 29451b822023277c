//! The cluster-wide log: members fetch from each other the lines that a client follows.

use crate::engine::Engine;
use member::calls::{Call, kind};
use serde::{Deserialize, Serialize};
use status::State;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The filter of a client that follows the log at another member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogQuery {
    /// Identifies the client.
    pub reader: u64,
    pub tags: BTreeMap<String, String>,
    pub json: bool,
}

/// The log of this member.
pub trait MemberLog: Send + Sync {
    /// The lines that the reader has not had yet, from its first call on.
    fn lines(&self, query: &LogQuery) -> Vec<String>;
}

impl Call for LogQuery {
    type Response = Vec<String>;
    const KIND: u32 = kind::LOG;
}

impl Engine {
    /// Lets clients of other members follow the log of this one, for as long as `log` exists.
    pub fn share_log(&self, log: &Arc<impl MemberLog + 'static>) {
        self.host.calls.serve(log, |log, query: LogQuery| async move { log.lines(&query) });
    }

    pub fn is_clustered(&self) -> bool {
        self.membership.local_status().state != State::Standalone
    }

    /// The lines of all other members that the reader has not had yet.
    pub async fn other_log_lines(&self, query: &LogQuery) -> Vec<String> {
        self.membership.call_all(query).await.values().flatten().collect()
    }
}
