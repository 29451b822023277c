//! The stored forms of the values that also have compiled or indexed parts in memory.

use alert_types::notes::Notes;
use alert_types::notification::Urgency;
use alert_types::silence::{MatcherSize, Silence};
use alert_types::{Cause, Change, LostDelivery, SilenceSpec};
use alerting::subscription::Tree;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub(crate) struct StoredSilence {
    pub spec: SilenceSpec,
    pub sees_derived_labels: bool,
    pub size: MatcherSize,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct StoredRouting {
    pub tree: Option<StoredTree>,
    pub urgency: Urgency,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct StoredTree {
    /// The routing file, as JSON.
    pub document: String,
    pub sees_derived_labels: bool,
}

/// An entry of the alert history.
#[derive(Serialize, Deserialize)]
pub(crate) struct StoredChange {
    pub number: u64,
    pub change: Change,
    pub cause: Option<Cause>,
    pub lost: Vec<LostDelivery>,
}

/// Notes are stored apart from their changes, which are larger and rewritten less often.
#[derive(Serialize, Deserialize)]
pub(crate) struct StoredNotes {
    /// The number of the change.
    pub number: u64,
    pub notes: Notes,
}

impl StoredSilence {
    pub fn of(silence: &Silence) -> StoredSilence {
        StoredSilence {
            spec: silence.spec.clone(),
            sees_derived_labels: silence.sees_derived_labels,
            size: silence.matcher_size(),
        }
    }
}

impl StoredTree {
    pub fn of(tree: &Tree) -> StoredTree {
        StoredTree {
            document: tree.routes.document.to_string(),
            sees_derived_labels: tree.sees_derived_labels,
        }
    }
}
