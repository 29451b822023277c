//! Changes of topics that notify nobody: imports, closing, deletion and eviction.

use crate::record::Origin;
use crate::{Alert, Facts, Hold, RECOVERED_MAX, Topic, received};
use model::{Event, EventState, Level, Name, TagSet, Time};

impl Facts {
    /// Sets the state of an alert, in place of that of its source.
    pub(super) fn put_alert(&mut self, topic: &Name, mut alert: Alert) {
        let id = self.topics.shared_id(topic, &alert.state.id);
        let mut alerts = self.topics.with_id(topic, &id).to_vec();
        alerts.retain(|other| {
            other.source.task != alert.source.task && !other.source.task.is_empty() && other.is_firing()
        });
        self.topics.bound(topic, &mut alert);
        alerts.push(alert);
        self.set_alerts(topic, &id, alerts);
        self.bound_recovered(topic);
    }

    /// Sets a state that another server had. `now` is needed to find the silence of a migration.
    pub fn import(&mut self, topic: &Name, state: &EventState, now: Option<Time>) {
        self.clock = now.unwrap_or(self.clock);
        let mut alert = self.imported(topic, state);
        self.topics.set_open(topic, true);
        let hold = now.and_then(|now| self.topic_hold(topic, &alert, now));
        alert.withheld = hold.filter(|hold| matches!(hold, Hold::Silenced(_))).map(Box::new);

        // The topic's tasks may be running already, as from the load directory.
        if self.trial.is_running() && alert.is_firing() {
            self.replace_alert(topic, alert);
        } else {
            self.put_alert(topic, alert);
        }
    }

    pub(super) fn imported(&self, topic: &Name, state: &EventState) -> Alert {
        let event = received::event(state.clone(), Level::Ok, TagSet::empty(), Vec::new());
        let alert = Alert::new(&Event { topics: vec![topic.clone()], ..event }, self.revision, self.clock);
        Alert { origin: Origin::Imported, ..alert }
    }

    pub(super) fn bound_recovered(&mut self, name: &Name) {
        let full = self.topics.get(name).filter(|topic| topic.recovered().len() > RECOVERED_MAX);
        if let Some(oldest) = full.and_then(|topic| topic.recovered().next().cloned()) {
            self.forget(name, &oldest);
        }
    }

    /// Removes the alerts with an ID. The log keeps a recovery that a handler still needs.
    fn forget(&mut self, topic: &Name, id: &Name) {
        let ended = self.topics.latest(topic, id).filter(|alert| !alert.is_firing()).cloned();
        self.set_alerts(topic, id, Vec::new());
        for key in self.log.keys(topic, id) {
            if self.log.get(&key).is_behind() {
                self.log.edit(&key, |entry| {
                    entry.ended = ended.clone().map(|alert| Box::new(Alert { sample: None, ..alert }))
                });
            }
            self.tidy(&key);
        }
    }

    /// Evicts the oldest recovered alerts of the topics that have the most.
    pub(super) fn evict_recovered(&mut self) {
        while self.has_excess_recovered() {
            let Some((name, topic)) = self.topics.iter().max_by_key(|(_, topic)| topic.recovered().len())
            else {
                break;
            };
            let oldest: Vec<_> =
                topic.recovered().take(topic.recovered().len().div_ceil(10)).cloned().collect();

            let name = name.clone();
            for id in oldest {
                self.forget(&name, &id);
            }
        }
    }

    /// Hides a topic whose task has stopped. It keeps the firing alerts, so that the task finds their levels when it starts
    /// again, and the handlers, whose receivers still need the recoveries.
    pub fn close_topic(&mut self, name: &Name) {
        let Some(topic) = self.topics.get(name) else { return };
        for id in topic.recovered().cloned().collect::<Vec<_>>() {
            self.forget(name, &id);
        }
        self.topics.set_open(name, false);
        self.topics.set_collected(name, 0);
    }

    /// Forgets the alerts of a topic. The handlers of users and of a running script stay, and get the next event.
    pub fn delete_topic(&mut self, name: &Name) {
        self.clear_topic(name, self.topics.get(name).is_some_and(Topic::is_open));
    }

    /// Removes a topic, except for its queued events and the handlers that users defined.
    pub fn remove_topic(&mut self, name: &Name) {
        self.clear_topic(name, false);
    }

    fn clear_topic(&mut self, name: &Name, keeps_script: bool) {
        for id in self.topics.ids(name) {
            self.forget(name, &id);
        }
        self.resets.clear_topic(name);

        self.outbox.forget_counts(name);
        let mut handlers = self.topics.handlers(name).to_vec();
        handlers.retain(|handler| handler.defined || keeps_script);
        self.topics.remove(name);

        if !handlers.is_empty() {
            self.topics.set_handlers(name, handlers);
        }
        self.register_receivers(name);
    }

    /// Removes the old topic of an alert node that a reload has renumbered. The new one takes the states that are later.
    pub fn move_topic(&mut self, from: &Name, to: &Name) {
        for alert in self.topics.get(from).into_iter().flat_map(Topic::latest).cloned().collect::<Vec<_>>() {
            if self.topics.latest(to, &alert.state.id).is_none_or(|known| known.state.time < alert.state.time)
            {
                self.topics.set_open(to, true);
                self.put_alert(to, alert);
            }
        }
        self.remove_topic(from);
    }
}
