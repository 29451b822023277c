//! Alerts that other programs send, such as Prometheus. They are events of one topic, and end when their senders stop to
//! renew them.

use super::*;

/// Received alerts that last.
pub const RECEIVED_MAX: usize = 50_000;

/// How long one sender may still report an alert that another has ended: Prometheus evaluates its rules once a minute.
const SENDER_LAG: Time = 90_000_000_000;

/// Alerts that end at a time.
const ENDED_MAX: usize = 1000;

impl Machine<'_> {
    /// Takes alerts with the time until which they last without being sent again. Those whose level the topic knows are
    /// only renewed.
    pub(crate) fn receive_alerts(
        &mut self,
        alerts: &[(Arc<Event>, Time)],
        terms: Terms<'_>,
    ) -> Result<Outcome, Rejection> {
        let is_new = |event: &Event| self.deadlines.get(&event.state.id.as_str().into()).is_none();
        let new = alerts.iter().filter(|(event, _)| is_new(event)).count();
        if self.deadlines.ids().len() + new > RECEIVED_MAX {
            return Err(Error::TooManyAlerts(RECEIVED_MAX).into());
        }
        let mut new: BTreeMap<Name, Event> = BTreeMap::new();
        for (event, until) in alerts {
            let (id, level) = (Name::from(event.state.id.as_str()), event.state.level);
            if self.is_out_of_date(&event.state, terms.0) {
                continue;
            }
            self.set_deadline(&id, Some(*until).filter(|_| level != Level::Ok));
            new.insert(id, Event::clone(event));
        }
        let is_renewal = |event: &Event| event.state.level == self.topics.level(RECEIVED, &event.state.id);
        let (renewed, changed): (Vec<Event>, _) = new.into_values().partition(is_renewal);
        // Routed notifications have the latest annotations.
        let topic = RECEIVED.into();
        renewed.iter().for_each(|event| self.route(&topic, event, true, terms.0));
        Ok(self.publish_received(changed.into_iter(), terms))
    }

    /// Several Prometheus servers report one alert, each with its own start, and repeat its end for a while. Returns true
    /// for the end of an earlier occurrence, and for the report of a server that has not yet seen the end.
    fn is_out_of_date(&self, reported: &EventState, now: Time) -> bool {
        let Some(known) = self.topics.get(RECEIVED).and_then(|topic| topic.event(&reported.id)) else {
            return false;
        };
        let is_other_sender = reported.begun() != known.begun();
        match (known.level, reported.level) {
            (Level::Ok, Level::Ok) => false,
            (Level::Ok, _) => {
                is_other_sender && reported.time < known.time && now < known.time.saturating_add(SENDER_LAG)
            }
            (_, Level::Ok) => is_other_sender && reported.time < known.begun(),
            (_, _) => false,
        }
    }

    /// Ends the alerts that were not renewed in time.
    pub(crate) fn end_received(&mut self, terms: Terms<'_>) -> Outcome {
        let due: Vec<(Time, Name)> = self.deadlines.due(terms.0).take(ENDED_MAX).cloned().collect();
        let mut ended = Vec::new();
        for (deadline, id) in due {
            self.set_deadline(&id, None);
            let Some(topic) = self.topics.get(RECEIVED) else { continue };
            let Some(state) = topic.event(&id).filter(|state| state.level != Level::Ok) else { continue };
            let begun = state.begun();
            let duration = deadline.saturating_sub(begun);
            let over = EventState { time: deadline, duration, level: Level::Ok, ..state.clone() };
            let tags = topic.tags(&id).cloned().unwrap_or_else(TagSet::empty);
            ended.push(received_event(over, state.level, tags, Vec::new()));
        }
        self.publish_received(ended.into_iter(), terms)
    }

    /// Publishes events that no shard made.
    pub(crate) fn publish_received(
        &mut self,
        events: impl Iterator<Item = Event>,
        terms: Terms<'_>,
    ) -> Outcome {
        let events = self.identified(events);
        self.publish(&events, terms.0, terms.1)
    }

    /// Gives identities to events that no shard made.
    pub(crate) fn identified(&self, events: impl Iterator<Item = Event>) -> Vec<Arc<Event>> {
        let first = self.next_identity();
        let identities = (first.sequence..).map(|sequence| Identity { sequence, ..first });
        events.zip(identities).map(|(event, identity)| Arc::new(Event { identity, ..event })).collect()
    }

    pub(crate) fn set_deadline(&mut self, id: &Name, deadline: Option<Time>) {
        self.deadlines.set(id, deadline);
    }
}
