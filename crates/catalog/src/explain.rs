//! The notification state of an alert, for people who ask why a receiver did or did not get it.

use crate::Catalog;
use alert::{Delivery, Handler, Hold, Labels, Sent, Wake};
use model::{Level, Name, TagSet, Time};
use std::collections::BTreeMap;

/// An alert in one topic.
pub struct Explained<'c> {
    pub topic: &'c Name,
    pub level: Level,
    /// What holds back its notifications now.
    pub hold: Option<Hold>,
    pub receivers: Vec<Receiver<'c>>,
}

/// An alert and one handler.
pub struct Receiver<'c> {
    pub handler: &'c Handler,
    /// The last notification that it delivered.
    pub sent: Option<&'c Sent>,
    /// The oldest pending delivery, and the failure of its last attempt. Before its first attempt, that is the failure of
    /// the first delivery in the handler's queue.
    pub next: Option<(Delivery, &'c str)>,
    /// The number of pending deliveries.
    pub pending: usize,
    /// Why the alert's level is neither delivered nor pending. `None` if it is, or if the handler does not want it.
    pub withheld: Option<Withheld>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Withheld {
    /// See [`Explained::hold`].
    Held,
    /// A member is rejoining, and its points are not all processed.
    Rejoining,
    /// The handler's queue is full.
    QueueFull,
    /// The reconciler is about to queue it.
    Due,
}

impl Catalog {
    /// Explains an alert in every topic that has it, also in those of stopped tasks.
    pub fn explain(&self, id: &str, now: Time) -> Vec<Explained<'_>> {
        let (id, no_tags) = (Name::from(id), TagSet::empty());
        let explained = self.topics.iter().filter_map(|(name, topic)| {
            let level = topic.event(&id)?.level;
            let unsettled = self.unsettled().get(name, &id);
            let category = unsettled.and_then(|one| one.event.as_ref()).map(|event| &*event.category);
            let labels = Labels { topic: name, id: &id, level, tags: topic.tags(&id).unwrap_or(&no_tags) };
            let hold = self.topics.hold(&labels, category, now);
            let receivers = topic.handlers().iter().map(|handler| {
                let receiver = &handler.spec.id;
                let behind = unsettled.filter(|one| one.known.of(receiver, level) != level);
                let withheld = behind.map(|one| match &one.wakes {
                    wakes if wakes.contains(&Wake::Rejoined) => Withheld::Rejoining,
                    _ if hold.is_some() && level != Level::Ok => Withheld::Held,
                    wakes if wakes.contains(&Wake::Room(name.clone(), receiver.clone())) => {
                        Withheld::QueueFull
                    }
                    _ => Withheld::Due,
                });
                let mut pending = self.outbox.pending(name, receiver, &id);
                let next = pending.next().map(|next| (self.outbox.last_error(&next), next));
                let pending = usize::from(next.is_some()) + pending.count();
                let next = next.map(|(error, next)| (next, error));
                Receiver { handler, sent: topic.log.get(&id, receiver), next, pending, withheld }
            });
            let receivers = receivers.collect();
            Some(Explained { topic: name, level, hold, receivers })
        });
        explained.collect()
    }

    /// The silence that has withheld deliveries of an alert, and their number for each handler.
    pub fn silenced(&self, topic: &Name, id: &Name) -> Option<(&Name, &BTreeMap<Name, u64>)> {
        let unsettled = self.unsettled().get(topic, id).and_then(|one| Some((one.silence()?, &one.silenced)));
        unsettled.filter(|(_, counts)| !counts.is_empty())
    }
}
