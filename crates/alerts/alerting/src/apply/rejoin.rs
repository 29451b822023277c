//! Isolation and rejoining. The cluster merges the alerts and the log of a member that was isolated, and then takes its
//! points. Until those are processed, the merged alerts are unconfirmed.

use super::{ApplyContext, QueueChanges};
use crate::log::{GroupKey, KnownLevel, LastDelivery, ListedAlert, LogEntry, digest};
use crate::received::{self, RECEIVED};
use crate::record::{Origin, Phase};
use crate::rejoin::{BUILT_IN, Report};
use crate::resets::Reset;
use crate::{Alert, AlertKey, Facts, Hold};
use alert_types::notes::Fact;
use alert_types::{Delivery, EventKey, Handler, Role};
use model::{Event, EventState, Level, Name, Purpose, TagSet, Time};
use std::collections::BTreeSet;

/// Begins the ID of the alert that a member raises about its isolation.
const ISOLATED: &str = "isolated:member=";

impl Facts {
    /// Raises the alert about the isolation. It ends in the merge, because the cluster does not have it.
    pub fn isolate(&mut self, member: &Name, context: ApplyContext) -> QueueChanges {
        self.rejoins.fork = Some(self.revision - 1);
        self.rejoins.members.clear();

        // These alerts await another member's backfill, which will not reach an isolated member. They stay
        // unconfirmed, or this member would send an outdated level.
        let awaited =
            self.rejoins.unconfirmed.iter().filter(|((topic, id), _)| self.awaits_backfill(topic, id));
        let awaited: Vec<_> = awaited.map(|(key, unconfirmed)| (key.clone(), *unconfirmed)).collect();
        for (key, _) in &awaited {
            self.rejoins.unconfirmed.remove(key);
        }

        let mut published = self.confirm_all(context);
        for ((topic, id), unconfirmed) in awaited {
            *self.rejoins.mark(&topic, &id) = unconfirmed;
        }

        let state = EventState {
            id: format!("{ISOLATED}{member}"),
            message: format!("Farad member {member} is isolated from its cluster"),
            details: "It alerts only on the points that it receives itself. It raises no deadman alerts for groups that \
                      write to other members. Run kapacitorctl status, and restore quorum.".to_owned(),
            time: context.now,
            duration: 0,
            level: Level::Critical,
        };

        let tags = TagSet::new([("alertname", "isolated"), ("member", &**member)]);
        let event =
            Event { topics: vec![BUILT_IN.into()], ..received::event(state, Level::Ok, tags, Vec::new()) };
        published.append(self.publish_own(event, context, |_| ()));
        published
    }

    /// Whether a rejoining member has a later state, which its points have not produced here yet.
    pub(crate) fn awaits_backfill(&self, topic: &Name, id: &Name) -> bool {
        let known = || self.topics.latest(topic, id).map(|alert| alert.state.time);
        self.rejoins.get(topic, id).is_some_and(|unconfirmed| unconfirmed.reported > known())
    }

    /// Whether one task's alert awaits a backfill. A later event of another task with its ID says nothing
    /// about it.
    pub(crate) fn alert_awaits_backfill(&self, topic: &Name, id: &Name, task: &str) -> bool {
        let Some(reported) = self.rejoins.get(topic, id).and_then(|unconfirmed| unconfirmed.reported) else {
            return false;
        };

        let has_overtaken = |alert: &Alert| {
            let is_own = task.is_empty() || *alert.source.task == *task;
            alert.state.time == reported || (is_own && alert.state.time > reported)
        };
        !self.topics.with_id(topic, id).iter().any(has_overtaken)
    }

