//! A member that is cut off can complete a delivery after its successor has sent a later one. It reports that when it
//! reconnects. If it does not, the receivers that it may have misled get the current state again. All other members watch for
//! that, so the correction survives the failure of any of them.

use super::Member;
use super::peers::PROBE_INTERVAL;
use crate::batches::sized_parts;
use crate::in_flight::{Loss, Notifications};
use crate::publisher::retry_until_applied;
use alerting::log::GroupKey;
use alerting::results::{Content, Outcome, PlanResult};
use catalog::Command;
use cluster::MemberId;
use cluster::gossip::DiscoveredMember;
use model::Time;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};

/// Receivers with a shorter timeout may still process a request for this long.
const ATTEMPT_TIME_MIN: Duration = Duration::from_secs(30);

/// Longer timeouts stand for none.
const ATTEMPT_TIME_MAX: Duration = Duration::from_hours(24);

/// A correction follows the end of an attempt by this much.
const CORRECTION_MARGIN: Duration = Duration::from_secs(5);

/// Members take turns, so that each sees the doubts of those before it.
const TURN: Duration = Duration::from_secs(2);

/// The revision of a doubt that no delivery makes stale. One that is recorded while the doubt is on its way proves nothing: it
/// can be the backfilled copy of an event, which the receiver drops for its key.
const NEVER_STALE: u64 = u64::MAX;

/// Watches each member that is marked as down or stalled.
pub async fn watch_late_deliveries(member: Arc<Member>) {
    // Until then, the member replays old changes.
    let _ = member.current.subscribe().wait_for(|current| *current).await;

    let mut losses = member.replicated().in_flight.subscribe();
    while let Some(loss) = losses.recv().await {
        let watcher = member.clone();
        member.host.spawn(async move {
            watcher.watch(loss).await;
            watcher.replicated().in_flight.end(loss);
        });
    }
}

impl Member {
    async fn watch(&self, loss: Loss) {
        let began = Instant::now();
        let Some(process) = self.gossiped(loss.member) else { return };

        for (attempt_time, keys) in self.by_attempt_time(loss) {
            let attempts_end = began + attempt_time;
            let reported = self.wait_until_reported(loss.member, process.about.started);
            if timeout_at(attempts_end + CORRECTION_MARGIN, reported).await.is_ok() {
                return;
            }
            self.correct(loss, &keys, attempts_end).await;
        }
    }

    /// The groups with notifications in flight, by the time after which their attempts have ended. Most attempts end long
    /// before a long timeout, so its groups are listed under the shortest time too.
    fn by_attempt_time(&self, loss: Loss) -> BTreeMap<Duration, BTreeSet<GroupKey>> {
        let mut by_receiver = BTreeMap::new();
        let mut by_time: BTreeMap<Duration, BTreeSet<GroupKey>> = BTreeMap::new();
        for key in self.replicated().in_flight.groups(loss) {
            let longest = by_receiver.entry(key.receiver).or_insert_with(|| self.attempt_time(&key));
            by_time.entry(*longest).or_default().insert(key.clone());
            by_time.entry(ATTEMPT_TIME_MIN).or_default().insert(key);
        }
        by_time
    }

    fn attempt_time(&self, key: &GroupKey) -> Duration {
        let handler = self.catalog().alerting().subscription(key.receiver).map(|to| to.handler.spec.clone());
        let timeout = handler.and_then(|handler| self.replicated().deliverer.timeout(&handler));
        timeout.unwrap_or_default().clamp(ATTEMPT_TIME_MIN, ATTEMPT_TIME_MAX)
    }

    /// Waits until a process has stopped in an orderly way, or works again. It then reports its own deliveries.
    async fn wait_until_reported(&self, id: MemberId, started: i64) {
        loop {
            // A stalled member may respond, and still die before it has reported its deliveries.
            let process = self.gossiped(id).filter(|seen| seen.about.started == started);
            if process.is_some_and(|seen| seen.left || (seen.alive && self.is_working(id))) {
                return;
            }
            limits::pulse(PROBE_INTERVAL).await;
        }
    }

    async fn correct(&self, loss: Loss, keys: &BTreeSet<GroupKey>, attempts_end: Instant) {
        let in_flight = &self.replicated().in_flight;
        let mut superseded = in_flight.undoubted(loss, attempts_end);
        superseded.retain(|key, content| {
            keys.contains(key) && self.catalog().alerting().is_superseded(key, content, Time::MAX)
        });

        let is_earlier = |id: &MemberId| *id < self.me() && self.is_seen(*id);
        let turns = self.probed_peers().into_iter().filter(is_earlier).count() as u32;
        sleep(TURN * turns).await;

        // Without quorum, this member knows neither which members are down nor what receivers have.
        if !superseded.is_empty() && self.no_quorum().is_none() && self.linearizable().await.is_ok() {
            let undoubted = in_flight.undoubted(loss, attempts_end);
            superseded.retain(|key, _| undoubted.contains_key(key));
            self.doubt_deliveries(loss.member, superseded).await;
        }
    }

    fn gossiped(&self, id: MemberId) -> Option<DiscoveredMember> {
        self.network.seen().into_iter().find(|seen| seen.about.id == id)
    }

    /// Repeats the current state, because the notifications that a member had `in_flight` may have replaced it.
    pub async fn doubt_deliveries(&self, member: MemberId, in_flight: Notifications) {
        let now = self.host.recovery.clock.wall();
        let limits = self.replicated().outbox_limits();
        let doubt = |(key, content)| PlanResult {
            key,
            at: now,
            outcome: Outcome::Uncertain(Content { revision: NEVER_STALE, ..content }),
        };
        let doubts = in_flight.into_iter().map(doubt).collect();

        for results in sized_parts(doubts, PlanResult::bytes) {
            let command = Command::RecordPlans { member, results, now, limits };
            retry_until_applied(self.membership(), command, "doubts about deliveries").await;
        }
    }
}
