//! Silences and acknowledgements.

use crate::record::SelectedAlert;
use crate::{Alert, Error, Facts, Hold};
use alert_types::notes::{Fact, clipped};
use alert_types::silence::MatcherSize;
use alert_types::{Ack, EventKey, Silence, SilenceSpec, SilenceState};
use model::{Name, Time};
use std::collections::BTreeMap;

/// Alerts that can be acknowledged at a time.
pub const ACKS_MAX: usize = 10_000;

impl Facts {
    pub fn put_silence(&mut self, spec: &SilenceSpec, size: MatcherSize, now: Time) -> Result<(), Error> {
        let mut silence = Silence::with_size(spec.clone(), size)?;
        if spec.state(now) == SilenceState::Expired {
            return Err(alert_types::DefinitionError::Silence(
                "the silence has already expired: set a later end time".into(),
            )
            .into());
        }

        let silences = &mut self.holds.silences;
        // Extending a silence must not change what it matches.
        if let Some(before) = silences
            .get(&spec.id)
            .filter(|before| before.spec.matchers == spec.matchers && !before.matchers().is_empty())
        {
            silence.sees_derived_labels = before.sees_derived_labels;
        }

        silences.prune(now, &silence);
        silences.check_capacity(&silence)?;
        silences.put(silence);
        self.holds.changed.insert(Hold::Silenced(spec.id.clone()));
        self.clock = now;
        Ok(())
    }

    /// Removes a silence that has already expired. A missing one is no error.
    pub fn end_silence(&mut self, id: &Name, now: Time) {
        let silences = &mut self.holds.silences;
        if silences.get(id).is_some_and(|silence| silence.spec.state(now) == SilenceState::Expired) {
            silences.remove(id);
        } else {
            silences.end(id, now);
        }
        self.holds.changed.insert(Hold::Silenced(id.clone()));
        self.clock = now;
    }

    /// Acknowledges the alerts that still have the level that the user saw.
    pub fn acknowledge(
        &mut self,
        alerts: &[SelectedAlert],
        author: &str,
        comment: &str,
        now: Time,
    ) -> Result<(), Error> {
        alert_types::ack::check(author, comment)?;
        if self.topics.acks() + alerts.len() > ACKS_MAX {
            return Err(Error::TooManyAcks(ACKS_MAX));
        }

        for selected @ SelectedAlert { topic, id, level, .. } in alerts {
            let author = author.to_owned();
            let comment = comment.to_owned();
            let ack = Ack { author, comment, time: now, level: *level, deliveries: BTreeMap::new() };
            let mut tasks = Vec::new();

            self.edit_alerts(topic, id, |alerts| {
                for alert in alerts.iter_mut().filter(|alert| selected.is(alert)) {
                    alert.ack = Some(Box::new(ack.clone()));
                    tasks.push(alert.source.task.clone());
                }
            });

            for task in tasks.iter() {
                self.history.acknowledge(id, topic, task, *level);
                let fact =
                    Fact::Acknowledged { author: clipped(&ack.author), comment: clipped(&ack.comment) };
                self.note_alert(topic, id, task, now, fact);
            }
        }
        Ok(())
    }

    /// Passes an acknowledgement on to the new record of an alert whose level has fallen. If it has risen, it pages again.
    pub(super) fn follow_acknowledgement(&mut self, topic: &Name, alert: &mut Alert) {
        let Some(before) = self.topics.alert(topic, &alert.state.id, &alert.source.task) else { return };
        let Some(ack) = before.ack.as_deref() else { return };

        if alert.level() > before.level() {
            self.route_again(topic, alert);
        } else if alert.is_firing() && alert.level() < before.level() {
            alert.ack = Some(Box::new(Ack { level: alert.level(), ..ack.clone() }));
        }
    }

    /// Routed receivers may still have the alert's level, because the acknowledgement has withheld the lower one.
    fn route_again(&mut self, topic: &Name, alert: &Alert) {
        let Some(tree) = self.tree_of(topic, alert) else { return };
        let id = alert.fingerprint(&alert.routed_labels(self.severities()));

        let groups = tree.groups_of(alert).into_iter();
        let mut keys: Vec<_> =
            groups.flat_map(|((receiver, name), _)| self.log.keys(&receiver, &name)).collect();
        keys.retain(|key| self.log.get(key).listed_alert(id).is_some());

        for key in keys {
            self.log.edit(&key, |entry| {
                let alerts = entry.listing.iter_mut().flat_map(|listing| &mut listing.alerts);
                for (_, listed) in alerts.filter(|(other, _)| *other == id) {
                    listed.is_confirmed = false;
                }
            });
        }
    }

    /// Ignores the selected levels, because an acknowledgement follows its alert down.
    pub fn unacknowledge_selected(&mut self, selected: &[SelectedAlert], now: Time) {
        for SelectedAlert { topic, id, task, .. } in selected {
            let is_selected = |alert: &Alert| task.as_ref().is_none_or(|task| *task == alert.source.task);
            let mut tasks = Vec::new();
            self.edit_alerts(topic, id, |alerts| {
                for alert in alerts.iter_mut().filter(|alert| is_selected(alert)) {
                    if alert.ack.take().is_some() {
                        tasks.push(alert.source.task.clone());
                    }
                }
            });

            for task in tasks.iter() {
                self.note_alert(topic, id, task, now, Fact::Unacknowledged);
            }
        }
    }

    /// Removes the acknowledgements of all tasks' alerts with these IDs.
    pub fn unacknowledge(&mut self, alerts: &[EventKey]) {
        for (topic, id) in alerts {
            self.edit_alerts(topic, id, |alerts| {
                for alert in alerts {
                    alert.ack = None;
                }
            });
        }
    }
}
