//! Records what an isolated member has sent, and corrects it once that member's points are processed.

use super::{ALERTS_PER_COMMAND, Machine, REJOINING, Terms, key};
use alert_types::EventKey as AlertKey;
use catalog::MemberId;
use catalog::retired::Heard;
use model::{Event, EventState, Level, Name};

impl Machine<'_> {
    /// If two members were isolated, the later event counts.
    pub(super) fn begin_rejoin(&mut self, heard: &[(Name, Name, Heard)]) {
        for (topic, id, heard) in heard {
            let alert = key(topic, id);
            if self.heard.get(&alert).is_none_or(|known| known.time <= heard.time) {
                self.heard.insert(alert, heard.clone());
            }
        }
    }

    pub(super) fn end_rejoin(&mut self, member: MemberId, terms: Terms) {
        let alerts =
            self.heard.iter().filter(|(_, heard)| heard.member == member).map(|(alert, _)| alert.clone());
        let mut corrections = Vec::new();
        for alert in alerts.take(ALERTS_PER_COMMAND).collect::<Vec<_>>() {
            match self.correction(&alert) {
                // Publishing it removes the entry.
                Some(event) => corrections.push(event),
                None => drop(self.heard.remove(&alert)),
            }
        }
        if self.heard.values().all(|heard| heard.member == member) {
            self.suppressed.release(REJOINING, terms.now);
        }
        self.publish_own(corrections, terms);
    }

    /// An event with the topic's state, if receivers have another level and nothing else will notify them.
    fn correction(&self, alert: &AlertKey) -> Option<Event> {
        let ((name, id), heard) = (alert, self.heard.get(alert)?);
        let known = self.topics.get(name).filter(|topic| topic.is_open())?.event(id);
        let is_superseded = known.is_some_and(|known| known.time > heard.time);
        let is_withheld = self.suppressed.known_level(alert).is_some();
        if is_superseded || is_withheld || self.topics.level(name, id) == heard.level {
            return None;
        }
        let state = known.cloned().unwrap_or_else(|| EventState {
            id: id.to_string(),
            message: format!("{id} is OK"),
            details: String::new(),
            time: 0,
            duration: 0,
            level: Level::Ok,
        });
        let time = state.time.max(heard.time + 1);
        Some(self.event_in(name, EventState { time, ..state }, heard.level))
    }
}
