//! Escalation: alerts that last while nobody acknowledges them come to another topic.

use super::*;

/// Alerts that are escalated at a time.
const ESCALATED_MAX: usize = 1000;

/// The next step for an alert whose time is over.
enum Fate {
    Escalated(Box<Event>),
    /// It was silenced, or its task does not run: its time begins anew, at this time.
    Waits(Time),
    /// It is over, or the other topic knows it.
    Nothing,
}

impl Machine<'_> {
    /// Gives the alerts that have waited long enough for an `escalate` handler to its topic, in their last state.
    pub(crate) fn escalate(
        &mut self,
        topic: &Name,
        handler: &Name,
        to: &Escalate,
        terms: Terms<'_>,
    ) -> Outcome {
        let waiting = self.outbox.windows.get(&(topic.clone(), handler.clone()));
        let waiting = waiting.into_iter().flatten().filter_map(|(_, id)| self.outbox.delivery(*id));
        let is_due = |one: &Delivery| one.created.saturating_add(to.after) <= terms.0;
        let due: Vec<Delivery> = waiting.take_while(is_due).take(ESCALATED_MAX).collect();
        let mut events = Vec::new();
        for delivery in due {
            self.outbox.remove(delivery.id);
            match self.fate(topic, &delivery.event, to, terms.0) {
                Fate::Escalated(event) => {
                    self.touch_journal(topic, &delivery.event);
                    events.push(*event);
                }
                Fate::Waits(since) => {
                    let Delivery { topic, handler, previous_level, event, .. } = delivery;
                    let new = vec![New { topic, handler, previous_level }];
                    self.outbox.push(event, new, since);
                }
                Fate::Nothing => {}
            }
        }
        self.publish_received(events.into_iter(), terms)
    }

    /// Stops the timers that would escalate an alert, and returns them.
    pub(crate) fn end_escalations(&mut self, topic: &Name, id: &Name) -> Vec<Delivery> {
        let windows = self.outbox.windows.range((topic.clone(), Name::from(""))..);
        let handlers =
            windows.take_while(|((of, _), _)| of == topic).map(|((_, handler), _)| handler.clone());
        let handlers: Vec<Name> = handlers.collect();
        handlers.iter().filter_map(|handler| self.outbox.end_escalation(topic, handler, id)).collect()
    }

    fn fate(&self, name: &Name, event: &Event, to: &Escalate, now: Time) -> Fate {
        let Some(topic) = self.topics.get(name) else { return Fate::Nothing };
        let id = event.state.id.as_str();
        let Some(state) = topic.event(id).filter(|state| state.level != Level::Ok) else {
            return Fate::Nothing;
        };
        let labels = Labels::new(name, id, state.level, &event.tags);
        if !topic.is_open() {
            return Fate::Waits(now);
        }
        let silenced = self.topics.silences.last_covered(&labels, now);
        if let Some(last) = silenced.filter(|last| last.saturating_add(to.after) > now) {
            return Fate::Waits(last);
        }
        let known = self.topics.get(&to.topic).and_then(|topic| topic.event(id));
        if known.is_some_and(|known| known.level == state.level) {
            return Fate::Nothing;
        }
        // The other topic may have a later state from an isolated member, which this one corrects. A recovery is wrong only
        // if no backfilled point confirms it, so it stands until the rejoin ends.
        let sent = self.topics.get(&to.topic).map_or_default(|topic| topic.log.of(id));
        let is_unconfirmed = self.topics.rejoining.is_empty() && sent.iter().any(|sent| sent.isolated);
        let later =
            known.filter(|known| (known.level != Level::Ok || is_unconfirmed) && known.time > state.time);
        let time = later.map_or(state.time, |later| later.time.saturating_add(1));
        Fate::Escalated(Box::new(Event {
            topics: vec![to.topic.clone()],
            state: EventState { time, ..state.clone() },
            purpose: Purpose::Alert,
            inhibits: None,
            ..event.clone()
        }))
    }
}