    /// An isolated member gets no backfill, so it stops waiting for one when an event is as recent, or a point confirms the level.
    pub(super) fn overtake_backfill(&mut self, event: &Event) {
        if self.rejoins.fork.is_none() || self.rejoins.unconfirmed.is_empty() {
            return;
        }

        for topic in self.topics_reached_by(event) {
            let key = (topic, Name::from(event.state.id.as_str()));
            if self.rejoins.unconfirmed.get(&key).is_some_and(|awaited| {
                event.purpose == Purpose::Restore || awaited.reported <= Some(event.state.time)
            }) {
                self.rejoins.unconfirmed.remove(&key);
                self.holds.changed.insert(Hold::Unconfirmed);
            }
        }
    }

    /// Ends the isolation of a member that becomes a new cluster.
    pub fn end_isolation(&mut self) {
        self.rejoins.fork = None;
        self.rejoins.has_changed = true;
        self.rejoins.unconfirmed.retain(|_, _| false);
        self.holds.changed.insert(Hold::Unconfirmed);

        let firing =
            self.topics.iter().flat_map(|(name, topic)| topic.firing().map(move |(_, alert)| (name, alert)));
        let own =
            firing.filter(|(_, alert)| alert.source.is_built_in() && alert.state.id.starts_with(ISOLATED));
        for (topic, ended) in own.map(|(name, alert)| (name.clone(), alert.retracted())).collect::<Vec<_>>() {
            self.adopt(&topic, ended);
        }
        for key in self.log.entries().keys().cloned().collect::<Vec<_>>() {
            self.tidy(&key);
        }
    }

    /// `fork` is the last command that both the member and the cluster had applied before the isolation.
    pub fn merge(&mut self, member: u64, fork: u64, reports: &[Report], now: Time) {
        self.rejoins.set_deadline(member, None);
        // A member that has missed the end of the trial has sent nothing.
        let has_sent = !self.trial.has_withheld(fork);
        let sent = |entry: &LogEntry| {
            entry.sent.filter(|_| has_sent).map(|sent| LastDelivery { member, isolated: true, ..sent })
        };

        for report in reports {
            match report {
                Report::Alert { topic, alert, deadline, entries } => {
                    let topic = self.scripts.renames.present_name(topic, fork);
                    if self.merge_alert(&topic, alert, fork) && *topic == *RECEIVED {
                        self.deadlines.set(&alert.state.id.as_str().into(), *deadline);
                    }
                    self.note_alert(&topic, &alert.state.id, &alert.source.task, now, Fact::Merged);

                    for (key, entry) in entries {
                        if let Some(sent) = sent(entry) {
                            self.merge_handler(key, alert, entry, sent, fork);
                        }
                    }
                }
                Report::Group(key, entry) => {
                    if let Some(sent) = sent(entry) {
                        self.merge_group(key, entry, sent, fork);
                    }
                }
            }
        }
    }

    /// Backfilled points reproduce the events of tasks. The later states of received alerts, summaries, escalations and
    /// deadman alerts are adopted, and then the result is true.
    fn merge_alert(&mut self, topic: &Name, alert: &Alert, fork: u64) -> bool {
        let id = self.topics.shared_id(topic, &alert.state.id);
        let unconfirmed = self.rejoins.mark(topic, &id);
        if unconfirmed.reported <= Some(alert.state.time) {
            unconfirmed.reported = Some(alert.state.time);
            unconfirmed.began = Some((alert.phase.event_time, alert.phase.since));
            unconfirmed.acknowledged = alert.ack.as_ref().map(|ack| ack.level);
        }

        let is_derived = (alert.source.task.is_empty() || alert.origin == Origin::Escalated)
            && !alert.source.is_built_in();
        let is_deadman = !is_derived && alert.source.is_deadman();
        let is_adopted = (is_derived || is_deadman) && self.is_later(topic, alert) && alert.revision > fork;
        if is_adopted && is_deadman {
            self.reset_node(topic, &id, alert);
        }

        if is_adopted {
            self.adopt_reported(topic, alert);
        }

        // Each side has escalated only what it saw.
        let escalations =
            self.topics.handlers(topic).iter().filter(|handler| matches!(handler.role, Role::Escalate(_)));
        for key in
            escalations.filter_map(|handler| self.log.key(topic, &handler.spec.id, &id)).collect::<Vec<_>>()
        {
            self.log.edit(&key, |entry| {
                entry.has = KnownLevel::Unknown(0);
                entry.ended = Some(Box::new(alert.retracted()));
            });
        }
        is_adopted
    }

