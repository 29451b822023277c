//! The notifications that an owner may have had in flight when it vanished, and that may arrive after later ones.

use super::takeover::groups_of;
use crate::Alerting;
use crate::log::GroupKey;
use crate::plan::{Action, Context, Latest, plan};
use crate::results::{Content, Outcome, PlanResult};
use model::Time;
use std::collections::BTreeMap;

/// More concurrent attempts than any handler makes.
const IN_FLIGHT_MAX: usize = 64;

impl Alerting {
    /// The next notification of each group that is due in the `owned` topics.
    pub fn possibly_in_flight(&self, now: Time, owned: impl Fn(&str) -> bool) -> BTreeMap<GroupKey, Content> {
        let mut found = BTreeMap::new();
        let lanes = self.outbox.lanes.iter().filter(|((topic, _), _)| owned(topic));
        let queued = lanes.flat_map(|(_, lane)| lane.pending.iter().take(IN_FLIGHT_MAX));
        for delivery in queued.filter_map(|id| self.outbox.delivery(*id)) {
            if let Some(key) = self.key_of(&delivery).filter(|_| !alert::waits(&delivery.handler.kind)) {
                found
                    .entry(key)
                    .or_insert(Content { level: delivery.event.state.level, ..Content::default() });
            }
        }
        let context = Context { now, released: None, latest: &Latest::new() };
        let receivers = self.log.receivers().iter().filter(|(_, receiver)| owned(&receiver.topic));
        for key in receivers.flat_map(|(id, _)| groups_of(self, *id)) {
            if let Action::Send(planned) = plan(self, &key, context).action {
                found.insert(key, planned.content);
            }
        }
        found
    }

    /// Doubts those of [`Self::possibly_in_flight`] whose receivers got another level before the attempts had `ended`.
    pub fn doubt_superseded(
        &self,
        in_flight: BTreeMap<GroupKey, Content>,
        ended: Time,
        now: Time,
    ) -> Vec<PlanResult> {
        let superseded = in_flight.into_iter().filter(|(key, content)| {
            let (level, at) = self.log.get(key).sent.map(|sent| (sent.level, sent.at)).unwrap_or_default();
            level != content.level && at <= ended && self.queued(key).next().is_none()
        });
        let doubt = |(key, content)| PlanResult {
            key,
            at: now,
            outcome: Outcome::Uncertain(Content { revision: self.revision, ..content }),
        };
        superseded.map(doubt).collect()
    }
}
