//! Compares the alerts of a routed group with those that a receiver was last notified of.

use crate::groups::{Group, GroupName};
use crate::local::holds::GroupRecoveries;
use crate::log::{EntryKind, GroupKey, ListedAlert, LogEntry};
use crate::plan::Context;
use crate::record::Origin;
use crate::record::has_prometheus_alerts;
use crate::rejoin::MemberMode;
use crate::scripts::TaskState;
use crate::{Alert, AlertKey, Alerting, Hold, HoldScope};
use alert_types::EventKey;
use model::{Level, Name, TagSet};
use routing::Timing;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The group beside its log entry. Both maps are by fingerprint.
pub(super) struct Survey<'a> {
    pub current: BTreeMap<u64, CurrentAlert<'a>>,
    pub former: BTreeMap<u64, FormerAlert<'a>>,
    pub entry: &'a LogEntry,
    pub labels: &'a TagSet,
    pub timing: &'a Timing,
    pub state: &'a Alerting,
    pub context: Context<'a>,
}

/// A firing alert of the group.
pub(super) struct CurrentAlert<'a> {
    pub key: &'a AlertKey,
    pub alert: &'a Alert,
    pub labels: TagSet,
    pub hold: Option<Hold>,
    /// The alert as the receiver's last notification listed it.
    pub listed: Option<&'a ListedAlert>,
}

/// An alert that the receiver has, and that is no longer in the group with those labels.
pub(super) struct FormerAlert<'a> {
    pub listed: Cow<'a, ListedAlert>,
    pub fate: Fate<'a>,
}

pub(super) enum Fate<'a> {
    /// The alert is firing, so ending it would be a false recovery. Without a hold, an edit or a higher level
    /// has routed it elsewhere.
    Firing(Option<Hold>),
    /// With the alert's next state, unless its topic has forgotten it.
    Ended(Option<&'a Alert>),
    /// The alert's rule sends no recoveries.
    EndedSilently,
}

impl<'a> Survey<'a> {
    /// `None` if the group has no firing alert and no log entry.
    pub fn of(state: &'a Alerting, topic: &Name, key: &GroupKey, context: Context<'a>) -> Option<Survey<'a>> {
        let name = (topic.clone(), key.group.clone());
        let group = state.groups.all().get(&name);
        let entry = state.log.get(key);
        let (labels, timing) = match group {
            Some(group) => (&group.labels, &group.timing),
            None => logged_definition(state, &name, entry)?,
        };

        let current = match group {
            Some(group) => current_alerts(state, group, entry, context),
            None => BTreeMap::new(),
        };

        let mut former = BTreeMap::new();
        for (id, listed) in entry.listed() {
            if !current.contains_key(id) {
                let fate = fate(state, group, listed, context);
                former.insert(*id, FormerAlert { listed: as_known(state, listed), fate });
            }
        }