    /// Takes over states that the backfill has not reproduced, unless the cluster has later ones. Their nodes continue from
    /// them, so that the next evaluation confirms or resolves them.
    pub fn adopt_unreproduced(&mut self, fork: u64, alerts: &[(Name, Alert)]) {
        for (topic, alert) in alerts {
            let topic = self.scripts.renames.present_name(topic, fork);
            let id = self.topics.shared_id(&topic, &alert.state.id);
            if self.is_later(&topic, alert) && self.topics.level(&topic, &id) != alert.level() {
                self.reset_node(&topic, &id, alert);
                self.adopt_reported(&topic, alert);
            }
        }
    }

    fn is_later(&self, topic: &str, reported: &Alert) -> bool {
        self.topics.latest(topic, &reported.state.id).is_none_or(|ours| ours.state.time < reported.state.time)
    }

    fn adopt_reported(&mut self, topic: &Name, alert: &Alert) {
        let since = alert.phase.since.min(self.clock);
        let phase = Phase { since, first_since: alert.phase.first_since.min(since), ..alert.phase.clone() };
        let mut adopted = Alert { phase, ack: None, ..alert.clone() };
        if let Some(ours) = self.topics.latest(topic, &alert.state.id) {
            adopted.succeed(ours);
        }
        self.adopt(topic, adopted);
    }

    /// Has an alert node continue from a state that is about to be adopted.
    fn reset_node(&mut self, topic: &Name, id: &Name, adopted: &Alert) {
        let key = AlertKey::new(topic, id, adopted);
        let after = match self.topics.by_key(&key).filter(|ours| ours.is_firing()) {
            Some(firing) => self.last_event_time(&key, firing),
            None => self.resets.get(&key).map_or(Time::MIN, |reset| reset.after),
        };
        self.put_reset(key, Reset::to(Some(&adopted.state), after, self.revision));
    }

    /// Sets a state that the topic's handlers have yet to catch up with.
    pub(super) fn adopt(&mut self, topic: &Name, alert: Alert) {
        let id = self.topics.shared_id(topic, &alert.state.id);
        for key in self.log.keys(topic, &id) {
            self.fall_behind(&key, self.topics.level(topic, &id));
        }
        self.topics.set_open(topic, true);
        self.put_alert(topic, Alert { revision: self.revision, ..alert });
    }

    /// The cluster's last delivery, if it may have arrived after that of the member. Their clocks cannot decide that.
    fn concurrent(&self, key: &GroupKey, theirs: &LastDelivery, fork: u64) -> Option<LastDelivery> {
        let Some(ours) = self.log.get(key).sent else {
            let may_be_pruned = self.log.receivers().get(&key.receiver)?.pruned > fork;
            return may_be_pruned.then_some(LastDelivery { level: Level::Ok, ..*theirs });
        };
        let is_earlier = ours.index <= fork || ours.member == theirs.member && ours.at <= theirs.at;
        (!is_earlier).then_some(ours)
    }

    /// The cluster's last delivery, if the member's copy lacks it. A correction must not use its key again, even if the member
    /// has sent it itself.
    fn sent_since_fork(&self, key: &GroupKey, fork: u64) -> Option<LastDelivery> {
        self.log.get(key).sent.filter(|sent| sent.index > fork)
    }

    fn merged(&self, theirs: LastDelivery, ours: Option<LastDelivery>) -> LastDelivery {
        let ours = ours.unwrap_or(theirs);
        let history =
            if ours.history == theirs.history { ours.history } else { digest(ours.history, theirs.history) };
        LastDelivery { time: theirs.time.max(ours.time), history, index: self.revision, ..theirs }
    }

