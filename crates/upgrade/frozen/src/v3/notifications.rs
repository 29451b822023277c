//! Connects the reconciler with the outbox: queues what it decides, and records what became of each delivery.

use super::*;

/// Alerts that one command reconciles.
const RECONCILED_MAX: usize = 1000;

/// The cluster ends the rejoin of a member that is down once it has made no progress for so long.
pub const REJOIN_MAX: Time = 600 * 1_000_000_000;

impl Machine<'_> {
    pub fn unsettled(&self) -> &UnsettledAlerts {
        &self.topics.unsettled
    }

    /// A live member ends its own rejoin, however long that takes or the clocks jump. Events from its points must not follow
    /// the corrections, because receivers may ignore them as duplicates of its notifications.
    fn abandoned_rejoin(&self, now: Time) -> Option<MemberId> {
        let mut rejoining = self.topics.rejoining.iter();
        rejoining
            .find(|(id, until)| until.is_some_and(|until| until <= now) && !self.catalog.is_available(**id))
            .map(|(id, _)| *id)
    }

    pub(crate) fn reconcile_due(&mut self, terms: Terms<'_>) -> Outcome {
        for until in self.topics.rejoining.values_mut().filter(|until| until.is_none()) {
            *until = Some(terms.0.saturating_add(REJOIN_MAX));
        }
        if let Some(member) = self.abandoned_rejoin(terms.0) {
            return self.end_rejoin(member, terms);
        }
        let has_room = |topic: &Name, handler: &Name| self.outbox.has_room(topic, handler, terms.1);
        let due: Vec<AlertKey> = self.topics.due(terms.0, has_room).take(RECONCILED_MAX).cloned().collect();
        let mut published = Published::default();
        due.iter().for_each(|alert| self.reconcile(alert, terms, &mut published));
        Outcome::Published(published)
    }

    /// Has the reconciler offer the firing alerts of a topic to its handlers again.
    pub(crate) fn recheck_firing(&mut self, name: &Name) {
        let firing = self.topics.get(name).into_iter().flat_map(|topic| topic.events(Level::Info));
        for event in firing.map(|state| self.last_event(name, state)).collect::<Vec<_>>() {
            let id: Name = event.state.id.as_str().into();
            if self.unsettled().get(name, &id).is_none() {
                self.topics.unsettle(name, &Arc::new(event), |_| ());
            }
            self.topics.unsettled.add_wake(name, &id, Wake::NOW);
        }
    }

    /// Queues the current state of an unsettled alert for the receivers that lack it.
    pub(crate) fn reconcile(&mut self, alert: &AlertKey, terms: Terms<'_>, published: &mut Published) {
        let (topic, id) = alert;
        self.reset_if_ignored(topic, id);
        let outbox = &self.outbox;
        let has_room = |topic: &Name, handler: &Name| outbox.has_room(topic, handler, terms.1);
        if let Some((event, offer)) = reconcile::reconcile(&mut self.topics, alert, terms.0, &has_room) {
            // A reminder does not queue up behind an earlier notification of its alert.
            let is_needed = |new: &New| {
                new.previous_level != event.state.level
                    || self.outbox.pending(topic, &new.handler.id, id).next().is_none()
            };
            let new: Vec<New> = deliveries_of(topic, &offer, &event).filter(is_needed).collect();
            self.route_offered(topic, &event, &offer, terms.0);
            self.note_notified(topic, id, &offer);
            self.push_deliveries(vec![(event.clone(), new)], terms, published);
            self.end_escalation(&event, &offer, terms, published);
        }
        self.prune_log(topic, id);
    }

    /// Passes a recovery on to the topics that have the alert as escalated.
    fn end_escalation(&mut self, event: &Event, offer: &Offer, terms: Terms<'_>, published: &mut Published) {
        for (_, verdict) in &offer.handlers {
            if let Verdict::Published { to, .. } = verdict {
                let (topics, identity) = (to.clone(), self.next_identity());
                let ended =
                    Event { identity, topics, inhibits: None, purpose: Purpose::Alert, ..event.clone() };
                published.append(published_by(self.publish(&[Arc::new(ended)], terms.0, terms.1)));
            }
        }
    }

    /// The identity for the next event that does not come from a shard.
    pub fn next_identity(&self) -> Identity {
        self.topics.marks.next_identity(self.applied)
    }

    /// Removes deliveries from the outbox, and enters them in the notification log.
    pub(crate) fn delivered(&mut self, ids: &[DeliveryId], member: MemberId, at: Time) -> Outcome {
        for id in ids {
            let Some(delivery) = self.outbox.delivery(id.0) else { continue };
            self.outbox.remove(*id);
            let (handler, state) = (delivery.handler.id.clone(), &delivery.event.state);
            let last = self.topics.get(&delivery.topic).and_then(|topic| topic.log.get(&state.id, &handler));
            let newer = last.filter(|last| self.journal.fork.is_some() && last.time > state.time);
            let sent = Sent {
                handler,
                level: state.level,
                time: newer.map_or(state.time, |newer| newer.time.saturating_add(1)),
                at,
                index: self.applied,
                member,
                isolated: false,
                history: Sent::history_after(last, state),
            };
            self.record(&delivery.topic, &state.id, sent);
            self.touch_journal(&delivery.topic, &delivery.event);
            self.prune_log(&delivery.topic, &state.id.as_str().into());
        }
        Outcome::Done
    }

    /// Has the reconciler repeat the current level to receivers whose last notification may be another one.
    pub(crate) fn delivered_late(&mut self, deliveries: &[(Name, Arc<HandlerSpec>, Arc<Event>)]) -> Outcome {
        for (topic, handler, event) in deliveries {
            let (id, level) = (&event.state.id, event.state.level);
            let Some(name) = self.topic_of_receiver(topic, handler, id) else { continue };
            if self.topics.level(&name, id) != level
                || self.unsettled().get(&name, &id.as_str().into()).is_some()
            {
                // The latest event has its data only while it is pending.
                let pending = self.outbox.pending(&name, &handler.id, id).last();
                self.topics.unsettle(
                    &name,
                    pending.as_ref().map_or(event, |last| &last.event),
                    |unsettled| {
                        unsettled.known.set(&handler.id, [level, unsettled.known.of(&handler.id, level)]);
                        unsettled.wakes.insert(Wake::NOW);
                    },
                );
            }
            let last = self.topics.get(&name).and_then(|topic| topic.log.get(id, &handler.id));
            let (time, isolated) = last.map_or((event.state.time, false), |last| (last.time, last.isolated));
            let (handler, at) = (handler.id.clone(), last.map_or(0, |last| last.at));
            let history = Sent::history_after(last, &event.state);
            self.record(
                &name,
                id,
                Sent { handler, level, time, at, index: self.applied, member: 0, isolated, history },
            );
            self.prune_log(&name, &id.as_str().into());
        }
        Outcome::Done
    }

    /// The topic in which a handler of the topic `name` now follows an alert. A reload may have renamed an anonymous one.
    fn topic_of_receiver(&self, name: &Name, handler: &Arc<HandlerSpec>, id: &str) -> Option<Name> {
        let names = Task::of_topic(name).map_or_else(|| vec![name.clone()], |task| self.topics_of(task));
        let ranked = names.into_iter().filter_map(|other| {
            let topic = self.topics.get(&other)?;
            topic.handler(&handler.id).filter(|now| now.defined || now.spec == *handler)?;
            Some((topic.event(id).is_some(), other == *name, other))
        });
        ranked.max().map(|(.., name)| name)
    }

    /// Enters a notification in the log, and drops the entries of handlers that no longer exist.
    pub(crate) fn record(&mut self, name: &Name, id: &str, sent: Sent) {
        let Some(topic) = self.topics.get_mut(name) else { return };
        let others = topic.log.of(id).iter().filter(|other| other.handler != sent.handler);
        let mut entries: Vec<Sent> =
            others.filter(|other| topic.handler(&other.handler).is_some()).cloned().collect();
        entries.push(sent);
        let id = topic.shared_id(id);
        topic.log.set(id.clone(), entries);
        self.dirty.insert(Key::Sent(name.clone(), id));
    }

    /// Removes the log entries of an alert that its topic has forgotten, once no receiver waits for anything.
    pub(crate) fn prune_log(&mut self, name: &Name, id: &Name) {
        let Some(topic) = self.topics.get(name).filter(|topic| topic.event(id).is_none()) else { return };
        if self.journal.alerts.contains_key(&(name.clone(), id.clone())) {
            // The merge needs them.
            return;
        }
        let is_pending = |sent: &Sent| self.outbox.pending(name, &sent.handler, id).next().is_some();
        let entries = topic.log.of(id);
        if !entries.is_empty() && !entries.iter().any(is_pending) && self.unsettled().get(name, id).is_none()
        {
            let pruned = entries.iter().map(|sent| sent.index).fold(topic.log.pruned, u64::max);
            let log = &mut self.topics.entry(name).log;
            log.set(id.clone(), Vec::new());
            log.pruned = pruned;
            self.dirty.extend([Key::Sent(name.clone(), id.clone()), Key::Pruned(name.clone())]);
        }
    }

    /// Lists an alert as unsettled if its last delivery to a receiver expired or had to make room. After any other reason
    /// a further attempt would fail in the same way.
    pub(crate) fn note_undelivered(&mut self, dropped: &Dropped) {
        let Dropped { topic: name, handler, reason, event, .. } = dropped;
        let id: Name = event.state.id.as_str().into();
        let Some(topic) = self.topics.get(name) else { return };
        let has = match topic.log.get(&id, handler) {
            // Another member may have reached the receiver later.
            Some(sent) if sent.isolated => Known::UNCERTAIN,
            sent => [sent.map_or(Level::Ok, |sent| sent.level); 2],
        };
        if matches!(reason, DropReason::Age | DropReason::Overflow)
            && topic.handler(handler).is_some()
            && (topic.event(&id).is_some() || event.state.level == Level::Ok)
            && self.outbox.pending(name, handler, &id).next().is_none()
            && has != [event.state.level; 2]
        {
            self.topics.unsettle(name, event, |unsettled| {
                unsettled.known.set(handler, has);
                unsettled.wakes.insert(Wake::Room(name.clone(), handler.clone()));
            });
        }
    }
}
