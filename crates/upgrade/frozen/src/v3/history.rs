//! Notes the changes of alert levels.

use super::*;

/// The ids of the handlers whose receivers get the event, or got it from an isolated member.
fn notified(offer: &Offer) -> impl Iterator<Item = Name> {
    let notified =
        offer.handlers.iter().filter(|(_, verdict)| matches!(verdict, Verdict::Notify | Verdict::Superseded));
    notified.map(|(handler, _)| handler.id.clone())
}

impl Machine<'_> {
    /// The latest event of an alert, as far as its topic and the history have it. Of its fields only strings remain.
    pub(crate) fn last_event(&self, topic: &Name, state: &EventState) -> Event {
        let number = self.history.last(&state.id, topic, Time::MAX);
        let fields = number.and_then(|number| serde_json::from_str(&self.history.cause(number)?.fields).ok());
        let fields: serde_json::Map<String, serde_json::Value> = fields.unwrap_or_default();
        let fields = fields
            .iter()
            .filter_map(|(name, value)| Some((name.as_str().into(), Value::str(value.as_str()?))));
        let tags = self.topics.get(topic).and_then(|topic| topic.tags(&state.id)).cloned();
        Event {
            topics: vec![topic.clone()],
            task: number.and_then(|number| self.history.get(number)).map_or_default(|one| one.task.clone()),
            ..received_event(state.clone(), state.level, tags.unwrap_or_else(TagSet::empty), fields.collect())
        }
    }

    /// Notes that the level of an event has changed, in whatever topics.
    pub(crate) fn note_change(&mut self, event: &Event, decision: &Decision) {
        let changed = || decision.topics.iter().filter(|topic| topic.level_before != event.state.level);
        let Some(first) = changed().next() else {
            return decision
                .topics
                .iter()
                .for_each(|one| self.note_notified(&one.topic, &event.state.id, &one.offer));
        };
        let silence = changed().find_map(|topic| match &topic.offer.hold {
            Some(Hold::Silence(id, _)) if notified(&topic.offer).next().is_none() => Some(id.clone()),
            _ => None,
        });
        let handlers =
            decision.topics.iter().flat_map(|one| notified(&one.offer).map(|id| (one.topic.clone(), id)));
        let state = &event.state;
        let change = Change {
            topics: changed().map(|topic| topic.topic.clone()).collect(),
            task: event.task.clone(),
            tags: event.tags.clone(),
            level: state.level,
            previous_level: first.level_before,
            time: state.time,
            duration: state.duration,
            message: clip(&state.message, MESSAGE_BYTES_MAX).to_owned(),
            inhibited: decision.reason == Reason::Inhibited,
            silence: silence.unwrap_or_else(|| "".into()),
            id: state.id.as_str().into(),
        };
        self.history.push(change);
        let latest = self.history.iter().next().map(|(number, _)| number);
        if let Some(number) = latest {
            self.history.put_cause(number, Cause::of(event, handlers.collect()));
        }
    }

    /// Notes the handlers that get a level some time after it has changed.
    pub(crate) fn note_notified(&mut self, topic: &Name, id: &str, offer: &Offer) {
        let handlers: Vec<Name> = notified(offer).collect();
        if !handlers.is_empty() {
            self.history.add_notified(id, topic, &handlers);
        }
    }
}