    fn merge_handler(
        &mut self,
        key: &GroupKey,
        alert: &Alert,
        reported: &LogEntry,
        theirs: LastDelivery,
        fork: u64,
    ) {
        let Some(subscription) = self.subscription(key.receiver) else { return };
        let concurrent = self.concurrent(key, &theirs, fork);

        // A receiver that deduplicates drops the second copy of an event, even if another level has arrived in between.
        let sides_differ =
            concurrent.is_some_and(|ours| ours.level != theirs.level || ours.time == theirs.time);

        // If events went back in time, a key may have been used twice. Each side has grouped only the alerts that it saw.
        let is_uncertain = sides_differ
            || theirs.time > alert.state.time
            || reported.doubts > 0
            || is_grouping(subscription.handler)
            || matches!(self.log.get(key).has, KnownLevel::Unknown(_));

        let queued: Vec<Delivery> = self.queued(key).collect();
        let superseded = queued
            .iter()
            .rposition(|delivery| delivery.event.state.time <= theirs.time)
            .map_or(0, |last| last + 1);

        // The cluster's last event may be in flight or unrecorded, and so may have arrived before that of the member.
        let may_be_overtaken = |last: &Delivery| {
            let differs = last.event.state.level != theirs.level;
            differs && !alert_types::waits(&last.handler.kind)
        };

        let has = if queued[superseded..].last().map_or(is_uncertain, may_be_overtaken) {
            KnownLevel::Unknown(self.revision)
        } else {
            KnownLevel::Level(theirs.level)
        };

        for delivery in &queued[..superseded] {
            // One that is in flight is reported as late.
            self.outbox.withdraw(delivery.id);
            self.note_missed(key, &delivery.event, has);
        }

        let sent = self.merged(theirs, concurrent.or(self.sent_since_fork(key, fork)));
        self.log.edit(key, |entry| {
            entry.sent = Some(sent);
            entry.has = has;
            entry.ended = Some(Box::new(alert.retracted()));
        });
    }

    fn merge_group(&mut self, key: &GroupKey, reported: &LogEntry, theirs: LastDelivery, fork: u64) {
        let Some(mut listing) =
            reported.listing.clone().filter(|_| self.subscription(key.receiver).is_some())
        else {
            return;
        };

        let concurrent = self.concurrent(key, &theirs, fork);
        let mut ours = self.log.get(key).listed().to_vec();
        listing.incident.merge(self.log.get(key).incident());
        let sides_differ = concurrent.is_some() && shown(&ours) != shown(&listing.alerts);
        if sides_differ {
            listing.include(ours);
            listing.doubt();
        } else {
            // The member's copy can lack its own last deliveries, so it has not necessarily resolved what it does not list.
            let may_be_missing =
                self.log.get(key).sent.is_some_and(|sent| sent.index > fork && !sent.isolated);
            ours.retain(|(_, listed)| may_be_missing || !listed.is_confirmed);
            for (_, listed) in ours.iter_mut() {
                listed.is_confirmed = false;
            }
            listing.include(ours);
        }

        let sent = self.merged(theirs, concurrent.or(self.sent_since_fork(key, fork)));
        self.log.edit(key, |entry| {
            entry.sent = Some(sent);
            entry.listing = Some(listing);
        });
    }

    /// The points of a member are processed, or the cluster no longer waits for them.
    pub fn end_rejoin(&mut self, member: u64, context: ApplyContext) -> QueueChanges {
        self.rejoins.has_changed = true;
        let was_last = self.rejoins.members.remove(&member).is_some() && !self.rejoins.is_active();
        if was_last { self.confirm_all(context) } else { QueueChanges::default() }
    }

