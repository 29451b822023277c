//! The identity of an alert.

use crate::Alert;
use alert_types::EventKey;
use model::{Event, Name};
use serde::{Deserialize, Serialize};

/// Identifies an alert. Several tasks may use one ID in one topic, and each of them then has an alert.
///
/// Receivers see less: a handler sees the [`event_key`](Self::event_key), and a routed receiver the
/// [`fingerprint`](crate::log::fingerprint).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AlertKey {
    pub topic: Name,
    pub id: Name,
    /// Empty if no task has raised the alert.
    pub task: Name,
}

impl AlertKey {
    /// `id` is the alert's ID as its topic stores it, so that the key shares that memory.
    pub fn new(topic: &Name, id: &Name, alert: &Alert) -> AlertKey {
        AlertKey { topic: topic.clone(), id: id.clone(), task: alert.source.task.clone() }
    }

    /// The alert that an event reports to a topic. `id` is as in [`new`](Self::new).
    pub fn of_event(topic: &Name, id: &Name, event: &Event) -> AlertKey {
        AlertKey { topic: topic.clone(), id: id.clone(), task: event.task.clone() }
    }

    /// The view of Kapacitor's handlers and topic API, to which all tasks with this ID report one event.
    pub fn event_key(&self) -> EventKey {
        (self.topic.clone(), self.id.clone())
    }
}
