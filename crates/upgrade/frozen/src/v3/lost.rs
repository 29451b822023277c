//! Deliveries that do not arrive, as people see them with their alerts.

use super::*;

impl Machine<'_> {
    /// Gives up a delivery. `error` is the failure of the last attempt, if it was not reported before.
    pub(crate) fn give_up(&mut self, id: DeliveryId, reason: DropReason, error: Option<&String>) -> Outcome {
        let dropped = self.outbox.drop_delivery(id, reason);
        let mut dropped: Vec<Dropped> = dropped.into_iter().collect();
        if let (Some(dropped), Some(error)) = (dropped.first_mut(), error) {
            dropped.error.clone_from(error);
        }
        self.note_lost(&dropped);
        Outcome::Dropped(dropped)
    }

    /// Notes deliveries that were given up with the changes of their alerts.
    pub(crate) fn note_lost(&mut self, dropped: &[Dropped]) {
        for one @ Dropped { topic, handler, reason, event, error, .. } in dropped {
            self.note_undelivered(one);
            let (topic, handler, error) = (topic.clone(), handler.clone(), error.clone());
            let lost = Lost { topic, handler, count: 1, reason: *reason, error };
            if lost.topic.starts_with(RECEIVER_PREFIX) {
                // The history has no groups of the routing tree, only their alerts.
                for ((topic, id), _) in rows::decode(event).alerts {
                    self.history.lose(&id, &topic, Time::MAX, lost.clone());
                }
            } else {
                self.history.lose(&event.state.id, &one.topic, event.state.time, lost);
            }
        }
        // Only now, because a dropped recovery needs the log entry of the failure.
        dropped.iter().for_each(|one| self.prune_log(&one.topic, &one.event.state.id.as_str().into()));
    }
}