    /// Summaries and escalations are corrected here, so that their own receivers are compared with the right state.
    fn confirm_all(&mut self, context: ApplyContext) -> QueueChanges {
        let mut published = QueueChanges::default();
        let mut windows = BTreeSet::new();
        let alerts: Vec<_> =
            self.rejoins.unconfirmed.iter().map(|(key, unconfirmed)| (key.clone(), *unconfirmed)).collect();

        for ((topic, id), unconfirmed) in &alerts {
            let latest = self.topics.latest(topic, id);
            let level = latest.map_or(Level::Ok, Alert::level);
            let is_held = latest.is_some_and(|alert| {
                alert.is_firing() && self.topic_hold(topic, alert, context.now).is_some()
            });

            // The backfill has only just reproduced a level that the member has had for longer.
            let began = unconfirmed
                .began
                .filter(|(time, _)| latest.is_some_and(|alert| alert.phase.event_time == *time));

            if let Some((_, time)) =
                unconfirmed.ignored.filter(|(ignored, _)| level.max(*ignored) != Level::Ok)
            {
                let reset = Reset::to(latest.map(|alert| &*alert.state), time, self.revision);
                self.resets.replace_all(topic, id, reset);
            }

            for handler in self.topics.handlers(topic).to_vec() {
                let Some(key) = self.log.key(topic, &handler.spec.id, id) else { continue };
                if let Role::Escalate(escalate) = &handler.role
                    && self.topics.level(&escalate.topic, id) != level
                {
                    self.log.edit(&key, |entry| {
                        entry.has = KnownLevel::Unknown(0);
                        entry.since = entry.since.into_iter().chain(began.map(|(_, since)| since)).min();
                    });
                    if level == Level::Ok {
                        published.append(self.forward(&key, level, context));
                    }
                } else if is_grouping(&handler)
                    && !is_held
                    && self.log.get(&key).sent.is_some_and(|sent| sent.isolated)
                {
                    self.forward(&key, level, context);
                    windows.insert((topic.clone(), handler.spec.id.clone()));
                }
            }
        }

        for lane in windows.iter() {
            published.append(self.close_window(lane, context));
        }

        self.rejoins.unconfirmed.retain(|_, _| false);
        let merged_groups = self.log.entries().iter().filter(|(_, entry)| {
            let is_merged = entry.sent.is_some_and(|sent| sent.isolated);
            entry.listing.is_some() && (is_merged || entry.listed().is_empty())
        });

        let keys = alerts.iter().flat_map(|((topic, id), _)| self.log.keys(topic, id));
        for key in keys.chain(merged_groups.map(|(key, _)| key.clone())).collect::<Vec<_>>() {
            // A new owner must not doubt the recoveries that backfilled points have just reproduced.
            if self.log.get(&key).listing.is_some() {
                self.log.note_pruned(key.receiver, self.revision);
            }
            self.tidy(&key);
            self.log.touched.insert(key);
        }

        self.rejoins.has_changed = true;
        self.holds.changed.insert(Hold::Unconfirmed);
        published
    }

    /// The alerts for which a receiver has another level from an isolated member than the cluster has.
    pub fn differing(&self, member: u64) -> impl Iterator<Item = &EventKey> {
        self.rejoins.unconfirmed.keys().filter(move |(topic, id)| {
            let level = self.topics.level(topic, id);
            let differs = |key: &GroupKey| {
                self.log
                    .get(key)
                    .sent
                    .is_some_and(|sent| sent.isolated && sent.member == member && sent.level != level)
                    && self.expected_level(key, level).is_some_and(|expected| expected != level)
            };
            !id.starts_with(ISOLATED) && self.log.keys(topic, id).iter().any(differs)
        })
    }
}

/// The alerts of a listing, and whether the receiver has each as firing.
fn shown(alerts: &[(u64, ListedAlert)]) -> Vec<(u64, bool)> {
    alerts.iter().map(|(fingerprint, listed)| (*fingerprint, listed.is_confirmed)).collect()
}

fn is_grouping(handler: &Handler) -> bool {
    matches!(&handler.role, Role::Aggregate(aggregate) if aggregate.follows_alerts())
}
