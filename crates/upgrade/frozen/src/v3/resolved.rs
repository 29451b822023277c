//! Alerts that a user resolves.

use super::*;

impl Machine<'_> {
    /// Ends alerts that still have the level that the user saw. Their handlers are told, also those of scripts that have ended.
    pub(crate) fn resolve(
        &mut self,
        alerts: &[(Name, Name, Level)],
        (author, comment): (&str, &str),
        terms: Terms<'_>,
    ) -> Result<Outcome, Rejection> {
        ack::check(author, comment)?;
        let mut ended: BTreeMap<&Name, Event> = BTreeMap::new();
        for (name, id, level) in alerts {
            let Some(topic) = self.topics.get(name) else { continue };
            let state = topic.event(id).filter(|state| state.level == *level && state.level != Level::Ok);
            let Some(state) = state else { continue };
            let tags = topic.tags(id).cloned().unwrap_or_else(TagSet::empty);
            let event = ended.entry(id).or_insert_with(|| {
                let over = resolved_state(state, author, comment, terms.0);
                Event { topics: Vec::new(), ..received_event(over, state.level, tags, Vec::new()) }
            });
            event.topics.push(name.clone());
        }
        Ok(self.end_resolved(ended.into_values(), terms))
    }

    /// Publishes the recoveries, and resets the alert nodes so that the next bad point fires again.
    fn end_resolved(&mut self, events: impl Iterator<Item = Event>, terms: Terms<'_>) -> Outcome {
        let stopped = self.topics.iter().map(|(name, _)| name).filter(|name| self.awaits_resolution(name));
        let stopped: Vec<Name> = stopped.cloned().collect();
        let mut published = Published::default();
        for mut event in events {
            let id: Name = event.state.id.as_str().into();
            let others = stopped.iter().chain(self.node_topics(&event));
            let firing = |name: &Name| {
                let state = self.topics.get(name)?.event(&id).filter(|state| state.level != Level::Ok)?;
                let reset = self.resets.get(&for_all_tasks(name, &id));
                Some((name.clone(), reset.map_or(state.time, |reset| reset.after), state.begun()))
            };
            let others = others.filter_map(firing).filter(|(.., begun)| *begun == event.state.begun());
            let resolved: Vec<_> = event.topics.iter().filter_map(firing).chain(others).collect();
            event.topics = resolved.iter().map(|(name, ..)| name.clone()).collect();
            self.end_inhibition(&event, terms.0);
            // The `alertmanager` handler names the alert after its task.
            let task = event.topics.first().map(|topic| self.last_event(topic, &event.state).task);
            let event =
                Arc::new(Event { identity: self.next_identity(), task: task.unwrap_or_default(), ..event });
            let Outcome::Published(mut one) = self.publish(&[event], terms.0, terms.1) else { continue };
            // A new task with the id of a deleted one may have the same receivers.
            let (left, live): (Vec<_>, Vec<_>) =
                one.deliveries.drain(..).partition(|made| stopped.contains(&made.topic));
            one.deliveries = live;
            for made in left {
                match one.deliveries.iter().any(|other| other.handler == made.handler) {
                    true => drop(self.outbox.remove(made.id)),
                    false => one.deliveries.push(made),
                }
            }
            published.append(one);
            for (name, time, _) in resolved.iter().filter(|(name, ..)| !stopped.contains(name)) {
                self.reset_node(name, &id, *time);
            }
        }
        stopped.iter().for_each(|name| drop(self.close_topic(name)));
        self.remove_left_topics();
        Outcome::Published(published)
    }

    /// Releases the alerts that a resolved one inhibits. Its node would only do that with its next point.
    fn end_inhibition(&mut self, event: &Event, now: Time) {
        // An anonymous topic names its task and node. For a named one, only the history knows the task.
        let anonymous = event.topics.iter().find_map(|topic| Some((Task::of_topic(topic)?, topic)));
        let last = |topic: &Name| self.history.get(self.history.last(&event.state.id, topic, Time::MAX)?);
        let task = anonymous.map(|(task, _)| task.into());
        let Some(task) = task.or_else(|| Some(event.topics.iter().find_map(last)?.task.clone())) else {
            return;
        };
        self.release_inhibitors(&task, now.saturating_add(INHIBITOR_GRACE), |source| {
            source.has_group_of(&event.tags)
                && anonymous.is_none_or(|(_, topic)| topic.rsplit(':').next() == Some(&*source.node))
        });
    }

    /// The anonymous and the named topic of an alert node, if one of them is resolved. They must agree with the node.
    fn node_topics(&self, event: &Event) -> &[Name] {
        let own = event.topics.iter().filter_map(|topic| {
            let topics = &self.history.get(self.history.last(&event.state.id, topic, Time::MAX)?)?.topics;
            topics.get(..2).filter(|own| Task::of_topic(&own[0]).is_some() && own.contains(topic))
        });
        own.into_iter().next().unwrap_or_default()
    }
}
