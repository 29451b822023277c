//! The identity and the configuration of the server, as far as nodes depend on them.

use super::handlers::GlobalHandlers;
use model::{Identity, TagSet};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The server, as `{{ .ServerInfo }}` and alert topics know it.
#[derive(Clone, Debug, Default)]
pub struct Server {
    pub hostname: String,
    pub cluster_id: String,
    pub server_id: String,
    /// `main`, or the id of a replay: the first part of an anonymous topic.
    pub task_master: String,
    /// The `[[httppost]]` endpoints of the configuration.
    pub endpoints: BTreeMap<String, Endpoint>,
    /// The namespaces of the `[kubernetes]` sections that have one, by the id of the section.
    pub namespaces: BTreeMap<String, String>,
    pub global_handlers: GlobalHandlers,
    pub isolation: Option<Arc<Isolation>>,
}

/// The context that nodes need while their member is isolated.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Isolation {
    /// The index of the first entry that the member has logged in isolation, by shard.
    pub first: Vec<u64>,
    /// The series that were written to this member, and how many nanoseconds before the loss of quorum each was last.
    pub series: Vec<(TagSet, i64)>,
    /// The index of the last entry whose events the copy had, by shard. Empty if the copy knew of a rejoin in progress.
    pub published: Vec<u64>,
}

impl Isolation {
    /// The index at which the isolation began in the shard of an entry, unless that entry is older.
    pub(crate) fn began_by(&self, entry: &Identity) -> Option<u64> {
        self.first.get(entry.shard as usize).copied().filter(|first| *first <= entry.index)
    }

    /// Whether a backfilled entry is from a rejoin that the copy has missed.
    pub(crate) fn lacks_merge_of(&self, entry: &Identity) -> bool {
        self.published.get(entry.shard as usize).is_some_and(|published| *published < entry.index)
    }
}

/// An endpoint from the configuration (`[[httppost]]`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Endpoint {
    /// The URL may be a template over the row.
    pub url: String,
    pub headers: BTreeMap<String, String>,
    /// Basic authentication is used if both user and password are set.
    pub username: String,
    pub password: String,
    /// A template of the body, in place of the row's JSON.
    pub row_template: Option<String>,
}

impl Endpoint {
    /// User and password, if both are set.
    pub fn basic(&self) -> Option<(String, String)> {
        let both = !self.username.is_empty() && !self.password.is_empty();
        both.then(|| (self.username.clone(), self.password.clone()))
    }
}
