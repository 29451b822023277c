//! Commands about topics, events and deliveries.

use super::*;

/// The deliveries that a command has added, and their topics and handlers.
#[derive(Default)]
struct Queued {
    ids: Vec<DeliveryId>,
    lanes: BTreeSet<(Name, Name)>,
}

impl Machine<'_> {
    pub(crate) fn publish(&mut self, events: &[Arc<Event>], now: Time, limits: &OutboxLimits) -> Outcome {
        self.publish_in(Order::Shard, events, (now, limits))
    }

    /// Publishes the events of tasks, each with the revision of its run.
    pub(crate) fn publish_of_runs(
        &mut self,
        order: Order,
        events: &[(Arc<Event>, u64)],
        terms: Terms<'_>,
    ) -> Outcome {
        let events: Vec<_> =
            events.iter().map(|(event, revision)| self.with_present_name(event, *revision)).collect();
        let outcome = self.publish_in(order, &events, terms);
        for shard in events.iter().map(|event| event.identity.shard).collect::<BTreeSet<_>>() {
            self.topics.marks.prune_ahead(shard);
        }
        outcome
    }

    fn publish_in(&mut self, order: Order, events: &[Arc<Event>], (now, limits): Terms<'_>) -> Outcome {
        let (mut published, mut lanes) = (Published::default(), Queued::default());
        for event in events {
            let decision = decide_in(order, &mut self.topics, event, now);
            if decision.reason != Reason::Replay {
                self.mark_decision(event, &decision);
                self.follow_decision(event, &decision, now);
                self.note_change(event, &decision);
                let new = decision.topics.iter().flat_map(|one| deliveries_of(&one.topic, &one.offer, event));
                self.queue(event, new.collect(), now, &mut lanes);
            }
            published.decisions.push(decision.into());
        }
        self.enforce_limits(lanes, (now, limits), &mut published);
        Outcome::Published(published)
    }

    /// Updates what depends on the latest event of an alert.
    fn follow_decision(&mut self, event: &Arc<Event>, decision: &Decision, now: Time) {
        let id: Name = event.state.id.as_str().into();
        for TopicDecision { topic, level_before, offer, .. } in &decision.topics {
            self.write_journal(topic, event);
            self.resets.clear_alert(&for_all_tasks(topic, &id));
            self.route_offered(topic, event, offer, now);
            for (handler, verdict) in offer.handlers.iter().filter(|_| *level_before != event.state.level) {
                // An alert is escalated only if it matches for the whole time.
                if *handler.kind == *alert_types::ESCALATE
                    && matches!(verdict, Verdict::NoMatch | Verdict::MatchFailed(_))
                {
                    self.outbox.end_escalation(topic, &handler.id, &id);
                }
            }
        }
    }

    /// Puts events with their deliveries into the outbox, and drops what is too much there.
    pub(crate) fn push_deliveries(
        &mut self,
        made: Vec<(Arc<Event>, Vec<New>)>,
        terms: Terms<'_>,
        published: &mut Published,
    ) {
        let mut queued = Queued::default();
        for (event, new) in made {
            self.queue(&event, new, terms.0, &mut queued);
        }
        self.enforce_limits(queued, terms, published);
    }

    fn queue(&mut self, event: &Arc<Event>, mut new: Vec<New>, now: Time, queued: &mut Queued) {
        new.retain(|new| !self.outbox.is_escalating(&new.topic, &new.handler.id, &event.state.id));
        queued.lanes.extend(new.iter().map(|new| (new.topic.clone(), new.handler.id.clone())));
        queued.ids.extend(self.outbox.push(event.clone(), new, now));
    }

    fn enforce_limits(&mut self, queued: Queued, (now, limits): Terms<'_>, published: &mut Published) {
        for lane in &queued.lanes {
            let dropped = self.outbox.enforce(lane, limits, now);
            self.note_lost(&dropped);
            published.dropped.extend(dropped);
        }
        // Deliveries that were dropped at once are gone from the outbox. Those that wait for an aggregate are
        // not handed out either.
        let deliveries = queued.ids.iter().filter_map(|id| self.outbox.delivery(id.0));
        published.deliveries.extend(deliveries.filter(|made| !alert_types::waits(&made.handler.kind)));
    }

    /// Marks what an event has changed, for the store.
    pub(crate) fn mark_decision(&mut self, event: &Event, decision: &Decision) {
        let id: Name = event.state.id.as_str().into();
        for topic in &decision.topics {
            self.dirty.insert(Key::Collected(topic.topic.clone()));
            if topic.offer.handlers.iter().any(|(_, verdict)| *verdict == Verdict::Acknowledged) {
                self.dirty.insert(Key::Ack(topic.topic.clone(), id.clone()));
            }
            if topic.new_tags {
                self.dirty.insert(Key::EventTags(topic.topic.clone(), id.clone()));
            }
            self.mark_state(&topic.topic, event, topic.opened, topic.forgotten.as_ref());
        }
        for topic in &decision.corrected {
            self.mark_state(&topic.topic, event, topic.opened, topic.forgotten.as_ref());
        }
    }

    fn mark_state(&mut self, topic: &Name, event: &Event, opened: bool, forgotten: Option<&Name>) {
        let id: Name = event.state.id.as_str().into();
        self.end_stale_marks(topic, &id);
        self.dirty.insert(Key::EventState(topic.clone(), id));
        self.mark_forgotten(topic, forgotten);
        if opened {
            self.dirty.insert(Key::Topic(topic.clone()));
        }
    }

    fn mark_forgotten<'a>(&mut self, topic: &Name, events: impl IntoIterator<Item = &'a Name>) {
        for id in events {
            // A recovery is still owed after the topic has forgotten it.
            let event = self.unsettled().get(topic, id).and_then(|unsettled| unsettled.event.as_ref());
            if event.is_none_or(|event| event.state.level != Level::Ok) {
                self.topics.unsettled.remove(topic, id);
            }
            if self.journal.alerts.remove(&(topic.clone(), id.clone())).is_some() {
                self.dirty.insert(Key::Journal(topic.clone(), id.clone()));
            }
            self.prune_log(topic, id);
            let (name, id) = (topic.clone(), id.clone());
            self.dirty.extend([
                Key::EventTags(name.clone(), id.clone()),
                Key::Ack(name.clone(), id.clone()),
                Key::EventState(name, id),
            ]);
        }
    }

    /// Tasks still know the levels of their alerts, and tell of the end. Only the topic knew those that other programs sent:
    /// nobody hears of their end.
    pub(crate) fn forget_alerts(&mut self, bytes_max: u64) -> Outcome {
        while (self.topics.bytes() + self.dispatcher.bytes()) as u64 > bytes_max {
            let Some((topic, forgotten)) = self.topics.forget_oldest() else { break };
            if forgotten.is_empty() {
                break;
            }
            forgotten.iter().for_each(|id| self.dispatcher.forget(&(topic.clone(), id.clone())));
            self.mark_forgotten(&topic, &forgotten);
        }
        Outcome::Done
    }

    pub(crate) fn set_topic_handlers(
        &mut self,
        topic: &Name,
        specs: &[HandlerSpec],
    ) -> Result<Outcome, Rejection> {
        let handlers = self.catalog.alerting().checked_handlers(topic, specs)?;
        self.open_topic(topic, handlers);
        Ok(Outcome::Done)
    }

    /// Replaces the script's handlers of a topic and opens it.
    pub(crate) fn open_topic(&mut self, topic: &Name, mut handlers: Vec<Handler>) {
        self.keep_handler_ids(topic, &mut handlers);
        self.topics.entry(topic).set_handlers(handlers);
        self.topics.unsettled.wake(&Wake::Opened(topic.clone()), Time::MIN);
        self.dirty.insert(Key::Topic(topic.clone()));
    }

    pub(crate) fn close_topic(&mut self, name: &Name) -> Outcome {
        if let Some(topic) = self.topics.get_mut(name) {
            let forgotten = topic.close();
            self.dirty.insert(Key::Topic(name.clone()));
            self.dirty.insert(Key::Collected(name.clone()));
            self.mark_forgotten(name, &forgotten);
        }
        Outcome::Done
    }

    pub(crate) fn delete_topic(&mut self, name: &Name) -> Outcome {
        let running = self.topics.get(name).filter(|topic| topic.is_open());
        let handlers = running.map_or_default(|topic| topic.handlers().to_vec());
        self.remove_topic(name);
        let own: Vec<Handler> = handlers.into_iter().filter(|handler| !handler.defined).collect();
        if !own.is_empty() {
            // The task still runs, so its handlers must see the next events.
            let topic = self.topics.entry(name);
            topic.set_handlers(own);
            topic.hide();
            self.dirty.insert(Key::Topic(name.clone()));
        }
        Outcome::Done
    }

    pub(crate) fn set_event_state(&mut self, name: &Name, state: &EventState) -> Outcome {
        let topic = self.topics.entry(name);
        topic.open();
        let forgotten = topic.remember(state).forgotten;
        self.dirty.insert(Key::Topic(name.clone()));
        let id: Name = state.id.as_str().into();
        self.end_stale_marks(name, &id);
        self.dirty.insert(Key::EventState(name.clone(), id));
        self.mark_forgotten(name, &forgotten);
        Outcome::Done
    }

    pub(crate) fn restore_event(&mut self, name: &Name, state: &EventState, now: Time) -> Outcome {
        self.set_event_state(name, state);
        if state.level != Level::Ok {
            self.topics.note_imported(name, state, now);
        }
        Outcome::Done
    }

    /// Removes the inhibitors that the chosen groups of a task have set. The alerts that they held are sent at `due`.
    pub(crate) fn release_inhibitors(&mut self, task: &Name, due: Time, is_chosen: impl Fn(&Source) -> bool) {
        let sources = self.topics.inhibitors.of_task(task).filter(|source| is_chosen(source));
        for source in sources.cloned().collect::<Vec<_>>() {
            for released in self.topics.inhibitors.set(source, Vec::new()) {
                self.topics.unsettled.wake(&Wake::Inhibitor(released), due);
            }
        }
    }

    /// Removes a topic and all that is stored of it. Its pending deliveries stay, and so do the handlers that
    /// users defined on it: they see the next event.
    pub(crate) fn remove_topic(&mut self, name: &Name) {
        self.mark_topic(name);
        for id in self.unsettled().of_topic(name) {
            self.topics.unsettled.remove(name, &id);
        }
        self.resets.clear_topic(name);
        let removed = self.topics.remove(name);
        self.outbox.forget_counts(name);
        if let Some(mut topic) = removed {
            self.put_defined(name, topic.take_defined());
        }
    }

    /// Marks all that is stored of a topic as changed.
    pub(crate) fn mark_topic(&mut self, name: &Name) {
        if let Some(topic) = self.topics.get(name) {
            self.dirty.extend(of_topic(name, topic));
        }
    }
}

/// The deliveries that the handlers of a topic make of an event.
pub fn deliveries_of<'a>(
    topic: &'a Name,
    offer: &'a Offer,
    event: &Event,
) -> impl Iterator<Item = New> + use<'a> {
    let notified = offer.notified(event.state.level);
    notified.map(|(handler, previous_level)| New {
        topic: topic.clone(),
        handler: handler.clone(),
        previous_level,
    })
}
