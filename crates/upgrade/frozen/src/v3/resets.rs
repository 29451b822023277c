//! Levels that a topic has and its alert node has not, because a user resolved the alert or the topic ignored an event. The
//! shards give them to the nodes.

use super::*;

impl Machine<'_> {
    /// Has the node, whose last event has the time `after`, continue from the state in the topic.
    pub(crate) fn reset_node(&mut self, topic: &Name, id: &Name, after: Time) {
        let state = self.topics.get(topic).and_then(|topic| topic.event(id));
        self.resets.put(for_all_tasks(topic, id), Reset::to(state, after, self.applied));
    }

    /// Resets the node of an alert whose last event the topic has ignored, once all backfilled points are processed.
    pub(crate) fn reset_if_ignored(&mut self, topic: &Name, id: &Name) {
        let ignored = self.unsettled().get(topic, id).and_then(|unsettled| unsettled.ignored);
        if let Some((level, time)) = ignored.filter(|_| self.topics.rejoining.is_empty())
            && level.max(self.topics.level(topic, id)) != Level::Ok
        {
            self.reset_node(topic, id, time);
        }
    }
}
