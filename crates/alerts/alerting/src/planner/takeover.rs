//! What a member must assume when it becomes the owner of receivers. The previous owner may have sent notifications without
//! recording them.

mod recoveries;

use crate::displaced::HANDOVER_MAX;
use crate::log::{GroupKey, Has, Listing, LogEntry, MemberKey, ReceiverId, fingerprint};
use crate::plan::group::{hold, is_acknowledged, lasting_hold, listed, next_flush};
use crate::results::{Content, Outcome, PlanResult};
use crate::state::member_key;
use crate::subscription::Mode;
use crate::{Alert, Alerting, Hold};
use alert_types::incident::{Acknowledgement, Incident};
use model::{Name, Time};
use routing::Timing;
use std::collections::{BTreeMap, BTreeSet};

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
/// ended, and those that a hold now keeps from being sent again. Also doubts acknowledgements and recoveries that were due.
pub fn doubts(state: &Alerting, receivers: &BTreeSet<ReceiverId>, now: Time) -> Vec<PlanResult> {
    let Some(tree) = state.tree.as_ref().filter(|_| !receivers.is_empty()) else { return Vec::new() };
    let mut listings: BTreeMap<GroupKey, Listing> =
        receivers.iter().flat_map(|receiver| due_acknowledgements(state, *receiver)).collect();
    for (key, listing) in recoveries::unrecorded(state, receivers, now) {
        listings.entry(key).and_modify(|doubt| doubt.alerts.clone_from(&listing.alerts)).or_insert(listing);
    }

    for Candidate { member, alert, end } in candidates(state, now) {
        let labels = alert.routed_labels(state.severities());
        let id = fingerprint(&member.id, &labels);
        for ((receiver, name), group) in tree.groups_of(&alert) {
            let until = end.map_or(now, |end| end.phase.since);
            let was_free =
                |at| tree.muted(&group.timing, at).is_none() && !was_held(state, &member, &alert, at, now);
            let was_due = |key: &GroupKey| {
                let due = earliest_notification(&alert, &group.timing, state.log.get(key));
                // Another member's clock, or one that was set back, does not tell how long the alert has waited.
                let has_waited = due <= until || until < alert.phase.since;
                has_waited
                    && (was_free(until) || is_recent(state, due) && was_free(due.max(alert.phase.since)))
            };

            let is_unrecorded = |key: &GroupKey| {
                end.is_none_or(|end| state.log.receivers()[&key.receiver].pruned < end.revision)
                    && !state.log.get(key).sent.is_some_and(|sent| sent.isolated)
                    && state.log.get(key).listing.as_ref().is_none_or(|listing| listing.get(id).is_none())
            };

            let keys = state.log.keys(&receiver, &name).into_iter();
            for key in
                keys.filter(|key| receivers.contains(&key.receiver) && is_unrecorded(key) && was_due(key))
            {
                // The notification may have opened a further incident.
                let incident = state.log.get(&key).incident().paged();
                let empty =
                    || Listing { incident, ..Listing::new(group.labels.clone(), group.timing.clone()) };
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

/// An open incident is notified at its next flush, even before an alert's `group_wait` has passed.
fn earliest_notification(alert: &Alert, timing: &Timing, entry: &LogEntry) -> Time {
    let after_wait = alert.phase.first_since.saturating_add(timing.wait);
    let Some(last) = entry.notified_at().filter(|_| !entry.listed().is_empty()) else { return after_wait };
    after_wait.min(next_flush(last.saturating_add(timing.interval), timing.interval, alert.phase.since))
}

/// Doubts the acknowledgements that were due without entering the log, so that the next alert opens another incident.
fn due_acknowledgements(state: &Alerting, receiver: ReceiverId) -> Vec<(GroupKey, Listing)> {
    let mode = state.subscription(receiver).map(|subscription| subscription.mode);
    if !matches!(mode, Some(Mode::Routed(integration)) if integration.send_acknowledged) {
        return Vec::new();
    }

    let unacknowledged =
        state.log.of_receiver(receiver).filter(|(_, entry)| !entry.incident().may_be_acknowledged());
    let doubts = unacknowledged.filter_map(|(key, entry)| {
        let listing = entry.listing.as_deref().filter(|listing| !listing.alerts.is_empty())?;
        let incident = Incident { acknowledgement: Acknowledgement::Unknown, ..listing.incident };
        let doubt = Listing { incident, ..Listing::new(listing.labels.clone(), listing.timing.clone()) };
        listing.alerts.iter().all(|(_, listed)| is_acknowledged(state, listed)).then(|| (key.clone(), doubt))
    });
    doubts.collect()
}

/// A routed alert that the plan will not send again.
struct Candidate<'a> {
    member: MemberKey,
    alert: Alert,
    /// The record of its next phase.
    end: Option<&'a Alert>,
}

fn candidates(state: &Alerting, now: Time) -> Vec<Candidate<'_>> {
    let topics = state.topics.iter().filter(|(name, _)| state.is_routed(name));
    let mut found = Vec::new();
    for (topic, (id, record)) in topics.flat_map(|(name, topic)| topic.alerts().map(move |one| (name, one))) {
        let member = member_key(topic, id, record);
        let held = just_held(state, &member, record, now).map(|alert| (alert, None));
        let both = just_ended(state, record).map(|alert| (alert, Some(record))).into_iter().chain(held);
        found.extend(both.map(|(alert, end)| Candidate { member: member.clone(), alert, end }));
    }

    for (topic, record) in state.displaced.iter().filter(|(topic, _)| state.is_routed(topic)) {
        let member = member_key(topic, &record.state.id.as_str().into(), record);
        found.extend(just_ended(state, record).map(|alert| Candidate { member, alert, end: Some(record) }));
    }
    found
}

/// The alert in its previous phase, if that was routed and has ended recently.
fn just_ended(state: &Alerting, next: &Alert) -> Option<Alert> {
    is_recent(state, next.phase.since).then(|| next.previously_routed())?
}

/// The alert, if it is routed, and held for a reason that may have come after its notification.
fn just_held(state: &Alerting, key: &MemberKey, alert: &Alert, now: Time) -> Option<Alert> {
    let is_held = || {
        matches!(
            hold(state, key, alert, now),
            Some(Hold::Unconfirmed | Hold::Acknowledged | Hold::Silenced(_))
        )
    };
    (alert.is_firing() && alert.phase.routed.is_some() && is_held()).then(|| alert.clone())
}

/// Only silences and acknowledgements have times. Other holds count as they are now.
fn was_held(state: &Alerting, key: &MemberKey, alert: &Alert, at: Time, now: Time) -> bool {
    // An acknowledgement that seems older than its alert has the time of another clock, and may be as late as now.
    let latest = |time| if time < alert.phase.since { now } else { time };
    let then = Alert { ack: alert.ack.clone().filter(|ack| latest(ack.time) <= at), ..alert.clone() };
    lasting_hold(state, key, &then, at).is_some()
}

fn is_recent(state: &Alerting, time: Time) -> bool {
    state.clock.saturating_sub(time) <= HANDOVER_MAX
}
