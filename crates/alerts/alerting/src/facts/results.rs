//! The results that a receiver's owner commits after it has acted on a plan.

use crate::log::{Failure, GroupKey, ListedAlert, Listing};
use alert_types::notes::HoldReason;
use alert_types::{DeliveryId, DropReason};
use model::{Level, Name, TagSet, Time};
use serde::{Deserialize, Serialize};

/// A listing above this size is recorded without annotations, so that it fits into a command.
const LISTING_BYTES_MAX: u64 = 8 << 20;

/// Approximate size of a [`HoldChange`].
const HOLD_BYTES: u64 = 200;

/// The content of a planned notification.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Content {
    /// The index of the last command that the plan saw.
    pub revision: u64,
    pub level: Level,
    pub time: Time,
    /// The entry's history once it is delivered.
    pub history: u64,
    /// The alerts of a routed group. Those with an end leave the log.
    pub listing: Option<Box<Listing>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Delivered(Content),
    /// The notification may have arrived: an attempt timed out, or the previous owner may have made one.
    Uncertain(Content),
    /// The notification is not retried, because its service is disabled or its attempts are used up.
    Dropped(Content, DropReason, String),
    /// The receiver does not want it.
    Skipped(Content),
    /// The alert is to go to the handler's topic or window, if it still has this level.
    Forward(Level),
    /// The notification is being retried or, with `None`, no longer needed.
    Failing(Option<Failure>),
    /// The window of an `aggregate` that begins with this event is due.
    Summarize(DeliveryId),
    /// Like `Forward`, for one task's alert with a shared ID.
    Escalate {
        task: Name,
        level: Level,
    },
    /// For the timelines of any alerts, not only those of the result's group.
    Holds(Vec<HoldChange>),
}

/// A hold has begun or ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldChange {
    /// The number of the change in the history that has given the alert its level.
    pub number: u64,
    /// The topic of the recipients.
    pub topic: Name,
    pub reason: Option<HoldReason>,
    pub at: Time,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanResult {
    pub key: GroupKey,
    pub at: Time,
    pub outcome: Outcome,
}

impl PlanResult {
    /// Approximate size in a command.
    pub fn bytes(&self) -> u64 {
        use Outcome::*;
        let listing = match &self.outcome {
            Delivered(content) | Uncertain(content) | Dropped(content, ..) | Skipped(content) => {
                &content.listing
            }
            Holds(changes) => return changes.len() as u64 * HOLD_BYTES,
            Forward(_) | Failing(_) | Summarize(_) | Escalate { .. } => &None,
        };
        self.key.group.len() as u64 + listing.as_ref().map_or(0, |listing| listed_bytes(&listing.alerts))
    }
}

pub(crate) fn listed_bytes(alerts: &[(u64, ListedAlert)]) -> u64 {
    const FIXED: usize = 64;
    let bytes = |(_, ListedAlert { key, alert, .. }): &(u64, ListedAlert)| {
        FIXED + key.id.len() + alert.labels.as_bytes().len() + alert.annotations.as_bytes().len()
    };
    alerts.iter().map(bytes).sum::<usize>() as u64
}

impl Content {
    pub(crate) fn of_group(revision: u64, mut listing: Listing) -> Content {
        if listed_bytes(&listing.alerts) > LISTING_BYTES_MAX {
            for (_, listed) in listing.alerts.iter_mut() {
                listed.alert.annotations = TagSet::empty();
            }
        }
        Content { revision, listing: Some(Box::new(listing)), ..Content::default() }
    }
}
