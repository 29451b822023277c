//! Routed recoveries that the previous owner may have sent without recording them. The log still has their alerts as firing, so
//! the next occurrence would not page.

use crate::log::{EntryKind, GroupKey, ListedAlert, Listing, ReceiverId};
use crate::plan::group::{flush_schedule, has_later_event};
use crate::plan::{Action, Context, LatestValues, firing_alerts, plan};
use crate::record::HANDOVER_MAX;
use crate::subscription::DeliveryMode;
use crate::{Alert, AlertKey, Alerting};
use model::{Name, Time};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

struct Search<'a> {
    state: &'a Alerting,
    context: Context<'a>,
    /// When alerts recovered whose records were replaced since.
    recovered_at: BTreeMap<AlertKey, Vec<Time>>,
}

/// The listed alerts that were resolved at a flush of their group.
pub(super) fn unrecorded(
    state: &Alerting,
    receivers: &BTreeSet<ReceiverId>,
    now: Time,
) -> Vec<(GroupKey, Listing)> {
    let mut recovered_at: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (topic, record) in state.local.displaced.iter().filter(|(_, record)| !record.is_firing()) {
        let key = AlertKey::new(topic, &record.state.id.as_str().into(), record);
        recovered_at.entry(key).or_default().push(record.phase.since);
    }

    let search = Search {
        state,
        context: Context { now, released: None, latest: &LatestValues::new() },
        recovered_at,
    };
    let mut found = Vec::new();
    for receiver in receivers {
        let Some(subscription) = state.subscription(*receiver) else { continue };
        if !matches!(subscription.mode, DeliveryMode::Routed { integration, .. } if integration.send_resolved)
        {
            continue;
        }
        for (key, _) in state.log.of_receiver(*receiver) {
            found.extend(search.in_group(subscription.topic, key).map(|listing| (key.clone(), listing)));
        }
    }
    found
}

impl Search<'_> {
    fn in_group(&self, topic: &Name, key: &GroupKey) -> Option<Listing> {
        let logged = self.state.log.get(key);
        let EntryKind::Group(listing) = logged.kind() else { return None };
        let notified_at = logged.incident_notified_at();

        // An occurrence can continue under another task or topic than the listed one.
        let alerts = firing_alerts(self.state, key);
        let firing: BTreeSet<_> = alerts.iter().map(|alert| (&*alert.state.id, alert.starts())).collect();
        let has_ended = |listed: &ListedAlert| !firing.contains(&(&*listed.key.id, listed.alert.starts));
        let ended = listing.alerts.iter().filter(|(_, listed)| listed.is_confirmed && has_ended(listed));
        let mut resolved: Vec<_> =
            ended.filter_map(|entry| Some((entry, self.resolved_during(&entry.1, notified_at)?))).collect();

        // No recovery was due while another record had the same fingerprint.
        let fingerprint = |alert: &Alert| alert.fingerprint(&alert.routed_labels(self.state.severities()));
        let starts: BTreeMap<_, _> =
            alerts.iter().map(|alert| (fingerprint(alert), alert.phase.since)).collect();
        resolved.retain(|((id, _), period)| starts.get(id).is_none_or(|since| *since >= period.start));

        // A notification that is due replaces the unrecorded one, and must keep its idempotency key.
        if resolved.is_empty() || matches!(plan(self.state, key, self.context).action, Action::Send(_)) {
            return None;
        }

        let flush_after = flush_schedule(self.state, topic, key, self.context)?;
        let flushed = resolved.into_iter().filter(|(_, period)| flush_after(period.start) <= period.end);
        let alerts: Vec<_> = flushed.map(|(entry, _)| entry.clone()).collect();
        (!alerts.is_empty()).then(|| Listing { alerts, ..listing.clone() })
    }

    /// The period from a listed alert's first recovery until it last began to fire. Without a known start, it covers the whole handover.
    fn resolved_during(&self, listed: &ListedAlert, notified_at: Option<Time>) -> Option<Range<Time>> {
        let key = &listed.key;
        let now = self.context.now;

        // Until the backfill, the record can be missing or older than the listing that a rejoining member has merged.
        if self.state.awaits_backfill(&key.topic, &key.id) && !has_later_event(self.state, listed) {
            return None;
        }

        let mut recoveries = self.recovered_at.get(key).into_iter().flatten().copied();
        let first = recoveries.find(|at| Some(*at) >= notified_at);
        let Some(alert) = self.state.topics.by_key(key) else {
            return Some(first.unwrap_or(now.saturating_sub(HANDOVER_MAX))..now);
        };

        if !alert.is_firing() {
            return Some(first.unwrap_or(alert.phase.since)..now);
        }

        let fired_again = alert.phase.first_since;
        let start = first.or(alert.recovered_at()).unwrap_or(fired_again.saturating_sub(HANDOVER_MAX));
        (alert.starts() > listed.alert.starts).then_some(start..fired_again)
    }
}
