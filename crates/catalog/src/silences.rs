//! Commands about silences, and about alerts that somebody acknowledges.

use crate::handlers::Terms;
use crate::key::Key;
use crate::outbox::New;
use crate::{Catalog, Outcome, Published, Rejection};
use alert::{Ack, Silence, SilenceSpec, SilenceState, Silences, SuppressedEvents};
use model::{Level, Name, Time};
use std::collections::BTreeMap;

/// Alerts that are acknowledged at a time.
pub const ACKS_MAX: usize = 10_000;

impl Catalog {
    pub(crate) fn put_silence(&mut self, spec: &SilenceSpec, now: Time) -> Result<Outcome, Rejection> {
        let silence = Silence::new(spec.clone())?;
        if spec.state(now) == SilenceState::Expired {
            return Err(alert::Error::Silence(
                "the silence has already expired: set a later end time".into(),
            )
            .into());
        }
        let silences = &mut self.topics.silences;
        self.dirty.extend(silences.prune(now, &silence).into_iter().map(Key::Silence));
        silences.has_room(&silence)?;
        silences.put(silence);
        self.silence_changed(&spec.id, now);
        Ok(Outcome::Done)
    }

    pub(crate) fn end_silence(&mut self, id: &Name, now: Time) -> Outcome {
        let silences = &mut self.topics.silences;
        match silences.get(id).map(|silence| silence.spec.state(now)) {
            None => return Outcome::Done,
            Some(SilenceState::Expired) => silences.remove(id),
            Some(_) => silences.end(id, now),
        }
        self.silence_changed(id, now);
        Outcome::Done
    }

    fn silence_changed(&mut self, id: &Name, now: Time) {
        self.dirty.insert(Key::Silence(id.clone()));
        let released = self.topics.suppressed.release(id, now);
        self.dirty.extend(released.into_iter().map(|(topic, event)| Key::Suppressed(topic, event)));
    }

    /// Tells handlers of what silences have kept from them, where the silence is over.
    pub(crate) fn tell_suppressed(&mut self, terms: Terms<'_>) -> Outcome {
        let mut made = Vec::new();
        for resumed in alert::resume(&mut self.topics, terms.0) {
            let told: Vec<Name> = resumed.handlers.iter().map(|handler| handler.id.clone()).collect();
            self.note_told(&resumed.topic, &resumed.id, &told);
            self.dirty.insert(Key::Suppressed(resumed.topic.clone(), resumed.id));
            let Some(event) = resumed.event else { continue };
            let new = resumed.handlers.into_iter().map(|handler| New {
                topic: resumed.topic.clone(),
                handler,
                previous_level: resumed.previous_level,
            });
            made.push((event, new.collect()));
        }
        let mut published = Published::default();
        self.push_deliveries(made, terms, &mut published);
        Outcome::Published(published)
    }

    /// Acknowledges alerts that still have the level that the user saw.
    pub(crate) fn acknowledge(
        &mut self,
        alerts: &[(Name, Name, Level)],
        author: &str,
        comment: &str,
        now: Time,
    ) -> Result<Outcome, Rejection> {
        alert::ack::check(author, comment)?;
        let acks: usize = self.topics.iter().map(|(_, topic)| topic.acks().count()).sum();
        if acks + alerts.len() > ACKS_MAX {
            return Err(Rejection::TooManyAcks);
        }
        for (name, id, level) in alerts {
            let Some(topic) = self.topics.get_mut(name) else { continue };
            if *level != Level::Ok && topic.event(id).is_some_and(|state| state.level == *level) {
                let (author, comment) = (author.to_owned(), comment.to_owned());
                let ack = Ack { author, comment, time: now, level: *level, deliveries: BTreeMap::new() };
                topic.acknowledge(id, ack);
                self.dirty.insert(Key::Ack(name.clone(), id.clone()));
                self.outbox.end_escalations(name, id, &mut self.dirty);
            }
        }
        Ok(Outcome::Done)
    }

    pub(crate) fn unacknowledge(&mut self, alerts: &[(Name, Name)]) -> Outcome {
        for (name, id) in alerts {
            if self.topics.get_mut(name).is_some_and(|topic| topic.unacknowledge(id)) {
                self.dirty.insert(Key::Ack(name.clone(), id.clone()));
            }
        }
        Outcome::Done
    }

    /// Ends the acknowledgement of an event that has another level now, and what waits for the escalation of one that is OK.
    pub(crate) fn end_stale_marks(&mut self, topic: &Name, id: &Name) {
        if self.topics.get_mut(topic).is_some_and(|topic| topic.end_stale_ack(id)) {
            self.dirty.insert(Key::Ack(topic.clone(), id.clone()));
        }
        let state = self.topics.get(topic).and_then(|topic| topic.event(id));
        if state.is_none_or(|state| state.level == Level::Ok) {
            self.outbox.end_escalations(topic, id, &mut self.dirty);
        }
    }

    pub(crate) fn forget_suppressed(&mut self, topic: &Name, id: &Name) {
        if self.topics.suppressed.remove(topic, id).is_some() {
            self.dirty.insert(Key::Suppressed(topic.clone(), id.clone()));
        }
    }

    pub(crate) fn move_suppressed(&mut self, from: &Name, to: &Name) {
        for id in self.topics.suppressed.of_topic(from) {
            if let Some(suppressed) = self.topics.suppressed.remove(from, &id) {
                self.topics.suppressed.put(to, &id, suppressed);
                self.dirty
                    .extend([Key::Suppressed(from.clone(), id.clone()), Key::Suppressed(to.clone(), id)]);
            }
        }
    }

    /// Gives an event the tags, the acknowledgement and the suppressed deliveries that it has in another topic.
    pub(crate) fn copy_marks(&mut self, from: &Name, to: &Name, id: &Name) {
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
        if let Some(suppressed) = self.topics.suppressed.get(from, id).cloned() {
            self.topics.suppressed.put(to, id, suppressed);
            self.dirty.insert(Key::Suppressed(to.clone(), id.clone()));
        }
    }

    pub fn silences(&self) -> &Silences {
        &self.topics.silences
    }

    pub fn suppressed(&self) -> &SuppressedEvents {
        &self.topics.suppressed
    }

    /// True if handlers are to be told of events whose silence is over.
    pub fn may_tell_suppressed(&self, now: Time) -> bool {
        self.topics.resumable(now).next().is_some()
    }
}
