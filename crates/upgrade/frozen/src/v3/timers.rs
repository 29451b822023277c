//! Version 3 keeps the timers of escalations in the outbox, and waits for space there.

use super::*;

pub trait Timers {
    fn enforce(&mut self, lane: &(Name, Name), limits: &OutboxLimits, now: Time) -> Vec<Dropped>;
    fn has_room(&self, topic: &Name, handler: &Name, limits: &OutboxLimits) -> bool;
    fn escalation(&self, topic: &Name, handler: &Name, id: &str) -> Option<Delivery>;
    fn is_escalating(&self, topic: &Name, handler: &Name, id: &str) -> bool;
    fn end_escalation(&mut self, topic: &Name, handler: &Name, id: &str) -> Option<Delivery>;
}

impl Timers for Outbox {
    fn enforce(&mut self, lane: &(Name, Name), limits: &OutboxLimits, now: Time) -> Vec<Dropped> {
        std::iter::from_fn(|| {
            self.excess(lane, limits, now).and_then(|(id, reason)| self.drop_delivery(id, reason))
        })
        .collect()
    }

    /// True if a lane is at most half full, so that another delivery is unlikely to displace one.
    fn has_room(&self, topic: &Name, handler: &Name, limits: &OutboxLimits) -> bool {
        self.lanes.get(&(topic.clone(), handler.clone())).is_none_or(|lane| {
            lane.bytes <= limits.bytes_max / 2 && lane.pending.len() <= limits.entries_max as usize / 2
        })
    }

    /// The timer of an `escalate` handler for an alert. There is at most one.
    fn escalation(&self, topic: &Name, handler: &Name, id: &str) -> Option<Delivery> {
        self.windows.get(&(topic.clone(), handler.clone()))?;
        self.pending(topic, handler, id).find(|one| *one.handler.kind == *alert_types::ESCALATE)
    }

    fn is_escalating(&self, topic: &Name, handler: &Name, id: &str) -> bool {
        !self.windows.is_empty() && self.escalation(topic, handler, id).is_some()
    }

    fn end_escalation(&mut self, topic: &Name, handler: &Name, id: &str) -> Option<Delivery> {
        self.escalation(topic, handler, id).inspect(|timer| drop(self.remove(timer.id)))
    }
}
