//! Applies events to their topics, and to those that handlers pass them on to.

use super::admission::{Step, refusal};
use super::unlisted::Allocation;
use super::{ApplyContext, Decision, Disposition, QueueChanges, TopicDecision, Verdict};
use crate::hold::INHIBITOR_GRACE;
use crate::log::digest;
use crate::outbox::NewDelivery;
use crate::record::{self, Origin};
use crate::rejoin::MemberMode;
use crate::{Alert, AlertKey, Facts, Order};
use alert_types::{DeliveryId, Handler, HandlerSpec, InhibitorSource, NO_SHARD, Role};
use model::units::MINUTE;
use model::{Event, Level, Name, Purpose, TagSet, Time};
use std::collections::BTreeSet;
use std::sync::Arc;

/// An event whose time is further ahead of the clock has a wrong timestamp, and supersedes nothing.
const CLOCK_TOLERANCE: Time = MINUTE;

/// An event on its way through topics.
struct Publication<'a> {
    event: &'a Event,
    /// The alert that the topics' records share.
    alert: Alert,
    allocation: Allocation,
    /// Each topic gets the event once, whatever paths lead there, so it cannot circulate.
    reached: Vec<Name>,
    deliveries: Vec<AdmittedDelivery>,
}

/// A delivery that enters its queue.
struct AdmittedDelivery {
    new: NewDelivery,
    /// See [`Alert::occurrence`].
    occurrence: u64,
    /// The tags that replace those of the event.
    tags: Option<TagSet>,
}

impl Facts {
    /// Accepts each event once.
    pub fn publish(&mut self, order: Order, events: &[Arc<Event>], context: ApplyContext) -> QueueChanges {
        self.clock = context.now;
        let mut decisions = Vec::with_capacity(events.len());
        let first = self.outbox.next_delivery;
        if events.iter().any(|event| event.inhibits.is_some()) {
            self.holds.fading.retain(|_, until| *until > context.now);
        }

        for event in events {
            let (reason, topics) = if self.marks.take(order, event) {
                self.accept(event, Alert::new(event, self.revision, context.now))
            } else {
                (Disposition::Replay, Vec::new())
            };
            decisions.push(Decision { identity: event.identity, reason, topics });
        }

        for shard in events.iter().map(|event| event.identity.shard).collect::<BTreeSet<_>>() {
            self.marks.prune_ahead(shard);
        }
        QueueChanges { decisions, ..self.bound_queues(first, context) }
    }

    /// Whether an event only refreshes the values of its alert: no level changes, and no handler gets it.
    pub fn is_refresh(&self, event: &Event, now: Time) -> bool {
        let level = event.state.level;
        let ignores = |handler: &Handler| {
            matches!(handler.role, Role::Route | Role::Escalate(_))
                || refusal(handler, event, level, now).is_some()
        };
        let is_unaffected = |topic: &Name| {
            self.topics.level(topic, &event.state.id) == level
                && self.topics.handlers(topic).iter().all(ignores)
        };
        event.purpose == Purpose::Alert
            && event.previous_level == level
            && event.inhibits.is_none()
            && event.topics.iter().all(is_unaffected)
    }

    /// Counts the refreshes that published events have superseded, in the topics that counted those events.
    pub fn count_superseded(&mut self, decision: &Decision, superseded: u32) {
        if superseded > 0 && decision.reason == Disposition::Accepted {
            for in_topic in &decision.topics {
                self.collect(&in_topic.topic, superseded.into());
            }
        }
    }

    fn collect(&mut self, topic: &Name, events: u64) {
        let collected = self.topics.get(topic).map_or(0, |topic| topic.collected());
        self.topics.set_collected(topic, collected.saturating_add(events));
    }

