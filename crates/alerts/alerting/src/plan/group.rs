//! The plan for one routed group and one integration. A group notifies `group_wait` after its first alert, and then at
//! multiples of `group_interval` after its last notification.

use super::{Action, Context, Plan, Planned, Reason};
use crate::groups::Group;
use crate::log::{GroupKey, Listed, Listing, LogEntry, MemberKey, digest, fingerprint};
use crate::received::RECEIVED;
use crate::record::Origin;
use crate::results::{Content, Outcome};
use crate::{Alert, Alerting, Hold};
use alert_types::RECEIVER_PREFIX;
use alert_types::incident::{Acknowledgement, Incident};
use alert_types::notification::{Occasion, Urgency};
use model::{Identity, Level, Name, TagSet, Time};
use routing::{Integration, Notification, Timing};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A firing alert of the group.
struct Member<'a> {
    key: &'a MemberKey,
    alert: &'a Alert,
    labels: TagSet,
    hold: Option<Hold>,
    /// What the receiver has of it.
    listed: Option<&'a Listed>,
}

/// What became of an alert that the receiver has, and that is no member.
enum Fate<'a> {
    /// Its end would be a false recovery. Without a hold, an edit has routed it elsewhere.
    Firing(Option<Hold>),
    /// With the alert's next state, unless its topic has forgotten it.
    Ended(Option<&'a Alert>),
    /// Its rule sends no recoveries.
    EndedSilently,
}

/// The group beside its log entry. Both maps are by fingerprint.
struct Survey<'a> {
    members: BTreeMap<u64, Member<'a>>,
    former: BTreeMap<u64, (Cow<'a, Listed>, Fate<'a>)>,
    entry: &'a LogEntry,
    labels: &'a TagSet,
    timing: &'a Timing,
    revision: u64,
    is_isolated: bool,
    state: &'a Alerting,
    context: Context<'a>,
}

pub(super) fn plan(
    state: &Alerting,
    topic: &Name,
    key: &GroupKey,
    integration: &Integration,
    context: Context<'_>,
) -> Plan {
    let Some(survey) = Survey::of(state, topic, key, context) else { return Plan::nothing(Reason::UpToDate) };
    if let Some(hold) = state.tree.as_ref().and_then(|tree| tree.muted(survey.timing, context.now)) {
        return Plan::held(hold);
    }

    let mut holds = survey.holds();
    let send_resolved = integration.send_resolved;
    let plan = match survey.next(integration) {
        Some((due, Reason::Unwanted)) => context.at(due, Reason::Unwanted, || survey.forget(send_resolved)),
        Some((_, Reason::Resolved)) if survey.recoveries_wait(integration) => {
            holds.push(Hold::Unconfirmed);
            Plan::nothing(Reason::Held)
        }
        Some((due, reason)) => context.at(due, reason, || survey.send(topic, key, reason)),
        None if holds.is_empty() => Plan::nothing(Reason::UpToDate),
        None => Plan::nothing(Reason::Held),
    };

    let awaited = survey.former.values().filter(|(_, fate)| matches!(fate, Fate::Firing(_)));
    Plan {
        holds,
        awaited: awaited.map(|(listed, _)| (listed.key.topic.clone(), listed.key.id.clone())).collect(),
        ..plan
    }
}

/// Returns a function from a time to the group's first flush at or after it.
pub(crate) fn flush_schedule<'a>(
    state: &'a Alerting,
    topic: &Name,
    key: &GroupKey,
    context: Context<'a>,
) -> Option<impl Fn(Time) -> Time> {
    Survey::of(state, topic, key, context).map(|survey| move |ready| survey.flush_after(ready))
}

/// The earliest flush at or after `ready`, of those that begin at `first`.
pub(crate) fn next_flush(first: Time, interval: Time, ready: Time) -> Time {
    let late = ready.saturating_sub(first).max(0);
    let intervals = late / interval + i64::from(late % interval != 0);
    first.saturating_add(intervals.saturating_mul(interval))
}

/// What holds an alert back from every route.
pub(crate) fn hold(state: &Alerting, key: &MemberKey, alert: &Alert, now: Time) -> Option<Hold> {
    let awaits_acknowledgement = state
        .rejoins
        .get(&key.topic, &key.id)
        .is_some_and(|merged| merged.acknowledged == Some(alert.level()));
    if state.awaits_backfill(&key.topic, &key.id) || awaits_acknowledgement && alert.ack.is_none() {
        return Some(Hold::Unconfirmed);
    }
    lasting_hold(state, key, alert, now)
}

