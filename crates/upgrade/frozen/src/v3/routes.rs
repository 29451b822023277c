//! Connects the routing tree with topics and the outbox. Alerts enter it when they are offered to a topic's handlers. Each
//! receiver has a topic whose handlers are its integrations, and whose alerts are its groups.

use super::*;

/// A command stops flushing groups once it has looked at this many alerts.
const FLUSHED_ALERTS_MAX: usize = 2000;

/// What a group costs beside its alerts, in alerts.
const GROUP_COST: usize = 4;

fn is_routed(name: &str, topic: &Topic) -> bool {
    name == RECEIVED || topic.handlers().iter().any(|handler| matches!(handler.role, Role::Route))
}

fn standing(topics: &Topics, (name, id): &AlertKey, tracked: &Tracked, now: Time) -> Standing {
    let Some(topic) = topics.get(name) else { return Standing::Over };
    let no_tags = TagSet::empty();
    let labels = Labels::new(name, id, tracked.alert.level, topic.tags(id).unwrap_or(&no_tags));
    if tracked.alert.ends.is_none() && topics.level(name, id) == Level::Ok {
        Standing::Over
    } else if !is_routed(name, topic) || topics.hold(&labels, Some(&tracked.category), now).is_some() {
        Standing::Held
    } else {
        Standing::Firing
    }
}

impl Machine<'_> {
    pub fn routes(&self) -> Option<&Arc<Routes>> {
        self.dispatcher.routes()
    }

    pub(crate) fn set_routes(&mut self, json: Option<&str>, now: Time) -> Outcome {
        let (routes, is_first) = (json.map(compile_routes), self.routes().is_none());
        let receivers = || routes.iter().flat_map(|routes| &routes.receivers);
        let topic_of = |receiver: &Name| Name::from(format!("{RECEIVER_PREFIX}{receiver}"));
        let mut gone: BTreeSet<Name> = self.topics.names_with_prefix(RECEIVER_PREFIX).cloned().collect();
        for (name, integrations) in receivers().filter(|(_, integrations)| !integrations.is_empty()) {
            let specs = integrations.iter().map(|one| {
                let options = [("receiver", &**name), ("integration", &*one.id)];
                HandlerSpec::new(
                    &one.id,
                    RECEIVER,
                    options.into_iter().map(|(key, text)| (key.into(), text.into())).collect(),
                )
            });
            self.topics.entry(&topic_of(name)).set_handlers(specs.map(Handler::load).collect());
            self.dirty.insert(Key::Topic(topic_of(name)));
            gone.remove(&topic_of(name));
        }
        gone.iter().for_each(|topic| self.remove_topic(topic));
        self.dispatcher.set_routes(routes, now);
        self.dirty.insert(Key::Routes);
        if is_first {
            let routed = self.topics.iter().filter(|(name, topic)| is_routed(name, topic));
            routed
                .map(|(name, _)| name.clone())
                .collect::<Vec<_>>()
                .iter()
                .for_each(|name| self.recheck_firing(name));
        }
        Outcome::Done
    }

    /// Follows an event that was offered to the handlers of a topic.
    pub(crate) fn route_offered(&mut self, topic: &Name, event: &Event, offer: &Offer, now: Time) {
        if self.routes().is_some() {
            let is_taken = offer.handlers.iter().any(|(_, verdict)| *verdict == Verdict::Routed);
            self.route(topic, event, is_taken || **topic == *RECEIVED, now);
        }
    }

    /// An alert that no handler gives to the tree stays there until its level changes.
    pub(crate) fn route(&mut self, topic: &Name, event: &Event, is_taken: bool, now: Time) {
        let Some(routes) = self.routes() else { return };
        let (key, state) = ((topic.clone(), event.state.id.as_str().into()), &event.state);
        if is_taken && state.level != Level::Ok {
            // The times of a task's events lag behind the clock, which must not shorten `group_wait`.
            let (alert, since) = match event.task.is_empty()
                && event.topics.first().is_some_and(|first| **first == *RECEIVED)
            {
                true => (Alert::received(event), state.begun()),
                false => (Alert::of_event(event, routes.severities.label(state.level)), now),
            };
            self.dispatcher.fire(&key, alert, &event.category, since, now);
        } else if is_silent(event) {
            self.dispatcher.forget(&key);
        } else if self.dispatcher.firing(&key).is_some_and(|known| known.alert.level != state.level) {
            self.dispatcher.resolve(&key, state.time);
        }
    }

    /// Takes over a group or a received alert from an isolated member.
    pub(crate) fn route_adopted(&mut self, topic: &Name, event: &Event) {
        if topic.starts_with(RECEIVER_PREFIX) {
            self.dispatcher.adopt(&rows::decode(event));
        } else if **topic == *RECEIVED {
            self.route(topic, event, true, event.state.time);
        }
    }

    pub(crate) fn flush_groups(&mut self, intervals: &[Name], terms: Terms<'_>) -> Outcome {
        let (now, mut cost, mut published) = (terms.0, 0, Published::default());
        while let Some((_, id)) =
            self.dispatcher.next(now).filter(|(due, _)| *due <= now && cost < FLUSHED_ALERTS_MAX)
        {
            let (topics, is_merging) = (&self.topics, !self.topics.rejoining.is_empty());
            let flush = self
                .dispatcher
                .flush(id, (now, intervals, is_merging), |key, one| standing(topics, key, one, now));
            cost += GROUP_COST + flush.as_ref().map_or(0, |flush| flush.cost);
            flush.into_iter().for_each(|flush| self.notify_group(&flush, terms, &mut published));
        }
        Outcome::Published(published)
    }

    /// Queues a group's notification for the integrations to which it is news, or whose log entry is old.
    fn notify_group(&mut self, flush: &Flush, terms: Terms<'_>, published: &mut Published) {
        let (notification, now) = (&flush.notification, terms.0);
        let (name, key, level) = (notification.topic(), notification.key.as_str(), notification.level());
        let Some((topic, routes)) = self.topics.get(&name).zip(self.routes()) else { return };
        let before = self.topics.level(&name, key);
        let integrations = routes.receivers.get(&notification.receiver).into_iter().flatten();
        let wanted = integrations.filter(|one| {
            let needs_reminder = || {
                topic
                    .log
                    .get(key, &one.id)
                    .is_none_or(|sent| sent.level == Level::Ok || sent.reminder_at(flush.repeat) <= now)
                    && self.outbox.pending(&name, &one.id, key).next().is_none()
            };
            flush.has_new
                || level > before
                || flush.has_resolved && one.send_resolved
                || level != Level::Ok && needs_reminder()
        });
        let wanted: Vec<Name> = wanted.map(|one| one.id.clone()).collect();
        if wanted.is_empty() && !flush.has_resolved && (!flush.is_last || before == Level::Ok) {
            return;
        }
        self.dispatcher.notified(notification);
        let event = Arc::new(rows::encode(notification, self.next_identity(), before));
        let decision = decide::decide(&mut self.topics, &event, now);
        self.mark_decision(&event, &decision);
        self.write_journal(&name, &event);
        let handlers = self.topics.get(&name).map_or_default(Topic::handlers);
        let new = handlers.iter().filter(|handler| wanted.contains(&handler.spec.id));
        let new = new.map(|handler| New {
            topic: name.clone(),
            handler: handler.spec.clone(),
            previous_level: before,
        });
        self.push_deliveries(vec![(event, new.collect())], terms, published);
    }
}
