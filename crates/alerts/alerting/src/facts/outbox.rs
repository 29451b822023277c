//! The durable queue through which Kapacitor's handlers get every event, in order.

use crate::facts::indexed::ChangedKeys;
use alert_types::{Delivery, DeliveryId, DropReason, HandlerSpec, Table};
use model::{Event, Level, Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The longest error text that is kept of a failed delivery, in bytes.
const ERROR_BYTES_MAX: usize = 512;

/// Bytes of the events in one summary. A window with more is summarized immediately, so that its queue drops nothing.
pub(crate) const SUMMARY_BYTES_MAX: u64 = 16 << 20;

/// The limits for one handler of one topic. Beyond them the oldest deliveries are dropped, but never the newest one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutboxLimits {
    pub entries_max: u32,
    /// Bytes of the events.
    pub bytes_max: u64,
    /// In nanoseconds.
    pub age_max: i64,
}

impl Default for OutboxLimits {
    fn default() -> OutboxLimits {
        OutboxLimits { entries_max: 1_000_000, bytes_max: 64 << 20, age_max: 24 * 3600 * 1_000_000_000 }
    }
}

/// A delivery that was dropped.
#[derive(Clone, Debug, PartialEq)]
pub struct DroppedDelivery {
    pub id: DeliveryId,
    pub topic: Name,
    pub handler: Name,
    pub reason: DropReason,
    pub event: Arc<Event>,
    /// The failure of the last attempt; empty without one.
    pub error: String,
    /// The delivery was never handed out: it waited for an aggregate.
    pub waited: bool,
}

/// The deliveries for one handler of one topic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LaneState {
    /// Deliveries waiting, by number.
    pub pending: BTreeSet<u64>,
    /// Bytes of their events.
    pub bytes: u64,
    /// Deliveries dropped so far, and why.
    pub dropped: BTreeMap<DropReason, u64>,
}

/// A delivery as it is stored.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StoredDelivery {
    /// Number of its event.
    pub event: u64,
    pub topic: Name,
    pub handler: Arc<HandlerSpec>,
    pub previous_level: Level,
    pub created: Time,
    pub attempts: u32,
    pub next_at: Time,
    pub error: String,
}

/// An event that deliveries need.
#[derive(Clone, Debug)]
pub struct QueuedEvent {
    pub event: Arc<Event>,
    pub bytes: u64,
    /// Deliveries that still need it.
    pub pending: u32,
}

#[derive(Clone, Debug, Default)]
pub struct Outbox {
    pub next_event: u64,
    pub next_delivery: u64,
    /// Bytes of all events, each counted once.
    pub bytes: u64,
    pub events: BTreeMap<u64, QueuedEvent>,
    pub deliveries: BTreeMap<u64, StoredDelivery>,
    pub lanes: BTreeMap<(Name, Name), LaneState>,
    /// Deliveries that wait for an aggregate, by topic and handler: since when, and their numbers.
    pub windows: BTreeMap<(Name, Name), BTreeSet<(Time, u64)>>,
    /// The windows that must be planned again.
    pub(crate) changed_windows: BTreeSet<(Name, Name)>,
    /// The number of each delivery behind the [`pair_hash`] of its receiver and alert.
    by_pair: BTreeSet<(u64, u64)>,
    /// When the last window of an aggregate was closed, if it has a `wait`: topic, handler.
    pub closed: Table<(Name, Name), Time>,
    /// The [`Delivery::variant`] of the deliveries that have one.
    pub variants: Table<u64, u64>,
    /// Topic, handler ID and number of the deliveries that were superseded or moved. The deliverer must forget them.
    pub withdrawn: Vec<(Name, Name, DeliveryId)>,
    changed: ChangedKeys<Row>,
    /// The next event and the next delivery at the last [`Self::take_changed`].
    first_unstored: Option<(u64, u64)>,
}

/// A part of the outbox that is stored under one key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Row {
    Event(u64),
    Delivery(u64),
    Lane(Name, Name),
}