/// The same, apart from a rejoin.
pub(crate) fn lasting_hold(state: &Alerting, key: &MemberKey, alert: &Alert, now: Time) -> Option<Hold> {
    state.hold(&key.topic, alert, now).or_else(|| Some(state.inhibiting_rule(&key.topic, alert)?.0))
}

pub(crate) fn listed(key: &MemberKey, alert: &Alert, labels: TagSet) -> Listed {
    let annotations = alert.routed_annotations();
    let level = alert.level();
    let starts = alert.starts();
    let shown = routing::Alert { labels, annotations, level, starts, ends: None };
    let recoverable = alert.source.recoverable || !alert.source.via.is_empty();
    Listed { key: key.clone(), alert: shown, recoverable, is_confirmed: true }
}

pub(crate) fn is_acknowledged(state: &Alerting, Listed { key, .. }: &Listed) -> bool {
    state.topics.alert(&key.topic, &key.id, &key.task).is_some_and(|alert| alert.ack.is_some())
}

/// Whether the topic has an event from after the start of the listed occurrence.
pub(crate) fn has_later_event(state: &Alerting, Listed { key, alert, .. }: &Listed) -> bool {
    state.topics.latest(&key.topic, &key.id).is_some_and(|latest| latest.state.time > alert.starts)
}

/// The recovery of an alert waits for a backfill. If the cluster already has one, the alert is no longer shown as firing.
fn as_known<'a>(state: &Alerting, listed: &'a Listed) -> Cow<'a, Listed> {
    let MemberKey { topic, id, task } = &listed.key;
    let has_recovered = state.awaits_backfill(topic, id)
        && !state.topics.alert(topic, id, task).is_some_and(Alert::is_firing)
        && has_later_event(state, listed);
    if has_recovered {
        Cow::Owned(Listed { is_confirmed: false, ..listed.clone() })
    } else {
        Cow::Borrowed(listed)
    }
}

fn fate<'a>(state: &'a Alerting, group: Option<&Group>, listed: &Listed, now: Time) -> Fate<'a> {
    let key = &listed.key;
    if state.awaits_backfill(&key.topic, &key.id) {
        return Fate::Firing(Some(Hold::Unconfirmed));
    }

    let Some(alert) = state.topics.alert(&key.topic, &key.id, &key.task) else {
        // Another task may have continued it.
        let continues = |other: &Alert| {
            key.task.is_empty()
                || state.scripts.tasks.get(&key.task) == Some(&crate::scripts::TaskState::Stopped)
                    && other.starts() == listed.alert.starts
        };

        if state.topics.with_id(&key.topic, &key.id).iter().any(|other| other.is_firing() && continues(other))
        {
            return Fate::Firing(None);
        }
        return if listed.recoverable { Fate::Ended(None) } else { Fate::EndedSilently };
    };

    if alert.origin == Origin::Silent {
        return Fate::EndedSilently;
    }

    let is_member = group.is_some_and(|group| group.members.contains(key));
    let continues = alert.is_firing() && alert.starts() == listed.alert.starts;
    if !is_member && continues && alert.level() == listed.alert.level {
        return Fate::Firing(None);
    }

    // Another level has other labels. The old ones end only when the new ones can be sent.
    let hold = hold(state, key, alert, now).filter(|_| is_member || continues);
    hold.map_or(Fate::Ended(Some(alert)), |hold| Fate::Firing(Some(hold)))
}

impl Member<'_> {
    /// An isolated member may have withheld the recovery between two occurrences, for longer than any `group_interval`.
    fn is_news(&self, is_isolated: bool) -> bool {
        let is_known = self.listed.is_some_and(|listed| {
            let has_refired = is_isolated && listed.alert.starts < self.alert.starts();
            listed.is_confirmed && listed.alert.level == self.alert.level() && !has_refired
        });
        self.hold.is_none() && !is_known
    }
}

impl<'a> Survey<'a> {
    fn of(state: &'a Alerting, topic: &Name, key: &GroupKey, context: Context<'a>) -> Option<Survey<'a>> {
        let name = (topic.clone(), key.group.clone());
        let group = state.groups.all().get(&name);
        let entry = state.log.get(key);
        let listing = entry.listing.as_deref();
        let current = || state.tree.as_ref()?.timing_of(&name, &entry.listed().first()?.1);
        let logged = || listing.map(|listing| (&listing.labels, current().unwrap_or(&listing.timing)));
        let (labels, timing) = group.map(|group| (&group.labels, &group.timing)).or_else(logged)?;

