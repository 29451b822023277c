//! The notifications that an owner may have had in flight when it vanished or a member rejoined. Their order of arrival is unknown.

use super::takeover::groups_of;
use crate::Alerting;
use crate::log::GroupKey;
use crate::plan::{Action, Context, LatestValues, plan};
use crate::results::Content;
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
            if !alert_types::waits(&delivery.handler.kind)
                && let Some(key) = self.key_of(&delivery)
            {
                found
                    .entry(key)
                    .or_insert(Content { level: delivery.event.state.level, ..Content::default() });
            }
        }

        let context = Context { now, released: None, latest: &LatestValues::new() };
        let receivers = self.log.receivers().iter().filter(|(_, receiver)| owned(&receiver.topic));
        for key in receivers.flat_map(|(id, _)| groups_of(self, *id)) {
            if let Action::Send(planned) = plan(self, &key, context).action {
                found.insert(key, planned.content);
            }
        }
        found
    }

    /// Whether the receiver of a notification that was in flight got another level before its attempt had `ended`.
    pub fn is_superseded(&self, key: &GroupKey, content: &Content, ended: Time) -> bool {
        let (level, at) = self.log.get(key).sent.map_or_default(|sent| (sent.level, sent.at));
        level != content.level && at <= ended && !self.has_queued(key)
    }

    /// Whether the cluster has sent another level since a member was isolated. The backfill does not correct that: it repeats
    /// the member's notification under a key that the receiver may have seen.
    pub fn is_contradicted(&self, key: &GroupKey, content: &Content, fork: u64) -> bool {
        self.log.get(key).sent.is_some_and(|sent| sent.index > fork && sent.level != content.level)
    }
}
