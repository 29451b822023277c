//! Events that wait for an `aggregate` handler, which makes one event of them when its interval is over, or for an
//! `escalate` handler. They wait in the outbox, so that neither a restart nor a failover loses them.

use super::summaries::summarize;
use super::*;

/// Bytes of the events that become one. A window with more is closed at once, so that no message is too large for
/// the memory, and the outbox does not drop what waits.
const BATCH_BYTES_MAX: u64 = 16 << 20;

impl Machine<'_> {
    fn window_due(&self, topic: &Name, handler: &Name, waiting: &BTreeSet<(Time, u64)>) -> Option<Time> {
        let (first, _) = *waiting.first()?;
        Some(match self.waiting_role(topic, handler) {
            Some(Role::Escalate(escalate)) => first.saturating_add(escalate.after),
            Some(Role::Aggregate(_)) if self.is_full(topic, handler) => first,
            Some(Role::Aggregate(aggregate)) => {
                let closed = self.outbox.closed.get(&(topic.clone(), handler.clone()));
                match (aggregate.wait, closed) {
                    (None, _) => first.saturating_add(aggregate.interval),
                    (Some(wait), None) => first.saturating_add(wait),
                    (Some(wait), Some(closed)) => {
                        first.saturating_add(wait).max(closed.saturating_add(aggregate.interval))
                    }
                }
            }
            // Due at once if the handler cannot be read any more. Otherwise it would keep its events for ever.
            _ => first,
        })
    }

    /// The handler as it is now, or as it was when the first waiting event came.
    fn waiting_role(&self, topic: &Name, handler: &Name) -> Option<Role> {
        let now = self.topics.get(topic).and_then(|topic| topic.handler(handler));
        if let Some(role @ (Role::Aggregate(_) | Role::Escalate(_))) = now.map(|handler| &handler.role) {
            return Some(role.clone());
        }
        let waiting = self.outbox.windows.get(&(topic.clone(), handler.clone()))?;
        let (_, first) = waiting.first()?;
        let first = self.outbox.deliveries.get(first)?;
        Role::of(&first.handler).ok()
    }

    /// Closes a window if it is due. The proposer may have a fast clock, or ask twice.
    pub(crate) fn close_due_window(&mut self, topic: &Name, handler: &Name, terms: Terms<'_>) -> Outcome {
        let waiting = self.outbox.windows.get(&(topic.clone(), handler.clone()));
        let due = waiting.and_then(|waiting| self.window_due(topic, handler, waiting));
        if due.is_none_or(|due| due > terms.0) {
            return Outcome::Done;
        }
        match self.waiting_role(topic, handler) {
            Some(Role::Escalate(escalate)) => self.escalate(topic, handler, &escalate, terms),
            _ => self.make_events(topic, handler, 1, terms),
        }
    }

    fn is_full(&self, topic: &Name, handler: &Name) -> bool {
        let lane = self.outbox.lanes.get(&(topic.clone(), handler.clone()));
        lane.is_some_and(|lane| lane.bytes > BATCH_BYTES_MAX)
    }

    /// Makes the events of an aggregate of those that wait for it. What waits for an escalation is forgotten.
    pub(crate) fn close_window(&mut self, topic: &Name, handler: &Name, terms: Terms<'_>) -> Outcome {
        self.make_events(topic, handler, usize::MAX, terms)
    }

    /// Closes a window for some batches of its events. The others wait for the next time.
    fn make_events(&mut self, topic: &Name, handler: &Name, batches: usize, terms: Terms<'_>) -> Outcome {
        let name = (topic.clone(), handler.clone());
        let role = self.waiting_role(topic, handler);
        let mut made = Vec::new();
        for _ in 0..batches {
            let batch = self.batch(&name);
            if batch.is_empty() {
                break;
            }
            if let Some(Role::Aggregate(role)) = &role {
                let firing = self.topics.get(topic).into_iter().flat_map(Topic::firing);
                made.extend(summarize(role, self.applied, &batch, firing, &self.topics, terms.0));
                if role.wait.is_some() {
                    self.outbox.closed.insert(name.clone(), terms.0);
                }
            }
            self.delivered(&batch.iter().map(|delivery| delivery.id).collect::<Vec<_>>(), 0, terms.0);
        }
        let made = self.identified(made.into_iter());
        if made.is_empty() { Outcome::Done } else { self.publish(&made, terms.0, terms.1) }
    }

    /// The oldest events of a window, as many as become one.
    fn batch(&self, window: &(Name, Name)) -> Vec<Delivery> {
        let waiting = self.outbox.windows.get(window).into_iter().flatten();
        let deliveries = waiting.filter_map(|(_, id)| self.outbox.delivery(*id));
        let mut bytes = 0;
        let fits = |delivery: &Delivery| {
            let is_first = bytes == 0;
            bytes += delivery.bytes();
            is_first || bytes <= BATCH_BYTES_MAX
        };
        deliveries.take_while(fits).collect()
    }
}
