//! The holds that follow from the facts alone. `apply` asks for them, so a change of their results needs a cluster version.

use super::Facts;
use crate::hold::RELOAD_GRACE;
use crate::{Alert, Hold};
use model::{Name, Time};

impl Facts {
    /// The hold that withholds an alert from the event queues of a topic's handlers.
    pub(crate) fn queue_hold(&self, topic: &str, alert: &Alert, now: Time) -> Option<Hold> {
        let acknowledgement = alert.ack.is_some().then_some(Hold::Acknowledged);
        acknowledgement
            .or_else(|| self.inhibitor_hold(alert))
            .or_else(|| self.covering_silence(topic, alert, now).map(Hold::Silenced))
            .or_else(|| self.fading_inhibitor_hold(alert, now))
    }

    /// The hold that withholds an alert from every receiver of a topic.
    pub fn topic_hold(&self, topic: &str, alert: &Alert, now: Time) -> Option<Hold> {
        self.queue_hold(topic, alert, now)
            .or_else(|| self.stop_hold(alert))
            .or_else(|| self.closed_topic_hold(topic, alert))
    }

    /// The silence that covers an alert, even if another hold comes first.
    pub fn covering_silence(&self, topic: &str, alert: &Alert, now: Time) -> Option<Name> {
        let (silence, _until) = self.holds.silences.covering(&self.labels(topic, alert), now)?;
        Some(silence.clone())
    }

    /// The hold of an alert node's `.inhibit()`.
    pub(crate) fn inhibitor_hold(&self, alert: &Alert) -> Option<Hold> {
        self.holds.inhibitors.holding(&alert.source.category, &alert.tags).map(Hold::Inhibited)
    }

    /// An inhibitor that has just ended still holds the alerts that it has withheld, so that they can recover with it.
    fn fading_inhibitor_hold(&self, alert: &Alert, now: Time) -> Option<Hold> {
        let hold = alert.withheld.as_deref()?;
        let Hold::Inhibited(inhibitor) = hold else { return None };
        let until = *self.holds.fading.get(inhibitor)?;
        is_in_grace(until, now).then(|| hold.clone())
    }

    pub(crate) fn stop_hold(&self, alert: &Alert) -> Option<Hold> {
        let task = &alert.source.task;
        self.scripts.is_stopped(task).then(|| Hold::Stopped(task.clone()))
    }

    /// A topic also closes while its task runs, if an edit has removed its alert node.
    fn closed_topic_hold(&self, topic: &str, alert: &Alert) -> Option<Hold> {
        let is_closed = !self.topics.get(topic)?.is_open();
        is_closed.then(|| Hold::Stopped(alert.source.task.clone()))
    }
}

/// An end that is much further away than any grace period comes from a clock that was ahead.
pub(crate) fn is_in_grace(until: Time, now: Time) -> bool {
    now < until && until.saturating_sub(now) <= 2 * RELOAD_GRACE
}
