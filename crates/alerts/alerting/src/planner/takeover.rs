//! What a member must assume when it becomes the owner of receivers. The previous owner may have sent notifications without
//! recording them.

mod recoveries;

use crate::log::{EntryKind, GroupKey, KnownLevel, Listing, LogEntry, ReceiverId, listed};
use crate::plan::group::{is_acknowledged, next_flush};
use crate::record::HANDOVER_MAX;
use crate::results::{Content, Outcome, PlanResult};
use crate::subscription::DeliveryMode;
use crate::{Alert, AlertKey, Alerting, Hold, HoldScope};
use alert_types::incident::{Acknowledgement, Incident};
use model::{Name, Time};
use routing::Timing;
use std::collections::{BTreeMap, BTreeSet};

/// The groups of a receiver that may need something.
pub fn groups_of(state: &Alerting, receiver: ReceiverId) -> Vec<GroupKey> {
    let Some(subscription) = state.subscription(receiver) else { return Vec::new() };
    let topic = subscription.topic;
    let key_of = |group: &Name| GroupKey { receiver, group: group.clone() };
    let mut keys = Vec::new();

    for (key, entry) in state.log.of_receiver(receiver) {
        let is_settled = matches!(entry.kind(), EntryKind::Handler { has: KnownLevel::Current, .. })
            && entry.failure.is_none();
        if !is_settled {
            keys.push(key.clone());
        }
    }

    keys.extend(state.groups.of_receiver(topic).map(key_of));

    let firing = state.topics.get(topic).into_iter().flat_map(|topic| topic.firing()).map(|(id, _)| id);
    if subscription.handler.repeat.is_some() {
        keys.extend(firing.map(key_of));
    } else {
        keys.extend(firing.filter(|id| state.is_shared(topic, id)).map(key_of));
    }

    keys.extend(state.window_key(&(topic.clone(), subscription.handler.spec.id.clone())));
    keys
}

/// The results that make up for what the previous owner may have sent.
pub fn doubts(state: &Alerting, receivers: &BTreeSet<ReceiverId>, now: Time) -> Vec<PlanResult> {
    let mut doubts = routed_doubts(state, receivers, now);
    for (key, entry) in receivers.iter().flat_map(|receiver| state.log.of_receiver(*receiver)) {
        if has_replaced_catch_up(state, key, entry) {
            let content = Content { revision: state.revision, ..Content::default() };
            doubts.push(PlanResult { key: key.clone(), at: now, outcome: Outcome::Uncertain(content) });
        }
    }
    doubts
}

/// Whether a handler's next event takes back a catch-up that the log lacks. If the receiver refused that event, it would seem
/// to be up to date.
fn has_replaced_catch_up(state: &Alerting, key: &GroupKey, entry: &LogEntry) -> bool {
    let KnownLevel::Level(logged) = entry.has else { return false };
    let Some(next) = state.queued(key).next() else { return false };
    !alert_types::waits(&next.handler.kind)
        && next.event.state.level == logged
        && next.previous_level != logged
}