        Some(Survey { current, former, entry, labels, timing, state, context })
    }

    /// One for each held alert.
    pub fn holds(&self) -> Vec<Hold> {
        let current = self.current.values().filter_map(|current| current.hold.clone());
        let former = self.former_firing().filter_map(|(_, hold)| hold.clone());
        current.chain(former).collect()
    }

    /// See [`Plan::awaited`](crate::plan::Plan::awaited).
    pub fn awaited(&self) -> Vec<EventKey> {
        let former = self.former_firing().map(|(listed, _)| listed.key.event_key());
        let unconfirmed = self.current.values().filter(|current| current.hold == Some(Hold::Unconfirmed));
        former.chain(unconfirmed.map(|current| current.alert.source_key())).collect()
    }

    pub fn has_unheld(&self) -> bool {
        self.current.values().any(|current| current.hold.is_none())
    }

    /// The firing alerts that the receiver has, each with its hold.
    pub fn still_listed(&self) -> impl Iterator<Item = (&ListedAlert, &Option<Hold>)> {
        let current = self.current.values().filter_map(|current| Some((current.listed?, &current.hold)));
        current.chain(self.former_firing())
    }

    pub fn former_firing(&self) -> impl Iterator<Item = (&ListedAlert, &Option<Hold>)> {
        self.former.values().filter_map(|former| match &former.fate {
            Fate::Firing(hold) => Some((&*former.listed, hold)),
            Fate::Ended(_) | Fate::EndedSilently => None,
        })
    }

    /// Whether the next notification lists a firing alert.
    pub fn has_firing(&self) -> bool {
        self.has_unheld()
            || self
                .still_listed()
                .any(|(listed, _)| !self.state.may_have_recovered_elsewhere(&listed.key, self.context.now))
    }

    /// An isolated member cannot know the group's other alerts, so it reports recoveries without closing the group.
    pub fn is_kept_open(&self) -> bool {
        self.state.mode().is_isolated() && !self.has_firing()
    }

    pub fn recoveries(&self) -> GroupRecoveries {
        let has_new_recovery = self.former.values().any(|former| self.is_new_recovery(former));
        let has_doubtful_alert = self
            .still_listed()
            .any(|(listed, hold)| !listed.is_confirmed && *hold == Some(Hold::Unconfirmed));

        GroupRecoveries {
            is_kept_open: self.is_kept_open(),
            has_new_recovery,
            has_unheld_alert: self.has_unheld(),
            has_doubtful_alert,
        }
    }

    /// Whether an alert has ended that the last notification listed as firing, or left out while it was firing.
    fn is_new_recovery(&self, former: &FormerAlert<'_>) -> bool {
        let Fate::Ended(next) = former.fate else { return false };
        let has_ended_since =
            next.zip(self.entry.sent).is_some_and(|(next, sent)| next.phase.since > sent.time);
        former.listed.is_confirmed || has_ended_since
    }

    /// Whether all alerts are received ones, or those of rule groups.
    pub fn is_prometheus(&self) -> bool {
        self.current.values().all(|current| current.alert.source.is_prometheus())
            && self.former.values().all(FormerAlert::is_prometheus)
    }
}

impl FormerAlert<'_> {
    fn is_prometheus(&self) -> bool {
        match self.fate {
            Fate::Ended(Some(alert)) => alert.source.is_prometheus(),
            _ => has_prometheus_alerts(&self.listed.key.topic, &self.listed.key.task),
        }
    }
}

/// The labels and timing of a group without firing alerts. The logged timing counts only if its route is gone.
fn logged_definition<'a>(
    state: &'a Alerting,
    name: &GroupName,
    entry: &'a LogEntry,
) -> Option<(&'a TagSet, &'a Timing)> {
    let EntryKind::Group(listing) = entry.kind() else { return None };

    if let Some(tree) = &state.tree
        && let Some((_, listed)) = listing.alerts.first()
        && let Some(timing) = tree.timing_of(name, listed)
    {
        return Some((&listing.labels, timing));
    }
    Some((&listing.labels, &listing.timing))
}

fn current_alerts<'a>(
    state: &'a Alerting,
    group: &'a Group,
    entry: &'a LogEntry,
    context: Context<'_>,
) -> BTreeMap<u64, CurrentAlert<'a>> {
    let now = context.now;
    let mut alerts: BTreeMap<u64, CurrentAlert<'a>> = BTreeMap::new();
    for key in &group.alerts {
        let Some(alert) = state.topics.by_key(key) else { continue };
        let labels = alert.routed_labels(state.severities());
        let id = alert.fingerprint(&labels);

        // An alert in several topics is held only if all of them hold it.
        let has_unheld_copy = alerts.get(&id).is_some_and(|copy| copy.hold.is_none());
        if has_unheld_copy {
            continue;
        }

        let listed = entry.listed_alert(id);
        let hold = state.hold(HoldScope::GroupPlan, &key.topic, alert, now).or_else(|| {
            // An unconfirmed alert must not page together with a confirmed alert of its group. One that the
            // last notification had stays listed, or its confirmation would page again. No source reports a
            // summary.
            if listed.is_none_or(|listed| !listed.is_confirmed)
                && !alert.source.is_summary()
                && let Some(hold) = context.downtime_hold(state, alert)
            {
                return Some(hold);
            }

            let has = notified_level(state, alert, entry, listed);
            if has == alert.level() && state.may_have_recovered_elsewhere(key, now) {
                return Some(Hold::Unconfirmed);
            }
            state.view_hold(HoldScope::GroupPlan, &key.topic, alert, has, now)
        });
        alerts.insert(id, CurrentAlert { key, alert, labels, hold, listed });
    }
    alerts
}

