//! What the cluster knows of rejoining members, and what these report.

use crate::Alert;
use crate::log::{GroupKey, LogEntry};
use alert_types::{EventKey, Table};
use model::units::MINUTE;
use model::{Level, Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub use crate::record::BUILT_IN;

/// The cluster ends the rejoin of a member that is down once it has made no progress for so long.
pub const REJOIN_MAX: Time = 10 * MINUTE;

/// Whether a member alerts together with its cluster. See [`Facts::mode`](crate::Facts::mode).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberMode {
    Normal,
    /// The member has lost quorum, and continues on a copy of the state.
    Isolated {
        /// The index of the last command that it shares with the cluster.
        fork: u64,
    },
    /// The member has quorum, and the cluster is backfilling the points of a member that was isolated.
    Rejoining,
}

impl MemberMode {
    pub fn is_isolated(self) -> bool {
        matches!(self, MemberMode::Isolated { .. })
    }
}

#[derive(Clone, Debug, Default)]
pub struct Rejoins {
    /// The last command that an isolated member shares with its cluster. `None` in any other catalog.
    pub fork: Option<u64>,
    /// The members that are backfilling points, and until when that is assumed without news of them. The time is set after
    /// each merge, by another command, because the member's own clock may differ.
    pub members: BTreeMap<u64, Option<Time>>,
    /// Whether `fork` or `members` must be stored again.
    pub has_changed: bool,
    pub unconfirmed: Table<EventKey, UnconfirmedAlert>,
}

/// An alert that backfilled points may still change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnconfirmedAlert {
    /// The time of the latest event that a rejoining member has reported.
    pub reported: Option<Time>,
    /// Level and time of the alert node's last event, if the topic ignored it as outdated.
    pub ignored: Option<(Level, Time)>,
    /// The [`Phase::event_time`](crate::record::Phase) and `since` of the reported level.
    pub began: Option<(Time, Time)>,
    /// The reported level, if it is acknowledged.
    pub acknowledged: Option<Level>,
}

/// A fact of an isolated member.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Report {
    Alert {
        topic: Name,
        alert: Box<Alert>,
        /// When a received alert ends unless it is renewed.
        deadline: Option<Time>,
        /// The log entries of the topic's handlers for this alert.
        entries: Vec<(GroupKey, LogEntry)>,
    },
    Group(GroupKey, LogEntry),
}

impl Rejoins {
    /// Whether any member is backfilling points.
    pub fn is_active(&self) -> bool {
        !self.members.is_empty()
    }

    pub fn get(&self, topic: &Name, id: &Name) -> Option<&UnconfirmedAlert> {
        self.unconfirmed.get(&(topic.clone(), id.clone()))
    }

    pub(crate) fn mark(&mut self, topic: &Name, id: &Name) -> &mut UnconfirmedAlert {
        self.unconfirmed.get_or_default((topic.clone(), id.clone()))
    }

    pub fn set_deadline(&mut self, member: u64, deadline: Option<Time>) {
        self.members.insert(member, deadline);
        self.has_changed = true;
    }
}

impl Report {
    /// Approximate size in a command.
    pub fn bytes(&self) -> u64 {
        match self {
            Report::Alert { alert, .. } => alert.text_bytes() as u64 + alert.sample_bytes(),
            Report::Group(_, entry) => crate::results::listed_bytes(entry.listed()),
        }
    }
}
