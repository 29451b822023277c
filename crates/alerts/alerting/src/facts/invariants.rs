//! What must be true of the state after every change. Debug builds assert it.
//!
//! Only the changed alerts are checked, because a pass over all of them would make a storm cost the square of its size.

use crate::Alert;
use crate::outbox::Outbox;

/// Checks the alerts with one ID in one topic.
pub(crate) fn check_alerts(id: &str, alerts: &[Alert]) {
    for (index, alert) in alerts.iter().enumerate() {
        debug_assert_eq!(alert.state.id, id, "an alert is stored under its ID");
        debug_assert!(
            alerts[..index].iter().all(|other| other.source.task != alert.source.task),
            "a task has only one alert with the ID {id}"
        );
    }
}

pub(crate) fn check_outbox(outbox: &Outbox) {
    debug_assert_eq!(
        outbox.lanes.values().map(|lane| lane.pending.len()).sum::<usize>(),
        outbox.deliveries.len(),
        "every delivery is in one lane"
    );
    debug_assert!(outbox.events.len() <= outbox.deliveries.len(), "an event is kept only for its deliveries");
    debug_assert!(outbox.variants.len() <= outbox.deliveries.len(), "a variant is removed with its delivery");
    debug_assert_eq!(outbox.events.is_empty(), outbox.bytes == 0, "only queued events are counted");
}