/// A delivery to be made.
#[derive(Clone)]
pub struct NewDelivery {
    pub topic: Name,
    pub handler: Arc<HandlerSpec>,
    pub previous_level: Level,
}

impl Outbox {
    /// The rows that must be stored again or deleted. Most come and go between two calls, and need neither.
    pub fn take_changed(&mut self) -> impl Iterator<Item = Row> {
        let next = (self.next_event, self.next_delivery);
        let (event, delivery) = self.first_unstored.replace(next).unwrap_or(next);
        std::mem::take(&mut self.changed).into_iter().filter(move |row| match row {
            Row::Event(number) => *number < event || self.events.contains_key(number),
            Row::Delivery(number) => *number < delivery || self.deliveries.contains_key(number),
            Row::Lane(..) => true,
        })
    }

    /// Adds an event with its deliveries.
    pub fn push(&mut self, event: Arc<Event>, new: Vec<NewDelivery>, now: Time) -> Vec<DeliveryId> {
        if new.is_empty() {
            return Vec::new();
        }

        let number = self.next_event;
        self.next_event += 1;
        self.insert_event(number, event);
        self.changed.insert(Row::Event(number));

        let mut ids = Vec::with_capacity(new.len());
        for NewDelivery { topic, handler, previous_level } in new {
            let id = self.next_delivery;
            self.next_delivery += 1;

            let stored = StoredDelivery {
                event: number,
                topic,
                handler,
                previous_level,
                created: now,
                attempts: 0,
                next_at: 0,
                error: String::new(),
            };
            self.insert_delivery(id, stored);
            self.changed.insert(Row::Delivery(id));
            ids.push(DeliveryId(id));
        }
        ids
    }

    /// Adds an event. The deliveries that need it must follow.
    pub fn insert_event(&mut self, number: u64, event: Arc<Event>) {
        let bytes = alert_types::event_bytes(&event);
        self.bytes += bytes;
        self.events.insert(number, QueuedEvent { event, bytes, pending: 0 });
    }

    /// The limits for one handler when the events of all together may take `bytes_max`. A handler has half of that, or what
    /// is free, so that many dead receivers cannot fill the memory, and a few do not take space from each other.
    pub fn limits(&self, bytes_max: u64) -> OutboxLimits {
        let free = bytes_max.saturating_sub(self.bytes);
        OutboxLimits { bytes_max: free.min(bytes_max / 2), ..OutboxLimits::default() }
    }

    /// Adds a delivery. Returns false when its event is missing.
    pub fn insert_delivery(&mut self, id: u64, stored: StoredDelivery) -> bool {
        let Some(held) = self.events.get_mut(&stored.event) else {
            return false;
        };
        held.pending += 1;

        let lane = self.lanes.entry((stored.topic.clone(), stored.handler.id.clone())).or_default();
        lane.bytes += held.bytes;
        lane.pending.insert(id);
        if alert_types::waits(&stored.handler.kind) {
            let window = (stored.topic.clone(), stored.handler.id.clone());
            self.changed_windows.insert(window.clone());
            self.windows.entry(window).or_default().insert((stored.created, id));
        }

        self.by_pair.insert((pair_hash(&stored.topic, &stored.handler.id, &held.event.state.id), id));
        self.deliveries.insert(id, stored);
        true
    }

    /// Removes a delivery, and also its event and its lane when nothing else needs them.
    pub fn remove(&mut self, id: DeliveryId) -> Option<StoredDelivery> {
        let stored = self.deliveries.remove(&id.0)?;
        self.changed.insert(Row::Delivery(id.0));
        self.variants.remove(&id.0);

        let mut bytes = 0;
        if let Some(held) = self.events.get_mut(&stored.event) {
            bytes = held.bytes;
            self.by_pair.remove(&(pair_hash(&stored.topic, &stored.handler.id, &held.event.state.id), id.0));
            held.pending -= 1;
            if held.pending == 0 {
                self.events.remove(&stored.event);
                self.bytes -= bytes;
                self.changed.insert(Row::Event(stored.event));
            }
        }

        let name = (stored.topic.clone(), stored.handler.id.clone());
        if let Some(lane) = self.lanes.get_mut(&name) {
            lane.pending.remove(&id.0);
            lane.bytes -= bytes;
            if lane.pending.is_empty() && lane.dropped.is_empty() {
                self.lanes.remove(&name);
            }
        }

        if let Some(window) = self.windows.get_mut(&name) {
            window.remove(&(stored.created, id.0));
            self.changed_windows.insert(name.clone());
            if window.is_empty() {
                self.windows.remove(&name);
            }
        }
        Some(stored)
    }

