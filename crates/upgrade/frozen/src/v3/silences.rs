//! Commands about silences, and about alerts that somebody acknowledges.

use super::*;

/// Alerts that are acknowledged at a time.
pub const ACKS_MAX: usize = 10_000;

impl Machine<'_> {
    pub(crate) fn put_silence(&mut self, spec: &SilenceSpec, now: Time) -> Result<Outcome, Rejection> {
        let silence = Silence::of_version_3(spec.clone())?;
        if spec.state(now) == SilenceState::Expired {
            return Err(alert_types::DefinitionError::Silence(
                "the silence has already expired: set a later end time".into(),
            )
            .into());
        }
        let silences = &mut self.topics.silences;
        silences.prune(now, &silence);
        silences.check_capacity(&silence)?;
        silences.put(silence);
        self.silence_changed(&spec.id);
        Ok(Outcome::Done)
    }

    pub(crate) fn end_silence(&mut self, id: &Name, now: Time) -> Outcome {
        let silences = &mut self.topics.silences;
        match silences.get(id).map(|silence| silence.spec.state(now)) {
            None => return Outcome::Done,
            Some(SilenceState::Expired) => silences.remove(id),
            Some(_) => silences.end(id, now),
        }
        self.silence_changed(id);
        Outcome::Done
    }

    fn silence_changed(&mut self, id: &Name) {
        self.topics.unsettled.wake(&Wake::Silence(id.clone()), Time::MIN);
    }

    /// Acknowledges alerts that still have the level that the user saw.
    pub(crate) fn acknowledge(
        &mut self,
        alerts: &[(Name, Name, Level)],
        author: &str,
        comment: &str,
        now: Time,
    ) -> Result<Outcome, Rejection> {
        ack::check(author, comment)?;
        let acks: usize = self.topics.iter().map(|(_, topic)| topic.acks().count()).sum();
        if acks + alerts.len() > ACKS_MAX {
            return Err(Error::TooManyAcks(ACKS_MAX).into());
        }
        for (name, id, level) in alerts {
            let Some(topic) = self.topics.get_mut(name) else { continue };
            if *level != Level::Ok && topic.event(id).is_some_and(|state| state.level == *level) {
                let (author, comment) = (author.to_owned(), comment.to_owned());
                let ack = Ack { author, comment, time: now, level: *level, deliveries: BTreeMap::new() };
                topic.acknowledge(id, ack);
                self.dirty.insert(Key::Ack(name.clone(), id.clone()));
                for timer in self.end_escalations(name, id) {
                    // The timer starts again if the acknowledgement is taken back.
                    self.topics
                        .unsettle(name, &timer.event, |one| one.known.set(&timer.handler.id, [Level::Ok; 2]));
                }
            }
        }
        Ok(Outcome::Done)
    }

    pub(crate) fn unacknowledge(&mut self, alerts: &[(Name, Name)]) -> Outcome {
        for (name, id) in alerts {
            if self.topics.get_mut(name).is_some_and(|topic| topic.unacknowledge(id)) {
                self.topics.unsettled.add_wake(name, id, Wake::NOW);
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
            self.end_escalations(topic, id);
        }
    }
}
