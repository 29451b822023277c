//! A task that starts continues from the alerts that stopped tasks have left in its topic. Its node *claims* such an alert with
//! its first point for that ID. By then the other task may run again, or the alert may have ended.

use crate::record::Source;
use crate::resets::Reset;
use crate::{Alert, AlertKey, Facts};
use model::{Event, Level, Name};
use std::sync::Arc;

/// A node follows its first topic.
fn key_of_node(event: &Event) -> Option<AlertKey> {
    Some(AlertKey::of_event(event.topics.first()?, &event.state.id.as_str().into(), event))
}

impl Facts {
    /// Gives an alert of a stopped task to the node that has continued from its level, and may never repeat it.
    pub(super) fn inherit(&mut self, event: &Event) {
        let id = Name::from(event.state.id.as_str());
        let known = event.topics.last().map_or_default(|topic| self.topics.with_id(topic, &id));
        let left =
            known.iter().rfind(|alert| alert.is_firing() && self.scripts.is_stopped(&alert.source.task));
        let Some(old) = left.map(|alert| alert.source.clone()) else { return };
        let new =
            Arc::new(Source { task: event.task.clone(), node: event.node.clone(), ..Source::clone(&old) });
        self.transfer(&id, &new, |_, alert| alert.source == old);
    }

    /// Whether a node has claimed an alert that [`Self::inherit`] has not given to it.
    pub(super) fn is_refused_claim(&self, event: &Event) -> bool {
        // Other restoring events have no time.
        event.state.time != 0 && !self.has_own_alert(event)
    }

    /// The node would otherwise never report the level that it has continued from.
    pub(super) fn reset_claimant(&mut self, claim: &Event) {
        if let Some(key) = key_of_node(claim) {
            self.resets.put(key, Reset::to(None, claim.state.time, self.revision));
        }
    }

    /// Skips the recovery of a node that has not got its reset yet, if it would close the incident of another task.
    pub(super) fn skip_foreign_recovery(&mut self, event: &Event) -> bool {
        if event.state.level != Level::Ok || self.resets.all().is_empty() {
            return false;
        }

        let Some(key) = key_of_node(event) else { return false };
        let is_firing_in = |topic: &Name| self.topics.with_id(topic, &key.id).iter().any(Alert::is_firing);
        let is_foreign = self.resets.all().get(&key).is_some_and(|reset| reset.level == Level::Ok)
            && !self.has_own_alert(event)
            && event.topics.iter().any(is_firing_in);

        if is_foreign {
            self.resets.clear_alert(&key);
        }
        is_foreign
    }

    /// Whether the event's task has a firing record in one of its topics.
    fn has_own_alert(&self, event: &Event) -> bool {
        let record = |topic: &Name| self.topics.alert(topic, &event.state.id, &event.task);
        event.topics.iter().filter_map(record).any(Alert::is_firing)
    }

    /// Gives the chosen records of an alert to a source, in the topics where that has none.
    pub(super) fn transfer(
        &mut self,
        id: &Name,
        to: &Arc<Source>,
        is_chosen: impl Fn(&Name, &Alert) -> bool,
    ) {
        let topics = self.topics.iter().filter(|(name, topic)| {
            !topic.is_stopped()
                && topic.with_id(id).iter().any(|alert| is_chosen(name, alert))
                && self.topics.alert(name, id, &to.task).is_none()
        });

        for topic in topics.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            self.edit_alerts(&topic, id, |alerts| {
                for alert in alerts.iter_mut().filter(|alert| is_chosen(&topic, alert)) {
                    alert.source = to.clone();
                }
            });
        }
    }
}
