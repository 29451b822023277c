//! Turns the events in the queue of an `aggregate` handler into summaries. `plan` decides when.

use super::{ApplyContext, QueueChanges};
use crate::Facts;
use crate::log::KnownLevel;
use crate::outbox::SUMMARY_BYTES_MAX;
use alert_types::aggregate::summary_event;
use alert_types::{Aggregate, Delivery, DeliveryId, Handler, Role};
use model::{Event, EventState, Identity, Level, Name, TagSet};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Topic and handler ID.
type Lane = (Name, Name);

#[derive(Default)]
struct Group<'a> {
    events: Vec<&'a Delivery>,
    /// The latest states, by alert ID.
    alerts: BTreeMap<&'a str, &'a EventState>,
}

impl Facts {
    /// A plan may be committed twice, so it names the first event of its window.
    pub(super) fn summarize_from(&mut self, first: DeliveryId, context: ApplyContext) -> QueueChanges {
        let Some(first) = self.outbox.delivery(first.0) else { return QueueChanges::default() };
        self.summarize(&(first.topic, first.handler.id.clone()), context)
    }

    pub(super) fn close_window(&mut self, lane: &Lane, context: ApplyContext) -> QueueChanges {
        let mut published = QueueChanges::default();
        while self.outbox.windows.contains_key(lane) {
            published.append(self.summarize(lane, context));
        }
        published
    }

    /// Closes the last window of a handler.
    pub(super) fn end_windows(
        &mut self,
        topic: &Name,
        handler: &Name,
        context: ApplyContext,
    ) -> QueueChanges {
        let lane = (topic.clone(), handler.clone());
        let published = self.close_window(&lane, context);
        self.outbox.closed.remove(&lane);
        published
    }

    /// Publishes the summaries of a window's oldest events.
    fn summarize(&mut self, lane @ (topic, id): &Lane, context: ApplyContext) -> QueueChanges {
        let batch = self.batch(lane);
        let mut summaries = Vec::new();
        if let Some(handler @ Handler { role: Role::Aggregate(role), .. }) = self.handler(topic, id)
            && !batch.is_empty()
        {
            if role.follows_alerts() {
                summaries = self.group_summaries(topic, handler, role, &batch);
            } else {
                let states = batch.iter().map(|delivery| delivery.event.state.clone()).collect();
                summaries.push(summary_event(role, TagSet::empty(), states, &Vec::from_iter(&batch)));
            }
            if role.wait.is_some() {
                self.outbox.closed.insert(lane.clone(), context.now);
            }
        }

        self.delivered(&batch.iter().map(|delivery| delivery.id).collect::<Vec<_>>(), 0, context.now);
        let mut published = QueueChanges::default();

        // An earlier summary may have had the time and text of an event that was held, and so the same key.
        let catches_up = batch.iter().any(|delivery| delivery.event.identity == Identity::default());
        let occurrence = if catches_up { self.revision } else { 0 };
        for event in summaries {
            published.append(self.publish_own(event, context, |summary| summary.occurrence = occurrence));
        }
        published
    }

    /// One for each group with events. It includes the other firing alerts, or it would be OK as soon as one alert is.
    fn group_summaries(
        &self,
        topic: &Name,
        handler: &Handler,
        role: &Aggregate,
        batch: &[Delivery],
    ) -> Vec<Event> {
        let level =
            |state: &EventState| self.level_before_hold(topic, handler, &state.id).unwrap_or(state.level);
        let mut groups: BTreeMap<TagSet, Group<'_>> = BTreeMap::new();
        for delivery @ Delivery { event, .. } in batch {
            let group = groups.entry(event.tags.project(&role.by)).or_default();
            let latest =
                self.topics.latest(topic, &event.state.id).map_or(&event.state, |alert| &*alert.state);
            group.alerts.insert(&latest.id, latest);
            group.events.push(delivery);
        }

        for (id, alert) in self.matching(topic, handler) {
            let Some(group) = groups.get_mut(&alert.tags.project(&role.by)) else { continue };
            let is_latest = self.topics.latest(topic, id).is_some_and(|latest| latest.source == alert.source);
            if is_latest && level(&alert.state) != Level::Ok {
                group.alerts.insert(id, &alert.state);
            }
        }

        let summaries = groups.into_iter().map(|(tags, Group { events, alerts })| {
            let mut states: Vec<_> = alerts
                .into_values()
                .map(|state| EventState { level: level(state), ..state.clone() })
                .collect();
            states.sort_by_key(|state| Reverse(state.level));
            summary_event(role, tags, states, &events)
        });
        summaries.collect()
    }

    /// A group counts this level, because the handler gets no event if the alert changes back to it.
    fn level_before_hold(&self, topic: &Name, handler: &Handler, id: &str) -> Option<Level> {
        let key = self.log.key(topic, &handler.spec.id, &id.into())?;
        let KnownLevel::Level(level) = self.log.get(&key).has else { return None };
        self.expected_level(&key, level)
    }

    fn batch(&self, lane: &Lane) -> Vec<Delivery> {
        let waiting = self.outbox.windows.get(lane).into_iter().flatten();
        let mut bytes = 0;
        let fits = |delivery: &Delivery| {
            let is_first = bytes == 0;
            bytes += delivery.bytes();
            is_first || bytes <= SUMMARY_BYTES_MAX
        };
        waiting.filter_map(|(_, id)| self.outbox.delivery(*id)).take_while(fits).collect()
    }
}
