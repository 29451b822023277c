//! Silences and acknowledgements, and the notifications that follow the end of a silence.

use super::decide::queues;
use super::publish::deliveries;
use super::records::Suppressed;
use super::{ALERTS_PER_COMMAND, Machine, REJOINING, Terms, key};
use crate::v3::Topic;
use alert_types::{Ack, EventKey as AlertKey, Labels, Silence, SilenceSpec, SilenceState};
use alerting::outbox::NewDelivery as New;
use catalog::Rejection;
use model::{Event, EventState, Level, Name, TagSet, Time};
use std::collections::BTreeMap;
use std::sync::Arc;

const ACKS_MAX: usize = 10_000;

/// How silences and a rejoin affect an event in one topic.
pub(super) struct Silencing {
    /// The silence that matches, and the end of its window.
    silence: Option<(Name, Time)>,
    /// The level that the handlers have, if it may differ from the topic's.
    known_level: Option<Level>,
    /// An isolated member has notified them.
    is_heard: bool,
}

impl Silencing {
    /// After a silence this is the level that the handlers have, so that `changed()` sees what happened meanwhile.
    pub fn previous_level(&self, in_topic: Level) -> Level {
        self.known_level.filter(|_| self.silence.is_none()).unwrap_or(in_topic)
    }

    pub fn withholds(&self, event: &Event) -> bool {
        let level = event.state.level;
        let is_redundant = level == Level::Ok || self.is_heard && event.previous_level != level;
        self.silence.is_some() || self.known_level == Some(level) && is_redundant
    }

    /// An isolated member has notified the handlers, and no user's silence matches.
    pub fn is_only_rejoin(&self) -> bool {
        self.is_heard && self.silence.as_ref().is_none_or(|(id, _)| **id == *REJOINING)
    }
}