    /// Publishes an event that no shard made. `adjust` completes its record.
    pub(super) fn publish_own(
        &mut self,
        event: Event,
        context: ApplyContext,
        adjust: impl FnOnce(&mut Alert),
    ) -> QueueChanges {
        self.clock = context.now;
        let identity = self.marks.next_identity(self.revision);
        let first = self.outbox.next_delivery;
        let event = Arc::new(Event { identity, ..event });
        self.marks.take(Order::Shard, &event);

        let mut alert = Alert::new(&event, self.revision, context.now);
        adjust(&mut alert);
        let (reason, topics) = self.accept(&event, alert);
        QueueChanges {
            decisions: vec![Decision { identity, reason, topics }],
            ..self.bound_queues(first, context)
        }
    }

    fn accept(&mut self, event: &Arc<Event>, alert: Alert) -> (Disposition, Vec<TopicDecision>) {
        // This comes first: as in Kapacitor, an alert that inhibits its own category is silent until it recovers.
        if let Some(inhibitors) = &event.inhibits {
            let until = self.clock.saturating_add(INHIBITOR_GRACE);
            self.holds.set_inhibitors(InhibitorSource::of(event), inhibitors.clone(), until);
        }

        self.overtake_backfill(event);
        let reason = match event.purpose {
            Purpose::Alert if self.holds.inhibitors.holding(&event.category, &event.tags).is_some() => {
                Disposition::Inhibited
            }
            Purpose::Alert if event.topics.is_empty() => Disposition::NoTopic,
            Purpose::Alert => Disposition::Accepted,
            Purpose::Recover => Disposition::NoAlert,
            Purpose::Inhibit => return (Disposition::NoAlert, Vec::new()),
            Purpose::Restore => {
                self.inherit(event);
                if self.is_refused_claim(event) {
                    self.reset_claimant(event);
                } else {
                    self.align_topics(event);
                }
                self.identify_import(event);
                self.confirm_in_isolation(event);
                self.note_report(event, self.clock);
                return (Disposition::NoAlert, Vec::new());
            }
        };

        if self.skip_foreign_recovery(event) {
            return (Disposition::NoAlert, Vec::new());
        }

        let allocation = self.allocate(event, &alert);
        let mut publication =
            Publication { event, alert, allocation, reached: Vec::new(), deliveries: Vec::new() };
        let topics = self.spread(&mut publication, reason);
        self.note_change(event, &publication.alert, reason, &topics);
        self.enqueue(event, publication.deliveries);
        self.note_report(event, self.clock);

        for decision in topics.iter() {
            self.bound_recovered(&decision.topic);
        }
        (reason, topics)
    }

    /// Consecutive deliveries with the same tags share one event.
    fn enqueue(&mut self, event: &Arc<Event>, deliveries: Vec<AdmittedDelivery>) {
        for alike in deliveries.chunk_by(|first, next| first.tags == next.tags) {
            let retagged = alike[0].tags.clone().map(|tags| Arc::new(Event { tags, ..Event::clone(event) }));
            let new = alike.iter().map(|admitted| admitted.new.clone()).collect();
            let ids = self.outbox.push(retagged.unwrap_or_else(|| event.clone()), new, self.clock);
            for (DeliveryId(id), admitted) in ids.into_iter().zip(alike) {
                if admitted.occurrence != 0 {
                    self.outbox.variants.insert(id, admitted.occurrence);
                }
            }
        }
    }

    /// Applies an event to its own topics, and then to those that their handlers add.
    fn spread(&mut self, publication: &mut Publication<'_>, reason: Disposition) -> Vec<TopicDecision> {
        let event = publication.event;
        publication.forward(&event.topics);

        // The topics of an alert node must agree, even if one has forgotten the later event.
        let is_ignored = event.topics.iter().any(|topic| self.is_outdated(topic, event));
        let mut decisions = Vec::new();
        let mut next = 0;
        while let Some(topic) = publication.reached.get(next).cloned() {
            let is_first = next == 0;
            next += 1;
            if !is_first && publication.alert.origin == Origin::Orphaned {
                break;
            }

            let id = self.topics.shared_id(&topic, &event.state.id);
            if event.purpose == Purpose::Recover && self.topics.latest(&topic, &id).is_none() {
                continue;
            }

            if is_ignored || self.is_outdated(&topic, event) {
                // An alert node follows its first topic.
                self.rejoins.mark(&topic, &id).ignored =
                    is_first.then_some((event.state.level, event.state.time));
                continue;
            }

            if self.rejoins.get(&topic, &id).is_some() {
                self.rejoins.mark(&topic, &id).ignored = None;
            }
            if reason == Disposition::Accepted {
                self.collect(&topic, 1);
            }

            self.resets.clear_alert(&AlertKey::of_event(&topic, &id, event));
            decisions.push(self.update_topic(publication, topic, &id));
        }
        decisions
    }

