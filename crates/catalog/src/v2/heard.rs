//! What receivers heard from members that were alone, and what they are told when the points of these members have come in.

use crate::handlers::Terms;
use crate::key::Key;
use crate::{Catalog, MemberId, Outcome, received};
use alert::v2::{HEALING, Heard};
use model::{Event, EventState, Level, Name};

/// Alerts that one [`crate::Command::EndRejoin`] corrects.
const CORRECTED_MAX: usize = 1000;

impl Catalog {
    pub(crate) fn hear(&mut self, heard: &[(Name, Name, Heard)]) -> Outcome {
        for (topic, id, heard) in heard {
            self.topics.v2.heard.put(topic, id, heard.clone());
            self.dirty.insert(Key::Heard(topic.clone(), id.clone()));
        }
        Outcome::Done
    }

    /// Tells receivers of alerts that stand otherwise than they heard from a member. Alerts that have changed meanwhile are
    /// told as after a silence. The command must be repeated until [`Catalog::heard_from`] is empty.
    pub(crate) fn heal(&mut self, member: MemberId, terms: Terms<'_>) -> Outcome {
        let heard =
            self.heard_from(member).map(|(topic, id, heard)| (topic.clone(), id.clone(), heard.clone()));
        let heard: Vec<(Name, Name, Heard)> = heard.take(CORRECTED_MAX).collect();
        let mut corrections = Vec::new();
        for (topic, id, heard) in &heard {
            self.dirty.insert(Key::Heard(topic.clone(), id.clone()));
            match self.correction(topic, id, heard) {
                // It replaces what was heard.
                Some(event) => corrections.push(event),
                None => drop(self.topics.v2.heard.remove(topic, id)),
            }
        }
        if self.topics.v2.heard.iter().all(|(.., heard)| heard.member == member) {
            self.release_suppressed(HEALING, terms.0);
        }
        self.publish_received(corrections.into_iter(), terms)
    }

    /// An event with the state that a topic has, if receivers heard another one and nothing else will tell them.
    fn correction(&self, name: &Name, id: &Name, heard: &Heard) -> Option<Event> {
        let topic = self.topics.get(name).filter(|topic| topic.is_open())?;
        let waits =
            self.topics.v2.suppressed.get(name, id).is_some_and(|suppressed| suppressed.event.is_some());
        let known = topic.event(id);
        if waits || !stands_otherwise(known, heard) {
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
        let state = EventState { time: state.time.max(heard.time + 1), ..state };
        let tags = topic.tags(id).cloned().unwrap_or_else(model::TagSet::empty);
        Some(Event { topics: vec![name.clone()], ..received::event(state, heard.level, tags, Vec::new()) })
    }

    /// Topic, event id and the last that receivers heard of it from a member that was alone.
    pub fn heard_from(&self, member: MemberId) -> impl Iterator<Item = (&Name, &Name, &Heard)> {
        self.topics.v2.heard.iter().filter(move |(.., heard)| heard.member == member)
    }

    /// Topic and event id of the alerts that stand otherwise than receivers heard from a member.
    pub(crate) fn differing_v2(&self, member: MemberId) -> impl Iterator<Item = (&Name, &Name)> {
        let heard = self.heard_from(member);
        let other = heard.filter(|(topic, id, heard)| {
            let topic = self.topics.get(topic).filter(|topic| topic.is_open());
            topic.is_some_and(|topic| stands_otherwise(topic.event(id), heard))
        });
        other.map(|(topic, id, _)| (topic, id))
    }
}

/// What is known of an alert now is not what receivers heard last. Of a later event they heard from the cluster.
fn stands_otherwise(known: Option<&EventState>, heard: &Heard) -> bool {
    known.is_none_or(|known| known.time <= heard.time)
        && known.map_or(Level::Ok, |known| known.level) != heard.level
}