impl Machine<'_> {
    pub(super) fn put_silence(&mut self, spec: &SilenceSpec, now: Time) -> Result<(), Rejection> {
        let silence = Silence::of_version_3(spec.clone())?;
        if spec.state(now) == SilenceState::Expired {
            return Err(
                alert_types::DefinitionError::Silence("the silence has already expired".into()).into()
            );
        }
        self.topics.silences.prune(now, &silence);
        self.topics.silences.check_capacity(&silence)?;
        self.topics.silences.put(silence);
        self.suppressed.release(&spec.id, now);
        Ok(())
    }

    pub(super) fn end_silence(&mut self, id: &Name, now: Time) {
        let silences = &mut self.topics.silences;
        match silences.get(id).map(|silence| silence.spec.state(now)) {
            None => return,
            Some(SilenceState::Expired) => silences.remove(id),
            Some(_) => silences.end(id, now),
        }
        self.suppressed.release(id, now);
    }

    pub(super) fn acknowledge(
        &mut self,
        alerts: &[(Name, Name, Level)],
        author: &str,
        comment: &str,
        now: Time,
    ) -> Result<(), Rejection> {
        alert_types::ack::check(author, comment)?;
        let acks: usize = self.topics.iter().map(|(_, topic)| topic.acks().count()).sum();
        if acks + alerts.len() > ACKS_MAX {
            return Err(alerting::Error::TooManyAcks(ACKS_MAX).into());
        }
        for (name, id, level) in alerts {
            if *level != Level::Ok && self.topics.level(name, id) == *level {
                let (author, comment) = (author.to_owned(), comment.to_owned());
                let ack = Ack { author, comment, time: now, level: *level, deliveries: BTreeMap::new() };
                self.topics.entry(name).acknowledge(id, ack);
                self.end_escalations(name, id);
            }
        }
        Ok(())
    }

    pub(super) fn unacknowledge(&mut self, alerts: &[AlertKey]) {
        for (name, id) in alerts {
            if let Some(topic) = self.topics.get_mut(name) {
                topic.unacknowledge(id);
            }
        }
    }

    fn covering(&self, labels: &Labels<'_>, now: Time) -> Option<(Name, Time)> {
        self.topics.silences.covering(labels, now).map(|(id, until)| (id.clone(), until))
    }

    pub(super) fn silencing(&self, topic: &Name, event: &Event, now: Time) -> Silencing {
        let alert = key(topic, &event.state.id);
        let silence = self.covering(&Labels::of(topic, event), now);
        // An entry without an event counts only during its own silence.
        let counts = |suppressed: &&Suppressed| {
            suppressed.event.is_some() || silence.as_ref().is_some_and(|(id, _)| *id == suppressed.silence)
        };
        let withheld = self.suppressed.get(&alert).filter(counts).map(|suppressed| suppressed.known_level);
        let heard = self.heard.get(&alert).filter(|heard| now < heard.until);
        let superseding = heard.filter(|heard| event.state.time <= heard.time);
        Silencing {
            silence: silence.or(superseding.map(|heard| (REJOINING.into(), heard.until))),
            known_level: withheld.or(heard.map(|heard| heard.level)),
            is_heard: heard.is_some(),
        }
    }

    /// Records that an event is withheld from the `matching` handlers, or that they are up to date again.
    pub(super) fn note_silenced(
        &mut self,
        silencing: &Silencing,
        topic: &Name,
        event: &Event,
        level_before: Level,
        matching: &[Name],
        now: Time,
    ) {
        let (alert, level) = (key(topic, &event.state.id), event.state.level);
        if !silencing.withholds(event) || silencing.is_heard && silencing.known_level == Some(level) {
            self.suppressed.remove(&alert);
            return;
        }
        if silencing.known_level.is_none() && matching.is_empty() {
            return;
        }
        let earlier = silencing.known_level.and_then(|_| self.suppressed.get(&alert).cloned());
        let mut suppressed = earlier.unwrap_or_else(|| Suppressed {
            silence: "".into(),
            until: now,
            known_level: silencing.known_level.unwrap_or(level_before),
            deliveries: BTreeMap::new(),
            event: None,
        });
        if let Some((silence, until)) = silencing.silence.clone() {
            (suppressed.silence, suppressed.until) = (silence, until);
        }
        for handler in matching {
            *suppressed.deliveries.entry(handler.clone()).or_default() += 1;
        }
        let is_owed = suppressed.known_level != Level::Ok || level != Level::Ok;
        suppressed.event = is_owed.then(|| Arc::new(event.clone()));
        self.suppressed.put(alert, suppressed);
    }

    /// Imports the state that another server had. While a silence covers it, that server also sends its recovery.
    pub(super) fn restore_event(&mut self, topic: &Name, state: &EventState, now: Time) {
        self.set_event_state(topic, state);
        let no_tags = TagSet::empty();
        let labels = Labels::new(topic, &state.id, state.level, &no_tags);
        if state.level != Level::Ok
            && let Some((silence, until)) = self.covering(&labels, now)
        {
            let (known_level, deliveries) = (Level::Ok, BTreeMap::new());
            let restored = Suppressed { silence, until, known_level, deliveries, event: None };
            self.suppressed.put(key(topic, &state.id), restored);
        }
    }

    /// Queues the withheld events whose silence has ended. Those of closed topics and inhibited ones wait.
    pub(super) fn resume_due(&mut self, terms: Terms) {
        let mut due = self.suppressed.due(terms.now);
        due.retain(|((topic, _), event)| {
            !self.is_inhibited(event) && self.topics.get(topic).is_some_and(Topic::is_open)
        });
        let mut made = Vec::new();
        for (alert, event) in due.into_iter().take(ALERTS_PER_COMMAND) {
            let new = self.resume(&alert, &event, terms.now);
            made.push((event, new));
        }
        self.queue(made, terms);
    }

    fn resume(&mut self, alert: &AlertKey, event: &Event, now: Time) -> Vec<New> {
        let (name, id) = alert;
        let Some(suppressed) = self.suppressed.remove(alert) else { return Vec::new() };
        if let Some((silence, until)) = self.covering(&Labels::of(name, event), now) {
            self.suppressed.put(alert.clone(), Suppressed { silence, until, ..suppressed });
            return Vec::new();
        }
        if self.topics.get(name).is_some_and(|topic| topic.is_acknowledged(id, event.state.level)) {
            return Vec::new();
        }
        let previous_level = suppressed.known_level;
        let handlers =
            self.handlers(name).iter().filter(|handler| queues(handler, name, event, previous_level, now));
        let handlers: Vec<_> = handlers.map(|handler| handler.spec.clone()).collect();
        self.add_notified(name, id, &handlers.iter().map(|handler| handler.id.clone()).collect::<Vec<_>>());
        deliveries(name, &handlers, previous_level)
    }
}