    /// Offers an event to the handlers of one topic, and stores the alert's new record there.
    fn update_topic(&mut self, publication: &mut Publication<'_>, topic: Name, id: &Name) -> TopicDecision {
        let event = publication.event;
        self.topics.set_open(&topic, true);

        let (mut alert, mut alerts) = self.succeeding(&topic, event, publication.alert.clone());
        if let Some(ended) = self.undelivered_recovery(&topic, id) {
            alert.continue_incident(ended);
        }

        // A firing record gets every event of its source, whatever the other topics have.
        let firing = self.topics.with_id(&topic, id).iter().filter(|known| known.is_firing());
        let is_kept = |known: &&Alert| alerts.iter().any(|other| other.source.task == known.source.task);
        let replaced_level = firing.filter(|known| !is_kept(known)).map(Alert::level).max();
        let allocation =
            if replaced_level.is_some() { Allocation::default() } else { publication.allocation };
        let own_level_before = allocation.unlisted_level.or(replaced_level).unwrap_or(Level::Ok);

        let mut step = self.step(&topic, id, event, &alert);
        step.before = allocation.unlisted_level.unwrap_or(step.before);
        let verdicts = self.offer_to_handlers(publication, &step, &mut alert);

        let is_routed = alert.source.is_always_routed(&topic)
            || verdicts.iter().any(|(_, verdict)| *verdict == Verdict::Routed);
        if is_routed && alert.is_firing() {
            alert.phase.routed.get_or_insert_with(|| event.tags.clone());
        }
        if self.needs_sample(&step, &alert) {
            alert.keep_sample(event);
        }
        alert.withheld = step.hold.clone().map(Box::new);

        // Only now, so that handlers get each change of level.
        self.follow_acknowledgement(&topic, &mut alert);

        if allocation.is_refused {
            self.leave_unlisted(&step, &alert);
        } else {
            self.topics.bound(&topic, &mut alert);
            alerts.push(alert);
            self.set_alerts(&topic, id, alerts);
        }

        let Step { before, hold, .. } = step;
        TopicDecision { topic, level_before: before, own_level_before, hold, handlers: verdicts }
    }