/// The level that a receiver has of an alert's present occurrence. Each level is listed under labels of its own.
fn notified_level(state: &Alerting, alert: &Alert, entry: &LogEntry, listed: Option<&ListedAlert>) -> Level {
    let Some(listed) = listed else { return Level::Ok };

    // A doubt about an older alert is left to the cluster. A doubt about this member's own attempt needs a retry.
    let is_inherited = match (&state.local.partial_view, state.mode()) {
        (Some(view), _) => alert.phase.since < view.began,
        // With a full view, that applies until its source reports, and only if a delivery has succeeded since it changed.
        (None, MemberMode::Isolated { fork }) => {
            entry.sent.is_some_and(|sent| !state.is_reported_after(fork.min(sent.index), alert))
        }
        (None, _) => false,
    };
    let is_in_doubt = !listed.is_confirmed && entry.doubts > 0;
    let has_occurrence = !is_in_doubt && listed.alert.starts >= alert.starts();
    if has_occurrence || is_inherited { listed.alert.level } else { Level::Ok }
}

fn fate<'a>(
    state: &'a Alerting,
    group: Option<&Group>,
    listed: &ListedAlert,
    context: Context<'_>,
) -> Fate<'a> {
    let key = &listed.key;
    if let Some(hold) = state.recovery_hold(key) {
        return Fate::Firing(Some(hold));
    }

    let Some(alert) = state.topics.by_key(key) else { return fate_without_record(state, listed) };
    if alert.origin == Origin::Silent {
        return Fate::EndedSilently;
    }

    let is_in_group = group.is_some_and(|group| group.alerts.contains(key));
    let is_same_occurrence = alert.is_firing() && alert.starts() == listed.alert.starts;
    let is_rerouted = !is_in_group && is_same_occurrence && alert.level() >= listed.alert.level;
    if is_rerouted {
        return Fate::Firing(None);
    }

    // Another level has other labels. The old ones end only when the new ones can be sent, or somebody attends to them.
    if (is_in_group || (is_same_occurrence && alert.ack.is_none()))
        && let Some(hold) = state
            .hold(HoldScope::GroupPlan, &key.topic, alert, context.now)
            .or_else(|| context.downtime_hold(state, alert))
    {
        return Fate::Firing(Some(hold));
    }
    Fate::Ended(Some(alert))
}

/// A task takes over the record of an imported alert or of a stopped task, which changes its key. That is no recovery.
fn fate_without_record<'a>(state: &Alerting, listed: &ListedAlert) -> Fate<'a> {
    let key = &listed.key;
    let is_task_stopped = state.scripts.tasks.get(&key.task) == Some(&TaskState::Stopped);

    for other in state.topics.with_id(&key.topic, &key.id) {
        let has_taken_over =
            key.task.is_empty() || (is_task_stopped && other.starts() == listed.alert.starts);
        if other.is_firing() && has_taken_over {
            return Fate::Firing(None);
        }
    }

    if listed.recoverable { Fate::Ended(None) } else { Fate::EndedSilently }
}

pub(crate) fn is_acknowledged(state: &Alerting, ListedAlert { key, .. }: &ListedAlert) -> bool {
    state.topics.by_key(key).is_some_and(|alert| alert.ack.is_some())
}

/// Whether the topic has an event from after the start of the listed occurrence.
pub(crate) fn has_later_event(state: &Alerting, ListedAlert { key, alert, .. }: &ListedAlert) -> bool {
    state.topics.latest(&key.topic, &key.id).is_some_and(|latest| latest.state.time > alert.starts)
}

/// The recovery of an alert waits for a backfill. If the cluster already has one, the alert is no longer shown as firing.
fn as_known<'a>(state: &Alerting, listed: &'a ListedAlert) -> Cow<'a, ListedAlert> {
    let AlertKey { topic, id, task } = &listed.key;
    let has_recovered = state.alert_awaits_backfill(topic, id, task)
        && !state.topics.alert(topic, id, task).is_some_and(Alert::is_firing)
        && has_later_event(state, listed);
    if has_recovered {
        Cow::Owned(ListedAlert { is_confirmed: false, ..listed.clone() })
    } else {
        Cow::Borrowed(listed)
    }
}
