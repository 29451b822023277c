//! Events that wait for an `aggregate` handler, which summarizes them when its interval is over. They wait in its queue.

use super::{Published, Terms};
use crate::log::Has;
use crate::{Alert, Alerting};
use alert::aggregate::{Aggregated, aggregate};
use alert::{Aggregate, Delivery, Handler, Role};
use model::{EventState, Level, Name, Time};
use std::sync::Arc;

/// Bytes of the events that become one. A window with more is closed immediately, so that its queue drops nothing.
const BATCH_BYTES_MAX: u64 = 16 << 20;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Window {
    pub topic: Name,
    pub handler: Name,
    pub due: Time,
}

/// Topic and handler ID.
type Lane = (Name, Name);

impl Alerting {
    /// Sorted by topic and handler.
    pub fn windows(&self) -> impl Iterator<Item = Window> {
        let lanes = self.outbox.windows.keys();
        lanes.filter_map(|lane| {
            Some(Window { due: self.window_due(lane)?, topic: lane.0.clone(), handler: lane.1.clone() })
        })
    }

    fn window_due(&self, lane: &Lane) -> Option<Time> {
        let (first, _) = *self.outbox.windows.get(lane)?.first()?;
        let is_full = self.outbox.lanes.get(lane).is_some_and(|lane| lane.bytes > BATCH_BYTES_MAX);
        let Some(role) = self.aggregate_of(lane).filter(|_| !is_full) else { return Some(first) };
        let closed = self.outbox.closed.get(lane).filter(|_| role.wait.is_some());
        let earliest = closed.map_or(Time::MIN, |closed| closed.saturating_add(role.interval));
        Some(first.saturating_add(role.wait.unwrap_or(role.interval)).max(earliest))
    }

    fn aggregate_of(&self, (topic, handler): &Lane) -> Option<&Arc<Aggregate>> {
        if let Role::Aggregate(role) = &self.handler(topic, handler)?.role { Some(role) } else { None }
    }

    /// The proposer may have a fast clock, or propose twice.
    pub fn close_due_window(&mut self, topic: &Name, handler: &Name, terms: Terms) -> Published {
        let lane = (topic.clone(), handler.clone());
        let is_due = self.window_due(&lane).is_some_and(|due| due <= terms.now);
        if is_due { self.summarize(&lane, terms) } else { Published::default() }
    }

    pub(super) fn close_window(&mut self, lane: &Lane, terms: Terms) -> Published {
        let mut published = Published::default();
        while self.outbox.windows.contains_key(lane) {
            published.append(self.summarize(lane, terms));
        }
        published
    }

    /// Closes the last window of a handler.
    pub(super) fn end_windows(&mut self, topic: &Name, handler: &Name, terms: Terms) -> Published {
        let lane = (topic.clone(), handler.clone());
        let published = self.close_window(&lane, terms);
        self.outbox.closed.remove(&lane);
        published
    }

    /// Publishes the summary of a window's oldest events.
    fn summarize(&mut self, lane @ (topic, handler): &Lane, terms: Terms) -> Published {
        let batch = self.batch(lane);
        let mut summaries = Vec::new();
        if let Some(role) = self.aggregate_of(lane).cloned() {
            let firing =
                self.handler(topic, handler).into_iter().flat_map(|handler| self.matching(topic, handler));
            let is_latest = |(id, alert): &(&Name, &Alert)| {
                self.topics.latest(topic, id).is_some_and(|latest| latest.source == alert.source)
            };
            let firing = firing.filter(is_latest).map(|(_, alert)| (&*alert.state, Some(&alert.tags)));
            summaries = aggregate(
                &role,
                self.revision,
                &batch,
                firing,
                &View { state: self, topic, handler },
                terms.now,
            );
            if role.wait.is_some() {
                self.outbox.closed.insert(lane.clone(), terms.now);
            }
        }
        self.delivered(&batch.iter().map(|delivery| delivery.id).collect::<Vec<_>>(), 0, terms.now);
        let mut published = Published::default();
        summaries.into_iter().for_each(|event| published.append(self.publish_own(event, terms, |_| ())));
        published
    }

    fn batch(&self, lane: &Lane) -> Vec<Delivery> {
        let waiting = self.outbox.windows.get(lane).into_iter().flatten();
        let mut bytes = 0;
        let fits = |delivery: &Delivery| {
            let is_first = bytes == 0;
            bytes += delivery.bytes();
            is_first || bytes <= BATCH_BYTES_MAX
        };
        waiting.filter_map(|(_, id)| self.outbox.delivery(*id)).take_while(fits).collect()
    }
}

struct View<'a> {
    state: &'a Alerting,
    topic: &'a Name,
    handler: &'a Name,
}

impl Aggregated for View<'_> {
    fn handler(&self) -> Option<&Handler> {
        self.state.handler(self.topic, self.handler)
    }

    fn state(&self, id: &str) -> Option<&EventState> {
        self.state.topics.get(self.topic)?.event(id)
    }

    fn known_level(&self, id: &str) -> Option<Level> {
        let key = self.state.log.key(self.topic, self.handler, &id.into())?;
        let Has::Level(level) = self.state.log.get(&key).has else { return None };
        self.state.expected_level(&key, level)
    }
}