    /// Removes a delivery without counting it as lost.
    pub fn withdraw(&mut self, id: DeliveryId) {
        if let Some(stored) = self.remove(id) {
            self.withdrawn.push((stored.topic, stored.handler.id.clone(), id));
        }
    }

    /// The pending deliveries of an alert to one handler, the oldest first.
    pub fn pending(&self, topic: &str, handler: &str, id: &str) -> impl DoubleEndedIterator<Item = Delivery> {
        let hash = pair_hash(topic, handler, id);
        let found = self.by_pair.range((hash, 0)..=(hash, u64::MAX)).filter_map(|(_, id)| self.delivery(*id));

        // Hashes may collide.
        found.filter(move |delivery| {
            *delivery.topic == *topic && *delivery.handler.id == *handler && delivery.event.state.id == id
        })
    }

    /// The oldest event that waits for an aggregate.
    pub(crate) fn window_head(&self, lane: &(Name, Name)) -> Option<Delivery> {
        self.delivery(self.windows.get(lane)?.first()?.1)
    }

    /// Why a delivery last failed, or else why the first one in its queue did. Empty if neither has failed.
    pub fn last_error(&self, delivery: &Delivery) -> &str {
        let lane = self.lanes.get(&(delivery.topic.clone(), delivery.handler.id.clone()));
        let ids = [Some(&delivery.id.0), lane.and_then(|lane| lane.pending.first())];
        let errors = ids.into_iter().flatten().filter_map(|id| self.deliveries.get(id));
        errors.map(|stored| stored.error.as_str()).find(|error| !error.is_empty()).unwrap_or_default()
    }

    pub fn has_pending(&self, topic: &Name, handler: &Name) -> bool {
        self.lanes.get(&(topic.clone(), handler.clone())).is_some_and(|lane| !lane.pending.is_empty())
    }

    /// The ids of a topic's present and former handlers that have pending deliveries.
    pub fn waiting_handlers(&self, topic: &Name) -> Vec<Name> {
        let lanes =
            self.lanes.range((topic.clone(), Name::from(""))..).take_while(|((name, _), _)| name == topic);
        lanes.filter(|(_, lane)| !lane.pending.is_empty()).map(|((_, handler), _)| handler.clone()).collect()
    }

    pub(crate) fn of_lane(&self, topic: &Name, handler: &Name) -> Vec<Delivery> {
        let lane = self.lanes.get(&(topic.clone(), handler.clone()));
        lane.iter().flat_map(|lane| &lane.pending).filter_map(|id| self.delivery(*id)).collect()
    }

    /// Gives the deliveries of a handler to the handler with the same id in another topic.
    pub fn move_lane(&mut self, (from, handler): (&Name, &Name), to: &Name) {
        let deliveries = self.of_lane(from, handler);
        for delivery in &deliveries {
            let Some(stored) = self.remove(delivery.id) else { continue };
            if !self.events.contains_key(&stored.event) {
                self.insert_event(stored.event, delivery.event.clone());
            }
            self.insert_delivery(delivery.id.0, StoredDelivery { topic: to.clone(), ..stored });
            if delivery.variant != 0 {
                self.variants.insert(delivery.id.0, delivery.variant);
            }
        }

        self.withdrawn.extend(deliveries.iter().map(|delivery| (from.clone(), handler.clone(), delivery.id)));
    }

