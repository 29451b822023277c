//! What a member must assume when it becomes the owner of receivers. The previous owner may have sent notifications without
//! recording them.

use crate::log::{GroupKey, Has, Listing, ReceiverId, fingerprint};
use crate::plan::group::{lasting_hold, listed};
use crate::results::{Content, Outcome, PlanResult};
use crate::state::member_key;
use crate::{Alert, Alerting};
use model::{Name, Time};
use std::collections::{BTreeMap, BTreeSet};

/// The longest time that receivers are assumed to be without a working owner while alerts change.
const HANDOVER_MAX: Time = 60_000_000_000;

/// The groups of a receiver that may need something.
pub fn groups_of(state: &Alerting, receiver: ReceiverId) -> Vec<GroupKey> {
    let Some(subscription) = state.subscription(receiver) else { return Vec::new() };
    let topic = subscription.topic;
    let logged = state.log.of_receiver(receiver);
    let logged = logged
        .filter(|(_, entry)| entry.has != Has::Current || entry.listing.is_some() || entry.failure.is_some());
    let routed =
        state.groups.all().range((topic.clone(), Name::default())..).take_while(|((of, _), _)| of == topic);
    let reminded = state.topics.get(topic).filter(|_| subscription.handler.repeat.is_some());
    let reminded = reminded.into_iter().flat_map(|topic| topic.firing()).map(|(id, _)| id);
    let groups = logged.map(|(key, _)| &key.group).chain(routed.map(|((_, group), _)| group)).chain(reminded);
    let window = state.window_key(&(topic.clone(), subscription.handler.spec.id.clone()));
    groups.map(|group| GroupKey { receiver, group: group.clone() }).chain(window).collect()
}

/// Doubts the routed alerts that were due without entering the log, so that they get their recoveries: those that have just
/// ended, and those that a backfill may end before they are planned.
pub fn doubts(state: &Alerting, receivers: &BTreeSet<ReceiverId>, now: Time) -> Vec<PlanResult> {
    let Some(tree) = state.tree.as_ref().filter(|_| !receivers.is_empty()) else { return Vec::new() };
    let mut listings: BTreeMap<GroupKey, Listing> = BTreeMap::new();
    let topics = state.topics.iter().filter(|(name, _)| state.is_routed(name));
    for (topic, (id, next)) in topics.flat_map(|(name, topic)| topic.alerts().map(move |alert| (name, alert)))
    {
        let member = member_key(topic, id, next);
        let is_waiting = next.is_firing() && next.phase.routed.is_some() && state.awaits_backfill(topic, id);
        let ended = if is_waiting { now } else { next.phase.since };
        let alert = if is_waiting { Some(next.clone()) } else { just_ended(state, next) };
        let Some(alert) = alert.filter(|alert| lasting_hold(state, &member, alert, ended).is_none()) else {
            continue;
        };
        let labels = alert.routed_labels(state.severities());
        let id = fingerprint(id, &labels);
        for ((receiver, name), group) in tree.groups_of(&alert) {
            let was_due = alert.phase.first_since.saturating_add(group.timing.wait) <= ended
                && tree.muted(&group.timing, ended).is_none();
            let is_unrecorded = |key: &GroupKey| {
                (is_waiting || state.log.receivers()[&key.receiver].pruned < next.revision)
                    && !state.log.get(key).sent.is_some_and(|sent| sent.isolated)
                    && state.log.get(key).listing.as_ref().is_none_or(|listing| listing.get(id).is_none())
            };
            let keys = state.log.keys(&receiver, &name).into_iter();
            for key in keys.filter(|key| was_due && receivers.contains(&key.receiver) && is_unrecorded(key)) {
                let empty = || Listing {
                    labels: group.labels.clone(),
                    timing: group.timing.clone(),
                    alerts: Vec::new(),
                };
                listings
                    .entry(key)
                    .or_insert_with(empty)
                    .alerts
                    .push((id, listed(&member, &alert, labels.clone())));
            }
        }
    }
    let doubt = |(key, listing)| PlanResult {
        key,
        at: now,
        outcome: Outcome::Uncertain(Content::of_group(state.revision, listing)),
    };
    listings.into_iter().map(doubt).collect()
}

/// The alert in its previous phase, if that was routed and has ended recently.
fn just_ended(state: &Alerting, next: &Alert) -> Option<Alert> {
    let is_recent = state.clock.saturating_sub(next.phase.since) <= HANDOVER_MAX;
    is_recent.then(|| next.previously_routed())?
}
