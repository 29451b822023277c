//! Converts the groups of the routing tree into entries of the log, with the same incident keys. Notifications that are queued stay
//! queued, and count as delivered.

use super::last_delivery;
use crate::queued_groups;
use crate::records::{Group, Membership, Records, Routed, Topic};
use alert_types::incident::Incident;
use alert_types::{EventKey, RECEIVER_PREFIX};
use alerting::log::{ListedAlert, Listing, LogEntry, fingerprint};
use alerting::{AlertKey, Facts};
use model::{Level, Name, Time};
use routing::{RoutedAlert, Timing};
use std::collections::BTreeMap;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// An alert in a group.
struct Member<'a> {
    key: &'a EventKey,
    routed: &'a Routed,
    membership: &'a Membership,
}

/// One group of one receiver.
struct OldGroup<'a> {
    /// The receiver's topic.
    topic: &'a Topic,
    /// The name of that topic.
    name: &'a Name,
    /// Alertmanager's `groupKey`.
    key: &'a Name,
    timing: Timing,
    /// The alerts whose recoveries the receiver needs.
    open: Vec<(u64, ListedAlert)>,
    /// The time of the last flush, if the group has changed since. Its next flush then keeps its time.
    changed_since: Option<Time>,
}

/// `keys` has the topic of each receiver with the key of each of its groups.
pub(super) fn convert(records: &Records, keys: &[EventKey], facts: &mut Facts) {
    let Some(default_timing) = facts.tree.as_ref().map(|tree| tree.routes.root.timing.clone()) else {
        return;
    };
    let members = members_by_group(records);

    for (name, key) in keys {
        let Some(topic) = records.topics.get(name) else { continue };
        let id = xxh3_64_with_seed(key.as_bytes(), xxh3_64(&name.as_bytes()[RECEIVER_PREFIX.len()..]));
        let stored = records.groups.get(&id);
        let members = members.get(&id).map_or_default(Vec::as_slice);

        let open = members.iter().filter(|member| member.membership.open);
        let open =
            open.map(|member| listed(facts, member.key, &member.routed.alert, member.membership.listed));
        let changed = stored
            .filter(|group| group.was_flushed && members.iter().any(|member| is_news(facts, group, member)));
        let group = OldGroup {
            topic,
            name,
            key,
            timing: stored.map_or(&default_timing, |group| &group.timing).clone(),
            open: open.collect(),
            changed_since: changed.map(|group| group.due.saturating_sub(group.timing.interval)),
        };

        for integration in topic.handlers() {
            group.convert(&integration.spec.id, facts);
        }
    }
}

fn members_by_group(records: &Records) -> BTreeMap<u64, Vec<Member<'_>>> {
    let mut members: BTreeMap<u64, Vec<Member<'_>>> = BTreeMap::new();
    for (key, alerts) in &records.routed {
        for routed in alerts {
            for membership in &routed.memberships {
                members.entry(membership.group).or_default().push(Member { key, routed, membership });
            }
        }
    }
    members
}

/// Whether a group's next flush has a recovery or a new alert to report.
fn is_news(facts: &Facts, group: &Group, member: &Member<'_>) -> bool {
    if member.membership.open {
        return member.routed.alert.ends.is_some();
    }

    let (topic, id) = member.key;
    let Some(alert) = facts.topics.latest(topic, id) else { return false };
    let inhibiting_rule =
        facts.tree_of(topic, alert).and_then(|tree| facts.groups.inhibiting(tree, alert, |_| true));
    facts.topic_hold(topic, alert, group.due).is_none() && inhibiting_rule.is_none()
}

fn listed(
    facts: &Facts,
    (topic, id): &EventKey,
    alert: &RoutedAlert,
    is_confirmed: bool,
) -> (u64, ListedAlert) {
    let task = facts.topics.latest(topic, id).map_or_default(|record| record.source.task.clone());
    let key = AlertKey { topic: topic.clone(), id: id.clone(), task };
    let listed = ListedAlert {
        key,
        alert: RoutedAlert { ends: None, ..alert.clone() },
        recoverable: true,
        is_confirmed,
    };
    (fingerprint(id, &alert.labels), listed)
}

impl OldGroup<'_> {
    fn convert(&self, integration: &Name, facts: &mut Facts) {
        let Some(key) = facts.log.key(self.name, integration, self.key) else { return };
        let sent = self.topic.last_sent(self.key, integration);
        let queued = Vec::from_iter(facts.outbox.pending(self.name, integration, self.key));
        let is_isolated = facts.mode().is_isolated();

        let mut listing = Listing::new(self.topic.tags_of(self.key), self.timing.clone());
        listing.include(self.open.clone());
        if is_isolated && !queued.is_empty() {
            // The queue of an isolated member may never be delivered.
            let alerts = queued.iter().flat_map(|delivery| queued_groups::decode(&delivery.event).alerts);
            listing.include(alerts.map(|(key, alert)| listed(facts, &key, &alert, false)).collect());
            listing.doubt();
        }
        if queued.is_empty() && sent.is_none_or(|sent| sent.level == Level::Ok) {
            listing.doubt();
        }

        if !listing.alerts.is_empty() {
            listing.incident = Incident::OF_VERSION_3;
        } else if !is_isolated {
            // Only a rejoin needs the entry of a closed group.
            if let Some(closed) = sent {
                facts.log.note_pruned(key.receiver, closed.index);
            }
            return;
        }

        let converted = LogEntry {
            sent: sent.map(last_delivery),
            listing: Some(Box::new(listing)),
            since: self.changed_since,
            ..LogEntry::default()
        };
        facts.log.edit(&key, |entry| *entry = converted);
    }
}
