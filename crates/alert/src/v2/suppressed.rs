//! Deliveries that silences held back, and the events that handlers are told of when the silence is over.

use crate::event_bytes;
use model::{Event, Level, Name, Time};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Bytes of the events that are kept for the time after a silence. Beyond it, events are kept without their data.
const EVENTS_BYTES_MAX: u64 = 32 << 20;

/// Suppressed deliveries of one event id in one topic, since its handlers were last told of it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Suppressed {
    /// The id of the silence that lasts longest.
    pub silence: Name,
    /// The end of its window. Then the handlers are told, unless another silence matches.
    pub until: Time,
    /// The level that the handlers know.
    pub known_level: Level,
    /// The number of deliveries for each handler.
    pub deliveries: BTreeMap<Name, u64>,
    /// The last event. `None` if there is nothing to tell: the handlers know the alert as OK, and it is OK.
    pub event: Option<Arc<Event>>,
}

/// By topic and event id.
#[derive(Clone, Debug, Default)]
pub struct SuppressedEvents {
    by_event: BTreeMap<(Name, Name), Suppressed>,
    /// Those that handlers are still to be told of, by the end of their silence.
    waiting: BTreeSet<(Time, Name, Name)>,
    bytes: u64,
}

impl SuppressedEvents {
    pub fn get(&self, topic: &Name, id: &Name) -> Option<&Suppressed> {
        self.by_event.get(&(topic.clone(), id.clone()))
    }

    pub fn is_empty(&self) -> bool {
        self.by_event.is_empty()
    }

    /// Sorted by topic and event id.
    pub fn iter(&self) -> impl Iterator<Item = (&Name, &Name, &Suppressed)> {
        self.by_event.iter().map(|((topic, id), suppressed)| (topic, id, suppressed))
    }

    /// Topic and event id of those whose silence is over, the longest ago first.
    pub fn due(&self, now: Time) -> impl Iterator<Item = (&Name, &Name)> {
        let due = self.waiting.iter().take_while(move |(until, ..)| *until <= now);
        due.map(|(_, topic, id)| (topic, id))
    }

    /// The end of the first silence after which there is something to tell.
    pub fn next(&self) -> Option<Time> {
        self.waiting.first().map(|(until, ..)| *until)
    }

    pub fn put(&mut self, topic: &Name, id: &Name, suppressed: Suppressed) {
        self.keep(topic, id, suppressed, EVENTS_BYTES_MAX);
    }

    /// Puts what was saved. Its events were bounded then, and all members must have the same.
    pub fn load(&mut self, topic: &Name, id: &Name, suppressed: Suppressed) {
        self.keep(topic, id, suppressed, u64::MAX);
    }

    fn keep(&mut self, topic: &Name, id: &Name, mut suppressed: Suppressed, bytes_max: u64) {
        self.remove(topic, id);
        if let Some(event) = &mut suppressed.event {
            if self.bytes + event_bytes(event) > bytes_max {
                let mut state = event.state.clone();
                state.details = String::new();
                *event =
                    Arc::new(Event { state, data: Vec::new(), fields: Vec::new(), ..Event::clone(event) });
            }
            self.bytes += event_bytes(event);
            self.waiting.insert((suppressed.until, topic.clone(), id.clone()));
        }
        self.by_event.insert((topic.clone(), id.clone()), suppressed);
    }

    pub fn remove(&mut self, topic: &Name, id: &Name) -> Option<Suppressed> {
        let suppressed = self.by_event.remove(&(topic.clone(), id.clone()))?;
        if let Some(event) = &suppressed.event {
            self.bytes -= event_bytes(event);
            self.waiting.remove(&(suppressed.until, topic.clone(), id.clone()));
        }
        Some(suppressed)
    }

    /// The event ids of a topic.
    pub fn of_topic(&self, topic: &Name) -> Vec<Name> {
        let from = self.by_event.range((topic.clone(), Name::from(""))..);
        from.take_while(|((of, _), _)| of == topic).map(|((_, id), _)| id.clone()).collect()
    }

    /// Ends the waiting for a silence that has changed. Returns topic and event id of what it suppressed.
    pub fn release(&mut self, silence: &str, now: Time) -> Vec<(Name, Name)> {
        let of_silence = self.by_event.iter().filter(|(_, suppressed)| *suppressed.silence == *silence);
        let released: Vec<(Name, Name)> = of_silence
            .filter(|(_, one)| one.event.is_some() && one.until > now)
            .map(|(key, _)| key.clone())
            .collect();
        for (topic, id) in &released {
            if let Some(suppressed) = self.remove(topic, id) {
                self.load(topic, id, Suppressed { until: now, ..suppressed });
            }
        }
        released
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::decide::tests::event;

    fn suppressed(until: Time, details: usize) -> Suppressed {
        let mut event = event(0, 1, "e", Level::Critical);
        event.state.details = "x".repeat(details);
        Suppressed {
            silence: "s".into(),
            until,
            known_level: Level::Ok,
            deliveries: [("h".into(), 1)].into(),
            event: Some(Arc::new(event)),
        }
    }

    #[test]
    fn events_are_due_at_the_end_of_their_silence() {
        let mut events = SuppressedEvents::default();
        let topic: Name = "t".into();
        for (id, until) in [("a", 30), ("b", 20), ("c", 40)] {
            events.put(&topic, &id.into(), suppressed(until, 0));
        }
        events.put(&topic, &"b".into(), Suppressed { event: None, ..suppressed(20, 0) });
        let due = |events: &SuppressedEvents, now| {
            events.due(now).map(|(_, id)| id.to_string()).collect::<Vec<_>>()
        };
        assert_eq!(
            (events.next(), due(&events, 29), due(&events, 30)),
            (Some(30), vec![], vec!["a".to_owned()])
        );
        assert_eq!(events.release("other", 10).len(), 0);
        assert_eq!(events.release("s", 10).len(), 2);
        assert_eq!(due(&events, 10), ["a", "c"]);
        for id in events.of_topic(&topic) {
            events.remove(&topic, &id);
        }
        assert_eq!((events.bytes, events.next(), events.iter().count()), (0, None, 0));
    }

    #[test]
    fn large_events_lose_their_data_when_there_are_too_many() {
        let mut events = SuppressedEvents::default();
        let half = EVENTS_BYTES_MAX as usize / 2;
        for id in ["a", "b", "c"] {
            events.put(&"t".into(), &id.into(), suppressed(1, half));
        }
        let kept = |id: &str| {
            let event = events.get(&"t".into(), &id.into()).and_then(|one| one.event.clone()).expect("kept");
            (event.state.details.len(), event.state.message.len())
        };
        assert_eq!([kept("a"), kept("b")], [(half, 1), (0, 1)]);
    }
}