    /// Drops a delivery, and counts the loss.
    pub fn drop_delivery(&mut self, id: DeliveryId, reason: DropReason) -> Option<DroppedDelivery> {
        let event = self.events.get(&self.deliveries.get(&id.0)?.event)?.event.clone();
        let StoredDelivery { topic, handler, error, .. } = self.remove(id)?;
        let waited = alert_types::waits(&handler.kind);
        let handler = handler.id.clone();

        let lane = self.lanes.entry((topic.clone(), handler.clone())).or_default();
        *lane.dropped.entry(reason).or_default() += 1;
        self.changed.insert(Row::Lane(topic.clone(), handler.clone()));
        Some(DroppedDelivery { id, topic, handler, reason, event, error, waited })
    }

    /// The oldest delivery of a lane, if it must go for the lane to be within its limits.
    pub fn excess(
        &self,
        lane: &(Name, Name),
        limits: &OutboxLimits,
        now: Time,
    ) -> Option<(DeliveryId, DropReason)> {
        let lane = self.lanes.get(lane)?;
        if lane.pending.len() < 2 {
            return None;
        }

        let &oldest = lane.pending.first()?;
        let stored = self.deliveries.get(&oldest)?;
        if lane.pending.len() > limits.entries_max as usize || lane.bytes > limits.bytes_max {
            return Some((DeliveryId(oldest), DropReason::Overflow));
        }

        // Users choose how long an aggregate waits.
        let too_old =
            now.saturating_sub(stored.created) > limits.age_max && !alert_types::waits(&stored.handler.kind);
        too_old.then_some((DeliveryId(oldest), DropReason::Age))
    }

    pub fn failed(&mut self, id: DeliveryId, attempts: u32, next_at: Time, error: &str) {
        let Some(stored) = self.deliveries.get_mut(&id.0) else {
            return;
        };
        stored.attempts = attempts;
        stored.next_at = next_at;
        stored.error = alert_types::clip(error, ERROR_BYTES_MAX).to_owned();
        self.changed.insert(Row::Delivery(id.0));
    }

    /// Resets the drop counts of one lane.
    pub fn forget_count(&mut self, topic: &Name, handler: &Name) {
        let name = (topic.clone(), handler.clone());
        let Some(lane) = self.lanes.get_mut(&name) else { return };
        if !std::mem::take(&mut lane.dropped).is_empty() {
            self.changed.insert(Row::Lane(topic.clone(), handler.clone()));
        }
        if lane.pending.is_empty() {
            self.lanes.remove(&name);
        }
    }

    /// Resets the drop counts of all lanes of a topic, so that they do not pile up for topics that are gone.
    pub fn forget_counts(&mut self, topic: &Name) {
        let first = (topic.clone(), Name::from(""));
        let lanes = self.lanes.range_mut(first..).take_while(|((name, _), _)| name == topic);
        let mut empty = Vec::new();
        for (name, lane) in lanes {
            if !lane.dropped.is_empty() {
                lane.dropped.clear();
                self.changed.insert(Row::Lane(name.0.clone(), name.1.clone()));
            }
            if lane.pending.is_empty() {
                empty.push(name.clone());
            }
        }

        for name in empty {
            self.lanes.remove(&name);
        }
    }

    pub fn delivery(&self, id: u64) -> Option<Delivery> {
        let stored = self.deliveries.get(&id)?;
        let held = self.events.get(&stored.event)?;
        Some(Delivery {
            id: DeliveryId(id),
            event: held.event.clone(),
            topic: stored.topic.clone(),
            handler: stored.handler.clone(),
            previous_level: stored.previous_level,
            created: stored.created,
            attempts: stored.attempts,
            next_at: stored.next_at,
            provisional: false,
            variant: self.variants.get(&id).copied().unwrap_or(0),
            group: None,
        })
    }
}

fn pair_hash(topic: &str, handler: &str, id: &str) -> u64 {
    [topic, handler, id]
        .iter()
        .fold(0, |hash, part| xxhash_rust::xxh3::xxh3_64_with_seed(part.as_bytes(), hash))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_handler_may_have_what_the_others_leave_free() {
        let limit = |bytes| Outbox { bytes, ..Outbox::default() }.limits(1000).bytes_max;
        assert_eq!([0, 500, 993, 1007].map(limit), [500, 500, 7, 0]);
    }
}