        let mut members: BTreeMap<u64, Member<'a>> = BTreeMap::new();
        for key in group.into_iter().flat_map(|group| &group.members) {
            let Some(alert) = state.topics.alert(&key.topic, &key.id, &key.task) else { continue };
            let labels = alert.routed_labels(state.severities());
            let id = fingerprint(&key.id, &labels);
            // An alert in several topics is held only if all of them hold it.
            if members.get(&id).is_none_or(|other| other.hold.is_some()) {
                let hold = hold(state, key, alert, context.now);
                let listed = listing.and_then(|listing| listing.get(id));
                members.insert(id, Member { key, alert, labels, hold, listed });
            }
        }

        let former = entry.listed().iter().filter(|(id, _)| !members.contains_key(id));
        let former = former
            .map(|(id, listed)| (*id, (as_known(state, listed), fate(state, group, listed, context.now))))
            .collect();

        Some(Survey {
            members,
            former,
            entry,
            labels,
            timing,
            revision: state.revision,
            is_isolated: state.rejoins.fork.is_some(),
            state,
            context,
        })
    }

    fn holds(&self) -> Vec<Hold> {
        let former = self
            .former
            .values()
            .filter_map(|(_, fate)| if let Fate::Firing(hold) = fate { hold.clone() } else { None });
        self.members.values().filter_map(|member| member.hold.clone()).chain(former).collect()
    }

    fn has_unheld(&self) -> bool {
        self.members.values().any(|member| member.hold.is_none())
    }

    /// The firing alerts that the receiver has, each with its hold.
    fn still_listed(&self) -> impl Iterator<Item = (&Listed, &Option<Hold>)> {
        let former = self.former.values().filter_map(|(listed, fate)| {
            if let Fate::Firing(hold) = fate { Some((&**listed, hold)) } else { None }
        });
        self.members.values().filter_map(|member| Some((member.listed?, &member.hold))).chain(former)
    }

    /// An isolated member cannot know the group's other alerts, so it reports recoveries without closing the group.
    fn is_kept_open(&self) -> bool {
        self.is_isolated && !self.has_unheld() && self.still_listed().next().is_none()
    }

    /// Whether recoveries wait for the end of a rejoin.
    fn recoveries_wait(&self, integration: &Integration) -> bool {
        if self.is_kept_open() {
            let has_news = self
                .former
                .values()
                .any(|(listed, fate)| listed.is_confirmed && matches!(fate, Fate::Ended(_)));
            // A firing notification would reopen an incident that the other side has closed.
            return !has_news || integration.opens_incidents();
        }

        // The notification would list an alert as firing whose recovery the isolated member may have sent.
        !self.has_unheld()
            && self
                .still_listed()
                .any(|(listed, hold)| !listed.is_confirmed && *hold == Some(Hold::Unconfirmed))
    }

    /// Whether all alerts came through the Alertmanager API.
    fn is_received(&self) -> bool {
        self.members.values().all(|member| member.alert.source.is_received())
            && self.former.values().all(|(listed, fate)| match fate {
                Fate::Ended(Some(alert)) => alert.source.is_received(),
                _ => listed.key.task.is_empty() && *listed.key.topic == *RECEIVED,
            })
    }

    /// An isolated member cannot know whether the group has other alerts, which still need to page.
    fn needs_acknowledgement(&self) -> bool {
        // A held alert that the receiver never got pages when it is released.
        let is_due = |member: &Member<'_>| member.hold.is_none() || member.hold == Some(Hold::Unconfirmed);
        !self.is_isolated
            && self.entry.incident().acknowledgement != Acknowledgement::Sent
            && !self.members.values().any(is_due)
            && self.still_listed().next().is_some()
            && self.still_listed().all(|(listed, _)| is_acknowledged(self.state, listed))
    }

    /// The next thing to do. Of those that are due together, the first in this list counts.
    fn next(&self, integration: &Integration) -> Option<(Time, Reason)> {
        let now = self.context.now;
        let send_resolved = integration.send_resolved;

        // An alert whose acknowledgement was taken back pages again.
        let was_acknowledged = self.entry.incident().may_be_acknowledged();
        let is_news = |member: &&Member<'_>| {
            member.is_news(self.is_isolated) || was_acknowledged && member.hold.is_none()
        };
        let news = self.members.values().filter(is_news);

        // As in Alertmanager, an alert that flaps beside a firing one is no news to a receiver that gets no recoveries.
        let ignores_recoveries = !send_resolved && self.has_unheld() && self.is_received();
        let recoveries = self.former.values().filter_map(|(_, fate)| match fate {
            Fate::Ended(next) => {
                Some(next.map_or(Time::MIN, |alert| self.context.plausible(alert.phase.since)))
            }
            _ => None,
        });

        let reminder =
            self.notified_at().filter(|_| self.has_unheld()).map(|at| at.saturating_add(self.timing.repeat));
        let has_silent = self.former.values().any(|(_, fate)| matches!(fate, Fate::EndedSilently));
        let candidates = [
            (news.map(|member| self.ready_at(member.alert)).min(), Reason::Firing),
            (
                recoveries.min().filter(|_| !ignores_recoveries),
                if send_resolved { Reason::Resolved } else { Reason::Unwanted },
            ),
            (reminder, Reason::Reminder),
        ];

        let candidates = candidates
            .into_iter()
            .filter_map(|(ready, reason)| Some((self.flush_after(ready?).max(now), reason)));
        let acknowledges = integration.send_acknowledged && self.needs_acknowledgement();
        let immediate =
            [has_silent.then_some(Reason::Unwanted), acknowledges.then_some(Reason::Acknowledged)];
        candidates
            .chain(immediate.into_iter().flatten().map(|reason| (now, reason)))
            .min_by_key(|(due, _)| *due)
    }

    /// When the open incident had its last notification.
    fn notified_at(&self) -> Option<Time> {
        self.entry.notified_at().filter(|_| !self.entry.listed().is_empty())
    }

    fn ready_at(&self, alert: &Alert) -> Time {
        let since = self.context.plausible(alert.phase.since);
        let wait = self.timing.wait;
        // The times of a task's events lag behind the clock, which must not shorten `group_wait`.
        let has_waited = alert.source.is_received() && alert.starts().saturating_add(wait) < since;
        if has_waited || self.notified_at().is_some() {
            return since;
        }
        since.max(self.context.plausible(alert.phase.first_since).saturating_add(wait))
    }

    /// The group's first flush at or after a time. After a hold, that lets alerts recover together with what inhibited them.
    fn flush_after(&self, ready: Time) -> Time {
        let interval = self.timing.interval;
        let first =
            self.notified_at().map_or(ready, |at| self.context.plausible(at).saturating_add(interval));
        next_flush(first, interval, ready.max(self.context.released.unwrap_or(Time::MIN)))
    }

    fn content(&self, alerts: Vec<(u64, Listed)>, incident: Incident) -> Content {
        Content::of_group(
            self.revision,
            Listing { labels: self.labels.clone(), timing: self.timing.clone(), alerts, incident },
        )
    }

    /// Takes the recoveries that the receiver does not get out of the log.
    fn forget(&self, send_resolved: bool) -> Action {
        let is_unwanted = |fate: &Fate<'_>| {
            matches!(fate, Fate::EndedSilently) || matches!(fate, Fate::Ended(_)) && !send_resolved
        };
        let unwanted = self.former.iter().filter(|(_, (_, fate))| is_unwanted(fate));
        let alerts = unwanted.map(|(id, (listed, _))| (*id, self.ended(listed, None)));
        Action::Record(Outcome::Skipped(self.content(alerts.collect(), self.entry.incident())))
    }

    fn ended(&self, listed: &Listed, next: Option<&Alert>) -> Listed {
        let mut ended = Listed { is_confirmed: true, ..listed.clone() };
        ended.alert.ends = Some(next.map_or(self.context.now, |alert| alert.phase.event_time));

        // A sender's recovery has its own annotations, and one without a report says why.
        let has_own_text = |alert: &&Alert| {
            !alert.is_firing()
                && (alert.source.is_received() || matches!(alert.origin, Origin::Ended | Origin::Orphaned))
        };

        if let Some(recovery) = next.filter(has_own_text) {
            ended.alert.annotations =
                TagSet::new(listed.alert.annotations.iter().chain(recovery.routed_annotations().iter()));
        }
        ended
    }

    /// The log entry after a notification. The confirmed alerts are in that notification.
    fn listing(&self) -> Vec<(u64, Listed)> {
        // Held alerts are left out, unless the group would then look resolved.
        let has_unheld = self.has_unheld();
        let held = |listed: &Listed, hold: &Option<Hold>| {
            let is_shown = !has_unheld
                || *hold == Some(Hold::Acknowledged)
                || *hold == Some(Hold::Unconfirmed) && listed.is_confirmed;
            Listed { is_confirmed: is_shown, ..listed.clone() }
        };

        let members = self.members.iter().filter_map(|(id, member)| match member.hold {
            None => Some((
                *id,
                listed(member.key, &self.context.with_latest_values(member.alert), member.labels.clone()),
            )),
            Some(_) => Some((*id, held(member.listed?, &member.hold))),
        });

        let former = self.former.iter().map(|(id, (listed, fate))| match fate {
            Fate::Firing(hold) => (*id, held(listed, hold)),
            Fate::Ended(next) => (*id, self.ended(listed, *next)),
            Fate::EndedSilently => (*id, Listed { is_confirmed: false, ..self.ended(listed, None) }),
        });
        members.chain(former).collect()
    }

    /// Digests what both sides of a partition share of a notification, for its idempotency key.
    fn history(&self, shown: &[&(u64, Listed)]) -> u64 {
        let parts = shown.iter().flat_map(|(id, Listed { alert, .. })| {
            let phase = self
                .members
                .get(id)
                .map(|member| digest(member.alert.occurrence, member.alert.phase.event_time as u64));
            [*id, u64::from(alert.ends.is_some()), phase.unwrap_or(alert.starts as u64)]
        });
        parts.fold(self.entry.history(), digest)
    }

    fn occasion(&self, reason: Reason) -> Occasion {
        let is_open = self.is_kept_open() || self.has_unheld() || self.still_listed().next().is_some();
        match reason {
            Reason::Acknowledged => Occasion::Acknowledged,
            Reason::Reminder => Occasion::Reminder,
            Reason::Resolved if is_open => Occasion::SomeResolved,
            Reason::Resolved => Occasion::AllResolved,
            _ if self.entry.sent.is_none_or(|sent| sent.level == Level::Ok) => Occasion::First,
            _ => Occasion::NewAlerts,
        }
    }

    fn send(&self, topic: &str, key: &GroupKey, reason: Reason) -> Action {
        let mut alerts = self.listing();
        let mut incident = self.entry.incident();
        let is_received = self.is_received();
        if reason == Reason::Acknowledged {
            incident.acknowledgement = Acknowledgement::Sent;
            // It reports no recoveries, so they stay due.
            alerts.retain(|(_, listed)| listed.alert.ends.is_none());
        } else if self.has_unheld() {
            incident = incident.paged();
        }

        let mut shown: Vec<&(u64, Listed)> =
            alerts.iter().filter(|(_, listed)| listed.is_confirmed).collect();
        shown.sort_by_cached_key(|&(_, listed)| (listed.alert.order(), &listed.key.id));

        let entry = |(_, Listed { key, alert, .. }): &&(u64, Listed)| {
            ((key.topic.clone(), key.id.clone()), alert.clone())
        };
        let notification = Notification {
            receiver: topic.strip_prefix(RECEIVER_PREFIX).unwrap_or(topic).into(),
            key: key.group.to_string(),
            labels: self.labels.clone(),
            alerts: shown.iter().map(entry).collect(),
            time: self.context.now,
            is_kept_open: self.is_kept_open(),
            occasion: self.occasion(reason),
            is_received,
            urgency: if is_received { self.state.urgency } else { Urgency::Level },
            incident,
        };
        let level = notification.level();

        let time = notification.time;
        let history = self.history(&shown);
        let previous_level =
            self.entry.listed().iter().map(|(_, listed)| listed.alert.level).max().unwrap_or(Level::Ok);

        let mut content = Content { level, time, history, ..self.content(alerts, incident) };
        if let Some(listing) = content.listing.as_mut().filter(|_| notification.is_kept_open) {
            // The notification that closes the group needs them again.
            listing.doubt();
        }

        Action::Send(Box::new(Planned {
            event: Arc::new(notification.summary(Identity::default(), previous_level)),
            previous_level,
            variant: history,
            group: Some(Arc::new(notification)),
            content,
        }))
    }
}