/// Doubts the routed alerts that were due without entering the log, so that they get their recoveries: those that have just
/// ended, and those that a hold now keeps from being sent again. Also doubts acknowledgements and recoveries that were due.
fn routed_doubts(state: &Alerting, receivers: &BTreeSet<ReceiverId>, now: Time) -> Vec<PlanResult> {
    let Some(tree) = &state.tree else { return Vec::new() };
    if receivers.is_empty() {
        return Vec::new();
    }

    let mut listings: BTreeMap<GroupKey, Listing> =
        receivers.iter().flat_map(|receiver| due_acknowledgements(state, *receiver)).collect();
    for (key, listing) in recoveries::unrecorded(state, receivers, now) {
        listings.entry(key).and_modify(|doubt| doubt.alerts.clone_from(&listing.alerts)).or_insert(listing);
    }

    for candidate in candidates(state, now) {
        let labels = candidate.alert.routed_labels(state.severities());
        let id = candidate.alert.fingerprint(&labels);

        for ((receiver, name), group) in tree.groups_of(&candidate.alert) {
            for key in state.log.keys(&receiver, &name) {
                let may_have_been_sent = receivers.contains(&key.receiver)
                    && candidate.is_unrecorded(state, &key, id)
                    && candidate.was_due(state, &key, &group.timing, now);
                if !may_have_been_sent {
                    continue;
                }

                // The notification may have opened a further incident.
                let incident = state.log.get(&key).incident().paged();
                let empty =
                    || Listing { incident, ..Listing::new(group.labels.clone(), group.timing.clone()) };
                let listing = listings.entry(key).or_insert_with(empty);
                listing.alerts.push((id, listed(&candidate.key, &candidate.alert, labels.clone())));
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
    let Some(last) = entry.incident_notified_at() else { return after_wait };
    after_wait.min(next_flush(last.saturating_add(timing.interval), timing.interval, alert.phase.since))
}

/// Doubts the acknowledgements that were due without entering the log, so that the next alert opens another incident.
fn due_acknowledgements(state: &Alerting, receiver: ReceiverId) -> Vec<(GroupKey, Listing)> {
    let mode = state.subscription(receiver).map(|subscription| subscription.mode);
    if !matches!(mode, Some(DeliveryMode::Routed { integration, .. }) if integration.send_acknowledged) {
        return Vec::new();
    }

    let mut doubts = Vec::new();
    for (key, entry) in state.log.of_receiver(receiver) {
        let EntryKind::Group(listing) = entry.kind() else { continue };
        if listing.alerts.is_empty() || listing.incident.may_be_acknowledged() {
            continue;
        }

        if listing.alerts.iter().all(|(_, listed)| is_acknowledged(state, listed)) {
            let mut doubt = Listing::new(listing.labels.clone(), listing.timing.clone());
            doubt.incident = Incident { acknowledgement: Acknowledgement::Unknown, ..listing.incident };
            doubts.push((key.clone(), doubt));
        }
    }
    doubts
}

/// A routed alert that the plan will not send again.
struct Candidate<'a> {
    key: AlertKey,
    alert: Alert,
    /// The record of its next phase.
    end: Option<&'a Alert>,
}

impl Candidate<'_> {
    /// Whether the log shows no sign that a group's receiver got the alert.
    fn is_unrecorded(&self, state: &Alerting, group: &GroupKey, fingerprint: u64) -> bool {
        let entry = state.log.get(group);
        let may_be_pruned =
            self.end.is_some_and(|end| state.log.receivers()[&group.receiver].pruned >= end.revision);
        // A merge accounts only for the alerts that the rejoin affects. Its end marks them as pruned.
        let is_affected = state.rejoins.get(&self.key.topic, &self.key.id).is_some();
        let is_merged = is_affected && entry.sent.is_some_and(|sent| sent.isolated);
        let is_listed = entry.listed_alert(fingerprint).is_some();

        !(may_be_pruned || is_merged || is_listed)
    }

    /// Whether the previous owner had cause to notify a group's receiver of the alert.
    fn was_due(&self, state: &Alerting, group: &GroupKey, timing: &Timing, now: Time) -> bool {
        let since = self.alert.phase.since;
        let until = self.end.map_or(now, |end| end.phase.since);
        let due = earliest_notification(&self.alert, timing, state.log.get(group));

        // If the clocks disagree, nobody knows how long the alert has waited.
        let may_have_waited = due <= until || until < since.max(self.alert.phase.first_since);
        if !may_have_waited {
            return false;
        }

        let was_unheld =
            |at| state.route_hold(timing, at).is_none() && !was_held(state, &self.key, &self.alert, at, now);
        was_unheld(until) || (is_recent(state, due) && was_unheld(due.max(since)))
    }
}

fn candidates(state: &Alerting, now: Time) -> Vec<Candidate<'_>> {
    let mut found = Vec::new();
    for (name, topic) in state.topics.iter().filter(|(name, _)| state.is_routed(name)) {
        for (id, record) in topic.alerts() {
            let key = AlertKey::new(name, id, record);
            if let Some(alert) = just_ended(state, record) {
                found.push(Candidate { key: key.clone(), alert, end: Some(record) });
            }
            if may_be_newly_held(state, name, record, now) {
                found.push(Candidate { key, alert: record.clone(), end: None });
            }
        }
    }

    for (topic, record) in state.local.displaced.iter().filter(|(topic, _)| state.is_routed(topic)) {
        if let Some(alert) = just_ended(state, record) {
            let key = AlertKey::new(topic, &record.state.id.as_str().into(), record);
            found.push(Candidate { key, alert, end: Some(record) });
        }
    }
    found
}

/// The alert in its previous phase, if that was routed and has ended recently.
fn just_ended(state: &Alerting, next: &Alert) -> Option<Alert> {
    if is_recent(state, next.phase.since) { next.previously_routed() } else { None }
}

/// Whether a routed alert is held for a reason that may have come after its notification.
fn may_be_newly_held(state: &Alerting, topic: &str, alert: &Alert, now: Time) -> bool {
    if !alert.is_firing() || alert.phase.routed.is_none() {
        return false;
    }

    let hold = state.hold(HoldScope::GroupPlan, topic, alert, now);
    matches!(hold, Some(Hold::Unconfirmed | Hold::Acknowledged | Hold::Silenced(_)))
}

/// Only silences and acknowledgements have times. Other holds count as they are now.
fn was_held(state: &Alerting, key: &AlertKey, alert: &Alert, at: Time, now: Time) -> bool {
    // An acknowledgement that seems older than its alert has the time of another clock, and may be as late as now. It can also
    // come from a higher level.
    let higher = alert.previous.as_deref().filter(|previous| previous.level > alert.level());
    let earliest = higher.unwrap_or(&alert.phase).since;
    let latest = |time| if time < earliest { now } else { time };
    let then = Alert { ack: alert.ack.clone().filter(|ack| latest(ack.time) <= at), ..alert.clone() };
    state.hold(HoldScope::Tree, &key.topic, &then, at).is_some()
}

fn is_recent(state: &Alerting, time: Time) -> bool {
    state.clock.saturating_sub(time) <= HANDOVER_MAX
}
