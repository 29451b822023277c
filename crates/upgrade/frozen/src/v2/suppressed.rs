//! The events that silences have withheld, within a memory limit.

use super::records::Suppressed;
use alert_types::{EventKey as AlertKey, event_bytes};
use model::{Event, EventState, Level, Name, Time};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Beyond this, events are kept without their data.
const EVENTS_BYTES_MAX: u64 = 32 << 20;

#[derive(Default)]
pub(super) struct SuppressedEvents {
    by_alert: BTreeMap<AlertKey, Suppressed>,
    bytes: u64,
}

fn bytes(suppressed: &Suppressed) -> u64 {
    suppressed.event.as_deref().map_or(0, event_bytes)
}

impl SuppressedEvents {
    pub fn new(by_alert: BTreeMap<AlertKey, Suppressed>) -> SuppressedEvents {
        SuppressedEvents { bytes: by_alert.values().map(bytes).sum(), by_alert }
    }

    pub fn into_map(self) -> BTreeMap<AlertKey, Suppressed> {
        self.by_alert
    }

    pub fn get(&self, alert: &AlertKey) -> Option<&Suppressed> {
        self.by_alert.get(alert)
    }

    /// The level that the handlers have, if a later event is withheld from them.
    pub fn known_level(&self, alert: &AlertKey) -> Option<Level> {
        self.get(alert)
            .filter(|suppressed| suppressed.event.is_some())
            .map(|suppressed| suppressed.known_level)
    }

    /// The withheld events whose silence has ended, in the order of those ends.
    pub fn due(&self, now: Time) -> Vec<(AlertKey, Arc<Event>)> {
        let mut due: Vec<_> =
            self.by_alert.iter().filter(|(_, suppressed)| suppressed.until <= now).collect();
        due.sort_by_key(|(_, suppressed)| suppressed.until);
        due.into_iter()
            .filter_map(|(alert, suppressed)| Some((alert.clone(), suppressed.event.clone()?)))
            .collect()
    }

    pub fn put(&mut self, alert: AlertKey, mut suppressed: Suppressed) {
        self.remove(&alert);
        if self.bytes + bytes(&suppressed) > EVENTS_BYTES_MAX
            && let Some(event) = &mut suppressed.event
        {
            let state = EventState { details: String::new(), ..event.state.clone() };
            *event = Arc::new(Event { state, data: Vec::new(), fields: Vec::new(), ..Event::clone(event) });
        }
        self.bytes += bytes(&suppressed);
        self.by_alert.insert(alert, suppressed);
    }

    pub fn remove(&mut self, alert: &AlertKey) -> Option<Suppressed> {
        self.by_alert.remove(alert).inspect(|suppressed| self.bytes -= bytes(suppressed))
    }

    pub fn of_topic(&self, topic: &Name) -> Vec<AlertKey> {
        let following = self.by_alert.range(super::key(topic, "")..).map(|(alert, _)| alert);
        following.take_while(|(of, _)| of == topic).cloned().collect()
    }

    /// Makes the events that a silence has withheld due.
    pub fn release(&mut self, silence: &str, now: Time) {
        for suppressed in self.by_alert.values_mut() {
            if *suppressed.silence == *silence && suppressed.event.is_some() {
                suppressed.until = suppressed.until.min(now);
            }
        }
    }
}
