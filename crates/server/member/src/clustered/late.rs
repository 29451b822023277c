//! A member that is cut off can complete a delivery after its successor has sent a later one. It reports that when it
//! reconnects. If it does not, the receivers that it may have misled get the current state again.

use super::Member;
use super::peers::PROBE_INTERVAL;
use crate::batches::sized_parts;
use crate::publisher::retry_until_applied;
use alerting::log::GroupKey;
use alerting::results::{Content, Outcome, PlanResult};
use catalog::{Command, Duty};
use cluster::MemberId;
use model::Time;
use std::collections::btree_map::{BTreeMap, Entry};
use std::sync::Arc;
use std::time::Duration;

/// By then, an attempt with the default timeout has ended.
const CORRECTION_DELAY: Duration = Duration::from_secs(35);

/// What each watched process may have in flight, by its member and the time of its start.
pub(super) type Watched = BTreeMap<(MemberId, i64), BTreeMap<GroupKey, Content>>;

impl Member {
    /// Call this before a member is marked as down or stalled, while it still owns its receivers. Retries of that
    /// proposal share one watch, so that receivers get one correction.
    pub(super) fn watch_late_deliveries(self: &Arc<Self>, id: MemberId) {
        let gossiped =
            move |member: &Member| member.network.seen().into_iter().find(|seen| seen.about.id == id);
        let catalog = self.catalog();

        // An outdated cluster has no deliveries in flight.
        let Some(before) = gossiped(self).filter(|seen| !seen.left && !catalog.is_outdated()) else {
            return;
        };

        let owned = |topic: &str| catalog.is_owner(id, Duty::Topic(topic));
        let in_flight = catalog.alerting().possibly_in_flight(self.host.recovery.clock.wall(), owned);
        let process = (id, before.about.started);
        match self.late_deliveries.lock().entry(process) {
            Entry::Occupied(mut watched) => return watched.get_mut().extend(in_flight),
            Entry::Vacant(unwatched) => unwatched.insert(in_flight),
        };

        let member = self.clone();
        self.host.spawn(async move {
            // A stalled member may respond, and still die before it has reported its deliveries.
            let has_returned = || {
                gossiped(&member).is_some_and(|seen| seen.alive && seen.about.started == before.about.started)
                    && member.is_working(id)
            };
            let returned = async {
                while !has_returned() {
                    limits::pulse(PROBE_INTERVAL).await;
                }
            };

            let is_gone = tokio::time::timeout(CORRECTION_DELAY, returned).await.is_err();
            let mut in_flight = member.late_deliveries.lock().remove(&process).unwrap_or_default();

            // Without quorum, this member knows neither which members are down nor what receivers have.
            if is_gone && member.no_quorum().is_none() {
                in_flight.retain(|key, content| {
                    member.catalog().alerting().is_superseded(key, content, Time::MAX)
                });
                member.doubt_deliveries(id, in_flight).await;
            }
        });
    }

    /// Repeats the current state, because the notifications that a member had `in_flight` may have replaced it.
    pub async fn doubt_deliveries(&self, member: MemberId, in_flight: BTreeMap<GroupKey, Content>) {
        let now = self.host.recovery.clock.wall();
        let limits = self.replicated().outbox_limits();
        let revision = self.catalog().alerting().revision;
        let doubt = |(key, content)| PlanResult {
            key,
            at: now,
            outcome: Outcome::Uncertain(Content { revision, ..content }),
        };
        let doubts = in_flight.into_iter().map(doubt).collect();

        for results in sized_parts(doubts, PlanResult::bytes) {
            let command = Command::RecordPlans { member, results, now, limits };
            retry_until_applied(self.membership(), command, "doubts about deliveries").await;
        }
    }
}
