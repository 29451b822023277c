//! Moves what is left in the old topic of an alert node that a reload has renumbered.

use super::*;

impl Machine<'_> {
    pub(crate) fn move_topic(&mut self, from: &Name, to: &Name) -> Outcome {
        self.copy_events(from, to);
        self.remove_topic(from);
        Outcome::Done
    }

    /// Gives a topic the states of another one's events, unless it has newer ones.
    fn copy_events(&mut self, from: &Name, to: &Name) {
        let events = self.topics.get(from).map(|topic| topic.events(Level::Ok).cloned().collect::<Vec<_>>());
        for state in events.unwrap_or_default() {
            let known = self.topics.get(to).and_then(|topic| topic.event(&state.id));
            if known.is_none_or(|known| known.time < state.time) {
                self.set_event_state(to, &state);
                self.copy_marks(from, to, &state.id.as_str().into());
            }
        }
    }

    /// Gives an alert the tags and the acknowledgement that it has in another topic.
    fn copy_marks(&mut self, from: &Name, to: &Name, id: &Name) {
        let Some(source) = self.topics.get(from) else { return };
        let (tags, ack) = (source.tags(id).cloned(), source.ack(id).cloned());
        let topic = self.topics.entry(to);
        if tags.is_some_and(|tags| topic.set_tags(id, &tags)) {
            self.dirty.insert(Key::EventTags(to.clone(), id.clone()));
        }
        if let Some(ack) = ack {
            topic.acknowledge(id, ack);
            self.dirty.insert(Key::Ack(to.clone(), id.clone()));
        }
    }
}
