//! The events that wait in the outbox for an `aggregate` or `escalate` handler.

use super::{ALERTS_PER_COMMAND, Machine, Terms, key};
use crate::v3::Timers;
use crate::v3::Topic;
use alert_types::{Aggregate, Delivery, Escalate, Labels, Matching, Role};
use alerting::outbox::NewDelivery as New;
use model::{Event, Level, Name, Purpose, TagSet, Time};

/// Bytes of the events that become one. A window with more is due immediately.
const BATCH_BYTES_MAX: u64 = 16 << 20;

/// Topic and handler ID.
type Window = (Name, Name);

impl Machine<'_> {
    pub(super) fn close_due_window(&mut self, window: &Window, terms: Terms) {
        let Some(first) = self.waiting(window).next() else { return };
        match self.role(window) {
            Some(Role::Escalate(escalate)) => self.escalate(window, &escalate, terms),
            Some(Role::Aggregate(aggregate)) if self.due(window, &aggregate, first.created) > terms.now => {}
            _ if first.created > terms.now => {}
            _ => self.aggregate(window, 1, terms),
        }
    }

    pub(super) fn close_last_window(&mut self, window: &Window, terms: Terms) {
        self.aggregate(window, usize::MAX, terms);
        self.outbox.closed.remove(window);
    }

    /// The oldest first.
    fn waiting(&self, window: &Window) -> impl Iterator<Item = Delivery> {
        self.outbox.windows.get(window).into_iter().flatten().filter_map(|(_, id)| self.outbox.delivery(*id))
    }

    /// The handler as it is, or as it was when the first waiting event arrived.
    fn role(&self, window: &Window) -> Option<Role> {
        let (topic, handler) = window;
        match self.handler(topic, handler).map(|handler| &handler.role) {
            Some(role @ (Role::Aggregate(_) | Role::Escalate(_))) => Some(role.clone()),
            _ => Role::of(&self.waiting(window).next()?.handler).ok(),
        }
    }

    fn due(&self, window: &Window, aggregate: &Aggregate, first: Time) -> Time {
        if self.outbox.lanes.get(window).is_some_and(|lane| lane.bytes > BATCH_BYTES_MAX) {
            return first;
        }
        let Some(wait) = aggregate.wait else { return first.saturating_add(aggregate.interval) };
        let next = self.outbox.closed.get(window).map(|closed| closed.saturating_add(aggregate.interval));
        first.saturating_add(wait).max(next.unwrap_or(Time::MIN))
    }

    /// Publishes some batches of a window. Those of a handler that is no aggregate are dropped.
    fn aggregate(&mut self, window: &Window, batches: usize, terms: Terms) {
        let role = self.role(window);
        let mut events = Vec::new();
        for _ in 0..batches {
            let batch = self.next_batch(window);
            if batch.is_empty() {
                break;
            }
            if let Some(Role::Aggregate(role)) = &role {
                events.extend(self.summarize(window, role, &batch, terms.now));
                if role.wait.is_some() {
                    self.outbox.closed.insert(window.clone(), terms.now);
                }
            }
            batch.iter().for_each(|delivery| self.remove_delivery(delivery.id));
        }
        self.publish_own(events, terms);
    }

    fn next_batch(&self, window: &Window) -> Vec<Delivery> {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        for delivery in self.waiting(window) {
            bytes += delivery.bytes();
            if bytes > BATCH_BYTES_MAX && !batch.is_empty() {
                break;
            }
            batch.push(delivery);
        }
        batch
    }

    fn summarize(&self, window: &Window, role: &Aggregate, batch: &[Delivery], now: Time) -> Vec<Event> {
        let (topic, handler) = window;
        let has_tags = |tags: &TagSet| match self.handler(topic, handler).map(|handler| &handler.matching) {
            Some(Matching::Expression(matcher)) => matcher.has_all_tags(tags),
            _ => true,
        };
        let firing = self.topics.get(topic).into_iter().flat_map(Topic::firing).filter(|(state, tags)| {
            let is_withheld = self.suppressed.known_level(&key(topic, &state.id)) == Some(Level::Ok);
            !is_withheld && has_tags(tags.unwrap_or(&TagSet::empty()))
        });
        crate::v3::summaries::summarize(role, self.base.catalog.applied(), batch, firing, &self.topics, now)
    }

    /// Publishes the alerts that have waited long enough to the handler's topic, in their latest state.
    fn escalate(&mut self, window: &Window, to: &Escalate, terms: Terms) {
        let is_due = |since: Time| since.saturating_add(to.after) <= terms.now;
        let due = self.waiting(window).take_while(|timer| is_due(timer.created)).take(ALERTS_PER_COMMAND);
        let mut events = Vec::new();
        for timer in due.collect::<Vec<_>>() {
            self.remove_delivery(timer.id);
            let Delivery { topic: name, handler, previous_level, event, .. } = timer;
            let Some(topic) = self.topics.get(&name) else { continue };
            let Some(state) = topic.event(&event.state.id).filter(|state| state.level != Level::Ok) else {
                continue;
            };
            let labels = Labels::new(&name, &state.id, state.level, &event.tags);
            let silenced_at =
                self.topics.silences.last_covered(&labels, terms.now).filter(|last| !is_due(*last));
            let restarts_at = if topic.is_open() { silenced_at } else { Some(terms.now) };
            if let Some(since) = restarts_at {
                self.outbox.push(event, vec![New { topic: name, handler, previous_level }], since);
            } else if self.topics.level(&to.topic, &state.id) != state.level {
                let (topics, state) = (vec![to.topic.clone()], state.clone());
                events.push(Event {
                    topics,
                    state,
                    purpose: Purpose::Alert,
                    inhibits: None,
                    ..Event::clone(&event)
                });
            }
        }
        self.publish_own(events, terms);
    }

    pub(super) fn end_escalations(&mut self, topic: &Name, id: &str) {
        for handler in self.outbox.waiting_handlers(topic) {
            self.outbox.end_escalation(topic, &handler, id);
        }
    }
}