    fn step<'a>(&self, topic: &'a Name, id: &'a Name, event: &'a Event, alert: &Alert) -> Step<'a> {
        let hold = |alert| self.queue_hold(topic, alert, self.clock);
        let latest = self.topics.latest(topic, id);
        let was_held = latest.and_then(hold).is_some();
        let is_silenced_import =
            latest.is_some_and(|old| old.origin == Origin::Imported && old.withheld.is_some());

        Step {
            topic,
            id,
            event,
            before: latest.map_or(Level::Ok, Alert::level),
            hold: hold(alert),
            was_held,
            is_foreign: was_held && is_silenced_import,
        }
    }

    fn offer_to_handlers(
        &mut self,
        publication: &mut Publication<'_>,
        step: &Step<'_>,
        alert: &mut Alert,
    ) -> Vec<(Arc<HandlerSpec>, Verdict)> {
        let mut verdicts = Vec::new();
        for handler in self.topics.handlers(step.topic).to_vec() {
            let verdict = self.offer(publication, &handler, step, alert);

            if !handler.defined && alert.origin == Origin::Reported {
                self.supersede_deleted(step.topic, &handler.spec, step.id);
            }
            if verdict == Verdict::Acknowledged
                && let Some(ack) = &mut alert.ack
            {
                *ack.deliveries.entry(handler.spec.id.clone()).or_default() += 1;
            }

            verdicts.push((handler.spec, verdict));
        }
        verdicts
    }

    /// Whether `plan` may send this state to a handler later, for which it needs the event's points.
    fn needs_sample(&self, step: &Step<'_>, alert: &Alert) -> bool {
        if step.hold.is_some() || self.mode() != MemberMode::Normal || self.trial.is_running() {
            return true;
        }

        let has_timer =
            |handler: &Handler| handler.repeat.is_some() || matches!(handler.role, Role::Escalate(_));
        alert.is_firing() && self.topics.handlers(step.topic).iter().any(has_timer)
    }

    /// The recovery of an alert, if a receiver that identifies alerts by their tags does not have it yet.
    fn undelivered_recovery(&self, topic: &str, id: &Name) -> Option<&Alert> {
        let pinning = self.topics.handlers(topic).iter().filter(|handler| record::pins_tags(&handler.spec));
        let mut keys = pinning.filter_map(|handler| self.log.key(topic, &handler.spec.id, id));
        let behind = keys.find(|key| self.log.get(key).is_behind() || self.has_queued(key))?;
        let ended = self.topics.latest(topic, id).or(self.log.get(&behind).ended.as_deref());
        // An import may have no tags.
        ended.filter(|ended| !ended.is_firing() && !ended.tags.is_empty())
    }

    /// Carries the past of the replaced record over to a new one. Also returns the firing alerts of other sources with its ID.
    fn succeeding(&self, topic: &str, event: &Event, mut alert: Alert) -> (Alert, Vec<Alert>) {
        let known = self.topics.with_id(topic, &event.state.id);
        // A task that starts continues from the level in its topic, whoever left it there.
        let is_adopted = |old: &Alert| {
            // While both tasks have the alert, each has its own escalated copy.
            if alert.origin == Origin::Escalated && self.has_firing_original(old) {
                return false;
            }
            old.source.task.is_empty()
                || (event.previous_level != Level::Ok && self.scripts.is_stopped(&old.source.task))
        };
        let own = known.iter().position(|old| old.source.task == event.task);
        let replaced = own.or_else(|| known.iter().rposition(is_adopted));

        if let Some(before) = replaced.map(|at| &known[at]) {
            alert.succeed(before);
            alert.remember_recovery(before);

            // While the server's clock is behind the sender's, a manual recovery has the time of the alert itself.
            let follows_own_end = before.origin == Origin::Ended && event.state.time == before.state.time;
            let repeats_time = event.identity.shard == NO_SHARD
                && event.via.is_empty()
                && (event.state.time < before.state.time || follows_own_end);

            // Groups that share an ID can change its level several times with one timestamp.
            let shares_time = event.state.time == before.state.time
                && event.group != before.group
                && event.identity.shard != NO_SHARD;

            if (repeats_time || shares_time) && before.level() != alert.level() {
                alert.occurrence = digest(before.occurrence, before.state.time as u64);
            }
        }

        let others = known.iter().enumerate().filter(|(at, old)| Some(*at) != replaced && old.is_firing());
        (alert, others.map(|(_, old)| old.clone()).collect())
    }

    fn offer(
        &mut self,
        publication: &mut Publication<'_>,
        handler: &Handler,
        step: &Step<'_>,
        alert: &Alert,
    ) -> Verdict {
        let now = self.clock;
        let refusal = || refusal(handler, step.event, step.before, now);
        match &handler.role {
            Role::Publish(targets) if alert.origin == Origin::Silent => publication.forward(targets),
            Role::Publish(targets) => refusal().unwrap_or_else(|| publication.forward(targets)),
            Role::Route => refusal().unwrap_or(Verdict::Routed),
            Role::Escalate(escalate) => {
                let verdict = self.time_escalation(handler, escalate, step);
                // An escalation ends with its alert, whatever the match expression says.
                if !alert.is_firing() && self.is_escalated(escalate, step) {
                    publication.forward(handler.role.topics())
                } else {
                    verdict
                }
            }
            Role::Deliver | Role::Aggregate(_) => match self.admit(handler, step, alert) {
                Ok(previous_level) => {
                    let new = NewDelivery {
                        topic: step.topic.clone(),
                        handler: handler.spec.clone(),
                        previous_level,
                    };
                    let tags = alert.pinned_tags(&handler.spec).cloned();
                    publication.deliveries.push(AdmittedDelivery { new, occurrence: alert.occurrence, tags });
                    Verdict::Notify
                }
                Err(verdict) => verdict,
            },
        }
    }

    /// Whether backfilled points have produced an event behind a later one. At all other times the order of commits decides,
    /// so that a wrong timestamp never blocks later events.
    fn is_outdated(&self, topic: &str, event: &Event) -> bool {
        let later = event.state.time.saturating_add(1)..=self.clock.saturating_add(CLOCK_TOLERANCE);
        self.rejoins.is_active()
            && event.identity.shard != NO_SHARD
            && self
                .topics
                .alert(topic, &event.state.id, &event.task)
                .is_some_and(|known| later.contains(&known.state.time))
    }

    /// Notes that an alert's source reports to this isolated member, although the state has not changed.
    pub(super) fn confirm_in_isolation(&mut self, event: &Event) {
        let MemberMode::Isolated { fork } = self.mode() else { return };
        let revision = self.revision;
        let is_unconfirmed = |alert: &&Alert| alert.revision <= fork;
        for topic in &event.topics {
            let Some(alert) = self.topics.confirmed_by(topic, event).filter(is_unconfirmed) else { continue };
            let id = self.topics.shared_id(topic, &alert.state.id);
            let task = alert.source.task.clone();
            self.edit_alerts(topic, &id, |alerts| {
                let own = alerts.iter_mut().filter(|alert| alert.source.task == task);
                for alert in own {
                    alert.revision = revision;
                }
            });
        }
    }

    /// Gives an alert one level in the two topics of its node, which has continued from a level that they remembered. The
    /// anonymous topic decides, if it knows the alert.
    fn align_topics(&mut self, event: &Event) {
        let [anonymous, named] = &event.topics[..] else { return };
        let id = &event.state.id;
        let find =
            |topic| self.topics.alert(topic, id, &event.task).or_else(|| self.topics.latest(topic, id));

        let (topic, alert) = match (find(anonymous), find(named)) {
            (Some(ours), Some(theirs)) if ours.level() != theirs.level() => (named, ours),
            // An edit has given the node this topic.
            (Some(ours), None) if ours.is_firing() && ours.source.topic != *named => (named, ours),
            (None, Some(theirs)) if theirs.is_firing() => (anonymous, theirs),
            _ => return,
        };

        let source = Arc::new(record::Source {
            task: event.task.clone(),
            topic: named.clone(),
            ..record::Source::clone(&alert.source)
        });
        let mut alert = Alert { source, ack: None, revision: self.revision, ..alert.clone() };
        let routes = |handler: &Handler| {
            matches!(handler.role, Role::Route)
                && refusal(handler, &alert.event(topic), Level::Ok, self.clock).is_none()
        };
        let is_routed = alert.is_firing() && self.topics.handlers(topic).iter().any(routes);
        alert.phase.routed = is_routed.then(|| alert.tags.clone());

        // Another task has resolved the ID while this one was stopped, and the node may never repeat its level.
        let was_resolved = self.topics.latest(topic, id).is_some_and(|known| !known.is_firing());
        if was_resolved {
            self.adopt(topic, alert);
        } else {
            self.topics.set_open(topic, true);
            self.put_alert(topic, alert);
        }
    }
}

impl Publication<'_> {
    /// Adds the topics that the event has not reached yet.
    fn forward(&mut self, targets: &[Name]) -> Verdict {
        let mut to = Vec::new();
        let mut again = Vec::new();
        for target in targets {
            if self.reached.contains(target) {
                again.push(target.clone());
            } else {
                self.reached.push(target.clone());
                to.push(target.clone());
            }
        }

        Verdict::Published { to, again }
    }
}
